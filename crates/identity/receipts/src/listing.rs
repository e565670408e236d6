//! The receipts that a reader can get, newest first. Partners have no other view of the two logs.

use std::ops::ControlFlow;

use flotilla_history::{Coverage, Hint, Query, folded, has_value};
use flotilla_model::{ActivityKind, State, Stream, Transfer, TransferState, transfers};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::as2::{As2Exchange, exchanges_of};
use crate::reader::Reader;
use crate::records::Records;
use crate::sent_file::FileStatus;
use crate::statement::{Outcome, time};
use crate::{activity, transfer};

const PAGE_ROWS: usize = 100;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ListingQuery {
    /// Only rows with a lower id.
    pub before: Option<u64>,
    /// Only paths that contain this text, and files in which a route has read it as a whole value, in any case.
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

#[derive(Clone, Debug, Default, Serialize)]
pub struct Listing {
    pub receipts: Vec<ListedReceipt>,
    /// The value of `before` for the next page.
    pub next: Option<u64>,
    /// Records from before this time are no longer kept. Only the last page has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub complete_since: Option<Timestamp>,
    /// Some records cannot be read at the moment.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_incomplete: bool,
    /// The search has ended before the page was full, and continues with `next`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stopped: bool,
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
    /// Uploaded and fetched files.
    pub fn of_transfers(records: Records<'_>, reader: &Reader, query: &ListingQuery) -> Self {
        let (state, part) = (records.state, folded(query.contains.trim()));
        let hint = match query.state {
            ListedState::Any => Hint::Any,
            ListedState::Failed => Hint::Failed,
            ListedState::Undelivered => Hint::Marked,
            ListedState::Held => Hint::Standing(TransferState::Held),
        };
        let (search, kind_of) = (search(records, reader, query, hint), transfers::undelivered_kinds(state));
        let (mut page, mut known) = (Self::default(), None);
        let coverage = records.history.transfers(state, &search, |row| {
            let has_name = || {
                has(reader.path_of(state, row), &part)
                    || (*row.sent_as() != row.path && has(row.sent_as().as_str(), &part))
            };
            let is_known_value = || has_value(row, &part, |by| reader.sees_values(state, row, by));
            if !(reader.sees_transfer(state, row) && (has_name() || is_known_value())) {
                return ControlFlow::Continue(());
            }
            let whole = records.whole_after(row, &mut known);
            let has_state = match query.state {
                ListedState::Any => true,
                ListedState::Undelivered => kind_of(row).is_some(),
                ListedState::Held => transfer::outcome(state, &whole, reader).0 == Outcome::Held,
                ListedState::Failed => transfer::outcome(state, &whole, reader).0 == Outcome::Failed,
            };
            if !has_state {
                return ControlFlow::Continue(());
            }
            let (exchanges, of_as2) = exchanges_of(records, row, reader);
            page.is_incomplete |= !of_as2.gaps.is_empty();
            page.add(ListedReceipt::of_transfer(state, row, &whole, exchanges, reader))
        });
        page.ended(records, Stream::Transfers, &search, &coverage)
    }

    /// Downloads, failed uploads and received files.
    pub fn of_activity(records: Records<'_>, reader: &Reader, query: &ListingQuery) -> Self {
        let (state, part) = (records.state, folded(query.contains.trim()));
        let kinds = [ActivityKind::Download, ActivityKind::Upload, ActivityKind::Receive].map(Hint::Kind);
        let hint = match query.state {
            ListedState::Any => Hint::OneOf(kinds.into()),
            ListedState::Undelivered | ListedState::Held => return Self::default(),
            ListedState::Failed => Hint::Failed,
        };
        let (search, mut page) = (search(records, reader, query, hint), Self::default());
        let coverage = records.history.activity(state, &search, |id, row| {
            let has_state = query.state == ListedState::Any || row.failure.is_some();
            if !(has_state && reader.sees_activity(state, row) && has(&row.path, &part)) {
                return ControlFlow::Continue(());
            }
            page.add(ListedReceipt {
                id,
                kind: row.kind.name(),
                at: time(row.at_ms),
                path: row.path.clone(),
                outcome: activity::outcome(row).name(),
                reason: None,
                as2_receipts: Vec::new(),
                status: None,
                is_requested: false,
            })
        });
        page.ended(records, Stream::Activity, &search, &coverage)
    }

    /// A row beyond the page only shows that there is a next page.
    fn add(&mut self, row: ListedReceipt) -> ControlFlow<()> {
        if self.receipts.len() == PAGE_ROWS {
            self.next = self.receipts.last().map(|last| last.id);
            return ControlFlow::Break(());
        }
        self.receipts.push(row);
        ControlFlow::Continue(())
    }

    /// A partner learns that records are missing, and never why.
    fn ended(self, records: Records<'_>, stream: Stream, search: &Query, coverage: &Coverage) -> Self {
        let history = &records.state.history;
        let erased = search.owner.as_ref().and_then(|account| history.erasures().get(account));
        let lost = history.losses(stream).map(|lost| lost.newest_ms);
        let restored = transfers::restore_gaps_ms(records.state).into_iter().map(|(_, end_ms)| end_ms);
        let ends = lost.chain(restored).chain(erased.map(|erasure| erasure.until_ms)).chain(coverage.begins_ms);
        let next = self.next.or(coverage.resume_after);
        let complete_since = ends.max().filter(|end_ms| next.is_none() && Some(*end_ms) > search.since_ms);
        Self {
            next,
            complete_since: complete_since.map(time),
            is_incomplete: self.is_incomplete || !coverage.gaps.is_empty(),
            is_stopped: self.next.is_none() && next.is_some(),
            ..self
        }
    }
}

impl ListedReceipt {
    fn of_transfer(
        state: &State,
        row: &Transfer,
        whole: &Transfer,
        exchanges: Vec<As2Exchange>,
        reader: &Reader,
    ) -> Self {
        let (outcome, reason) = transfer::outcome(state, whole, reader);
        Self {
            id: row.id.0,
            kind: transfer::kind(row),
            at: time(row.stored_ms),
            path: reader.path_of(state, row).to_owned(),
            outcome: outcome.name(),
            reason,
            as2_receipts: exchanges.into_iter().filter(|one| one.receipt.is_some()).map(|one| one.name).collect(),
            status: Some(FileStatus::of(state, whole, reader)),
            is_requested: row.protocol == flotilla_model::Protocol::Link,
        }
    }
}

fn search(records: Records<'_>, reader: &Reader, query: &ListingQuery, of_state: Hint) -> Query {
    let part = query.contains.trim();
    let places = vec![Hint::Name(part.to_owned()), Hint::Value(part.to_owned())];
    let of_name = if part.is_empty() { Hint::Any } else { Hint::OneOf(places) };
    Query { after: query.before, hint: Hint::All(vec![of_name, of_state]), ..records.query_of(reader) }
}

fn has(path: &str, lower_part: &str) -> bool {
    lower_part.is_empty() || folded(path).contains(lower_part)
}
