//! Workers run an account's files side by side, so a file can reach its guard before one that arrived earlier. A file that seems to leave
//! a gap therefore waits for the earlier ones. It waits only for events with lower numbers, so no cycle can form.

use std::collections::HashMap;
use std::sync::Arc;

use flotilla_model::{EventId, EventRecord, EventState, GuardCheck, State, Step, guards};

use crate::{SendWait, StepChange};

/// An event checks again after this time for each event ahead of it, so that the events of a line become due in their order.
const DELAY_PER_EVENT_MS: u64 = 100;
const COUNTED_MAX: usize = 300;
/// The delay while the memory lacks files whose contents the guard must compare.
const MEMORY_DELAY_MS: u64 = 500;

/// Whether the event gets to a guard with a sequence, without waiting for other files or for a site.
fn reaches_sequence(event: &EventRecord) -> bool {
    let ahead = event.route.steps.iter().skip(event.next_step as usize);
    let ahead = ahead.take_while(|step| **step != Step::OnFailure && !["wait-for", "send"].contains(&step.kind()));
    let mut settings = ahead.filter(|step| step.kind() == "guard").filter_map(StepChange::of);
    settings.any(|change| matches!(change, StepChange::Guard(step) if step.sequence.is_some()))
}

/// `None` if the guard can decide now. An earlier event that has failed or is held does not count, and leaves a real gap.
pub fn wait_before_guard(state: &State, event: &EventRecord, check: &GuardCheck) -> Option<SendWait> {
    if guards::awaits_imports(state, check) {
        let reason = "waiting until the upgrade has recorded the imported files".to_owned();
        return Some(SendWait { reason, delay_ms: MEMORY_DELAY_MS });
    }
    if let Some(earlier) = guards::unjudged_beginning(state, event, check) {
        let reason = format!("waiting for event {earlier}, whose file may be the beginning of this one");
        return Some(SendWait { reason, delay_ms: MEMORY_DELAY_MS });
    }
    if check.files.iter().all(|file| file.number.is_none()) || !guards::may_be_early(state, event, check) {
        return None;
    }
    let is_under_way = |other: &&EventRecord| {
        other.account == event.account
            && other.failures == 0
            && matches!(other.state, EventState::Ready { .. } | EventState::Leased(_) | EventState::Waiting { .. })
    };
    let mut known = HashMap::new();
    let mut ahead = state.queue.events().range(EventId(0)..event.id).filter(is_under_way).filter(|other| {
        *known.entry((Arc::as_ptr(&other.route), other.next_step)).or_insert_with(|| reaches_sequence(other))
    });
    let reason = format!("waiting for event {}, whose file may have an earlier number", ahead.next()?.id);
    Some(SendWait { reason, delay_ms: (1 + ahead.take(COUNTED_MAX).count() as u64) * DELAY_PER_EVENT_MS })
}
