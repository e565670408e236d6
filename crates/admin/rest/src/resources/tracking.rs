//! `tracking`: the tracking feed, read by position or streamed. Positions are the same on every node.

use std::sync::Arc;
use std::time::Duration;

use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::{FeedPage, FeedQuery};
use flotilla_model::{State, recovery};
use flotilla_tracking::{Feed, FeedError, FeedView, Lineage};
use serde_json::Value;

use super::page_size;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::Read;
use crate::server::event_stream::{EventSource, MEDIA_TYPE, OpenStream, last_event_id};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The pause of a stream before it tries an unreadable segment again.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/tracking", page)
        .named("readTracking", "Transfer changes, activity and audit rows after a position")
        .refuses(&[Code::Unavailable]);
    routes
        .get("/tracking/stream", follow)
        .named("followTracking", "Streams the tracking feed as server-sent events")
        .explained(
            "The data of each event is a CloudEvent, and its id is the position. The stream ends after five minutes.",
        )
        .takes_header("Last-Event-ID", "The last position received, instead of `after`")
        .answers_stream(MEDIA_TYPE, "Events, until the stream ends")
        .refuses(&[Code::TooManyRequests]);
}

/// The events, each with its position. A gap event has the position of the last entry in the gap. Without `after`, the events begin with
/// the oldest entry in the state.
async fn events(
    admin: &Admin,
    state: &Arc<State>,
    after: Option<u64>,
    limit: usize,
) -> Result<Vec<(u64, Value)>, FeedError> {
    let feed = FeedView::new(Arc::clone(state), admin.parts().history.segment_store());
    let batch = feed.after(after.unwrap_or_else(|| feed.before_state()), limit).await?;
    let cluster = format!("{:032x}", recovery::lineage(state));
    let lineage = Lineage::new(&cluster, state);
    Ok(batch.items().iter().take(limit).map(|item| (item.position(), item.event(&lineage, state.clock_ms()))).collect())
}

async fn page(admin: web::Data<Admin>, _: Read, query: web::Query<FeedQuery>) -> Result<web::Json<FeedPage>, ApiError> {
    let state = admin.view().state;
    let unreadable = |error: FeedError| {
        ApiError::new(Code::Unavailable, error.to_string()).remedy("repeat the request later, with the same position")
    };
    let events = events(&admin, &state, query.after, page_size(query.limit)?).await.map_err(unreadable)?;
    let (positions, events): (Vec<u64>, _) = events.into_iter().unzip();
    let position = positions.last().copied().or(query.after).unwrap_or(0);
    Ok(web::Json(FeedPage { events, position, last_position: state.tracking.feed_position() }))
}

struct FeedSource {
    after: Option<u64>,
    limit: usize,
}

impl EventSource for FeedSource {
    async fn next(&mut self, stream: &OpenStream) -> Option<String> {
        loop {
            let state = stream.admin.view().state;
            if stream.must_end(&state) {
                return None;
            }
            let events = match events(&stream.admin, &state, self.after, self.limit).await {
                Ok(events) => events,
                Err(error) => {
                    tokio::time::sleep(RETRY_PAUSE).await;
                    return Some(format!(": {}\n\n", error.to_string().replace(char::is_control, " ")));
                }
            };
            if let Some((last, _)) = events.last() {
                self.after = Some(*last);
                return Some(
                    events.iter().map(|(position, event)| format!("id: {position}\ndata: {event}\n\n")).collect(),
                );
            }
            if let Some(comment) = stream.sign_of_life() {
                return Some(comment);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

async fn follow(
    admin: web::Data<Admin>,
    request: HttpRequest,
    Read(caller): Read,
    query: web::Query<FeedQuery>,
) -> Result<HttpResponse, ApiError> {
    let full = || {
        ApiError::new(Code::TooManyRequests, "too many clients have streams open on this node")
            .remedy("use another node")
    };
    let limit = page_size(query.limit)?;
    let stream = OpenStream::open(&admin, caller).ok_or_else(full)?;
    let seen = last_event_id(&request).and_then(|id| id.parse().ok());
    Ok(stream.respond(FeedSource { after: seen.or(query.after), limit }))
}
