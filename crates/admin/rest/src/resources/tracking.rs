//! `tracking`: the tracking feed, read by position or streamed. Positions are the same on every node.

use std::time::Duration;

use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::{FeedPage, FeedQuery};
use flotilla_model::State;
use flotilla_tracking::{Lineage, cloud_event, gap_event};
use serde_json::Value;

use super::page_size;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::Read;
use crate::server::event_stream::{EventSource, MEDIA_TYPE, OpenStream, last_event_id};

const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/tracking", page).named("readTracking", "Transfer changes, activity and audit rows after a position");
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

/// The events, each with its position. A gap event has the position of the last entry in the gap.
fn events(state: &State, after: Option<u64>, limit: usize) -> Vec<(u64, Value)> {
    let (cluster, next) = (format!("{:032x}", state.cluster().id), after.unwrap_or(0).saturating_add(1));
    let lineage = Lineage::new(&cluster, state);
    let first = state.tracking.feed().first().filter(|(first, _)| after.is_some() && **first > next);
    let gap = first
        .map(|(first, entry)| (first - 1, gap_event(lineage.of_position(first - 1), next..=first - 1, entry.at_ms)));
    let entries = state
        .tracking
        .feed()
        .range(next..)
        .map(|(position, entry)| (*position, cloud_event(lineage.of_position(*position), *position, entry)));
    gap.into_iter().chain(entries).take(limit).collect()
}

async fn page(admin: web::Data<Admin>, _: Read, query: web::Query<FeedQuery>) -> Result<web::Json<FeedPage>, ApiError> {
    let state = admin.view().state;
    let (positions, events): (Vec<u64>, _) = events(&state, query.after, page_size(query.limit)?).into_iter().unzip();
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
            let events = events(&state, self.after, self.limit);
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
    let (limit, stream) = (page_size(query.limit)?, OpenStream::open(&admin, caller).ok_or_else(full)?);
    let seen = last_event_id(&request).and_then(|id| id.parse().ok());
    Ok(stream.respond(FeedSource { after: seen.or(query.after), limit }))
}
