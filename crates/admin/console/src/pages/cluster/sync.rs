//! *Synchronisation*: verifies the continuous synchronisation, and repairs a node whose state differs.

use actix_web::web;
use askama::Template;
use flotilla_api::{RepairRequest, Repaired, SyncStatus, Verification};
use flotilla_model::NodeId;
use serde::Deserialize;

use crate::error::ApiError;
use crate::resources::{cluster, sync};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/cluster/sync").get(show))
        .service(web::resource("/cluster/sync/live").get(live))
        .service(web::resource("/cluster/sync/verify").post(verify))
        .service(web::resource("/cluster/sync/repair").post(repair));
}

#[derive(Template)]
#[template(path = "sync.html")]
struct SyncPage {
    frame: Frame,
    live: Live,
    verification: Option<Verification>,
    repaired: Option<Repaired>,
}

#[derive(Template)]
#[template(path = "sync_live.html")]
struct Live {
    status: SyncStatus,
    /// The primary can be repaired only after another node has taken over its role.
    primary: Option<NodeId>,
    may_administer: bool,
    csrf: String,
}

async fn read(visitor: &Visitor, frame: &Frame) -> Result<Live, ApiError> {
    let mut status = sync::show(visitor.admin.clone(), visitor.read()?).await.into_inner();
    let cluster = cluster::status(&visitor.admin);
    status.nodes.iter_mut().for_each(|node| node.name = cluster.label(node.node));
    let primary = visitor.admin.parts().facts.status().consensus.primary;
    Ok(Live { status, primary, may_administer: frame.may_administer, csrf: frame.csrf.clone() })
}

async fn with(visitor: &Visitor, verification: Option<Verification>, repaired: Option<Repaired>) -> Answer {
    let frame = visitor.frame("Synchronisation", Section::Nodes);
    let live = read(visitor, &frame).await?;
    let cluster = cluster::status(&visitor.admin);
    let verification = verification.map(|mut found| {
        found.nodes.iter_mut().for_each(|node| node.name = cluster.label(node.node));
        found
    });
    Ok(page(&SyncPage { frame, live, verification, repaired }))
}

async fn show(visitor: Visitor) -> Answer {
    with(&visitor, None, None).await
}

async fn live(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Synchronisation", Section::Nodes);
    Ok(page(&read(&visitor, &frame).await?))
}

#[derive(Deserialize)]
struct Nothing {}

/// Verification changes nothing, so the page is returned without a redirect. Reloading it runs the verification again.
async fn verify(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let found = sync::verify(visitor.admin.clone(), visitor.operate()?).await?.into_inner();
    with(&visitor, Some(found), None).await
}

#[derive(Deserialize)]
struct Repair {
    node: NodeId,
}

async fn repair(Form { visitor, fields }: Form<Repair>) -> Answer {
    let body = Body(RepairRequest { node: fields.node });
    let done = sync::repair(visitor.admin.clone(), visitor.administer()?, body).await?.into_inner();
    with(&visitor, None, Some(done)).await
}
