//! Records sent AS2 messages and their receipts. A receipt needs no lease, because it can reach any node at any time.

use super::As2;
use super::outbox::{As2Answer, As2Change, As2Dispatch, As2Result};
use crate::contents::{self, BlobRecord};
use crate::ids::{As2DispatchId, EventId, TransferId};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, EventState};
use crate::runs::{self, DeliveryState};
use crate::state::State;
use crate::table::Table;
use crate::transfers::{self, DeliveryId};
use crate::{BlobTaken, legacy, parameter_names};

/// The closed messages that one new message may remove. If the limit was lowered, the table then shrinks gradually.
const REMOVED_PER_MESSAGE: usize = 8;

/// Moves up to `most` closed messages to the history if there are too many.
pub(crate) fn trim_outbox(state: &mut State, most: usize) {
    if state.as2.outbox.messages.is_empty() {
        return;
    }
    let limit = state.parameters.number(parameter_names::MAX_AS2_RECEIPTS, 50_000) as usize;
    for (id, mut row) in state.as2.outbox.trim(limit, most) {
        for transfer in std::mem::take(&mut row.transfers) {
            crate::history::keep_as2(state, transfer, crate::As2Detail::Dispatch(id, Box::new(row.clone())));
        }
    }
}

impl As2 {
    pub(crate) fn forget_unseen_receipts(&mut self) {
        self.outbox.unseen = Table::default();
    }
}

pub(crate) fn change_dispatch(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    id: As2DispatchId,
    change: &As2Change,
) -> Result<(), Rejection> {
    // A receipt may have overtaken the worker's report.
    let is_pending = |row: &&As2Dispatch| row.envelope.is_some() && row.answer.is_none();
    let pending = state.as2.dispatch(id).filter(is_pending).map(|row| row.delivery);
    match (change, pending.filter(|delivery| (delivery.event, delivery.step) == (event.id, step))) {
        (As2Change::Sealed { position, sealed, envelope, holders }, _) => {
            let is_delivered = state.runs.deliveries(event.id, step).state_of(*position) == DeliveryState::Delivered;
            if is_delivered || state.as2.dispatch(id).is_some() {
                return Ok(());
            }
            if state.contents.has_contents(envelope.blob) {
                return Err(BlobTaken { blob: envelope.blob }.into());
            }
            let carried = transfers::carried_at(state, event, *position);
            if carried.is_empty() {
                return Err(Rejection::ConditionFailed);
            }
            let holders = contents::check_holders(state, holders)?;
            if let Some((former, _)) = state.as2.open_dispatch(event.id, step, *position) {
                close_as2_dispatch(state, former);
            }
            let length = envelope.length;
            let sha256 = envelope.sha256;
            state.contents.insert(envelope.blob, BlobRecord::new(length, sha256, holders, 1));
            let row = As2Dispatch {
                sealed: sealed.clone(),
                delivery: DeliveryId { event: event.id, step, position: *position },
                transfers: carried,
                envelope: Some(envelope.clone()),
                is_repeated: false,
                wait: None,
                answer: None,
            };
            state.as2.outbox.insert(id, row);
            trim_outbox(state, REMOVED_PER_MESSAGE);
            let name = std::slice::from_ref(&sealed.name);
            transfers::name_at_site(state, event, step, sealed.partner.as_str(), *position, name)?;
            runs::report_deliveries(state, event, step, &[(*position, DeliveryState::InDoubt)])?;
        }
        (As2Change::Repeating, Some(delivery)) => {
            let was_in_doubt =
                state.runs.deliveries(event.id, step).state_of(delivery.position) == DeliveryState::InDoubt;
            state.as2.outbox.messages.update(&id, |row| {
                let was_accepted = row.wait.take().is_some();
                row.is_repeated |= was_in_doubt || was_accepted;
            });
            runs::report_deliveries(state, event, step, &[(delivery.position, DeliveryState::InDoubt)])?;
        }
        (As2Change::Awaiting(wait), Some(_)) => {
            state.as2.outbox.messages.update(&id, |row| row.wait = Some(wait.clone()));
        }
        (As2Change::Answered(answer), _) => {
            store_as2_answer(state, id, answer);
        }
        (As2Change::Repeating | As2Change::Awaiting(_), None) => {}
    }
    Ok(())
}

/// Records an asynchronous receipt, and continues the run that waits for it. Repeating the command changes nothing.
pub(super) fn record_as2_receipt(
    state: &mut State,
    id: As2DispatchId,
    answer: &As2Answer,
) -> Result<Outcome, Rejection> {
    let DeliveryId { event, step, position } = state.as2.dispatch(id).ok_or(Rejection::ConditionFailed)?.delivery;
    state.advance_clock(answer.received_ms);
    // After a restore no file is in doubt, and the operator's decision concerns the whole step.
    let was_in_doubt = state.runs.deliveries(event, step).state_of(position) == DeliveryState::InDoubt;
    let Some(row) = store_as2_answer(state, id, answer) else { return Ok(Outcome::Done) };
    match row.state {
        EventState::Waiting { .. } => make_ready(state, event),
        EventState::OutcomeUnknown { step: held, .. } if held == step && was_in_doubt => {
            runs::revive_event(state, &row, step, None);
        }
        EventState::Leased(_) => state.as2.outbox.unseen.insert(event, step),
        _ => {}
    }
    Ok(Outcome::Done)
}

/// Whether only a person may repeat a message that the partner may have processed.
fn needs_consent(state: &State, row: &As2Dispatch) -> bool {
    state.formats().has(crate::Feature::BalancedDays)
        && (state.parameters.asks_when_in_doubt() || row.transfers.iter().any(|file| state.gate.is_guarded(*file)))
}

/// A partner that reports a wrong checksum may have processed the file, so no plain retry may repeat it.
fn judged_answer(state: &State, row: &As2Dispatch, answer: &As2Answer) -> As2Answer {
    let mut answer = answer.clone();
    if let As2Result::WrongMic(mic) = &answer.result
        && needs_consent(state, row)
    {
        answer.result = As2Result::Inconclusive(format!("the receipt reports a wrong checksum (MIC): {mic}"));
    }
    answer
}

/// Whether a retry of the message's failed event would send its file to the same partner again.
fn awaits_retry(state: &State, row: &As2Dispatch) -> bool {
    let DeliveryId { event, step, position } = row.delivery;
    let Some(event) = state.queue.events().get(&event) else { return false };
    let destination = event.route.steps.get(step as usize).and_then(|step| step.destinations().pop());
    state.formats().has(crate::Feature::BalancedDays)
        && matches!(event.state, EventState::Dead { .. })
        && destination.is_some_and(|(to, _)| to.for_partner(state, &event.account).name == row.sealed.partner.as_str())
        && transfers::transfer_at(state, event, position).is_some_and(|file| row.transfers.contains(&file))
}

/// Returns the event if the answer concerns its current step.
fn store_as2_answer(state: &mut State, id: As2DispatchId, answer: &As2Answer) -> Option<EventRecord> {
    let answer = &judged_answer(state, state.as2.dispatch(id)?, answer);
    let is_delivered = answer.result.is_delivered();
    if !state.as2.dispatch(id)?.takes(answer) {
        return None;
    }
    let was_refused = state.as2.dispatch(id).is_some_and(|row| row.answer.is_some() && !row.answer_leaves_doubt());
    let row = As2Dispatch { answer: Some(answer.clone()), wait: None, ..state.as2.outbox.remove(id)? };
    let delivery = row.delivery;
    let is_open = row.envelope.is_some() || (is_delivered && awaits_retry(state, &row));
    let stays_in_doubt = row.answer_leaves_doubt();
    state.as2.outbox.insert(id, row);
    // A failed message stays open until its event is a dead letter, so that only an operator's retry seals a new one.
    if is_delivered {
        close_as2_dispatch(state, id);
    }
    let event =
        state.queue.events().get(&delivery.event).filter(|event| is_open && event.next_step == delivery.step).cloned();
    let former = state.runs.deliveries(delivery.event, delivery.step).state_of(delivery.position);
    let revokes_refusal = was_refused && state.formats().has(crate::Feature::BalancedDays);
    let is_late = event.is_none() || (former == DeliveryState::Delivered && (!is_delivered || revokes_refusal));
    if is_late {
        crate::reconciliation::note_late_receipt(state, id);
    }
    if is_late && is_delivered {
        let row = state.as2.dispatch(id)?.clone();
        let is_uncounted = was_refused || state.as2.is_replaced(id, &row);
        crate::gate::note_late_confirmation(state, &row, is_uncounted);
    }
    let event = event?;
    let delivery_state = match (is_delivered, stays_in_doubt) {
        (true, _) => DeliveryState::Delivered,
        (false, true) => DeliveryState::InDoubt,
        (false, false) => DeliveryState::NotDelivered,
    };
    runs::report_deliveries(state, &event, delivery.step, &[(delivery.position, delivery_state)]).ok()?;
    Some(event)
}

/// Names the first file in doubt of the event's `send` step, and its AS2 message if it has one.
pub(crate) fn name_delivery_in_doubt(state: &State, event: &EventRecord) -> String {
    let is_named = legacy::names_abandoned_files(state);
    let position = state.runs.deliveries(event.id, event.next_step).in_doubt().next().filter(|_| is_named);
    let named = position.and_then(|position| {
        if let Some((_, row)) = state.as2.open_dispatch(event.id, event.next_step, position) {
            return Some(format!("{} (Message-ID <{}>)", row.sealed.name, row.sealed.message_id));
        }
        let of_run = state.runs.files().get(&event.id).and_then(|files| files.get(position as usize));
        of_run.map(|one| &one.file).or(event.file()).map(|file| file.path.to_string())
    });
    named.unwrap_or_else(|| "a file".to_owned())
}

/// Runs the step again, instead of letting it wait, if a receipt arrived during its attempt. Returns whether it did so.
pub(crate) fn rerun_for_receipt(state: &mut State, event: EventId, step: u32) -> bool {
    let has_unseen = state.as2.outbox.unseen.remove(&event).is_some_and(|noted| *noted == step);
    if has_unseen {
        make_ready(state, event);
    }
    has_unseen
}

fn make_ready(state: &mut State, event: EventId) {
    let since_ms = state.header.clock_ms;
    state.queue.set_event_state(event, |row| row.state = EventState::Ready { since_ms });
}

/// Releases the envelopes of a run that has ended or failed.
pub(crate) fn close_dispatches(state: &mut State, event: EventId) {
    state.as2.outbox.unseen.remove(&event);
    for id in state.as2.outbox.open_of(event) {
        close_as2_dispatch(state, id);
    }
}

fn close_as2_dispatch(state: &mut State, id: As2DispatchId) {
    let Some(mut row) = state.as2.outbox.remove(id) else { return };
    if let Some(envelope) = row.envelope.take() {
        contents::release_content(state, envelope.blob);
    }
    state.as2.outbox.insert(id, row);
}

fn has_transfer_of(state: &State, row: &As2Dispatch) -> bool {
    // The newest transfer is the last to be removed.
    row.transfers.iter().rev().any(|transfer| state.transfers.contains(transfer))
}

/// Removes the closed messages whose last transfer has left the transfer log.
pub(crate) fn forget_dispatches(state: &mut State, removed: TransferId) {
    let rows = state.as2.dispatches(removed).filter(|(_, row)| row.envelope.is_none() && !has_transfer_of(state, row));
    for id in rows.map(|(id, _)| id).collect::<Vec<_>>() {
        state.as2.outbox.remove(id);
    }
}
