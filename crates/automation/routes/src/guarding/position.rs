//! Refuses a guard that cannot protect the route's delivery. Stored routes keep running, and the doctor names them.

use flotilla_model::{EventRecord, State, Step, WorkFile, routes};

use crate::{GuardStep, OrderError, StepChange};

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
    let steps = normal_steps(steps);
    let first_guard = steps.iter().position(|step| step.kind() == "guard");
    if let Some((guard, last)) = first_guard.zip(steps.iter().rposition(Step::passes_file_on))
        && last < guard
    {
        let message = format!(
            "guard cannot hold a file that {} has already passed on: put the guard before step {}",
            steps[last].kind(),
            last + 1
        );
        return Err(OrderError::at(guard, message));
    }

    let compares_archive = |position: &usize| {
        guard_of(&steps[*position]).is_some_and(|guard| guard.compares("contents"))
            && unpacks_unguarded(&steps[position + 1..])
    };
    let message = "guard does not see the files that decompress unpacks, so a payment that comes again in another archive would be \
                   delivered again: add a guard after decompress";
    (0..steps.len()).find(compares_archive).map_or(Ok(()), |position| Err(OrderError::at(position, message)))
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
        || check_guard_positions(steps).and(check_guard_protection(steps)).is_err()
    {
        return Ok(());
    }

    let has_guarding_schedule = routes::all_routes_of(state, &run.account).any(|route| {
        let selection = route.steps.iter().position(|step| step.kind() == "select");
        selection.is_some_and(|at| route.version != run.route.version && compares_files(&route.steps[at..]))
    });
    let is_delivered_here = later.iter().any(Step::passes_file_on);
    let unprotected =
        compared.find(|file| is_delivered_here || (state.is_unsent(file.transfer) && !has_guarding_schedule));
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

/// Whether a guard among the steps looks for duplicates. Members meet the guard of their own route.
fn compares_files(steps: &[Step]) -> bool {
    steps.iter().any(Step::makes_members)
        || steps.iter().filter_map(guard_of).any(|guard| guard.compares("contents") || guard.id.is_some())
}

/// Whether the steps after a guard unpack its files for a delivery, and no further guard compares the results.
fn unpacks_unguarded(later: &[Step]) -> bool {
    let end = later.iter().position(|step| matches!(step.kind(), "select" | "compress")).unwrap_or(later.len());
    let Some(unpacking) = later[..end].iter().position(|step| step.kind() == "decompress") else { return false };
    let is_only_filed = later.iter().rposition(Step::passes_file_on).is_some_and(|last| last < unpacking);
    !is_only_filed && !compares_files(&later[unpacking..])
}

fn guard_of(step: &Step) -> Option<GuardStep> {
    if let Some(StepChange::Guard(guard)) = StepChange::of(step) { Some(guard) } else { None }
}

/// The position of the first delivery before the guard at `position`, if no step after the guard passes the file on.
fn unprotected_delivery(steps: &[Step], position: usize) -> Option<usize> {
    if steps[position..].iter().any(Step::passes_file_on) {
        return None;
    }
    let condition = routes::condition_of(steps, position);
    (0..position).find(|&earlier| {
        let step = &steps[earlier];
        let is_other_branch =
            condition.zip(routes::condition_of(steps, earlier)).is_some_and(|(own, other)| own != other);
        // A route that guards for a schedule may first archive the file with `copy`, or validate it with `command`.
        step.passes_file_on() && !matches!(step.kind(), "copy" | "command") && !is_other_branch
    })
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
