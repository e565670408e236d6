//! Looks up or cancels one event of the account.

use actix_web::HttpResponse;
use actix_web::http::header;
use flotilla_model::{
    AccountName, Command, EventAction, EventEnd, EventId, EventKind, EventRecord, EventState, Outcome,
};
use flotilla_model::{ChangeEvents, DataKeySource, NoSuchEvent};
use flotilla_model::{JournalEntry, Rejection, State};
use serde::Serialize;
use serde_json::value::RawValue;

use super::authenticate;
use crate::context::{Context, now_ms};
use crate::events::frames::raw;
use crate::request::head::RequestHead;
use crate::request::time::rfc3339;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{Repeat, commit};

#[derive(Serialize)]
struct View<'a> {
    id: EventId,
    kind: &'a str,
    /// The event's state in the queue, or its final outcome.
    state: &'a str,
    published_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    ended_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    priority: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ordering_key: Option<&'a str>,
    /// The earliest time at which a worker may claim the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_before: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires: Option<String>,
    data: &'a RawValue,
}

pub(crate) async fn get(context: &Context, head: RequestHead<'_>, id: EventId) -> Result<HttpResponse, Problem> {
    let account = authenticate(context, head).await?.account;
    let mut state = context.state();
    // The event may have just been published through another node.
    if !is_known(&state, &account, id) {
        state = context.latest_or_refuse().await?;
    }
    let body = view(&state, context.files.keyring(), &account, id)?.ok_or_else(|| missing(id))?;
    let mut response = HttpResponse::Ok();
    response.insert_header((header::CACHE_CONTROL, "private, no-store"));
    Ok(response.content_type("application/json").body(body))
}

fn is_known(state: &State, account: &AccountName, id: EventId) -> bool {
    queued(state, account, id).is_some() || ended(state, account, id).is_some()
}

fn view(
    state: &State,
    keys: &dyn DataKeySource,
    account: &AccountName,
    id: EventId,
) -> Result<Option<Vec<u8>>, Problem> {
    let queued = queued(state, account, id);
    let ended = ended(state, account, id);
    let data = queued.and_then(EventRecord::data).or_else(|| ended.map(|entry| &entry.data));
    // In a long queue the data may be in a file, which is usually in the page cache.
    let data = data.map(|data| data.open(keys)).transpose()?.unwrap_or_default();
    let view = match (queued, ended) {
        (Some(event), _) => of_queued(event, raw(&data)),
        (None, Some(entry)) => of_ended(entry, raw(&data)),
        (None, None) => return Ok(None),
    };
    // The data was parsed from JSON, so serialising it cannot fail.
    Ok(serde_json::to_vec(&view).ok())
}

/// Finds an application's event. File events are reported in the transfer log instead.
fn queued<'a>(state: &'a State, account: &AccountName, id: EventId) -> Option<&'a EventRecord> {
    let account = state.partners.accounts().get(account)?;
    let is_own = |event: &&EventRecord| event.account == account.name && account.has_published(event.created_ms);
    state.queue.events().get(&id).filter(is_own).filter(|event| matches!(event.kind, EventKind::Own(_)))
}

fn ended<'a>(state: &'a State, account: &AccountName, id: EventId) -> Option<&'a JournalEntry> {
    let account = state.partners.accounts().get(account)?;
    let is_own = |entry: &&JournalEntry| entry.account == account.name && account.has_published(entry.published_ms);
    state.queue.journal().get(id).filter(is_own)
}

fn of_queued<'a>(event: &'a EventRecord, data: &'a RawValue) -> View<'a> {
    let not_before_ms = match event.state {
        EventState::Waiting { not_before_ms } | EventState::Blocked { not_before_ms, .. } => Some(not_before_ms),
        _ => None,
    };
    View {
        id: event.id,
        kind: event.kind.name(),
        state: event.state.name(),
        published_at: rfc3339(event.created_ms),
        ended_at: None,
        priority: Some(event.priority.value()),
        ordering_key: event.ordering_key().map(flotilla_model::EventKey::as_str),
        not_before: not_before_ms.filter(|time_ms| *time_ms > 0).map(rfc3339),
        expires: event.expires_ms().map(rfc3339),
        data,
    }
}

fn of_ended<'a>(entry: &'a JournalEntry, data: &'a RawValue) -> View<'a> {
    View {
        id: entry.id,
        kind: entry.kind.as_str(),
        state: entry.ended.map_or("ended", |(end, _)| end_name(end)),
        published_at: rfc3339(entry.published_ms),
        ended_at: entry.ended.map(|(_, ended_ms)| rfc3339(ended_ms)),
        priority: None,
        ordering_key: None,
        not_before: None,
        expires: None,
        data,
    }
}

fn end_name(end: EventEnd) -> &'static str {
    match end {
        EventEnd::Completed => "completed",
        EventEnd::Discarded => "discarded",
        EventEnd::Expired => "expired",
        EventEnd::Cancelled => "cancelled",
    }
}

fn missing(id: EventId) -> Problem {
    Problem::new(
        &codes::NO_SUCH_EVENT,
        format!("the account has no event {id}, or the event is no longer in the journal"),
    )
}

/// Cancels an event that has not finished.
pub(crate) async fn cancel(context: &Context, head: RequestHead<'_>, id: EventId) -> Result<HttpResponse, Problem> {
    let account = authenticate(context, head).await?.account;
    let mut state = context.state();
    if queued(&state, &account, id).is_none() {
        state = context.latest_or_refuse().await?;
    }
    if queued(&state, &account, id).is_none() {
        return has_ended(&state, &account, id);
    }
    let command = Command::Queue(ChangeEvents { events: vec![id], action: EventAction::Cancel, now_ms: now_ms() });
    // Safe to repeat: ids are never reused, so a second cancellation finds nothing.
    match commit(context, command, Repeat::Harmless).await? {
        Outcome::EventsChanged { refused, .. } => match refused.into_iter().next() {
            None => Ok(HttpResponse::NoContent().finish()),
            // The event finished in the meantime, perhaps because of this same command, if its response was lost.
            Some((_, Rejection::Queue(NoSuchEvent { .. }))) => has_ended(&context.state(), &account, id),
            Some((_, rejection)) => Err(Problem::new(&codes::EVENT_BUSY, rejection)),
        },
        other => Err(Problem::new(&codes::INTERNAL, format!("unexpected outcome: {other:.100?}"))),
    }
}

fn has_ended(state: &State, account: &AccountName, id: EventId) -> Result<HttpResponse, Problem> {
    let (end, _) = ended(state, account, id).and_then(|entry| entry.ended).ok_or_else(|| missing(id))?;
    match end {
        EventEnd::Cancelled => Ok(HttpResponse::NoContent().finish()),
        _ => Err(Problem::new(&codes::EVENT_ENDED, format!("event {id} is already {}", end_name(end)))),
    }
}
