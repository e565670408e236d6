//! The tracking feed: transfer changes, partner activity and audit records, in log order.
//!
//! Positions start at 1 and are consecutive. The oldest entries are removed first, once a segment of the history has them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Tracking;
use super::activity::Activity;
use crate::audit::AuditRecord;
use crate::history::{self, Stream};
use crate::ids::TransferId;
use crate::names::{FilePath, IntegrationName};
use crate::state::State;
use crate::step_report::StepReport;
use crate::transfers::{Transfer, TransferState};
use crate::{legacy, parameter_names};

/// The feed is only trimmed after this many new entries, so that most uploads avoid the cost of looking up parameters and readers.
const TRIM_EVERY: u64 = 64;
/// The maximum number of entries trimmed at a time.
const TRIMMED_MAX: u64 = 4096;
/// Feed readers do not get a row's additional names. With more names than this, copying the row without them is cheaper than sharing it.
const SHARED_NAMES_MAX: usize = 8;

/// One entry of the feed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FeedEntry {
    /// The log's time.
    pub at_ms: u64,
    pub fact: FeedFact,
}

/// The subject of an entry. Rows are shared with their tables.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FeedFact {
    /// `row` is the transfer after the change.
    Transfer {
        change: TransferChange,
        row: Arc<Transfer>,
    },
    /// `number` is the key in the table of activity.
    Activity {
        number: u64,
        row: Arc<Activity>,
    },
    Audit(Arc<AuditRecord>),
    Deadline(Arc<crate::DeadlineChange>),
    /// See [`deadline_uncertainty`](crate::expectations::deadline_uncertainty).
    UncertainDeadline(Arc<crate::DeadlineChange>),
}

/// A change to a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TransferChange {
    Received,
    /// The file was renamed from its temporary name, or from a name that no route takes.
    Renamed,
    StepEnded(Box<StepReport>),
    /// A step failed and will be retried.
    Retrying,
    /// A step is waiting for a scanner or for other files.
    Waiting,
    Processed,
    Failed,
    OutcomeUnknown,
    /// An operator has retried, resolved or resubmitted the transfer.
    Resumed,
    Quarantined,
    /// A `send` step has delivered the file, or a file that was made from it.
    Sent(Box<SentFile>),
    /// Precedes `Processed` if no route takes the file, or if its delivery was skipped.
    Undelivered,
    /// A step has stopped the file for a decision. `Resumed` or `Failed` follows.
    Held,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SentFile {
    pub site: String,
    /// The file's name at the site.
    pub path: FilePath,
}

impl TransferChange {
    /// The change that reports a new state.
    pub(crate) fn leading_to(state: TransferState) -> Self {
        match state {
            TransferState::InProgress => Self::Resumed,
            TransferState::Processed => Self::Processed,
            TransferState::Failed | TransferState::FailedSubtransmission => Self::Failed,
            TransferState::Paused => Self::OutcomeUnknown,
            TransferState::Held => Self::Held,
        }
    }

    /// The name that readers of the feed see.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Received => "received",
            Self::Renamed => "renamed",
            Self::StepEnded(_) => "step.ended",
            Self::Retrying => "retrying",
            Self::Waiting => "waiting",
            Self::Processed => "processed",
            Self::Failed => "failed",
            Self::OutcomeUnknown => "unknown",
            Self::Resumed => "resumed",
            Self::Quarantined => "quarantined",
            Self::Sent(_) => "sent",
            Self::Undelivered => "undelivered",
            Self::Held => "held",
        }
    }
}

impl Tracking {
    /// The position of the newest entry; 0 if there has been none yet.
    pub fn feed_position(&self) -> u64 {
        self.feed.last().map_or(0, |(position, _)| *position)
    }

    /// A new reader begins at the end of the feed.
    pub(crate) fn add_feed_reader(&mut self, name: &IntegrationName) {
        if !self.feed_readers.contains(name) {
            self.feed_readers.insert(name.clone(), self.feed_position());
        }
    }

    pub(crate) fn remove_feed_reader(&mut self, name: &IntegrationName) {
        self.feed_readers.remove(name);
    }
}

pub(crate) fn trim_feed(state: &mut State) {
    let Some(first) = state.tracking.feed.first().map(|(position, _)| *position) else { return };
    let last = state.tracking.feed_position();
    let unread = state.tracking.feed_readers.values().map(|read| last - read).max().unwrap_or(0);
    let wanted = unread.max(state.parameters.number(parameter_names::FEED_KEPT, 10_000));
    // The newest entry is always kept, because positions continue from it.
    let kept = wanted.min(state.parameters.number(parameter_names::FEED_MAX, 1_000_000)).max(1);
    let mut until = last.saturating_sub(kept);
    let written = if state.history.is_begun() { state.history.written(Stream::Feed) } else { u64::MAX };
    if state.history.is_begun() {
        let overflow = last.saturating_sub(history::unwritten_max(state, Stream::Feed));
        until = until.max(state.history.erased_position().min(last - 1)).min(written).max(overflow);
    }
    for position in first..=until.min(first + TRIMMED_MAX) {
        if let Some(entry) = state.tracking.feed.remove(&position).filter(|_| position > written) {
            state.history.note_overflow(Stream::Feed, position, entry.at_ms, entry.at_ms);
        }
    }
}

pub(crate) fn track(state: &mut State, transfer: TransferId, change: TransferChange) {
    crate::expectations::follow_transfer(state, transfer, &change);
    if let Some(mut row) = state.transfers.shared(&transfer).cloned() {
        if row.names().len() > SHARED_NAMES_MAX {
            Arc::make_mut(&mut row).notes.change(|notes| notes.names = Vec::new());
        }
        if change == TransferChange::Processed && row.marked_as().is_some() {
            add_to_feed(state, FeedFact::Transfer { change: TransferChange::Undelivered, row: Arc::clone(&row) });
        }
        add_to_feed(state, FeedFact::Transfer { change, row });
    }
}

pub(crate) fn add_to_feed(state: &mut State, fact: FeedFact) {
    // Nodes running the previous release have no feed.
    if state.tracking.feed.is_empty() && !legacy::has_automation(state) {
        return;
    }
    let position = state.tracking.feed_position() + 1;
    state.tracking.feed.insert(position, FeedEntry { at_ms: state.header.clock_ms, fact });
    if position.is_multiple_of(TRIM_EVERY) {
        trim_feed(state);
    }
}

/// `None` if the feed has no such reader.
pub(crate) fn feed_read(state: &mut State, reader: &IntegrationName, position: u64) -> Option<()> {
    let position = position.min(state.tracking.feed_position());
    state.tracking.feed_readers.update(reader, |read| *read = position.max(*read))?;
    trim_feed(state);
    Some(())
}
