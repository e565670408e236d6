//! Raft's calls to other nodes, over the mesh.

use std::time::Duration;

use bytes::Bytes;
use flotilla_consensus::{TrafficClass, Transport, TransportError};
use flotilla_mesh::{CallError, Mesh};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

use super::mesh_handler::CONSENSUS;

/// Raft's transport over the mesh. It is set once the mesh exists, because consensus is built before it may dial.
pub(crate) struct MeshTransport(pub(crate) Mesh);

impl Transport for MeshTransport {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        mut request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let class = match class {
                TrafficClass::Raft => flotilla_mesh::TrafficClass::Raft,
                TrafficClass::Control => {
                    request.insert(0, Bytes::from_static(&[CONSENSUS]));
                    flotilla_mesh::TrafficClass::Control
                }
            };
            self.0.call(to, class, request, deadline).await.map_err(|error| match error {
                CallError::NotSent(_) => TransportError::Unreachable { reason: error.to_string() },
                CallError::Unknown(_) | CallError::Refused(_) => TransportError::Unknown { reason: error.to_string() },
            })
        })
    }
}

/// A request for the control connection, prefixed with the tag that selects its handler.
pub(super) fn tagged(tag: u8, body: &[u8]) -> Bytes {
    let mut bytes = Vec::with_capacity(body.len() + 1);
    bytes.push(tag);
    bytes.extend_from_slice(body);
    bytes.into()
}
