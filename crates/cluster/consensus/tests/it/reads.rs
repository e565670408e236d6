//! Linearizable reads while the primary changes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use flotilla_consensus::sim::SimTransport;
use flotilla_consensus::{TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;

use crate::forged::{READ_INDEX_REQUEST, read_index_answer};
use crate::harness::{Cluster, set, time, wait_until};

/// Once armed, responds to one read as a new primary with a long uncommitted log would: with the index of that primary's first entry.
struct LongLog {
    network: Arc<SimTransport>,
    is_armed: AtomicBool,
}

#[async_trait]
impl Transport for LongLog {
    async fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        time: Duration,
    ) -> Result<Bytes, TransportError> {
        if request.concat() == READ_INDEX_REQUEST && self.is_armed.swap(false, Ordering::Relaxed) {
            return Ok(read_index_answer(101));
        }
        self.network.call(to, class, request, time).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_completes_even_if_the_awaited_entry_is_replaced() {
    let mut cluster = Cluster::formed(|_| ()).await;
    cluster.crash(NodeId(3)).await;
    let network = Arc::new(cluster.network.transport(NodeId(3)));
    let transport = Arc::new(LongLog { network: Arc::clone(&network), is_armed: AtomicBool::new(false) });
    cluster.start_over(NodeId(3), &network, Arc::clone(&transport) as _).await;
    cluster.node(1).propose(set("before", 1)).await.unwrap();
    cluster.wait_converged().await;

    transport.is_armed.store(true, Ordering::Relaxed);
    let reader = cluster.node(3).clone();
    let read = tokio::spawn(async move { reader.linearizable_view().await });
    wait_until("the read has its index", || !transport.is_armed.load(Ordering::Relaxed)).await;
    cluster.crash(NodeId(1)).await;

    let (view, waited) = time(read).await;
    let view = view.unwrap().unwrap();
    assert!(view.index < 101 && view.state.parameter("before", None).is_some());
    assert!(waited < Duration::from_secs(2), "the election takes less than a second, the read took {waited:?}");
}
