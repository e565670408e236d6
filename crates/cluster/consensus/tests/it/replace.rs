//! A node whose state has diverged is detected and repaired while the cluster is running.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_consensus::Consensus;
use flotilla_consensus::sim::DiskFaults;
use flotilla_model::{NodeId, State};

use crate::harness::{Cluster, set, value, wait_until};

async fn write(cluster: &Cluster, range: std::ops::Range<u64>) {
    for number in range {
        cluster.node(1).propose(set(&format!("p{}", number % 50), number)).await.unwrap().outcome.unwrap();
    }
}

/// Whether two nodes agree at the latest index for which both have a digest.
fn agree(first: &Consensus, second: &Consensus) -> bool {
    let digests = |node: &Consensus| -> BTreeMap<u64, u64> {
        node.recent_digests().into_iter().map(|one| (one.index, one.digest)).collect()
    };
    let first = digests(first);
    let second = digests(second);
    let (_, pair) = first.iter().rev().find_map(|(at, one)| Some((at, (one, second.get(at)?)))).unwrap();
    pair.0 == pair.1
}

/// Gives node 3 a state that differs from the other nodes' state.
async fn damage(cluster: &Cluster) {
    let view = cluster.node(3).view();
    let mut state = State::clone(&view.state);
    state.apply(&set("damage", 1)).unwrap();
    cluster.node(3).replace_state(view.index, state).await.unwrap();
    // Write enough entries that all recent digests come from the damaged state.
    write(cluster, 0..40).await;
    cluster_caught_up(cluster).await;
}

async fn cluster_caught_up(cluster: &Cluster) {
    wait_until("node 3 has caught up", || cluster.node(3).view().index == cluster.node(1).view().index).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_state_is_detected_and_repaired_under_load() {
    let mut cluster = Cluster::formed(|_| {}).await;
    write(&cluster, 0..100).await;
    cluster.wait_converged().await;
    assert!(agree(cluster.node(1), cluster.node(3)));
    damage(&cluster).await;
    assert!(!agree(cluster.node(1), cluster.node(3)));
    assert!(agree(cluster.node(1), cluster.node(2)));
    assert_eq!(value(cluster.node(3), "damage").as_deref(), Some("1"));

    // The good state is out of date by the time it arrives, so the later log entries are applied to it.
    let good = cluster.node(1).view();
    write(&cluster, 100..150).await;
    let (repaired, ()) =
        tokio::join!(cluster.node(3).replace_state(good.index, State::clone(&good.state)), write(&cluster, 150..200));
    let at = repaired.unwrap();
    assert!(at > good.index);
    cluster.wait_converged().await;
    assert!(agree(cluster.node(1), cluster.node(3)));
    assert_eq!(cluster.node(1).view().digest, cluster.node(3).view().digest);

    // The snapshot that the node restarts from is repaired too.
    wait_until("a snapshot is made", || cluster.node(3).status().snapshot_index >= Some(at)).await;
    cluster.crash(NodeId(3)).await;
    cluster.start(NodeId(3)).await;
    cluster.wait_converged().await;
    assert_eq!(value(cluster.node(3), "damage"), None);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_started_before_the_repair_is_superseded() {
    let mut cluster = Cluster::formed(|_| {}).await;
    damage(&cluster).await;
    wait_until("there is a snapshot", || cluster.node(3).status().snapshot_index.is_some()).await;
    // Keep a snapshot of the wrong state in progress for a while.
    let disk = &cluster.disks[&NodeId(3)];
    disk.set_faults(DiskFaults { latency_max: Duration::from_secs(10), ..DiskFaults::default() });
    cluster.node(3).trigger_snapshot().await.unwrap();
    tokio::time::sleep(Duration::from_millis(1)).await;
    disk.set_faults(DiskFaults::default());

    write(&cluster, 40..50).await;
    cluster_caught_up(&cluster).await;
    let good = cluster.node(1).view();
    let at = cluster.node(3).replace_state(good.index, State::clone(&good.state)).await.unwrap();
    wait_until("a snapshot is made", || cluster.node(3).status().snapshot_index >= Some(at)).await;
    cluster.crash(NodeId(3)).await;
    cluster.start(NodeId(3)).await;
    assert_eq!(value(cluster.node(3), "damage"), None);
}

#[tokio::test(start_paused = true)]
async fn a_saved_repair_survives_an_immediate_crash_on_a_slow_disk() {
    let mut cluster = Cluster::formed(|_| {}).await;
    damage(&cluster).await;
    let slow = DiskFaults { latency_max: Duration::from_secs(1), ..DiskFaults::default() };
    cluster.disks[&NodeId(3)].set_faults(slow);
    // A snapshot of the wrong state, at the same index as the repair, must not count.
    cluster.node(3).trigger_snapshot().await.unwrap();
    let good = cluster.node(1).view();
    cluster.node(3).replace_state(good.index, State::clone(&good.state)).await.unwrap();
    cluster.node(3).replacement_saved().await.unwrap();
    cluster.crash(NodeId(3)).await;
    cluster.disks[&NodeId(3)].set_faults(DiskFaults::default());
    cluster.start(NodeId(3)).await;
    assert_eq!(value(cluster.node(3), "damage"), None);
}

#[tokio::test(start_paused = true)]
async fn a_node_in_an_idle_cluster_is_repaired_immediately() {
    let cluster = Cluster::formed(|_| {}).await;
    damage(&cluster).await;
    let good = cluster.node(1).view();
    let last = cluster.node(3).status().last_log_index;
    let at = cluster.node(3).replace_state(good.index, State::clone(&good.state)).await.unwrap();
    // The repair needed no log entry.
    assert_eq!((at, cluster.node(3).status().last_log_index), (good.index, last));
    assert_eq!(value(cluster.node(3), "damage"), None);
    assert_eq!(cluster.node(3).view().digest, good.digest);
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_too_old_or_too_new_is_refused() {
    let cluster = Cluster::formed(|config| {
        config.snapshot_entries = 100;
        config.snapshot_pause = Duration::ZERO;
        config.kept_entries = 10;
    })
    .await;
    let old = cluster.node(3).view();
    write(&cluster, 0..500).await;
    wait_until("the log is purged", || cluster.node(3).status().purged_index > Some(old.index)).await;
    let refused = cluster.node(3).replace_state(old.index, State::clone(&old.state)).await;
    assert!(refused.unwrap_err().to_string().contains("purged"));
    cluster.wait_converged().await;

    cluster.network.isolate(NodeId(3), [NodeId(1), NodeId(2)]);
    write(&cluster, 500..520).await;
    let new = cluster.node(1).view();
    let refused = cluster.node(3).replace_state(new.index, State::clone(&new.state)).await;
    assert!(refused.unwrap_err().to_string().contains("no primary"));
}
