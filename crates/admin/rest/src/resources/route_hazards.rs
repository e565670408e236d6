//! Refuses a route that would begin to do harm. A stored route that already does so can be changed and applied again.

use flotilla_model::routes::accounts_of_route;
use flotilla_model::{AccountName, KindPattern, RouteVersion, State, Step};
use flotilla_routes::{Hazard, OrderError, RouteUsers};

use super::routes::{check_against, misplaced_step, put_command};
use crate::error::ApiError;
use crate::problems::Code;

/// Checks the route of an account, or without an account a shared one.
pub(super) fn check(
    state: &State,
    account: Option<&AccountName>,
    kind: &KindPattern,
    wanted: &RouteVersion,
) -> Result<(), ApiError> {
    let mut next = state.clone();
    // The real command reports a rejection.
    let _ = next.apply(&put_command(account.cloned(), kind.clone(), wanted, None));
    check_change(state, &next, account, kind)
}

/// Like [`check`], for a state that already has the wanted route.
pub(super) fn check_change(
    before: &State,
    after: &State,
    account: Option<&AccountName>,
    kind: &KindPattern,
) -> Result<(), ApiError> {
    let Some(wanted) = after.routes.route_in_use(account, kind) else { return Ok(()) };
    let loops = |state: &State| flotilla_routes::check_publish_loops(state, account, kind);
    if wanted.route.steps.iter().any(|step| step.kind() == "publish" && step.is_automation()) && loops(before).is_ok() {
        loops(after)
            .map_err(|error| ApiError::invalid(format!("steps[{}].starts_route", error.position), error.message))?;
    }

    let is_unchanged = before.routes.route_in_use(account, kind).is_some_and(|stored| {
        stored.route.steps == wanted.route.steps && stored.groups == wanted.groups && stored.accounts == wanted.accounts
    });
    if is_unchanged || !after.parameters.asks_when_in_doubt() {
        return Ok(());
    }
    let mut found = hazards(after, account, kind);
    if !found.is_empty() {
        let known = hazards(before, account, kind);
        found.retain(|(hazard, _)| known.iter().all(|(stored, _)| stored != hazard));
    }
    found.into_iter().next().map_or(Ok(()), |(_, error)| Err(misplaced_step(error)))
}

/// Checks steps that run, or are tested, without being saved.
pub(super) fn check_unsaved(state: &State, steps: &[Step]) -> Result<(), ApiError> {
    check_against(state, steps, &[])?;
    if state.parameters.asks_when_in_doubt() {
        flotilla_routes::check_guard_protection(steps).map_err(misplaced_step)?;
    }
    Ok(())
}

fn hazards(state: &State, account: Option<&AccountName>, kind: &KindPattern) -> Vec<(Hazard, OrderError)> {
    let Some(row) = state.routes.route_in_use(account, kind) else { return Vec::new() };
    let shared = state.routes.shared_routes().get(kind).filter(|_| account.is_none());
    let members = shared.into_iter().flat_map(|shared| accounts_of_route(state, shared));
    let accounts: Vec<_> = members.chain(account).cloned().collect();
    let users = RouteUsers { accounts: &accounts, is_shared: account.is_none() };
    flotilla_routes::route_hazards(state, &row.route.steps, users)
}

/// Refuses a further run for the files of a paused schedule that could not be resumed because it repeats them. May walk all of the
/// account's files.
pub(super) fn check_further_run(state: &State, key: &(AccountName, KindPattern), now_ms: u64) -> Result<(), ApiError> {
    let Some((schedule, route)) = state.schedule(key) else { return Ok(()) };
    let is_checked = state.parameters.asks_when_in_doubt() && flotilla_routes::is_paused(&route.steps);
    let Some(hazard) = is_checked.then(|| flotilla_routes::repeated_delivery(&route.steps)).flatten() else {
        return Ok(());
    };
    let cause = if schedule.runs_total > 0 {
        "the schedule has run before".to_owned()
    } else if let Some(path) = flotilla_routes::file_of_earlier_run(state, &key.0, &route.steps, now_ms) {
        format!("the records do not rule out that {path} was delivered before")
    } else {
        return Ok(());
    };
    Err(ApiError::new(Code::WrongState, format!("{cause}, and {}", hazard.message)))
}
