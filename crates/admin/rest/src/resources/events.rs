//! `events`: the contents of the queue.

use actix_web::web;
use flotilla_api::{EventQuery, EventStatistics, EventView, Page, from_ms};
use flotilla_model::{EventEnd, EventId, EventRecord, State};
use jiff::Timestamp;

use super::event_filter;
use super::event_filter::{EventFilter, scan};
use super::{causes, checked_limit, event_operations, event_view, page_size, queue};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Read, ReadOf, Scope};

/// Ids are short, so a page can hold more of them.
const PAGE_IDS_MAX: usize = 10_000;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Events);
    routes.get("/events", list).named("listEvents", "Unfinished events, oldest first");
    routes
        .get("/events/ids", ids)
        .named("listEventIds", "Event ids only")
        .explained("Reflects every change that any node has acknowledged so far.")
        .refuses(&[Code::Unavailable]);
    routes.get("/events/statistics", statistics).named("getEventStatistics", "Queue statistics");
    causes::add(routes);
    event_operations::add(routes);
    super::holds::add(routes);
    routes.get("/events/{id}", show).named("getEvent", "One event in full, with its step results and its data");
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<EventQuery>,
) -> Result<web::Json<Page<EventView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let filter = EventFilter::read(&query, scope)?;
    let state = admin.view().state;
    let mut items = Vec::new();
    let describe = |row: &EventRecord| items.push(filter.scope.shown(&state, event_view::describe(&state, row)));
    let next_cursor = scan(&state, &filter, query.cursor, limit, describe);
    Ok(web::Json(Page { items, next_cursor }))
}

/// Returns a page of matching events, newest first, and the total number of matches, for the console. `cause` keeps only events with a
/// similar reason.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: EventQuery,
    cause: Option<String>,
    mut part: Part,
) -> Result<Found<EventView>, ApiError> {
    let state = admin.view().state;
    let filter = EventFilter::read(&query, scope)?;
    if part.sort.is_empty() {
        "-event".clone_into(&mut part.sort);
    }
    let found = move || {
        let cause = cause.as_deref().map(causes::cause);
        let rows = event_filter::all(&state, &filter)
            .filter(|row| cause.is_none() || causes::cause_of(filter.scope.view(&state), row) == cause);
        let found = select(rows, &part, |row, column| match column {
            "account" => SortKey::Text(row.account.as_str()),
            "state" => SortKey::Text(row.state.name()),
            "since" => SortKey::Number(event_view::state_ms(&row.state)),
            "attempts" => SortKey::Number(row.attempt.into()),
            _ => SortKey::Number(row.id.0),
        });
        found.map(|row| filter.scope.shown(&state, event_view::describe(&state, row)))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// Lists event ids for a bulk change, so that exactly the counted events are changed. The list reflects all earlier changes made through
/// any node.
pub async fn ids(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<EventQuery>,
) -> Result<web::Json<Page<u64>>, ApiError> {
    let limit = checked_limit(query.limit.unwrap_or(PAGE_IDS_MAX), PAGE_IDS_MAX)?;
    let filter = EventFilter::read(&query, scope)?;
    let state = admin.fresh_view().await?.state;
    let mut items = Vec::new();
    let next_cursor = scan(&state, &filter, query.cursor, limit, |row| items.push(row.id.0));
    Ok(web::Json(Page { items, next_cursor }))
}

pub async fn statistics(admin: web::Data<Admin>, _: Read) -> web::Json<EventStatistics> {
    web::Json(queue::statistics(&admin.view().state))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<EventView>, ApiError> {
    let state = admin.view().state;
    let row = state.queue.events().get(&EventId(*id));
    let row = row.filter(|row| scope.covers(&row.account)).ok_or_else(|| not_in_queue(&state, EventId(*id), &scope))?;
    event_view::describe_in_full(&state, &scope, row, &admin.parts().data_keys).map(web::Json)
}

/// The retained record of a finished application event.
pub struct EndedEvent {
    pub kind: String,
    pub account: String,
    pub published_at: Timestamp,
    /// `completed`, `discarded`, `expired` or `cancelled`.
    pub end: &'static str,
    pub ended_at: Timestamp,
}

pub fn ended(admin: &Admin, ReadOf(scope): &ReadOf, id: u64) -> Option<EndedEvent> {
    let state = admin.view().state;
    let entry = state.queue.journal().get(EventId(id)).filter(|entry| scope.covers(&entry.account))?;
    let (end, ended_ms) = entry.ended?;
    Some(EndedEvent {
        kind: entry.kind.as_str().to_owned(),
        account: entry.account.to_string(),
        published_at: from_ms(entry.published_ms),
        end: match end {
            EventEnd::Completed => "completed",
            EventEnd::Discarded => "discarded",
            EventEnd::Expired => "expired",
            EventEnd::Cancelled => "cancelled",
        },
        ended_at: from_ms(ended_ms),
    })
}

/// The error for an event that has finished or never existed. The journal keeps the outcome of application events for a while.
fn not_in_queue(state: &State, id: EventId, scope: &Scope) -> ApiError {
    let entry = state.queue.journal().get(id).filter(|entry| scope.covers(&entry.account));
    match entry.and_then(|entry| entry.ended) {
        Some((end, ended_ms)) => {
            let end = match end {
                EventEnd::Completed => "was completed",
                EventEnd::Discarded => "was discarded",
                EventEnd::Expired => "has expired",
                EventEnd::Cancelled => "was cancelled",
            };
            ApiError::not_found(format!("event {id} {end} at {}", from_ms(ended_ms)))
        }
        None => ApiError::not_found(format!("there is no event {id}"))
            .remedy("a finished file event is recorded in its transfer record"),
    }
}
