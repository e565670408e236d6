//! `statistics/history`: the performance history of the nodes.

use actix_web::web;
use flotilla_api::{History, HistoryQuery, to_ms};

use crate::Admin;
use crate::error::ApiError;
use crate::history::{self, HistoryRange};
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Read, now_ms};

const MEAN_MIN_S: u64 = 600;
const MEAN_MAX_S: u64 = 86_400;
const KEPT_MS: u64 = 30 * 86_400_000;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/statistics/history", show)
        .named("getHistory", "Node performance: samples from the last hour, or averages for up to 30 days")
        .explained(
            "Each node keeps its own history: one sample every ten seconds for an hour, and ten-minute averages for 30 days, which `every_s` \
            selects. Per-second rates are averages since the previous sample. A node that does not respond is listed with its `failure`.",
        )
        .refuses(&[Code::NotFound]);
}

pub(crate) async fn show(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<HistoryQuery>,
) -> Result<web::Json<History>, ApiError> {
    let nodes = admin.named_nodes(query.node);
    if let Some(node) = query.node.filter(|_| nodes.is_empty()) {
        return Err(flotilla_model::Rejection::Members(flotilla_model::NoSuchMember { node }).into());
    }
    let since_ms = query.since.map(to_ms);
    let wanted = match query.every_s {
        None => HistoryRange::Samples { since_ms },
        Some(every_s) if (MEAN_MIN_S..=MEAN_MAX_S).contains(&every_s) => {
            let now_ms = now_ms();
            HistoryRange::means(since_ms.unwrap_or(now_ms.saturating_sub(KEPT_MS)), every_s * 1000, now_ms)
        }
        Some(_) => {
            let detail = format!("the averaging interval must be between {MEAN_MIN_S} and {MEAN_MAX_S} s");
            return Err(ApiError::invalid("every_s", detail));
        }
    };
    Ok(web::Json(history::of_nodes(&admin, nodes, wanted).await))
}
