//! The web console: what the REST interface can do, as pages for people.
//!
//! Pages are rendered here and work without scripts; a script of ours keeps figures fresh. Each page calls the function that answers
//! the REST resource of the same name, under the same guard, so both show the same and allow the same.
//!
//! | file | subject |
//! |---|---|
//! | `pages` | a file for each page |
//! | `frame`, `health`, `visitor`, `assets` | what all pages have around them |
//! | `form`, `refusal`, `notice`, `shown_once` | forms and their answers |
//! | `listed`, `download` | lists, and files to save |
//! | `filters`, `tone`, `deeds`, `chart` | how values, states, rows of the audit log and series are shown |

mod assets;
mod chart;
mod deeds;
mod download;
mod filters;
mod form;
mod frame;
mod health;
mod listed;
mod notice;
mod pages;
mod refusal;
mod shown_once;
mod tone;
mod visitor;

use actix_web::middleware::{DefaultHeaders, from_fn};
use actix_web::{HttpResponse, web};

use crate::error::ApiError;
use form::{Form, Upload};
use frame::{Frame, Section, page};
use refusal::Refusal;
use tone::Tone;
use visitor::Visitor;

/// Where an administrator sets a new password: all that one with a given-out password may do, but to log out.
pub(crate) const PASSWORD_PATH: &str = "/console/password";
pub(crate) const LOGOUT_PATH: &str = "/console/logout";
const START_PATH: &str = "/console/overview";
const DELEGATES_START_PATH: &str = "/console/files";
const QUEUE_PATH: &str = "/console/queue";
/// The queue as a whole is none of their business.
const DELEGATES_QUEUE_PATH: &str = "/console/queue/events";
const LOGIN_PATH: &str = "/console/login";

/// Nothing from elsewhere, nothing inline, no frame around it, forms to this server only.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
     form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

type Answer = Result<HttpResponse, Refusal>;

pub(crate) fn configure(config: &mut web::ServiceConfig) {
    let headers = DefaultHeaders::new()
        .add(("Content-Security-Policy", CONTENT_SECURITY_POLICY))
        .add(("Cross-Origin-Opener-Policy", "same-origin"))
        .add(("Referrer-Policy", "same-origin"));
    let scope = web::scope("/console")
        .wrap(from_fn(refusal::within_frame))
        .wrap(headers)
        .service(web::resource(["", "/"]).get(start))
        .configure(assets::configure)
        .configure(health::configure)
        .configure(pages::configure)
        .default_service(web::to(nothing_here));
    config.service(web::resource("/").get(start)).service(scope);
}

async fn start() -> HttpResponse {
    see_other(START_PATH)
}

async fn nothing_here(_: Visitor) -> Answer {
    Err(ApiError::not_found("The console has no such page").into())
}

/// After a form: the browser fetches the page anew, and a reload does not send the form again.
fn see_other(path: &str) -> HttpResponse {
    HttpResponse::SeeOther().insert_header(("Location", path)).finish()
}
