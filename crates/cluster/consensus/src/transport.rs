//! The interface through which a node calls other nodes over the mesh.

use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::future::BoxFuture;

/// The connection that a call uses. Traffic classes keep bulk traffic from delaying the messages that keep the cluster alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum TrafficClass {
    /// Raft's own messages.
    Raft,
    /// Forwarded proposals and reads.
    Control,
}

/// Why a call got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The peer definitely did not receive the request: the connection was refused or reset before sending, or the peer is unknown.
    #[error("the node cannot be reached: {reason}")]
    Unreachable { reason: String },
    /// The peer may have received the request and acted on it: the call timed out, or the connection was lost.
    #[error("no response from the node: {reason}")]
    Unknown { reason: String },
}

/// Calls other nodes. The other end answers with [`crate::Consensus::handle`]. As long as a traffic class's calls share one connection, their
/// handlers are first polled in the order the calls were made.
pub trait Transport: Send + Sync + 'static {
    /// Sends the concatenated pieces of `request` to a node and returns its response within `deadline`.
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>>;
}
