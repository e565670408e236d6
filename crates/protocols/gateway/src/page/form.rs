//! Reads submitted forms.

use actix_web::web::{Payload, Query};
use flotilla_body_memory::ANONYMOUS_BODIES;
use futures::StreamExt;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::access::Session;
use crate::context::Context;
use crate::events::check_media_type;
use crate::large_requests::no_room_for_body;
use crate::request::body::Body;
use crate::request::head::RequestHead;
use flotilla_file_space::BodyError;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;

/// Large enough for the encoded names of all files on a page.
const BYTES_MAX: usize = 512 << 10;
/// A longer form requires a session and counts as a large request.
const SMALL_BYTES_MAX: usize = 32 << 10;
/// Ten times the number of entries on a page.
const FIELDS_MAX: usize = 5000;

/// The fields present in every form once the partner has logged in.
#[derive(Deserialize)]
struct Signature {
    csrf: String,
}

/// Reads a form without checking its sender.
pub(crate) async fn read<T: DeserializeOwned>(
    context: &Context,
    head: RequestHead<'_>,
    payload: Payload,
) -> Result<T, Problem> {
    read_up_to(context, head, payload, SMALL_BYTES_MAX).await
}

pub(super) async fn read_up_to<T: DeserializeOwned>(
    context: &Context,
    head: RequestHead<'_>,
    payload: Payload,
    bytes_max: usize,
) -> Result<T, Problem> {
    parse(&text(context, head, None, payload, bytes_max).await?)
}

/// Reads a form and checks that it came from one of the session's pages.
pub(super) async fn read_signed<T: DeserializeOwned>(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    payload: Payload,
) -> Result<T, Problem> {
    let text = text(context, head, Some(session), payload, BYTES_MAX).await?;
    let Signature { csrf } = parse(&text)?;
    session.check_token(csrf.as_bytes())?;
    parse(&text)
}

pub(crate) fn bad(detail: impl std::fmt::Display) -> Problem {
    Problem::new(&codes::BAD_FORM, detail)
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Problem> {
    Query::<T>::from_query(text).map(Query::into_inner).map_err(bad)
}

async fn text(
    context: &Context,
    head: RequestHead<'_>,
    session: Option<&Session>,
    payload: Payload,
    bytes_max: usize,
) -> Result<String, Problem> {
    check_media_type(head, "application/x-www-form-urlencoded")?;
    let config = &context.config;
    let mut body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
    let mut bytes = Vec::new();
    let mut slot = None;
    let mut room = ANONYMOUS_BODIES.empty_reservation();
    if session.is_none() {
        body.mark_as_budgeted();
    }
    while let Some(piece) = body.next().await {
        bytes.extend_from_slice(&piece.map_err(|error| match error {
            BodyError::Stalled { .. } => Problem::new(&codes::BODY_STALLED, error),
            BodyError::CutOff { .. } | BodyError::WrongSha1 => Problem::new(&codes::BODY_CUT_OFF, error),
        })?);
        if bytes.len() > bytes_max {
            return Err(bad(format!("the form is larger than {bytes_max} bytes")));
        }
        if session.is_none() {
            room.grow_to(bytes.len()).map_err(no_room_for_body)?;
        }
        if let Some(session) = session.filter(|_| bytes.len() > SMALL_BYTES_MAX && slot.is_none()) {
            slot = Some(context.large_requests.enter(&session.account).await?);
        }
    }
    if memchr::memchr_iter(b'&', &bytes).count() >= FIELDS_MAX {
        return Err(bad(format!("the form has more than {FIELDS_MAX} fields")));
    }
    String::from_utf8(bytes).map_err(bad)
}
