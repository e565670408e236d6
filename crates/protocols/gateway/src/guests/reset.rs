//! The reset of a forgotten password. Anybody can ask for one, so neither the answer nor its time depends on the name.

use std::sync::Arc;
use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use askama::Template;
use flotilla_file_space::Problem;
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_model::{AccountName, Command, GrantClosed, Rejection, RequestReset, State, grants};
use serde::Deserialize;

use super::guest::{COOKIE, Guest, with_cookie};
use crate::context::{Context, now_ms};
use crate::page::frame::{Frame, html};
use crate::page::{form, language, login, password};
use crate::request::head::RequestHead;

/// The answer has left before anything depends on the name.
const ANSWER_AHEAD: Duration = Duration::from_millis(200);
/// Limits the mails that one request causes. The form states this number.
const LOGINS_PER_ADDRESS_MAX: usize = 5;

#[derive(Template)]
#[template(path = "guest_forgot.html")]
struct RequestPage {
    frame: Frame,
    is_sent: bool,
}

#[derive(Template)]
#[template(path = "guest_reset.html")]
struct ResetPage {
    frame: Frame,
    home: String,
    csrf: String,
    login: String,
    advice: String,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Request {
    name: String,
}

pub(super) fn show_request(context: &Context, head: RequestHead<'_>, is_sent: bool) -> HttpResponse {
    let frame = Frame { here: head.uri.path().to_owned(), ..Frame::of_anybody(context, head) };
    html(StatusCode::OK, &RequestPage { frame, is_sent })
}

pub(super) async fn request(
    context: &Arc<Context>,
    head: RequestHead<'_>,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    login::refuse_other_sites(head)?;
    context.guest_forms.admit(context, head)?;
    let Request { name } = form::read(context, head, payload).await?;
    // Without a majority no mail would follow, and the page must not promise one.
    let state = context.latest_or_refuse().await?;
    let language = language::of(&state, head).tag().to_owned();
    let remote = head.address().to_canonical().to_string();
    // The task ends with its proposals.
    actix_web::rt::spawn(propose(Arc::clone(context), name, language, remote));
    Ok(show_request(context, head, true))
}

async fn propose(context: Arc<Context>, name: String, language: String, remote: String) {
    tokio::time::sleep(ANSWER_AHEAD).await;
    let state = context.state();
    let address = name.trim().to_owned();
    // Mail addresses have no index, so the search reads all logins.
    let found = if address.contains('@') {
        context.large_requests.run(move || logins_at(&state, &address)).await
    } else {
        Ok(Vec::new())
    };
    let mut logins = match found {
        Ok(logins) => logins,
        Err(error) => return tracing::warn!(client = remote, ?error, "a request for a password reset has failed"),
    };
    if logins.is_empty() {
        logins.extend(context.known_name(name.trim()));
    }
    for login in logins {
        propose_for(&context, login, language.clone(), remote.clone()).await;
    }
}

/// The logins with this mail address that can be reset. A name can look like an address, and then means only its own login.
fn logins_at(state: &State, address: &str) -> Vec<AccountName> {
    if state.login_called(address).is_some() {
        return Vec::new();
    }
    state
        .all_logins()
        .filter(|login| login.mail().is_some_and(|mail| mail.eq_ignore_ascii_case(address)))
        .filter(|login| grants::may_reset(state, login.name()))
        .take(LOGINS_PER_ADDRESS_MAX)
        .map(|login| login.name().clone())
        .collect()
}

async fn propose_for(context: &Context, login: AccountName, language: String, remote: String) {
    let state = context.state();
    let client = remote.clone();
    let known = state.login_named(&login).map(|login| login.name().to_string());
    let command = Command::Grants(RequestReset { login, language, remote, now_ms: now_ms() });
    // A refused request costs no entry in the log. An unknown name may be a mistyped password, and is not logged.
    let trial = State::clone(&state).apply(&command);
    if let Err(rejection) = trial {
        let reason = match rejection {
            _ if known.is_none() => {
                "the name is unknown, and is not the address of a login that can be reset".to_owned()
            }
            Rejection::Grants(GrantClosed) => {
                "the login has no password of its own or no mail address, or cannot log in".to_owned()
            }
            other => other.to_string(),
        };
        return tracing::info!(login = known.as_deref(), client, %reason, "a request for a password reset sends no mail");
    }
    if let Err(error) = commit(context, command, Repeat::Harmless).await {
        tracing::warn!(login = known.as_deref(), client, ?error, "a request for a password reset has failed");
    }
}

pub(super) async fn handle(
    context: &Context,
    head: RequestHead<'_>,
    guest: Guest,
    rest: &str,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let problem = match (rest, head.method.as_str()) {
        ("", "GET" | "HEAD") => None,
        ("password", "POST") => match guest.choose_password(context, head, payload).await {
            Ok(()) => return with_cookie("/web/login?notice=password", guest.id, &COOKIE.cleared()),
            Err(problem) => Some(problem),
        },
        _ => return Err(super::not_allowed(head)),
    };
    let frame = Frame { here: guest.home(), ..Frame::of_anybody(context, head) };
    let page = ResetPage {
        home: guest.home(),
        csrf: guest.cookie.csrf_text(),
        login: guest.grant().purpose.login().map(ToString::to_string).unwrap_or_default(),
        advice: password::advice(context, &guest.state, frame.language),
        error: problem.as_ref().map(|problem| frame.explain(problem)),
        frame,
    };
    Ok(html(problem.map_or(StatusCode::OK, |problem| problem.code().status), &page))
}
