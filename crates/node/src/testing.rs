//! Test support: a replicated log of several nodes in one process, with disk and network faults.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::sim::{SimDisk, SimNetwork};
use flotilla_consensus::{Config, Consensus, PeerAddress, Role};
use flotilla_model::{Command, CreateCluster, NodeId};

pub(crate) struct Cluster {
    pub(crate) network: SimNetwork,
    pub(crate) disks: Vec<Arc<SimDisk>>,
    /// The first entry is node 1, the primary.
    pub(crate) nodes: Vec<Consensus>,
}

impl Cluster {
    pub(crate) async fn of(count: u64) -> Self {
        let mut cluster = Self { network: SimNetwork::new(), disks: Vec::new(), nodes: Vec::new() };
        for node in (1..=count).map(NodeId) {
            let disk = Arc::new(SimDisk::new());
            let transport = Arc::new(cluster.network.transport(node));
            let consensus = Consensus::start(Config::new(node), disk.clone(), transport.clone()).await.unwrap();
            cluster.network.attach(&transport, consensus.clone());
            cluster.disks.push(disk);
            cluster.nodes.push(consensus);
        }
        let address = |node: NodeId| PeerAddress { name: format!("n{node}"), address: format!("n{node}:1") };
        let first = &cluster.nodes[0];
        first.initialize(address(NodeId(1))).await.unwrap();
        wait_until("node 1 leads", || first.status().role == Role::Primary).await;
        for node in (2..=count).map(NodeId) {
            first.add_learner(node, address(node)).await.unwrap();
        }
        first.change_voters(&(1..=count).map(NodeId).collect::<BTreeSet<_>>()).await.unwrap();
        let create =
            Command::Members(CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 });
        first.propose(create).await.unwrap().outcome.unwrap();
        cluster
    }
}

pub(crate) async fn wait_until(what: &str, predicate: impl Fn() -> bool) {
    let poll = async {
        while !predicate() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    assert!(tokio::time::timeout(Duration::from_secs(20), poll).await.is_ok(), "waited in vain until {what}");
}
