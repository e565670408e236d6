//! What needs attention: the alerts that the console shows too, and what the doctor finds now and then.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use flotilla_client::alerts;
use flotilla_client::api::{ClusterStatus, Diagnosis, Finding, FindingLevel};
use jiff::Timestamp;

use super::picture::Picture;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Alert {
    pub(super) level: FindingLevel,
    pub(super) text: String,
}

/// Findings that only repeat that a node is down.
fn is_told(cluster: &ClusterStatus, finding: &Finding) -> bool {
    alerts::is_closed_port_of_dead_node(cluster, finding)
        || finding.check == "reach" && cluster.nodes.iter().any(|node| !node.is_up && node.node == finding.node)
}

/// The worst first.
pub(super) fn of(picture: &Picture, diagnosis: Option<&Result<Diagnosis, String>>) -> Vec<Alert> {
    let nodes: Vec<_> = picture.nodes.values().collect();
    let shared = alerts::of(&picture.cluster, &nodes, Timestamp::now()).into_iter();
    let told = |one: alerts::Alert| Alert { level: one.level, text: format!("{} {}", one.text, one.effect) };
    let mut alerts: Vec<_> = shared.map(told).collect();
    match diagnosis {
        None => {}
        Some(Err(reason)) => {
            alerts.push(Alert { level: FindingLevel::Ok, text: format!("the doctor could not look: {reason}") });
        }
        Some(Ok(found)) => {
            let bad = found.items.iter().filter(|finding| finding.level != FindingLevel::Ok);
            // Several nodes may report the same cause.
            let mut told = BTreeSet::new();
            for finding in bad.filter(|finding| !is_told(&picture.cluster, finding)) {
                if told.insert((&finding.check, &finding.detail)) {
                    let text = format!("doctor, node {}, {}: {}", finding.node, finding.check, finding.detail);
                    alerts.push(Alert { level: finding.level, text });
                }
            }
        }
    }
    alerts.sort_by_key(|alert| Reverse(alert.level));
    alerts
}
