//! Shows the state of a file's own run in its transfer. `run_states` does the same for the files that a run has selected.

use serde::{Deserialize, Serialize};

use super::transfer::{Transfer, TransferState};
use crate::history::{self, Amendment};
use crate::holds::Hold;
use crate::ids::TransferId;
use crate::queue::EventRecord;
use crate::state::State;
use crate::tracking::{self, TransferChange};

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum OwnRunChange {
    Resumed,
    Waiting(String),
    /// With `has_failed`, only the run's failure steps are retried.
    Retrying {
        has_failed: bool,
        reason: String,
        change: TransferChange,
    },
    OutcomeUnknown(String),
    Held(Box<Hold>),
    Ended {
        state: TransferState,
        failure: Option<String>,
        at_ms: u64,
    },
}

impl OwnRunChange {
    /// Returns the change that the feed gets.
    fn apply_to(self, row: &mut Transfer) -> Option<TransferChange> {
        match self {
            Self::Resumed => {
                row.state = TransferState::InProgress;
                row.ended_ms = None;
                row.failure = None;
                Some(TransferChange::Resumed)
            }
            Self::Waiting(reason) => {
                let former = row.failure.replace(reason);
                (former != row.failure).then_some(TransferChange::Waiting)
            }
            Self::Retrying { has_failed, reason, change } => {
                row.state = if has_failed { TransferState::FailedSubtransmission } else { row.state };
                row.failure = Some(reason);
                Some(change)
            }
            Self::OutcomeUnknown(failure) => {
                row.state = TransferState::Paused;
                row.failure = Some(failure);
                Some(TransferChange::OutcomeUnknown)
            }
            Self::Held(hold) => {
                row.state = TransferState::Held;
                row.ended_ms = None;
                row.failure = Some(hold.reason.clone());
                row.note_hold(&hold);
                Some(TransferChange::Held)
            }
            Self::Ended { state, failure, at_ms } => {
                row.state = state;
                row.ended_ms = Some(at_ms);
                row.failure = failure;
                // The file does not count as processed while another of its runs has a problem.
                let shown = if state == TransferState::Processed { row.standing().state } else { state };
                (shown != TransferState::InProgress).then(|| TransferChange::leading_to(shown))
            }
        }
    }

    pub(crate) fn apply(self, state: &mut State, id: TransferId) {
        let change = state.transfers.change(id, |row| self.apply_to(row));
        state.transfers.index_transfer(id);
        if let Some(change) = change.flatten() {
            tracking::track(state, id, change);
        }
    }
}

/// Does nothing for an event without a file of its own.
pub(crate) fn note_own_run(state: &mut State, event: &EventRecord, change: OwnRunChange) {
    if let Some(file) = event.file() {
        history::amend(state, file.transfer, Amendment::OwnRun { event: event.id, change });
    }
}
