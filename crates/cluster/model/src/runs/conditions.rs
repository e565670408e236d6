//! The steps that a later `when` governs, and the record of those that a run has skipped.
//!
//! A worker tests the values. Only a condition that is not met reaches the log, and moves the event past its steps. A later attempt
//! therefore never tests a condition again after a step has changed the files.

use std::ops::Range;

use super::Runs;
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::routes::{ActionKind, Step};
use crate::state::State;

/// Whether the step is a `when` that tests values, as opposed to the one that selects the route.
pub fn is_condition(steps: &[Step], index: usize) -> bool {
    let reads = |step: &Step| matches!(step, Step::Action { kind: ActionKind::Read, .. });
    matches!(steps.get(index), Some(Step::When { .. })) && steps[..index].iter().any(reads)
}

fn ends_condition(step: &Step) -> bool {
    matches!(step, Step::When { .. } | Step::OnFailure) || step.is_afterwards()
}

/// The positions of the steps that the `when` at `index` governs.
pub fn governed_steps(steps: &[Step], index: usize) -> Range<usize> {
    let first = index + 1;
    first..first + steps.iter().skip(first).take_while(|step| !ends_condition(step)).count()
}

/// The position of the `when` that governs the step at `index`.
pub fn condition_of(steps: &[Step], index: usize) -> Option<usize> {
    let last = steps.get(..=index)?.iter().rposition(ends_condition)?;
    (last < index && is_condition(steps, last)).then_some(last)
}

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
