//! `changes`: live change notifications.

use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::Change;

use crate::Admin;
use crate::changes::ChangeSource;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::Read;
use crate::server::event_stream::{MEDIA_TYPE, OpenStream, STREAMS_MAX, last_event_id};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    let operation = routes.get("/changes", follow);
    operation
        .named("followChanges", "Streams change notifications")
        .explained(
            "Server-sent events. The first event, `present`, lists what to read initially; each `change` lists the kinds of resources that \
            have changed since. The data is a `Change`, and the id is its `log_index`. If `Last-Event-ID` is the current index, on any \
            node, `present` lists only data that is not in the log. The stream ends after five minutes, when the credential is no longer \
            valid, or when the node stops; clients then reconnect automatically.",
        )
        .takes_header("Last-Event-ID", "The `log_index` of the last event received")
        .answers_stream(MEDIA_TYPE, "Events, until the stream ends")
        .refuses(&[Code::TooManyRequests]);
    operation.schema_of::<Change>();
}

async fn follow(admin: web::Data<Admin>, request: HttpRequest, Read(caller): Read) -> Result<HttpResponse, ApiError> {
    let stream = OpenStream::open(&admin, caller).ok_or_else(|| {
        let detail = format!("{STREAMS_MAX} clients are already streaming changes from this node");
        ApiError::new(Code::TooManyRequests, detail).remedy("close a console page, or use another node")
    })?;
    // An id that is not a number is invalid or comes from another cluster, so the client is treated as having seen nothing.
    let seen = last_event_id(&request).and_then(|id| id.parse().ok());
    Ok(stream.respond(ChangeSource::new(&admin, seen)))
}
