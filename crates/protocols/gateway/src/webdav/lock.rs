//! LOCK and UNLOCK.
//!
//! A lock takes effect on the other nodes as soon as they have applied it, which takes milliseconds.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::error::PayloadError;
use actix_web::http::{StatusCode, header};
use bytes::Bytes;
use flotilla_model::{Command, Lock, LockToken, Unlock};
use futures::Stream;

use super::body::{DAV, contents, parse, read};
use super::condition::IfHeader;
use super::property::{OWNER_BYTES_MAX, active_lock};
use crate::access::authenticate;
use crate::context::{Context, new_id, now_ms};
use crate::files::put_empty;
use crate::request::head::{RequestHead, text};
use crate::request::path::PathTarget;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::{Operation, Problem, spelled};

/// A client that has disappeared must not block others for long. A live client renews its lock.
const LONGEST_S: u64 = 3600;
const USUAL_S: u64 = 600;

pub(crate) async fn lock<S>(context: &Arc<Context>, head: RequestHead<'_>, payload: S) -> Result<HttpResponse, Problem>
where
    S: Stream<Item = Result<Bytes, PayloadError>> + Unpin,
{
    let caller = authenticate(context, head).await?;
    let account = &caller.account;
    let state = context.state();
    let target = PathTarget::parse(head.uri.path())?;
    let path = &spelled(&state, account, &target.clone().into_path());
    let expires_ms = now_ms() + 1000 * lifetime_s(text(head.headers, "timeout")?.as_deref());
    let body = read(context, payload).await?;
    let mut is_new = false;
    let (token, lock) = if body.trim().is_empty() {
        let condition = IfHeader::parse(head)?;
        let mut own = state.locks_of(account).filter(|(_, lock)| lock.covers(path));
        let (token, lock) = own.find(|(token, _)| condition.names(*token)).ok_or_else(no_such_lock)?;
        (token, Lock { expires_ms, ..lock.into_owned() })
    } else {
        let document = parse(&body, "lockinfo")?;
        let has = |name| document.descendants().any(|node| node.has_tag_name((DAV, name)));
        let is_deep = match text(head.headers, "depth")?.as_deref() {
            Some("0") => false,
            None | Some("infinity") => true,
            Some(other) => return Err(Problem::header("depth", format!("{other:.20} is neither 0 nor infinity"))),
        };
        let owner = document.descendants().find(|node| node.has_tag_name((DAV, "owner")));
        let owner = owner.map(|owner| contents(owner, OWNER_BYTES_MAX).ok_or_else(owner_too_long)).transpose()?;
        let path = path.clone();
        let owner = owner.unwrap_or_default();
        (LockToken(new_id()), Lock { path, is_deep, is_shared: has("shared"), owner, expires_ms })
    };
    let permit = caller.permit(Operation::Lock { path: lock.path.clone(), is_deep: lock.is_deep }).await?;
    if let PathTarget::File(path) = target
        && !permit.exists()
    {
        // Locking an unused name reserves it with an empty file (RFC 4918, 7.3).
        put_empty(&caller, head, path).await?;
        is_new = true;
    }
    let lock = Lock { path: permit.path().to_owned(), ..lock };
    permit.lock(token, lock.clone()).await?;
    let mut response = HttpResponse::build(if is_new { StatusCode::CREATED } else { StatusCode::OK });
    response.content_type("application/xml; charset=utf-8").insert_header((header::CACHE_CONTROL, "no-store"));
    if !body.trim().is_empty() {
        response.insert_header(("lock-token", format!("<{token}>")));
    }
    Ok(response.body(format!(
        "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:prop xmlns:D=\"DAV:\"><D:lockdiscovery>{}</D:lockdiscovery></D:prop>\n",
        active_lock(token, &lock)
    )))
}

pub(crate) async fn unlock(context: &Context, head: RequestHead<'_>) -> Result<HttpResponse, Problem> {
    let account = authenticate(context, head).await?.account;
    let state = context.state();
    let path = &spelled(&state, &account, &PathTarget::parse(head.uri.path())?.into_path());
    let named =
        text(head.headers, "lock-token")?.ok_or_else(|| Problem::header("lock-token", "the header is missing"))?;
    let token =
        LockToken::parse(named.trim().trim_start_matches('<').trim_end_matches('>')).ok_or_else(no_such_lock)?;
    let state =
        if state.locks_of(&account).any(|(own, _)| own == token) { state } else { context.latest_or_refuse().await? };
    if !state.locks_of(&account).any(|(own, lock)| own == token && lock.covers(path)) {
        return Err(no_such_lock());
    }
    commit(context, Command::Files(Unlock { account, token, now_ms: now_ms() }), Repeat::Never).await?;
    Ok(HttpResponse::NoContent().finish())
}

fn owner_too_long() -> Problem {
    Problem::new(
        &codes::BAD_XML,
        format!("a lock's owner must not exceed {OWNER_BYTES_MAX} bytes, including namespaces"),
    )
}

fn no_such_lock() -> Problem {
    Problem::new(&codes::NO_SUCH_LOCK, "the file or folder has no such lock")
}

/// Parses a list such as `Infinite, Second-4100000000` and uses the first valid entry.
fn lifetime_s(wanted: Option<&str>) -> u64 {
    let seconds = |part: &str| match part.trim().strip_prefix("Second-") {
        Some(number) => number.parse().ok(),
        None => part.trim().eq_ignore_ascii_case("infinite").then_some(LONGEST_S),
    };
    wanted.and_then(|wanted| wanted.split(',').find_map(seconds)).unwrap_or(USUAL_S).clamp(1, LONGEST_S)
}
