//! The effects of time on events: expiry, the end of a wait, and the end of a lease.

use super::event::EventState;
use super::{EventRecord, Queue};
use crate::correction::Correction;
use crate::ids::EventId;
use crate::state::State;

/// The maximum number of events of one kind that a command wakes or ends. A long queue is processed over several ticks.
const DUE_MAX: usize = 4096;

impl Queue {
    /// Extends leases after the log's time has stalled or followed a slow clock, because workers had no way to tell that their leases were
    /// expiring.
    pub(crate) fn prolong_leases(&mut self, by_ms: u64) {
        let leased: Vec<EventId> = self.index.leased.ids().collect();
        for id in leased {
            self.events.update(&id, |event| {
                if let EventState::Leased(lease) = &mut event.state {
                    lease.expires_ms = lease.expires_ms.saturating_add(by_ms);
                }
            });
        }
        self.lease_check_ms = self.lease_check_ms.saturating_add(by_ms);
    }

    pub(crate) fn next_expiry_ms(&self) -> Option<u64> {
        self.index.expiries.first().map(|(at, _)| *at)
    }
}

/// Finds the leases that were not renewed. The scan only runs when a lease may have expired, which is far less often than leases change.
pub(crate) fn scan_leases(state: &mut State) -> Vec<EventId> {
    if state.queue.index.leased.is_empty() || state.queue.lease_check_ms > state.header.clock_ms {
        return Vec::new();
    }
    let clock_ms = state.header.clock_ms;
    let mut ended = Vec::new();
    let mut next_check_ms = u64::MAX;
    for id in state.queue.index.leased.ids() {
        let Some(EventState::Leased(lease)) = state.queue.events.get(&id).map(|event| &event.state) else { continue };
        if lease.expires_ms <= clock_ms && ended.len() < DUE_MAX {
            ended.push(id);
        } else {
            next_check_ms = next_check_ms.min(lease.expires_ms);
        }
    }
    state.queue.lease_check_ms = next_check_ms;
    ended
}

/// Whether a waiting event has a start time that an application has chosen, and not the delay of a retry.
fn has_chosen_start(state: &State, id: EventId) -> bool {
    state.queue.events.get(&id).is_some_and(|event| event.attempt == 0 && event.file().is_none())
}

pub(crate) fn expired_events(state: &State) -> Vec<EventId> {
    let certain_ms = state.certain_clock_ms();
    let due = state.queue.index.expiries.iter().take_while(|(at, _)| *at <= certain_ms);
    due.take(DUE_MAX).map(|(_, id)| *id).collect()
}

pub(crate) fn wake_events(state: &mut State) {
    let clock_ms = state.header.clock_ms;
    let may_be_ahead = state.may_clock_be_ahead();
    let due = state.queue.index.waiting.iter().take_while(|(at, _)| *at <= clock_ms).map(|(_, id)| *id);
    let due = due.filter(|id| !(may_be_ahead && has_chosen_start(state, *id)));
    for id in due.take(DUE_MAX).collect::<Vec<_>>() {
        state.queue.set_event_state(id, |event| event.state = EventState::Ready { since_ms: clock_ms });
    }
}

/// The next time at which an event wakes. If the search ends early, the ticks of an idle cluster wake the event.
pub(crate) fn next_waking_ms(state: &State) -> Option<u64> {
    let may_be_ahead = state.may_clock_be_ahead();
    let mut waiting = state.queue.index.waiting.iter().take(DUE_MAX);
    waiting.find(|(_, id)| !(may_be_ahead && has_chosen_start(state, *id))).map(|(at, _)| *at)
}

pub(crate) fn redate_event(event: &mut EventRecord, by: Correction) {
    // Before the first attempt, only an application can make an event without a file wait, and it may have meant that very time.
    let mut is_own_delay = event.attempt > 0 || event.file().is_some();
    if by.is_forward() {
        // A step that waits without a failure checks again, by the true time.
        is_own_delay &= by.covers(event.created_ms) && (event.attempt == 0 || event.failures > 0);
    }
    by.redate(&mut event.created_ms);
    if event.site_wait().is_some() {
        event.change_site_wait(|wait| wait.iter_mut().for_each(|wait| by.redate(&mut wait.since_ms)));
    }
    for report in event.options.iter_mut().flat_map(|options| &mut options.steps) {
        by.redate(&mut report.started_ms);
    }
    match &mut event.state {
        EventState::Waiting { not_before_ms } if is_own_delay => by.shift(not_before_ms),
        EventState::Waiting { .. } => {}
        EventState::Leased(lease) => {
            by.redate(&mut lease.granted_ms);
            by.shift(&mut lease.expires_ms);
        }
        EventState::Blocked { since_ms, not_before_ms } => {
            by.redate_with(since_ms, is_own_delay.then_some(not_before_ms));
        }
        EventState::Ready { since_ms }
        | EventState::Held { since_ms }
        | EventState::Dead { since_ms, .. }
        | EventState::OutcomeUnknown { since_ms, .. } => by.redate(since_ms),
    }
}
