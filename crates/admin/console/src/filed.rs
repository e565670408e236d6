//! The answer to a form whose change waits for approval. No page needs code for it, and the same form files one request however often it is
//! sent: a form with a password would otherwise ask for another change each time.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use askama::Template;
use flotilla_model::ApprovalStatus;
use futures::lock::{Mutex as TurnLock, OwnedMutexGuard};
use ring::digest::{Context, Digest, SHA256};

use super::refusal::html;
use super::{Frame, Refusal, Section, Visitor, see_other};

/// The notice on the page of a request that was just filed.
pub(super) const FILED_NOTICE: &str = "approval-filed";
/// A double click, or a reload of the answer, comes within this time.
const REMEMBERED_FOR: Duration = Duration::from_secs(120);
/// Beyond this number, the oldest form is forgotten.
const REMEMBERED_MAX: usize = 256;

#[derive(Clone)]
pub(crate) struct Filed {
    pub(crate) request: u64,
    /// The name and the value of a secret that only this answer shows.
    pub(crate) secret: Option<(&'static str, String)>,
}

impl std::fmt::Debug for Filed {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "request {} waits for approval", self.request)
    }
}

/// The request that a form has filed, if any.
type Filing = Option<Filed>;
type RecentForm = (Digest, Instant, Arc<TurnLock<Filing>>);

/// The forms that this node has received lately. Their text includes the session's token, so no other visitor has the same digest.
static RECENT: Mutex<VecDeque<RecentForm>> = Mutex::new(VecDeque::new());

/// Makes an equal form wait until this one is answered.
struct Turn(OwnedMutexGuard<Filing>);

fn is_recent((_, at, _): &RecentForm) -> bool {
    at.elapsed() < REMEMBERED_FOR
}

fn result_of(form: Digest) -> Option<Arc<TurnLock<Filing>>> {
    let mut recent = RECENT.lock().ok()?;
    recent.retain(is_recent);
    if let Some((_, _, result)) = recent.iter().find(|(known, ..)| known.as_ref() == form.as_ref()) {
        return Some(Arc::clone(result));
    }
    if recent.len() >= REMEMBERED_MAX {
        recent.pop_front();
    }
    let result = Arc::new(TurnLock::new(None));
    recent.push_back((form, Instant::now(), Arc::clone(&result)));
    Some(result)
}

/// Fails with the earlier answer if the same form has just filed a request that still waits.
pub(super) async fn check_repetition(request: &HttpRequest, visitor: &Visitor, form: &[&[u8]]) -> Result<(), Refusal> {
    if visitor.admin.view().state.approvals.policy().is_none() {
        return Ok(());
    }
    let mut hash = Context::new(&SHA256);
    hash.update(format!("{} ", request.uri()).as_bytes());
    form.iter().for_each(|part| hash.update(part));
    let Some(result) = result_of(hash.finish()) else { return Ok(()) };
    let turn = result.lock_owned().await;
    let state = visitor.admin.view().state;
    // This node may not have applied the request yet.
    let waits = |filed: &Filed| {
        state.approvals.requests().get(&filed.request).is_none_or(|row| row.status == ApprovalStatus::Waiting)
    };
    if let Some(filed) = Option::clone(&turn).filter(waits) {
        return Err(Refusal::Filed(filed));
    }
    request.extensions_mut().insert(Turn(turn));
    Ok(())
}

#[derive(Template)]
#[template(path = "approval_filed.html")]
struct FiledPage {
    frame: Frame,
    request: u64,
    what: &'static str,
    secret: String,
}

/// The answer that replaces the page's own, if the form has filed a request. `given` is the page's own [`Refusal::Filed`].
pub(super) fn answer(request: &HttpRequest, given: Option<Filed>) -> Option<HttpResponse> {
    let turn = request.extensions_mut().remove::<Turn>();
    let visitor = request.extensions().get::<Visitor>()?.clone();
    let filed = given.or_else(|| Some(Filed { request: visitor.caller.filed_request()?, secret: None }))?;
    if let Some(Turn(mut result)) = turn {
        *result = Some(filed.clone());
        // A password must not stay in memory until another form happens to arrive.
        actix_web::rt::spawn(async {
            actix_web::rt::time::sleep(REMEMBERED_FOR).await;
            if let Ok(mut recent) = RECENT.lock() {
                recent.retain(is_recent);
            }
        });
    }
    let Filed { request, secret } = filed;
    Some(match secret {
        Some((what, secret)) => {
            let frame = visitor.frame(format!("Request {request} was filed"), Section::Approvals);
            html(
                StatusCode::ACCEPTED,
                &FiledPage { frame: Frame { path: String::new(), ..frame }, request, what, secret },
            )
        }
        None => see_other(&format!("/console/approvals/{request}?done={FILED_NOTICE}")),
    })
}
