//! The cluster's health as shown on every page: a one-line summary and the alerts.

use std::cmp::Reverse;

use actix_web::web;
use askama::Template;
use flotilla_api::{
    ClusterNode, ClusterStatus, FindingLevel, NodeRole, NodeStatus, ZoneProblem, ZoneProblemKind, from_ms,
};
use flotilla_client::alerts::{self, Alert, NO_MAJORITY};
use flotilla_model::{DeadlineState, recovery};

use super::{Answer, Tone, Visitor, filters, page};
use crate::resources::{cluster, deadlines, zones};
use crate::server::now_ms;
use crate::{Admin, statuses};

/// The page of the alert about expected files.
pub(super) const MISSING_FILES_PAGE: &str = "expected-files?state=missing";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/health").get(live));
}

#[derive(Template)]
#[template(path = "health.html")]
pub(super) struct Health {
    pub(super) alerts: Vec<Alert>,
    pub(super) headline: String,
    pub(super) attention: u64,
    /// The number of requests that the visitor can approve.
    pub(super) approvals: u64,
}

impl Health {
    pub(super) fn new(admin: &Admin, cluster: &ClusterStatus, nodes: &[NodeStatus]) -> Self {
        let has_zones = admin.view().state.members.has_zones();
        let zone_problems = if has_zones { zones::outlook(admin, nodes).problems } else { Vec::new() };
        let nodes: Vec<_> = nodes.iter().collect();
        let mut alerts = alerts::of(cluster, &nodes, from_ms(now_ms()));
        alerts.extend(missing_files(admin));
        alerts.extend(old_site(admin));
        let lacks_majority = alerts.iter().any(|alert| alert.text == NO_MAJORITY);
        alerts.extend(zone_alerts(zone_problems, lacks_majority));
        alerts.sort_by_key(|alert| Reverse(alert.level));
        Self { headline: headline(cluster, &alerts), attention: attention(cluster), approvals: 0, alerts }
    }

    /// The last known health.
    pub(super) fn known(admin: &Admin, cluster: &ClusterStatus) -> Self {
        Self::new(admin, cluster, &statuses::known(admin))
    }

    fn tone(&self) -> &'static str {
        self.alerts.first().map_or("ok", |worst| worst.level.tone())
    }
}

/// Late files raise no alert, because they have come and need no action.
fn missing_files(admin: &Admin) -> Option<Alert> {
    let state = admin.view().state;
    let text = match deadlines::missed(&state, DeadlineState::Missing).as_slice() {
        [] => return None,
        [(account, key)] => format!("Expected files are missing: {} of {account}.", key.name),
        all => format!("Expected files are missing for {} deadlines.", all.len()),
    };
    let effect = "Fix the cause, or call the partner.".to_owned();
    let page = MISSING_FILES_PAGE.to_owned();
    let runbook = "/manual/runbooks/files-missing.html";
    Some(Alert { level: FindingLevel::Warning, text, effect, page, runbook })
}

fn old_site(admin: &Admin) -> Option<Alert> {
    let addresses: Vec<String> =
        recovery::old_nodes(&admin.view().state).into_iter().map(|old| old.mesh_address).collect();
    (!addresses.is_empty()).then(|| Alert {
        level: FindingLevel::Warning,
        text: format!("These nodes of the old cluster may still be running: {}.", addresses.join(", ")),
        effect: "A running node may deliver files a second time. See 'flotilla reserve old-site'.".to_owned(),
        page: "cluster".to_owned(),
        runbook: "/manual/runbooks/old-site-returns.html",
    })
}

/// The problems of the zones, without those that follow from another alert. The page *Zones* lists all of them.
fn zone_alerts(problems: Vec<ZoneProblem>, lacks_majority: bool) -> impl Iterator<Item = Alert> {
    let is_zone_down = problems.iter().any(|problem| problem.kind == ZoneProblemKind::ZoneDown);
    let is_shown = move |problem: &ZoneProblem| match problem.kind {
        ZoneProblemKind::NotCurrent => !lacks_majority,
        ZoneProblemKind::LossNotSurvived => !is_zone_down,
        // The cached statuses may lack a disk that the page would ask for.
        ZoneProblemKind::LossUnknown => false,
        _ => true,
    };
    problems.into_iter().filter(is_shown).map(|problem| {
        let mut letters = problem.detail.chars();
        let text = letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).chain(['.']).collect();
        let runbook = match problem.kind {
            ZoneProblemKind::ZoneDown => "/manual/runbooks/zone-lost.html",
            ZoneProblemKind::UploadsRefused | ZoneProblemKind::UploadsInOneZone => {
                "/manual/runbooks/uploads-lack-zone.html"
            }
            ZoneProblemKind::LossNotSurvived => "/manual/runbooks/zone-loss-not-survived.html",
            ZoneProblemKind::ShortOfZones => "/manual/runbooks/files-short-of-zones.html",
            _ => "/manual/how-to/data-centres.html",
        };
        Alert { level: problem.level, text, effect: String::new(), page: "cluster/zones".to_owned(), runbook }
    })
}

/// The number of events that are waiting for an operator.
pub(super) fn attention(cluster: &ClusterStatus) -> u64 {
    cluster.queue.dead + cluster.queue.outcome_unknown + cluster.queue.held
}

fn headline(cluster: &ClusterStatus, alerts: &[Alert]) -> String {
    let is_down = |node: &&ClusterNode| !node.is_up || node.role == NodeRole::Down;
    let down = cluster.nodes.iter().filter(is_down).count();
    if alerts.first().is_some_and(|worst| worst.text == NO_MAJORITY) {
        return "No majority".to_owned();
    }
    if down > 0 {
        let all = cluster.nodes.len();
        return format!("{down} of {all} {} down", if all == 1 { "node" } else { "nodes" });
    }
    let counted = |count: usize, one: &str| format!("{count} {one}{}", if count == 1 { "" } else { "s" });
    let failed = alerts.iter().filter(|alert| alert.level == FindingLevel::Failed).count();
    match (failed, alerts.len()) {
        (0, 0) => "Healthy".to_owned(),
        (0, warnings) => counted(warnings, "warning"),
        (problems, _) => counted(problems, "problem"),
    }
}

async fn live(visitor: Visitor) -> Answer {
    visitor.read()?;
    let nodes = statuses::all(&visitor.admin).await;
    let health = Health::new(&visitor.admin, &cluster::status(&visitor.admin), &nodes);
    Ok(page(&Health { approvals: visitor.awaited_approvals(), ..health }))
}
