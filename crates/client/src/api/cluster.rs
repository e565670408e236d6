//! The cluster as one node sees it, its primary, and how far an upgrade is.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AcmeCertificateView, QueueStatus, RoomStatus};

/// A node's current role in the consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NodeRole {
    /// Leads: orders all changes.
    Primary,
    /// Votes and follows.
    Secondary,
    /// Stands for election.
    Candidate,
    /// Follows without a vote.
    Learner,
    /// Votes only, holds no files.
    Witness,
    /// Declared lost, or never started; also out of reach, while there is no majority that could declare it lost.
    Down,
}

impl NodeRole {
    pub fn name(self) -> &'static str {
        match self {
            Self::Primary => "primary",
            Self::Secondary => "secondary",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
            Self::Witness => "witness",
            Self::Down => "down",
        }
    }
}

/// `GET cluster`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterStatus {
    pub id: String,
    pub name: String,
    /// Value of `Cluster.mode`.
    pub mode: String,
    pub created_at: Timestamp,
    /// Present while the cluster is a copy that was restored with `--stopped`. It contacts no other system until a Transaction Manager is
    /// started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolated_since: Option<Timestamp>,
    /// The node that answers; lags and links are as it sees them.
    #[schema(value_type = u64)]
    pub answered_by: NodeId,
    pub term: u64,
    #[schema(value_type = Option<u64>)]
    pub primary: Option<NodeId>,
    /// The last index known to be committed.
    pub committed_index: u64,
    /// In the order of the `servers` list.
    pub nodes: Vec<ClusterNode>,
    pub queue: QueueStatus,
    #[serde(default)]
    pub room: RoomStatus,
    #[serde(default)]
    pub lanes_paused: u64,
    /// The first of them.
    #[serde(default)]
    pub paused_lanes: Vec<String>,
    pub accounts: u64,
    pub files: u64,
    pub transfers: u64,
    /// Certificates that a public CA refuses to issue now, with its reasons.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_certificates: Vec<AcmeCertificateView>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterNode {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    pub role: NodeRole,
    /// Whether its process runs, as far as the log knows.
    pub is_up: bool,
    pub version: String,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub joined_at: Timestamp,
    /// When its process started, or when it was declared lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_at: Option<Timestamp>,
    /// When its Transaction Manager was stopped; absent while it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manager_stopped_at: Option<Timestamp>,
    /// Absent when nothing was heard of it.
    pub term: Option<u64>,
    pub applied_index: Option<u64>,
    /// Entries that it is behind the committed index.
    pub lag_entries: Option<u64>,
    /// The index of the log at which its state was seen to differ from that of the answering node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differs_at_index: Option<u64>,
    /// Absent for the node that answers.
    pub link: Option<LinkStatus>,
}

impl ClusterStatus {
    /// Name of a node for people: its host, or its number where several nodes share a host.
    pub fn label(&self, node: NodeId) -> String {
        let names = self.nodes.iter().map(|one| (one.node, one.name.as_str()));
        label(node, names)
    }
}

/// As [`ClusterStatus::label`], where only numbers and names are known.
pub fn label<'a>(node: NodeId, names: impl Iterator<Item = (NodeId, &'a str)> + Clone) -> String {
    let own = names.clone().find(|(id, _)| *id == node).map(|(_, name)| name);
    match own {
        Some(own) if names.filter(|(_, name)| *name == own).count() == 1 => own.to_owned(),
        _ => format!("node {node}"),
    }
}

/// The connection from the answering node to another one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LinkStatus {
    pub is_connected: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_us: Option<u64>,
    /// Age of the last message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ms_ago: Option<u64>,
    pub reconnects: u64,
    /// Why it is down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// The primary, and the nodes that would follow it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PrimaryView {
    /// Absent while the answering node knows no primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub term: u64,
    /// `manual` or `automatic`: `Cluster.failback`.
    pub failback: String,
    /// In the order of the `servers` list.
    pub order: Vec<PromotionView>,
}

/// A member in the order of promotion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PromotionView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// Whether it could become the primary now.
    pub is_able: bool,
    /// Why it could not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// Body of `POST cluster/primary/handover`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HandOverRequest {
    /// Absent: the first of the `servers` list that has caught up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub to: Option<NodeId>,
}

/// The primary role was handed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HandOverAnswer {
    #[schema(value_type = u64)]
    pub from: NodeId,
    #[schema(value_type = u64)]
    pub to: NodeId,
    pub took_ms: u64,
}

/// During an upgrade, the nodes store and send only what the former release can read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UpgradeView {
    /// The release whose formats the cluster uses, such as `0.1`. Nodes of that release can be part of the cluster.
    pub formats: String,
    /// The latest release whose formats the answering node knows.
    pub newest_formats: String,
    /// Whether both are the same, so that all features can be used and earlier releases cannot come back.
    pub is_finished: bool,
    /// Features that are unavailable until the upgrade is finished.
    pub waiting_features: Vec<String>,
    /// Nodes that have to be upgraded first.
    pub older_nodes: Vec<OlderNode>,
    /// When the upgrade finishes by itself, if all nodes go on running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finishes_at: Option<Timestamp>,
}

/// A node whose program does not know the newest formats.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OlderNode {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// Empty if the node has never run.
    pub version: String,
}
