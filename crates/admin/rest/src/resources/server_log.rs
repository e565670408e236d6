//! `serverLog`: the latest log lines of all nodes, merged.

use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::{LogLevel, LogLineView, LogSourceView, ServerLog, ServerLogQuery, ServerLogStreamQuery, to_us};
use flotilla_model::NodeId;

use super::page_size;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::Read;
use crate::server::event_stream::{MEDIA_TYPE, OpenStream, STREAMS_MAX, last_event_id};
use crate::server_log::{Cursor, LineFilter, LogSource, Position, page, since};

/// The maximum number of lines per node in one poll of a stream.
const STREAMED_LINES_MAX: usize = 1000;
const CONTAINS_BYTES_MAX: usize = 256;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/serverLog", list)
        .named("listServerLog", "The latest log lines of all nodes, newest first")
        .explained(
            "Each node keeps its latest 10,000 lines in memory, up to 4 MiB, including at most 100 lines per second from routes. A node \
            that does not respond is listed in `nodes` with its `failure`. Lines are ordered by the nodes' own clocks.",
        )
        .refuses(&[Code::NotFound]);
    let operation = routes.get("/serverLog/stream", follow);
    operation
        .named("followServerLog", "Streams the nodes' logs as they are written")
        .explained(
            "Server-sent events. The data of each `line` is a `LogLineView`. A `nodes` event lists the responding nodes as `LogSourceView`s, \
            at the start and whenever they change. The event id is a `position`: send it as `Last-Event-ID` to resume the stream on any node. \
            The stream ends after five minutes, when the credential is no longer valid, or when the node stops; clients then reconnect \
            automatically.",
        )
        .takes_header("Last-Event-ID", "The id of the last event received")
        .answers_stream(MEDIA_TYPE, "Events, until the stream ends")
        .refuses(&[Code::NotFound, Code::TooManyRequests]);
    operation.schema_of::<LogLineView>();
    operation.schema_of::<LogSourceView>();
}

pub async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<ServerLogQuery>,
) -> Result<web::Json<ServerLog>, ApiError> {
    let query = query.into_inner();
    let limit = page_size(query.limit)?;
    let wanted = wanted(&admin, query.node, query.level.as_deref(), query.contains.as_deref(), limit)?;
    let wanted = LineFilter { since_us: query.since.map(to_us), ..wanted };
    if let Some(after) = &query.after {
        let position = Position::parse(after);
        let position = position.ok_or_else(|| ApiError::invalid("after", "this is not a valid position"))?;
        return Ok(web::Json(since(&admin, &wanted, position).await.0));
    }
    let cursor = query
        .cursor
        .as_deref()
        .map(|text| Cursor::parse(text).ok_or_else(|| ApiError::invalid("cursor", "this is not a valid next_cursor")));
    Ok(web::Json(page(&admin, &wanted, cursor.transpose()?).await))
}

async fn follow(
    admin: web::Data<Admin>,
    request: HttpRequest,
    Read(caller): Read,
    query: web::Query<ServerLogStreamQuery>,
) -> Result<HttpResponse, ApiError> {
    let level = query.level.as_deref();
    let contains = query.contains.as_deref();
    let wanted = wanted(&admin, query.node, level, contains, STREAMED_LINES_MAX)?;
    let stream = OpenStream::open(&admin, caller).ok_or_else(|| {
        let detail = format!("{STREAMS_MAX} clients are already streaming changes or logs from this node");
        ApiError::new(Code::TooManyRequests, detail).remedy("close one, or use another node")
    })?;
    // If the id is not a valid position, for example because it comes from another cluster, the stream starts at the current time.
    let seen = last_event_id(&request).and_then(Position::parse);
    Ok(stream.respond(LogSource::new(&admin, wanted, seen)))
}

fn wanted(
    admin: &Admin,
    node: Option<NodeId>,
    level: Option<&str>,
    contains: Option<&str>,
    limit: usize,
) -> Result<LineFilter, ApiError> {
    if let Some(node) = node.filter(|node| !admin.view().state.members.contains(node)) {
        return Err(ApiError::not_found(format!("there is no node {node}")));
    }
    let level = level.map(|text| {
        let names = LogLevel::ALL.map(LogLevel::name).join(", ");
        LogLevel::parse(text)
            .ok_or_else(|| ApiError::invalid("level", "unknown log level").remedy(format!("use one of {names}")))
    });
    if contains.is_some_and(|text| text.len() > CONTAINS_BYTES_MAX) {
        return Err(ApiError::invalid(
            "contains",
            format!("the search text must not exceed {CONTAINS_BYTES_MAX} bytes"),
        ));
    }
    let contains = contains.filter(|text| !text.is_empty()).map(str::to_lowercase);
    Ok(LineFilter { node, level: level.transpose()?.unwrap_or_default(), since_us: None, contains, limit })
}
