//! The published result of comparing the nodes' states.

use std::collections::BTreeMap;

use flotilla_model::NodeId;
use serde::Serialize;

/// A peer has a different state at the same log index, so one of the two nodes is wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Drift {
    /// The other node.
    pub node: NodeId,
    /// The log index at which the states differ.
    pub index: u64,
    /// This node's digest at that index.
    pub own_digest: u64,
    /// The other node's digest at that index.
    pub its_digest: u64,
}

/// The status of config sync.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ConfigSyncStatus {
    /// Nodes that differ from this one.
    pub drifts: Vec<Drift>,
    /// The latest comparison at which each node's state matched.
    pub agreed: BTreeMap<NodeId, Agreement>,
}

/// Two nodes have the same state at a log index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Agreement {
    /// The log index at which the states match.
    pub index: u64,
    /// The time of the comparison, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}
