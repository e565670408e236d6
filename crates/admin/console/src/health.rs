//! The cluster's health as shown on every page: a one-line summary and the alerts.

use actix_web::web;
use askama::Template;
use flotilla_api::{ClusterNode, ClusterStatus, FindingLevel, NodeRole, NodeStatus, from_ms};
use flotilla_client::alerts::{self, Alert, NO_MAJORITY};

use super::{Answer, Tone, Visitor, filters, page};
use crate::resources::cluster;
use crate::server::now_ms;
use crate::{Admin, statuses};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/health").get(live));
}

#[derive(Template)]
#[template(path = "health.html")]
pub(super) struct Health {
    pub(super) alerts: Vec<Alert>,
    headline: String,
    attention: u64,
}

impl Health {
    pub(super) fn new(cluster: &ClusterStatus, nodes: &[NodeStatus]) -> Self {
        let nodes: Vec<_> = nodes.iter().collect();
        let alerts = alerts::of(cluster, &nodes, from_ms(now_ms()));
        Self { headline: headline(cluster, &alerts), attention: attention(cluster), alerts }
    }

    /// The last known health.
    pub(super) fn known(admin: &Admin, cluster: &ClusterStatus) -> Self {
        Self::new(cluster, &statuses::known(admin))
    }

    fn tone(&self) -> &'static str {
        self.alerts.first().map_or("ok", |worst| worst.level.tone())
    }
}

/// The number of events that are waiting for an operator.
pub(super) fn attention(cluster: &ClusterStatus) -> u64 {
    cluster.queue.dead + cluster.queue.outcome_unknown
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
    Ok(page(&Health::new(&cluster::status(&visitor.admin), &nodes)))
}
