//! The actors' interface to Raft: its status and a few commands.

use std::collections::BTreeMap;

use flotilla_model::NodeId;
use flotilla_replicated_log::Changes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A digest of the state at a log index that all nodes have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub index: u64,
    /// `State::digest` at that index.
    pub digest: u64,
}

/// Raft's status on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RaftStatus {
    /// The current term.
    pub term: u64,
    /// The primary, as far as this node knows.
    pub primary: Option<NodeId>,
    /// Whether this node is the primary and has confirmed it in this term.
    pub is_primary: bool,
    /// The last index in this node's log.
    pub last_log_index: u64,
    /// Last committed index that this node knows of.
    pub committed_index: u64,
    /// Last index applied to the state.
    pub applied_index: u64,
    /// Nodes that vote.
    pub voters: Vec<NodeId>,
    /// Nodes that replicate the log but do not vote.
    pub learners: Vec<NodeId>,
    /// The target voters of a change in progress.
    pub next_voters: Option<Vec<NodeId>>,
    /// On the primary: the last index replicated to each other node.
    pub replicated_index: BTreeMap<NodeId, u64>,
    /// How long ago a primary's message last arrived, or this node sent one as the primary.
    pub primary_age_ms: u64,
    /// The same, but only for the primaries of terms before `term`.
    pub former_primary_age_ms: u64,
    /// How long ago each peer's last proposal or linearizable read arrived.
    pub request_ages_ms: BTreeMap<NodeId, u64>,
    /// The latest checkpoint of this node.
    pub checkpoint: Option<Checkpoint>,
    /// A checkpoint of the current state. Idle nodes are all at the same index.
    pub current: Option<Checkpoint>,
}

/// A request to Raft failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct RaftFailure(pub String);

/// The Raft operations that actors may use.
pub trait RaftControl: Send + Sync + 'static {
    fn status(&self) -> RaftStatus;

    /// Signals changes of term, primary and membership. Replication progress need not be signalled.
    fn changes(&self) -> Changes;

    /// Starts replicating to a node without a vote. Returns when the change is committed, without waiting for the node to catch up.
    fn add_learner(&self, node: NodeId, name: String, address: String) -> BoxFuture<'_, Result<(), RaftFailure>>;

    /// Sets the voters. Former voters stay as learners.
    fn change_voters(&self, voters: Vec<NodeId>) -> BoxFuture<'_, Result<(), RaftFailure>>;

    /// Removes a learner.
    fn remove_node(&self, node: NodeId) -> BoxFuture<'_, Result<(), RaftFailure>>;

    /// Sets the promotion order, which determines each node's election delay.
    fn set_promotion_order(&self, order: Vec<NodeId>);

    /// Reports the primary as dead. This frees this node's vote and starts the election delays of the promotion order.
    fn suspect_primary(&self, primary: NodeId);

    /// Stands for election immediately. Pre-vote and quorum still apply.
    fn campaign(&self) -> BoxFuture<'_, Result<(), RaftFailure>>;

    /// Hands over the primary role.
    fn transfer_leadership(&self, to: NodeId) -> BoxFuture<'_, Result<(), RaftFailure>>;
}
