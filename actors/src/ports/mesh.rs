//! The actors' interface to the mesh: link levels, heartbeats, and the peers to dial.

use flotilla_model::{NodeId, SessionId};
use flotilla_replicated_log::Changes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::PortError;
use super::raft::Checkpoint;

/// A node to keep a connection with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Peer {
    pub node: NodeId,
    pub name: String,
    /// The `host:port` of the peer's cluster listener.
    pub address: String,
}

/// The state of a peer's liveness connection. `since_ms` is when the link entered this state, in milliseconds since the Unix epoch. Decisions use
/// their own clock instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "level", rename_all = "snake_case")]
pub enum LinkLevel {
    /// The peer has not been reached yet.
    Connecting { since_ms: u64 },
    /// The peer responds in time.
    Connected { since_ms: u64 },
    /// The connection was reset and the redial was refused, so the process is gone.
    Gone { since_ms: u64 },
    /// The peer announced its shutdown.
    Left { since_ms: u64 },
    /// The peer does not respond, for an unknown reason: it may be cut off or paused.
    Silent { since_ms: u64 },
}

impl LinkLevel {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Connecting { .. } => "connecting",
            Self::Connected { .. } => "connected",
            Self::Gone { .. } => "gone",
            Self::Left { .. } => "left",
            Self::Silent { .. } => "silent",
        }
    }

    pub fn is_connected(self) -> bool {
        matches!(self, Self::Connected { .. })
    }
}

/// The link to one peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LinkView {
    pub node: NodeId,
    pub level: LinkLevel,
    /// Round-trip time of the liveness connection.
    pub round_trip_us: Option<u64>,
    /// Connections made so far.
    pub connects: u64,
    /// Why the last connection or dial failed.
    pub last_error: Option<String>,
}

/// The metrics that determine whether a node is fit to be the primary.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fitness {
    /// How long the oldest pending log write has been waiting for the disk.
    pub disk_stalled_ms: u64,
    /// Committed entries that are not applied yet.
    pub apply_lag: u64,
    /// An operator is draining this node.
    pub draining: bool,
    /// How long the worker pool has been unresponsive. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub work_stalled_ms: u64,
}

/// Provides this node's fitness.
pub trait FitnessSource: Send + Sync + 'static {
    fn fitness(&self) -> Fitness;
}

/// The status message that nodes exchange on the liveness connection. Fields may only be added, and only at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The sender.
    pub node: NodeId,
    /// The sender's process.
    pub session: SessionId,
    /// The sender's Raft term.
    pub term: u64,
    /// The primary, if the sender's link to it is up.
    pub hears_primary: Option<NodeId>,
    pub last_log_index: u64,
    pub applied_index: u64,
    pub fitness: Fitness,
    /// The sender's latest checkpoint.
    pub checkpoint: Option<Checkpoint>,
    /// The log index up to which the sender's components have applied the parameters.
    pub parameters_index: u64,
    /// The round-trip time to the sender's nearest majority of voters, in microseconds. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub majority_round_trip_us: Option<u64>,
    /// The sender's clock. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub unix_ms: Option<u64>,
    /// A checkpoint of the sender's current state. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub current: Option<Checkpoint>,
    /// How long ago the sender last had contact with a primary of a term before `term`. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub former_primary_age_ms: Option<u64>,
    /// The sender reaches too few voters to win an election. Encoded after the fields without `skip`.
    #[serde(skip)]
    pub lacks_majority: bool,
}

/// The mesh's connections. The mesh dials and listens by itself; actors choose the peers and observe the links.
pub trait MeshLinks: Send + Sync + 'static {
    /// Sets the peers to keep connections with.
    fn set_peers(&self, peers: Vec<Peer>);

    /// Sets the former members, which are refused regardless of their credentials.
    fn set_barred(&self, nodes: Vec<NodeId>);

    /// The current state of all links.
    fn links(&self) -> Vec<LinkView>;

    /// Signals changes of link levels.
    fn changes(&self) -> Changes;

    /// Sends a heartbeat to every connected peer without waiting. A peer that is not ready to receive it misses it.
    fn send_heartbeat(&self, heartbeat: &Heartbeat);
}

/// The mesh's listener, in a form that can be restarted.
pub trait MeshListener: Send + Sync + 'static {
    /// Listens until the future is cancelled or the listener fails.
    fn listen(&self) -> BoxFuture<'_, Result<(), PortError>>;
}
