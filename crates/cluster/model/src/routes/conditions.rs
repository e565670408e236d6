//! The steps that a later `when` governs.

use std::ops::Range;

use super::action::ActionKind;
use super::route::Step;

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
