//! The log stays bounded, and a node that is far behind catches up from a snapshot.

use std::time::Duration;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::{DiskCopy, DiskFaults, SimDisk};
use flotilla_consensus::{CHECKPOINT_INTERVAL, TrafficClass, random_below, seed_randomness};
use flotilla_model::{NodeId, State};

use crate::forged::snapshot_piece;
use crate::harness::{Cluster, NODES, set, snapshot_of, time, value, wait_until};

fn small_log(config: &mut flotilla_consensus::Config) {
    // The audit log makes this state larger than its Raft log, so a snapshot waits for ten times as many entries.
    config.snapshot_entries = 20;
    config.snapshot_pause = Duration::ZERO;
    config.kept_entries = 10;
    config.kept_bytes = 0;
    config.snapshot_piece_bytes = 512;
}

async fn write(cluster: &Cluster, range: std::ops::Range<u64>) {
    for number in range {
        cluster.node(1).propose(set(&format!("p{}", number % 50), number)).await.unwrap().outcome.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_far_behind_catches_up_from_a_snapshot() {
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

    // The node also restarts from the snapshot it received.
    cluster.crash(NodeId(3)).await;
    cluster.start(NodeId(3)).await;
    cluster.wait_converged().await;
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_for_a_node_that_is_down_and_purged_when_it_has_caught_up() {
    let mut cluster = Cluster::formed(|config| {
        small_log(config);
        config.kept_bytes = 1 << 20;
    })
    .await;
    cluster.crash(NodeId(3)).await;
    write(&cluster, 0..500).await;
    wait_until("a follower has purged", || cluster.node(2).status().purged_index > Some(300)).await;
    let status = cluster.node(1).status();
    assert!(status.snapshot_index > Some(300) && status.purged_index.is_none(), "{status:?}");
    // A snapshot from the primary would be refused.
    garble(&cluster, Some("snapshot.incoming"));
    cluster.start(NodeId(3)).await;
    cluster.wait_converged().await;
    wait_until("the primary has purged", || cluster.node(1).status().purged_index > Some(300)).await;
}

#[tokio::test(start_paused = true)]
async fn the_log_that_is_kept_for_a_lost_node_has_a_bound() {
    let mut cluster = Cluster::formed(|config| {
        small_log(config);
        config.kept_bytes = 8 << 10;
    })
    .await;
    cluster.crash(NodeId(3)).await;
    write(&cluster, 0..700).await;
    wait_until("the log is purged", || cluster.node(1).status().purged_index > Some(200)).await;
    let status = cluster.node(1).status();
    assert!(status.purged_index.map(|index| index + 50) < status.snapshot_index, "{status:?}");
}

/// The primary waits up to half a second between attempts to reach a node. The snapshot can overtake such an attempt, which then resumes in
/// a purged part of the log.
#[tokio::test(start_paused = true)]
async fn an_empty_node_catches_up_from_a_snapshot_whenever_it_starts() {
    for phase in (0..500).step_by(100) {
        let mut cluster = Cluster::formed(|config| {
            config.snapshot_entries = 1_000_000;
            config.kept_entries = 1;
            config.kept_bytes = 0;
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
async fn the_log_stays_bounded_and_the_state_survives_a_restart() {
    let mut cluster = Cluster::formed(small_log).await;
    write(&cluster, 0..600).await;
    cluster.wait_converged().await;
    for node in NODES {
        let files = cluster.disks[&node].list().unwrap();
        assert!(files.len() < 9, "{files:?}");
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
async fn writes_continue_during_a_requested_snapshot() {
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
async fn a_node_without_space_for_a_snapshot_keeps_running_and_retries_later() {
    let cluster = Cluster::formed(|config| config.segment_bytes = 1 << 20).await;
    let disk = &cluster.disks[&NodeId(3)];
    disk.set_faults(DiskFaults { capacity_bytes: Some(used_bytes(disk) + 100), ..DiskFaults::default() });
    cluster.node(3).trigger_snapshot().await.unwrap();
    write(&cluster, 0..50).await;
    cluster.wait_converged().await;
    assert_eq!(cluster.node(3).status().snapshot_index, None);
    assert!(!disk.list().unwrap().contains(&"snapshot.building".to_owned()), "its remains take room from the log");
    assert!(cluster.node(3).snapshot_failure().is_some());

    disk.set_faults(DiskFaults::default());
    wait_until("the snapshot is made", || cluster.node(3).status().snapshot_index.is_some()).await;
    assert_eq!(cluster.node(3).snapshot_failure(), None);
}

fn garble(cluster: &Cluster, file: Option<&'static str>) {
    cluster.disks[&NodeId(3)].set_faults(DiskFaults { garbled_file: file, ..DiskFaults::default() });
}

#[tokio::test(start_paused = true)]
async fn the_old_snapshot_and_the_log_are_kept_if_a_new_snapshot_is_unreadable() {
    let mut cluster = Cluster::formed(small_log).await;
    write(&cluster, 0..50).await;
    cluster.wait_converged().await;
    snapshot_of(&cluster, NodeId(3)).await;
    let former = cluster.node(3).status().snapshot_index;
    garble(&cluster, Some("snapshot.building"));
    write(&cluster, 50..500).await;
    for _ in 0..2 {
        cluster.wait_converged().await;
        let status = cluster.node(3).status();
        let reason = cluster.node(3).snapshot_failure().unwrap();
        assert!(reason.contains("cannot be read back"), "{reason}");
        assert!(status.snapshot_index == former && status.purged_index < former, "{status:?}");
        assert_eq!(value(cluster.node(3), "p49").as_deref(), Some("499"));
        cluster.crash(NodeId(3)).await;
        cluster.start(NodeId(3)).await;
        assert!(cluster.node(3).snapshot_failure().is_some(), "a restart does not end the alert");
    }
    cluster.wait_converged().await;

    garble(&cluster, None);
    wait_until("the log is purged", || cluster.node(3).status().purged_index > former).await;
    assert_eq!(cluster.node(3).snapshot_failure(), None);
}

#[tokio::test(start_paused = true)]
async fn a_failed_snapshot_is_retried_with_increasing_pauses() {
    let cluster = Cluster::formed(|_| ()).await;
    garble(&cluster, Some("snapshot.building"));
    cluster.node(3).trigger_snapshot().await.unwrap();
    wait_until("the snapshot fails", || cluster.node(3).snapshot_failure().is_some()).await;
    let mut pauses = Vec::new();
    for _ in 0..3 {
        let syncs = cluster.disks[&NodeId(3)].file_syncs();
        // An attempt syncs the snapshot, and then the record of its failure.
        let attempt = wait_until("the next attempt", || cluster.disks[&NodeId(3)].file_syncs() >= syncs + 2);
        pauses.push(time(attempt).await.1.as_secs_f64().round() as u64);
    }
    assert_eq!(pauses, [10, 20, 40]);
}

#[tokio::test(start_paused = true)]
async fn a_replaced_state_is_persisted_even_if_its_first_snapshot_fails() {
    let cluster = Cluster::formed(|_| ()).await;
    garble(&cluster, Some("snapshot.building"));
    let view = cluster.node(1).view();
    let at = cluster.node(3).replace_state(view.index, State::clone(&view.state)).await.unwrap();
    assert_eq!(
        cluster.node(3).replacement_saved().await.err(),
        Some(cluster.node(3).snapshot_failure().unwrap().into())
    );
    garble(&cluster, None);
    wait_until("a snapshot is made", || cluster.node(3).status().snapshot_index >= Some(at)).await;
}

#[tokio::test(start_paused = true)]
async fn a_received_snapshot_that_cannot_be_read_back_is_refused_and_reported() {
    let mut cluster = Cluster::formed(small_log).await;
    cluster.crash(NodeId(3)).await;
    write(&cluster, 0..500).await;
    wait_until("the log is purged", || cluster.node(1).status().purged_index > Some(300)).await;
    garble(&cluster, Some("snapshot.incoming"));
    cluster.start(NodeId(3)).await;
    wait_until("it is refused", || cluster.node(3).snapshot_failure().is_some()).await;
    let status = cluster.node(3).status();
    assert_eq!((status.snapshot_index, status.fatal_error), (None, None));
    garble(&cluster, None);
    cluster.wait_converged().await;
    assert_eq!(cluster.node(3).snapshot_failure(), None);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_can_be_resent_while_it_is_being_installed() {
    let cluster = Cluster::formed(small_log).await;
    write(&cluster, 0..100).await;
    let snapshot = snapshot_of(&cluster, NodeId(1)).await;
    let term = cluster.node(1).status().term;
    let length = snapshot.len();
    for seed in 0..40 {
        seed_randomness(seed);
        let mut fresh = Cluster::begin(small_log).await;
        fresh.start(NodeId(3)).await;
        let latency_max = Duration::from_millis(100);
        fresh.disks[&NodeId(3)].set_faults(DiskFaults { latency_max, ..DiskFaults::default() });
        let send = |range: std::ops::Range<usize>| {
            let piece = snapshot_piece(term, 1, length, range.start, &snapshot[range]);
            fresh.node(3).handle(NodeId(1), TrafficClass::Raft, piece)
        };
        // The connection breaks at a random moment, which cancels its requests.
        let _ = tokio::time::timeout(Duration::from_millis(random_below(200)), send(0..length)).await;
        send(0..length / 2).await;
        send(length / 2..length).await;
        wait_until("it is installed", || fresh.node(3).view().digest == cluster.node(1).view().digest).await;
    }
}
