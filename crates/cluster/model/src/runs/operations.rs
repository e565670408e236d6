//! Operator actions on events and their runs.

use std::sync::Arc;

use super::{act_on_deliveries, finish_event, record_spare_reports, resolve_deliveries, retry_with_current_route};
use crate::author::Author;
use crate::ids::EventId;
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventEnd, EventRecord, EventState};
use crate::routes::{Route, Step};
use crate::state::State;
use crate::tracking::TransferChange;
use crate::transfers::{OwnRunChange, TransferState};
use crate::{
    EventAction, NoSuchEvent, ResolveAnswer, TooManyEvents, WrongEventState, files, gate, holds, legacy, routes,
    transfers,
};

/// The maximum number of events that one command changes.
pub(crate) const MAX_CHANGED: usize = 1024;

/// `by` is the user, if the command has passed the audit log.
pub(crate) fn change_events(
    state: &mut State,
    events: &[EventId],
    action: &EventAction,
    by: Option<Author<'_>>,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if events.len() > MAX_CHANGED {
        return Err(TooManyEvents { limit: MAX_CHANGED as u64 }.into());
    }
    if let EventAction::Retry { steps: Some(steps) } = action {
        routes::check_steps(state, steps)?;
    }
    state.advance_clock(now_ms);
    // Build the route once, so that a thousand events can share it.
    let route = match action {
        EventAction::Retry { steps: Some(steps) } => Some(only_for_these(steps)),
        _ => None,
    };
    let mut changed = 0;
    let mut refused = Vec::new();
    let mut ended_files = 0;
    let is_delivery = |id: &EventId| state.queue.events().get(id).is_some_and(|event| event.delivery().is_some());
    let deliveries: Vec<bool> = events.iter().map(is_delivery).collect();
    let is_release = matches!(action, EventAction::Release(_)) && legacy::has_gate(state);
    let held: Vec<bool> = events.iter().map(|id| is_release && state.runs.hold(*id).is_some()).collect();
    for (position, id) in events.iter().enumerate() {
        // The delivery has ended or was released with an event that came earlier in the list.
        let is_released = held[position] && state.runs.hold(*id).is_none();
        if deliveries[position] && (is_released || !state.queue.events().contains(id)) {
            changed += 1;
            continue;
        }
        let files = state.runs.files().get(id).map_or(0, Vec::len);
        let files = files.max(state.runs.run_notes(*id).map_or(0, |notes| notes.transfers.len()));
        if files > 0 && ended_files >= state.limits.ended_run_files && legacy::has_limits(state) {
            refused.push((*id, Rejection::BacklogFull));
            continue;
        }
        if let Some(Err(rejection)) = state.queue.events().get(id).map(|event| action.check_attempt(position, event)) {
            refused.push((*id, rejection));
            continue;
        }
        if events.len() > 1 && action.answer() == Some(ResolveAnswer::DoItAgain) {
            doubt_guarded_files(state, *id);
        }
        match change_event(state, position, *id, action.unconditional().as_ref().unwrap_or(action), route.as_ref(), by)
        {
            Ok(()) => {
                changed += 1;
                // With transfer notes, every change to a run also updates the transfers of its files.
                ended_files +=
                    if state.runs.files().contains(id) && !legacy::has_full_records(state) { 0 } else { files };
            }
            Err(rejection) => refused.push((*id, rejection)),
        }
    }
    Ok(Outcome::EventsChanged { changed, refused })
}

/// One answer for several events is no consent to a repetition, so the gate holds their guarded files.
fn doubt_guarded_files(state: &mut State, id: EventId) {
    let event = state.queue.events().get(&id).filter(|event| matches!(event.state, EventState::OutcomeUnknown { .. }));
    if let Some(event) = event.filter(|event| gate::has_guarded_file(state, event)).cloned() {
        gate::doubt_flights(state, &event);
    }
}

fn change_event(
    state: &mut State,
    position: usize,
    id: EventId,
    action: &EventAction,
    route: Option<&Arc<Route>>,
    by: Option<Author<'_>>,
) -> Result<(), Rejection> {
    use EventState as S;
    let event = state.queue.events().get(&id).cloned().ok_or(NoSuchEvent { event: id })?;
    match action {
        EventAction::Release(request) => {
            crate::outcomes::check_no_rejection_underway(state, &event)?;
            return holds::release(state, &event, request, position, by);
        }
        EventAction::Reject(_) => {}
        // A restored run stops waiting for its files, and waits for the decision about its hold instead.
        EventAction::Retry { steps: None }
            if event.awaits_late_files() && state.formats().has(crate::Feature::SafeRecovery) => {}
        // No other action may end a hold, not even in the moment before the worker reports it.
        _ if state.runs.hold(id).is_some() => {
            return Err(WrongEventState { event: id, state: S::HELD.to_owned() }.into());
        }
        _ => {}
    }
    route.map_or(Ok(()), |route| super::current_route::check_other_steps(state, &event, &route.steps))?;
    let served = route.map(|_| gate::ServedFolders::before_restart(state, &event)).unwrap_or_default();
    if act_on_deliveries(state, &event, action)? {
        return Ok(());
    }
    // Giving up its deliveries changes the state of a blocked run.
    let event = state.queue.events().get(&id).cloned().ok_or(NoSuchEvent { event: id })?;
    // Only another attempt, or an operator who has been shown the unknown outcome, may end the event.
    let is_told = matches!(event.state, S::OutcomeUnknown { .. });
    if state.runs.is_delivery_in_doubt(&event) && !is_told && *action != (EventAction::Retry { steps: None }) {
        return Err(WrongEventState { event: id, state: "in the middle of a delivery".to_owned() }.into());
    }
    match (action, &event.state) {
        (EventAction::Retry { .. }, S::Dead { .. } | S::Waiting { .. }) => {
            if event.awaits_late_files() && state.formats().has(crate::Feature::SafeRecovery) {
                super::branches::give_up_missing_deliveries(state, &event);
            }
            served.record(state, &event);
            revive_event(state, &event, if route.is_some() { 0 } else { event.next_step }, route);
        }
        (EventAction::RetryWithCurrentRoute, S::Dead { .. } | S::Waiting { .. }) => {
            retry_with_current_route(state, &event)?;
        }
        (EventAction::Discard, S::Dead { reason, .. } | S::OutcomeUnknown { reason, .. }) => {
            finish_event(state, id, EventEnd::Discarded, Some(&format!("discarded: {reason}")));
        }
        (EventAction::Discard, S::Waiting { .. }) => {
            finish_event(state, id, EventEnd::Discarded, Some("discarded"));
        }
        (EventAction::Cancel, S::Ready { .. } | S::Waiting { .. } | S::Blocked { .. } | S::Dead { .. }) => {
            finish_event(state, id, EventEnd::Cancelled, Some("cancelled"));
        }
        // The worker is stopped and its report is rejected. Cancelling is not allowed during a step that may already have had an
        // effect.
        (EventAction::Cancel, S::Leased(_)) if event.doubtful_step().is_none() => {
            state.header.totals.leases_lost += 1;
            record_spare_reports(state, &event);
            finish_event(state, id, EventEnd::Cancelled, Some("cancelled"));
        }
        (
            EventAction::Resolve(answer) | EventAction::ResolveAttempts { answer, .. },
            S::OutcomeUnknown { step, .. },
        ) => {
            let next_step = resolve_deliveries(state, &event, *step, *answer == ResolveAnswer::Happened);
            revive_event(state, &event, next_step, None);
        }
        (EventAction::Reject(request), _) => holds::reject(state, &event, request, position, by)?,
        (_, event_state) => return Err(WrongEventState { event: id, state: event_state.name().to_owned() }.into()),
    }
    Ok(())
}

pub(crate) fn revive_event(state: &mut State, event: &EventRecord, next_step: u32, route: Option<&Arc<Route>>) {
    // A restore of late files also revives the runs that the old site had held.
    if holds::await_decision(state, event.id) {
        return;
    }
    // A row that was kept apart would show the failure for ever.
    let row = event.file().and_then(|file| state.transfer(file.transfer));
    if let Some(id) = row.filter(|row| holds::bars_delivery(state, row)).map(|row| row.id) {
        transfers::return_to_log(state, id);
    }
    crate::outcomes::note_restart(state, event);
    state.runs.set_file_fault(event.id, None);
    gate::forget_places(&mut state.gate, event.id);
    if let Some(route) = route {
        transfers::note_replaced_steps(state, event, &route.steps);
        crate::recovery::doubt_other_steps(state, event, route);
        if state.runs.files().contains(&event.id) {
            files::quarantine_unscanned(state, event);
        }
        gate::note_checks(state, event, state.runs.open_step(event));
        gate::note_readable_copies(state, event);
        crate::links::cancel_unchecked(state, event);
        crate::reconciliation::note_restart(state, event);
        gate::end_run(state, event, EventEnd::Discarded);
        transfers::restart_run(state, event);
    }
    let since_ms = state.header.clock_ms;
    state.queue.set_event_state(event.id, |row| {
        if let Some(route) = route {
            row.set_route(route);
        }
        row.next_step = next_step;
        row.failures = 0;
        row.lost_leases = 0;
        row.set_interruptions(0);
        row.forget_site_wait();
        row.state = EventState::Ready { since_ms };
    });
    if route.is_some() {
        crate::reconciliation::note_own_plan(state, event.id, crate::reconciliation::Occasion::Restart);
    }
    transfers::spread_state(state, event.id, TransferState::InProgress, TransferChange::Resumed, None);
    transfers::note_own_run(state, event, OwnRunChange::Resumed);
}

fn only_for_these(steps: &[Step]) -> Arc<Route> {
    Arc::new(Route { steps: steps.to_vec(), ..Route::default() })
}
