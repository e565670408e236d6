//! The published status of the cluster's membership.

use flotilla_model::NodeId;
use serde::Serialize;

/// The status of the membership actor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MembershipStatus {
    /// The `servers` list, in promotion order.
    pub servers: Vec<NodeId>,
    /// Nodes that vote.
    pub voters: Vec<NodeId>,
    /// Nodes that replicate the log but do not vote.
    pub learners: Vec<NodeId>,
    /// Whether the log records this process as running.
    pub announced: bool,
    /// Changes of Raft's membership that this node made as primary.
    pub changes: u64,
    /// Why the last change failed.
    pub last_failure: Option<String>,
}
