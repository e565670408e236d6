//! Links: detection of a peer's death, silence, farewell and return, and live changes of credentials and secrets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use flotilla_mesh::{ClassTraffic, LinkState, LinkStatus, PeerReachability, TrafficClass};
use flotilla_model::{NodeId, Release};
use flotilla_pki::{ClusterSecret, Credentials, RevokedSerials, SecretSet};

use crate::common::*;

const PEER: NodeId = NodeId(2);

fn level(node: &Node) -> PeerReachability {
    node.mesh.watch_links().borrow()[&PEER]
}

async fn wait_for_level(node: &Node, what: &str, matches: impl Fn(PeerReachability) -> bool) {
    let mut levels = node.mesh.watch_links();
    let waiting = levels.wait_for(|levels| levels.get(&PEER).is_some_and(|level| matches(*level)));
    within(what, waiting).await.unwrap();
}

/// Kills a peer and starts it again. Returns how long it took to see the peer as gone.
async fn kill_and_restart(cluster: &Cluster) -> Duration {
    let (first, second) = cluster.pair().await;
    wait_for_level(&first, "connected", PeerReachability::is_connected).await;
    let address = second.mesh.local_address().to_owned();
    let killed = tokio::time::Instant::now();
    second.mesh.abort().await;
    wait_for_level(&first, "gone", PeerReachability::is_gone).await;
    let seen_after = killed.elapsed();
    assert!(matches!(level(&first), PeerReachability::Reset { refused_redial: true, .. }));
    let _back = cluster.node_at(2, &address).await;
    wait_for_level(&first, "back", PeerReachability::is_connected).await;
    first.connected(2).await;
    assert_eq!(first.mesh.call(PEER, TrafficClass::Raft, "echo", TIMEOUT).await.unwrap(), "echo");
    seen_after
}

#[tokio::test(start_paused = true)]
async fn a_killed_process_is_seen_as_gone_within_milliseconds() {
    // The redial is immediate only if the connection lasted for a while; a flapping one is redialled with pauses.
    let seen_after = kill_and_restart(&Cluster::in_memory()).await;
    assert!(seen_after < Duration::from_millis(500), "{seen_after:?}");
}

#[tokio::test]
async fn a_killed_process_is_seen_as_gone_over_tcp_before_any_timeout() {
    let mut cluster = Cluster::over_tcp();
    cluster.limits.liveness.silence_timeout = Duration::from_secs(3600);
    cluster.limits.connect_timeout = Duration::from_secs(3600);
    kill_and_restart(&cluster).await;
}

#[tokio::test]
async fn links_are_restarted_after_a_panic() {
    let (first, _second) = Cluster::over_tcp().pair().await;
    let restarts = || first.loops.statuses().iter().map(|status| status.restarts).sum::<u64>();
    for class in 1..=3 {
        first.loops.make_panic("mesh-link-2");
        wait_until("a link runs again", || restarts() == class).await;
    }
    first.connected(2).await;
    for class in [TrafficClass::Liveness, TrafficClass::Raft, TrafficClass::Control] {
        assert_eq!(first.mesh.call(PEER, class, "echo", TIMEOUT).await.unwrap(), "echo");
    }
    assert!(first.mesh.shutdown().await, "loops that were started again end, too");
}

#[tokio::test]
async fn a_graceful_shutdown_is_seen_as_a_farewell() {
    let (first, second) = Cluster::over_tcp().pair().await;
    assert!(second.mesh.shutdown().await);
    wait_for_level(&first, "farewell", |level| matches!(level, PeerReachability::Farewell { .. })).await;
    let links = first.mesh.links();
    let liveness = links.iter().find(|link| link.class == TrafficClass::Liveness).unwrap();
    assert!(liveness.last_error.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_silent_peer_is_only_suspected_and_can_recover() {
    let cluster = Cluster::in_memory();
    let (first, _second) = cluster.pair().await;
    wait_for_level(&first, "connected", PeerReachability::is_connected).await;
    cluster.network().partition("1", "2");
    let cut_off = tokio::time::Instant::now();
    let mut levels = first.mesh.watch_links();
    levels.wait_for(|levels| matches!(levels[&PEER], PeerReachability::Silent { .. })).await.unwrap();
    let after = cut_off.elapsed();
    assert!(after > Duration::from_millis(900) && after < Duration::from_millis(1500), "{after:?}");
    assert!(!level(&first).is_gone());
    cluster.network().heal();
    levels.wait_for(|levels| levels[&PEER].is_connected()).await.unwrap();
}

#[tokio::test]
async fn links_do_not_run_on_the_thread_that_sets_the_peers() {
    let cluster = Cluster::over_tcp();
    let first = cluster.node(1).await;
    let second = cluster.node(2).await;
    let mesh = first.mesh.clone();
    let address = second.mesh.local_address().to_owned();
    let actor = tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async { mesh.set_peers(BTreeMap::from([(PEER, address)])) });
    });
    actor.await.unwrap();
    first.connected(2).await;
    assert_eq!(first.mesh.call(PEER, TrafficClass::Raft, "echo", TIMEOUT).await.unwrap(), "echo");
}

#[tokio::test]
async fn round_trips_are_measured_and_reported_in_the_link_status() {
    let (first, _second) = Cluster::over_tcp().pair().await;
    let liveness = || first.mesh.links().into_iter().find(|link| link.class == TrafficClass::Liveness).unwrap();
    wait_until("a round trip is measured", || liveness().round_trip_us.is_some()).await;
    let status = liveness();
    assert_eq!((status.peer, status.state, status.connections), (PEER, LinkState::Connected, 1));
    assert_eq!(status.software_version.as_deref(), Some("0.1.0"));
    assert_eq!(status.key_exchange.as_deref(), Some("X25519MLKEM768"));
    assert!(status.sent_bytes > 0 && status.received_bytes > 0);
    let json = serde_json::to_value(&status).unwrap();
    assert_eq!(json["lane"], "liveness");
    assert_eq!(json["state"], "connected");
}

#[tokio::test]
async fn a_changed_peer_is_redialled_and_a_removed_peer_is_not() {
    let cluster = Cluster::in_memory();
    let (first, second) = cluster.pair().await;
    first.mesh.set_peers(BTreeMap::from([(PEER, second.mesh.local_address().to_owned())]));
    assert!(first.mesh.links().iter().all(|link| link.connections == 1), "an unchanged peer keeps its links");
    second.mesh.abort().await;
    let moved = cluster.node(2).await;
    first.dials(&[(2, &moved)]).await;
    assert_eq!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.unwrap(), "echo");
    first.mesh.set_peers(BTreeMap::new());
    assert!(first.mesh.links().is_empty() && first.mesh.watch_links().borrow().is_empty());
    assert!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.is_err());
}

#[tokio::test]
async fn the_byte_counts_of_a_traffic_class_never_decrease() {
    let (first, _second) = Cluster::in_memory().pair().await;
    assert_eq!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.unwrap(), "echo");
    let mut upload = first.mesh.upload(PEER, "goes on").await.unwrap();
    let mut send = async || {
        upload.send(vec![7; 100_000].into()).await.unwrap();
        upload.flush().await.unwrap();
    };
    send().await;
    let before = first.mesh.traffic();
    assert!(before.iter().all(|class| class.sent_bytes > 0), "{before:?}");
    first.mesh.set_peers(BTreeMap::new());
    // An upload that started before the peer was removed is still counted.
    send().await;
    let after = first.mesh.traffic();
    for (before, after) in before.iter().zip(&after) {
        let is_kept = after.sent_bytes >= before.sent_bytes && after.received_bytes >= before.received_bytes;
        assert!(is_kept, "{after:?} after {before:?}");
    }
    let of_bulk = |all: &[ClassTraffic]| all.iter().find(|one| one.class == TrafficClass::Bulk).unwrap().sent_bytes;
    assert!(of_bulk(&after) >= of_bulk(&before) + 100_000, "{after:?} after {before:?}");
}

#[tokio::test]
async fn no_request_fails_while_credentials_and_secrets_change() {
    let cluster = Cluster::over_tcp();
    let (first, second) = cluster.pair().await;
    let stop = Arc::new(AtomicBool::new(false));
    let calls = {
        let mesh = first.mesh.clone();
        let stop = stop.clone();
        tokio::spawn(async move {
            let mut answered = 0u64;
            while !stop.load(Ordering::SeqCst) {
                mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.unwrap();
                answered += 1;
            }
            answered
        })
    };
    let next_secret = ClusterSecret::generate().unwrap();
    // A rotation: all nodes first accept the new secret, then use it, and then forget the old one.
    for (current, other) in
        [(&cluster.secret, Some(&next_secret)), (&next_secret, Some(&cluster.secret)), (&next_secret, None)]
    {
        for (id, node) in [(1, &first), (2, &second)] {
            let set = SecretSet::new(current.clone());
            node.secrets.publish(match other {
                Some(other) => set.accepting(other.clone()),
                None => set,
            });
            node.credentials.publish(cluster.credentials(id));
            // Open a new connection with the current credentials and secrets of both sides.
            let digest = first.mesh.upload(PEER, "new").await.unwrap().finish(Bytes::new()).await.unwrap();
            assert_eq!(digest.len(), 32);
        }
    }
    stop.store(true, Ordering::SeqCst);
    assert!(calls.await.unwrap() > 0);
    assert!(first.mesh.links().iter().all(|link| link.connections == 1), "no link was dropped");
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions > 0)).await;
    // A node that did not get the new secret is now refused.
    let outdated = cluster.node(3).await;
    outdated.mesh.set_peers(BTreeMap::from([(PEER, second.mesh.local_address().to_owned())]));
    wait_for_level(&outdated, "rejected", |level| matches!(level, PeerReachability::Rejected { .. })).await;
    let why = outdated.mesh.links()[0].last_error.clone().unwrap();
    assert!(why.contains("cluster secret"), "{why}");
}

/// Calls node 2 over each link, then returns how often each link has moved to a new connection.
async fn asked(node: &Node) -> Vec<u64> {
    for class in TrafficClass::REQUEST_CLASSES {
        assert_eq!(node.mesh.call(PEER, class, "echo", TIMEOUT).await.unwrap(), "echo");
    }
    node.mesh.links().iter().map(|link| link.successions).collect()
}

#[tokio::test]
async fn pending_calls_finish_when_connections_switch_to_a_new_certificate() {
    let cluster = Cluster::over_tcp();
    let (first, second) = cluster.pair().await;
    let held = {
        let mesh = first.mesh.clone();
        tokio::spawn(async move { mesh.call(PEER, TrafficClass::Control, "hold", TIMEOUT).await })
    };
    wait_until("the peer holds a request", || second.service.running.load(Ordering::SeqCst) == 1).await;
    assert_eq!(asked(&first).await, [0, 0, 0]);
    let old = first.credentials.current();
    first.credentials.publish(cluster.credentials(1));
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions == 1)).await;
    second.service.gate.add_permits(1);
    within("the answer over the old connection", held).await.unwrap().unwrap();
    assert_eq!(asked(&first).await, [1, 1, 1]);
    // The old certificate is no longer used, so revoking it has no effect.
    let mut parts = second.credentials.current().parts().clone();
    parts.revoked = RevokedSerials::from_iter([old.info().serial.clone()]);
    second.credentials.publish(Credentials::new(parts).unwrap());
    assert_eq!(asked(&first).await, [1, 1, 1]);
    assert!(first.mesh.links().iter().all(|link| link.connections == 1 && link.state == LinkState::Connected));
    // Publishing the same certificate again replaces no connection.
    let again = first.credentials.current().parts().clone();
    first.credentials.publish(Credentials::new(again).unwrap());
    assert_eq!(asked(&first).await, [1, 1, 1]);
}

#[tokio::test]
async fn a_peer_that_renews_before_its_old_certificate_is_revoked_stays_connected() {
    let cluster = Cluster::over_tcp();
    let (first, second) = cluster.pair().await;
    let old = second.credentials.current();
    // Node 2 dials no peers here; it notifies node 1 of its new certificate.
    second.credentials.publish(cluster.credentials(2));
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions == 1)).await;
    let mut parts = first.credentials.current().parts().clone();
    parts.revoked = RevokedSerials::from_iter([old.info().serial.clone()]);
    first.credentials.publish(Credentials::new(parts).unwrap());
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions == 1)).await;
    assert_eq!(asked(&first).await, [1, 1, 1]);
    assert!(first.mesh.links().iter().all(|link| link.connections == 1), "{:?}", first.mesh.links());
}

#[tokio::test]
async fn connections_are_replaced_before_the_peer_certificate_expires() {
    let cluster = Cluster::over_tcp();
    let first = cluster.node(1).await;
    let second = cluster.node(2).await;
    second.credentials.publish(cluster.credentials_for(2, Duration::from_secs(6)));
    first.dials(&[(2, &second)]).await;
    second.credentials.publish(cluster.credentials(2));
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions > 0)).await;
    assert_eq!(asked(&first).await, [1, 1, 1]);
    assert!(first.mesh.links().iter().all(|link| link.connections == 1), "{:?}", first.mesh.links());
}

#[tokio::test]
async fn connections_survive_if_the_peer_refuses_a_new_certificate() {
    let cluster = Cluster::over_tcp();
    let (first, _second) = cluster.pair().await;
    let stranger = Cluster::over_tcp();
    let mut parts = stranger.credentials(1).parts().clone();
    parts.trust.add(cluster.authority.certificate().clone()).unwrap();
    first.credentials.publish(Credentials::new(parts).unwrap());
    // Node 1 dials with the new certificate, is refused, and keeps its existing connections.
    let is_told = |link: &LinkStatus| {
        link.last_error.as_ref().is_some_and(|text| text.contains("cannot replace this connection"))
    };
    wait_until("a link tells of the refusal", || first.mesh.links().iter().any(is_told)).await;
    assert_eq!(asked(&first).await, [0, 0, 0]);
    first.credentials.publish(cluster.credentials(1));
    wait_until("all links have moved", || first.mesh.links().iter().all(|link| link.successions == 1)).await;
    assert!(first.mesh.links().iter().all(|link| link.connections == 1));
}

#[tokio::test(start_paused = true)]
async fn a_revocation_cuts_established_links() {
    let (first, second) = Cluster::in_memory().pair().await;
    let mut parts = second.credentials.current().parts().clone();
    parts.revoked = RevokedSerials::from_iter([first.credentials.current().info().serial.clone()]);
    let revoked = tokio::time::Instant::now();
    second.credentials.publish(Credentials::new(parts).unwrap());
    wait_until("all links are down", || first.mesh.links().iter().all(|link| link.state != LinkState::Connected)).await;
    assert!(revoked.elapsed() < Duration::from_secs(1), "{:?}", revoked.elapsed());
    wait_for_level(&first, "rejected", |level| matches!(level, PeerReachability::Rejected { .. })).await;
    assert!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.is_err());
}

#[tokio::test]
async fn a_removed_member_is_disconnected_and_receives_the_reason() {
    let (first, second) = Cluster::in_memory().pair().await;
    let mut stream = first.mesh.upload(PEER, "in the middle").await.unwrap();
    stream.send(Bytes::from(vec![1; 3 << 20])).await.unwrap();
    wait_until("the upload has begun", || second.service.running() == 1).await;
    // The node's certificate remains valid, since another member may present the same one.
    second.mesh.set_barred([NodeId(1)].into());
    wait_until("the upload is cut off", || second.service.running() == 0).await;
    wait_for_level(&first, "barred", |level| matches!(level, PeerReachability::Barred { .. })).await;
    wait_until("all links are down", || first.mesh.links().iter().all(|link| link.state != LinkState::Connected)).await;
    assert!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn the_end_of_an_upgrade_cuts_the_links_of_an_earlier_release_in_both_directions() {
    let (first, second) = Cluster::in_memory().pair().await;
    second.mesh.set_oldest_release(Release::newest());
    for node in [&first, &second] {
        wait_until("all links are down", || node.mesh.links().iter().all(|link| link.state != LinkState::Connected))
            .await;
    }
    assert!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.is_err());
}

#[tokio::test]
async fn unauthenticated_connections_do_not_block_members() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let cluster = Cluster::over_tcp();
    let (first, second) = cluster.pair().await;
    let mut strangers = Vec::new();
    for number in 0..40u8 {
        let mut stranger = tokio::net::TcpStream::connect(second.mesh.local_address()).await.unwrap();
        if number % 2 == 0 {
            stranger.write_all(&vec![number; 4096]).await.unwrap();
        }
        strangers.push(stranger);
    }
    // Half of the connections stay silent and each occupies a handshake slot, but members can still connect.
    let third = cluster.node(3).await;
    third.dials(&[(2, &second)]).await;
    assert_eq!(first.mesh.call(PEER, TrafficClass::Control, "echo", TIMEOUT).await.unwrap(), "echo");
    let mut answer = Vec::new();
    let _ = within("a stranger is shown out", strangers[0].read_to_end(&mut answer)).await;
}
