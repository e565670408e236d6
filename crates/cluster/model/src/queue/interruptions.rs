//! Counts the interruptions of a step. An interruption is not the event's fault, so it uses none of its retries. But the
//! receiver may have seen each attempt, so the step must not be repeated forever.

use super::event::{EventOptions, EventRecord};

impl EventRecord {
    /// How often a running node has interrupted the current step.
    pub fn interruptions(&self) -> u32 {
        let counted = self.options.as_ref().map(|options| options.interruptions);
        counted.filter(|(step, _)| *step == self.next_step).map_or(0, |(_, count)| count)
    }

    pub(crate) fn set_interruptions(&mut self, count: u32) {
        let counted = if count == 0 { (0, 0) } else { (self.next_step, count) };
        if count > 0 || self.options.as_ref().is_some_and(|options| options.interruptions != (0, 0)) {
            self.options.get_or_insert_default().interruptions = counted;
            self.options.take_if(|options| **options == EventOptions::default());
        }
    }
}
