//! Grants, checks and renews leases on events. Everything is fenced by node, session and attempt.

use super::Queue;
use super::event::{EventRecord, EventState, Lease};
use super::index::choose;
use crate::ids::{EventId, NodeId, SessionId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::step_report::StepReport;
use crate::{StaleLease, parameter_names};

/// The maximum number of leases per claim. This bounds the work of one command and the size of its result.
const MAX_CLAIM: u32 = 1024;
/// The maximum number of step reports in a transfer's row. The oldest are dropped first.
pub(crate) const MAX_REPORTS: usize = crate::Transfer::STEPS_MAX;

impl Queue {
    /// Returns the event's lease if it is still valid.
    pub(crate) fn check_lease(
        &self,
        event: EventId,
        attempt: u32,
        node: NodeId,
        session: SessionId,
    ) -> Result<(&EventRecord, Lease), Rejection> {
        let stale = Rejection::Queue(StaleLease { event });
        let row = self.events.get(&event).ok_or(stale.clone())?;
        match &row.state {
            EventState::Leased(lease) if lease.attempt == attempt && lease.node == node && lease.session == session => {
                Ok((row, *lease))
            }
            #[cfg(feature = "planted-bugs")]
            EventState::Leased(lease) if crate::PlantedBug::AcceptStaleLease.is_planted() => Ok((row, *lease)),
            _ => Err(stale),
        }
    }

    /// Records that the steps before `next_step` are done, and that no other has begun.
    pub(crate) fn note_progress(&mut self, event: EventId, next_step: u32) {
        self.events.update(&event, |row| {
            row.next_step = next_step;
            if let EventState::Leased(lease) = &mut row.state {
                lease.begun_step = None;
            }
        });
    }
}

pub(crate) fn claim(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    count: u32,
    steal_after_ms: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    state.advance_clock(now_ms);
    // The node's pool may still be claiming, because it sees this state change slightly later.
    if state.members.is_tm_stopped(node) || !state.members.keeps_contents(node) || state.members.is_handed_over() {
        return Ok(Outcome::Claimed { leases: Vec::new(), more: false });
    }
    let count = count.min(MAX_CLAIM).into();
    let clock_ms = state.header.clock_ms;
    let choice = choose(state, node, count, steal_after_ms);
    let timeout_ms = state.parameters.number(parameter_names::LEASE_TIMEOUT, 300).saturating_mul(1000);
    let expires_ms = clock_ms.saturating_add(timeout_ms);
    state.queue.lease_check_ms =
        if state.queue.index.leased.is_empty() { expires_ms } else { state.queue.lease_check_ms.min(expires_ms) };
    state.queue.note_turns(&choice);
    let mut leases = Vec::new();
    for (key, run) in choice.events {
        state.queue.index.lease(key, run, node);
        let queue = &mut state.queue.index;
        state.queue.events.update_run(run, |event| {
            queue.keep_from_expiring(event);
            event.attempt += 1;
            leases.push((event.id, event.attempt));
            event.state = EventState::Leased(Lease {
                node,
                session,
                attempt: event.attempt,
                granted_ms: clock_ms,
                expires_ms,
                begun_step: None,
            });
        });
    }
    state.header.totals.leases_granted += leases.len() as u64;
    Ok(Outcome::Claimed { leases, more: state.queue.ready_count() > 0 })
}

pub(crate) fn renew_leases(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    leases: &[(EventId, u32)],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    state.advance_clock(now_ms);
    let timeout_ms = state.parameters.number(parameter_names::LEASE_TIMEOUT, 300).saturating_mul(1000);
    let end = state.header.clock_ms.saturating_add(timeout_ms);
    // This can be earlier than the previous expiry if the lease timeout was shortened.
    state.queue.lease_check_ms = state.queue.lease_check_ms.min(end);
    let mut stale = Vec::new();
    for (event, attempt) in leases {
        if state.queue.check_lease(*event, *attempt, node, session).is_err() {
            stale.push(*event);
            continue;
        }
        state.queue.set_event_state(*event, |row| {
            if let EventState::Leased(lease) = &mut row.state {
                lease.expires_ms = end;
            }
        });
    }
    Ok(Outcome::Completed { stale })
}

/// Adds reports, keeping only the last `limit`.
pub(crate) fn keep_reports(kept: &mut Vec<StepReport>, new: &[StepReport], limit: usize) {
    kept.extend(new.iter().cloned());
    let surplus = kept.len().saturating_sub(limit);
    kept.drain(..surplus);
}
