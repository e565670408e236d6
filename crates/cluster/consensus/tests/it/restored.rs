//! Nodes restored from copies of their disks: no node keeps a divergent state, and a node that has lost acknowledged data does not cause
//! the cluster to lose it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::{DiskCopy, SimDisk};
use flotilla_consensus::{Config, Consensus, ProposeError, Role, StartError};
use flotilla_model::{Command, CreateCluster, EncodedCommand, NodeId, Origin, Release, recovery};
use tokio::time::{sleep, timeout};

use crate::harness::{Cluster, NODES, address, set, snapshot_of, value, wait_until};

async fn write(cluster: &Cluster, name: &str) {
    let primary = cluster.wait_primary().await;
    cluster.running[&primary].propose(set(name, 1)).await.unwrap().outcome.unwrap();
}

/// Stops each node in turn, copies its disk, restarts it and writes something, so that the copies are from different points in time.
async fn rolling_backup(cluster: &mut Cluster) -> BTreeMap<NodeId, DiskCopy> {
    let mut copies = BTreeMap::new();
    for node in NODES {
        cluster.crash(node).await;
        copies.insert(node, cluster.disks[&node].copy());
        cluster.start(node).await;
        write(cluster, &format!("after-{node}")).await;
        // A node records that entries are committed only when it writes later ones.
        for number in 0..3 {
            write(cluster, &format!("more-{node}-{number}")).await;
        }
        cluster.wait_converged().await;
    }
    copies
}

async fn restore_all(cluster: &mut Cluster, copies: &BTreeMap<NodeId, DiskCopy>) {
    for node in NODES {
        cluster.crash(node).await;
    }
    for node in NODES {
        cluster.disks[&node].restore(&copies[&node]);
    }
}

async fn start_empty(cluster: &mut Cluster, node: NodeId) {
    cluster.crash(node).await;
    cluster.disks[&node].restore(&DiskCopy::default());
    cluster.start(node).await;
}

async fn use_previous_formats(node: &Consensus) {
    let command = node.view().state.use_formats(Release::PREVIOUS, "test", 1);
    node.propose(command).await.unwrap().outcome.unwrap();
}

/// A cluster whose nodes all vote, and that waits for a recovery after a start from copies.
async fn voting_cluster() -> Cluster {
    let cluster = Cluster::formed(|config| config.needs_recovery = true).await;
    use_previous_formats(cluster.node(1)).await;
    cluster.wait_converged().await;
    wait_until("all vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
    cluster
}

/// Checks that no node can write or read, and then records the recovery.
async fn recover(cluster: &Cluster) {
    for node in cluster.running.values() {
        assert_eq!(node.propose(set("early", 1)).await, Err(ProposeError::NoPrimary));
        assert!(node.linearizable_view().await.is_err());
    }
    let primary = &cluster.running[&cluster.wait_primary().await];
    let view = primary.awaited_recovery().unwrap();
    assert_eq!(primary.propose_recovery(&recovery::postpone(&view.state, view.term, "test")).await, Ok(None));
}

fn small_log(config: &mut Config) {
    config.snapshot_entries = 2;
    config.snapshot_pause = Duration::ZERO;
    config.kept_entries = 1;
    config.kept_bytes = 0;
}

/// The newest copy starts after the other nodes have continued without it.
async fn the_newest_copy_starts_last(configure: fn(&mut Config)) {
    let mut cluster = Cluster::formed(configure).await;
    let copies = rolling_backup(&mut cluster).await;
    restore_all(&mut cluster, &copies).await;
    for node in [1, 2] {
        cluster.start(NodeId(node)).await;
    }
    write(&cluster, "since").await;
    cluster.wait_converged().await;

    cluster.start(NodeId(3)).await;
    let reason =
        timeout(Duration::from_secs(60), cluster.node(3).diverged()).await.expect("it keeps a state of its own");
    assert!(reason.contains("different point in time"), "{reason}");
    start_empty(&mut cluster, NodeId(3)).await;
    cluster.wait_converged().await;
    assert_eq!(value(cluster.node(3), "since").as_deref(), Some("1"));
    assert_eq!(value(cluster.node(3), "after-2"), None, "only the newest copy had it");
    wait_until("all vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_restored_from_a_newer_backup_than_the_others_discards_its_state() {
    the_newest_copy_starts_last(|_| ()).await;
}

#[tokio::test(start_paused = true)]
async fn a_newer_copy_is_discarded_even_if_its_state_is_entirely_in_snapshots() {
    the_newest_copy_starts_last(small_log).await;
}

#[tokio::test(start_paused = true)]
async fn the_newest_copy_wins_when_all_copies_start_together() {
    for order in [[1, 2, 3], [3, 2, 1]] {
        let mut cluster = Cluster::formed(|_| ()).await;
        let copies = rolling_backup(&mut cluster).await;
        restore_all(&mut cluster, &copies).await;
        for node in order {
            cluster.start(NodeId(node)).await;
            sleep(Duration::from_secs(1)).await;
        }
        cluster.wait_primary().await;
        cluster.wait_converged().await;
        for node in [1, 2, 3] {
            assert_eq!(value(cluster.node(node), "after-2").as_deref(), Some("1"), "node {node}");
            assert_eq!(cluster.node(node).divergence(), None);
        }
        // From here on, the copies are treated like any other data.
        wait_until("all vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
        cluster.crash(NodeId(1)).await;
        cluster.start(NodeId(1)).await;
        assert!(!cluster.node(1).status().is_restored);
    }
}

/// A wall clock on which a minute passes between two readings.
fn hurried_clock() -> u64 {
    static NOW_MS: AtomicU64 = AtomicU64::new(0);
    NOW_MS.fetch_add(60_000, Ordering::Relaxed)
}

#[tokio::test(start_paused = true)]
async fn a_returning_node_keeps_its_log_each_time_the_same_copies_are_put_back() {
    let mut cluster = Cluster::formed(|config| config.wall_clock = Some(hurried_clock)).await;
    sleep(Duration::from_secs(1)).await;
    let copies = [NodeId(1), NodeId(2)].map(|node| (node, cluster.disks[&node].copy()));
    for _ in 0..3 {
        // No later write records on the disk of node 3 that this one is committed.
        write(&cluster, "acknowledged").await;
        cluster.wait_converged().await;
        sleep(Duration::from_secs(1)).await;
        for node in NODES {
            cluster.crash(node).await;
        }
        for (node, copy) in &copies {
            cluster.disks[node].restore(copy);
            cluster.start(*node).await;
        }
        write(&cluster, "since").await;
        sleep(Duration::from_secs(1)).await;

        cluster.start(NodeId(3)).await;
        timeout(Duration::from_secs(60), cluster.node(3).diverged()).await.expect("the loss went unnoticed");
        start_empty(&mut cluster, NodeId(3)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_does_not_replace_an_acknowledged_entry_that_is_not_applied() {
    let mut cluster = Cluster::formed(|config| {
        config.needs_recovery = true;
        config.kept_entries = 1;
        config.kept_bytes = 0;
    })
    .await;
    use_previous_formats(cluster.node(1)).await;
    sleep(Duration::from_secs(1)).await;
    let copies = [NodeId(1), NodeId(2)].map(|node| (node, cluster.disks[&node].copy()));
    let audited = Command::Attributed {
        origin: Origin { who: "ada".to_owned(), remote: String::new() },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&set("acknowledged", 1)),
        now_ms: 1,
    };
    cluster.node(1).propose(audited).await.unwrap().outcome.unwrap();
    sleep(Duration::from_secs(1)).await;
    for node in NODES {
        cluster.crash(node).await;
    }

    for (node, copy) in &copies {
        cluster.disks[node].restore(copy);
        cluster.start(*node).await;
    }
    wait_until("both vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
    recover(&cluster).await;
    for number in 0..5 {
        write(&cluster, &format!("since-{number}")).await;
    }
    snapshot_of(&cluster, cluster.wait_primary().await).await;
    sleep(Duration::from_secs(60)).await;

    cluster.start(NodeId(3)).await;
    timeout(Duration::from_secs(60), cluster.node(3).diverged()).await.expect("the loss went unnoticed");
}

fn delete_log(disk: &SimDisk) {
    for name in disk.list().unwrap().iter().filter(|name| name.starts_with("log-")) {
        disk.remove(name).unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_acknowledged_data_cannot_help_elect_a_stale_primary() {
    the_cluster_waits_after(SimDisk::restore).await;
    the_cluster_waits_after(SimDisk::copy_over).await;
    the_cluster_waits_after(|disk, _| delete_log(disk)).await;
}

/// `damage` gets the disk of node 2, and a copy from the same run.
async fn the_cluster_waits_after(damage: fn(&SimDisk, &DiskCopy)) {
    let mut cluster = voting_cluster().await;
    snapshot_of(&cluster, NodeId(2)).await;
    let old = cluster.disks[&NodeId(2)].copy();
    sleep(Duration::from_secs(1)).await;
    cluster.crash(NodeId(3)).await;
    write(&cluster, "acknowledged").await;

    // The file system writes its journal.
    cluster.disks[&NodeId(2)].sync_directory().unwrap();
    // Only nodes 1 and 2 have the write. Node 2 loses it, and node 1 is down.
    for node in [1, 2] {
        cluster.crash(NodeId(node)).await;
    }
    damage(&cluster.disks[&NodeId(2)], &old);
    // The doubt outlasts a restart.
    cluster.start(NodeId(2)).await;
    cluster.crash(NodeId(2)).await;
    for node in [2, 3] {
        cluster.start(NodeId(node)).await;
    }
    sleep(Duration::from_secs(120)).await;
    assert_eq!(cluster.primary(), None, "what was acknowledged would be lost");
    assert!(cluster.node(2).status().is_restored && !cluster.node(3).status().is_restored);

    cluster.start(NodeId(1)).await;
    cluster.wait_primary().await;
    cluster.wait_converged().await;
    for node in [1, 2, 3] {
        assert_eq!(value(cluster.node(node), "acknowledged").as_deref(), Some("1"), "node {node}");
    }
    wait_until("node 2 votes again", || !cluster.node(2).status().is_restored).await;
    assert!(cluster.node(2).awaited_recovery().is_none(), "only a minority was copied");
}

#[tokio::test(start_paused = true)]
async fn a_node_restored_from_an_older_copy_catches_up_with_the_cluster() {
    for configure in [|_: &mut Config| (), small_log] {
        let mut cluster = Cluster::formed(configure).await;
        cluster.crash(NodeId(3)).await;
        let old = cluster.disks[&NodeId(3)].copy();
        cluster.start(NodeId(3)).await;
        for number in 0..30 {
            write(&cluster, &format!("p{number}")).await;
        }
        cluster.wait_converged().await;
        cluster.crash(NodeId(3)).await;
        cluster.disks[&NodeId(3)].restore(&old);
        cluster.start(NodeId(3)).await;
        cluster.wait_converged().await;
        assert_eq!(value(cluster.node(3), "p29").as_deref(), Some("1"));
        wait_until("it votes again", || !cluster.node(3).status().is_restored).await;

        // Node 3 is a reliable voter again: the other nodes vote for it.
        cluster.node(1).transfer_leadership(NodeId(3)).await.unwrap();
        wait_until("node 3 leads", || cluster.primary() == Some(NodeId(3))).await;
        write(&cluster, "later").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_single_node_cluster_can_be_restored_from_a_copy() {
    let mut cluster = Cluster::begin(|config| config.needs_recovery = true).await;
    cluster.start(NodeId(1)).await;
    cluster.node(1).initialize(address(NodeId(1))).await.unwrap();
    let create = Command::Members(CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 });
    cluster.node(1).propose(create).await.unwrap().outcome.unwrap();
    use_previous_formats(cluster.node(1)).await;
    write(&cluster, "first").await;
    cluster.crash(NodeId(1)).await;
    let copy = cluster.disks[&NodeId(1)].copy();
    cluster.disks[&NodeId(1)].restore(&copy);
    cluster.start(NodeId(1)).await;
    wait_until("it leads", || cluster.node(1).status().role == Role::Primary).await;
    recover(&cluster).await;
    write(&cluster, "second").await;
    assert_eq!(value(cluster.node(1), "first").as_deref(), Some("1"));

    snapshot_of(&cluster, NodeId(1)).await;
    cluster.crash(NodeId(1)).await;
    let disk = Arc::clone(&cluster.disks[&NodeId(1)]);
    delete_log(&disk);
    let transport = Arc::new(cluster.network.transport(NodeId(1)));
    let started = Consensus::start(Config::new(NodeId(1)), disk, transport).await;
    assert!(matches!(started, Err(StartError::LogMissing)));
}

/// Cuts the power of all nodes, and checks that none mistakes its disk for a copy.
async fn restart_all(cluster: &mut Cluster) {
    for node in NODES {
        cluster.crash(node).await;
    }
    for node in NODES {
        cluster.start(node).await;
        assert!(!cluster.running[&node].status().is_restored);
    }
}

#[tokio::test(start_paused = true)]
async fn each_start_from_copies_waits_for_its_recovery_even_after_a_crash() {
    let mut cluster = voting_cluster().await;
    for _ in 0..2 {
        let copies = cluster.disks.iter().map(|(node, disk)| (*node, disk.copy())).collect();
        restore_all(&mut cluster, &copies).await;
        for node in NODES {
            cluster.start(node).await;
        }
        wait_until("all vote", || cluster.statuses().iter().all(|status| !status.is_restored)).await;
        restart_all(&mut cluster).await;
        recover(&cluster).await;
        write(&cluster, "later").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_power_loss_needs_no_recovery() {
    let mut cluster = voting_cluster().await;
    for round in 0..20 {
        write(&cluster, "before").await;
        drop(timeout(Duration::from_millis(round % 4), cluster.node(1).propose(set("cut", round))).await);
        restart_all(&mut cluster).await;
    }
}
