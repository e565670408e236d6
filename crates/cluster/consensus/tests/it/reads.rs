//! Linearizable reads while the primary changes.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use flotilla_consensus::sim::{SimDisk, SimTransport};
use flotilla_consensus::{ReadError, TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::forged::{READ_INDEX_REQUEST, read_index_answer};
use crate::harness::{Cluster, NODES, address, set, time, wait_until};

/// Responds to the next read in place of the primary, if an index is set.
struct ForgedIndex {
    network: Arc<SimTransport>,
    index: Mutex<Option<u8>>,
}

impl ForgedIndex {
    async fn start(cluster: &mut Cluster, node: NodeId) -> Arc<Self> {
        let network = Arc::new(cluster.network.transport(node));
        let transport = Arc::new(Self { network: Arc::clone(&network), index: Mutex::default() });
        cluster.start_over(node, &network, Arc::clone(&transport) as _).await;
        transport
    }
}

#[async_trait]
impl Transport for ForgedIndex {
    async fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        time: Duration,
    ) -> Result<Bytes, TransportError> {
        if request.concat() == READ_INDEX_REQUEST
            && let Some(index) = self.index.lock().take()
        {
            return Ok(read_index_answer(index));
        }
        self.network.call(to, class, request, time).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_completes_even_if_the_awaited_entry_is_replaced() {
    let mut cluster = Cluster::formed(|_| ()).await;
    cluster.crash(NodeId(3)).await;
    let transport = ForgedIndex::start(&mut cluster, NodeId(3)).await;
    cluster.node(1).propose(set("before", 1)).await.unwrap();
    cluster.wait_converged().await;

    // A new primary with a long uncommitted log returns the index of its own first entry.
    *transport.index.lock() = Some(101);
    let reader = cluster.node(3).clone();
    let read = tokio::spawn(async move { reader.linearizable_view().await });
    wait_until("the read has its index", || transport.index.lock().is_none()).await;
    cluster.crash(NodeId(1)).await;

    let (view, waited) = time(read).await;
    let view = view.unwrap().unwrap();
    assert!(view.index < 101 && view.state.parameters.effective("before", None).is_some());
    assert!(waited < Duration::from_secs(2), "the election takes less than a second, the read took {waited:?}");
}

#[tokio::test(start_paused = true)]
async fn late_responses_to_older_entries_do_not_confirm_a_read() {
    // The links take 1 ms.
    let messages_arrive = || sleep(Duration::from_millis(20));
    let cluster = Cluster::formed(|_| ()).await;
    let (former, others) = (NODES[0], &NODES[1..]);
    others.iter().for_each(|other| cluster.network.stall(*other, former));
    let writer = cluster.node(1).clone();
    let write = tokio::spawn(async move { writer.propose(set("on its way", 1)).await });
    messages_arrive().await;
    cluster.network.isolate(former, NODES);
    wait_until("node 2 leads", || cluster.primary() == Some(NodeId(2))).await;
    cluster.node(2).propose(set("acknowledged", 1)).await.unwrap();

    let reader = cluster.node(1).clone();
    let read = tokio::spawn(async move { reader.linearizable_view().await });
    // The first response commits the entry, and causes an empty request. The second must not count as the response to that request.
    for other in others {
        messages_arrive().await;
        cluster.network.resume(*other, former);
    }
    write.await.unwrap().expect("the responses have arrived");
    let silence_ms = cluster.node(1).status().quorum_silence_ms;
    assert!(silence_ms >= Some(500), "the responses do not renew the lease either: {silence_ms:?}");
    assert_eq!(read.await.unwrap().err(), Some(ReadError::NoPrimary));
}

#[tokio::test(start_paused = true)]
async fn a_wrong_index_from_a_primary_of_the_previous_release_is_not_trusted() {
    let (mut cluster, learner) = (Cluster::formed(|_| ()).await, NodeId(4));
    cluster.disks.insert(learner, Arc::new(SimDisk::new()));
    let transport = ForgedIndex::start(&mut cluster, learner).await;
    cluster.node(1).add_learner(learner, address(learner)).await.unwrap();
    cluster.wait_converged().await;
    cluster.node(4).linearizable_view().await.unwrap();

    // The learner can ask the other voters, but receives nothing from the successor.
    cluster.network.isolate(NODES[0], NODES);
    cluster.network.isolate(NODES[1], [learner]);
    wait_until("node 2 leads", || cluster.primary() == Some(NodeId(2))).await;
    cluster.node(2).propose(set("acknowledged", 1)).await.unwrap();
    *transport.index.lock() = Some(cluster.node(4).view().index as u8);
    assert_eq!(cluster.node(4).linearizable_view().await.err(), Some(ReadError::NoPrimary));
    assert_eq!(*transport.index.lock(), None);

    cluster.network.heal();
    let view = cluster.node(4).linearizable_view().await.unwrap();
    assert!(view.state.parameters.effective("acknowledged", None).is_some());
}
