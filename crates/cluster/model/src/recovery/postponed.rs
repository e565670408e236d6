//! The point at which copied disks ended, if the cluster works on before its recovery. That happens if no node has recognised the copies,
//! or while a node of the previous release leads.

use serde::{Deserialize, Serialize};

use super::former_cluster::lineage;
use super::notes::read_note;
use super::report::{Effect, RecoveryReport};
use crate::ParameterChange;
use crate::command::Command;
use crate::ids::{AuditId, TransferId};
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

    fn command(&self, state: &State, author: &str) -> Command {
        // Encoding cannot fail: the note has only numbers.
        set_note(state, END_OF_COPIES, serde_json::to_string(self).unwrap_or_default(), author)
    }
}

/// The commands that postpone the recovery of the Raft term `term`. The previous release can apply them.
pub fn postpone(state: &State, term: u64, author: &str) -> Vec<Command> {
    let end = EndOfCopies::waiting(state).unwrap_or_else(|| EndOfCopies::of(state));
    vec![set_note(state, STOPPED_FOR_COPIES, term.to_string(), author), end.command(state, author)]
}

fn set_note(state: &State, name: &str, value: String, author: &str) -> Command {
    let change = ParameterChange { name: name.to_owned(), node: None, value: Some(value), expected_version: None };
    Command::set_parameter(change, author.to_owned(), state.clock_ms())
}

/// The command that dates an unnoticed rollback, and makes its recovery due. The previous release can apply it.
pub fn note_rollback(state: &State, left_ms: u64, author: &str) -> Command {
    let end = EndOfCopies::waiting(state).unwrap_or_else(|| EndOfCopies::of(state));
    EndOfCopies { left_ms: left_ms.min(end.left_ms), ..end }.command(state, author)
}

/// The time of the newest record that both states have, or else of the cluster's creation. The states have parted no earlier.
pub fn last_shared_ms(own: &State, other: &State) -> u64 {
    let transfers = own.transfers.values().filter(|row| {
        other.transfers.get(&row.id).is_some_and(|same| same.blob == row.blob && same.stored_ms == row.stored_ms)
    });
    let changes = own.audit.values().filter(|row| other.audit.get(&row.id) == Some(*row));
    let times = transfers.map(|row| row.stored_ms).chain(changes.map(|row| row.at_ms));
    times.max().unwrap_or(own.cluster().created_ms)
}

/// Whether the cluster has worked on older data, and its recovery has yet to run.
pub fn is_postponed(state: &State) -> bool {
    EndOfCopies::waiting(state).is_some()
}

/// Call this before the lineage moves on.
pub(super) fn report_unprotected_work(state: &State, report: &mut RecoveryReport) {
    report.add(
        Effect::Unprotected,
        "unnoticed-rollback",
        usize::from(is_postponed(state)),
        "rollback at an unknown time in this period, after which the cluster may have repeated deliveries and numbers",
        "compare the whole period with your receivers",
    );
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
