//! Application events: publishing (singly, in arrays or on a stream), following, lookup and cancellation.
//!
//! | file | subject |
//! |---|---|
//! | `target`, `head` | paths below `/events`, and the headers that all requests share |
//! | `post` | `POST /events`: one event or an array |
//! | `by_id` | `GET` and `DELETE /events/ID` |
//! | `open`, `stream_guard` | whether a stream may begin, and whether it may continue |
//! | `stream`, `input`, `lines` | `POST /events/stream`: a body of lines, each answered individually |
//! | `event`, `batch`, `publish`, `results` | parsing, batching, proposing and answering events |
//! | `follow`, `subscription`, `frames` | `GET /events/stream`: the journal as server-sent events |

mod batch;
mod by_id;
mod event;
mod follow;
mod frames;
mod head;
mod input;
mod lines;
mod open;
mod post;
mod publish;
mod results;
mod stream;
mod stream_guard;
mod subscription;
mod target;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::request::head::RequestHead;
use flotilla_file_space::{Caller, Problem, codes};
use flotilla_model::Login;

pub(crate) use head::check_media_type;
pub(crate) use post::BODIES_BYTES_MAX;
pub(crate) use target::EventTarget;

/// Events name the files of all folders and can stop their routes, so a login that is limited to some folders has no access to them.
fn check_unrestricted(login: Login<'_>) -> Result<(), Problem> {
    if login.own_settings().rights().is_empty() {
        return Ok(());
    }
    Err(Problem::new(&codes::NO_RIGHT, "a login with folder rights of its own cannot use events"))
}

async fn authenticate(context: &Context, head: RequestHead<'_>) -> Result<Caller, Problem> {
    let caller = crate::access::authenticate(context, head).await?;
    let state = context.state();
    // The login may be newer than this node's state.
    let state = if caller.login_in(&state).is_ok() { state } else { context.latest_or_refuse().await? };
    check_unrestricted(caller.login_in(&state)?)?;
    Ok(caller)
}

/// Handles a request for a path below `/events`. `client_left` is cancelled when the client has closed its end of the connection.
pub(crate) async fn answer(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    target: EventTarget,
    payload: Payload,
    client_left: CancellationToken,
) -> Result<HttpResponse, Problem> {
    match (target, head.method.as_str()) {
        (_, "OPTIONS") => Ok(HttpResponse::NoContent().insert_header((header::ALLOW, target.allow())).finish()),
        (EventTarget::All, "POST") => post::post(context, head, payload).await,
        (EventTarget::Stream, "POST") => open::publisher(context, head, payload).await,
        (EventTarget::Stream, "GET") => open::follower(context, head, client_left).await,
        (EventTarget::One(id), "GET" | "HEAD") => by_id::get(context, head, id).await,
        (EventTarget::One(id), "DELETE") => by_id::cancel(context, head, id).await,
        (_, other) => {
            let problem = Problem::new(&codes::METHOD_NOT_ALLOWED, format!("{other:.20} is not allowed on this path"));
            Err(problem.with(header::ALLOW, target.allow()))
        }
    }
}
