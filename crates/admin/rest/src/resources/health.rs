//! `/livez` and `/readyz`, for load balancers and supervisors. Both are public and report only health.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{ReadyFor, ReadyStatus};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::Admin;
use crate::interface::{Routes, Tag};

/// Query of `GET /readyz`. Unknown parameters are ignored, because load balancers add their own.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ReadyQuery {
    /// After the node's start, also wait until files with only one copy are repaired.
    copies: Option<bool>,
}

pub(super) fn add(routes: &mut Routes) {
    routes.chapter_at_top(Tag::Health);
    routes.get("/livez", live).named("getLiveness", "Succeeds as long as the process is responsive");
    routes
        .get("/readyz", ready)
        .named("getReadiness", "Whether this node should get traffic")
        .answers_json::<ReadyStatus>(StatusCode::OK, "It should")
        .answers_json::<ReadyStatus>(
            StatusCode::SERVICE_UNAVAILABLE,
            "The node is not ready; the body gives the reasons",
        );
    routes
        .get("/readyz/member", member)
        .named("getMemberReadiness", "Whether this node has caught up with its cluster, even if it serves no partners")
        .answers_json::<ReadyStatus>(StatusCode::OK, "It has")
        .answers_json::<ReadyStatus>(StatusCode::SERVICE_UNAVAILABLE, "It has not; the body gives the reasons");
}

pub(crate) async fn live() -> &'static str {
    "live\n"
}

async fn ready(admin: web::Data<Admin>, query: web::Query<ReadyQuery>) -> HttpResponse {
    let purpose = if query.copies == Some(true) { ReadyFor::Eviction } else { ReadyFor::Partners };
    answer(admin.parts().facts.ready(purpose))
}

async fn member(admin: web::Data<Admin>) -> HttpResponse {
    answer(admin.parts().facts.ready(ReadyFor::Cluster))
}

fn answer(status: ReadyStatus) -> HttpResponse {
    let code = if status.is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    HttpResponse::build(code).json(status)
}
