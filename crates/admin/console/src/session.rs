//! The end of a session: the script asks how long the session lasts, and extends it for a visitor who is still there.

use actix_web::{HttpRequest, HttpResponse, web};
use serde::Deserialize;
use serde_json::json;

use super::{Answer, Form, Visitor};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/session").get(show).post(extend));
}

/// A script's GET does not count as a use of the session.
async fn show(visitor: Visitor, request: HttpRequest) -> Answer {
    let (left_ms, can_extend) = crate::server::session_end(&visitor.admin, &request).unwrap_or_default();
    let facts = json!({ "left_ms": left_ms, "can_extend": can_extend, "owner": visitor.owner(), "csrf": visitor.csrf });
    Ok(HttpResponse::Ok().insert_header(("Cache-Control", "no-store")).json(facts))
}

#[derive(Deserialize)]
struct Nothing {}

/// Every form renews the cookie, so nothing is left to do here.
async fn extend(_: Form<Nothing>) -> Answer {
    Ok(HttpResponse::NoContent().finish())
}
