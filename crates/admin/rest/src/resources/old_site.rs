//! `cluster/oldSite`: the nodes that a promotion has replaced, until they confirm that they have stopped.

use actix_web::web;
use flotilla_api::{NodeStatus, OldNodeView, OldSite, from_ms};
use flotilla_model::{OldNode, State, recovery};
use prometheus_client::registry::Registry;

use super::metrics::gauge;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Read, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/oldSite", show).named("getOldSite", "The old nodes that have not confirmed the promotion");
    routes
        .post("/cluster/oldSite/endNotices", end_notices)
        .named("endOldSiteNotices", "Stops sending notices to the old nodes that have not confirmed the promotion")
        .explained("Also ends the announcements of a restore. Use this only when those nodes can never run again.")
        .refuses(&[Code::VersionConflict]);
}

async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<OldSite> {
    web::Json(view(&admin.view().state))
}

async fn end_notices(admin: web::Data<Admin>, Administer(caller): Administer) -> Result<web::Json<OldSite>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let notices = recovery::end_of_notices(&state, |_| true, &caller.name, now_ms());
    for command in notices.into_iter().chain(recovery::end_of_announcements(&state, &caller.name, now_ms())) {
        admin.change(&caller, command).await?;
    }
    Ok(web::Json(view(&admin.view().state)))
}

fn view(state: &State) -> OldSite {
    let last = recovery::promotions(state).pop();
    let shown = |old: OldNode| OldNodeView {
        node: old.node,
        name: old.name,
        address: old.mesh_address,
        cluster_id: old.former_cluster,
    };
    OldSite {
        promoted_at: last.as_ref().map(|last| from_ms(last.promoted_ms)),
        is_forced: last.is_some_and(|last| last.is_forced),
        unconfirmed: recovery::old_nodes(state).into_iter().map(shown).collect(),
        announced_at: recovery::announcements(state, now_ms()).into_iter().flat_map(|one| one.addresses).collect(),
    }
}

pub(super) fn metrics(registry: &mut Registry, state: &State, status: &NodeStatus) {
    let help = "Nodes of a replaced cluster that have not confirmed that they have stopped";
    gauge(registry, "old_site_unconfirmed_nodes", help, recovery::old_nodes(state).len() as u64);
    gauge(
        registry,
        "rival_nodes",
        "Nodes of a second running cluster that this node hears",
        status.rival_nodes.len() as u64,
    );
}
