//! The identity that a node claims, and the verified identity of its peer.

use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};

use crate::lane::Lane;

/// A node's role in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PeerRole {
    /// A full member.
    Member,
    /// Votes, holds no files.
    Witness,
    /// Terminates partners' protocols outside.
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
    /// Our node id.
    pub node_id: NodeId,
    /// Our role.
    pub role: PeerRole,
    /// The cluster's id; both ends must have the same.
    pub cluster_id: String,
    /// Our version, told to peers for their operators.
    pub software_version: String,
}

/// The identity of an admitted peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeerIdentity {
    /// Its node id, proven by its certificate when that carries one, and by the cluster secret.
    pub node_id: NodeId,
    /// Its role.
    pub role: PeerRole,
    /// The lane that the connection carries.
    pub lane: Lane,
    /// Its version.
    pub software_version: String,
}
