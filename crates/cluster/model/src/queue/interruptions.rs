//! Counts and limits the interruptions of a step. An interruption is not the event's fault, so it uses none of its retries. But the
//! receiver may have seen each attempt, so the step must not be repeated forever.

use super::ends::give_up;
use super::event::{EventOptions, EventRecord, EventState};
use super::work::WorkResult;
use crate::formats::Feature;
use crate::parameter_names;
use crate::state::State;
use crate::step_report::{StepReport, StepResult};

/// Each repetition of a mail may arrive. It still survives a few elections even if `EventQueue.maxRetryCount` is 0.
const REPETITIONS_MIN: u64 = 5;
/// Other steps record their deliveries or carry a key. An overloaded cluster interrupts them often, and must not fail them for that.
const HARMLESS_REPETITIONS_MIN: u64 = 100;

impl EventRecord {
    /// How often a running node has interrupted the current step.
    pub fn interruptions(&self) -> u32 {
        let counted = self.options.as_ref().map(|options| options.interruptions);
        counted.filter(|(step, _)| *step == self.next_step).map_or(0, |(_, count)| count)
    }

    pub(super) fn set_interruptions(&mut self, count: u32) {
        let counted = if count == 0 { (0, 0) } else { (self.next_step, count) };
        if count > 0 || self.options.as_ref().is_some_and(|options| options.interruptions != (0, 0)) {
            self.options.get_or_insert_default().interruptions = counted;
            self.options.take_if(|options| **options == EventOptions::default());
        }
    }
}

/// Puts a returned event back into the queue, unless its step has been interrupted too often.
pub(super) fn return_event(state: &mut State, result: &WorkResult) {
    if let Some(StepReport { kind, result: StepResult::Failed { message }, .. }) = result.steps.last()
        && state.formats().has(Feature::SafeRecovery)
    {
        let count = state.queue.events.get(&result.event).map_or(0, |event| event.interruptions()) + 1;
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
}
