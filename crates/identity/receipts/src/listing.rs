//! The receipts that a reader can get, newest first. Partners have no other view of the two logs.

use flotilla_model::{Activity, State, Transfer, TransferId, transfers};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::as2::exchanges_of;
use crate::reader::Reader;
use crate::sent_file::FileStatus;
use crate::statement::{Outcome, time};
use crate::{activity, transfer};

const PAGE_ROWS: usize = 100;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ListingQuery {
    /// Only rows with a lower id.
    pub before: Option<u64>,
    /// Only paths that contain this text, in any case.
    pub contains: String,
    pub state: ListedState,
}

/// The rows that a listing shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ListedState {
    #[default]
    Any,
    /// Files that no route takes, that wait under a temporary name, or whose delivery was skipped.
    Undelivered,
    /// Files that wait for a person to release or reject them.
    Held,
    Failed,
}

impl ListedState {
    pub const ALL: [Self; 4] = [Self::Any, Self::Undelivered, Self::Held, Self::Failed];

    /// The value in a query.
    pub fn name(self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::Undelivered => "undelivered",
            Self::Held => "held",
            Self::Failed => "failed",
        }
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct Listing {
    pub receipts: Vec<ListedReceipt>,
    /// The value of `before` for the next page.
    pub next: Option<u64>,
}

#[derive(Clone, Debug, Serialize)]
pub struct ListedReceipt {
    pub id: u64,
    pub kind: &'static str,
    pub at: Timestamp,
    pub path: String,
    pub outcome: &'static str,
    /// Why the outcome is not `completed`, as far as the reader may know.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The names of the AS2 receipts that are kept with the transfer.
    pub as2_receipts: Vec<String>,
    /// The state of a sent file, for the partner's page.
    #[serde(skip)]
    pub status: Option<FileStatus>,
    /// The recipient of a file request has sent the file.
    #[serde(skip)]
    pub is_requested: bool,
}

impl Listing {
    /// Uploaded and fetched files. For staff, this may read the whole transfer log.
    pub fn of_transfers(state: &State, reader: &Reader, query: &ListingQuery) -> Self {
        let part = query.contains.trim().to_lowercase();
        let before = TransferId(query.before.unwrap_or(u64::MAX));
        let rows: Box<dyn Iterator<Item = &Transfer> + '_> = match reader {
            Reader::Partner(login) => Box::new(state.transfers.of_account(state.partners.account_of(login), before)),
            _ => Box::new(state.transfers.range(..before).rev().map(|(_, row)| row)),
        };
        let rows = rows.filter(|row| {
            reader.sees_transfer(state, row) && (has(row.path.as_str(), &part) || has(row.sent_as().as_str(), &part))
        });
        let kind_of = transfers::undelivered_kinds(state);
        let rows = rows.filter(|row| match query.state {
            ListedState::Any => true,
            ListedState::Undelivered => kind_of(row).is_some(),
            ListedState::Held => transfer::outcome(state, row, reader).0 == Outcome::Held,
            ListedState::Failed => transfer::outcome(state, row, reader).0 == Outcome::Failed,
        });
        Self::first_page(rows.map(|row| {
            let exchanges = exchanges_of(state, row, reader).into_iter();
            let (outcome, reason) = transfer::outcome(state, row, reader);
            ListedReceipt {
                id: row.id.0,
                kind: transfer::kind(row),
                at: time(row.stored_ms),
                path: row.path.to_string(),
                outcome: outcome.name(),
                reason,
                as2_receipts: exchanges.filter(|one| one.receipt.is_some()).map(|one| one.name).collect(),
                status: Some(FileStatus::of(state, row, reader)),
                is_requested: row.protocol == flotilla_model::Protocol::Link,
            }
        }))
    }

    /// Downloads, failed uploads and received files. For staff, this may read the whole activity log.
    pub fn of_activity(state: &State, reader: &Reader, query: &ListingQuery) -> Self {
        let part = query.contains.trim().to_lowercase();
        let before = query.before.unwrap_or(u64::MAX);
        let rows: Box<dyn Iterator<Item = (u64, &Activity)> + '_> = match reader {
            Reader::Partner(login) => Box::new(state.tracking.actions_of(state.partners.account_of(login), before)),
            _ => Box::new(state.tracking.activity().range(..before).rev().map(|(id, row)| (*id, row))),
        };
        let rows = rows.filter(|(_, row)| reader.sees_activity(state, row) && has(&row.path, &part));
        let rows = rows.filter(|(_, row)| match query.state {
            ListedState::Any => true,
            ListedState::Undelivered | ListedState::Held => false,
            ListedState::Failed => row.failure.is_some(),
        });
        Self::first_page(rows.map(|(id, row)| ListedReceipt {
            id,
            kind: row.kind.name(),
            at: time(row.at_ms),
            path: row.path.clone(),
            outcome: activity::outcome(row).name(),
            reason: None,
            as2_receipts: Vec::new(),
            status: None,
            is_requested: false,
        }))
    }

    fn first_page(mut rows: impl Iterator<Item = ListedReceipt>) -> Self {
        let receipts: Vec<_> = rows.by_ref().take(PAGE_ROWS).collect();
        let next = rows.next().and(receipts.last()).map(|row| row.id);
        Self { receipts, next }
    }
}

fn has(path: &str, lower_part: &str) -> bool {
    lower_part.is_empty() || path.to_lowercase().contains(lower_part)
}
