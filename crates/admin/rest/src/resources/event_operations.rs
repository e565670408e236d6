//! `events/…/operations`: operator actions on one event or on many.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::web;
use flotilla_api::{
    CHANGED_EVENTS_MAX, Done, EventSelection, EventsChanged, RefusedEvent, Resolution, ResolveManyRequest,
    ResolveRequest, RetryManyRequest,
};
use flotilla_model::reconciliation::may_ask_again;
use flotilla_model::{
    ChangeEvents, Command, EventAction, EventId, Feature, NoSuchEvent, Outcome, Rejection, ResolveAnswer, State, gate,
};
use flotilla_replicated_log::Committed;

use super::holds::{events_to_release, held_beside};
use super::{done, quarantine, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Caller, OperateOf, Scope, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Events);
    let one = [Code::WrongState];
    routes
        .post("/events/operations/retry", retry_many)
        .named("retryEvents", "Retries failed or waiting events now")
        .explained("Events continue from their failed step. With `steps`, they run those steps from the beginning, which requires the role \
            `administrator`. With `current_route`, they use the current version of their route. Each event succeeds or is refused individually.")
        .refuses(&[Code::Forbidden, Code::WrongState]);
    routes
        .post("/events/operations/discard", discard_many)
        .named("discardEvents", "Discards events that have failed, are waiting or have an unknown outcome");
    routes
        .post("/events/operations/cancel", cancel_many)
        .named("cancelEvents", "Cancels events that are no longer needed");
    routes
        .post("/events/operations/resolve", resolve_many)
        .named("resolveEvents", "Resolves steps whose outcome is unknown")
        .explained(
            "`do-it-again` is refused for an event with a guarded file, which needs the operation for a single event.",
        );
    routes
        .post("/events/{id}/operations/retry", retry)
        .named("retryEvent", "Retries a failed or waiting event now, from its failed step")
        .refuses(&one);
    routes
        .post("/events/{id}/operations/discard", discard)
        .named("discardEvent", "Discards an event that has failed, is waiting or has an unknown outcome")
        .refuses(&one);
    routes
        .post("/events/{id}/operations/cancel", cancel)
        .named("cancelEvent", "Cancels an event that is no longer needed, unless its step may have had an effect")
        .refuses(&one);
    routes
        .post("/events/{id}/operations/resolve", resolve)
        .named("resolveEvent", "Resolves a step whose outcome is unknown")
        .refuses(&one);
}

pub(super) type OneDone = Result<web::Json<Done>, ApiError>;
pub(super) type ManyDone = Result<web::Json<EventsChanged>, ApiError>;

pub async fn retry(admin: web::Data<Admin>, OperateOf(caller, scope): OperateOf, id: web::Path<u64>) -> OneDone {
    change_one(&admin, (&caller, &scope), EventId(*id), EventAction::Retry { steps: None }).await
}

async fn discard(admin: web::Data<Admin>, OperateOf(caller, scope): OperateOf, id: web::Path<u64>) -> OneDone {
    change_one(&admin, (&caller, &scope), EventId(*id), EventAction::Discard).await
}

/// Retries or discards the failure that a page has shown.
pub async fn decide_failure(
    admin: &Admin,
    OperateOf(caller, scope): OperateOf,
    id: EventId,
    action: EventAction,
) -> OneDone {
    change_one(admin, (&caller, &scope), id, action).await
}

pub async fn cancel(admin: web::Data<Admin>, OperateOf(caller, scope): OperateOf, id: web::Path<u64>) -> OneDone {
    change_one(&admin, (&caller, &scope), EventId(*id), EventAction::Cancel).await
}

pub async fn resolve(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    id: web::Path<u64>,
    Body(request): Body<ResolveRequest>,
) -> OneDone {
    let action = answer(request.answer, request.attempt.map(|attempt| vec![attempt]));
    change_one(&admin, (&caller, &scope), EventId(*id), action).await
}

pub async fn retry_many(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    Body(request): Body<RetryManyRequest>,
) -> ManyDone {
    if request.current_route {
        if request.steps.is_some() {
            return Err(ApiError::invalid("current_route", "a retry uses either the current route or the given steps")
                .remedy("omit one of them"));
        }
        return change_many(&admin, (&caller, &scope), request.ids, EventAction::RetryWithCurrentRoute).await;
    }
    let steps = match request.steps {
        Some(given) => {
            // Steps call other systems on the cluster's behalf, so this requires the same role as setting routes.
            caller.require_administrator()?;
            if given.is_empty() {
                return Err(ApiError::invalid("steps", "a route needs at least one step")
                    .remedy("omit steps to retry from the failed step, or discard the events"));
            }
            let steps = steps::read_all(given, &[], &admin.parts().secrets)?;
            super::route_hazards::check_unsaved(&admin.fresh_view().await?.state, &steps)?;
            Some(steps)
        }
        None => None,
    };
    change_many(&admin, (&caller, &scope), request.ids, EventAction::Retry { steps }).await
}

pub async fn discard_many(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    Body(request): Body<EventSelection>,
) -> ManyDone {
    end_many(&admin, (&caller, &scope), request.ids, EventAction::Discard).await
}

pub async fn cancel_many(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    Body(request): Body<EventSelection>,
) -> ManyDone {
    end_many(&admin, (&caller, &scope), request.ids, EventAction::Cancel).await
}

pub async fn resolve_many(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    Body(request): Body<ResolveManyRequest>,
) -> ManyDone {
    if request.attempts.as_ref().is_some_and(|attempts| attempts.len() != request.ids.len()) {
        return Err(ApiError::invalid("attempts", "each event needs exactly one attempt"));
    }
    let mut excluded = Exclusions::new();
    if request.answer == Resolution::DoItAgain {
        // The log would take a list of one event for a consent.
        let state = admin.fresh_view().await?.state;
        let events = request.ids.iter().take(CHANGED_EVENTS_MAX).filter_map(|id| state.queue.events().get(id));
        for id in events.filter(|event| gate::has_guarded_file(&state, event)).map(|event| event.id) {
            let detail = format!("event {id} has a guarded file, which only an answer for this one event sends again");
            excluded.insert(id, detail);
        }
    }
    let action = answer(request.answer, request.attempts);
    change_many_except(&admin, (&caller, &scope), request.ids, action, &excluded).await
}

fn answer(resolution: Resolution, attempts: Option<Vec<u32>>) -> EventAction {
    let answer = match resolution {
        Resolution::Happened => ResolveAnswer::Happened,
        Resolution::DoItAgain => ResolveAnswer::DoItAgain,
    };
    attempts.map_or(EventAction::Resolve(answer), |attempts| EventAction::ResolveAttempts { answer, attempts })
}

/// Refuses an answer that is about another attempt, or may be.
fn check_answer(state: &State, action: &EventAction, position: usize, id: EventId) -> Result<(), ApiError> {
    let Some(event) = state.queue.events().get(&id) else { return Ok(()) };
    let is_protected = || state.parameters.asks_when_in_doubt() || gate::has_guarded_file(state, event);
    if matches!(action, EventAction::Resolve(_)) && is_protected() && may_ask_again(state, event) {
        let detail = format!(
            "this answer may be meant for an earlier unknown outcome of event {id}: read 'flotilla queue show {id}', \
             ask the receiver, and answer with its number and --attempt {}",
            event.attempt
        );
        return Err(ApiError::new(Code::WrongState, detail));
    }
    Ok(action.check_attempt(position, event)?)
}

/// Removes the events that may no longer be at the attempt of the answer, and returns their refusals.
fn take_outdated(state: &State, events: &mut Vec<EventId>, action: &EventAction) -> Vec<(EventId, ApiError)> {
    let mut refused = Vec::new();
    for (position, id) in std::mem::take(events).into_iter().enumerate() {
        match check_answer(state, action, position, id) {
            Err(error) => refused.push((id, error)),
            Ok(()) => events.push(id),
        }
    }
    refused
}

pub(super) async fn change_one(admin: &Admin, who: ScopedCaller<'_>, id: EventId, action: EventAction) -> OneDone {
    let released = events_to_release(&admin.view().state, who.1, &[id], &action);
    let (applied, _, mut refused) = change(admin, who, vec![id], action, &Exclusions::new()).await?;
    match refused.pop() {
        Some((_, error)) => Err(error),
        None => Ok(web::Json(Done { still_held: held_beside(&admin.view().state, &released), ..done(&applied).0 })),
    }
}

async fn change_many(admin: &Admin, who: ScopedCaller<'_>, ids: Vec<EventId>, action: EventAction) -> ManyDone {
    change_many_except(admin, who, ids, action, &Exclusions::new()).await
}

async fn end_many(admin: &Admin, who: ScopedCaller<'_>, ids: Vec<EventId>, action: EventAction) -> ManyDone {
    let state = admin.view().state;
    let (visible, _) = split(&state, who.1, ids.iter().copied().take(CHANGED_EVENTS_MAX).collect());
    let mut excluded = Exclusions::new();
    for id in flotilla_model::outcomes::answers_among_work(&state, &visible) {
        let detail = format!("event {id} is an answer that a partner still awaits: to drop it, select only answers");
        excluded.insert(id, detail);
    }
    change_many_except(admin, who, ids, action, &excluded).await
}

/// The events that are refused before the log sees them, each with the reason.
pub(super) type Exclusions = BTreeMap<EventId, String>;

pub(super) async fn change_many_except(
    admin: &Admin,
    who: ScopedCaller<'_>,
    ids: Vec<EventId>,
    action: EventAction,
    excluded: &Exclusions,
) -> ManyDone {
    if !(1..=CHANGED_EVENTS_MAX).contains(&ids.len()) {
        return Err(ApiError::invalid("ids", format!("a request must list 1 to {CHANGED_EVENTS_MAX} events"))
            .remedy("send the rest in further requests"));
    }
    let before = admin.view().state;
    let scope = who.1;
    let asked: BTreeSet<EventId> = ids.iter().copied().collect();
    let released = events_to_release(&before, scope, &ids, &action);
    let (applied, changed, refused) = change(admin, who, ids, action, excluded).await?;
    let after = admin.view().state;
    let added = after.files.quarantine().changed_since(before.files.quarantine()).into_iter().map(|(_, row)| row);
    let added = added.filter(|row| asked.contains(&row.event) && scope.covers(&row.original.account));
    let quarantined = added.map(|row| quarantine::describe(&after, row)).collect();
    let refused = refused.into_iter().map(|(id, error)| RefusedEvent {
        id,
        code: error.code.name().to_owned(),
        detail: error.detail,
    });
    let still_held = held_beside(&after, &released);
    Ok(web::Json(EventsChanged {
        changed,
        refused: refused.collect(),
        quarantined,
        still_held,
        log_index: applied.index,
    }))
}

/// The caller, and the accounts whose events they may change.
type ScopedCaller<'a> = (&'a Caller, &'a Scope);
type ChangeOutcome = (Committed, u64, Vec<(EventId, ApiError)>);

async fn change(
    admin: &Admin,
    scoped_caller: ScopedCaller<'_>,
    asked: Vec<EventId>,
    mut action: EventAction,
    excluded: &Exclusions,
) -> Result<ChangeOutcome, ApiError> {
    let (caller, scope) = scoped_caller;
    let (mut events, mut others) = split(&admin.view().state, scope, asked.clone());
    others.extend(events.iter().filter_map(|id| Some((*id, ApiError::new(Code::WrongState, excluded.get(id)?)))));
    events.retain(|id| !excluded.contains_key(id));
    super::holds::keep_attempts_of(&mut action, &asked, &events);
    if let EventAction::Resolve(answer) | EventAction::ResolveAttempts { answer, .. } = action {
        let state = admin.fresh_view().await?.state;
        // The log repeats this check once the upgrade is finished. An outdated answer must not become a request for approval.
        others.extend(take_outdated(&state, &mut events, &action));
        action = if state.formats().has(Feature::BalancedDays) {
            let attempts = events.iter().map(|id| state.queue.events().get(id).map_or(0, |event| event.attempt));
            EventAction::ResolveAttempts { answer, attempts: attempts.collect() }
        } else {
            EventAction::Resolve(answer)
        };
    }
    if let Some(plain) = action.unconditional().filter(|_| !admin.view().state.formats().has(Feature::FirstDay)) {
        // Nodes of the previous release cannot check the attempt in the log.
        let state = admin.fresh_view().await?.state;
        others.extend(take_outdated(&state, &mut events, &action));
        action = plain;
    }
    if events.is_empty() {
        // There is nothing to propose to the log.
        let applied = Committed { index: admin.view().index, outcome: Outcome::Done };
        return Ok((applied, 0, others));
    }
    let operation = name(&action);
    let first = events.first().copied();
    let last = events.last().copied();
    let applied = admin.change(caller, Command::Queue(ChangeEvents { events, action, now_ms: now_ms() })).await?;
    let Outcome::EventsChanged { changed, refused } = &applied.outcome else {
        return Err(ApiError::internal("unexpected response from the log"));
    };
    let changed = *changed;
    let refused = refused.clone();
    let first = first.map_or(0, |id| id.0);
    let last = last.map_or(0, |id| id.0);
    tracing::info!(
        operation,
        changed,
        refused = refused.len(),
        first,
        last,
        changed_by = %caller.name,
        log_index = applied.index,
        "events changed"
    );
    let refused = refused
        .into_iter()
        .map(|(id, rejection)| (id, scope.shown(&admin.view().state, ApiError::from(rejection))))
        .chain(others);
    Ok((applied, changed, refused.collect()))
}

/// Splits events into those that the caller may change and those that a delegate cannot see. An event never changes its account, so the
/// result still holds when the log applies the change.
fn split(state: &State, scope: &Scope, events: Vec<EventId>) -> (Vec<EventId>, Vec<(EventId, ApiError)>) {
    if !scope.is_of_delegate() {
        return (events, Vec::new());
    }
    let is_covered = |id: &EventId| state.queue.events().get(id).is_some_and(|row| scope.covers(&row.account));
    let (own, others): (Vec<_>, Vec<_>) = events.into_iter().partition(is_covered);
    let refused = others.into_iter().map(|id| (id, Rejection::Queue(NoSuchEvent { event: id }).into()));
    (own, refused.collect())
}

fn name(action: &EventAction) -> &'static str {
    match action {
        EventAction::Retry { steps: None } | EventAction::RetryFailure { .. } => "retry",
        EventAction::Retry { steps: Some(_) } => "retry with another route",
        EventAction::RetryWithCurrentRoute => "retry with the current route",
        EventAction::Discard | EventAction::DiscardFailure { .. } => "discard",
        EventAction::Cancel => "cancel",
        EventAction::Release(_) => "release",
        EventAction::Reject(_) => "reject",
        EventAction::Resolve(ResolveAnswer::Happened) => "resolve: it happened",
        EventAction::Resolve(ResolveAnswer::DoItAgain) => "resolve: do it again",
        EventAction::ResolveAttempts { answer, .. } => name(&EventAction::Resolve(*answer)),
    }
}
