//! The network between the nodes: either simulated wires, or the real mesh over an in-memory network.

mod adapter;
mod direct;
mod liveness;
mod mesh;
mod trust;

use std::sync::Arc;

use flotilla_actors::failover::Heartbeats;
use flotilla_actors::ports::MeshLinks;
use flotilla_consensus::sim::LinkFaults;
use flotilla_consensus::{Consensus, Transport};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

pub(crate) use direct::DirectWires;
pub(crate) use mesh::MeshWires;

/// A node's end of the wires.
pub(crate) struct Plug {
    pub(crate) transport: Arc<dyn Transport>,
    /// The links to the other nodes, as the node's actors see them.
    pub(crate) links: Arc<dyn MeshLinks>,
    /// Makes the node reachable once it is running.
    pub(crate) open: Box<dyn FnOnce(Consensus) + Send>,
}

pub(crate) trait Wires: Send + Sync {
    /// Connects a starting process. Heartbeats from other nodes go to `beats`.
    fn plug(&self, node: NodeId, beats: Heartbeats) -> BoxFuture<'_, Plug>;

    /// Disconnects a dying process. Messages in flight to and from it are lost.
    fn unplug(&self, node: NodeId);

    /// Blocks traffic from one node to another until [`Self::remedy`] is called.
    fn cut(&self, from: NodeId, to: NodeId);

    /// Holds back the messages from one node to another, without losing any.
    fn stall(&self, from: NodeId, to: NodeId);

    /// Delivers the messages that a stall has held back.
    fn resume(&self, from: NodeId, to: NodeId);

    /// Breaks all connections between two nodes. New ones can be opened.
    fn reset(&self, first: NodeId, second: NodeId);

    /// Ends all cuts.
    fn remedy(&self);

    /// Sets delays and losses.
    fn set_faults(&self, faults: LinkFaults);
}
