//! Twins in shared folders. A download passes no gate and leaves no record, so the guard itself holds the second file.

use std::collections::BTreeSet;

use super::Gate;
use super::consent::note_objections;
use super::copies::RunEnd;
use super::objection::Objection;
use super::passage::Recipient;
use crate::ids::TransferId;
use crate::names::AccountName;
use crate::partners::Right;
use crate::queue::EventRecord;
use crate::state::State;

/// The families and members that one decision reads.
const EXAMINED_MAX: usize = 10_000;

/// The present folder of a file proves nothing, because its sender or a step can move it into a share.
pub(super) fn can_share(state: &State, account: &AccountName) -> bool {
    crate::files::shares_folder(state, account)
        || state.settings_of(account).shared_folders().any(|share| share.rights.contains(&Right::Write))
}

/// Like [`can_share`], for steps, which need no right to write.
pub(super) fn has_share(state: &State, account: &AccountName) -> bool {
    crate::files::shares_folder(state, account) || state.settings_of(account).shared_folders().next().is_some()
}

/// Whether a run has put the file into a shared folder, and has not reached its guard.
pub(super) fn is_shared_unjudged(gate: &Gate, file: TransferId) -> bool {
    !gate.is_guarded(file)
        && gate.records_of(file).any(|(key, record)| {
            matches!(key.recipient, Recipient::SharedFolder(_)) && record.end != Some(RunEnd::Completed)
        })
}

/// A twin or a beginning of the event's upload that another account may have downloaded.
pub(crate) fn collectable_twin(state: &State, event: &EventRecord) -> Option<TransferId> {
    let gate = &state.gate;
    let file = event.file().filter(|_| crate::legacy::has_gate(state))?.transfer;
    let standing = gate.standings.get(&file)?;
    // The early blocks of an upload were withheld, because their guard was still ahead.
    let was_readable = |other: &TransferId| {
        gate.standings.get(other).is_none_or(|row| row.is_guarded || row.next_block_due_ms.is_none())
    };
    let family = standing.families.iter().flat_map(|first| [*first].into_iter().chain(gate.members(*first)));
    let mut others = family.take(EXAMINED_MAX).chain(standing.continues).filter(|other| *other != file);
    others.find(was_readable).filter(|_| can_share(state, &event.account))
}

/// Makes the guard's hold one that no bulk release ends.
pub(crate) fn note_collectable_twin(gate: &mut Gate, event: &EventRecord, twin: TransferId) {
    let objection = event.file().map(|own| (Objection::Continues { file: twin }, own.transfer));
    note_objections(gate, event.id, objection.into_iter());
}

/// Like [`note_collectable_twin`], for a resubmitted file, which is its own twin.
pub(crate) fn note_collectable_repetition(
    state: &mut State,
    event: &EventRecord,
    twins: &BTreeSet<(TransferId, TransferId)>,
) {
    let Some(file) = event.file().map(|own| own.transfer) else { return };
    if twins.contains(&(file, file)) && crate::legacy::has_gate(state) && can_share(state, &event.account) {
        note_collectable_twin(&mut state.gate, event, file);
    }
}
