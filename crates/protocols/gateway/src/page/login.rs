//! Login and logout.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header;
use actix_web::web::{Payload, Query};
use askama::Template;
use flotilla_credentials::{BasicCredentials, random_bytes};
use flotilla_languages::Text;
use flotilla_model::{
    AccountName, Command, EndPartnerSession, IntegrationName, NoSuchLoginSession, OpenPartnerSession, Protocol,
    Rejection, State, partners,
};
use flotilla_oidc::Side;
use flotilla_sessions::{SITE_HEADER, SessionCookie, draw_id, is_from_other_site};
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::access::{COOKIE, Session, cookie_kind};
use crate::context::{Context, now_ms};
use crate::page::brand::login_notice;
use crate::page::form::{read, read_signed};
use crate::page::frame::{Frame, html, see_other};
use crate::page::second_factor;
use crate::page::sign_on::{forward, set};
use crate::page::target::{FILES, LOGIN, ROOT};
use crate::request::head::RequestHead;
use crate::request::path::encode;
use flotilla_file_space::Problem;
use flotilla_file_space::check_password_of_any_age;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{CommitError, Repeat, commit};

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    frame: Frame,
    name: &'a str,
    next: &'a str,
    notice: Option<Text>,
    /// The company's own notice.
    terms: Option<String>,
    error: Option<String>,
    /// OpenID providers.
    sign_ons: Vec<IntegrationName>,
}

#[derive(Deserialize)]
struct Login {
    name: String,
    password: String,
    #[serde(default)]
    next: String,
}

#[derive(Default, Deserialize)]
struct LoginQuery {
    /// Set at the end of an invitation.
    #[serde(default)]
    name: String,
    #[serde(default)]
    next: String,
}

fn offered(context: &Context) -> Vec<IntegrationName> {
    context.sign_ons.as_ref().map_or_else(Vec::new, |sign_ons| sign_ons.offered(Side::Partners))
}

pub(super) fn show(context: &Context, head: RequestHead<'_>) -> HttpResponse {
    let query = head.uri.query().unwrap_or_default();
    let query = Query::<LoginQuery>::from_query(query).map(Query::into_inner);
    let LoginQuery { name, next } = query.unwrap_or_default();
    let name = if AccountName::parse(&name).is_ok() { name.as_str() } else { "" };
    let frame = Frame::of_anybody(context, head);
    let (notice, terms) = (frame.notice(head), login_notice(&context.state(), frame.language));
    html(
        StatusCode::OK,
        &LoginPage { frame, name, next: &next, notice, terms, error: None, sign_ons: offered(context) },
    )
}

/// Redirects to the login page, which then returns to the requested page. A submitted form is not processed.
pub(super) fn first(head: RequestHead<'_>) -> HttpResponse {
    let wanted = head.uri.path();
    if head.method != "GET" {
        return see_other(&format!("{LOGIN}?notice=over"));
    }
    if wanted == FILES { see_other(LOGIN) } else { see_other(&format!("{LOGIN}?next={}", encode(wanted))) }
}

/// Allows only our own pages as a redirect target, since `next` comes from the URL.
pub(super) fn local(next: &str) -> &str {
    let is_local =
        next.starts_with(ROOT) && !next.starts_with(LOGIN) && next.bytes().all(|byte| byte.is_ascii_graphic());
    if is_local { next } else { FILES }
}

/// Prevents login CSRF: another site could log the user in to its own account and receive their uploads.
pub(crate) fn refuse_other_sites(head: RequestHead<'_>) -> Result<(), Problem> {
    if is_from_other_site(head.headers.get(SITE_HEADER).map(|value| value.as_bytes())) {
        return Err(Problem::new(&codes::CROSS_SITE, "start at the login page"));
    }
    Ok(())
}

pub(super) async fn log_in(
    context: &Context,
    head: RequestHead<'_>,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    refuse_other_sites(head)?;
    let Login { name, password, next } = read(context, head, payload).await?;
    let credentials = BasicCredentials { name: name.trim().to_owned(), password: Zeroizing::new(password) };
    let problem = match open(context, head, &credentials, &next).await {
        Ok(answer) => return Ok(answer),
        Err(problem) => problem,
    };
    let frame = Frame::of_anybody(context, head);
    // One answer for all reasons, so that a stranger cannot learn which names exist.
    let error = if problem.is_of(&codes::UNAUTHORIZED) {
        frame.text("login.refused").with("address", head.address()).to_string()
    } else {
        frame.explain(&problem)
    };
    let page = LoginPage {
        terms: login_notice(&context.state(), frame.language),
        frame,
        name: &name,
        next: &next,
        notice: None,
        error: Some(error),
        sign_ons: offered(context),
    };
    Ok(html(problem.code().status, &page))
}

fn internal(error: impl std::fmt::Display) -> Problem {
    Problem::new(&codes::INTERNAL, error)
}

/// Responds with the requested page, or with the page that asks for a one-time code.
async fn open(
    context: &Context,
    head: RequestHead<'_>,
    credentials: &BasicCredentials,
    next: &str,
) -> Result<HttpResponse, Problem> {
    let (account, state) = check_password_of_any_age(context, credentials, head.client()).await?;
    if partners::asks_for_code(&state, &account, Protocol::Https) {
        context.activity.code_expected(&state, &account, head.client());
        return second_factor::ask(context, head, &state, account, &credentials.name, next).await;
    }
    let cookie = open_session(context, head, account, Some(&credentials.name), None, &state).await?;
    let mut answer = see_other(local(next));
    answer.headers_mut().insert(header::SET_COOKIE, header::HeaderValue::from_str(&cookie).map_err(internal)?);
    Ok(answer)
}

/// The last step of every web login. Records the outcome and returns `Set-Cookie` for the new session. `state` is the state against which
/// the partner was admitted.
pub(super) async fn open_session(
    context: &Context,
    head: RequestHead<'_>,
    account: AccountName,
    sent_name: Option<&str>,
    latest_end_ms: Option<u64>,
    state: &State,
) -> Result<String, Problem> {
    let stored = store_session(context, head, account.clone(), latest_end_ms, state).await;
    match &stored {
        Ok(_) => context.activity.logged_in(&account, head.client(), None, head.program(sent_name)),
        Err(problem) => context.activity.refused(&account, head.client(), problem.detail()),
    }
    stored
}

async fn store_session(
    context: &Context,
    head: RequestHead<'_>,
    account: AccountName,
    latest_end_ms: Option<u64>,
    state: &State,
) -> Result<String, Problem> {
    let now_ms = now_ms();
    let lifetime_ms = context.parameters(state).session_lifetime().as_millis() as u64;
    let id = draw_id(now_ms).map_err(internal)?;
    let cookie = SessionCookie { id, csrf: random_bytes().map_err(internal)?, given_ms: now_ms };
    let header = cookie_kind(state, &account).set(&cookie, &context.secrets.current()).map_err(internal)?;
    let user_agent = head.headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let command = Command::Partners(OpenPartnerSession(OpenPartnerSession {
        id,
        account_version: state.partners.login_row(&account).map_or(0, |row| row.version),
        account,
        expires_ms: now_ms.saturating_add(lifetime_ms).min(latest_end_ms.unwrap_or(u64::MAX)),
        remote: head.peer.map(|peer| peer.to_string()).unwrap_or_default(),
        user_agent: user_agent.to_owned(),
        now_ms,
    }));
    match commit(context, command, Repeat::Harmless).await {
        Ok(_) => Ok(header),
        // The account changed between the password check and the commit.
        Err(CommitError::Rejected { rejection: Rejection::VersionConflict { .. }, .. }) => {
            Err(Problem::new(&codes::ACCOUNT_CHANGED, "the account has changed in the meantime: log in again"))
        }
        Err(error) => Err(error.into()),
    }
}

#[derive(Deserialize)]
struct EmptyForm {}

pub(super) async fn log_out(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let EmptyForm {} = read_signed(context, head, &session, payload).await?;
    match commit(context, Command::Partners(EndPartnerSession { id: session.cookie.id }), Repeat::Harmless).await {
        Ok(_) | Err(CommitError::Rejected { rejection: Rejection::Administrators(NoSuchLoginSession { .. }), .. }) => {}
        Err(error) => return Err(error.into()),
    }
    // Also log out at the provider, or the next click on its button would log the partner in again.
    let person = session.state.partners.login_row(&session.login).and_then(|row| row.password.directory_person());
    let cookies: Vec<_> = head.headers.get_all(header::COOKIE).filter_map(|value| value.to_str().ok()).collect();
    let provider = match (&context.sign_ons, person) {
        (Some(sign_ons), Some(person)) => sign_ons.logout(Side::Partners, person, &cookies).await,
        _ => None,
    };
    let Some(provider) = provider else { return Ok(left("out")) };
    let mut answer = without_cookie(forward(context, head, "login.logged-out", &provider.location));
    set(&mut answer, &provider.cookies)?;
    Ok(answer)
}

/// Clears the cookie and redirects to the login page.
pub(super) fn left(notice: &str) -> HttpResponse {
    without_cookie(see_other(&format!("{LOGIN}?notice={notice}")))
}

fn without_cookie(mut answer: HttpResponse) -> HttpResponse {
    if let Ok(value) = header::HeaderValue::from_str(&COOKIE.cleared()) {
        answer.headers_mut().insert(header::SET_COOKIE, value);
    }
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_redirects_only_to_local_pages() {
        assert_eq!(local("/web/files/in/"), "/web/files/in/");
        for other in
            ["", "/", "//evil.example/web/", "https://evil.example/", "/web/login?next=x", "/web/\r\nx", "/files/x"]
        {
            assert_eq!(local(other), FILES, "{other}");
        }
    }
}
