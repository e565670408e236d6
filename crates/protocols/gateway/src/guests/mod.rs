//! The guests' door: the pages for the recipient of a mailed link, who has no session of an account. See `docs/design/grants.md`.
//!
//! | file | subject |
//! |---|---|
//! | `target` | the addresses below `/guest/` |
//! | `door` | the link's secret and the mailed code |
//! | `guest` | a guest's cookie and session |
//! | `reset` | the request for a password reset, and the new password |
//! | `invitation`, `invitation_page` | the forms of an invitation, and its page |
//! | `uploads` | key files and test files |

mod door;
mod guest;
mod invitation;
mod invitation_page;
mod reset;
pub(crate) mod target;
pub(crate) mod uploads;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_credentials::{LeakyBuckets, Rate};
use flotilla_file_space::{Problem, codes};
use flotilla_model::{GrantPurpose, grants};
use parking_lot::Mutex;

use crate::context::Context;
use crate::page::{frame, language};
use crate::request::head::RequestHead;

pub(crate) use guest::Guest;
pub use invitation::{PgpKeyReader, PgpKeyRefusal};
pub(crate) use target::GuestTarget;

/// Each form of a stranger can cost an entry in the log.
const FORMS: Rate = Rate { burst: 30, recover: Duration::from_secs(2) };

/// The recent forms of each client address at this node's door.
pub(crate) struct GuestForms(Mutex<LeakyBuckets>);

impl GuestForms {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(LeakyBuckets::new(FORMS)))
    }

    fn admit(&self, context: &Context, head: RequestHead<'_>) -> Result<(), Problem> {
        // One IPv6 client has a whole /64.
        let network = match head.address().to_canonical() {
            IpAddr::V4(address) => u128::from(address.to_bits()),
            IpAddr::V6(address) => address.to_bits() & (u128::MAX << 64),
        };
        if self.0.lock().try_add(&network, Instant::now()) {
            return Ok(());
        }
        let problem = Problem::new(&codes::TOO_MANY_ATTEMPTS, "too many forms from this address");
        Err(problem
            .retry_after_s(FORMS.recover.as_secs())
            .explained(language::of(&context.state(), head).text("guest.too-fast")))
    }
}

/// `None` unless the path belongs to the door and the door exists.
pub(crate) fn target_of<'a>(context: &Context, head: RequestHead<'a>) -> Option<GuestTarget<'a>> {
    let target = GuestTarget::parse(head.uri.path())?;
    let state = context.state();
    let exists = match target {
        GuestTarget::Reset => grants::offers_reset(&state),
        GuestTarget::Door | GuestTarget::Inside(..) => grants::check_available(&state).is_ok(),
    };
    exists.then_some(target)
}

pub(crate) async fn answer(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    target: GuestTarget<'_>,
    payload: Payload,
) -> HttpResponse {
    let response = dispatch(context, head, target, payload).await.unwrap_or_else(|problem| {
        tracing::debug!(method = %head.method, path = head.uri.path(), ?problem, "a guest's request was refused");
        frame::problem(context, head, problem)
    });
    frame::guarded(response)
}

async fn dispatch(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    target: GuestTarget<'_>,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    match (target, head.method.as_str()) {
        (GuestTarget::Door, "GET" | "HEAD") => Ok(door::show(context, head)),
        (GuestTarget::Door, "POST") => door::knock(context, head, payload).await,
        (GuestTarget::Reset, "GET" | "HEAD") => Ok(reset::show_request(context, head, false)),
        (GuestTarget::Reset, "POST") => reset::request(context, head, payload).await,
        (GuestTarget::Inside(id, rest), _) => {
            let Some(guest) = Guest::of(context, head, id).await? else { return Ok(door::closed(context, head)) };
            match guest.grant().purpose {
                GrantPurpose::Invitation(_) => invitation::handle(context, head, guest, rest, payload).await,
                GrantPurpose::Reset { .. } => reset::handle(context, head, guest, rest, payload).await,
                GrantPurpose::Link(_) => match crate::links::handle(context, head, guest, rest, payload).await {
                    // The link has ended during an upload.
                    Err(problem) if head.method == "POST" && problem.is_of(&codes::LINK_UNAVAILABLE) => {
                        Ok(door::closed(context, head))
                    }
                    other => other,
                },
            }
        }
        _ => Err(not_allowed(head)),
    }
}

fn not_allowed(head: RequestHead<'_>) -> Problem {
    let detail = format!("{:.20} is not allowed on this page", head.method.as_str());
    Problem::new(&codes::METHOD_NOT_ALLOWED, detail).with(header::ALLOW, "GET, HEAD, POST")
}
