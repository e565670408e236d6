//! Deliveries to shared folders. The first copy needs a fact only if the file has waited for it.

use super::addressee::Addressee;
use super::fact::{Affected, ClosureKind, DeliveryPlan, FactKind, Handover, Occasion};
use super::plans::owed;
use super::recording::{is_recording, record};
use crate::ids::{EventId, Sha256, TransferId};
use crate::queue::EventRecord;
use crate::routes::{ShareOutlook, Step, passing_steps};
use crate::state::State;
use crate::transfers::{DeliveryId, MarkChange, Undelivered, change_mark};

/// Adds a shared folder to the destinations that a file awaits. One that is only possible is not owed, but keeps the file open.
pub(super) fn with_share(mut awaited: Vec<Addressee>, sharing: Option<ShareOutlook>) -> Vec<Addressee> {
    match sharing {
        Some(ShareOutlook::Certain) => awaited.push(Addressee::Mailbox),
        Some(ShareOutlook::Possible) if awaited.is_empty() => awaited.push(Addressee::Undecided),
        _ => {}
    }
    awaited
}

pub(super) fn shared_copy(run: EventId, step: u32, file: TransferId, earlier: Option<TransferId>) -> Handover {
    Handover {
        run,
        id: DeliveryId { event: run, step, position: 0 },
        destination: Addressee::Mailbox,
        name: None,
        // The row supplies the checksum.
        sha256: Sha256([0; 32]),
        parts: 1,
        source: 0,
        twin: earlier.filter(|other| *other != file),
        is_fallback: false,
        may_be_known: earlier.is_none(),
    }
}

/// Records that the step has put `file` into a shared folder. `earlier` is the twin, or the file itself, that it repeats.
pub(crate) fn note_shared_copy(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    file: TransferId,
    earlier: Option<TransferId>,
) {
    if !is_recording(state) {
        return;
    }
    // A file that has lost one name may still be shared under another.
    let was_gone = state.transfer(file).is_some_and(|row| row.mark() == Some(&Undelivered::Gone));
    if was_gone {
        change_mark(state, file, MarkChange::Replace { from: Some(Undelivered::Gone), to: None });
    }
    let handover = shared_copy(event.id, step, file, earlier);
    if earlier.is_none() {
        if state.transfer(file).is_some() || state.history.open_transfers().contains(&file) {
            record(state, vec![(vec![file], FactKind::Arrived(Box::new(handover)))]);
        }
        // The rest of a run that has no other destination and no check ahead cannot take the file back.
        let mut ahead = event.route.steps.iter().skip(step as usize);
        let is_unawaited = event.file().is_some() || was_gone;
        if is_unawaited && passing_steps(&event.route.steps).next().is_none() && !ahead.any(Step::is_check) {
            note_readable(state, file);
        }
        return;
    }
    let plan = owed(event, Occasion::Selection, vec![(step, Addressee::Mailbox)]);
    record(state, vec![(vec![file], plan), (vec![file], FactKind::Arrived(Box::new(handover)))]);
}

/// Records that its sender has put the file into a shared folder that has had this twin. The entry counts as a last step of the
/// file's own run, in which a person has released it.
pub(crate) fn note_repetition_by_sender(state: &mut State, file: TransferId, twin: TransferId) {
    if !is_recording(state) {
        return;
    }
    let run = state.transfer(file).and_then(|row| row.event).unwrap_or(EventId(0));
    let steps = vec![(u32::MAX, Addressee::Mailbox)];
    let plan = FactKind::Owed(Box::new(DeliveryPlan { run, account: None, occasion: Occasion::Selection, steps }));
    let handover = shared_copy(run, u32::MAX, file, Some(twin));
    record(state, vec![(vec![file], plan), (vec![file], FactKind::Arrived(Box::new(handover)))]);
}

/// Records that the readers of a shared folder can now take an upload. The rest of its run no longer matters to them. A file
/// that a run of the folder's owner is going to deliver stays open.
pub(crate) fn note_readable(state: &mut State, file: TransferId) {
    if !is_recording(state) {
        return;
    }
    let awaits_owner = state.transfer(file).is_some_and(|row| {
        super::endings::known_paths(row).any(|path| {
            state.file(&row.account, path).is_some_and(|entry| entry.transfer == file)
                && crate::gate::awaits_other_owner(state, &row.account, path, file)
        })
    });
    let fact = if awaits_owner {
        FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", vec![Addressee::Mailbox])
    } else {
        FactKind::Readable
    };
    record(state, vec![(vec![file], fact)]);
}

/// Records that an upload has left its shared folder before anybody could read it.
pub(crate) fn note_unread(state: &mut State, file: TransferId) {
    let reason = "the file left its shared folder before it was checked";
    if is_recording(state) {
        record(state, vec![(vec![file], FactKind::ended(Affected::Waiting, ClosureKind::Deleted, reason, Vec::new()))]);
    }
}
