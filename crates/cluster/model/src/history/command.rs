//! The commands that concern the history, and the rule that applies each.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{SegmentChange, SegmentFinding, amendments, erasure, recording, retention};
use crate::text::shortened;
use crate::{AccountName, BlobId, Outcome, Rejection, State, Transfer, TransferId};

/// A command that concerns the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum HistoryCommand {
    /// From here on, rows that leave their tables are kept. A log without this command is applied as it always was.
    BeginHistory {
        now_ms: u64,
    },
    RecordSegment {
        change: Box<SegmentChange>,
        /// When the blob was stored.
        now_ms: u64,
    },
    NoteSegment {
        contents: BlobId,
        finding: SegmentFinding,
    },
    /// Records why the primary cannot write, or that it can again.
    NoteHistoryFailure {
        failure: Option<String>,
    },
    /// Applies the waiting changes of transfers, whose rows the primary has looked up in the segments up to `written`.
    AmendTransfers {
        written: u64,
        rows: Vec<(TransferId, Option<Arc<Transfer>>)>,
    },
    /// Erases the records under this name, including those of removed accounts. Returns the erasure's number as a version.
    EraseRecords {
        account: AccountName,
        before_ms: Option<u64>,
        now_ms: u64,
    },
    /// Does a bounded part of the oldest erasure that can make progress.
    AdvanceErasures {
        now_ms: u64,
    },
    /// Gives up a segment that cannot be read, and records the loss.
    DiscardSegment {
        contents: BlobId,
    },
}

impl HistoryCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::BeginHistory { now_ms } => retention::begin(state, *now_ms),
            Self::RecordSegment { change, now_ms } => recording::record_segment(state, change, *now_ms),
            Self::NoteSegment { contents, finding } => recording::note_segment(&mut state.history, *contents, finding),
            Self::NoteHistoryFailure { failure } => {
                state.history.heads.update(&(), |head| head.failure = failure.clone().map(shortened));
                Ok(Outcome::Done)
            }
            Self::AmendTransfers { written, rows } => amendments::amend_transfers(state, *written, rows),
            Self::EraseRecords { account, before_ms, now_ms } => {
                erasure::erase_records(state, account, *before_ms, *now_ms)
            }
            Self::AdvanceErasures { now_ms } => erasure::advance_erasures(state, *now_ms),
            Self::DiscardSegment { contents } => recording::discard_segment(state, *contents),
        }
    }
}
