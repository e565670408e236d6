//! Linearizable reads while the primary changes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_consensus::sim::{LinkFaults, SimDisk, SimTransport};
use flotilla_consensus::{ReadError, TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;
use flotilla_replicated_log::ReplicatedLog;
use futures::future::BoxFuture;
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

impl Transport for ForgedIndex {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        time: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            if request.concat() == READ_INDEX_REQUEST
                && let Some(index) = self.index.lock().take()
            {
                return Ok(read_index_answer(index));
            }
            self.network.call(to, class, request, time).await
        })
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_completes_even_if_the_awaited_entry_is_replaced() {
    let mut cluster = Cluster::formed(|_| ()).await;
    cluster.crash(NodeId(3)).await;
    let transport = ForgedIndex::start(&mut cluster, NodeId(3)).await;
    cluster.node(1).propose(set("before", 1)).await.unwrap();
    cluster.wait_converged().await;

    // A new primary with a long uncommitted log returns the index of its own first entry. A probe always asks for that index.
    *transport.index.lock() = Some(101);
    let reader = cluster.node(3).clone();
    let read = tokio::spawn(async move { reader.probe_majority().await });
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
    let former = NODES[0];
    let others = &NODES[1..];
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
async fn a_node_is_busy_only_while_a_majority_confirms_entries_that_it_lacks() {
    let mut cluster = Cluster::formed(|_| ()).await;
    cluster.crash(NodeId(3)).await;
    let transport = ForgedIndex::start(&mut cluster, NodeId(3)).await;
    cluster.node(1).propose(set("before", 1)).await.unwrap();
    cluster.wait_converged().await;
    assert!(!cluster.node(3).is_busy());

    *transport.index.lock() = Some(101);
    let reader = cluster.node(3).clone();
    let read = tokio::spawn(async move { reader.probe_majority().await });
    wait_until("the node is busy", || cluster.node(3).is_busy()).await;
    cluster.network.isolate(NodeId(3), NODES);
    wait_until("the confirmation is too old", || !cluster.node(3).is_busy()).await;
    assert!(read.await.unwrap().is_err());
}

async fn cluster_of(voters: u64) -> Cluster {
    let mut cluster = Cluster::formed(|_| ()).await;
    for node in (4..=voters).map(NodeId) {
        cluster.disks.insert(node, Arc::new(SimDisk::new()));
        cluster.start(node).await;
        cluster.node(1).add_learner(node, address(node)).await.unwrap();
    }
    cluster.wait_converged().await;
    wait_until("all nodes may vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
    cluster.node(1).change_voters(&(1..=voters).map(NodeId).collect()).await.unwrap();
    cluster.wait_converged().await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn a_follower_reads_in_one_round_trip_and_commits_in_two() {
    let one_way = Duration::from_millis(20);
    let round_trips = |waited: Duration| waited.as_millis() / (2 * one_way).as_millis();
    for voters in [3, 5] {
        let cluster = cluster_of(voters).await;
        cluster.network.set_faults(LinkFaults { delay_min: one_way, delay_max: one_way, losses_per_mille: 0 });
        let follower = cluster.node(2);
        for round in 1..=10 {
            let written = cluster.node(1).propose(set("elsewhere", round)).await.unwrap();
            let (view, waited) = time(follower.linearizable_view()).await;
            assert_eq!((view.unwrap().index >= written.index, round_trips(waited)), (true, 1), "{voters} voters");
            assert_eq!(round_trips(time(follower.propose(set("here", round))).await.1), 2, "{voters} voters");
        }
        let before = follower.read_counts();
        assert_eq!(before.by_terms, 10);
        follower.probe_majority().await.unwrap();
        assert_eq!(follower.read_counts().by_heartbeats, before.by_heartbeats + 1, "fences need the primary's contact");
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_of_a_deposed_primary_does_not_read_its_old_state() {
    let [former, reader, successor, fourth, fifth] = [1, 2, 3, 4, 5].map(NodeId);
    for reaches_voters in [true, false] {
        let cluster = cluster_of(5).await;
        cluster.network.isolate(former, [successor, fourth, fifth]);
        cluster.network.isolate(reader, if reaches_voters { vec![successor] } else { vec![successor, fourth, fifth] });
        wait_until("node 3 leads", || cluster.primary() == Some(successor)).await;
        cluster.node(3).propose(set("acknowledged", 1)).await.unwrap();
        assert_eq!([1, 2].map(|node| cluster.node(node).status().leader), [Some(former); 2], "neither has noticed");
        assert_eq!(cluster.node(2).linearizable_view().await.err(), Some(ReadError::NoPrimary), "{reaches_voters}");

        cluster.network.heal();
        let view = cluster.node(2).linearizable_view().await.unwrap();
        assert!(view.state.parameters.effective("acknowledged", None).is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_whose_entries_stall_does_not_read_before_it_has_them() {
    let cluster = cluster_of(3).await;
    let [primary, reader, _] = NODES;
    cluster.network.stall(primary, reader);
    let written = cluster.node(1).propose(set("acknowledged", 1)).await.unwrap();
    let follower = cluster.node(2).clone();
    let read = tokio::spawn(async move { follower.linearizable_view().await });
    sleep(Duration::from_millis(300)).await;
    assert!(!read.is_finished());
    cluster.network.resume(primary, reader);
    assert!(read.await.unwrap().unwrap().index >= written.index);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_reaches_only_the_primary_still_reads() {
    let cluster = cluster_of(5).await;
    [3, 4, 5].into_iter().for_each(|other| cluster.network.stall(NodeId(other), NodeId(2)));
    let written = cluster.node(1).propose(set("acknowledged", 1)).await.unwrap();
    let (view, waited) = time(cluster.node(2).linearizable_view()).await;
    assert!(view.unwrap().index >= written.index && waited < Duration::from_millis(200), "{waited:?}");
    assert_eq!(cluster.node(2).read_counts().by_terms, 0);
}

#[tokio::test(start_paused = true)]
async fn the_state_ages_in_a_minority_although_its_primary_answers() {
    let cluster = cluster_of(5).await;
    assert_eq!(cluster.node(2).state_age(), None);
    for node in [1, 2, 3] {
        let consensus = cluster.node(node).clone();
        tokio::spawn(async move { consensus.keep_state_confirmed().await });
    }
    let ages_s = || [1, 2, 3].map(|node| cluster.node(node).state_age().unwrap().as_secs());
    sleep(Duration::from_secs(2)).await;
    for node in [1, 2] {
        cluster.network.isolate(NodeId(node), [3, 4, 5].map(NodeId));
    }
    sleep(Duration::from_secs(8)).await;
    assert!(matches!(ages_s(), [8..=9, 8..=9, 0..=1]), "{:?}", ages_s());
    cluster.network.heal();
    wait_until("all states are confirmed", || ages_s().iter().all(|age_s| *age_s < 2)).await;
}
