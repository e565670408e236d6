//! The live picture of the cluster, as the responding node sees it: a headline, the machines in their places, and missing copies.

use std::collections::BTreeMap;

use askama::Template;
use flotilla_api::{ClusterNode, ClusterStatus, NodeStatus, Prediction, UploadOutlook, from_ms};
use flotilla_model::{Integration, Member, State};
use jiff::Timestamp;

use super::cards::{MachineCard, counted};
use crate::resources::zones::{self, Survival};
use crate::server::now_ms;
use crate::{Admin, filters};

#[derive(Template)]
#[template(path = "cluster_picture.html")]
pub(super) struct ClusterPicture {
    headline: String,
    survival: String,
    tone: &'static str,
    verdict: &'static str,
    partners: String,
    groups: Vec<MachineGroup>,
    /// Sentences about the copies that are missing.
    repairs: Vec<String>,
    seen_from: String,
    seen_at: Timestamp,
}

struct MachineGroup {
    title: String,
    cards: Vec<MachineCard>,
}

/// The frames of the picture, in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum MachinePlace {
    Zone(String),
    Unplaced,
    Witness,
    Reserve,
}

impl MachinePlace {
    fn of(member: &Member) -> Self {
        match &member.zone {
            _ if member.is_reserve() => Self::Reserve,
            Some(zone) => Self::Zone(zone.to_string()),
            None if member.is_witness() => Self::Witness,
            None => Self::Unplaced,
        }
    }

    fn title(self, state: &State) -> String {
        match self {
            Self::Zone(name) => format!("Zone {name}"),
            Self::Unplaced if state.members.has_zones() => "Without a zone".to_owned(),
            Self::Unplaced => "Nodes".to_owned(),
            Self::Witness => "Witness".to_owned(),
            Self::Reserve => "Reserve".to_owned(),
        }
    }
}

impl ClusterPicture {
    /// `statuses` are those of the nodes that have just answered, beginning with this node's.
    pub(super) fn new(admin: &Admin, cluster: &ClusterStatus, statuses: &[NodeStatus]) -> Self {
        let state = admin.view().state;
        let survival = zones::survival(admin, statuses, |node| cluster.label(node));
        let is_missing = |node: &&ClusterNode| statuses.iter().all(|status| status.node != node.node);
        let missing: Vec<&ClusterNode> = cluster.nodes.iter().filter(is_missing).collect();
        let mut groups = node_groups(&state, cluster, statuses);
        groups.extend(edge_group(admin, &state, statuses));
        let is_current = survival.uploads != UploadOutlook::Unknown;
        let repairs = if is_current { repairs(&state, statuses) } else { Vec::new() };
        let has_warning = groups.iter().flat_map(|group| &group.cards).any(MachineCard::needs_attention);
        let is_closed = state.members.is_handed_over();
        let (tone, verdict) = match survival.survives {
            _ if !is_current => ("bad", "State unknown"),
            _ if is_closed => ("warn", "Closed"),
            _ if survival.uploads == UploadOutlook::Refused || survival.unavailable_contents > 0 => {
                ("bad", "Disrupted")
            }
            _ if has_warning || !repairs.is_empty() => ("warn", "Degraded"),
            Prediction::Yes => ("ok", "Redundant"),
            Prediction::No => ("warn", "Not redundant"),
            Prediction::Unknown => ("warn", "Redundancy unknown"),
        };
        let headline = if !is_current {
            "This node is catching up, or no primary with a majority has answered it.".to_owned()
        } else if is_closed {
            "This cluster is closed for a switch to its reserve.".to_owned()
        } else {
            [attendance(cluster, &missing), service(&survival, &missing, is_serving(&state, statuses))].concat()
        };
        Self {
            headline,
            survival: survival.sentence,
            tone,
            verdict,
            partners: partners(statuses, &missing),
            groups,
            repairs,
            seen_from: cluster.label(cluster.answered_by),
            seen_at: from_ms(now_ms()),
        }
    }
}

fn attendance(cluster: &ClusterStatus, missing: &[&ClusterNode]) -> String {
    let condition = if missing.iter().all(|node| super::is_down(node)) { "down" } else { "not answering" };
    match (missing, cluster.nodes.len()) {
        ([], 1) => "The only node is running.".to_owned(),
        ([], 2) => "Both nodes are running.".to_owned(),
        ([], all) => format!("All {all} nodes are running."),
        ([node], _) => format!("Node {} is {condition}.", cluster.label(node.node).trim_start_matches("node ")),
        (_, all) => format!("{} of {all} nodes are {condition}.", missing.len()),
    }
}

/// Whether a full node has answered that is neither stopping nor stopped by an operator.
fn is_serving(state: &State, statuses: &[NodeStatus]) -> bool {
    let staying = statuses.iter().filter(|status| !status.is_stopping);
    let mut members = staying.filter_map(|status| state.members.get(&status.node));
    members.any(|member| member.is_full() && member.is_up() && member.stopped_tm.is_none())
}

/// The sentences that follow the attendance, each after a space.
fn service(survival: &Survival, missing: &[&ClusterNode], is_serving: bool) -> String {
    let mut text = String::new();
    if survival.uploads == UploadOutlook::Refused {
        text.push_str(" Uploads are refused.");
    }
    if survival.unavailable_contents > 0 {
        return format!("{text} {} cannot be reached.", counted(survival.unavailable_contents, "file"));
    }
    // The outlook counts a silent node as running, so its good news applies only to nodes that were declared lost.
    if is_serving && text.is_empty() && !missing.is_empty() && missing.iter().all(|node| !node.is_up) {
        text.push_str(" Partners are served, and no file was stored only there.");
    }
    text
}

fn partners(statuses: &[NodeStatus], missing: &[&ClusterNode]) -> String {
    let connections = counted(statuses.iter().map(|status| status.gateway.connections).sum(), "connection");
    let transfers = statuses.iter().map(|status| status.gateway.uploads + status.gateway.downloads).sum();
    let scope = if missing.iter().any(|node| node.is_up) { ", on the nodes that answered" } else { "" };
    format!("{connections} · {} in transit{scope}", counted(transfers, "file"))
}

fn node_groups(state: &State, cluster: &ClusterStatus, statuses: &[NodeStatus]) -> Vec<MachineGroup> {
    let mut places = BTreeMap::<MachinePlace, Vec<MachineCard>>::new();
    for node in &cluster.nodes {
        let Some(member) = state.members.get(&node.node) else { continue };
        let status = statuses.iter().find(|status| status.node == node.node);
        places.entry(MachinePlace::of(member)).or_default().push(MachineCard::of_node(cluster, node, member, status));
    }
    places.into_iter().map(|(place, cards)| MachineGroup { title: place.title(state), cards }).collect()
}

fn edge_group(admin: &Admin, state: &State, statuses: &[NodeStatus]) -> Option<MachineGroup> {
    let reports = admin.parts().edges.as_ref().map(|edges| edges.counts()).unwrap_or_default();
    let problems = &statuses.first()?.integration_problems;
    let mut cards = Vec::new();
    for (name, _) in state.integrations.iter().filter(|(_, row)| row.kind == Integration::EDGE) {
        let connections = reports.get(name).map(|counts| u64::from(counts.open));
        let name = name.to_string();
        let problem = problems.iter().find(|row| row.name == name).map(|row| row.problem.clone());
        cards.push(MachineCard::of_edge(name, connections, problem));
    }
    (!cards.is_empty()).then(|| MachineGroup { title: "Edges".to_owned(), cards })
}

fn repairs(state: &State, statuses: &[NodeStatus]) -> Vec<String> {
    // A node that is catching up counts from an old state.
    let of_primary = statuses.iter().find(|status| status.consensus.leads());
    let shortfalls = [
        (of_primary.map_or(0, |status| status.files.under_replicated), "with too few copies"),
        (state.contents_short_of_zones(), "without a copy in a second zone"),
    ];
    let present = shortfalls.into_iter().filter(|(count, _)| *count > 0);
    let mut sentences: Vec<_> = present.map(|(count, lack)| format!("{} {lack}", counted(count, "file"))).collect();
    if !sentences.is_empty() {
        // Only the wait for a lost zone delays a repair; the other waits concern rebalancing.
        let waits = of_primary.iter().flat_map(|status| &status.files.rebalancing.waits);
        sentences.extend(waits.filter(|wait| wait.starts_with("zone ")).cloned());
    }
    sentences
}
