//! The cluster under test, and the helpers that every measurement needs: node roles, accounts and clients.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_api::{AccountChange, ClusterStatus, NodeRole};
use flotilla_client::{Client, LocalToken, Login};
use flotilla_credentials::{Limits, Passwords};
use flotilla_local_cluster::{
    LocalCluster, LocalNode, NodeNetwork, Place, free_base_port, https_client, tls_client_config, wait_until,
};

use crate::clients::share_out;
use crate::driver::agreed_status;
use crate::meter::process_cpu_s;
use crate::process::{StatusFile, reset_peak_memory};
use crate::statistics::Figure;

pub(crate) const ACCOUNT: &str = "load";
/// An account whose uploads trigger no events.
pub(crate) const PLAIN_ACCOUNT: &str = "plain";
pub(crate) const PASSWORD: &str = "load-test-password";
const DEADLINE: Duration = Duration::from_secs(60);
/// Each change needs a commit. Concurrent clients let several changes share one.
const ADMINISTRATORS: usize = 32;

/// A hash of [`PASSWORD`] for many accounts, because 100,000 hashes would take half an hour.
pub(crate) async fn password_hash() -> Result<String> {
    Ok(Passwords::new(Limits::default())?.hash(PASSWORD).await?)
}

/// Makes room for 512 writers of parameters, which all connect at the same time.
fn environment() -> [(String, String); 1] {
    [("FLOTILLA_LIMITS__ADMIN_CONNECTIONS_MAX".to_owned(), "2048".to_owned())]
}

/// Running nodes, usually three.
pub(crate) struct Testbed {
    pub(crate) cluster: LocalCluster,
}

impl Testbed {
    pub(crate) async fn start(binary: &Path, dir: &Path) -> Result<Self> {
        Self::start_at(NodeNetwork::Loopback, binary, dir).await
    }

    pub(crate) async fn start_at(network: NodeNetwork, binary: &Path, dir: &Path) -> Result<Self> {
        Self::start_on(network, binary, dir, free_base_port(3)?).await
    }

    /// The nodes use some of the hundred ports from `base_port`.
    pub(crate) async fn start_on(network: NodeNetwork, binary: &Path, dir: &Path, base_port: u16) -> Result<Self> {
        Self::start_in_places(network, binary, dir, base_port, &vec![Place::default(); 3]).await
    }

    /// Starts one full node for each place.
    pub(crate) async fn start_in_places(
        network: NodeNetwork,
        binary: &Path,
        dir: &Path,
        base_port: u16,
        places: &[Place],
    ) -> Result<Self> {
        let cluster =
            LocalCluster::start_in_places(network, binary, dir, places, base_port, &environment(), |_| {}).await?;
        Self::with_accounts(cluster).await
    }

    pub(crate) async fn start_unencrypted(binary: &Path, dir: &Path) -> Result<Self> {
        let base_port = free_base_port(3)?;
        std::fs::create_dir_all(dir)?;
        LocalCluster::set_up_with(binary, &dir.canonicalize()?, base_port, &["--no-encryption"]).await?;
        let mut cluster = LocalCluster::start(binary, dir, 1, base_port, &environment(), |_| {}).await?;
        for _ in 1..3 {
            cluster.add_node().await?;
        }
        Self::with_accounts(cluster).await
    }

    pub(crate) async fn with_accounts(cluster: LocalCluster) -> Result<Self> {
        let testbed = Self { cluster };
        testbed.settled().await?;
        testbed.add_account(ACCOUNT).await?;
        testbed.add_account(PLAIN_ACCOUNT).await?;
        testbed.cluster.command(0, &["route", "set", ACCOUNT, "--step", "checksum"]).await?;
        Ok(testbed)
    }

    pub(crate) async fn add_account(&self, name: &str) -> Result<()> {
        let words = ["account", "add", name, "--password-stdin"];
        self.cluster.command_with_input(0, &words, &format!("{PASSWORD}\n")).await.map(drop)
    }

    /// Creates numbered accounts through all nodes. `describe` returns the name of each, and its settings apart from the password.
    pub(crate) async fn add_accounts(
        &self,
        count: u64,
        describe: fn(u64) -> Result<(String, AccountChange)>,
    ) -> Result<()> {
        let hash = password_hash().await?;
        share_out("accounts", count, self.administrators(), move |client, number| {
            let password_hash = Some(hash.clone());
            async move {
                let (name, change) = describe(number)?;
                client.put_account(&name, &AccountChange { password_hash, ..change }, None).await?;
                Ok(())
            }
        })
        .await
    }

    /// Waits until every node is a voter, one is the primary, and all running nodes agree. A node that was disconnected or frozen may still
    /// consider itself the primary for a while.
    pub(crate) async fn settled(&self) -> Result<ClusterStatus> {
        let running = (0..self.cluster.nodes.len()).filter(|index| self.cluster.nodes[*index].process_id().is_some());
        let clients = running.map(|index| self.administrator(index)).collect::<Result<Vec<_>>>()?;
        wait_until("all nodes are full members", DEADLINE, async || agreed_status(&clients).await).await
    }

    /// Index of the primary among the local nodes.
    pub(crate) async fn primary(&self) -> Result<usize> {
        let status = self.settled().await?;
        let primary = status.nodes.iter().find(|node| node.role == NodeRole::Primary).context("no primary")?;
        let index = self.cluster.nodes.iter().position(|node| node.admin_url() == primary.admin_url);
        index.context("the primary is not one of the local nodes")
    }

    pub(crate) fn node(&self, index: usize) -> &LocalNode {
        &self.cluster.nodes[index % self.cluster.nodes.len()]
    }

    /// A new client with its own connection pool.
    pub(crate) fn client(&self) -> Result<reqwest::Client> {
        let authorities: Vec<_> = self.cluster.nodes.iter().map(LocalNode::authority_file).collect();
        https_client(&authorities)
    }

    /// User and system time of a node's process.
    pub(crate) fn process_cpu_s(&self, index: usize) -> Result<f64> {
        process_cpu_s(self.node(index).process_id().context("the node is not running")?)
    }

    pub(crate) fn process_ids(&self) -> Vec<u32> {
        self.cluster.nodes.iter().filter_map(LocalNode::process_id).collect()
    }

    /// The REST interface of a node, with the node's own token.
    pub(crate) fn administrator(&self, index: usize) -> Result<Client> {
        let node = self.node(index);
        let tls = tls_client_config(&[node.authority_file()])?;
        Ok(Client::new(&node.admin_url(), tls, Login::Local(LocalToken::load(&node.dir)?))?)
    }

    /// Admin clients for concurrent changes, spread over the nodes.
    pub(crate) fn administrators(&self) -> Vec<Result<Client>> {
        (0..ADMINISTRATORS).map(|index| self.administrator(index)).collect()
    }

    /// Restarts each node gracefully in turn, and returns the seconds that each needed to report ready.
    pub(crate) async fn restart_each(&mut self) -> Result<Vec<f64>> {
        let mut seconds = Vec::new();
        for index in 0..self.cluster.nodes.len() {
            seconds.push(self.restart(index).await?);
        }
        Ok(seconds)
    }

    /// Restarts a node gracefully, and returns the seconds that it needed to report ready.
    pub(crate) async fn restart(&mut self, index: usize) -> Result<f64> {
        self.cluster.nodes[index].stop(DEADLINE).await?;
        let begun = Instant::now();
        self.cluster.start_node(index)?;
        self.cluster.wait_ready(index).await?;
        let seconds = begun.elapsed().as_secs_f64();
        self.settled().await?;
        Ok(seconds)
    }

    pub(crate) fn resident_mib(&self, index: usize) -> Result<f64> {
        self.memory_mib(index, "VmRSS:")
    }

    /// Resident memory of each node, in the nodes' order.
    pub(crate) fn memory_figure(&self, name: &str) -> Result<Figure> {
        let nodes = (0..self.cluster.nodes.len()).map(|index| self.resident_mib(index));
        Ok(Figure::of(name, "MiB", nodes.collect::<Result<_>>()?))
    }

    /// The most resident memory that a node has had since its start or [`Self::reset_peak_mib`].
    pub(crate) fn peak_mib(&self, index: usize) -> Result<f64> {
        self.memory_mib(index, "VmHWM:")
    }

    /// Sets a node's peak to its resident memory, and returns it.
    pub(crate) fn reset_peak_mib(&self, index: usize) -> Result<f64> {
        let id = self.node(index).process_id().context("the node is not running")?;
        reset_peak_memory(id)?;
        self.peak_mib(index)
    }

    fn memory_mib(&self, index: usize, field: &str) -> Result<f64> {
        let id = self.node(index).process_id().context("the node is not running")?;
        StatusFile::read(id)?.mib(field)
    }
}
