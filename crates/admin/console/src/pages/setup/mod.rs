//! *Set-up*: the set-up procedure that users know from other file-transfer servers. Each step shows its status and links to the page where
//! it is carried out.

mod facts;
mod steps;

use actix_web::web;
use askama::Template;
use flotilla_api::{Finding, FindingLevel};
use serde::Deserialize;

use crate::resources::doctor;
use crate::{Answer, Frame, Section, Visitor, page};
use facts::Facts;
use steps::{Step, Tone};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/setup").get(show)).service(web::resource("/setup/live").get(live));
}

#[derive(Template)]
#[template(path = "setup.html")]
struct SetupPage {
    frame: Frame,
    names: Step,
    live: Live,
}

#[derive(Template)]
#[template(path = "setup_live.html")]
struct Live {
    steps: Vec<Step>,
    names: Names,
}

/// The status of the step that appears above the live-updating part of the page.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Names {
    are_right: bool,
}

impl Live {
    fn done(&self) -> usize {
        self.steps.iter().filter(|step| step.tone == Tone::Done).count() + usize::from(self.names.are_right)
    }
}

async fn show(visitor: Visitor) -> Answer {
    let names = names(&visitor).await;
    let are_right = names.tone == Tone::Done;
    let live = Live { steps: steps::all(&Facts::read(&visitor).await?), names: Names { are_right } };
    Ok(page(&SetupPage { frame: visitor.frame("Set-up checklist", Section::Setup), names, live }))
}

async fn live(visitor: Visitor, names: web::Query<Names>) -> Answer {
    Ok(page(&Live { steps: steps::all(&Facts::read(&visitor).await?), names: names.into_inner() }))
}

/// This step is checked separately, because it makes every node dial all its peers and integrations, which is too costly to do every two
/// seconds.
async fn names(visitor: &Visitor) -> Step {
    let Ok(operate) = visitor.operate() else { return steps::names(None) };
    let findings = doctor::examine_nodes(&visitor.admin, operate).await;
    steps::names(Some(failed_names(&findings)))
}

/// The doctor's failed findings about names, ports and reachability.
fn failed_names(findings: &[Finding]) -> Vec<String> {
    let is_meant = |check: &str| matches!(check, "names" | "ports" | "reach");
    let failed = findings.iter().filter(|one| one.level == FindingLevel::Failed && is_meant(&one.check));
    failed.map(|one| format!("node {}: {}", one.node, one.detail)).collect()
}
