//! Finds a step that puts files into the folder of a receiver's route without starting that route.

use flotilla_model::{AccountName, GroupName, Route, Selector, State, Step, routes};

use crate::selection::only_deletes;
use crate::{CopyStep, MoveStep, OrderError, RenameStep, StepChange};

/// A route for all folders does not count, because most partners have one for their own uploads.
fn delivers_from(route: &Route, folder: &str) -> bool {
    let served = route.selector().map(|selector| selector.folder.as_str()).filter(|served| !served.is_empty());
    let rest = served.and_then(|served| folder.trim_matches('/').strip_prefix(served));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        && !routes::is_answer_route(&route.steps)
        && route.steps.iter().any(Step::passes_file_on)
}

/// The folder into which the step puts files without starting a route, with the routes of its receivers.
fn target_of<'a>(state: &'a State, step: &Step) -> Option<(String, Vec<&'a Route>)> {
    let routes_of = |account: &str| {
        let row = state.partners.accounts().get(&AccountName::parse(account).ok()?)?;
        Some(routes::all_routes_of(state, &row.name).collect())
    };
    match StepChange::of(step)? {
        StepChange::Publish(publish) if publish.starts_route || publish.as_members => None,
        StepChange::Publish(publish) => {
            let group = publish.group.as_deref().and_then(|name| GroupName::parse(name).ok());
            let routes = publish.fixed_account().and_then(routes_of).unwrap_or_else(|| {
                let shared = state.routes.shared_routes().values();
                let of_group = shared.filter(|row| group.as_ref().is_some_and(|group| row.groups.contains_key(group)));
                of_group.map(|row| &*row.route).collect()
            });
            Some((publish.folder, routes))
        }
        StepChange::Copy(CopyStep(place))
        | StepChange::Move(MoveStep(place))
        | StepChange::Rename(RenameStep(place)) => Some((place.folder?, routes_of(&place.account?)?)),
        _ => None,
    }
}

/// Whether the route would deliver any upload into this very folder.
fn delivers_all_from(route: &Route, folder: &str) -> bool {
    let plain = Selector { folder: folder.trim_matches('/').to_owned(), ..Selector::default() };
    route.selector() == Some(&plain) && delivers_from(route, folder)
}

/// Whether a run of the route may find files that have not started it.
fn collects_from(route: &Route, folder: &str) -> bool {
    route.steps.iter().any(|step| match StepChange::of(step) {
        Some(StepChange::Select(select)) => {
            crate::afterwards::searches(&select, folder, "account") && !only_deletes(&route.steps)
        }
        Some(StepChange::WaitFor(wait)) => wait.include,
        _ => false,
    })
}

/// The first step whose files nothing would deliver, although the receiver delivers all uploads into their folder.
pub(crate) fn idle_route(state: &State, steps: &[Step]) -> Option<OrderError> {
    let is_idle = |(folder, routes): (String, Vec<&Route>)| {
        routes.iter().any(|route| delivers_all_from(route, &folder))
            && !routes.iter().any(|route| collects_from(route, &folder))
    };
    let position = steps.iter().position(|step| target_of(state, step).is_some_and(is_idle))?;
    let message = "the step does not start the receiver's route for that folder, so nothing would deliver the files: \
                   use publish with starts_route, or another folder";
    Some(OrderError::at(position, message))
}

/// A warning about the first step whose files a route of the receiver might be meant to deliver.
pub fn idle_route_warning(state: &State, steps: &[Step]) -> Option<String> {
    let may_be_idle =
        |(folder, routes): (String, Vec<&Route>)| routes.iter().any(|route| delivers_from(route, &folder));
    let number = steps.iter().position(|step| target_of(state, step).is_some_and(may_be_idle))? + 1;
    Some(format!(
        "step {number} does not start the receiver's route for that folder: set starts_route on a publish step if the files should take it"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::afterwards::tests::steps;
    use crate::receivers::tests::{customers, put_route};

    #[test]
    fn publishing_into_the_folder_of_a_route_without_starting_it_gets_a_warning() {
        let mut state = customers(&["1"]);
        put_route(&mut state, None, "when folder=out; publish account=partner0");
        for (line, warns) in [
            ("publish account=partner1 folder=out", true),
            ("publish account={stem} group=customers folder=out/{date}", true),
            ("publish account=partner1 folder=out starts_route", false),
            ("move account=partner1 folder=out", true),
            ("copy account=partner1 folder=outer", false),
            ("publish account=partner1 folder=outer", false),
            ("publish account=partner0 folder=out", false),
        ] {
            assert_eq!(idle_route_warning(&state, &steps(line)).is_some(), warns, "{line}");
        }
    }

    #[test]
    fn the_step_is_refused_only_if_nothing_else_can_be_meant() {
        let send = "publish account=partner0";
        for (receiving, line, is_refused) in [
            ("when folder=out", "publish account=partner1 folder=out", true),
            ("when folder=out", "copy account=partner1 folder=out", true),
            ("when folder=out", "publish account=partner1 folder=out/status", false),
            ("when folder=out names=*.xml", "publish account=partner1 folder=out", false),
            ("when folder=out; wait-for names=*.xml include", "publish account=partner1 folder=out", false),
        ] {
            let mut state = customers(&["1"]);
            put_route(&mut state, None, &format!("{receiving}; {send}"));
            assert_eq!(idle_route(&state, &steps(line)).is_some(), is_refused, "{receiving}: {line}");
        }
    }
}
