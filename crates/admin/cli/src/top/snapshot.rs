//! The cluster data from one round of polling, and the alerts derived from it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::summary::finding_lines;
use flotilla_api::{
    ClusterNode, ClusterStatus, Diagnosis, EventStatistics, Finding, FindingLevel, LaneView, ManagerState, ManagerView,
    NodeId, NodeRole, NodeStatus,
};
use flotilla_client::alerts;
use jiff::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Alert {
    pub(super) level: FindingLevel,
    pub(super) text: String,
    /// The address of the manual's page that tells what to do.
    pub(super) runbook: Option<String>,
}

/// Whether a finding only repeats that a node is down.
fn repeats_node_down(cluster: &ClusterStatus, finding: &Finding) -> bool {
    alerts::is_closed_port_of_dead_node(cluster, finding)
        || finding.check == "reach" && cluster.nodes.iter().any(|node| !node.is_up && node.node == finding.node)
}

/// Returns the alerts, most severe first.
pub(super) fn of(snapshot: &ClusterSnapshot, diagnosis: Option<&anyhow::Result<Diagnosis>>) -> Vec<Alert> {
    let nodes: Vec<_> = snapshot.nodes.values().collect();
    let shared = alerts::of(&snapshot.cluster, &nodes, Timestamp::now()).into_iter();
    let address = |page: &str| format!("{}{page}", snapshot.answered_by);
    let told = |one: alerts::Alert| Alert {
        level: one.level,
        text: format!("{} {}", one.text, one.effect),
        runbook: Some(address(one.runbook)),
    };
    let mut alerts: Vec<_> = shared.map(told).collect();
    match diagnosis {
        None => {}
        Some(Err(reason)) => {
            let text = format!("the doctor could not run: {reason}");
            alerts.push(Alert { level: FindingLevel::Ok, text, runbook: None });
        }
        Some(Ok(found)) => {
            let lines = finding_lines(&found.items);
            let bad = lines.iter().filter(|finding| finding.level != FindingLevel::Ok);
            // Several nodes may report the same cause.
            let mut told = BTreeSet::new();
            for finding in bad.filter(|finding| !repeats_node_down(&snapshot.cluster, finding)) {
                if told.insert((&finding.check, &finding.detail)) {
                    let text = format!("doctor, node {}, {}: {}", finding.node, finding.check, finding.detail);
                    alerts.push(Alert { level: finding.level, text, runbook: finding.manual.as_deref().map(address) });
                }
            }
        }
    }
    alerts.sort_by_key(|alert| Reverse(alert.level));
    alerts
}

/// The cluster at one moment.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ClusterSnapshot {
    pub(super) answered_by: String,
    /// The responding node could not confirm its data with a majority.
    pub(super) is_stale: bool,
    pub(super) cluster: ClusterStatus,
    pub(super) statistics: EventStatistics,
    pub(super) lanes: Vec<LaneView>,
    /// Empty if this round returned no data about the Transaction Managers.
    pub(super) managers: Vec<ManagerView>,
    /// Each node's own status, for the nodes that responded.
    pub(super) nodes: BTreeMap<NodeId, NodeStatus>,
}

/// A message from the task that polls the cluster.
#[derive(Debug)]
pub(super) enum PollMessage {
    Snapshot(Box<ClusterSnapshot>),
    /// No node responded. Holds the reason.
    Failure(String),
    /// The findings of `doctor`, or the reason why it could not run.
    Diagnosis(anyhow::Result<Diagnosis>),
}

/// A node's health, ordered from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Down,
    /// The responding node has no contact with this node.
    NotHeard,
    Stopping,
    /// The node's Transaction Manager was stopped.
    NoWork,
    /// The node's Transaction Manager was stopped and is finishing the events in progress.
    Draining,
    Good,
}

impl Health {
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::NotHeard => "not heard",
            Self::Stopping => "stopping",
            Self::NoWork => "not processing",
            Self::Draining => "draining",
            Self::Good => "good",
        }
    }
}

impl ClusterSnapshot {
    pub(super) fn health(&self, node: &ClusterNode) -> Health {
        if !node.is_up || node.role == NodeRole::Down {
            return Health::Down;
        }
        if node.link.as_ref().is_some_and(|link| !link.is_connected) {
            return Health::NotHeard;
        }
        if self.nodes.get(&node.node).is_some_and(|status| status.is_stopping) {
            return Health::Stopping;
        }
        match self.manager(node.node).map(|row| row.state) {
            Some(ManagerState::Stopped) => Health::NoWork,
            Some(ManagerState::Draining) => Health::Draining,
            _ => Health::Good,
        }
    }

    pub(super) fn manager(&self, node: NodeId) -> Option<&ManagerView> {
        self.managers.iter().find(|row| row.node == node)
    }

    /// The number of busy workers, and the maximum.
    pub(super) fn workers(&self, node: NodeId) -> Option<(u64, u64)> {
        if let Some(status) = self.nodes.get(&node) {
            return Some((status.gmp.busy, status.gmp.threads_max));
        }
        let row = self.manager(node)?;
        row.busy.zip(row.workers)
    }

    /// The number of unfinished events that do not need an operator's decision.
    pub(super) fn depth(&self) -> u64 {
        let queue = &self.cluster.queue;
        queue.ready + queue.waiting + queue.blocked + queue.leased
    }
}
