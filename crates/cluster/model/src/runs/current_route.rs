//! Retries a failed event with the current version of its route, without repeating a delivery.

use std::sync::Arc;

use super::failure_branch::{end_failure_branch, find_unfinished_sends, note_corrected_failure_steps};
use super::operations::revive_event;
use super::run::StepProgress;
use crate::ids::TransferId;
use crate::names::{AccountName, IntegrationName};
use crate::outcome::Rejection;
use crate::queue::{EventKind, EventRecord};
use crate::reconciliation::{Addressee, recorded_deliveries};
use crate::routes::{Route, RouteInput, Step, is_condition, passing_steps};
use crate::state::State;
use crate::{ActionKind, AlreadyDelivered, NoCurrentRoute, NoSuchTransfer, WouldDeliverAgain, partners, transfers};

/// Whether `current` can be skipped because `former` has already run.
fn is_same_work(former: &Step, current: &Step, is_condition: bool) -> bool {
    match (former.webhook(), current.webhook()) {
        // Another condition might have excluded the steps that have run, or admitted those that have not.
        _ if is_condition => former == current,
        // The sealed form of a key changes each time the key is re-entered, so compare only the URL.
        (Some(former), Some(current)) => former.url == current.url,
        _ => former == current || (former.kind() == current.kind() && matches!(former.kind(), "when" | "schedule")),
    }
}

/// Whether running the step again would deliver a file or make a call twice.
fn delivers(step: &Step) -> bool {
    !step.is_idempotent() || matches!(step.kind(), "send" | "publish" | "copy" | "webhook" | "share")
}

/// A move does not need the file's former name, so a second one would give the receiver another copy.
fn moves_to_other_account(step: &Step, own: &AccountName) -> bool {
    let Step::Action { kind: ActionKind::Move | ActionKind::Rename, settings } = step else { return false };
    let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
    settings["account"].as_str().is_some_and(|account| account != own.as_str())
}

pub(super) fn setting_of(step: &Step, key: &str) -> serde_json::Value {
    let Step::Action { kind: ActionKind::Send, settings } = step else { return serde_json::Value::Null };
    serde_json::from_str::<serde_json::Value>(settings).unwrap_or_default()[key].clone()
}

/// Whether the step's site has commands for each file that has arrived.
fn has_site_commands(state: &State, event: &EventRecord, step: &Step) -> bool {
    let destinations = step.destinations().into_iter().map(|(one, _)| one.for_partner(state, &event.account));
    let mut sites = destinations.filter_map(|one| state.integrations.get(&IntegrationName::parse(&one.name).ok()?));
    sites.any(|site| {
        let all: serde_json::Value = serde_json::from_str(&site.settings).unwrap_or_default();
        all["site"]["after_send"].as_array().is_some_and(|commands| !commands.is_empty())
    })
}

/// The first number with which a corrected `send` continues after it has delivered files. Its triggers and commands name those files.
pub(super) fn number_after_delivery(
    state: &State,
    event: &EventRecord,
    progress: StepProgress,
    current: &Step,
) -> Result<Option<u64>, Rejection> {
    let Some(former) = event.route.steps.get(progress.step as usize) else { return Ok(None) };
    let has_delivered =
        progress.done > 0 || state.runs.deliveries(event.id, progress.step).delivered().next().is_some();
    if !has_delivered || !state.formats().has(crate::Feature::BalancedDays) {
        return Ok(None);
    }
    let is_same = |key| setting_of(former, key) == setting_of(current, key);
    if is_same("folder") && is_same("name") {
        let counts = |key| setting_of(current, key).as_str().is_some_and(|text| text.contains("{counter"));
        return Ok(progress.first_number.filter(|_| counts("folder") || counts("name")));
    }
    let has_commands = setting_of(current, "after").as_array().is_some_and(|commands| !commands.is_empty());
    if has_commands || setting_of(current, "trigger").is_string() || has_site_commands(state, event, current) {
        return Err(crate::SentUnderOtherName { event: event.id }.into());
    }
    Ok(None)
}

/// The event continues at its failed step if the steps before it are unchanged. Otherwise it starts from the beginning.
pub(crate) fn retry_with_current_route(state: &mut State, event: &EventRecord) -> Result<(), Rejection> {
    partners::check_same_account(state, &event.account, event.created_ms)?;
    let route = current_route(state, event)?;
    let failed = state.runs.run_failure(event.id).map(|failure| failure.progress);
    let progress = failed.unwrap_or_else(|| state.runs.step_progress(event.id, event.next_step));
    let at = progress.step as usize;
    let steps = &event.route.steps;
    let is_kept = |(index, former): (usize, &Step)| {
        route.steps.get(index).is_some_and(|step| is_same_work(former, step, is_condition(steps, index)))
    };
    let former = steps.get(at);
    let current = route.steps.get(at);
    // A new step of the same kind may have been inserted before the failed one.
    let is_moved = former != current && route.steps.iter().skip(at + 1).any(|later| Some(later) == former);
    // The events of several destinations would not know which files the step has delivered so far.
    let is_split = former != current && current.is_some_and(Step::has_several_destinations);
    let is_same_step = former.map(Step::kind) == current.map(Step::kind) && !is_moved && !is_split;
    let has_finished_a_file = progress.done > 0 || state.runs.delivery_states.contains(&(event.id, progress.step));
    let has_begun_to_deliver = has_finished_a_file && former.is_some_and(delivers);
    // The run's files are either in a work area or in folders, and the new route would look for them in the other place.
    let are_files_elsewhere =
        route.has_work_area() != event.route.has_work_area() && state.runs.files.contains(&event.id);
    if are_files_elsewhere || !steps.iter().take(at).enumerate().all(is_kept) || (has_begun_to_deliver && !is_same_step)
    {
        let has_delivered = |(index, step): (usize, &Step)| {
            let has_moved = crate::legacy::has_gate(state) && moves_to_other_account(step, &event.account);
            (delivers(step) || has_moved) && !state.runs.is_excluded(event, index)
        };
        if let Some(step) =
            steps.iter().enumerate().take(at + usize::from(has_begun_to_deliver)).position(has_delivered)
        {
            return Err(WouldDeliverAgain { event: event.id, number: step as u64 + 1 }.into());
        }
        revive_event(state, event, 0, Some(&route));
        return Ok(());
    }
    let corrected = current.filter(|_| former != current);
    let first_number = corrected.map(|step| number_after_delivery(state, event, progress, step)).transpose()?.flatten();
    crate::gate::ServedFolders::before_correction(state, event, current).record(state, event);
    transfers::note_replaced_steps(state, event, route.steps.get(at..).unwrap_or_default());
    crate::reconciliation::note_corrected_step(state, event, current);
    end_failure_branch(state, event.id, event.next_step);
    if former != current && state.runs.rows.contains(&event.id) {
        // A different name pattern uses a different counter.
        let done = if is_same_step { progress.done } else { 0 };
        state.runs.set_progress(event.id, StepProgress { step: progress.step, done, is_in_doubt: false, first_number });
    }
    note_corrected_failure_steps(state, event, &route);
    crate::recovery::doubt_other_steps(state, event, &route);
    state.queue.set_event_state(event.id, |row| row.set_route(&route));
    find_unfinished_sends(state, event.id);
    crate::reconciliation::note_plan(state, event.id, progress.step, crate::reconciliation::Occasion::NewRoute);
    revive_event(state, event, progress.step, None);
    Ok(())
}

/// Refuses steps that would send a file again to a destination that its run has served. The gate holds a guarded file instead.
pub(super) fn check_other_steps(state: &State, event: &EventRecord, steps: &[Step]) -> Result<(), Rejection> {
    let own = event.file().filter(|file| event.delivery().is_none() && !state.gate.is_guarded(file.transfer));
    let row = own.and_then(|file| state.transfer(file.transfer)).filter(|_| state.parameters.asks_when_in_doubt());
    let mut served = row.map(recorded_deliveries).unwrap_or_default();
    served.retain(|one| one.is_certain && one.event >= event.id);

    // A route may deliver to one destination in several steps.
    let destinations_of = |step: &Step| Addressee::all_of(state, &event.account, step);
    let open = state.runs.open_step(event);
    let has_begun = event.route.steps.get(open as usize).is_some_and(Step::has_several_destinations)
        || state.runs.deliveries(event.id, open).delivered().next().is_some();
    let (finished, ahead) =
        event.route.steps.split_at(event.route.steps.len().min(open as usize + usize::from(has_begun)));
    let owed: Vec<_> = passing_steps(ahead).flat_map(destinations_of).collect();
    let is_harmless = |step: &Step| matches!(step, Step::Command { .. }) && step.is_idempotent();
    let repeated = passing_steps(steps).filter(|step| !is_harmless(step)).find_map(|step| {
        destinations_of(step).into_iter().find(|to| {
            !matches!(to, Addressee::Undecided | Addressee::Mailbox)
                && served.iter().any(|one| one.destination == *to)
                && (!owed.contains(to) || finished.iter().any(|former| is_same_work(former, step, false)))
        })
    });
    let Some(to) = repeated else { return Ok(()) };
    Err(AlreadyDelivered { event: event.id, destination: to.name().unwrap_or("a link").to_owned() }.into())
}

/// Whether a retry with the current route would run the steps of `saved`, which is a route of this state.
pub fn is_current_route_of(state: &State, event: &EventRecord, saved: &Arc<Route>) -> bool {
    let event = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let current = match (&event.kind, event.file()) {
        (EventKind::Scheduled { .. }, _) | (_, None) => current_route(state, event).ok(),
        // Leaves out the scan that holding the file would add.
        (_, Some(file)) => arrival_now(state, &event.account, file.transfer)
            .and_then(|file| state.route_for(&event.account, &file, None)),
    };
    current.is_some_and(|current| Arc::ptr_eq(&current, saved))
}

/// The transfer's file, with its current properties.
fn arrival_now<'a>(state: &'a State, account: &AccountName, transfer: TransferId) -> Option<RouteInput<'a>> {
    let row = state.transfers.get(&transfer)?;
    let properties = state.file(account, &row.path).map_or(&None, |file| &file.properties);
    Some(RouteInput { properties, ..row.route_input() })
}

pub(super) fn current_route(state: &State, event: &EventRecord) -> Result<Arc<Route>, Rejection> {
    let account = &event.account;
    let route = match (&event.kind, event.file()) {
        _ if event.is_answer() => crate::outcomes::current_answer_route(state, event),
        (EventKind::Scheduled { kind, .. }, _) => {
            state.schedule(&(account.clone(), kind.clone())).map(|(_, route)| Arc::clone(route))
        }
        (kind, None) => state.routes.kind_route(account, kind.name()).cloned(),
        (_, Some(file)) => {
            let transfer = file.transfer;
            let arrival = arrival_now(state, account, transfer).ok_or(NoSuchTransfer { transfer })?;
            // The account's hold-until-scanned option added a scan before the route's steps. That step stays even if the scan has
            // since released the file.
            let was_scanned_first = event.route.steps.first().and_then(Step::scanner).is_some();
            let scanner = state
                .contents
                .held()
                .get(&file.blob)
                .or(partners::scanner_of(state, account).filter(|_| was_scanned_first));
            state.route_for(account, &arrival, scanner)
        }
    };
    route.ok_or(Rejection::Runs(NoCurrentRoute { event: event.id }))
}
