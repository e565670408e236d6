//! Valid routes that can double, lose or misdeliver a file without any failure. A cluster that asks when in doubt refuses them.

use flotilla_model::{AccountName, Route, State, Step};

use crate::{OrderError, StepChange, colliding_partners, replaces_across_partners};

/// The accounts that use a route.
#[derive(Clone, Copy)]
pub struct RouteUsers<'a> {
    pub accounts: &'a [AccountName],
    /// A shared route may get further accounts.
    pub is_shared: bool,
}

/// Each message has the hazard before its colon, and the remedy behind it. `state` must have the route.
pub fn route_hazards(state: &State, steps: &[Step], users: RouteUsers<'_>) -> Vec<OrderError> {
    let first_of = |kind: &str| steps.iter().position(|step| step.kind() == kind).unwrap_or_default();
    let of_kind = |kind: &str, message: Option<String>| message.map(|message| OrderError::at(first_of(kind), message));
    let found = [
        crate::check_guard_protection(steps).err(),
        repeated_delivery(steps),
        undeclared_clean_up(steps),
        crate::setting_warnings::lasting_trigger(steps).filter(|_| delivers(steps)),
        crate::receivers::unlimited_receivers(steps).next(),
        overwriting_partners(state, steps, users),
        of_kind("reconcile", crate::exposure::readable_report(state, steps, users.accounts)),
        of_kind("fetch", crate::rival_fetch_warning(state, steps, users.accounts)),
    ];
    found.into_iter().flatten().collect()
}

fn delivers(steps: &[Step]) -> bool {
    steps.iter().take_while(|step| **step != Step::OnFailure).any(Step::passes_file_on)
}

fn has_guard(steps: &[Step]) -> bool {
    steps.iter().any(|step| step.kind() == "guard")
}

fn selections(steps: &[Step]) -> impl Iterator<Item = (usize, crate::SelectStep)> {
    let selecting = steps.iter().enumerate().filter(|(_, step)| step.kind() == "select");
    selecting.filter_map(|(position, step)| match StepChange::of(step)? {
        StepChange::Select(select) => Some((position, select)),
        _ => None,
    })
}

/// The gate holds the repetitions of a guarded file, and each run of a paused schedule is a person's command.
fn repeated_delivery(steps: &[Step]) -> Option<OrderError> {
    let (position, _) = selections(steps).find(|(_, select)| !select.repeats)?;
    let is_paused = matches!(StepChange::of(&steps[0]), Some(StepChange::Schedule(schedule)) if schedule.paused);
    let repeats = |steps: Vec<Step>| {
        delivers(steps.get(position..).unwrap_or_default())
            && crate::schedule::leaves_selection(&Route { steps, ..Route::default() })
    };
    let mut courses = crate::reading::with_unmet_conditions(steps).into_iter().chain([steps.to_vec()]);
    let message = "no step takes the selected files away, so each run would deliver them again: \
                   move or delete the originals, or set repeats on select";
    (!is_paused && !has_guard(steps) && courses.any(repeats)).then(|| OrderError::at(position, message))
}

/// Answers do not wait for a clean-up, so a schedule that pays must not look like one.
fn undeclared_clean_up(steps: &[Step]) -> Option<OrderError> {
    let (position, _) = selections(steps).find(|(_, select)| !select.archives)?;
    let is_clean_up = Route { steps: steps.to_vec(), ..Route::default() }.only_takes_old_files();
    let message = "a schedule that waits for days counts as a clean-up, so senders would be told that their files are delivered before it runs: \
                   set archives on select, or add a guard, such as guard holds_empty";
    (is_clean_up && delivers(&steps[position..])).then(|| OrderError::at(position, message))
}

/// Finds a step of a shared route with which one partner can replace the files of another.
pub fn overwriting_partners(state: &State, steps: &[Step], users: RouteUsers<'_>) -> Option<OrderError> {
    if !users.is_shared {
        return None;
    }
    if let Some(position) = replaces_across_partners(steps) {
        let message = format!(
            "step {} can replace one partner's file with another's: use {{account}} in its folder or name, or remove replaces",
            position + 1
        );
        return Some(OrderError::at(position, message));
    }
    let (position, [one, other]) = colliding_partners(state, steps, users.accounts)?;
    let message = format!(
        "step {} can replace files of {one} with those of {other}, because both have the same values: change one, or use {{account}}",
        position + 1
    );
    Some(OrderError::at(position, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::afterwards::tests::steps;
    use crate::test_states::{account, with_accounts};

    #[test]
    fn a_route_that_can_do_harm_needs_a_repair_or_a_setting_that_asks_for_it() {
        let state = with_accounts(1);
        let users = RouteUsers { accounts: &[account(0)], is_shared: true };
        for (lines, expected) in [
            ("schedule every=1h; select; send site=a", Some("deliver them again")),
            ("schedule every=1h; select; encrypt keys=k; send site=a; move folder=sent", Some("deliver them again")),
            ("schedule every=1h; select; send site=a; move folder=sent", None),
            ("schedule every=1h; select repeats; send site=a", None),
            ("schedule every=1h paused; select; send site=a", None),
            ("schedule every=1h; select; checksum", None),
            ("schedule every=1h; select older_than=2d; send site=a; delete", Some("clean-up")),
            ("schedule every=1h; select older_than=2d archives; send site=a; delete", None),
            ("schedule every=1h; select older_than=2d; guard holds_empty; send site=a; delete", None),
            ("schedule every=1h; select older_than=2d; delete", None),
            ("wait-for names=ready; send site=a", Some("will not wait")),
            ("wait-for names=ready stays; send site=a", None),
            ("wait-for names=ready include; send site=a; delete", None),
            ("publish account={part:2}", Some("any account")),
            ("publish account={part:2} group=customers", None),
            ("send site=a replaces", Some("another's")),
            ("send site=a folder={account} replaces", None),
        ] {
            let found = route_hazards(&state, &steps(lines), users);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{lines}: {found:?}");
            assert!(found.iter().zip(expected).all(|(one, text)| one.message.contains(text)), "{lines}: {found:?}");
        }
    }
}
