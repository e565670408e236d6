//! Operator actions on a run that has started deliveries, and on one such delivery. An action on the run also applies to its deliveries.

use super::current_route::current_route;
use super::delivery_events::route_of_delivery;
use super::ends::finish_event;
use super::operations::revive_event;
use super::run::StepProgress;
use crate::interned::Shared;
use crate::outcome::Rejection;
use crate::queue::{DeliveryOrigin, EventAction, EventEnd, EventHeader, EventKind, EventRecord, EventState};
use crate::routes::Step;
use crate::state::State;
use crate::{NoCurrentRoute, WouldDeliverAgain, WrongEventState, gate, partners};

fn refusal(event: &EventRecord, state: String) -> Rejection {
    WrongEventState { event: event.id, state }.into()
}

fn is_idle(event: &EventRecord) -> bool {
    matches!(event.state, EventState::Dead { .. } | EventState::Waiting { .. })
}

/// Returns whether the action is complete. Otherwise the usual rules apply to the event, which may have changed.
pub(crate) fn act_on_deliveries(
    state: &mut State,
    event: &EventRecord,
    action: &EventAction,
) -> Result<bool, Rejection> {
    match (event.delivery(), action) {
        (Some(DeliveryOrigin { run: Some(run), .. }), EventAction::Retry { steps: Some(_) }) => {
            Err(refusal(event, format!("one delivery of event {run}: give the steps to that event")))
        }
        (Some(_), EventAction::Retry { steps: Some(_) }) => {
            Err(refusal(event, "a resend: retry it as it is, or discard it".to_owned()))
        }
        (Some(origin), EventAction::RetryWithCurrentRoute) if is_idle(event) => {
            let header = current_header(state, event, origin)?;
            retry_as(state, event, header);
            Ok(true)
        }
        // A paid file must not read as given up.
        (Some(origin), EventAction::Cancel | EventAction::Discard) if gate::lacks_only_report(state, event) => {
            if can_complete(state, event) {
                complete(state, event);
                return Ok(true);
            }
            let to = &origin.destination;
            let words = if matches!(event.state, EventState::Dead { .. }) {
                format!("dead, but has already delivered to {to}: retry it, which sends nothing again")
            } else {
                format!("about to end, and has already delivered to {to}")
            };
            Err(refusal(event, words))
        }
        (None, _) if state.runs.current_branches(event).is_some() => act_on_run(state, event, action),
        (None, EventAction::Cancel | EventAction::Discard)
            if is_idle(event) && gate::has_finished_last_send(state, event) =>
        {
            complete(state, event);
            Ok(true)
        }
        _ => Ok(false),
    }
}

fn complete(state: &mut State, event: &EventRecord) {
    revive_event(state, event, event.next_step, None);
    finish_event(state, event.id, EventEnd::Completed, None);
}

/// Whether a discard ends an arrived delivery as completed, because a retry may fail again. A discard must start no further delivery.
fn can_complete(state: &State, event: &EventRecord) -> bool {
    let run = event.delivery().and_then(|origin| state.queue.events().get(&origin.run?));
    let delivers_later = run.is_some_and(|run| {
        let later = run.route.steps.iter().skip(event.delivery_step() as usize + 1);
        later.take_while(|step| **step != Step::OnFailure).any(Step::passes_file_on)
    });
    matches!(event.state, EventState::Dead { .. }) && !event.has_lost_report() && !delivers_later
}

fn act_on_run(state: &mut State, run: &EventRecord, action: &EventAction) -> Result<bool, Rejection> {
    let ids = state.runs.awaited_deliveries(run);
    let deliveries: Vec<_> = ids.iter().filter_map(|id| state.queue.events().get(id)).cloned().collect();
    let is_blocked = matches!(run.state, EventState::Blocked { .. });
    let is_active = matches!(run.state, EventState::Ready { .. } | EventState::Leased(_));
    match action {
        EventAction::Retry { steps: None } | EventAction::RetryWithCurrentRoute if is_blocked => {
            let mut retries = Vec::new();
            for event in deliveries.iter().filter(|event| is_idle(event)) {
                let origin = event.delivery().filter(|_| *action == EventAction::RetryWithCurrentRoute);
                retries.push((event, origin.map(|origin| current_header(state, event, origin)).transpose()?));
            }
            let has_retried = !retries.is_empty();
            for (event, header) in retries {
                retry_as(state, event, header.unwrap_or_else(|| EventHeader::clone(&event.header)));
            }
            Ok(has_retried)
        }
        EventAction::RetryWithCurrentRoute if is_idle(run) => {
            let step = state.runs.current_branches(run).map_or(0, |branches| branches.step);
            Err(WouldDeliverAgain { event: run.id, number: u64::from(step) + 1 }.into())
        }
        EventAction::Retry { steps: Some(_) } | EventAction::Discard if is_blocked || is_idle(run) => {
            give_up(state, run, &deliveries, EventEnd::Discarded).map(|()| false)
        }
        EventAction::Cancel if is_blocked || is_idle(run) || (is_active && run.doubtful_step().is_none()) => {
            give_up(state, run, &deliveries, EventEnd::Cancelled).map(|()| false)
        }
        _ => Ok(false),
    }
}

/// Ends all deliveries of a run or none, and leaves the run in a state that every action accepts.
fn give_up(state: &mut State, run: &EventRecord, deliveries: &[EventRecord], end: EventEnd) -> Result<(), Rejection> {
    for event in deliveries {
        let is_active = matches!(event.state, EventState::Ready { .. } | EventState::Leased(_));
        let condition = if state.runs.hold(event.id).is_some() {
            EventState::HELD
        } else if !(is_idle(event) || (is_active && end == EventEnd::Cancelled)) {
            event.state.name()
        } else if state.runs.is_delivery_in_doubt(event) {
            "in the middle of a delivery"
        } else {
            continue;
        };
        return Err(refusal(run, format!("waiting for event {}, which is {condition}", event.id)));
    }
    state.runs.set_branches(run.id, None);
    for event in deliveries {
        let reason = match (&event.state, end) {
            (EventState::Dead { reason, .. }, EventEnd::Discarded) => format!("discarded: {reason}"),
            (_, EventEnd::Discarded) => "discarded".to_owned(),
            _ => "cancelled".to_owned(),
        };
        state.header.totals.leases_lost += u64::from(matches!(event.state, EventState::Leased(_)));
        super::record_spare_reports(state, event);
        if gate::lacks_only_report(state, event) {
            finish_event(state, event.id, EventEnd::Completed, None);
        } else {
            finish_event(state, event.id, end, Some(&reason));
        }
    }
    if matches!(run.state, EventState::Blocked { .. }) {
        let not_before_ms = state.header.clock_ms;
        state.queue.set_event_state(run.id, |event| event.state = EventState::Waiting { not_before_ms });
    }
    Ok(())
}

/// The header of a delivery whose step comes from the current version of its run's route.
fn current_header(state: &State, event: &EventRecord, origin: &DeliveryOrigin) -> Result<EventHeader, Rejection> {
    partners::check_same_account(state, &event.account, event.created_ms)?;
    if state.runs.is_delivery_in_doubt(event) {
        return Err(refusal(event, "in the middle of a delivery".to_owned()));
    }
    let run = origin.run.and_then(|run| state.queue.events().get(&run)).ok_or(NoCurrentRoute { event: event.id })?;
    let branches = state.runs.current_branches(run).ok_or(NoCurrentRoute { event: event.id })?;
    let index = branches.step as usize;
    let route = current_route(state, run)?;
    let is_kept = |(former, current): (&Step, &Step)| former.kind() == current.kind();
    let shapes_files = |step: &Step| {
        matches!(
            step.kind(),
            "encrypt" | "decrypt" | "sign" | "compress" | "decompress" | "convert" | "command" | "answer"
        )
    };
    let mut earlier = run.route.steps[..index].iter().zip(&route.steps);
    if state.formats().has(crate::Feature::BalancedDays)
        && let Some(changed) = earlier.position(|(former, current)| shapes_files(former) && former != current)
    {
        return Err(crate::OutdatedResults { run: run.id, number: changed as u64 + 1 }.into());
    }
    let step = route.steps.get(index).filter(|_| run.route.steps[..index].iter().zip(&route.steps).all(is_kept));
    let all = step.map(Step::destinations).unwrap_or_default().into_iter();
    let all: Vec<_> = all.map(|(one, step)| (one.for_partner(state, &event.account), step)).collect();
    // A destination that the step did not have before may have taken this one's place.
    let position = branches.started.iter().position(|branch| branch.event == event.id);
    let is_new = |(one, _): &&(_, Step)| branches.started.iter().all(|branch| branch.destination != *one);
    let has_begun = state.runs.deliveries(event.id, branches.step).delivered().next().is_some();
    let successor = || all.get(position?).filter(is_new).filter(|_| !has_begun);
    let Some((destination, step)) = all.iter().find(|(one, _)| *one == origin.destination).or_else(successor) else {
        let number = index + 1;
        let text =
            format!("a delivery to {}, which step {number} of the current route does not have", origin.destination);
        return Err(refusal(event, text));
    };
    // Only the refusal matters here, because `retry_as` keeps the numbers of an unchanged name.
    super::current_route::number_after_delivery(state, event, state.runs.step_progress(event.id, branches.step), step)?;
    let mut current = route_of_delivery(&run.route, branches.step, step.clone());
    std::sync::Arc::make_mut(&mut current).version = route.version;
    let kind = EventKind::Delivery(Box::new(DeliveryOrigin { destination: destination.clone(), ..origin.clone() }));
    Ok(EventHeader { kind, route: current, ..EventHeader::clone(&event.header) })
}

fn retry_as(state: &mut State, event: &EventRecord, header: EventHeader) {
    if let (EventKind::Delivery(origin), Some(run)) = (&header.kind, state.queue.events().get(&event.run_id()))
        && let Some(mut branches) = state.runs.current_branches(run).cloned()
    {
        let own = branches.started.iter_mut().filter(|branch| branch.event == event.id);
        own.for_each(|branch| branch.destination = origin.destination.clone());
        state.runs.set_branches(event.run_id(), Some(branches));
    }
    let name_of = |steps: &[Step]| match steps.last() {
        Some(Step::Action { settings, .. }) => {
            serde_json::from_str::<serde_json::Value>(settings).ok().and_then(|all| all.get("name").cloned())
        }
        _ => None,
    };
    // A different name pattern uses a different counter.
    if name_of(&header.route.steps) != name_of(&event.route.steps) {
        let progress = state.runs.step_progress(event.id, event.next_step);
        state.runs.set_progress(event.id, StepProgress { first_number: None, ..progress });
    }
    state.queue.set_event_state(event.id, |row| row.header = Shared::new(header));
    revive_event(state, event, event.next_step, None);
}
