//! Attempts that do not finish their run: failures, waits, interruptions and unknown outcomes.

use super::ends::end_transfer;
use super::{await_deliveries, begin_failure_branch, end_failure_branch, finish_event, note_dead_letter};
use crate::formats::Feature;
use crate::ids::EventId;
use crate::queue::{Cause, EventEnd, EventRecord, EventState, WorkResult};
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::tracking::TransferChange;
use crate::transfers::{OwnRunChange, TransferState, both_reasons};
use crate::{as2, gate, legacy, parameter_names, transfers};

/// Each repetition of a mail may arrive. It still survives a few elections even if `EventQueue.maxRetryCount` is 0.
const REPETITIONS_MIN: u64 = 5;

/// Other steps record their deliveries or carry a key. An overloaded cluster interrupts them often, and must not fail them for that.
const HARMLESS_REPETITIONS_MIN: u64 = 100;

/// Handles a failed step: retries it after a delay, or gives up.
pub(super) fn fail_event(state: &mut State, id: EventId, reason: &str, retryable: bool, cause: Cause) {
    let limit = state.parameters.number(parameter_names::MAX_RETRY_COUNT, 5);
    let Some(event) = state.queue.events().get(&id).cloned() else { return };
    let failures = event.failures + 1;
    if !retryable || u64::from(failures) > limit {
        state.queue.set_event_state(id, |event| event.failures = failures);
        give_up(state, id, reason);
        return;
    }
    let not_before_ms = state.header.clock_ms.saturating_add(state.parameters.retry_delay_ms(id, failures, cause));
    if event.expires_ms().is_some_and(|expires_ms| expires_ms <= not_before_ms) && !state.may_clock_be_ahead() {
        return finish_event(
            state,
            id,
            EventEnd::Expired,
            Some(&format!("expired before it could be retried: {reason}")),
        );
    }
    state.queue.set_event_state(id, |event| {
        event.failures = failures;
        event.state = EventState::Waiting { not_before_ms };
    });
    state.header.totals.events_retried += 1;
    state.queue.count_in_lane(event.lane, |lane| lane.retried += 1);
    report_retry(state, &event, reason);
}

fn report_retry(state: &mut State, event: &EventRecord, reason: &str) {
    // The run has failed permanently. The failure must stay visible while the failure steps, such as sending an email, are retried.
    let first = state.runs.run_failure(event.id).filter(|_| legacy::has_full_records(state));
    let has_failed = first.is_some();
    let reason = first.map_or_else(|| reason.to_owned(), |first| both_reasons(&first.reason, reason));
    let change = if has_failed && event.failures == 0 { TransferChange::Failed } else { TransferChange::Retrying };
    let transfer_state = if has_failed { TransferState::FailedSubtransmission } else { TransferState::InProgress };
    let retrying = OwnRunChange::Retrying { has_failed, reason: reason.clone(), change: change.clone() };
    transfers::note_own_run(state, event, retrying);
    transfers::spread_state(state, event.id, transfer_state, change, Some(&reason));
}

/// Schedules a step to run again later, without counting a failure.
pub(super) fn let_event_wait(state: &mut State, id: EventId, reason: &str, delay_ms: u64) {
    if await_deliveries(state, id) {
        return;
    }
    if state
        .queue
        .events()
        .get(&id)
        .map(|event| event.next_step)
        .is_some_and(|step| as2::rerun_for_receipt(state, id, step))
    {
        return;
    }
    let not_before_ms = state.header.clock_ms.saturating_add(delay_ms);
    state.queue.set_event_state(id, |event| event.state = EventState::Waiting { not_before_ms });
    transfers::spread_state(state, id, TransferState::InProgress, TransferChange::Waiting, Some(reason));
    if let Some(event) = state.queue.events().get(&id).cloned() {
        transfers::note_own_run(state, &event, OwnRunChange::Waiting(reason.to_owned()));
    }
}

/// Handles a permanent failure: the route's failure steps run once, and then the event becomes a dead letter.
pub(super) fn give_up(state: &mut State, id: EventId, reason: &str) {
    if let Some(event) = state.queue.events().get(&id).filter(|event| state.runs.is_delivery_in_doubt(event)) {
        let file = as2::name_delivery_in_doubt(state, event);
        let reason = format!("{file} may have been delivered, and the site cannot be asked: {reason}");
        return report_outcome_unknown(state, id, event.next_step, &reason);
    }
    if let Some(event) = state.queue.events().get(&id).cloned() {
        gate::note_checks(state, &event, state.runs.open_step(&event));
        gate::note_readable_copies(state, &event);
        crate::outcomes::note_trouble(state, &event, crate::outcomes::FileOutcome::Failed);
    }
    crate::reconciliation::note_owed_triggers(state, id, TransferState::FailedSubtransmission, reason);
    let reached = state.queue.events().get(&id).map_or(0, |event| event.next_step);
    match end_failure_branch(state, id, reached) {
        Some(first) => bury_event(state, id, &both_reasons(&first, reason)),
        None if begin_failure_branch(state, id, reason) => {}
        None => bury_event(state, id, reason),
    }
}

/// Moves the event to the dead letters.
pub(crate) fn bury_event(state: &mut State, id: EventId, reason: &str) {
    as2::close_dispatches(state, id);
    let since_ms = state.header.clock_ms;
    state.header.totals.events_failed += 1;
    state.queue.set_event_state(id, |event| event.state = EventState::Dead { since_ms, reason: reason.to_owned() });
    if let Some(event) = state.queue.events().get(&id).cloned() {
        state.queue.count_in_lane(event.lane, |lane| lane.failed += 1);
        end_transfer(state, &event, TransferState::FailedSubtransmission, Some(reason));
    }
    transfers::spread_state(state, id, TransferState::FailedSubtransmission, TransferChange::Failed, Some(reason));
    note_dead_letter(state, id);
}

/// Stops the event, and tells the recipients of mails about holds. A recovery lists its unknown outcomes itself.
pub(super) fn report_outcome_unknown(state: &mut State, id: EventId, step: u32, reason: &str) {
    let event = state.queue.events().get(&id).filter(|_| state.formats().has(crate::Feature::BalancedDays)).cloned();
    let reason = match event.map(|event| crate::holds::queue_hold_mail(state, &event, step)) {
        Some(Err(failure)) => format!("{reason} (no mail was sent: {failure})"),
        _ => reason.to_owned(),
    };
    mark_outcome_unknown(state, id, step, &reason);
}

/// Stops the event until an operator resolves it.
pub(crate) fn mark_outcome_unknown(state: &mut State, id: EventId, step: u32, reason: &str) {
    if as2::rerun_for_receipt(state, id, step) {
        return;
    }
    state.recovery.forget_late_doubt(id, step);
    let since_ms = state.header.clock_ms;
    let reason = reason.to_owned();
    let Some(event) = state.queue.events().get(&id).cloned() else { return };
    crate::outcomes::note_trouble(state, &event, crate::outcomes::FileOutcome::Failed);
    // Users count steps from 1. Nodes before release 0.8 count from 0, and all nodes must store the same text.
    let number = step.saturating_add(u32::from(legacy::has_automation(state)));
    let failure = format!("outcome of step {number} unknown: {reason}");
    transfers::note_own_run(state, &event, OwnRunChange::OutcomeUnknown(failure.clone()));
    state.queue.set_event_state(id, |event| event.state = EventState::OutcomeUnknown { since_ms, step, reason });
    transfers::spread_state(state, id, TransferState::Paused, TransferChange::OutcomeUnknown, Some(&failure));
}

/// Puts a returned event back into the queue, unless its step has been interrupted too often.
pub(super) fn return_event(state: &mut State, result: &WorkResult) {
    if let Some(StepReport { kind, result: StepResult::Failed { message }, .. }) = result.steps.last()
        && state.formats().has(Feature::SafeRecovery)
    {
        let count = state.queue.events().get(&result.event).map_or(0, |event| event.interruptions()) + 1;
        state.queue.set_event_state(result.event, |event| event.set_interruptions(count));
        let is_mail = matches!(kind.as_str(), "notify" | "product-mail");
        let least = if is_mail { REPETITIONS_MIN } else { HARMLESS_REPETITIONS_MIN };
        let limit = state.parameters.number(parameter_names::MAX_RETRY_COUNT, 5).max(least);
        if u64::from(count) > limit {
            let doubt = if is_mail { ", each of which may have sent the mail" } else { "" };
            let reason = format!("given up after {count} attempts{doubt}; {message}");
            return give_up(state, result.event, &reason);
        }
    }
    let since_ms = state.header.clock_ms;
    state.queue.set_event_state(result.event, |event| event.state = EventState::Ready { since_ms });
    crate::reconciliation::note_owed_triggers(state, result.event, TransferState::InProgress, "");
}
