//! Handles completed, failed and lost work on an event, and finishes events.

use std::collections::BTreeSet;

use super::Queue;
use super::delay::Cause;
use super::event::{EventKind, EventRecord, EventState, Run, Subject};
use super::journal::EventEnd;
use crate::ids::{EventId, LaneId, NodeId};
use crate::state::State;
use crate::tracking::TransferChange;
use crate::transfers::{self, OwnRunChange, TransferState, both_reasons};
use crate::{as2, contents, encryption, files, gate, legacy, parameter_names, runs};

/// How a lease ended without a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseLoss {
    /// The worker's process is gone.
    ProcessDied,
    /// The worker made no progress.
    NotRenewed,
}

impl LeaseLoss {
    fn in_words(self) -> &'static str {
        match self {
            Self::ProcessDied => "its worker's process died",
            Self::NotRenewed => "its lease was not renewed in time",
        }
    }
}

impl EventRecord {
    /// Whether the event is dead after a worker has failed to report.
    pub(crate) fn has_lost_report(&self) -> bool {
        let EventState::Dead { reason, .. } = &self.state else { return false };
        self.lost_leases > 0 || reason == LeaseLoss::NotRenewed.in_words()
    }
}

impl Queue {
    /// Unblocks the next event with the same ordering key.
    fn unblock_next(&mut self, ended: &EventRecord, clock_ms: u64, certain_ms: u64) {
        let Some(key) = ended.ordering_key() else { return };
        let Some(next) = self.index.of_key(&ended.account, key).next() else { return };
        // The finished event may not have been the first one with this key.
        let Some(EventState::Blocked { not_before_ms, .. }) = self.events.get(&next).map(|event| event.state.clone())
        else {
            return;
        };
        self.set_event_state(next, |event| {
            event.state = if not_before_ms > certain_ms {
                EventState::Waiting { not_before_ms }
            } else {
                EventState::Ready { since_ms: clock_ms }
            };
        });
    }
}

/// Releases all leases of a node whose process is gone.
pub(crate) fn return_leases(state: &mut State, node: NodeId) {
    let leased: Vec<EventId> = state.queue.leased_to(node).map(|event| event.id).collect();
    for id in leased {
        lose_lease(state, id, LeaseLoss::ProcessDied);
    }
}

pub(super) fn lose_lease(state: &mut State, id: EventId, loss: LeaseLoss) {
    let Some(event) = state.queue.events.get(&id).cloned() else { return };
    let EventState::Leased(lease) = event.state else { return };
    state.header.totals.leases_lost += 1;
    runs::record_spare_reports(state, &event);
    runs::drop_results(state, id);
    if crate::holds::await_decision(state, id) {
        return;
    }
    if let Some(step) = event.doubtful_step() {
        let cause = match loss {
            LeaseLoss::ProcessDied if legacy::has_gate(state) => {
                "that node has stopped or does not answer; if it is only silent, the step may still take effect"
            }
            _ => loss.in_words(),
        };
        report_outcome_unknown(state, id, step, &format!("the step was begun on node {} and {cause}", lease.node));
        return;
    }
    if loss == LeaseLoss::NotRenewed {
        // The silent worker may have made later calls, so no answer may say that nothing has left.
        crate::outcomes::note_restart(state, &event);
        return fail_event(state, id, loss.in_words(), true, Cause::Step);
    }
    let lost_leases = event.lost_leases + 1;
    state.queue.set_event_state(id, |event| event.lost_leases = lost_leases);
    let limit = state.parameters.number(parameter_names::POISON_LIMIT, 3);
    if u64::from(lost_leases) >= limit {
        give_up(state, id, &format!("given up: {lost_leases} times {}", loss.in_words()));
    } else {
        let since_ms = state.header.clock_ms;
        state.queue.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
    }
}

fn count_end(state: &mut State, event: &EventRecord, end: EventEnd) {
    let totals = &mut state.header.totals;
    match end {
        EventEnd::Completed => totals.events_completed += 1,
        EventEnd::Discarded => totals.events_discarded += 1,
        EventEnd::Expired => totals.events_expired += 1,
        EventEnd::Cancelled => totals.events_cancelled += 1,
    }
    state.queue.count_in_lane(event.lane, |lane| match end {
        EventEnd::Completed => lane.completed += 1,
        EventEnd::Discarded => lane.discarded += 1,
        EventEnd::Expired => lane.expired += 1,
        EventEnd::Cancelled => lane.cancelled += 1,
    });
}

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
    let fault = runs::file_fault(state, id);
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
    crate::reconciliation::note_end(state, &event, end, failure);
    gate::end_run(state, &event, end);
    crate::outcomes::note_end(state, &event, end, failure);
    runs::note_end_of_delivery(state, &event, end);
    runs::forget_run(state, id);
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
            state.queue.journal.note_end(Run::one(id), end, state.header.clock_ms);
            encryption::note_end_of_data(state, id);
        }
    }
    if event.ordering_key().is_some() {
        let certain_ms = state.certain_clock_ms();
        state.queue.unblock_next(&event, state.header.clock_ms, certain_ms);
    }
}

/// Finishes a range of [plain](EventRecord::is_plain) events that workers on `node` have completed.
pub(super) fn finish_plain_events(state: &mut State, run: Option<Run>, node: NodeId) {
    let Some(run) = run else { return };
    let mut lanes: Vec<(LaneId, u64)> = Vec::new();
    state.queue.events.remove_run(run, |event| {
        state.queue.index.release_data(event);
        match lanes.last_mut() {
            Some((lane, count)) if *lane == event.lane => *count += 1,
            _ => lanes.push((event.lane, 1)),
        }
    });
    state.queue.index.end_leases(node, run, &lanes);
    for (lane, count) in lanes {
        state.queue.count_in_lane(lane, |totals| totals.completed += count);
    }
    state.header.totals.events_completed += run.count;
    state.queue.journal.note_end(run, EventEnd::Completed, state.header.clock_ms);
    encryption::note_end_of_data(state, run.first);
}

fn end_transfer(state: &mut State, event: &EventRecord, transfer_state: TransferState, failure: Option<&str>) {
    let (failure, at_ms) = (failure.map(str::to_owned), state.header.clock_ms);
    transfers::note_own_run(state, event, OwnRunChange::Ended { state: transfer_state, failure, at_ms });
}

/// Handles a failed step: retries it after a delay, or gives up.
pub(super) fn fail_event(state: &mut State, id: EventId, reason: &str, retryable: bool, cause: Cause) {
    let limit = state.parameters.number(parameter_names::MAX_RETRY_COUNT, 5);
    let Some(event) = state.queue.events.get(&id).cloned() else { return };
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
    if runs::await_deliveries(state, id) {
        return;
    }
    if state
        .queue
        .events
        .get(&id)
        .map(|event| event.next_step)
        .is_some_and(|step| as2::rerun_for_receipt(state, id, step))
    {
        return;
    }
    let not_before_ms = state.header.clock_ms.saturating_add(delay_ms);
    state.queue.set_event_state(id, |event| event.state = EventState::Waiting { not_before_ms });
    transfers::spread_state(state, id, TransferState::InProgress, TransferChange::Waiting, Some(reason));
    if let Some(event) = state.queue.events.get(&id).cloned() {
        transfers::note_own_run(state, &event, OwnRunChange::Waiting(reason.to_owned()));
    }
}

/// Handles a permanent failure: the route's failure steps run once, and then the event becomes a dead letter.
pub(super) fn give_up(state: &mut State, id: EventId, reason: &str) {
    if let Some(event) = state.queue.events.get(&id).filter(|event| state.runs.is_delivery_in_doubt(event)) {
        let file = as2::name_delivery_in_doubt(state, event);
        let reason = format!("{file} may have been delivered, and the site cannot be asked: {reason}");
        return report_outcome_unknown(state, id, event.next_step, &reason);
    }
    if let Some(event) = state.queue.events.get(&id).cloned() {
        gate::note_checks(state, &event, state.runs.open_step(&event));
        crate::outcomes::note_trouble(state, &event, crate::outcomes::FileOutcome::Failed);
    }
    match runs::end_failure_branch(state, id) {
        Some(first) => bury_event(state, id, &both_reasons(&first, reason)),
        None if runs::begin_failure_branch(state, id, reason) => {}
        None => bury_event(state, id, reason),
    }
}

/// Moves the event to the dead letters.
pub(crate) fn bury_event(state: &mut State, id: EventId, reason: &str) {
    as2::close_dispatches(state, id);
    let since_ms = state.header.clock_ms;
    state.header.totals.events_failed += 1;
    state.queue.set_event_state(id, |event| event.state = EventState::Dead { since_ms, reason: reason.to_owned() });
    if let Some(event) = state.queue.events.get(&id).cloned() {
        state.queue.count_in_lane(event.lane, |lane| lane.failed += 1);
        end_transfer(state, &event, TransferState::FailedSubtransmission, Some(reason));
    }
    transfers::spread_state(state, id, TransferState::FailedSubtransmission, TransferChange::Failed, Some(reason));
    runs::note_dead_letter(state, id);
}

/// Stops the event, and tells the recipients of mails about holds. A recovery lists its unknown outcomes itself.
pub(super) fn report_outcome_unknown(state: &mut State, id: EventId, step: u32, reason: &str) {
    let event = state.queue.events.get(&id).filter(|_| state.formats().has(crate::Feature::BalancedDays)).cloned();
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
    let Some(event) = state.queue.events.get(&id).cloned() else { return };
    crate::outcomes::note_trouble(state, &event, crate::outcomes::FileOutcome::Failed);
    // Users count steps from 1. Nodes before release 0.8 count from 0, and all nodes must store the same text.
    let number = step.saturating_add(u32::from(legacy::has_automation(state)));
    let failure = format!("outcome of step {number} unknown: {reason}");
    transfers::note_own_run(state, &event, OwnRunChange::OutcomeUnknown(failure.clone()));
    state.queue.set_event_state(id, |event| event.state = EventState::OutcomeUnknown { since_ms, step, reason });
    transfers::spread_state(state, id, TransferState::Paused, TransferChange::OutcomeUnknown, Some(&failure));
}

impl EventRecord {
    /// Whether the event has no file, transfer or ordering key, so that only its row, its journal entry and its lane's count refer to it.
    pub(super) fn is_plain(&self) -> bool {
        matches!(self.kind, EventKind::Own(_)) && self.ordering_key().is_none() && self.site_wait().is_none()
    }

    /// The step that a worker has started, if that step is not safe to repeat.
    pub(crate) fn doubtful_step(&self) -> Option<u32> {
        let EventState::Leased(lease) = &self.state else { return None };
        lease.begun_step.filter(|step| self.route.steps.get(*step as usize).is_some_and(|step| !step.is_idempotent()))
    }
}
