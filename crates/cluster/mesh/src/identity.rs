//! The identity that a node claims, and the verified identity of its peer.

use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};

use crate::traffic_class::TrafficClass;

/// A node's role in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeerRole {
    /// A full member.
    Member,
    /// A member that votes but stores no files.
    Witness,
    /// A node outside the cluster that terminates partners' connections.
    Edge,
}

impl PeerRole {
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Member => 1,
            Self::Witness => 2,
            Self::Edge => 3,
        }
    }
}

/// This node's identity.
#[derive(Clone, Debug)]
pub struct Identity {
    pub node_id: NodeId,
    pub role: PeerRole,
    /// The cluster's id, which must match on both ends.
    pub cluster_id: String,
    /// This node's version, which peers show to their operators.
    pub software_version: String,
}

/// The identity of an admitted peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeerIdentity {
    /// The peer's node id, proven by the cluster secret, and by the certificate if that names a node.
    pub node_id: NodeId,
    pub role: PeerRole,
    /// The traffic class that the connection carries.
    #[serde(rename = "lane")]
    pub class: TrafficClass,
    pub software_version: String,
}
