//! The rules for routes that read values: a value is read before it is used, and each `when` has a place at which it has an effect.

use std::collections::BTreeSet;

use flotilla_model::{Step, routes, runs};

use crate::placeholders::{placeholders_in, value_name};
use crate::{NextFiles, OrderError, StepChange, WhenStep, tests_values};

/// The placeholders in a step's settings. Lists are joined, which changes no placeholder.
fn placeholders_of(change: &StepChange) -> Vec<String> {
    // An answer takes its values from the routes of the answered file.
    let pairs = if change.is_basic() || change.kind() == "answer" { Vec::new() } else { change.pairs() };
    let texts = pairs.iter().filter(|(field, _)| field != "regex");
    texts.flat_map(|(_, text)| placeholders_in(text)).map(str::to_owned).collect()
}

fn names_used_by(change: &StepChange) -> Vec<String> {
    let mut names: Vec<_> =
        placeholders_of(change).iter().filter_map(|one| value_name(one)).map(str::to_owned).collect();
    if let StepChange::When(step) = change {
        names.extend(step.tested_names().map(str::to_owned));
    }
    names
}

/// The reason why a `when` cannot be at its place.
fn problem_of_when(steps: &[Step], position: usize, step: &WhenStep) -> Option<&'static str> {
    let selects = WhenStep { values: Vec::new(), ..step.clone() } != WhenStep::default();
    if !routes::is_condition(steps, position) {
        tests_values(&steps[position]).then_some("can test values only after a read step")
    } else if selects {
        Some("can test only values here: move its other conditions to a when at the start of the route")
    } else {
        let governs_nothing = !step.values.is_empty() && routes::governed_steps(steps, position).is_empty();
        governs_nothing.then_some("has no steps after it: give all conditions in one when, followed by their steps")
    }
}

/// Refuses a value that no earlier step reads, and steps that read or test values at a wrong place.
pub(crate) fn check_values(steps: &[Step]) -> Result<(), OrderError> {
    // The values of selected files say nothing about the files of a later selection.
    let mut known = BTreeSet::<String>::new();
    let mut of_selected = None::<BTreeSet<String>>;
    for (position, step) in steps.iter().enumerate() {
        let Some(change) = StepChange::of(step) else { continue };
        let wrong = |problem: &str| Err(OrderError::at(position, format!("{} {problem}", step.kind())));
        if matches!(change, StepChange::Read(_) | StepChange::When(_)) && steps[..position].contains(&Step::OnFailure) {
            return wrong("cannot follow on-failure");
        }
        if let StepChange::When(when) = &change
            && let Some(problem) = problem_of_when(steps, position, when)
        {
            return wrong(problem);
        }
        if routes::condition_of(steps, position)
            .is_some_and(|when| steps[when..position].iter().any(|one| one.kind() == "fail"))
        {
            return wrong(
                "would never run, because it shares the condition of fail: put a when without conditions before it",
            );
        }
        if let Some(name) = names_used_by(&change).iter().find(|name| !known.contains(*name)) {
            let advice = match Vec::from_iter(known.iter().map(String::as_str)).join(", ") {
                names if names.is_empty() => "put a read step before it".to_owned(),
                names => format!("the values here are {names}"),
            };
            return wrong(&format!("uses the value {name}, which no earlier step reads from these files: {advice}"));
        }
        if let StepChange::Read(read) = &change {
            let names = read.reader().map(|reader| reader.names()).unwrap_or_default();
            of_selected.iter_mut().for_each(|all| all.extend(names.iter().cloned()));
            known.extend(names);
        } else if change.effects().next == NextFiles::Selected {
            let earlier = of_selected.replace(BTreeSet::new()).unwrap_or_default();
            known.retain(|name| !earlier.contains(name));
        }
    }
    Ok(())
}

/// A warning if the condition of a `hold` also governs every delivery, so that only held files would ever be delivered.
pub fn condition_warnings(steps: &[Step]) -> Vec<String> {
    let warning = |when: usize| {
        let governed = routes::governed_steps(steps, when);
        let holds = tests_values(&steps[when]) && steps[governed.clone()].iter().any(|step| step.kind() == "hold");
        (holds && runs::skips_every_delivery(steps, |index| governed.contains(&index))).then(|| {
            format!(
                "the condition of step {} also governs the delivery, so only held files are delivered: \
                 put a when without conditions after hold",
                when + 1
            )
        })
    };
    (0..steps.len()).filter_map(warning).collect()
}

/// The route as it runs if one of its conditions is not met, or none of them. Each excluded step is replaced by one without any effect.
pub(crate) fn with_unmet_conditions(steps: &[Step]) -> Vec<Vec<Step>> {
    let conditions: Vec<_> = (0..steps.len()).filter(|position| tests_values(&steps[*position])).collect();
    let without = |unmet: &[usize]| {
        let mut rest = steps.to_vec();
        unmet.iter().for_each(|when| rest[routes::governed_steps(steps, *when)].fill(Step::CHECKSUM));
        rest
    };
    conditions.chunks(1).chain(Some(conditions.as_slice()).filter(|all| all.len() > 1)).map(without).collect()
}

#[cfg(test)]
mod tests;
