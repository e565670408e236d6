//! Handles completed, failed and lost work on an event, and finishes events.

use crate::event::{EventKind, EventRecord, EventState, Run, Subject};
use crate::feed::TransferChange;
use crate::ids::{EventId, LaneId, NodeId};
use crate::journal::EventEnd;
use crate::parameter_names;
use crate::state::State;
use crate::transfer::TransferState;

use super::delay::Cause;
use super::run_states::both_reasons;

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

impl State {
    /// Releases all leases of a node whose process is gone.
    pub(super) fn return_leases(&mut self, node: NodeId) {
        let leased: Vec<EventId> = self.leased_to(node).map(|event| event.id).collect();
        for id in leased {
            self.lose_lease(id, LeaseLoss::ProcessDied);
        }
    }

    pub(super) fn lose_lease(&mut self, id: EventId, loss: LeaseLoss) {
        let Some(event) = self.events.get(&id).cloned() else { return };
        let EventState::Leased(lease) = event.state else { return };
        self.header.totals.leases_lost += 1;
        self.record_spare_reports(&event);
        self.drop_results(id);
        if let Some(step) = event.doubtful_step() {
            self.hold_event(id, step, &format!("the step was begun on node {} and {}", lease.node, loss.in_words()));
            return;
        }
        if loss == LeaseLoss::NotRenewed {
            return self.fail_event(id, loss.in_words(), true, Cause::Step);
        }
        let lost_leases = event.lost_leases + 1;
        self.set_event_state(id, |event| event.lost_leases = lost_leases);
        let limit = self.number(parameter_names::POISON_LIMIT, 3);
        if u64::from(lost_leases) >= limit {
            self.give_up(id, &format!("given up: {lost_leases} times {}", loss.in_words()));
        } else {
            let since_ms = self.header.clock_ms;
            self.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
        }
    }

    /// Ends an event: removes its row, releases its contents, and records the result in its transfer or journal entry.
    pub(super) fn finish_event(&mut self, id: EventId, end: EventEnd, failure: Option<&str>) {
        let fault = self.file_fault(id);
        let Some(event) = self.take_event(id) else { return };
        self.late.doubts.remove(&id);
        let transfer = event.file().and_then(|file| self.transfers.get(&file.transfer));
        let is_resubmitted = transfer.is_some_and(|row| row.event != Some(id));
        if !is_resubmitted || self.run_files.contains(&id) {
            self.quarantine_unscanned(&event);
        }
        match end {
            EventEnd::Completed => self.spread_success(&event),
            _ => self.abandon_transfers(&event, failure.unwrap_or("discarded"), None),
        }
        if let Some(file) = event.file().filter(|_| !is_resubmitted) {
            self.keep_fault(file.transfer, fault);
        }
        self.forget_run(id);
        self.note_scheduled_run(&event, |run| run.end = Some(end));
        let totals = &mut self.header.totals;
        match end {
            EventEnd::Completed => totals.events_completed += 1,
            EventEnd::Discarded => totals.events_discarded += 1,
            EventEnd::Expired => totals.events_expired += 1,
            EventEnd::Cancelled => totals.events_cancelled += 1,
        }
        self.count_in_lane(event.lane, |lane| match end {
            EventEnd::Completed => lane.completed += 1,
            EventEnd::Discarded => lane.discarded += 1,
            EventEnd::Expired => lane.expired += 1,
            EventEnd::Cancelled => lane.cancelled += 1,
        });
        match &event.subject {
            Subject::File(file) => {
                self.release_content(file.blob);
                let state = match end {
                    EventEnd::Completed => TransferState::Processed,
                    // The file was initially empty, and its contents have since arrived.
                    EventEnd::Cancelled if failure.is_none() => TransferState::Processed,
                    _ => TransferState::FailedSubtransmission,
                };
                if !is_resubmitted {
                    self.end_transfer(&event, state, failure);
                }
            }
            Subject::Data(_) if matches!(event.kind, EventKind::Scheduled { .. }) => {}
            Subject::Data(_) => {
                self.journal.note_end(Run::one(id), end, self.header.clock_ms);
                self.note_end_of_data(id);
            }
        }
        self.unblock_next(&event);
    }

    /// Finishes a range of [plain](EventRecord::is_plain) events that workers on `node` have completed.
    pub(super) fn finish_plain_events(&mut self, run: Option<Run>, node: NodeId) {
        let Some(run) = run else { return };
        let mut lanes: Vec<(LaneId, u64)> = Vec::new();
        self.events.remove_run(run, |event| {
            self.queue.release_data(event);
            match lanes.last_mut() {
                Some((lane, count)) if *lane == event.lane => *count += 1,
                _ => lanes.push((event.lane, 1)),
            }
        });
        self.queue.end_leases(node, run, &lanes);
        for (lane, count) in lanes {
            self.count_in_lane(lane, |totals| totals.completed += count);
        }
        self.header.totals.events_completed += run.count;
        self.journal.note_end(run, EventEnd::Completed, self.header.clock_ms);
        self.note_end_of_data(run.first);
    }

    /// Unblocks the next event with the same ordering key.
    fn unblock_next(&mut self, ended: &EventRecord) {
        let Some(key) = ended.ordering_key() else { return };
        let Some(next) = self.queue.of_key(&ended.account, key).next() else { return };
        let clock_ms = self.header.clock_ms;
        // The finished event may not have been the first one with this key.
        let Some(EventState::Blocked { not_before_ms, .. }) = self.events.get(&next).map(|event| event.state.clone())
        else {
            return;
        };
        self.set_event_state(next, |event| {
            event.state = if not_before_ms > clock_ms {
                EventState::Waiting { not_before_ms }
            } else {
                EventState::Ready { since_ms: clock_ms }
            };
        });
    }

    fn end_transfer(&mut self, event: &EventRecord, state: TransferState, failure: Option<&str>) {
        let Some(file) = event.file() else { return };
        let now_ms = self.header.clock_ms;
        let ended = self.change_transfer(file.transfer, |row| {
            row.state = state;
            row.ended_ms = Some(now_ms);
            row.failure = failure.map(str::to_owned);
            // The file does not count as processed while another of its runs has a problem.
            if state == TransferState::Processed { row.standing().state } else { state }
        });
        // A dead letter's transfer may already have been removed from the transfer log.
        let Some(shown) = ended else { return };
        self.index_transfer(file.transfer);
        if shown != TransferState::InProgress {
            self.track(file.transfer, TransferChange::leading_to(shown));
        }
    }

    /// Handles a failed step: retries it after a delay, or gives up.
    pub(super) fn fail_event(&mut self, id: EventId, reason: &str, retryable: bool, cause: Cause) {
        let limit = self.number(parameter_names::MAX_RETRY_COUNT, 5);
        let Some(event) = self.events.get(&id).cloned() else { return };
        let failures = event.failures + 1;
        if !retryable || u64::from(failures) > limit {
            self.set_event_state(id, |event| event.failures = failures);
            self.give_up(id, reason);
            return;
        }
        let not_before_ms = self.header.clock_ms.saturating_add(self.retry_delay_ms(id, failures, cause));
        if event.expires_ms().is_some_and(|expires_ms| expires_ms <= not_before_ms) {
            return self.finish_event(
                id,
                EventEnd::Expired,
                Some(&format!("expired before it could be retried: {reason}")),
            );
        }
        self.set_event_state(id, |event| {
            event.failures = failures;
            event.state = EventState::Waiting { not_before_ms };
        });
        self.header.totals.events_retried += 1;
        self.count_in_lane(event.lane, |lane| lane.retried += 1);
        self.report_retry(&event, reason);
    }

    fn report_retry(&mut self, event: &EventRecord, reason: &str) {
        // The run has failed permanently. The failure must stay visible while the failure steps, such as sending an email, are retried.
        let first = self.run_failure(event.id).filter(|_| self.has_full_records());
        let has_failed = first.is_some();
        let reason = first.map_or_else(|| reason.to_owned(), |first| both_reasons(&first.reason, reason));
        let change = if has_failed && event.failures == 0 { TransferChange::Failed } else { TransferChange::Retrying };
        let state = if has_failed { TransferState::FailedSubtransmission } else { TransferState::InProgress };
        if let Some(file) = event.file() {
            self.change_transfer(file.transfer, |row| {
                row.state = if has_failed { state } else { row.state };
                row.failure = Some(reason.clone());
            });
            self.track(file.transfer, change.clone());
        }
        self.spread_state(event.id, (state, change), Some(&reason));
    }

    /// Schedules a step to run again later, without counting a failure.
    pub(super) fn let_event_wait(&mut self, id: EventId, reason: &str, delay_ms: u64) {
        if self.events.get(&id).map(|event| event.next_step).is_some_and(|step| self.rerun_for_as2_receipt(id, step)) {
            return;
        }
        let not_before_ms = self.header.clock_ms.saturating_add(delay_ms);
        self.set_event_state(id, |event| event.state = EventState::Waiting { not_before_ms });
        self.spread_state(id, (TransferState::InProgress, TransferChange::Waiting), Some(reason));
        let Some(transfer) = self.events.get(&id).and_then(EventRecord::file).map(|file| file.transfer) else { return };
        if self.transfers.get(&transfer).is_some_and(|row| row.failure.as_deref() != Some(reason)) {
            self.transfers.update(&transfer, |row| row.failure = Some(reason.to_owned()));
            self.track(transfer, TransferChange::Waiting);
        }
    }

    /// Handles a permanent failure: the route's failure steps run once, and then the event becomes a dead letter.
    fn give_up(&mut self, id: EventId, reason: &str) {
        if let Some(event) = self.events.get(&id).filter(|event| self.is_delivery_in_doubt(event)) {
            let file = self.name_delivery_in_doubt(event);
            let reason = format!("{file} may have been delivered, and the site cannot be asked: {reason}");
            return self.hold_event(id, event.next_step, &reason);
        }
        match self.end_failure_branch(id) {
            Some(first) => self.bury_event(id, &both_reasons(&first, reason)),
            None if self.begin_failure_branch(id, reason) => {}
            None => self.bury_event(id, reason),
        }
    }

    /// Moves the event to the dead letters.
    pub(super) fn bury_event(&mut self, id: EventId, reason: &str) {
        self.close_as2_dispatches(id);
        let since_ms = self.header.clock_ms;
        self.header.totals.events_failed += 1;
        self.set_event_state(id, |event| event.state = EventState::Dead { since_ms, reason: reason.to_owned() });
        if let Some(event) = self.events.get(&id).cloned() {
            self.count_in_lane(event.lane, |lane| lane.failed += 1);
            self.end_transfer(&event, TransferState::FailedSubtransmission, Some(reason));
        }
        self.spread_state(id, (TransferState::FailedSubtransmission, TransferChange::Failed), Some(reason));
    }

    /// Holds the event until an operator resolves it.
    pub(super) fn hold_event(&mut self, id: EventId, step: u32, reason: &str) {
        if self.rerun_for_as2_receipt(id, step) {
            return;
        }
        self.late.doubts.update(&id, |steps| steps.remove(&step));
        let since_ms = self.header.clock_ms;
        let reason = reason.to_owned();
        let Some(event) = self.events.get(&id) else { return };
        // Users count steps from 1. Nodes before release 0.8 count from 0, and all nodes must store the same text.
        let number = step.saturating_add(u32::from(self.has_automation()));
        let failure = format!("outcome of step {number} unknown: {reason}");
        if let Some(transfer) = event.file().map(|file| file.transfer) {
            self.change_transfer(transfer, |row| {
                row.state = TransferState::Paused;
                row.failure = Some(failure.clone());
            });
            self.track(transfer, TransferChange::OutcomeUnknown);
        }
        self.set_event_state(id, |event| event.state = EventState::OutcomeUnknown { since_ms, step, reason });
        self.spread_state(id, (TransferState::Paused, TransferChange::OutcomeUnknown), Some(&failure));
    }
}

impl EventRecord {
    /// Whether the event has no file, transfer or ordering key, so that only its row, its journal entry and its lane's count refer to it.
    pub(super) fn is_plain(&self) -> bool {
        matches!(self.kind, EventKind::Own(_)) && self.ordering_key().is_none()
    }

    /// The step that a worker has started, if that step is not safe to repeat.
    pub(super) fn doubtful_step(&self) -> Option<u32> {
        let EventState::Leased(lease) = &self.state else { return None };
        lease.begun_step.filter(|step| self.route.steps.get(*step as usize).is_some_and(|step| !step.is_idempotent()))
    }
}
