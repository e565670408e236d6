//! Erasing the history leaves old entries in no file, and the cluster continues.

use std::time::Duration;

use flotilla_consensus::Config;
use flotilla_consensus::disk::Disk;
use flotilla_model::{Command, NodeId, SecretAdopted};
use tokio::time::timeout;

use crate::harness::{Cluster, NODES, set, value};

const MARKER: &str = "ERASE-ME";

/// Segments are soon purged and reused.
fn small_log(config: &mut Config) {
    config.snapshot_entries = 20;
    config.snapshot_pause = Duration::ZERO;
    config.kept_entries = 10;
}

/// The state rejects these commands, so only the log holds the marker.
async fn write_markers(cluster: &Cluster, count: usize) {
    for _ in 0..count {
        let command = Command::Trust(SecretAdopted { node: NodeId(1), fingerprint: MARKER.repeat(100) });
        assert!(cluster.node(1).propose(command).await.unwrap().outcome.is_err());
    }
}

fn files_with_marker(cluster: &Cluster, node: NodeId) -> Vec<String> {
    let disk = &cluster.disks[&node];
    let has_marker = |name: &String| {
        let file = disk.open(name).unwrap();
        let mut bytes = vec![0; file.length().unwrap() as usize];
        assert_eq!(file.read_at(0, &mut bytes).unwrap(), bytes.len());
        bytes.windows(MARKER.len()).any(|part| part == MARKER.as_bytes())
    };
    disk.list().unwrap().into_iter().filter(has_marker).collect()
}

async fn erase(cluster: &Cluster, node: NodeId) {
    assert!(!files_with_marker(cluster, node).is_empty());
    timeout(Duration::from_secs(60), cluster.running[&node].erase_history()).await.unwrap().unwrap();
    assert_eq!(files_with_marker(cluster, node), Vec::<String>::new(), "node {node}");
}

#[tokio::test(start_paused = true)]
async fn open_and_reused_segments_are_erased_and_the_nodes_restart() {
    let mut cluster = Cluster::formed(small_log).await;
    write_markers(&cluster, 300).await;
    cluster.wait_converged().await;
    assert!(files_with_marker(&cluster, NODES[0]).iter().any(|name| name.starts_with("log-used-")));
    cluster.node(1).propose(set("kept", 7)).await.unwrap().outcome.unwrap();
    for node in NODES {
        erase(&cluster, node).await;
    }
    for node in NODES {
        cluster.crash(node).await;
        assert!(files_with_marker(&cluster, node).is_empty());
    }
    for node in NODES {
        cluster.start(node).await;
    }
    let primary = cluster.wait_primary().await;
    cluster.running[&primary].propose(set("later", 8)).await.unwrap().outcome.unwrap();
    cluster.wait_converged().await;
    assert_eq!(value(cluster.node(3), "kept").as_deref(), Some("7"));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_is_down_delays_nobody_and_catches_up_afterwards() {
    let mut cluster = Cluster::formed(|_| {}).await;
    write_markers(&cluster, 5).await;
    cluster.wait_converged().await;
    cluster.crash(NODES[2]).await;
    cluster.node(1).propose(set("missed", 7)).await.unwrap().outcome.unwrap();
    erase(&cluster, NODES[0]).await;
    erase(&cluster, NODES[1]).await;
    cluster.start(NODES[2]).await;
    cluster.wait_converged().await;
    assert_eq!(value(cluster.node(3), "missed").as_deref(), Some("7"));

    // The primary was sending this snapshot when it lost its role.
    cluster.disks[&NODES[2]].create("snapshot.incoming").unwrap().write_at(0, MARKER.as_bytes()).unwrap();
    erase(&cluster, NODES[2]).await;
    cluster.crash(NODES[2]).await;
    cluster.start(NODES[2]).await;
    cluster.wait_converged().await;
}
