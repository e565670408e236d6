//! Under steady load, a follower that commits do not wait for gets fewer, larger messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use flotilla_consensus::sim::SimTransport;
use flotilla_consensus::{TrafficClass, Transport, TransportError};
use flotilla_model::{
    AdmitMember, Authority, Command, CreateJoinToken, MemberRole, NodeId, NodeStarted, SessionId, Sha256,
};
use futures::future::BoxFuture;

use crate::harness::{Cluster, NODES, set, time, value};

const WRITES: u64 = 200;

/// The primary's transport, on which one follower responds later than the other.
struct SlowFollower {
    network: Arc<SimTransport>,
    slow: NodeId,
    messages: AtomicU64,
}

impl Transport for SlowFollower {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let answer = self.network.call(to, class, request, deadline).await;
            if to == self.slow {
                self.messages.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            answer
        })
    }
}

/// The commands that make a node a running member.
fn joining(node: NodeId) -> [Command; 3] {
    let secret_hash = Sha256([node.0 as u8; 32]);
    let now_ms = 1;
    let mesh_address = format!("n{node}:1");
    let admin_url = String::new();
    let transfer_url = String::new();
    let authority =
        Authority { fingerprint: node.to_string(), certificate_pem: String::new(), node: None, added_ms: now_ms };
    [
        Command::Members(CreateJoinToken {
            secret_hash,
            expires_ms: 1000,
            created_by: "test".to_owned(),
            now_ms,
            host: None,
        }),
        Command::Members(AdmitMember(AdmitMember {
            token: Some(secret_hash),
            name: format!("n{node}"),
            role: MemberRole::Full,
            mesh_address: mesh_address.clone(),
            admin_url: admin_url.clone(),
            transfer_url: transfer_url.clone(),
            authority,
            zone: None,
            now_ms,
        })),
        Command::Members(NodeStarted(NodeStarted {
            node,
            session: SessionId(node.0),
            version: "1".to_owned(),
            mesh_address,
            admin_url,
            transfer_url,
            now_ms,
        })),
    ]
}

/// Node 1 is the primary, and node 2 is next in promotion order.
async fn with_slow_follower(slow: u64) -> (Cluster, Arc<SlowFollower>) {
    let mut cluster = Cluster::begin(|_| ()).await;
    let network = Arc::new(cluster.network.transport(NODES[0]));
    let transport =
        Arc::new(SlowFollower { network: Arc::clone(&network), slow: NodeId(slow), messages: AtomicU64::new(0) });
    cluster.start_over(NODES[0], &network, Arc::clone(&transport) as _).await;
    cluster.start(NODES[1]).await;
    cluster.start(NODES[2]).await;
    cluster.form().await;
    for command in NODES.into_iter().flat_map(joining) {
        cluster.node(1).propose(command).await.unwrap().outcome.unwrap();
    }
    cluster.wait_converged().await;
    (cluster, transport)
}

async fn write_steadily(cluster: &Cluster) {
    for number in 1..=WRITES {
        cluster.node(1).propose(set("counter", number)).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_slower_follower_syncs_less_often_unless_it_is_next_in_promotion_order() {
    for (slow, expected) in [(3, 1..=WRITES / 3), (2, WRITES * 3 / 4..=WRITES * 2)] {
        let (cluster, _) = with_slow_follower(slow).await;
        let before = cluster.node(slow).status().log_syncs;
        write_steadily(&cluster).await;
        cluster.wait_converged().await;
        let syncs = cluster.node(slow).status().log_syncs - before;
        assert!(expected.contains(&syncs), "{syncs} syncs on node {slow}");
    }
}

#[tokio::test(start_paused = true)]
async fn reads_between_writes_send_few_heartbeats_to_a_trailing_follower() {
    let (cluster, transport) = with_slow_follower(3).await;
    let before = transport.messages.load(Ordering::Relaxed);
    let reading = async {
        for _ in 0..WRITES {
            cluster.node(1).linearizable_view().await.unwrap();
        }
    };
    tokio::join!(reading, write_steadily(&cluster));
    let messages = transport.messages.load(Ordering::Relaxed) - before;
    assert!(messages <= WRITES * 3 / 4, "{messages} messages for {WRITES} reads and as many writes");
}

#[tokio::test(start_paused = true)]
async fn a_trailing_follower_reads_and_writes_without_waiting_for_its_interval() {
    let (cluster, _) = with_slow_follower(3).await;
    write_steadily(&cluster).await;
    // One round trip to the primary, and one from the primary to a majority.
    let (view, waited) = time(cluster.node(3).linearizable_view()).await;
    view.unwrap();
    assert_eq!(value(cluster.node(3), "counter"), Some(WRITES.to_string()));
    assert!(waited <= Duration::from_millis(5), "a read took {waited:?}");
    write_steadily(&cluster).await;
    let (applied, waited) = time(cluster.node(3).propose(set("own", 1))).await;
    applied.unwrap();
    assert!(waited <= Duration::from_millis(6), "a write took {waited:?}");
}

#[tokio::test(start_paused = true)]
async fn commits_regain_their_speed_when_the_faster_follower_is_cut_off() {
    let (cluster, _) = with_slow_follower(3).await;
    write_steadily(&cluster).await;
    cluster.network.isolate(NodeId(2), NODES);
    for number in 0..20 {
        let (applied, waited) = time(cluster.node(1).propose(set("alone", number))).await;
        applied.unwrap();
        let limit = Duration::from_millis(if number < 3 { 12 } else { 4 });
        assert!(waited <= limit, "write {number} took {waited:?}");
    }
}
