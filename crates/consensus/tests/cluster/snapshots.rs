//! The log stays bounded, and who is far behind catches up by a snapshot.

use std::time::Duration;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::{DiskCopy, DiskFaults, SimDisk};
use flotilla_consensus::{CHECKPOINT_INTERVAL, Lane, random_below, seed_randomness};
use flotilla_model::NodeId;

use crate::forged::snapshot_piece;
use crate::harness::{Cluster, NODES, set, snapshot_of, value, wait_until};

fn small_log(config: &mut flotilla_consensus::Config) {
    // The audit log makes this state larger than the log of it, so ten times as many entries are waited for.
    config.snapshot_entries = 20;
    config.snapshot_pause = Duration::ZERO;
    config.kept_entries = 10;
    config.snapshot_piece_bytes = 512;
}

async fn write(cluster: &Cluster, range: std::ops::Range<u64>) {
    for number in range {
        cluster.node(1).propose(set(&format!("p{}", number % 50), number)).await.unwrap().outcome.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_far_behind_catches_up_by_a_snapshot() {
    let mut cluster = Cluster::formed(small_log).await;
    cluster.crash(NodeId(3)).await;
    write(&cluster, 0..500).await;
    wait_until("the log is purged", || cluster.node(1).status().purged_index > Some(300)).await;
    let before = cluster.node(1).status();
    cluster.start(NodeId(3)).await;
    cluster.wait_converged().await;
    assert!(cluster.node(3).status().snapshot_index >= before.purged_index);
    assert_eq!(value(cluster.node(3), "p49").as_deref(), Some("499"));
    write(&cluster, 500..520).await;
    cluster.wait_converged().await;

    // And it starts again from what it was sent.
    cluster.crash(NodeId(3)).await;
    cluster.start(NodeId(3)).await;
    cluster.wait_converged().await;
}

/// The primary waits up to half a second between attempts to reach a node. The snapshot can overtake such an attempt, which then goes
/// on in a part of the log that is purged.
#[tokio::test(start_paused = true)]
async fn a_node_with_an_empty_disk_gets_entries_after_its_snapshot_whenever_it_starts() {
    for phase in (0..500).step_by(100) {
        let mut cluster = Cluster::formed(|config| {
            config.snapshot_entries = 1_000_000;
            config.kept_entries = 1;
        })
        .await;
        cluster.crash(NodeId(3)).await;
        cluster.disks[&NodeId(3)].restore(&DiskCopy::default());
        write(&cluster, 0..100).await;
        tokio::time::sleep(Duration::from_millis(3000 + phase)).await;
        write(&cluster, 100..105).await;
        let applied = cluster.node(1).status().applied_index;
        cluster.node(1).trigger_snapshot().await.unwrap();
        wait_until("the snapshot is made", || cluster.node(1).status().snapshot_index >= applied).await;
        cluster.start(NodeId(3)).await;
        write(&cluster, 105..110).await;
        cluster.wait_converged().await;
        assert_eq!(value(cluster.node(3), "p9").as_deref(), Some("109"), "after {phase} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn the_log_is_bounded_and_all_comes_back_from_snapshot_and_log() {
    let mut cluster = Cluster::formed(small_log).await;
    write(&cluster, 0..600).await;
    cluster.wait_converged().await;
    for node in NODES {
        let files = cluster.disks[&node].list().unwrap();
        assert!(files.len() < 8, "{files:?}");
    }
    let digest = cluster.node(1).view().digest;
    for node in NODES {
        cluster.crash(node).await;
    }
    for node in NODES {
        cluster.start(node).await;
    }
    cluster.wait_primary().await;
    cluster.wait_converged().await;
    assert_eq!(cluster.node(2).view().digest, digest);
}

#[tokio::test(start_paused = true)]
async fn checkpoints_are_equal_on_all_nodes() {
    let cluster = Cluster::formed(|_| ()).await;
    write(&cluster, 0..CHECKPOINT_INTERVAL + 5).await;
    cluster.wait_converged().await;
    let checkpoints = cluster.node(1).checkpoints();
    assert!(checkpoints.len() >= 2, "{checkpoints:?}");
    assert_ne!(checkpoints[0].digest, checkpoints[1].digest);
    for node in [2, 3] {
        assert_eq!(cluster.node(node).checkpoints(), checkpoints);
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_on_request_is_made_while_writes_go_on() {
    let cluster = Cluster::formed(|_| ()).await;
    write(&cluster, 0..20).await;
    cluster.node(2).trigger_snapshot().await.unwrap();
    write(&cluster, 20..40).await;
    wait_until("node 2 has a snapshot", || cluster.node(2).status().snapshot_index.is_some()).await;
}

fn used_bytes(disk: &SimDisk) -> u64 {
    disk.list().unwrap().iter().map(|name| disk.open(name).unwrap().length().unwrap()).sum()
}

#[tokio::test(start_paused = true)]
async fn a_node_without_room_for_a_snapshot_goes_on_and_makes_it_when_there_is() {
    let cluster = Cluster::formed(|config| config.segment_bytes = 1 << 20).await;
    let disk = &cluster.disks[&NodeId(3)];
    disk.set_faults(DiskFaults { capacity_bytes: Some(used_bytes(disk) + 100), ..DiskFaults::default() });
    cluster.node(3).trigger_snapshot().await.unwrap();
    write(&cluster, 0..50).await;
    cluster.wait_converged().await;
    assert_eq!(cluster.node(3).status().snapshot_index, None);
    assert!(!disk.list().unwrap().contains(&"snapshot.building".to_owned()), "its remains take room from the log");

    disk.set_faults(DiskFaults::default());
    wait_until("the snapshot is made", || cluster.node(3).status().snapshot_index.is_some()).await;
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_is_sent_again_while_it_is_installed() {
    let cluster = Cluster::formed(small_log).await;
    write(&cluster, 0..100).await;
    let snapshot = snapshot_of(&cluster, NodeId(1)).await;
    let (term, length) = (cluster.node(1).status().term, snapshot.len());
    for seed in 0..40 {
        seed_randomness(seed);
        let mut fresh = Cluster::begin(small_log).await;
        fresh.start(NodeId(3)).await;
        let latency_max = Duration::from_millis(100);
        fresh.disks[&NodeId(3)].set_faults(DiskFaults { latency_max, ..DiskFaults::default() });
        let send = |range: std::ops::Range<usize>| {
            let piece = snapshot_piece(term, 1, length, range.start, &snapshot[range]);
            fresh.node(3).handle(NodeId(1), Lane::Raft, piece)
        };
        // The connection breaks some time or other, and its requests with it.
        let _ = tokio::time::timeout(Duration::from_millis(random_below(200)), send(0..length)).await;
        send(0..length / 2).await;
        send(length / 2..length).await;
        wait_until("it is installed", || fresh.node(3).view().digest == cluster.node(1).view().digest).await;
    }
}
