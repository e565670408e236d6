//! Connects the consensus to the mesh in both directions. The real node's adapter also serves files, which are not simulated.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_actor_ports::decode_heartbeat;
use flotilla_actors::failover::Heartbeats;
use flotilla_consensus::{Consensus, TrafficClass, Transport, TransportError};
use flotilla_mesh::{CallError, Handler, Mesh, Refusal};
use flotilla_model::NodeId;
use futures::future::BoxFuture;
use parking_lot::Mutex;

pub(super) struct MeshTransport(pub(super) Mesh);

impl Transport for MeshTransport {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let class = match class {
                TrafficClass::Raft => flotilla_mesh::TrafficClass::Raft,
                TrafficClass::Control => flotilla_mesh::TrafficClass::Control,
            };
            self.0.call(to, class, request, deadline).await.map_err(|error| match error {
                CallError::NotSent(_) => TransportError::Unreachable { reason: error.to_string() },
                CallError::Unknown(_) | CallError::Refused(_) => TransportError::Unknown { reason: error.to_string() },
            })
        })
    }
}

/// Refuses calls until the consensus is running, as a starting node does.
#[derive(Clone)]
pub(super) struct MeshHandler {
    pub(super) consensus: Arc<Mutex<Option<Consensus>>>,
    pub(super) beats: Heartbeats,
}

impl Handler for MeshHandler {
    fn request(
        &self,
        from: NodeId,
        class: flotilla_mesh::TrafficClass,
        body: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            let class = match class {
                flotilla_mesh::TrafficClass::Raft => TrafficClass::Raft,
                flotilla_mesh::TrafficClass::Control => TrafficClass::Control,
                flotilla_mesh::TrafficClass::Liveness => {
                    self.beats.put(from, decode_heartbeat(&body)?);
                    return Ok(Bytes::new());
                }
                other => return Err(Refusal::new(400, format!("nothing is asked in the traffic class {other:?}"))),
            };
            let consensus = self.consensus.lock().clone().ok_or_else(|| Refusal::new(503, "the node is starting"))?;
            Ok(consensus.handle(from, class, body).await)
        })
    }
}
