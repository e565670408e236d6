//! The files that a run must not select: held ones, rejected ones, and those whose own run has failed before it had passed its checks.
//!
//! The file's standing tells that. Until a cluster has the [gate](crate::gate), it is inferred from the transfer log.

use crate::gate::{self, Bar};
use crate::ids::TransferId;
use crate::queue::EventKind;
use crate::routes::{Route, RouteInput, Step, file_routes, matching_route, passing_steps};
use crate::state::State;
use crate::transfers::Transfer;

fn checks(route: &Route) -> Vec<&Step> {
    route.steps.iter().filter(|step| step.is_check()).collect()
}

/// The route whose checks a failed file has not passed. Its event may have been discarded or cancelled, which needs no approval.
fn unpassed_route<'a>(state: &'a State, row: &'a Transfer) -> Option<&'a Route> {
    // The run of another upload may have waited for this file.
    let mut runs = row.notes.runs.iter();
    if !row.state.is_failure() && !runs.any(|run| run.state.is_failure() && run.route.1 == EventKind::FILE_RECEIVED) {
        return None;
    }
    let properties = state.file(&row.account, &row.path).map_or(&None, |file| &file.properties);
    let (_, route) = matching_route(state, &row.account, &RouteInput { properties, ..row.route_input() })
        .or_else(|| file_routes(state, &row.account).find(|(_, route)| route.steps.iter().any(Step::is_check)))?;
    let rest = &route.steps[route.steps.iter().rposition(Step::is_check)?..];
    // Positions change with the route, so the proof is the report of a kind of step that occurs only after the checks.
    let count = |kind: &str| route.steps.iter().filter(|step| step.kind() == kind).count();
    let later = || passing_steps(rest).filter(|step| step.passes_file_on_in(state));
    let is_only_later = |kind: &str| later().filter(|step| step.kind() == kind).count() == count(kind);
    let has_passed = row.steps.iter().any(|report| count(&report.kind) > 0 && is_only_later(&report.kind));
    (!has_passed).then_some(&**route)
}

/// No run delivers a rejected file, or a guest's file that no route asks for.
fn is_barred(state: &State, row: &Transfer) -> bool {
    row.is_rejected() || crate::links::is_unrouted_guest_file(state, row)
}

pub(crate) fn inferred_bar(state: &State, row: &Transfer) -> Option<Bar> {
    let unchecked = || unpassed_route(state, row).and_then(gate::checks_of).map(|checks| Bar::Unchecked { checks });
    row.is_rejected().then_some(Bar::Rejected).or_else(unchecked)
}

/// Whether the row has to outlive the transfer log, because a schedule could otherwise deliver its file.
pub(crate) fn bars_delivery(state: &State, row: &Transfer) -> bool {
    state.has_live_contents(row.blob) && (is_barred(state, row) || unpassed_route(state, row).is_some())
}

/// Whether a run of `route` has to leave a file alone, whatever name the file has by now. An unknown route counts as one that delivers.
///
/// No run takes a held file. A rejected file is left to routes that only clean up: even the guard that has held it may pass it tomorrow.
/// A file that has not passed its checks is also left to routes with the same checks.
pub fn is_withheld(state: &State, transfer: TransferId, route: Option<&Route>) -> bool {
    if gate::is_withheld(state, transfer, route) {
        return true;
    }

    let delivers = || route.is_none_or(|route| passing_steps(&route.steps).any(|step| step.passes_file_on_in(state)));
    let Some(row) = state.transfer(transfer) else { return state.gate.is_unrouted_guest_file(transfer) && delivers() };
    if state.formats().has(crate::Feature::DeliveryGate) && !state.gate.is_adopting() {
        return crate::links::is_unrouted_guest_file(state, row) && delivers();
    }
    let evades_checks = |own: &Route| route.is_none_or(|route| checks(route) != checks(own));
    row.is_held() || ((is_barred(state, row) || unpassed_route(state, row).is_some_and(evades_checks)) && delivers())
}

/// Like [`is_withheld`], for an entry of a folder, which may be an archive of several files.
pub fn contains_withheld(state: &State, entry: &crate::FileRecord, route: Option<&Route>) -> bool {
    let packed = state.gate.packed_in(entry.transfer, entry.blob);
    packed.chain([entry.identity()]).any(|file| is_withheld(state, file, route))
}
