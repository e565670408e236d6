//! Refuses a guard that cannot protect the route's delivery. Stored routes keep running, and the doctor names them.

use flotilla_model::{Step, routes};

use crate::{GuardStep, OrderError, StepChange};

pub fn check_guard_positions(steps: &[Step]) -> Result<(), OrderError> {
    let end = steps.iter().position(|step| *step == Step::OnFailure).unwrap_or(steps.len());
    let steps = &steps[..end];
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

/// A copy or a program before the last guard may prepare the file for a schedule, so it only gets a warning.
pub(crate) fn early_delivery_warning(steps: &[Step]) -> Option<String> {
    let normal = steps.split(|step| *step == Step::OnFailure).next()?;
    let guard = normal.iter().position(|step| step.kind() == "guard")?;
    let last = normal.iter().rposition(Step::passes_file_on).filter(|last| *last < guard)?;
    Some(format!(
        "step {} passes the file on before the guard, which then protects only a schedule or a shared folder: \
         if that step pays the file, put the guard before it",
        last + 1
    ))
}

/// The entries of an archive have no twins unless a guard sees them. Members meet the guard of their own route.
pub(crate) fn unopened_archive_warning(steps: &[Step]) -> Option<String> {
    let last_guard = steps.iter().rposition(|step| step.kind() == "guard")?;
    let later = &steps[last_guard..];
    let warning = "the guard does not see the files that decompress unpacks, so a payment that comes again in another archive is \
                   delivered again: add a guard after decompress";
    (later.iter().any(|step| step.kind() == "decompress") && !later.iter().any(Step::makes_members))
        .then(|| warning.to_owned())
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
}
