//! `sessions`: administrators' browser sessions.

use actix_web::http::StatusCode;
use actix_web::http::header::{SET_COOKIE, USER_AGENT};
use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::{CurrentSession, Done, Page, SessionRequest, SessionView, from_ms};
use flotilla_config::parameters::Parameters;
use flotilla_credentials::random_bytes;
use flotilla_model::{
    Administrator, CodeUsed, Command, EndLoginSession, FactorProof, LoginLocked, LoginSession, LoginSessionId,
    NoSuchAdministrator, OpenLoginSession, Rejection, SecondFactorMissing,
};
use flotilla_replicated_log::ProposalError;

use super::done;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::second_factor::proof_of;
use crate::server::{
    Anybody, Body, Caller, Credential, LOCKED, Read, bad_credentials, check_password, has_password_expired,
    idle_timeout, must_enrol, now_ms, refuse_other_sites, remote_address, session_of,
};
use crate::session::{COOKIE, SessionCookie, draw_id};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes.get("/sessions", list).named("listSessions", "The open sessions, newest first");
    routes
        .post("/sessions", open)
        .named("openSession", "Logs in")
        .explained("The response sets the session cookie. Its `csrf_token` must be sent in a header with every change.")
        .answers_json::<CurrentSession>(StatusCode::CREATED, "The session")
        .answers_header(StatusCode::CREATED, "Set-Cookie", "The session cookie")
        .refuses(&[Code::BadCredentials, Code::SecondFactorRequired, Code::CrossSite, Code::TooManyRequests]);
    routes
        .get("/sessions/current", current)
        .named("getCurrentSession", "The caller's session, with its CSRF token")
        .refuses(&[Code::NotFound]);
    routes
        .delete("/sessions/current", end_current)
        .named("endCurrentSession", "Logs out")
        .answers_json::<Done>(StatusCode::OK, "The session has ended")
        .answers_header(StatusCode::OK, "Set-Cookie", "Clears the cookie")
        .refuses(&[Code::NotFound]);
    routes
        .delete("/sessions/{id}", end)
        .named("endSession", "Ends a session")
        .explained("You can end your own sessions. Ending anyone else's requires the role `administrator`.")
        .refuses(&[Code::Forbidden]);
}

pub async fn open(
    admin: web::Data<Admin>,
    request: HttpRequest,
    Body(login): Body<SessionRequest>,
) -> Result<HttpResponse, ApiError> {
    refuse_other_sites(&request)?;
    let remote = remote_address(&request);
    crate::server::require_trusted_state(&admin).await?;
    let row = check_password(&admin, &login.name, &login.password, &remote).await?;
    let proof = second_factor(&admin, &request, &row, login.code.as_deref())?;
    let caller = Caller::with_password(&row, proof, remote);
    open_for(&admin, &request, &row, proof, &caller, None).await
}

/// Opens a session for a user whom the company's provider has authenticated, including any second factor.
pub async fn open_signed_on(
    admin: &web::Data<Admin>,
    request: &HttpRequest,
    row: &Administrator,
    latest_end_ms: Option<u64>,
) -> Result<HttpResponse, ApiError> {
    let caller = Caller::signed_on(row, remote_address(request));
    open_for(admin, request, row, None, &caller, latest_end_ms).await
}

async fn open_for(
    admin: &web::Data<Admin>,
    request: &HttpRequest,
    row: &Administrator,
    proof: Option<FactorProof>,
    caller: &Caller,
    latest_end_ms: Option<u64>,
) -> Result<HttpResponse, ApiError> {
    let now_ms = now_ms();
    let state = admin.view().state;
    let remote = caller.remote.clone();
    let lifetime =
        Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone())).session_lifetime();
    let id = draw_id(now_ms).map_err(|error| ApiError::internal(error.to_string()))?;
    let csrf = random_bytes().map_err(|error| ApiError::internal(error.to_string()))?;
    let user_agent = request.headers().get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let command = Command::Administrators(OpenLoginSession(OpenLoginSession {
        id,
        administrator: row.name.clone(),
        administrator_version: row.version,
        expires_ms: now_ms.saturating_add(lifetime.as_secs() * 1000).min(latest_end_ms.unwrap_or(u64::MAX)),
        remote: remote.clone(),
        user_agent: user_agent.to_owned(),
        proof,
        now_ms,
    }));
    admin.propose(caller, command).await?.map_err(|error| told(admin, row, proof, &remote, error))?;
    let cookie = SessionCookie { id, csrf, given_ms: now_ms };
    let header = admin
        .parts()
        .secrets
        .current()
        .cookie_header(&cookie)
        .map_err(|error| ApiError::internal(error.to_string()))?;
    let session = describe_current(admin, row, &cookie)?;
    Ok(HttpResponse::Created().insert_header((SET_COOKIE, header)).json(session))
}

/// Checks the second factor that accompanies the password. Returns `None` if the administrator has no second factor.
fn second_factor(
    admin: &Admin,
    request: &HttpRequest,
    row: &Administrator,
    code: Option<&str>,
) -> Result<Option<FactorProof>, ApiError> {
    let state = admin.view().state;
    let guard = admin.login_guard();
    let remote = remote_address(request);
    let Some(factor) = state.administrators.second_factor(&row.name) else { return Ok(None) };
    let Some(code) = code else {
        // The console asks for the code only after the password, so this is the normal first step of a console login.
        if request.path().starts_with("/console/") {
            guard.code_expected(&state, &row.name, &remote);
        } else {
            guard.record(Some(row.name.as_str()), &remote, "a one-time code is needed", None);
        }
        return Err(code_needed(&Rejection::Administrators(SecondFactorMissing { name: row.name.clone() })));
    };
    let proof = proof_of(&row.name, factor, code, &admin.parts().secrets.current(), now_ms());
    if proof.is_none() {
        guard.refused(row.name.as_str(), Some(&row.name), &remote, "the one-time code is wrong");
    }
    proof.map(Some).ok_or_else(bad_credentials)
}

fn code_needed(rejection: &Rejection) -> ApiError {
    ApiError::new(Code::SecondFactorRequired, rejection.to_string())
        .at("code")
        .remedy("send the code that the authenticator shows now, or a recovery code")
}

/// Handles a rejection by the log. Since the password was checked, the name may have been locked, the password may have been changed, or
/// the code may have been used.
fn told(
    admin: &Admin,
    row: &Administrator,
    proof: Option<FactorProof>,
    remote: &str,
    error: ProposalError,
) -> ApiError {
    let record = |reason: &str| admin.login_guard().record(Some(row.name.as_str()), remote, reason, None);
    match error {
        ProposalError::Rejected(Rejection::Administrators(LoginLocked { .. })) => {
            record(LOCKED);
            bad_credentials()
        }
        ProposalError::Rejected(
            Rejection::VersionConflict { .. } | Rejection::Administrators(NoSuchAdministrator { .. }),
        ) => {
            record("the administrator was changed during the login");
            bad_credentials()
        }
        ProposalError::Rejected(rejection @ Rejection::Administrators(CodeUsed | SecondFactorMissing { .. })) => {
            admin.login_guard().refused(row.name.as_str(), Some(&row.name), remote, &rejection.to_string());
            // Treat a used recovery code like an unknown one, even on a node that has not seen its use yet.
            let is_gone = matches!(proof, Some(FactorProof::RecoveryCode { .. }));
            if is_gone { bad_credentials() } else { code_needed(&rejection) }
        }
        other => {
            record(&other.to_string());
            other.into()
        }
    }
}

pub async fn list(admin: web::Data<Admin>, request: HttpRequest, _: Read) -> web::Json<Page<SessionView>> {
    let own = session_of(&admin, &request).map(|opened| opened.cookie.id);
    let state = admin.view().state;
    let now_ms = now_ms();
    let rows = state.administrators.login_sessions().iter().rev().filter(|(_, session)| session.expires_ms > now_ms);
    let items = rows.map(|(id, session)| describe(*id, session, own)).collect();
    web::Json(Page { items, next_cursor: None })
}

async fn current(
    admin: web::Data<Admin>,
    request: HttpRequest,
    Anybody(caller): Anybody,
) -> Result<web::Json<CurrentSession>, ApiError> {
    let cookie = own_cookie(&admin, &request, &caller)?;
    let state = admin.view().state;
    let session = state.administrators.login_sessions().get(&cookie.id).ok_or_else(no_session)?;
    let row = state.administrators.get(&session.administrator).ok_or_else(no_session)?;
    describe_current(&admin, row, &cookie).map(web::Json)
}

pub async fn end_current(
    admin: web::Data<Admin>,
    request: HttpRequest,
    Anybody(caller): Anybody,
) -> Result<HttpResponse, ApiError> {
    let cookie = own_cookie(&admin, &request, &caller)?;
    let applied = admin.change(&caller, Command::Administrators(EndLoginSession { id: cookie.id })).await?;
    Ok(HttpResponse::Ok().insert_header((SET_COOKIE, COOKIE.cleared())).json(done(&applied)))
}

/// Ends one of the caller's sessions, or anyone's if the caller has the administrator role.
pub async fn end(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    id: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let id = LoginSessionId::parse(&id).ok_or_else(|| ApiError::invalid("id", "this is not a valid session id"))?;
    let state = admin.view().state;
    let is_own = state
        .administrators
        .login_sessions()
        .get(&id)
        .is_some_and(|session| caller.is_in_person(&session.administrator));
    if !is_own {
        caller.require_administrator()?;
    }
    Ok(done(&admin.change(&caller, Command::Administrators(EndLoginSession { id })).await?))
}

fn own_cookie(admin: &Admin, request: &HttpRequest, caller: &Caller) -> Result<SessionCookie, ApiError> {
    let is_session = matches!(caller.credential, Credential::Session(_));
    let opened = session_of(admin, request).filter(|_| is_session);
    opened.map(|opened| opened.cookie).ok_or_else(no_session)
}

fn no_session() -> ApiError {
    ApiError::new(Code::NotFound, "this request has no session").remedy("open one: POST sessions")
}

fn describe(id: LoginSessionId, session: &LoginSession, own: Option<LoginSessionId>) -> SessionView {
    SessionView {
        id: id.to_string(),
        administrator: session.administrator.to_string(),
        created_at: from_ms(session.created_ms),
        expires_at: from_ms(session.expires_ms),
        remote: session.remote.clone(),
        user_agent: session.user_agent.clone(),
        has_second_factor: session.has_second_factor,
        is_current: own == Some(id),
    }
}

fn describe_current(admin: &Admin, row: &Administrator, cookie: &SessionCookie) -> Result<CurrentSession, ApiError> {
    let state = admin.view().state;
    let session = state.administrators.login_sessions().get(&cookie.id).ok_or_else(no_session)?;
    Ok(CurrentSession {
        view: describe(cookie.id, session, Some(cookie.id)),
        role: row.role,
        csrf_token: cookie.csrf_text(),
        idle_timeout_s: idle_timeout(&state).as_secs(),
        must_change_password: row.must_change_password || has_password_expired(&state, row, now_ms()),
        must_enrol_second_factor: must_enrol(&state, row),
    })
}
