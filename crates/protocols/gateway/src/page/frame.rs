//! The layout that all pages share.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderValue};
use askama::Template;
use flotilla_model::administrators;

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::page::assets::{ASSETS, Assets};
use flotilla_file_space::Problem;

const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

pub(super) struct Frame {
    pub(super) cluster: String,
    /// Empty if nobody is logged in.
    pub(super) who: String,
    pub(super) csrf: String,
    /// Set if the password has expired or expires soon.
    pub(super) password_warning: Option<String>,
}

impl Frame {
    pub(super) fn of_anybody(context: &Context) -> Self {
        Self {
            cluster: context.state().cluster().name.clone(),
            who: String::new(),
            csrf: String::new(),
            password_warning: None,
        }
    }

    pub(super) fn of(session: &Session) -> Self {
        Self {
            cluster: session.state.cluster().name.clone(),
            who: session.login.to_string(),
            csrf: session.cookie.csrf_text(),
            password_warning: password_warning(session),
        }
    }

    pub(super) fn assets(&self) -> &'static Assets {
        &ASSETS
    }
}

fn password_warning(session: &Session) -> Option<String> {
    let (state, now_ms) = (&session.state, now_ms());
    let expiry = administrators::account_password_expiry(state, state.partners.login_row(&session.login)?)?;
    if expiry.is_over(now_ms) {
        return Some(format!("Your password expired on {expiry}. Choose a new one to continue."));
    }
    expiry.is_near(now_ms).then(|| format!("Your password expires on {expiry}. Choose a new one before then."))
}

/// The notice about the previous action or the next step. Only fixed texts are shown, never the query itself.
pub(super) fn notice(query: Option<&str>) -> Option<&'static str> {
    let name = query?.split('&').find_map(|pair| pair.strip_prefix("notice="))?;
    match name {
        "sent" => Some("Your files were sent."),
        "deleted" => Some("The file was deleted."),
        "all-deleted" => Some("The selected items were deleted."),
        "folder-deleted" => Some("The folder was deleted."),
        "renamed" => Some("The file or folder was renamed."),
        "made" => Some("The folder was created."),
        "key-added" => Some("The key was added. You can use it for SFTP now."),
        "key-removed" => Some("The key was removed."),
        "password" => Some("The password was changed. Log in with the new one."),
        "over" => Some("Your session has ended. Log in again."),
        "out" => Some("You have logged out."),
        _ => None,
    }
}

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage<'a> {
    frame: Frame,
    title: &'a str,
    detail: &'a str,
    remedy: &'a str,
}

/// Renders an error page.
pub(super) fn problem(context: &Context, problem: Problem) -> HttpResponse {
    let frame = Frame::of_anybody(context);
    let code = problem.code();
    let (detail, remedy) = (sentence(problem.detail()), sentence(code.remedy));
    let page = ProblemPage { frame, title: code.title, detail: &detail, remedy: &remedy };
    let mut response = html(code.status, &page);
    for (name, value) in problem.headers() {
        response.headers_mut().insert(name, value);
    }
    // The browser must not prompt for a password.
    response.headers_mut().remove(header::WWW_AUTHENTICATE);
    response
}

/// Turns an API message, which is lower case and has no full stop, into a sentence.
pub(super) fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|letter| letter.to_uppercase().to_string()).unwrap_or_default();
    format!("{first}{}{}", letters.as_str(), if text.ends_with(['.', '?', '!']) { "" } else { "." })
}

/// Renders a page, falling back to a line of text if rendering fails.
pub(super) fn html(status: StatusCode, template: &impl Template) -> HttpResponse {
    match template.render() {
        Ok(body) => HttpResponse::build(status).content_type("text/html; charset=utf-8").body(body),
        Err(error) => {
            tracing::error!(%error, "a page could not be rendered");
            HttpResponse::InternalServerError().content_type("text/plain").body("the page could not be rendered\n")
        }
    }
}

pub(super) fn see_other(location: &str) -> HttpResponse {
    HttpResponse::SeeOther().insert_header((header::LOCATION, location)).finish()
}

/// Adds headers that forbid external content, framing and caching.
pub(super) fn guarded(mut response: HttpResponse) -> HttpResponse {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    if !headers.contains_key(header::CACHE_CONTROL) {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    response
}
