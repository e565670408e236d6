//! Responses that replace the requested page. For a logged-in administrator, they keep the menu and the form's input.
//!
//! The script moves the error messages from this page to the fields of the original form. Without scripts, the page shows the invalid
//! fields again and includes the others as hidden fields.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::REFERER;
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, ResponseError};
use askama::Template;
use flotilla_api::account_settings;

use super::assets::{ASSETS, Assets};
use super::filed::{self, Filed};
use super::{Frame, LOGIN_PATH, PASSWORD_PATH, Section, Visitor, conflict, filters, menu, see_other};
use crate::error::ApiError;
use crate::problems::Code;

#[derive(Debug)]
pub(super) enum Refusal {
    /// Redirect to the login page, and return to this path afterwards.
    LogIn {
        then: String,
        /// The value of `ended` for the login page; empty if there was no session.
        ended: &'static str,
    },
    /// The visitor must first set a new password or set up a second factor.
    SetPassword,
    /// The request followed a link from another site. The browser sends the session cookie only when our own page repeats the request.
    AskAgain,
    /// The node admits nobody, so the page has only fixed text.
    NoMajority,
    Problem(ApiError),
    /// One or more errors in the fields of a form.
    Fields(Vec<ApiError>),
    /// The change waits for approval. A page needs this only to show a secret with the answer.
    Filed(Filed),
}

impl From<ApiError> for Refusal {
    fn from(error: ApiError) -> Self {
        Self::Problem(error)
    }
}

impl Refusal {
    pub(super) fn errors(&self) -> &[ApiError] {
        match self {
            Self::Problem(error) => std::slice::from_ref(error),
            Self::Fields(errors) => errors,
            _ => &[],
        }
    }

    /// Converts an error that occurred while serving a page.
    pub(super) fn of_page(request: &HttpRequest, error: ApiError) -> Self {
        let is_get = request.method() == Method::GET;
        match error.code {
            Code::NoCredentials | Code::SessionOver => {
                if request.path() == "/console/logout" {
                    return Self::LogIn { then: String::new(), ended: "" };
                }
                if !is_get {
                    return Self::LogIn { then: page_of_form(request), ended: "form" };
                }
                // The request URI may also include the scheme and host.
                let then = request.uri().path_and_query().map(ToString::to_string).unwrap_or_default();
                Self::LogIn { then, ended: if error.code == Code::SessionOver { "session" } else { "" } }
            }
            Code::PasswordChangeRequired | Code::SecondFactorNotEnrolled => Self::SetPassword,
            Code::CrossSite if is_get => Self::AskAgain,
            _ if is_get && crate::server::lacks_majority(&error) => Self::NoMajority,
            _ => Self::Problem(error),
        }
    }
}

/// The page from which a form was sent, or else the list that the form belongs to.
fn page_of_form(request: &HttpRequest) -> String {
    let referrer = request.headers().get(REFERER).and_then(|value| value.to_str().ok()?.parse::<Uri>().ok());
    let page = referrer.and_then(|uri| uri.path_and_query().map(ToString::to_string));
    page.or_else(|| menu::page_above(request.path()).map(str::to_owned)).unwrap_or_default()
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::LogIn { .. } => formatter.write_str("log in first"),
            Self::SetPassword => formatter.write_str("set a password first"),
            Self::AskAgain => formatter.write_str("ask again"),
            Self::NoMajority => formatter.write_str("no majority"),
            Self::Filed(filed) => write!(formatter, "{filed:?}"),
            Self::Problem(error) => error.fmt(formatter),
            Self::Fields(errors) => write!(formatter, "{} fields are invalid", errors.len()),
        }
    }
}

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage<'a> {
    assets: &'static Assets,
    title: &'a str,
    /// The first error determines the status and title of the page.
    errors: &'a [ApiError],
}

#[derive(Template)]
#[template(path = "ask_again.html")]
struct AskAgainPage;

#[derive(Template)]
#[template(path = "no_majority.html")]
struct NoMajorityPage {
    assets: &'static Assets,
}

impl ResponseError for Refusal {
    fn status_code(&self) -> StatusCode {
        match self {
            Self::LogIn { .. } | Self::SetPassword => StatusCode::SEE_OTHER,
            Self::AskAgain => StatusCode::OK,
            Self::NoMajority => StatusCode::SERVICE_UNAVAILABLE,
            Self::Filed(_) => StatusCode::ACCEPTED,
            Self::Problem(error) => error.status,
            Self::Fields(errors) => errors.first().map_or(StatusCode::BAD_REQUEST, |error| error.status),
        }
    }

    fn error_response(&self) -> HttpResponse {
        match self {
            Self::LogIn { then, ended } => {
                let next = percent_encoding::utf8_percent_encode(then, percent_encoding::NON_ALPHANUMERIC);
                match (then.is_empty(), ended.is_empty()) {
                    (true, true) => see_other(LOGIN_PATH),
                    (false, true) => see_other(&format!("{LOGIN_PATH}?next={next}")),
                    (_, false) => see_other(&format!("{LOGIN_PATH}?next={next}&ended={ended}")),
                }
            }
            // `within_frame` writes the page.
            Self::Filed(_) => HttpResponse::Accepted().finish(),
            Self::SetPassword => see_other(PASSWORD_PATH),
            Self::AskAgain => html(StatusCode::OK, &AskAgainPage),
            Self::NoMajority => html(self.status_code(), &NoMajorityPage { assets: &ASSETS }),
            Self::Problem(error) => {
                if error.status.is_server_error() {
                    tracing::warn!(code = error.code.name(), detail = %error.detail, "a page could not be shown");
                }
                problem(std::slice::from_ref(error))
            }
            Self::Fields(errors) => problem(errors),
        }
    }
}

/// Rewords an API error for a form, because console users never see terms such as precondition or resource.
pub(super) fn in_words(error: &ApiError) -> ApiError {
    match error.code {
        Code::VersionConflict => {
            let detail = "Somebody else has changed this in the meantime, so your change was not saved";
            ApiError::new(error.code, detail).remedy("reload the page and repeat your change")
        }
        Code::CsrfTokenWrong if error.field.is_some() => {
            let detail = "This page is from an earlier session, so nothing was saved";
            ApiError::new(error.code, detail).remedy("send the form again, and reload the page if that fails too")
        }
        _ => {
            let mut plain = error.clone();
            plain.detail = super::prose::with_setting_labels(&error.detail);
            plain
        }
    }
}

fn problem(errors: &[ApiError]) -> HttpResponse {
    let errors: Vec<ApiError> = errors.iter().map(in_words).collect();
    let (status, title) = errors
        .first()
        .map_or((StatusCode::BAD_REQUEST, "The form is not complete"), |error| (error.status, error.code.title()));
    html(status, &ProblemPage { assets: &ASSETS, title, errors: &errors })
}

/// Renders a page, falling back to a line of plain text if rendering fails.
pub(super) fn html(status: StatusCode, template: &impl Template) -> HttpResponse {
    rendered(status, template.render())
}

fn rendered(status: StatusCode, page: askama::Result<String>) -> HttpResponse {
    match page {
        Ok(body) => HttpResponse::build(status).content_type("text/html; charset=utf-8").body(body),
        Err(error) => {
            tracing::error!(%error, "a page could not be rendered");
            HttpResponse::InternalServerError().content_type("text/plain").body("the page could not be rendered\n")
        }
    }
}

/// The form fields that were submitted with the request.
#[derive(Clone, Default)]
pub(super) struct SentFields(pub(super) Vec<(String, String)>);

/// REST field names and their form equivalents, where the two differ. The table of account settings has its own.
const NAMES_IN_FORMS: [(&str, &str); 6] = [
    ("urls", "address"),
    ("urls", "issuer"),
    ("password", "code"),
    ("quota_bytes", "quota_mb"),
    ("lifetime_s", "days"),
    ("lifetime_s", "hours"),
];

/// Fields whose values are never sent back to the browser.
const SECRETS: [&str; 12] = [
    "password",
    "old",
    "again",
    "current",
    "code",
    "private_key",
    "passphrase",
    "secret",
    "proxy_password",
    "session_token",
    "api_key",
    "client_certificate",
];

impl SentFields {
    fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(sent, _)| sent == name)
    }

    /// The form field that a REST error refers to: `rights[2].folder` maps to `rights`, and `directory.base_dn` to `base_dn`.
    fn field_of(&self, error: &ApiError) -> Option<String> {
        let field = error.field.as_deref()?;
        let words = std::iter::once(field).chain(field.rsplit(['.', '[']));
        let settings = account_settings::ALL.iter().map(|setting| (setting.name, setting.form.name));
        let pairs = NAMES_IN_FORMS.into_iter().chain(settings);
        let renamed = |word| pairs.clone().filter(move |(name, _)| *name == word).map(|(_, name)| name);
        let mut names = words.flat_map(|word| std::iter::once(word).chain(renamed(word)));
        Some(names.find(|name| self.has(name)).unwrap_or(field).to_owned())
    }
}

#[derive(Template)]
#[template(path = "refused.html")]
struct RefusedPage {
    frame: Frame,
    errors: Vec<ApiError>,
    /// Empty unless a field can be corrected.
    fields: Vec<Field>,
}

struct Field {
    name: String,
    value: String,
    is_wrong: bool,
    /// A secret that was entered, and has to be entered again.
    is_secret: bool,
    has_lines: bool,
}

impl Field {
    fn label(&self) -> String {
        self.name.replace('_', " ")
    }
}

pub(super) async fn within_frame(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> actix_web::Result<ServiceResponse<BoxBody>> {
    let answer = next.call(request).await?;
    let refusal = answer.response().error().and_then(|error| error.as_error::<Refusal>());
    let given = if let Some(Refusal::Filed(filed)) = refusal { Some(filed.clone()) } else { None };
    let refused = || refusal.and_then(|refusal| page(answer.request(), refusal.errors()));
    let other = filed::answer(answer.request(), given).or_else(refused);
    Ok(match other {
        Some(page) => answer.into_response(page),
        None => answer.map_into_boxed_body(),
    })
}

fn page(request: &HttpRequest, errors: &[ApiError]) -> Option<HttpResponse> {
    let first = errors.first()?;
    let visitor = request.extensions().get::<Visitor>()?.clone();
    let sent = request.extensions().get::<SentFields>().cloned().unwrap_or_default();
    let name = sent.0.iter().find(|(field, _)| field == "name").map(|(_, name)| name.as_str());
    let reworded = |error: &ApiError| {
        let mut error = ApiError { field: sent.field_of(error), ..in_words(error) };
        if error.code == Code::VersionConflict
            && let Some(change) = conflict::last_change(&visitor, request.path(), name)
        {
            error.detail = format!("{}: {}", error.detail, change.trim_end_matches([' ', '.']));
        }
        error
    };
    let errors: Vec<_> = errors.iter().map(reworded).collect();
    let field = |(name, value): (String, String)| {
        // A private key may have been pasted into any field.
        let is_key = value.contains("PRIVATE KEY") || value.contains("PuTTY-User-Key-File");
        let is_secret = is_key || (SECRETS.contains(&name.as_str()) && !value.is_empty());
        let has_lines = value.contains('\n') || name == "private_key";
        let is_wrong = errors.iter().any(|error| error.field.as_ref() == Some(&name));
        Field { value: if is_secret { String::new() } else { value }, name, is_wrong, is_secret, has_lines }
    };
    let mut fields: Vec<_> = sent.0.into_iter().map(field).collect();
    if fields.iter().all(|field| !field.is_wrong) {
        fields.clear();
    }
    let frame = Frame { notice: None, path: String::new(), ..visitor.frame(first.code.title(), Section::Own) };
    Some(html(first.status, &RefusedPage { frame, errors, fields }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rest_errors_are_mapped_to_form_fields() {
        let sent = SentFields(
            ["issuer", "rights", "base_dn", "hours", "bandwidth"].map(|name| (name.into(), String::new())).into(),
        );
        for (field, expected) in [
            ("rights[2].folder", "rights"),
            ("directory.base_dn", "base_dn"),
            ("urls[0]", "issuer"),
            ("bytes_per_second", "bandwidth"),
            ("lifetime_s", "hours"),
            ("other", "other"),
        ] {
            assert_eq!(sent.field_of(&ApiError::invalid(field, "")).as_deref(), Some(expected));
        }
    }
}
