//! The end of a run, and the reactions of all subjects to it, in their order.

use std::collections::BTreeSet;

use super::file_fault::file_fault;
use super::{forget_run, note_end_of_delivery};
use crate::ids::EventId;
use crate::queue::{EventEnd, EventKind, EventRecord, Subject, count_end};
use crate::state::State;
use crate::transfers::{OwnRunChange, TransferState};
use crate::{contents, encryption, files, gate, transfers};

/// Ends an event: removes its row, releases its contents, and records the result in its transfer or journal entry.
pub(crate) fn finish_event(state: &mut State, id: EventId, end: EventEnd, failure: Option<&str>) {
    finish_event_sparing(state, id, end, failure, &BTreeSet::new());
}

/// The `spared` files do not share the event's failure.
pub(crate) fn finish_event_sparing(
    state: &mut State,
    id: EventId,
    end: EventEnd,
    failure: Option<&str>,
    spared: &BTreeSet<crate::TransferId>,
) {
    let fault = file_fault(state, id);
    let Some(event) = state.queue.take_event(id) else { return };
    state.recovery.forget_late_doubts(id);
    let transfer = event.file().and_then(|file| state.transfers.get(&file.transfer));
    let is_resubmitted = transfer.is_some_and(|row| row.event != Some(id));
    if !is_resubmitted || state.runs.files().contains(&id) {
        files::quarantine_unscanned(state, &event);
    }
    match end {
        EventEnd::Completed => {
            transfers::note_unmet_conditions(state, &event);
            transfers::spread_success(state, &event);
        }
        _ => transfers::abandon_transfers(state, &event, failure.unwrap_or("discarded"), spared),
    }
    if let Some(file) = event.file().filter(|_| !is_resubmitted) {
        transfers::keep_fault(state, file.transfer, fault);
    }
    if end == EventEnd::Completed {
        gate::note_checks(state, &event, u32::MAX);
        gate::note_readable_upload(state, &event);
        gate::note_unread_upload(state, &event);
        gate::note_stranded_upload(state, &event);
        gate::note_lost_copy(state, &event);
    } else if failure.is_some() {
        gate::note_checks(state, &event, state.runs.open_step(&event));
        gate::note_cancellation(state, &event);
    }
    if end != EventEnd::Completed {
        crate::links::cancel_unchecked(state, &event);
    }
    if matches!(end, EventEnd::Discarded | EventEnd::Expired) || failure.is_some() {
        gate::note_abandoned_run(state, &event);
    }
    gate::follow_parts(state, &event, end);
    crate::reconciliation::note_end(state, &event, end, failure);
    gate::end_run(state, &event, end);
    crate::outcomes::note_end(state, &event, end, failure);
    note_end_of_delivery(state, &event, end);
    forget_run(state, id);
    state.routes.note_scheduled_run(&event, |run| run.end = Some(end));
    count_end(state, &event, end);
    match &event.subject {
        Subject::File(file) => {
            contents::release_content(state, file.blob);
            let transfer_state = match end {
                EventEnd::Completed => TransferState::Processed,
                // The file was initially empty, and its contents have since arrived.
                EventEnd::Cancelled if failure.is_none() => TransferState::Processed,
                _ => TransferState::FailedSubtransmission,
            };
            if !is_resubmitted {
                end_transfer(state, &event, transfer_state, failure);
            }
        }
        Subject::Data(_) if matches!(event.kind, EventKind::Scheduled { .. } | EventKind::Delivery(_)) => {}
        Subject::Data(_) => {
            state.queue.note_end_in_journal(id, end, state.header.clock_ms);
            encryption::note_end_of_data(state, id);
        }
    }
    if event.ordering_key().is_some() {
        let certain_ms = state.certain_clock_ms();
        state.queue.unblock_next(&event, state.header.clock_ms, certain_ms);
    }
}

pub(super) fn end_transfer(
    state: &mut State,
    event: &EventRecord,
    transfer_state: TransferState,
    failure: Option<&str>,
) {
    let failure = failure.map(str::to_owned);
    let at_ms = state.header.clock_ms;
    transfers::note_own_run(state, event, OwnRunChange::Ended { state: transfer_state, failure, at_ms });
}
