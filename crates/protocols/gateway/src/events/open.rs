//! Opens a stream from the request headers. All checks that can be made up front are made here.

use std::sync::Arc;

use actix_web::http::header;
use actix_web::web::{Payload, Query};
use actix_web::{HttpResponse, HttpResponseBuilder};
use flotilla_model::{AccountName, EventId, KindPattern, State};
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use super::authenticate;
use crate::context::Context;
use crate::events::event::EventReader;
use crate::events::follow::Follower;
use crate::events::head::{check_media_type, trace_id};
use crate::events::stream::EventStream;
use crate::events::stream_guard::StreamGuard;
use crate::events::subscription::Subscription;
use crate::observer::newest;
use crate::request::head::{RequestHead, text};
use crate::server::LongLived;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;
use flotilla_file_space::error_mapping::RETRY_AFTER_S;
use flotilla_file_space::slots::{Slot, Slots};

const LINES: &str = "application/x-ndjson";
const LAST_EVENT_ID: &str = "last-event-id";

/// The prefix of file event kinds. File events are in the transfer log, not in the journal.
const OF_FILES: &str = "file.";

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct FollowQuery {
    after: Option<u64>,
    kind: Option<String>,
}

pub(crate) async fn publisher(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let account = caller.account.clone();
    let state = context.state();
    check_media_type(head, LINES)?;
    let slot = enter(context, &state, &context.publishers, &account)?;
    let guard = StreamGuard::new(context, &state, caller);
    let reader = EventReader::new(trace_id(head));
    let stream = EventStream::new(Arc::clone(context), account, guard, slot, reader, payload);
    let mut response = HttpResponse::Ok();
    response.content_type(LINES);
    Ok(long_lived(response).streaming(stream.answers()))
}

pub(crate) async fn follower(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    client_left: CancellationToken,
) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let account = caller.account.clone();
    let state = context.state();
    let query = match Query::<FollowQuery>::from_query(head.uri.query().unwrap_or_default()) {
        Ok(query) => query.into_inner(),
        Err(error) => return Err(Problem::new(&codes::BAD_QUERY, error).field("query")),
    };
    let kind = query.kind.as_deref().map(kind_pattern).transpose()?;
    let after = position(context, head, query.after).await?;
    let slot = enter(context, &state, &context.followers, &account)?;
    let guard = StreamGuard::new(context, &state, caller);
    let follower = Follower::new(Arc::clone(context), Subscription { account, kind, after }, guard, slot, client_left);
    let mut response = HttpResponse::Ok();
    response.content_type("text/event-stream");
    Ok(long_lived(response).streaming(follower.frames()))
}

fn long_lived(mut response: HttpResponseBuilder) -> HttpResponseBuilder {
    response.insert_header((header::CACHE_CONTROL, "no-store"));
    // Asks proxies not to buffer the response.
    response.insert_header(("x-accel-buffering", "no"));
    response.extensions_mut().insert(LongLived);
    response
}

fn enter(context: &Context, state: &State, slots: &Slots, account: &AccountName) -> Result<Slot, Problem> {
    let limit = context.parameters(state).gateway_event_streams_max();
    slots.enter(account, limit).ok_or_else(|| {
        let detail = format!("this node allows {limit} open streams of this kind, and half as many per account");
        Problem::new(&codes::STREAMS_FULL, detail).retry_after_s(RETRY_AFTER_S)
    })
}

fn kind_pattern(text: &str) -> Result<KindPattern, Problem> {
    let refused = |detail: String| Problem::new(&codes::BAD_QUERY, detail).field("kind");
    if text.starts_with(OF_FILES) {
        return Err(refused("file events cannot be followed here".to_owned()));
    }
    KindPattern::parse(text).map_err(|error| refused(error.to_string()))
}

/// The follower's starting position: after the last event the client saw, after the requested event, or at the end of the journal.
async fn position(context: &Context, head: RequestHead<'_>, after: Option<u64>) -> Result<EventId, Problem> {
    let known = *context.observed.journal.borrow();
    // The header that a client sends on reconnecting takes precedence over the position in its URL.
    let last = text(head.headers, LAST_EVENT_ID)?.filter(|last| !last.is_empty());
    let (position, is_header) = match (last, after) {
        (Some(last), _) => (last.parse().map_err(|_| Problem::header(LAST_EVENT_ID, "not an event id"))?, true),
        (None, Some(after)) => (after, false),
        (None, None) => return Ok(newest(&context.state())),
    };
    if EventId(position) > known
        && let Some(latest) = context.latest().await
        && EventId(position) > newest(&latest)
    {
        // The id is from another cluster, or from before this cluster was rolled back. Waiting for it would skip all earlier events.
        let detail = format!("no event has the id {position} yet: begin with after=0, or without a position");
        let problem = Problem::new(&codes::BAD_QUERY, detail);
        return Err(if is_header { problem.field(LAST_EVENT_ID) } else { problem.field("after") });
    }
    Ok(EventId(position))
}
