//! The record of the conditional steps that a run has skipped.
//!
//! A worker tests the values. Only a condition that is not met reaches the log, and moves the event past its steps. A later attempt
//! therefore never tests a condition again after a step has changed the files.

use super::Runs;
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::routes::{Step, condition_of, is_condition};
use crate::state::State;

/// Whether the route passes files on, but only in steps for which `is_skipped` is true.
pub fn skips_every_delivery(steps: &[Step], is_skipped: impl Fn(usize) -> bool) -> bool {
    skips_all(steps, Step::passes_file_on, is_skipped)
}

fn skips_all(steps: &[Step], delivers: impl Fn(&Step) -> bool, is_skipped: impl Fn(usize) -> bool) -> bool {
    let normal = steps.iter().take_while(|step| **step != Step::OnFailure).enumerate();
    let mut passing = normal.filter(|(_, step)| delivers(step)).map(|(index, _)| index).peekable();
    passing.peek().is_some() && passing.all(is_skipped)
}

impl State {
    /// Whether conditions have excluded every step that would pass the run's files on.
    pub fn has_excluded_every_delivery(&self, event: &EventRecord) -> bool {
        let delivers = |step: &Step| step.passes_file_on_in(self);
        !self.runs.unmet_conditions(event).is_empty()
            && skips_all(&event.route.steps, delivers, |index| self.runs.is_excluded(event, index))
    }
}

impl Runs {
    fn unmet_conditions(&self, event: &EventRecord) -> &[u32] {
        self.run_notes(event.id).map_or(&[], |notes| &notes.unmet_conditions)
    }

    /// Whether the `when` that governs the step was not met.
    pub fn is_excluded(&self, event: &EventRecord, index: usize) -> bool {
        let unmet = self.unmet_conditions(event);
        !unmet.is_empty() && condition_of(&event.route.steps, index).is_some_and(|when| unmet.contains(&(when as u32)))
    }

    pub(super) fn note_unmet_condition(&mut self, event: &EventRecord, step: u32) -> Result<(), Rejection> {
        if !is_condition(&event.route.steps, step as usize) {
            return Err(Rejection::ConditionFailed);
        }
        if !self.unmet_conditions(event).contains(&step) {
            self.change_notes(event.id, |notes| notes.unmet_conditions.change(|all| all.push(step)));
        }
        Ok(())
    }
}
