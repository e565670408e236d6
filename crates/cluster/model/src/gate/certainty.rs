//! The doubts that forbid telling a sender that a file was not delivered.

use super::Gate;
use super::standing::Bar;
use crate::ids::TransferId;
use crate::state::State;

impl Gate {
    pub(crate) fn has_bar(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.bar.is_some())
    }
}

/// Whether the records show a delivery of the file, or may lack one. They are complete only for a guarded file.
pub(crate) fn may_have_arrived(state: &State, file: TransferId) -> bool {
    let gate = &state.gate;
    let may_repeat_lost_file = |row: &super::standing::Standing| {
        let doubt = row.sender.as_ref().and_then(|sender| crate::recovery::lost_memory_of(state, sender));
        row.may_be_refetched || (doubt.is_some() && crate::recovery::guards_doubt(state).is_some())
    };
    // A file that was stopped in its own run has never been readable.
    let is_shared_by_sender = |row: &super::standing::Standing| {
        let has_passed = || state.transfer(file).is_none_or(|upload| upload.state == crate::TransferState::Processed);
        !row.shared_by_sender.is_empty() && (row.bar.is_none() || has_passed())
    };
    gate.has_records(file)
        || gate.flights_of_file(file).next().is_some()
        || gate.awaits_adoption(file)
        || gate.standings.get(&file).is_some_and(is_shared_by_sender)
        || gate.standings.get(&file).is_some_and(|row| row.has_unknown_deliveries || may_repeat_lost_file(row))
        || crate::recovery::lost_period(state).is_some_and(|period| period.may_hide_run_of(state, file))
}

/// Whether a twin of the file may have been delivered, or still can be. No run is going to take a twin that `is_given_up`.
pub(crate) fn has_payable_twin(state: &State, file: TransferId, is_given_up: impl Fn(TransferId) -> bool) -> bool {
    let gate = &state.gate;
    let Some(row) = gate.standings.get(&file) else { return false };
    let mut twins = gate.families_of(file).flat_map(|family| [family].into_iter().chain(gate.members(family)));
    matches!(row.bar, Some(Bar::Replaced { .. }))
        || row.continues.is_some()
        || gate.unmatched_late_twin(file).is_some()
        || twins.any(|twin| {
            twin != file && (!(gate.is_refused(twin) || is_given_up(twin)) || may_have_arrived(state, twin))
        })
}
