//! Partners who are logged in with a browser: the cookie on a request, and the row that it belongs to.

use std::sync::Arc;
use std::time::Duration;

use actix_web::http::header::{self, HeaderValue};
use flotilla_model::{AccountName, State};
use flotilla_sessions::{CSRF_HEADER, CookieKind, Opened, SessionCookie};

use crate::context::{Context, now_ms};
use crate::request::head::Head;
use flotilla_partners::{Problem, codes, shut_out};

pub(crate) const COOKIE: CookieKind = CookieKind::new("__Host-flotilla-partner", b"flotilla v1 partner's cookie");

/// A partner who is logged in, and the state in which the account was found.
pub(crate) struct Session {
    pub(crate) account: AccountName,
    pub(crate) state: Arc<State>,
    pub(crate) cookie: SessionCookie,
}

impl Session {
    /// `None`: the request has no cookie of a session in force.
    pub(crate) async fn of(context: &Context, head: Head<'_>) -> Option<Self> {
        let cookie = opened(context, head)?.cookie;
        let (now_ms, mut state) = (now_ms(), context.state());
        if !state.partner_sessions.contains(&cookie.id)
            && cookie.is_fresh(now_ms)
            && let Some(latest) = context.latest().await
        {
            state = latest;
        }
        let session = state.partner_sessions.get(&cookie.id).filter(|session| session.expires_ms > now_ms)?;
        if cookie.is_idle(now_ms, idle_timeout(context, &state)) {
            return None;
        }
        let row = state.accounts.get(&session.account)?;
        if shut_out(&state, row, head.client()).is_some() {
            return None;
        }
        head.note_login();
        let account = session.account.clone();
        Some(Self { account, state, cookie })
    }

    /// For a form, which brings the CSRF token in a field.
    pub(crate) fn check_token(&self, shown: &[u8]) -> Result<(), Problem> {
        if self.cookie.has_csrf_token(shown) { Ok(()) } else { Err(token_wrong()) }
    }

    /// For other requests, which bring it in a header.
    pub(super) fn check_header(&self, head: Head<'_>) -> Result<(), Problem> {
        let shown = head.headers.get(CSRF_HEADER).map(HeaderValue::as_bytes).unwrap_or_default();
        let is_permitted = self.cookie.permits(head.method.as_str(), shown);
        if is_permitted { Ok(()) } else { Err(token_wrong().field(CSRF_HEADER)) }
    }
}

fn token_wrong() -> Problem {
    Problem::new(&codes::CSRF_TOKEN_WRONG, "what comes from a session needs the token of its page")
}

fn opened(context: &Context, head: Head<'_>) -> Option<Opened> {
    let headers = head.headers.get_all(header::COOKIE).filter_map(|value| value.to_str().ok());
    COOKIE.open(COOKIE.among(headers)?, &context.secrets.current())
}

fn idle_timeout(context: &Context, state: &State) -> Duration {
    context.parameters(state).session_idle_timeout()
}

/// `Set-Cookie` for the answer, if the cookie of the request is to be renewed. A cookie that cannot be sealed is no reason to refuse the request.
pub(crate) fn renewed(context: &Context, head: Head<'_>) -> Option<HeaderValue> {
    let opened = opened(context, head)?;
    let (state, now_ms) = (context.state(), now_ms());
    state.partner_sessions.get(&opened.cookie.id).filter(|session| session.expires_ms > now_ms)?;
    let cookie = opened.renewed(now_ms, idle_timeout(context, &state))?;
    HeaderValue::from_str(&COOKIE.set(&cookie, &context.secrets.current()).ok()?).ok()
}
