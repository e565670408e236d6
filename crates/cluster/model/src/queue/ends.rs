//! The queue's part in the end of an event: its counts, its journal entry, and the next event with its key. `runs/ends.rs` calls it.

use super::Queue;
use super::event::{EventKind, EventRecord, EventState, Run};
use super::journal::EventEnd;
use crate::encryption;
use crate::ids::{EventId, LaneId, NodeId};
use crate::state::State;

/// How a lease ended without a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaseLoss {
    /// The worker's process is gone.
    ProcessDied,
    /// The worker made no progress.
    NotRenewed,
}

impl LeaseLoss {
    pub(crate) fn in_words(self) -> &'static str {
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
    pub(crate) fn unblock_next(&mut self, ended: &EventRecord, clock_ms: u64, certain_ms: u64) {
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

    pub(crate) fn note_end_in_journal(&mut self, id: EventId, end: EventEnd, clock_ms: u64) {
        self.journal.note_end(Run::one(id), end, clock_ms);
    }
}

pub(crate) fn count_end(state: &mut State, event: &EventRecord, end: EventEnd) {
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

/// Finishes a range of [plain](EventRecord::is_plain) events that workers on `node` have completed.
pub(crate) fn finish_plain_events(state: &mut State, run: Option<Run>, node: NodeId) {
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

impl EventRecord {
    /// Whether the event has no file, transfer or ordering key, so that only its row, its journal entry and its lane's count refer to it.
    pub(crate) fn is_plain(&self) -> bool {
        matches!(self.kind, EventKind::Own(_)) && self.ordering_key().is_none() && self.site_wait().is_none()
    }

    /// The step that a worker has started, if that step is not safe to repeat.
    pub(crate) fn doubtful_step(&self) -> Option<u32> {
        let EventState::Leased(lease) = &self.state else { return None };
        lease.begun_step.filter(|step| self.route.steps.get(*step as usize).is_some_and(|step| !step.is_idempotent()))
    }
}
