//! Resumable uploads: the tus 1.0.0 protocol (<https://tus.io/protocols/resumable-upload>) with all extensions except
//! checksum-trailer.
//!
//! Each part is stored on as many disks as a file, and a row of the state lists the parts. So any node can continue an upload that
//! another node began. When the last byte arrives, the parts are assembled into the file.
//!
//! | file | subject |
//! |---|---|
//! | `requests` | the handlers of POST, PATCH, HEAD and DELETE |
//! | `protocol` | paths and headers of tus |
//! | `checksum` | the checksum of a part |
//! | `part`, `active_parts` | how a part is stored, and how the next request ends it |
//! | `finish` | how the parts become a file |

mod active_parts;
mod checksum;
mod finish;
mod part;
mod protocol;
mod requests;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;

use crate::context::Context;
use crate::request::head::RequestHead;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;

pub(crate) use active_parts::PartsUnderWay;
pub(crate) use protocol::TusTarget;

/// Handles a request for a path below `/uploads`.
pub(crate) async fn answer(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    target: Result<TusTarget, Problem>,
    payload: Payload,
) -> HttpResponse {
    let answer = match target {
        Ok(target) => dispatch(context, head, target, payload).await,
        Err(problem) => Err(problem),
    };
    let response = answer.unwrap_or_else(|problem| {
        tracing::debug!(method = %head.method, path = head.uri.path(), ?problem, "refused a resumable upload request");
        protocol::refusal(head, problem)
    });
    protocol::marked(response)
}

async fn dispatch(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    target: TusTarget,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let method = protocol::method(head)?;
    if method == "OPTIONS" {
        return Ok(protocol::options(context));
    }
    protocol::check_version(head)?;
    match (target, method.as_str()) {
        (TusTarget::All, "POST") => requests::create(context, head, payload).await,
        (TusTarget::One(id), "HEAD") => requests::look(context, head, id).await,
        (TusTarget::One(id), "PATCH") => requests::append(context, head, id, payload).await,
        (TusTarget::One(id), "DELETE") => requests::cancel(context, head, id).await,
        (_, other) => {
            let problem = Problem::new(&codes::METHOD_NOT_ALLOWED, format!("{other:.20} is not allowed on this path"));
            Err(problem.with(header::ALLOW, target.allow()))
        }
    }
}
