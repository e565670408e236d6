//! Valid routes that can double, lose or misdeliver a file without any failure. A cluster that asks when in doubt refuses them.

use flotilla_model::{AccountName, FilePath, Route, State, Step, routes};

use crate::{
    MoveStep, NextFiles, OrderError, RenameStep, SelectStep, StepChange, StepEffects, colliding_partners,
    replaces_across_partners,
};

/// The accounts that use a route.
#[derive(Clone, Copy)]
pub struct RouteUsers<'a> {
    pub accounts: &'a [AccountName],
    /// A shared route may get further accounts.
    pub is_shared: bool,
}

/// The rule that a route breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hazard {
    LateGuard,
    ConditionalGuard,
    UncheckedCompanions,
    GuardBeforeOpening,
    RepeatedDelivery,
    RepeatedSelection,
    UndeclaredCleanUp,
    LastingTrigger,
    OverwritingPartners,
    OverwritingOldServer,
    ReadableReport,
    RivalFetch,
    SecondFetch,
    SharedMarker,
    UnlimitedReceivers,
    IdleRoute,
}

/// `state` must have the route.
pub fn route_hazards(state: &State, steps: &[Step], users: RouteUsers<'_>) -> Vec<(Hazard, OrderError)> {
    let first_of = |kind: &str| steps.iter().position(|step| step.kind() == kind).unwrap_or_default();
    let of_kind = |kind: &str, message: Option<String>| message.map(|message| OrderError::at(first_of(kind), message));
    // An account with only further logins is how staff read reports.
    let keeps_report = steps.iter().any(|step| step.kind() == "reconcile");
    let partners = users.accounts.iter().filter(|name| keeps_report && !state.settings_of(name).is_logins_only());
    let partners: Vec<_> = partners.cloned().collect();
    let rivalries = if is_paused(steps) { Vec::new() } else { crate::rival_fetches::rivalries(state, steps, users) };
    let rivalries = rivalries.into_iter().map(|(hazard, message)| (hazard, of_kind("fetch", Some(message))));
    let found = [
        (Hazard::RepeatedDelivery, repeated_delivery(steps).filter(|_| !is_paused(steps))),
        (Hazard::RepeatedSelection, repeated_selection(steps)),
        (Hazard::UndeclaredCleanUp, undeclared_clean_up(steps)),
        (Hazard::LastingTrigger, crate::setting_warnings::lasting_trigger(steps).filter(|_| delivers(steps))),
        (Hazard::OverwritingPartners, overwriting_partners(state, steps, users)),
        (Hazard::OverwritingOldServer, overwriting_old_server(steps)),
        (Hazard::ReadableReport, of_kind("reconcile", crate::exposure::readable_report(state, steps, &partners))),
        (Hazard::UnlimitedReceivers, crate::receivers::unlimited_receivers(steps).next()),
        (Hazard::IdleRoute, crate::idle_routes::idle_route(state, steps)),
    ];
    let found = found.into_iter().chain(rivalries).filter_map(|(hazard, error)| Some((hazard, error?)));
    crate::guarding::guard_hazards(steps).chain(found).collect()
}

fn delivers(steps: &[Step]) -> bool {
    steps.iter().take_while(|step| **step != Step::OnFailure).any(Step::passes_file_on)
}

/// Whether the steps make copies or results that a schedule or a partner can take.
pub(crate) fn leaves_new_files(steps: &[Step]) -> bool {
    let mut normal = steps.iter().take_while(|step| **step != Step::OnFailure);
    let makes_files = |step: &Step| step.kind() == "copy" || StepEffects::of(step).next == NextFiles::Results;
    normal.any(makes_files) && !steps.iter().any(|step| step.is_afterwards() || step.kind() == "delete")
}

fn selections(steps: &[Step]) -> impl Iterator<Item = (usize, SelectStep)> {
    let selecting = steps.iter().enumerate().filter(|(_, step)| step.kind() == "select");
    selecting.filter_map(|(position, step)| match StepChange::of(step)? {
        StepChange::Select(select) => Some((position, select)),
        _ => None,
    })
}

/// Each run of a paused schedule is a person's command.
pub fn is_paused(steps: &[Step]) -> bool {
    let schedule = steps.first().filter(|step| step.kind() == "schedule").and_then(StepChange::of);
    matches!(schedule, Some(StepChange::Schedule(schedule)) if schedule.paused)
}

/// Finds a `select` whose files each run would deliver again. The gate holds the repetitions of a file that a guard remembers.
pub fn repeated_delivery(steps: &[Step]) -> Option<OrderError> {
    let (position, _) = selections(steps).find(|(_, select)| !select.repeats)?;
    let mut unconfirmed = steps.to_vec();
    selections(steps).filter(|(_, select)| select.repeats).for_each(|(at, _)| unconfirmed[at] = Step::CHECKSUM);
    let repeats = |steps: Vec<Step>| {
        let later = steps.get(position..).unwrap_or_default();
        (delivers(later) || leaves_new_files(later))
            && crate::schedule::leaves_selection(&Route { steps, ..Route::default() })
    };
    let stays_in_reach = selections(steps)
        .filter(|(_, select)| !select.repeats)
        .any(|(at, select)| moves_within_reach(&select, &steps[at + 1..]) || selects_own_results(&select, steps, at));
    let mut courses = crate::reading::with_unmet_conditions(&unconfirmed).into_iter().chain([unconfirmed]);
    let message = "no step takes the selected files or their results out of the reach of select, so each run would deliver them again: \
                   move or delete them, or set repeats on select";
    (!guards_selections(steps, position) && (courses.any(repeats) || stays_in_reach))
        .then(|| OrderError::at(position, message))
}

/// The steps that work on the files of a `select`, among those after it.
fn steps_of_selection(later: &[Step]) -> &[Step] {
    later.split(|step| step.kind() == "select" || *step == Step::OnFailure).next().unwrap_or_default()
}

/// A guard before a `select`, or after the next one, judges other files.
fn guards_selections(steps: &[Step], first: usize) -> bool {
    let has_guard = |steps: &[Step]| steps.iter().any(crate::guarding::is_duplicate_guard);
    let unconfirmed = selections(steps).filter(|(_, select)| !select.repeats);
    has_guard(&steps[first..])
        && unconfirmed.map(|(at, _)| steps_of_selection(&steps[at + 1..])).all(|own| has_guard(own) || !delivers(own))
}

/// Whether the steps after a `select` deliver its files, and only move them to where it finds them again.
fn moves_within_reach(select: &SelectStep, later: &[Step]) -> bool {
    let own = steps_of_selection(later);
    let mut is_in_folder = true;
    let mut has_name = true;
    for step in own {
        match StepChange::of(step) {
            Some(StepChange::Move(MoveStep(place)) | StepChange::Rename(RenameStep(place)))
                if place.account.is_none() =>
            {
                let is_searched = |folder: &String| crate::afterwards::searches(select, folder, "account");
                is_in_folder = place.folder.as_ref().map_or(is_in_folder, is_searched);
                has_name &= select.names.is_empty()
                    || crate::converting::matches_a_result(&select.names, place.name.as_deref(), "account", "x");
            }
            _ if step.is_afterwards() || crate::converting::takes_away(step) => return false,
            _ if StepEffects::of(step).deletes_immediately() || StepEffects::of(step).next.are_new() => break,
            _ => {}
        }
    }
    let is_removed = own.iter().any(|step| step.is_afterwards() || StepEffects::of(step).deletes_immediately());
    is_in_folder && has_name && !is_removed && delivers(own)
}

/// Whether the steps after the `select` at `position` deliver results, and leave them where it finds them.
fn selects_own_results(select: &SelectStep, steps: &[Step], position: usize) -> bool {
    let own = steps_of_selection(&steps[position + 1..]);
    let makes_results = own.iter().any(|step| StepEffects::of(step).next == NextFiles::Results);
    // Other patterns may tell the results from the originals.
    let takes_any_name = select.names.is_empty() || select.names.iter().any(|name| name.ends_with('*'));
    let folder = select.folder.as_deref().unwrap_or_default();
    let example = FilePath::parse(format!("{}/x", folder.trim_matches('/')).trim_start_matches('/'));
    let route = Route { steps: steps.to_vec(), ..Route::default() };
    makes_results
        && takes_any_name
        && delivers(own)
        && !own
            .iter()
            .any(|step| step.is_afterwards() || (step.passes_file_on() && crate::converting::takes_away(step)))
        && example.is_ok_and(|path| route.leaves_results_for(position + 1, &path, &steps[position]))
}

/// Finds a `select` whose files an earlier one has all taken, so that the steps after it would be skipped. A run selects each file once.
fn repeated_selection(steps: &[Step]) -> Option<OrderError> {
    let normal = steps.split(|step| *step == Step::OnFailure).next().unwrap_or_default();
    let brings_files = |step: &Step| {
        step.kind() == "copy" || !matches!(StepEffects::of(step).next, NextFiles::Same | NextFiles::Selected)
    };
    let (earlier, position) = selections(normal).find_map(|(position, later)| {
        let leaves_nothing = |(at, earlier): &(usize, SelectStep)| {
            routes::condition_of(steps, *at).is_none()
                && earlier.includes(&later)
                && !steps[at + 1..position].iter().any(brings_files)
        };
        Some((selections(&normal[..position]).find(leaves_nothing)?.0, position))
    })?;
    let message = format!(
        "step {} has already selected these files, and a run selects each file once, so the following steps would get none: \
         remove this select",
        earlier + 1
    );
    Some(OrderError::at(position, message))
}

impl SelectStep {
    /// Whether this step takes every file that the other one would.
    fn includes(&self, other: &Self) -> bool {
        let folder_of = |step: &Self| step.folder.as_deref().unwrap_or_default().trim_matches('/').to_owned();
        let takes_all = self.names.is_empty() || self.names.iter().any(|name| name == "*");
        let has_names = !other.names.is_empty() && other.names.iter().all(|name| self.names.contains(name));
        folder_of(self) == folder_of(other)
            && (takes_all || has_names)
            && (self.recursive || !other.recursive)
            && (self.imported || !other.imported)
            && (self.older_than.is_none() || self.older_than == other.older_than)
            && (self.fetched_before.is_none() || self.fetched_before == other.fetched_before)
    }
}

/// Answers do not wait for a clean-up, so a schedule that pays must not look like one.
fn undeclared_clean_up(steps: &[Step]) -> Option<OrderError> {
    let (position, _) = selections(steps).find(|(_, select)| !select.archives)?;
    let is_clean_up = Route { steps: steps.to_vec(), ..Route::default() }.only_takes_old_files();
    let message = "a schedule that waits for days counts as a clean-up, so senders would be told that their files are delivered before it runs: \
                   set archives on select, or add a guard, such as guard holds_empty";
    (is_clean_up && delivers(&steps[position..])).then(|| OrderError::at(position, message))
}

/// The partner sees its upload leave, so it cannot know that the old server has yet to take it.
fn overwriting_old_server(steps: &[Step]) -> Option<OrderError> {
    let passes_on = matches!(steps.first(), Some(Step::When { selector, .. }) if selector.passes_on);
    let replaces = |step: &Step| matches!(StepChange::of(step), Some(StepChange::Send(send)) if send.replaces);
    let message = "an upload would overwrite the partner's earlier one, which the old server may not have processed: remove replaces";
    steps.iter().position(replaces).filter(|_| passes_on).map(|position| OrderError::at(position, message))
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
            ("schedule every=1h; select; encrypt to=k; send site=a; move folder=sent", Some("deliver them again")),
            ("schedule every=1h; select; send site=a; move folder=sent", None),
            ("schedule every=1h; select repeats; send site=a", None),
            ("schedule every=1h; select; guard holds_empty; send site=a", Some("deliver them again")),
            ("schedule every=1h; select; guard same=contents; send site=a", None),
            ("guard same=contents; send site=a; select names=*.xml; send site=b", Some("deliver them again")),
            ("guard same=contents; select names=*.xml; send site=a; delete", Some("rejected set")),
            ("guard same=contents; wait-for names=x include; send site=a; delete", Some("rejected set")),
            (
                "guard same=name; wait-for names=x include; guard same=contents; send site=a; delete",
                Some("rejected set"),
            ),
            ("wait-for names=x include; guard same=contents; send site=a; delete", None),
            (
                "read from=xml values=a=A; when values=a>1; guard same=contents; when; send site=a",
                Some("its condition"),
            ),
            ("read from=xml values=a=A; when values=a>1; guard same=contents; send site=a", None),
            ("schedule every=1h; select; compress deletes_original; send site=a", Some("deliver them again")),
            ("schedule every=1h; select; compress deletes_original; send site=a; delete", None),
            ("schedule every=1h; select names=*.xml; compress deletes_original; send site=a", None),
            ("schedule every=1h; select; compress deletes_original; send site=a; move folder=sent", None),
            ("schedule every=1h; select folder=in; compress; move folder=out", Some("deliver them again")),
            ("schedule every=1h; select folder=in; copy folder=out", Some("deliver them again")),
            ("schedule every=1h; select folder=in; compress deletes_original; move folder=out", None),
            ("select; guard same=contents; send site=a; select folder=b; send site=a", Some("deliver them again")),
            ("schedule every=1h; select recursive; send site=a; move folder=sent", Some("deliver them again")),
            ("schedule every=1h; select folder=o recursive; send site=a; move folder=sent", None),
            ("schedule every=1h; select; send site=a; rename name={name}.done", Some("deliver them again")),
            ("schedule every=1h; select names=*.xml; send site=a; rename name={name}.done", None),
            ("schedule every=1h; select; rename name={name}.out; send site=a; delete", None),
            ("schedule every=1h; select; move account=bank", None),
            ("schedule every=1h; select repeats; send site=a; select folder=b; send site=a; delete", None),
            ("select repeats; send site=a; select; send site=b; delete", Some("step 1 has already selected")),
            ("select repeats; send site=a; select names=*.xml; send site=b; delete", Some("already selected")),
            ("select names=*.xml repeats; send site=a; select; send site=b; delete", None),
            ("select repeats; send site=a; fetch site=a; select; send site=b; delete", None),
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
            ("when passes_on; send site=a folder={account} replaces", Some("earlier one")),
            ("when passes_on; send site=a folder={account}", None),
        ] {
            let found = route_hazards(&state, &steps(lines), users);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{lines}: {found:?}");
            assert!(
                found.iter().zip(expected).all(|((_, one), text)| one.message.contains(text)),
                "{lines}: {found:?}"
            );
        }
    }
}
