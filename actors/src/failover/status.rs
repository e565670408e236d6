//! The published status of the cluster's health, as this node sees it.

use flotilla_model::NodeId;
use serde::Serialize;

use super::health::Health;
use crate::ports::{Fitness, LinkLevel};

/// The status of one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PeerStatus {
    pub node: NodeId,
    pub health: Health,
    /// The state of the link to the peer.
    pub level: LinkLevel,
    /// Round-trip time of the liveness connection.
    pub round_trip_us: Option<u64>,
    /// The last index in the peer's log, according to its heartbeat.
    pub last_log_index: Option<u64>,
    /// The last index that the peer has applied.
    pub applied_index: Option<u64>,
    pub fitness: Option<Fitness>,
    /// The log index up to which the peer's components have applied the parameters.
    pub parameters_index: Option<u64>,
}

/// The status of the failure detector.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FailoverStatus {
    pub peers: Vec<PeerStatus>,
    /// The node that this one would promote now if the primary died.
    pub next_primary: Option<NodeId>,
    /// Whether this node is fit to be the primary.
    pub fit: bool,
    /// Whether this node, in a cluster with zones, has lost contact with the primary or with a majority of the voters.
    pub is_cut_off: bool,
    /// How often this node has stood for election because the primary was dead.
    pub campaigns: u64,
    /// How often this node has handed over the primary role.
    pub hand_overs: u64,
    /// How often this node was paused for longer than the connection timeout.
    pub pauses: u64,
    /// The duration of the last such pause.
    pub last_pause_ms: u64,
}
