//! Tells an event's first unknown outcome from a later one, which a late or repeated answer must not settle.

use super::fact::{Fact, FactKind};
use crate::ids::{EventId, TransferId};
use crate::queue::{EventRecord, EventState};
use crate::state::State;

/// Whether the event waits for an answer, and an earlier unknown outcome of its files may have been settled.
pub fn may_ask_again(state: &State, event: &EventRecord) -> bool {
    let EventState::OutcomeUnknown { step, .. } = event.state else { return false };
    // The doubts about triggers and commands, which follow the files, leave no facts.
    let files = state.runs.work_files(event).len();
    let first_in_doubt = state.runs.deliveries(event.id, step).in_doubt().next();
    let is_follow_up = first_in_doubt.is_some_and(|position| position as usize >= files);
    let was_asked_about = |file: TransferId| match state.transfer(file) {
        Some(row) => has_settled_doubt(row.facts(), event.id),
        None => event.attempt > 1,
    };
    (is_follow_up && event.attempt > 1)
        || crate::transfers::transfers_of_run(state, event).into_iter().any(was_asked_about)
}

fn has_settled_doubt(facts: &[Fact], event: EventId) -> bool {
    let mut was_doubted = false;
    for fact in facts {
        match &fact.kind {
            FactKind::Doubted(one) => was_doubted |= one.id.event == event,
            FactKind::Arrived(one) if was_doubted && one.id.event == event => return true,
            FactKind::Denied(id) if was_doubted && id.event == event => return true,
            FactKind::Truncated { .. } => return true,
            _ => {}
        }
    }
    false
}
