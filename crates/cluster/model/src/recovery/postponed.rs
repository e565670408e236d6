//! The point at which copied disks ended, for a recovery that waits for the end of an upgrade. The state moves on in the meantime.

use serde::{Deserialize, Serialize};

use super::former_cluster::lineage;
use super::notes::read_note;
use crate::ParameterChange;
use crate::audit::AuditId;
use crate::command::Command;
use crate::ids::TransferId;
use crate::parameter_names::{END_OF_COPIES, STOPPED_FOR_COPIES};
use crate::state::State;

#[derive(Clone, Copy, Serialize, Deserialize)]
struct EndOfCopies {
    lineage: u128,
    left_ms: u64,
    last_transfer: TransferId,
    last_audit: Option<AuditId>,
}

impl EndOfCopies {
    fn of(state: &State) -> Self {
        Self {
            lineage: lineage(state),
            left_ms: state.clock_ms(),
            last_transfer: state.last_transfer(),
            last_audit: state.audit.last().map(|(id, _)| *id),
        }
    }

    fn noted(state: &State, lineage: u128) -> Option<Self> {
        read_note::<Self>(state, END_OF_COPIES).filter(|end| end.lineage == lineage)
    }

    /// Every recovery changes the lineage, and so ends the wait.
    fn waiting(state: &State) -> Option<Self> {
        Self::noted(state, lineage(state))
    }
}

/// The commands that postpone the recovery of the Raft term `term`. The previous release can apply them.
pub fn postpone(state: &State, term: u64, author: &str) -> Vec<Command> {
    let end = EndOfCopies::waiting(state).unwrap_or_else(|| EndOfCopies::of(state));
    let set = |name: &str, value: String| {
        let change = ParameterChange { name: name.to_owned(), node: None, value: Some(value), expected_version: None };
        Command::set_parameter(change, author.to_owned(), state.clock_ms())
    };
    // Encoding cannot fail: the note has only numbers.
    vec![set(STOPPED_FOR_COPIES, term.to_string()), set(END_OF_COPIES, serde_json::to_string(&end).unwrap_or_default())]
}

/// The time of the copies from which a cluster is about to recover.
pub fn copied_ms(state: &State) -> u64 {
    EndOfCopies::waiting(state).map_or(state.clock_ms(), |end| end.left_ms.min(state.clock_ms()))
}

/// Whether `own` has changes from after the copies for which `other` has postponed a recovery, and has not followed `other` since.
pub fn is_past_postponed_copies(own: &State, other: &State) -> bool {
    let reached = EndOfCopies::of(own);
    EndOfCopies::waiting(own).is_none()
        && EndOfCopies::noted(other, reached.lineage)
            .is_some_and(|end| reached.last_transfer > end.last_transfer || reached.last_audit > end.last_audit)
}
