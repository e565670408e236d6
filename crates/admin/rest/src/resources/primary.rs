//! `cluster/primary`: shows the current primary and hands its role over.

use actix_web::web;
use flotilla_api::{HandOverAnswer, HandOverRequest, NodeStatus, PrimaryView, PromotionView};
use flotilla_config::parameters::Parameters;
use flotilla_model::{Command, Member, MemberRole, NodeId, RecordOperation};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Operate, Read};
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/primary", show).named("getPrimary", "The primary, and the other nodes in order of promotion");
    routes
        .post("/cluster/primary/handover", hand_over)
        .named("handOverPrimary", "Hands over the primary role; responds once the other node has it")
        .refuses(&[Code::NotFound, Code::WrongState]);
}

pub async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<PrimaryView> {
    let state = admin.view().state;
    let own = admin.parts().facts.status();
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let primary = own.consensus.primary;
    let member = |id: &NodeId| state.members.get(id);
    web::Json(PrimaryView {
        node: primary,
        name: primary.and_then(|node| member(&node)).map(|row| row.name.clone()),
        term: own.consensus.term,
        failback: parameters.fail_back().name().to_owned(),
        order: state.servers().iter().filter_map(member).map(|row| describe(row, &own)).collect(),
    })
}

/// Only the primary can tell for certain whether a node is far behind, and it checks that during the handover.
fn describe(member: &Member, own: &NodeStatus) -> PromotionView {
    let reason = if own.consensus.primary == Some(member.id) {
        Some("leads")
    } else if member.is_reserve() {
        Some("is a reserve")
    } else if !member.is_up() {
        Some("is down")
    } else if !own.consensus.voters.contains(&member.id) {
        Some("does not vote")
    } else {
        (member.role == MemberRole::Witness).then_some("is a witness")
    };
    PromotionView {
        node: member.id,
        name: member.name.clone(),
        is_able: reason.is_none(),
        reason: reason.map(str::to_owned),
    }
}

pub async fn hand_over(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    Body(request): Body<HandOverRequest>,
) -> Result<web::Json<HandOverAnswer>, ApiError> {
    let primary = admin
        .parts()
        .facts
        .status()
        .consensus
        .primary
        .ok_or_else(|| ApiError::new(Code::Unavailable, "there is no primary at the moment").remedy("try again"))?;
    let noted = Command::Audit(RecordOperation {
        operation: "primary.hand-over".to_owned(),
        subject: "the cluster".to_owned(),
        before: Some(format!("node {primary}")),
        after: Some(request.to.map_or_else(|| "the first that has caught up".to_owned(), |to| format!("node {to}"))),
    });
    // Record the operation first, so that nothing happens without a majority.
    admin.change(&caller, noted).await?;
    let answer = admin.ask(primary, NodeRequest::HandOver { to: request.to }).await?;
    let NodeAnswer::HandedOver { from, to, took_ms } = answer else {
        return Err(ApiError::internal("unexpected response from the primary"));
    };
    // Wait until this node follows the new primary before responding.
    admin.latest_view().await;
    Ok(web::Json(HandOverAnswer { from, to, took_ms }))
}
