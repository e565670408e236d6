//! Answers in place of a page.

use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use askama::Template;

use super::assets::{ASSETS, Assets};
use super::{LOGIN_PATH, PASSWORD_PATH, filters, see_other};
use crate::error::ApiError;
use crate::problems::Code;

#[derive(Debug)]
pub(super) enum Refusal {
    /// To the login, and back to this path afterwards.
    LogIn {
        then: String,
    },
    /// A password that was given out has to be changed first.
    SetPassword,
    /// A link on another site's page led here: the browser sends the session's cookie when our own page asks again.
    AskAgain,
    Problem(ApiError),
    /// Errors of the fields of a form; at least one.
    Fields(Vec<ApiError>),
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

    /// For a page that somebody wanted to see.
    pub(super) fn of_page(request: &HttpRequest, error: ApiError) -> Self {
        let is_get = request.method() == Method::GET;
        match error.code {
            Code::NoCredentials | Code::SessionOver => {
                // A form is lost then; what it would have done has not happened.
                // Over HTTP/2 the request's URI names scheme and host besides.
                let path = request.uri().path_and_query().map(ToString::to_string);
                let then = path.filter(|_| is_get).unwrap_or_default();
                Self::LogIn { then }
            }
            Code::PasswordChangeRequired => Self::SetPassword,
            Code::CrossSite if is_get => Self::AskAgain,
            _ => Self::Problem(error),
        }
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::LogIn { .. } => formatter.write_str("log in first"),
            Self::SetPassword => formatter.write_str("set a password first"),
            Self::AskAgain => formatter.write_str("ask again"),
            Self::Problem(error) => error.fmt(formatter),
            Self::Fields(errors) => write!(formatter, "{} fields are wrong", errors.len()),
        }
    }
}

#[derive(Template)]
#[template(path = "problem.html")]
struct ProblemPage<'a> {
    assets: &'static Assets,
    title: &'a str,
    /// The first one names the kind of all.
    errors: &'a [ApiError],
}

#[derive(Template)]
#[template(path = "ask_again.html")]
struct AskAgainPage;

impl ResponseError for Refusal {
    fn status_code(&self) -> StatusCode {
        match self {
            Self::LogIn { .. } | Self::SetPassword => StatusCode::SEE_OTHER,
            Self::AskAgain => StatusCode::OK,
            Self::Problem(error) => error.status,
            Self::Fields(errors) => errors.first().map_or(StatusCode::BAD_REQUEST, |error| error.status),
        }
    }

    fn error_response(&self) -> HttpResponse {
        match self {
            Self::LogIn { then } if then.is_empty() => see_other(LOGIN_PATH),
            Self::LogIn { then } => {
                let then = percent_encoding::utf8_percent_encode(then, percent_encoding::NON_ALPHANUMERIC);
                see_other(&format!("{LOGIN_PATH}?next={then}"))
            }
            Self::SetPassword => see_other(PASSWORD_PATH),
            Self::AskAgain => html(StatusCode::OK, &AskAgainPage),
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

/// In the words of a form, which has no conditions and no resources.
pub(super) fn in_words(error: &ApiError) -> ApiError {
    match error.code {
        Code::VersionConflict => {
            let detail = "Somebody else has changed this, and your change was not saved";
            ApiError::new(error.code, detail).mend("reload the page and repeat your change")
        }
        _ => error.clone(),
    }
}

fn problem(errors: &[ApiError]) -> HttpResponse {
    let errors: Vec<ApiError> = errors.iter().map(in_words).collect();
    let (status, title) = errors
        .first()
        .map_or((StatusCode::BAD_REQUEST, "The form is not complete"), |error| (error.status, error.code.title()));
    html(status, &ProblemPage { assets: &ASSETS, title, errors: &errors })
}

/// A page, or in the worst case a line of text.
pub(super) fn html(status: StatusCode, template: &impl Template) -> HttpResponse {
    match template.render() {
        Ok(body) => HttpResponse::build(status).content_type("text/html; charset=utf-8").body(body),
        Err(error) => {
            tracing::error!(%error, "a page could not be rendered");
            HttpResponse::InternalServerError().content_type("text/plain").body("the page could not be rendered\n")
        }
    }
}
