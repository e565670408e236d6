//! A node or an Edge in the cluster's picture. A card shows figures only if its subject has just reported them.

use askama::Template;
use flotilla_api::{ClusterNode, ClusterStatus, GmpStatus, NodeRole, NodeStatus, ReserveView};
use flotilla_model::Member;

use super::{is_down, state_of};
use crate::filters::{self, grouped};

/// The five actors: their names in a node's status, and on a card.
const ACTORS: [(&str, &str); 5] = [
    ("membership", "membership"),
    ("failover", "failover"),
    ("certificates", "certificates"),
    ("config-sync", "config sync"),
    ("gmp-pool", "pool"),
];
/// A larger pool is drawn as a bar with this many steps.
const SQUARES_MAX: u64 = 32;

#[derive(Default, Template)]
#[template(path = "cluster_card.html")]
pub(super) struct MachineCard {
    name: String,
    address: String,
    role: &'static str,
    /// The card's class: `leads`, `silent`, `lost`, or none.
    look: &'static str,
    /// Whether this is the responding node, from which all links are measured.
    is_here: bool,
    is_linked: bool,
    round_trip_us: Option<u64>,
    facts: Vec<String>,
    warnings: Vec<String>,
    pool: Option<PoolGauge>,
    actors: Vec<ActorLight>,
}

struct PoolGauge {
    text: String,
    /// The class of each square.
    squares: Vec<&'static str>,
    is_bar: bool,
}

struct ActorLight {
    name: &'static str,
    state: String,
    is_running: bool,
}

/// A number with its noun: `1 file`, `1,200 files`.
pub(super) fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(count), if count == 1 { "" } else { "s" })
}

impl PoolGauge {
    fn new(pool: &GmpStatus) -> Self {
        let squares = pool.workers.min(SQUARES_MAX);
        let filled = pool.busy.saturating_mul(squares).div_ceil(pool.workers.max(1));
        Self {
            text: format!("{} of {} busy", grouped(pool.busy), counted(pool.workers, "worker")),
            squares: (0..squares).map(|square| if square < filled { "working" } else { "idle" }).collect(),
            is_bar: pool.workers > SQUARES_MAX,
        }
    }
}

impl MachineCard {
    pub(super) fn of_node(
        cluster: &ClusterStatus,
        node: &ClusterNode,
        member: &Member,
        status: Option<&NodeStatus>,
    ) -> Self {
        let link = node.link.as_ref().filter(|link| link.is_connected);
        let mut card = Self {
            name: cluster.label(node.node),
            address: format!("/console/cluster/nodes/{}", node.node),
            role: role(node, member, status),
            is_here: node.node == cluster.answered_by,
            is_linked: link.is_some(),
            round_trip_us: status.and(link).and_then(|link| link.round_trip_us),
            ..Self::default()
        };
        if let Some(status) = status {
            card.add_status(member, status);
        } else if !is_down(node) {
            card.look = "silent";
            card.warnings.push("no answer, so its figures are unknown".to_owned());
        } else {
            card.look = "lost";
            card.warnings.push(state_of(node));
        }
        let mut reserves = cluster.reserve.iter().flat_map(|status| &status.reserves);
        if let Some(reserve) = reserves.find(|reserve| reserve.node == node.node) {
            card.add_reserve(reserve);
        }
        card
    }

    /// `connections` is `None` if the Edge does not report to this node.
    pub(super) fn of_edge(name: String, connections: Option<u64>, problem: Option<String>) -> Self {
        let unknown = || "no report, so its figures are unknown".to_owned();
        Self {
            address: format!("/console/integrations/{name}"),
            name,
            role: "Edge",
            look: if connections.is_some() { "" } else { "silent" },
            is_linked: connections.is_some(),
            facts: vec![connections.map_or_else(unknown, |open| counted(open, "connection"))],
            warnings: problem.into_iter().collect(),
            ..Self::default()
        }
    }

    pub(super) fn needs_attention(&self) -> bool {
        self.look == "silent" || !self.warnings.is_empty() || self.actors.iter().any(|actor| !actor.is_running)
    }

    fn add_status(&mut self, member: &Member, status: &NodeStatus) {
        let files = &status.files;
        let used_bytes = files.disk_size_bytes.saturating_sub(files.disk_free_bytes);
        let percent = used_bytes.saturating_mul(100).checked_div(files.disk_size_bytes);
        let disk = percent.map_or_else(|| "disk unknown".to_owned(), |percent| format!("disk {percent} %"));
        if member.is_full() {
            self.facts.push(format!("{} · {disk}", counted(status.gateway.connections, "connection")));
            self.pool = Some(PoolGauge::new(&status.gmp));
        } else {
            self.facts.push(if member.is_witness() { "holds no files".to_owned() } else { disk });
        }
        if files.repaired_total > 0 {
            self.facts.push(format!("copies restored since its start: {}", grouped(files.repaired_total)));
        }
        if status.consensus.leads() {
            self.look = "leads";
        }
        let conditions = [
            (!member.is_up(), "has not rejoined yet"),
            (status.is_stopping, "stopping"),
            (status.consensus.is_without_quorum(), "no contact with a majority"),
            (member.leaving.is_some(), "draining"),
            (member.is_full() && member.stopped_tm.is_some(), "processing is stopped"),
        ];
        self.warnings.extend(conditions.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()));
        self.warnings.extend(files.store_fault.iter().map(|fault| format!("cannot store files: {fault}")));
        let failure = files.repair_failure.as_ref().or(files.rebalancing.obstacle.as_ref());
        self.warnings.extend(failure.map(|failure| format!("cannot copy files: {failure}")));
        for (key, name) in ACTORS {
            let reported = status.actors.iter().find(|actor| actor.name == key);
            if reported.is_some() || member.is_full() {
                let state = reported.map_or("unknown", |actor| actor.state.as_str());
                self.actors.push(ActorLight { name, state: state.to_owned(), is_running: state == "running" });
            }
        }
    }

    fn add_reserve(&mut self, reserve: &ReserveView) {
        match reserve.problem() {
            Some(problem) => self.warnings.push(problem),
            None if reserve.missing_files > 0 => {
                self.facts.push(format!("{} still to copy", counted(reserve.missing_files, "file")));
            }
            None => self.facts.push("follows the main cluster".to_owned()),
        }
    }
}

/// A silent node's role in the consensus may be outdated, so only its kind is shown.
fn role(node: &ClusterNode, member: &Member, status: Option<&NodeStatus>) -> &'static str {
    match status.map(|status| status.consensus.role) {
        _ if member.is_reserve() => "reserve",
        _ if member.is_witness() => "witness",
        Some(NodeRole::Learner) => "stand-by",
        Some(role) => role.name(),
        None if !is_down(node) => "unknown",
        None => "down",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_of_any_size_fits_its_card_and_one_busy_worker_shows() {
        for (busy, workers, filled, squares) in [(0, 0, 0, 0), (7, 16, 7, 16), (1, 1_000, 1, 32), (500, 1_000, 16, 32)]
        {
            let gauge = PoolGauge::new(&GmpStatus { busy, workers, ..GmpStatus::default() });
            assert_eq!(gauge.squares.len(), squares);
            assert_eq!(gauge.squares.iter().filter(|class| **class == "working").count(), filled);
        }
    }
}
