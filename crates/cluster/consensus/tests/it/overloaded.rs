//! A primary that has no room for forwarded batches.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_consensus::sim::SimTransport;
use flotilla_consensus::{ProposeError, TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

use crate::harness::{Cluster, set};

const FORWARD_HEAD: [u8; 2] = [1, 16];
const OVERLOADED_ANSWER: &[u8] = &[1, 0, 2];

/// Refuses each forwarded batch in place of the primary.
struct OverloadedPrimary(Arc<SimTransport>);

impl Transport for OverloadedPrimary {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        time: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            if request.concat().starts_with(&FORWARD_HEAD) {
                return Ok(Bytes::from_static(OVERLOADED_ANSWER));
            }
            self.0.call(to, class, request, time).await
        })
    }
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_primary_is_not_reported_as_missing() {
    let mut cluster = Cluster::formed(|_| ()).await;
    cluster.crash(NodeId(3)).await;
    let network = Arc::new(cluster.network.transport(NodeId(3)));
    cluster.start_over(NodeId(3), &network, Arc::new(OverloadedPrimary(Arc::clone(&network)))).await;
    cluster.node(1).propose(set("before", 1)).await.unwrap();
    cluster.wait_converged().await;

    assert_eq!(cluster.node(3).propose(set("refused", 1)).await, Err(ProposeError::Overloaded));
}
