//! The records of the history. Segments store them by position, so variants are only added, at the end.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::as2::{As2Arrival, As2Dispatch};
use crate::ids::{As2DispatchId, TransferId};
use crate::names::AccountName;
use crate::tracking::{Activity, FeedEntry, FeedFact};
use crate::transfers::Transfer;

/// A kind of records. Each has its own segments and sequence numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stream {
    Transfers,
    Activity,
    As2,
    Feed,
}

impl Stream {
    pub const ALL: [Self; 4] = [Self::Transfers, Self::Activity, Self::As2, Self::Feed];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Transfers => "transfers",
            Self::Activity => "activity",
            Self::As2 => "as2",
            Self::Feed => "feed",
        }
    }
}

/// A row that has left its table.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record {
    Transfer(Arc<Transfer>),
    Activity { number: u64, row: Arc<Activity> },
    As2(Arc<As2Record>),
    Feed { position: u64, entry: Arc<FeedEntry> },
}

/// One AS2 message of a transfer, with its receipt.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct As2Record {
    pub transfer: TransferId,
    pub account: AccountName,
    /// When the transfer's file was stored.
    pub at_ms: u64,
    /// See [`Transfer::touched_ms`].
    pub touched_ms: u64,
    pub detail: As2Detail,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum As2Detail {
    Arrival(As2Arrival),
    /// The message lists only the record's own transfer.
    Dispatch(As2DispatchId, Box<As2Dispatch>),
}

impl Transfer {
    /// The time of the last work on the file, from which the record's age is counted.
    pub fn touched_ms(&self) -> u64 {
        let steps = self.steps.iter().map(|report| report.started_ms);
        steps.chain(self.ended_ms).chain(self.last_fact_ms()).fold(self.stored_ms, u64::max)
    }
}

impl Record {
    pub fn stream(&self) -> Stream {
        match self {
            Self::Transfer(_) => Stream::Transfers,
            Self::Activity { .. } => Stream::Activity,
            Self::As2(_) => Stream::As2,
            Self::Feed { .. } => Stream::Feed,
        }
    }

    /// The number by which a segment is sorted.
    pub fn key(&self) -> u64 {
        match self {
            Self::Transfer(row) => row.id.0,
            Self::As2(row) => row.transfer.0,
            Self::Activity { number: key, .. } | Self::Feed { position: key, .. } => *key,
        }
    }

    /// Equal for two versions of one record. The later version replaces the earlier one.
    pub fn identity(&self) -> (u64, Option<As2DispatchId>) {
        let Self::As2(row) = self else { return (self.key(), None) };
        (self.key(), if let As2Detail::Dispatch(id, _) = &row.detail { Some(*id) } else { None })
    }

    /// The time by which the record is searched.
    pub fn at_ms(&self) -> u64 {
        match self {
            Self::Transfer(row) => row.stored_ms,
            Self::Activity { row, .. } => row.at_ms,
            Self::As2(row) => row.at_ms,
            Self::Feed { entry, .. } => entry.at_ms,
        }
    }

    /// The time by which the record expires.
    pub fn touched_ms(&self) -> u64 {
        match self {
            Self::Transfer(row) => row.touched_ms(),
            Self::As2(row) => row.touched_ms,
            _ => self.at_ms(),
        }
    }

    /// The account whose erasure removes the record, and the time that the erasure is compared with.
    pub fn owner(&self) -> Option<(&AccountName, u64)> {
        match self {
            Self::Transfer(row) => Some((&row.account, row.stored_ms)),
            Self::Activity { row, .. } => Some((row.owner()?, row.at_ms)),
            Self::As2(row) => Some((&row.account, row.at_ms)),
            Self::Feed { entry, .. } => match &entry.fact {
                FeedFact::Transfer { row, .. } => Some((&row.account, row.stored_ms)),
                FeedFact::Activity { row, .. } => Some((row.owner()?, row.at_ms)),
                FeedFact::Deadline(change) | FeedFact::UncertainDeadline(change) => {
                    Some((&change.account, entry.at_ms))
                }
                FeedFact::Audit(_) => None,
            },
        }
    }
}
