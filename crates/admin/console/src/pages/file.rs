//! The page for one file: its full history and the available actions.

use actix_web::web;
use askama::Template;
use flotilla_api::{EventView, TransferView, to_ms};
use serde::Deserialize;

use crate::error::ApiError;
use crate::resources::{cluster, event_operations, events, transfers};
use crate::{Answer, Form, Frame, Section, Tone, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/files/{id}").get(show))
        .service(web::resource("/files/{id}/live").get(live))
        .service(web::resource("/files/{id}/retry").post(retry));
}

#[derive(Template)]
#[template(path = "file.html")]
struct FilePage {
    frame: Frame,
    live: Live,
}

#[derive(Template)]
#[template(path = "file_live.html")]
struct Live {
    transfer: TransferView,
    /// Present until processing has finished.
    event: Option<EventView>,
    /// Node ids and names.
    names: Vec<(u64, String)>,
    may_operate: bool,
    is_delegate: bool,
    /// False until a new cluster has created its key for receipts.
    can_sign: bool,
    /// The archive has files of the transfer.
    is_archived: bool,
    /// The sites and accounts to which the visitor can send archived files again.
    resendable: std::collections::BTreeSet<String>,
    csrf: String,
}

impl Live {
    fn node(&self, id: &flotilla_model::NodeId) -> String {
        let found = self.names.iter().find(|(known, _)| *known == id.0);
        found.map_or_else(|| format!("node {id}"), |(_, name)| name.clone())
    }

    fn saved_on(&self) -> String {
        let names: Vec<_> = self.transfer.replicas.iter().map(|node| self.node(node)).collect();
        names.join(" and ")
    }

    /// The kind and target of each step that has not run yet.
    fn ahead(&self) -> Vec<(&'static str, String)> {
        let Some(event) = &self.event else { return Vec::new() };
        let tried = event.runs.iter().map(|run| run.step + 1).max().unwrap_or(0).max(event.next_step);
        event.steps.iter().skip(tried as usize).map(flotilla_api::StepView::summary).collect()
    }

    /// The time since the file was stored.
    fn after_ms(&self, at: &jiff::Timestamp) -> u64 {
        to_ms(*at).saturating_sub(to_ms(self.transfer.stored_at))
    }

    fn may_decide(&self) -> bool {
        self.may_operate
    }

    fn form_token(&self) -> &str {
        &self.csrf
    }

    fn is_in(&self, state: &str) -> bool {
        self.event.as_ref().is_some_and(|event| event.state == state)
    }

    /// Whether the state comes from a scheduled run, which the account's upload route cannot repeat.
    fn is_of_schedule(&self) -> bool {
        self.transfer.is_run() || self.event.as_ref().is_some_and(|event| event.transfer.is_none())
    }

    fn can_resend(&self, to: &flotilla_api::DestinationView) -> bool {
        to.state == "delivered" && !to.is_resend && self.resendable.contains(&to.name)
    }

    fn failed_step(&self) -> u32 {
        self.event.as_ref().map_or(0, |event| event.doubtful_step.unwrap_or(event.next_step)) + 1
    }
}

async fn read(visitor: &Visitor, frame: &Frame, id: u64) -> Result<Live, ApiError> {
    let admin = &visitor.admin;
    let transfer = transfers::show(admin.clone(), visitor.read_of()?, web::Path::from(id)).await?.into_inner();
    let event = match transfer.event {
        // The event may finish between the two reads.
        Some(event) => events::show(admin.clone(), visitor.read_of()?, web::Path::from(event)).await.ok(),
        None => None,
    };
    let (cluster, state) = (cluster::status(admin), admin.view().state);
    let archived = || state.archive.of_transfer(flotilla_model::TransferId(id));
    let sent = archived().filter_map(|(_, row)| row.delivery()).filter(|_| frame.may_operate && !frame.is_delegate);
    let resendable = sent.map(|delivery| delivery.destination.name.clone()).collect();
    let is_archived = archived().next().is_some();
    Ok(Live {
        transfer,
        event: event.map(web::Json::into_inner),
        names: cluster.nodes.iter().map(|node| (node.node.0, cluster.label(node.node))).collect(),
        may_operate: frame.may_operate,
        is_delegate: frame.is_delegate,
        can_sign: admin.view().state.audit.key().is_some(),
        is_archived,
        resendable,
        csrf: frame.csrf.clone(),
    })
}

async fn show(visitor: Visitor, id: web::Path<u64>) -> Answer {
    let frame = visitor.frame(format!("Transfer {id}"), Section::Files);
    let live = read(&visitor, &frame, *id).await?;
    Ok(page(&FilePage { frame, live }))
}

async fn live(visitor: Visitor, id: web::Path<u64>) -> Answer {
    let frame = visitor.frame(format!("Transfer {id}"), Section::Files);
    Ok(page(&read(&visitor, &frame, *id).await?))
}

#[derive(Deserialize)]
struct Nothing {}

/// Retries, starting at the failed step.
async fn retry(Form { visitor, fields: Nothing {} }: Form<Nothing>, id: web::Path<u64>) -> Answer {
    let found = transfers::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(*id)).await?.into_inner();
    let event = found.event.ok_or_else(|| ApiError::not_found("No step of this file has failed"))?;
    event_operations::retry(visitor.admin.clone(), visitor.operate_of()?, web::Path::from(event)).await?;
    Ok(see_other(&format!("/console/files/{id}")))
}
