//! Evaluates the set-up steps. Each result describes the current status and names the nodes concerned.

use flotilla_api::{CertificateView, ClusterNode, ManagerState, NodeRole};
use flotilla_config::parameters::{CLUSTER_CRYPTO_ALIAS, TlsPort};

use super::facts::Facts;

const THREADS: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";
const SIZING: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.sizing";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Done,
    /// The step is waiting for somebody to act.
    Open,
    Failed,
}

pub(super) struct Step {
    /// The step's number in the set-up procedure.
    pub(super) number: &'static str,
    pub(super) title: &'static str,
    pub(super) tone: Tone,
    pub(super) finding: String,
    /// The path of the page where the step is done, and the button's label.
    pub(super) page: (&'static str, &'static str),
}

impl Tone {
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Done => "ok",
            Self::Open => "warn",
            Self::Failed => "bad",
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Open => "open",
            Self::Failed => "failed",
        }
    }

    fn of(is_done: bool) -> Self {
        if is_done { Self::Done } else { Self::Open }
    }
}

fn names_of<'a>(facts: &Facts, nodes: impl Iterator<Item = &'a ClusterNode>) -> String {
    nodes.map(|node| facts.cluster.label(node.node)).collect::<Vec<_>>().join(", ")
}

/// `failed` is `None` if the visitor may not run the diagnostics.
pub(super) fn names(failed: Option<Vec<String>>) -> Step {
    let (tone, finding) = match failed {
        None => (Tone::Open, "An operator can open Diagnostics to check this.".to_owned()),
        Some(failed) if failed.is_empty() => {
            (Tone::Done, "Every node resolves and reaches all servers, forward and reverse.".to_owned())
        }
        Some(failed) => (Tone::Failed, failed.join("; ")),
    };
    let title = "Every host resolves every server that it talks to";
    Step { number: "1", title, tone, finding, page: ("/console/doctor", "Diagnostics") }
}

pub(super) fn all(facts: &Facts) -> Vec<Step> {
    vec![
        primary(facts),
        shared_secret(facts),
        secondaries(facts),
        own_authorities(facts),
        exchanged_authorities(facts),
        stopped(facts),
        servers(facts),
        certificate(facts),
        on_every_node(facts),
        alias(facts),
        mode(facts),
        started(facts),
        synchronised(facts),
        under_load(facts),
    ]
}

fn primary(facts: &Facts) -> Step {
    let leader = facts.cluster.nodes.iter().find(|node| Some(node.node) == facts.cluster.primary);
    let is_first = facts.cluster.nodes.first().map(|node| node.node) == facts.cluster.primary;
    let (tone, finding) = match leader {
        None => (Tone::Failed, "There is no primary: a majority of the nodes must be running.".to_owned()),
        Some(node) if is_first => (
            Tone::Done,
            format!("{} is the primary and is first in the promotion order.", facts.cluster.label(node.node)),
        ),
        Some(node) => (
            Tone::Done,
            format!(
                "{} is the primary. Another node is first in the order of promotion.",
                facts.cluster.label(node.node)
            ),
        ),
    };
    Step { number: "2", title: "A primary is chosen", tone, finding, page: ("/console/cluster", "Nodes") }
}

fn shared_secret(facts: &Facts) -> Step {
    let missing = facts.secret.rotation.as_ref().filter(|row| row.finished_at.is_none()).map(|row| &row.missing);
    let fingerprint = &facts.secret.fingerprint;
    let (tone, finding) = match missing {
        Some(missing) if !missing.is_empty() => {
            let nodes: Vec<_> = missing.iter().map(ToString::to_string).collect();
            (Tone::Open, format!("It is being replaced by {fingerprint}. Nodes without it: {}.", nodes.join(", ")))
        }
        _ => (Tone::Done, format!("All nodes have the secret {fingerprint}.")),
    };
    let title = "The cluster secret is on every node";
    Step { number: "3", title, tone, finding, page: ("/console/secret", "Cluster secret") }
}

fn secondaries(facts: &Facts) -> Step {
    let nodes = &facts.cluster.nodes;
    let down: Vec<_> = nodes.iter().filter(|node| !node.is_up || node.role == NodeRole::Down).collect();
    let (tone, finding) = if facts.cluster.main_site_nodes() < 2 {
        (Tone::Open, "There is only one node. Add two more to survive the loss of one.".to_owned())
    } else if down.is_empty() {
        (Tone::Done, format!("{} nodes are running. No licence is needed.", nodes.len()))
    } else {
        (Tone::Failed, format!("Down: {}.", names_of(facts, down.into_iter())))
    };
    let title = "The secondaries are installed";
    Step { number: "4", title, tone, finding, page: ("/console/cluster/add", "Add node") }
}

fn own_authorities(facts: &Facts) -> Step {
    let has_own = |node: &&ClusterNode| {
        facts.authorities.iter().any(|authority| authority.is_current && authority.node == Some(node.node))
    };
    let without: Vec<_> = facts.cluster.nodes.iter().filter(|node| !has_own(node)).collect();
    let finding = if without.is_empty() {
        "Every node has its own.".to_owned()
    } else {
        format!("Without one: {}.", names_of(facts, without.iter().copied()))
    };
    let title = "Each node has an internal CA";
    Step { number: "5", title, tone: Tone::of(without.is_empty()), finding, page: CERTIFICATES }
}

const CERTIFICATES: (&str, &str) = ("/console/certificates", "Certificates");

/// The certificates that nodes present to each other.
fn shown(facts: &Facts) -> impl Iterator<Item = &CertificateView> {
    facts.certificates.iter().filter(|row| row.ports.iter().any(|port| port == TlsPort::Cluster.name()))
}

fn exchanged_authorities(facts: &Facts) -> Step {
    let stranger = shown(facts).find(|row| row.authority.is_none());
    let (tone, finding) = match stranger {
        None => (Tone::Done, format!("All nodes trust the same {} CAs.", facts.authorities.len())),
        Some(row) => {
            let node = row.node.map_or_else(String::new, |node| format!(" of node {node}"));
            (Tone::Failed, format!("No node trusts the CA of {}{node}. Import it.", row.alias))
        }
    };
    let title = "CA certificates are exchanged between all nodes";
    Step { number: "6", title, tone, finding, page: ("/console/certificates#trust", "Certificates") }
}

fn stopped(facts: &Facts) -> Step {
    let stopped = facts.managers.iter().filter(|row| row.state == ManagerState::Stopped).count();
    let finding = format!("Not needed for any change. It is stopped on {stopped} of {} nodes.", facts.managers.len());
    let title = "Processing is stopped";
    Step { number: "7", title, tone: Tone::Done, finding, page: ("/console/control", "Processing") }
}

fn servers(facts: &Facts) -> Step {
    let order = names_of(facts, facts.cluster.nodes.iter());
    let finding = format!("The same on all nodes: {order}.");
    let title = "The promotion order names every node, the primary first";
    Step { number: "8–13", title, tone: Tone::Done, finding, page: ("/console/cluster", "Nodes") }
}

fn certificate(facts: &Facts) -> Step {
    let alias = facts.value(CLUSTER_CRYPTO_ALIAS);
    let (tone, finding) = match shown(facts).min_by_key(|row| row.not_after) {
        Some(first) => {
            let until = first.not_after.strftime("%Y-%m-%d");
            (
                Tone::Done,
                format!(
                    "{alias}. The first one expires on {until}. Certificates of internal CAs are renewed automatically."
                ),
            )
        }
        None => (Tone::Failed, format!("No node has a certificate named {alias}.")),
    };
    let title = "A local certificate for cluster traffic";
    Step { number: "14", title, tone, finding, page: ("/console/certificates#generate", "Certificates") }
}

fn on_every_node(facts: &Facts) -> Step {
    let lacks = |node: &&ClusterNode| !shown(facts).any(|row| row.node == Some(node.node));
    let without: Vec<_> = facts.cluster.nodes.iter().filter(lacks).collect();
    let refused = shown(facts).find(|row| row.refusal.is_some());
    let (tone, finding) = match refused {
        _ if !without.is_empty() => (
            Tone::Open,
            format!("Missing on {}. Export it, and import it there.", names_of(facts, without.into_iter())),
        ),
        Some(row) => {
            let node = row.node.map_or_else(String::new, |node| format!(" of node {node}"));
            (Tone::Failed, format!("{}{node} {}.", row.alias, row.refusal.as_deref().unwrap_or_default()))
        }
        None => (Tone::Done, "Every node has a certificate that the others accept.".to_owned()),
    };
    let title = "Exported, and imported on each secondary";
    Step { number: "15–16", title, tone, finding, page: ("/console/certificates#import", "Certificates") }
}

fn alias(facts: &Facts) -> Step {
    let alias = facts.value(CLUSTER_CRYPTO_ALIAS);
    let finding = format!("{alias}, on all nodes.");
    let page = ("/console/parameters/Cluster.Crypto.Alias", "Change");
    Step {
        number: "17",
        title: "Cluster.Crypto.Alias names that certificate",
        tone: Tone::of(!alias.is_empty()),
        finding,
        page,
    }
}

fn mode(facts: &Facts) -> Step {
    let mode = facts.cluster.mode.as_str();
    let finding = match mode {
        "active" => "Active: all nodes serve partners and process files.",
        "passive" => "Passive: only the primary serves partners. The others stand by.",
        _ => "Disabled: this node runs standalone.",
    };
    let page = ("/console/parameters/Cluster.mode", "Change");
    Step {
        number: "18",
        title: "Cluster.mode is active",
        tone: Tone::of(mode == "active"),
        finding: finding.to_owned(),
        page,
    }
}

fn started(facts: &Facts) -> Step {
    let is_waiting = |state| matches!(state, ManagerState::Stopped | ManagerState::Draining);
    let waiting: Vec<_> =
        facts.managers.iter().filter(|row| is_waiting(row.state)).map(|row| facts.cluster.label(row.node)).collect();
    let unknown: Vec<_> = facts
        .managers
        .iter()
        .filter(|row| row.state == ManagerState::Unknown)
        .map(|row| facts.cluster.label(row.node))
        .collect();
    let (tone, finding) = if !unknown.is_empty() {
        (Tone::Failed, format!("Not reached: {}.", unknown.join(", ")))
    } else if waiting.is_empty() {
        (Tone::Done, "It runs on all nodes.".to_owned())
    } else {
        (Tone::Open, format!("Stopped on {}.", waiting.join(", ")))
    };
    let title = "Processing is started";
    Step { number: "19", title, tone, finding, page: ("/console/control", "Processing") }
}

fn synchronised(facts: &Facts) -> Step {
    let differs = facts.sync.nodes.iter().find(|row| row.differs_at_index.is_some());
    let agreed = facts.sync.nodes.iter().filter_map(|row| row.agreed_index).min();
    let (tone, finding) = match (differs, agreed) {
        (Some(row), _) => (Tone::Failed, format!("The data of {} differs. Repair it.", facts.cluster.label(row.node))),
        (None, Some(index)) => (Tone::Done, format!("Continuous. All nodes last matched at log index {index}.")),
        (None, None) => (Tone::Done, "Continuous. Verify it on the Synchronisation page.".to_owned()),
    };
    let title = "The secondaries are synchronised";
    Step { number: "20", title, tone, finding, page: ("/console/cluster/sync", "Synchronisation") }
}

fn under_load(facts: &Facts) -> Step {
    let threads = facts.value(THREADS);
    let sizing = facts.value(SIZING);
    let finding = match sizing {
        "auto" => format!("Automatic, up to {threads} on each node."),
        _ => format!("{threads} on each node. For higher loads, set sizing to auto."),
    };
    let page = ("/console/parameters/Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads", "Change");
    Step { number: "+", title: "The workers are sized for the load", tone: Tone::Done, finding, page }
}
