//! Refuses a guard that cannot protect the route's delivery. Stored routes keep running, and the doctor names them.

use flotilla_model::{EventRecord, FilePath, State, Step, WorkFile, routes};

use crate::{GuardStep, Hazard, OrderError, StepChange};

pub fn check_guard_positions(steps: &[Step]) -> Result<(), OrderError> {
    let steps = normal_steps(steps);
    for (position, step) in steps.iter().enumerate() {
        let Some(guard) = guard_of(step) else { continue };
        if let Some(delivery) = unprotected_delivery(steps, position) {
            let kind = steps[delivery].kind();
            let message = format!(
                "guard cannot hold a file that {kind} has already delivered: put the guard before step {}",
                delivery + 1
            );
            return Err(OrderError::at(position, message));
        }
        if guard.compares("contents") && decrypts_unguarded(&steps[position + 1..]) {
            let message = "guard cannot compare contents before decrypt, because a file differs each time it is encrypted: put the guard after decrypt";
            return Err(OrderError::at(position, message));
        }
    }
    Ok(())
}

/// Finds a guard that protects only some deliveries. A cluster that asks when in doubt refuses such a route, and the others warn of it.
pub fn check_guard_protection(steps: &[Step]) -> Result<(), OrderError> {
    guard_hazards(steps).next().map_or(Ok(()), |(_, error)| Err(error))
}

pub(crate) fn guard_hazards(steps: &[Step]) -> impl Iterator<Item = (Hazard, OrderError)> {
    let steps = normal_steps(steps);
    let checks = [
        (Hazard::LateGuard, check_late_guard(steps)),
        (Hazard::ConditionalGuard, check_conditional_guards(steps)),
        (Hazard::UncheckedCompanions, check_companions(steps)),
        (Hazard::GuardBeforeOpening, check_openings(steps)),
    ];
    checks.into_iter().filter_map(|(hazard, result)| Some((hazard, result.err()?)))
}

fn check_late_guard(steps: &[Step]) -> Result<(), OrderError> {
    let first_guard =
        steps.iter().position(is_duplicate_guard).or_else(|| steps.iter().position(|step| step.kind() == "guard"));
    // A copy or a program before the guard may be a backup or a validation, if a delivery follows.
    let is_delivery = |earlier: &usize| !matches!(steps[*earlier].kind(), "copy" | "command");
    if let Some(guard) = first_guard
        && let Some(last) =
            passing_before(steps, guard).find(is_delivery).or_else(|| unprotected_steps(steps, guard).last())
    {
        let message = format!(
            "guard cannot hold a file that {} has already passed on: put the guard before step {}",
            steps[last].kind(),
            last + 1
        );
        return Err(OrderError::at(guard, message));
    }
    Ok(())
}

fn check_companions(steps: &[Step]) -> Result<(), OrderError> {
    for (position, step) in steps.iter().enumerate() {
        let later = &steps[position + 1..];
        if let Some(kind) = unchecked_companions(later).filter(|kind| stops_set(step, kind)) {
            let message = format!(
                "{0} does not see the files that {kind} adds, so those of a rejected set would leave with the next one: \
                 put {0} after {kind}",
                step.kind()
            );
            return Err(OrderError::at(position, message));
        }
    }
    Ok(())
}

fn check_openings(steps: &[Step]) -> Result<(), OrderError> {
    for (position, step) in steps.iter().enumerate() {
        let later = &steps[position + 1..];
        if guard_of(step).is_some_and(|guard| guard.compares("contents"))
            && let Some(kind) = unguarded_opening(later)
        {
            let message = format!(
                "guard does not see the results of {kind}, so a payment that comes again in another form would be \
                 delivered again: add a guard directly after {kind}"
            );
            return Err(OrderError::at(position, message));
        }
    }
    Ok(())
}

/// Finds a delivery that also runs if no condition of a guard against duplicates is met.
fn check_conditional_guards(steps: &[Step]) -> Result<(), OrderError> {
    let has_values =
        |at: &usize| matches!(StepChange::of(&steps[*at]), Some(StepChange::When(when)) if !when.values.is_empty());
    let condition = |position| routes::condition_of(steps, position).filter(has_values);
    for delivery in (0..steps.len()).filter(|at| steps[*at].passes_file_on() && condition(*at).is_none()) {
        let mut guards = (0..delivery).filter(|at| is_duplicate_guard(&steps[*at])).peekable();
        let Some(first) = guards.peek().copied() else { continue };
        if guards.all(|at| condition(at).is_some()) {
            let message = format!(
                "guard runs only under its condition, but step {} delivers every file: \
                 put a guard before the condition, or the delivery under it",
                delivery + 1
            );
            return Err(OrderError::at(first, message));
        }
    }
    Ok(())
}

/// A hold before `select` approves the run, and not a set of files.
fn stops_set(step: &Step, adding_kind: &str) -> bool {
    step.kind() == "guard" || (step.kind() == "hold" && adding_kind != "select")
}

/// The kind of a step that brings further files to the next delivery, which a guard or a hold before it cannot stop.
fn unchecked_companions(later: &[Step]) -> Option<&'static str> {
    let adds_files = |step: &Step| match StepChange::of(step) {
        Some(StepChange::WaitFor(wait)) => wait.include,
        other => matches!(other, Some(StepChange::Select(_))),
    };
    let before = &later[..later.iter().position(Step::passes_file_on)?];
    let added = before.iter().rposition(adds_files)?;
    // A later guard passes the leftovers of a set, unless they are duplicates themselves. Selected files belong to no set.
    let kind = before[added].kind();
    let is_checked = kind == "select" && before[added..].iter().any(|step| matches!(step.kind(), "guard" | "hold"));
    (!is_checked).then_some(kind)
}

/// Refuses to unpack or decrypt a file that another route's guard has compared only in its closed form.
pub fn check_guarded_input(
    state: &State,
    run: &EventRecord,
    index: usize,
    files: &[WorkFile],
) -> Result<(), OrderError> {
    let steps = normal_steps(&run.route.steps);
    let mut compared = files.iter().map(|one| &one.file).filter(|file| state.has_compared_contents(file)).peekable();
    let Some(later) = steps.get(index..).filter(|_| state.parameters.asks_when_in_doubt()) else { return Ok(()) };
    // A stored route with a misplaced guard of its own keeps running.
    if compared.peek().is_none()
        || compares_files(later)
        || check_guard_positions(steps).and(check_late_guard(steps)).and(check_openings(steps)).is_err()
    {
        return Ok(());
    }

    let has_guarding_schedule = |path: &FilePath| {
        routes::all_routes_of(state, &run.account).any(|route| {
            let finds = |step: &Step| run.route.leaves_results_for(index, path, step);
            route.steps.iter().position(finds).is_some_and(|at| compares_files(normal_steps(&route.steps[at..])))
        })
    };
    // The gate has no records of a file that only its publisher has guarded.
    let is_published = |file| state.transfer(file).is_some_and(|row| row.published_from().is_some());
    let is_unsent = |file| state.is_unsent(file) || (is_published(file) && !steps.iter().any(Step::passes_file_on));
    let is_delivered_here = later.iter().any(Step::passes_file_on);
    let unprotected =
        compared.find(|file| is_delivered_here || (is_unsent(file.transfer) && !has_guarding_schedule(&file.path)));
    let Some(file) = unprotected else { return Ok(()) };
    let kind = later[0].kind();
    let message = format!(
        "a guard has compared {} only before {kind}, so a payment that comes again in another form would be delivered again: \
         add a guard after {kind}, and retry with the current route",
        file.path
    );
    Err(OrderError::at(index, message))
}

fn normal_steps(steps: &[Step]) -> &[Step] {
    steps.split(|step| *step == Step::OnFailure).next().unwrap_or_default()
}

pub(crate) fn is_duplicate_guard(step: &Step) -> bool {
    guard_of(step).is_some_and(|guard| guard.compares("contents") || guard.compares("name") || guard.id.is_some())
}

/// Whether a guard compares contents or ids before the last delivery among the steps. Members meet the guard of their own route.
fn compares_files(steps: &[Step]) -> bool {
    let end = steps.iter().rposition(Step::passes_file_on).unwrap_or(steps.len());
    steps.iter().any(Step::makes_members)
        || steps[..end].iter().filter_map(guard_of).any(|guard| guard.compares("contents") || guard.id.is_some())
}

/// The kind of a step after a guard that unpacks or decrypts its files for a delivery, if no further guard compares the results.
fn unguarded_opening(later: &[Step]) -> Option<&'static str> {
    let is_detached =
        |step: &Step| matches!(StepChange::of(step), Some(StepChange::Verify(verify)) if verify.signature.is_some());
    [("decompress", "compress"), ("decrypt", "encrypt"), ("verify", "sign")].into_iter().find_map(
        |(opening, closing)| {
            let mut own = later.iter().take_while(|step| step.kind() != "select" && step.kind() != closing);
            let position = own.position(|step| step.kind() == opening && !is_detached(step))?;
            let is_only_filed = later.iter().rposition(Step::passes_file_on).is_some_and(|last| last < position);
            (!is_only_filed && !compares_files(&later[position..])).then_some(opening)
        },
    )
}

fn guard_of(step: &Step) -> Option<GuardStep> {
    if let Some(StepChange::Guard(guard)) = StepChange::of(step) { Some(guard) } else { None }
}

/// The steps that pass the file on before the guard at `position`, if no step after the guard does.
fn unprotected_steps(steps: &[Step], position: usize) -> impl Iterator<Item = usize> {
    let is_last = !steps[position..].iter().any(Step::passes_file_on);
    passing_before(steps, position).filter(move |_| is_last)
}

/// The steps that pass a file on which later reaches the guard at `position`.
fn passing_before(steps: &[Step], position: usize) -> impl Iterator<Item = usize> {
    let start = steps[..position].iter().rposition(|step| step.kind() == "select").unwrap_or_default();
    let start = if steps[position..].iter().any(Step::passes_file_on) { start } else { 0 };
    let condition = routes::condition_of(steps, position);
    (start..position).filter(move |&earlier| {
        let is_other_branch =
            condition.zip(routes::condition_of(steps, earlier)).is_some_and(|(own, other)| own != other);
        steps[earlier].passes_file_on() && !is_other_branch
    })
}

/// A route that guards for a schedule may first archive the file with `copy`, or validate it with `command`.
fn unprotected_delivery(steps: &[Step], position: usize) -> Option<usize> {
    unprotected_steps(steps, position).find(|earlier| !matches!(steps[*earlier].kind(), "copy" | "command"))
}

/// Whether the steps after a guard decrypt its files, and no further guard looks for duplicates among the results.
fn decrypts_unguarded(later: &[Step]) -> bool {
    let end = later.iter().position(|step| matches!(step.kind(), "select" | "encrypt")).unwrap_or(later.len());
    let Some(decrypt) = later[..end].iter().position(|step| step.kind() == "decrypt") else { return false };
    !later[decrypt..].iter().filter_map(guard_of).any(|guard| guard.compares("contents") || guard.id.is_some())
}

#[cfg(test)]
mod tests {
    use flotilla_model::KindPattern;

    use crate::afterwards::tests::steps;
    use crate::check_order;

    #[test]
    fn a_guard_that_cannot_protect_the_delivery_is_refused() {
        let kind = KindPattern::parse("file.received").unwrap();
        for (lines, expected) in [
            ("guard same=contents; send site=a", None),
            ("guard same=contents", None),
            ("copy account=archive; command program=a; guard same=contents", None),
            ("send site=archive; guard same=contents; send site=a", None),
            ("send site=a; guard same=contents", Some(1)),
            ("publish account=a; guard same=name; delete", Some(1)),
            ("send site=a; guard same=contents; on-failure; send site=b", Some(1)),
            ("decrypt keys=k; guard same=contents; send site=a", None),
            ("guard same=name; decrypt keys=k; send site=a", None),
            ("guard same=contents; decrypt keys=k; guard same=contents; send site=a", None),
            ("guard same=contents; decrypt keys=k; send site=a", Some(0)),
            ("guard same=contents; decrypt keys=k; guard holds_empty; send site=a", Some(0)),
        ] {
            let refused = check_order(&kind, &steps(lines)).err();
            assert_eq!(refused.map(|error| error.position), expected, "{lines}");
        }
    }

    #[test]
    fn a_guard_that_protects_only_some_deliveries_is_found() {
        for (lines, expected) in [
            ("copy account=bank; guard same=contents", Some(1)),
            ("command program=pay; guard same=name; on-failure; send site=b", Some(1)),
            ("copy account=backup; guard same=contents; send site=bank", None),
            ("send site=bank; guard same=contents; send site=reports", Some(1)),
            ("guard same=contents; verify signed_by=k; send site=bank", Some(0)),
            ("guard same=contents; verify signed_by=k signature={name}.sig; send site=bank", None),
            ("guard holds_empty; copy account=bank; guard same=contents", Some(2)),
            (
                "read regex=(?<kind>[a-z]+).*; when values=kind=letter; send site=post; when values=kind=payment; guard same=contents",
                None,
            ),
            ("guard same=contents; decompress; copy account=bank; guard same=contents", Some(0)),
            ("guard same=contents; decrypt keys=k; copy account=bank; guard same=contents", Some(0)),
            ("guard same=contents; decompress; send site=bank", Some(0)),
            ("guard same=contents; decompress folder=ready", Some(0)),
            ("decompress; guard same=contents; decompress; send site=bank", Some(1)),
            ("guard same=contents; decompress; guard holds_empty; send site=bank", Some(0)),
            ("guard same=contents; decompress; guard same=contents; send site=bank", None),
            ("guard same=contents; decompress; publish as_members; afterwards original=delete", None),
            ("guard same=contents; send site=bank; decompress folder=paid", None),
            ("guard same=name; decompress; send site=bank", None),
        ] {
            let refused = super::check_guard_protection(&steps(lines)).err();
            assert_eq!(refused.map(|error| error.position), expected, "{lines}");
        }
    }
}
