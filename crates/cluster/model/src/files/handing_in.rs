//! Files that are moved or copied to a place which another route serves. Such a file starts that route, or the new name is refused.

use std::sync::Arc;

use super::{FileRecord, Routing, WayIn};
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::routes::{Route, RouteInput, matching_route, passing_steps, wait_for_run};
use crate::state::State;
use crate::transfers::{DeliveryStatus, Transfer};
use crate::{NotRouted, gate, transfers};

fn guards_or_delivers(route: &Route) -> bool {
    route.has_guard() || passing_steps(&route.steps).next().is_some()
}

fn route_at<'a>(
    state: &'a State,
    account: &'a AccountName,
    path: &FilePath,
    file: &FileRecord,
) -> Option<&'a Arc<Route>> {
    let row = state.transfer(file.transfer);
    let input = RouteInput {
        path,
        length: file.length,
        protocol: row.map_or(crate::Protocol::Https, |row| row.protocol),
        remote: row.map_or("", |row| &row.remote),
        properties: &file.properties,
        at_ms: state.clock_ms(),
    };
    matching_route(state, account, &input).map(|(_, route)| route)
}

/// The route that takes the file under its new name, unless the same route takes it under the old one.
fn other_route<'a>(
    state: &'a State,
    account: &'a AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> Option<&'a Arc<Route>> {
    let route = route_at(state, account, to, file).filter(|_| crate::legacy::has_gate(state))?;
    route_at(state, account, from, file).is_none_or(|former| !Arc::ptr_eq(former, route)).then_some(route)
}

/// Whether a partner moves a file that was only checked so far to a place from which files are guarded or delivered.
pub(crate) fn is_handed_in(
    state: &State,
    account: &AccountName,
    row: &Transfer,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> bool {
    let Some(route) = other_route(state, account, from, to, file).filter(|route| guards_or_delivers(route)) else {
        return false;
    };
    // The new route would take the place of checks that have not passed.
    if row.state != crate::TransferState::Processed {
        return false;
    }
    let former = matching_route(state, account, &row.route_input()).map(|(_, route)| route);
    let has_called = row.steps.iter().any(|report| matches!(report.kind.as_str(), "webhook" | "command" | "share"));
    let is_first =
        former.is_some_and(|former| !Arc::ptr_eq(former, route) && passing_steps(&former.steps).next().is_none());
    is_first && !has_called && transfers::deliveries_of(state, row).is_empty() && !state.gate.is_refused(row.id)
}

/// Keeps a new name that starts no route from taking a file past a guard, or its continuation past the gate.
pub(crate) fn note_new_name(
    state: &mut State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
    routing: &Routing,
) {
    for one in gate::packed_records(state, file).iter().chain([file]) {
        if let Some(entry) = gate::SenderEntry::of(state, account, from, to, one) {
            entry.record(state, way, to, routing.route().is_some());
        }
    }
    if routing.route().is_none()
        && let Some(route) = other_route(state, account, from, to, file).cloned()
    {
        gate::note_unchecked_name(&mut state.gate, file, &route);
    }
    let is_temporary = |path: &FilePath| crate::parameters::temporary_names(state).contain(path.file_name());
    if routing.route().is_none() && !is_temporary(from) && crate::legacy::has_gate(state) {
        let former = if is_temporary(to) {
            route_at(state, account, from, file)
        } else {
            other_route(state, account, to, from, file)
        };
        if let Some(route) = former.cloned() {
            gate::note_detour(state, file, &route);
        }
    }
}

/// Whether each destination has got the file or still has an event for it, or a person has rejected the file.
fn is_settled_or_open(state: &State, row: &Transfer) -> bool {
    let deliveries = transfers::deliveries_of(state, row);
    let status = row.standing();
    if status.state == crate::TransferState::Processed {
        return !deliveries.is_empty();
    }
    let is_open = status.event.is_some_and(|event| state.queue.events().contains(&event));
    state.gate.is_refused(row.id) || (is_open && deliveries.iter().all(|one| one.status != DeliveryStatus::GivenUp))
}

/// The route that the final name of an upload would start, if its transfer had not been dropped before the history began.
fn missed_route<'a>(
    state: &'a State,
    account: &'a AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> Option<&'a Arc<Route>> {
    let is_lost = crate::legacy::has_gate(state)
        && crate::history::predates_history(state, file)
        && state.transfer(file.transfer).is_none()
        && crate::parameters::temporary_names(state).contain(from.file_name());
    if is_lost { route_at(state, account, to, file) } else { None }
}

/// Refuses a new name that starts no route, if the file would look handed in although nothing delivers or lists it.
pub(crate) fn check_not_stranded(
    state: &State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> Result<(), Rejection> {
    let route = other_route(state, account, from, to, file);
    let route =
        route.filter(|route| route.selector().is_some()).or_else(|| missed_route(state, account, from, to, file));
    let Some(route) = route.filter(|route| guards_or_delivers(route)) else {
        return Ok(());
    };
    let awaits_schedule = wait_for_run(state, account, to).is_some()
        && (!route.has_guard() || state.gate.has_passed_guard(file.transfer));
    let own_run = state.queue.events_of_contents(file.blob).find(|event| event.account == *account);
    if awaits_schedule || crate::parameters::temporary_names(state).contain(to.file_name()) {
        return Ok(());
    }
    if own_run.is_some_and(|run| !guards_or_delivers(&run.route)) {
        let reason = "the route of its present folder has not finished with the file: try again later".to_owned();
        return Err(NotRouted { path: to.clone(), reason }.into());
    }
    let is_accounted_for = match state.transfer(file.transfer) {
        Some(row) if row.account != *account => false,
        Some(row) => is_settled_or_open(state, row),
        // The history brings back the row of a file that has had no route, and the route is chosen then.
        None => {
            way == WayIn::Rename
                && (crate::parameters::temporary_names(state).contain(from.file_name())
                    || other_route(state, account, to, from, file).is_none())
                && crate::history::may_recall(state, account, file)
        }
    };
    if is_accounted_for {
        return Ok(());
    }
    let reason = "this file cannot start a route by a move or a copy: upload it there".to_owned();
    Err(NotRouted { path: to.clone(), reason }.into())
}
