//! Helpers shared by all scenarios: a running cluster, a partner, and queries of the cluster's status.

use std::path::Path;
use std::process::{Command, Output};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{ClusterStatus, EventStatistics, NodeRole, NodeStatus, Page, TransferView};
use flotilla_local_cluster::{LocalCluster, Namespaces, NodeNetwork, Place, free_base_port, wait_until};
use reqwest::{Response, StatusCode};
use serde::de::DeserializeOwned;
use tempfile::TempDir;

pub(crate) const PASSWORD: &str = "a-partner-password";
/// An administrator.
pub(crate) const ADA: &str = "ada";
pub(crate) const ADAS_PASSWORD: &str = "a long password";
pub(crate) const DEADLINE: Duration = Duration::from_secs(60);
/// Leaves a wait the time to repeat a request that hangs.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(DEADLINE.as_secs() / 2);

/// A cluster in a temporary folder, which is removed on drop.
pub(crate) struct Scene {
    pub(crate) cluster: LocalCluster,
    /// Whether the nodes have a private network, so that they can be disconnected.
    is_apart: bool,
    _dir: TempDir,
}

/// The program under test.
pub(crate) fn binary() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_flotilla"))
}

/// Runs the program with these arguments and waits for it to exit.
pub(crate) fn flotilla(arguments: &[&str]) -> Result<Output> {
    Ok(Command::new(binary()).args(arguments).output()?)
}

impl Scene {
    pub(crate) async fn start(nodes: u16) -> Result<Self> {
        Self::start_with(nodes, &[]).await
    }

    /// Starts a cluster with these variables in every node's environment.
    pub(crate) async fn start_with(nodes: u16, environment: &[(String, String)]) -> Result<Self> {
        Self::start_at(NodeNetwork::Loopback, nodes, environment).await
    }

    /// Starts a cluster on a private network, so that nodes can be disconnected. Needs root; without it, `cargo xtask test` skips these
    /// tests and prints a notice.
    pub(crate) async fn start_apart(nodes: u16) -> Result<Self> {
        Self::start_apart_with(nodes, &[]).await
    }

    /// Like [`Self::start_apart`], with these environment variables.
    pub(crate) async fn start_apart_with(nodes: u16, environment: &[(String, String)]) -> Result<Self> {
        Self::start_at(NodeNetwork::namespaces(nodes)?, nodes, environment).await
    }

    /// Starts a cluster that stores contents and event data in clear.
    pub(crate) async fn start_unencrypted(nodes: u16) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let base_port = free_base_port(nodes)?;
        LocalCluster::set_up_with(binary(), dir.path(), base_port, &["--no-encryption"]).await?;
        let mut cluster = LocalCluster::start(binary(), dir.path(), 1, base_port, &[], |_| {}).await?;
        for _ in 1..nodes {
            cluster.add_node().await?;
        }
        let scene = Self { cluster, is_apart: false, _dir: dir };
        scene.settled().await?;
        Ok(scene)
    }

    /// Starts one node for each place, with these environment variables. Not every node may be a voter yet.
    pub(crate) async fn start_in_places(places: &[Place], environment: &[(String, String)]) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let base_port = free_base_port(u16::try_from(places.len())?)?;
        let network = NodeNetwork::Loopback;
        let cluster =
            LocalCluster::start_in_places(network, binary(), dir.path(), places, base_port, environment, |_| {})
                .await?;
        Ok(Self { cluster, is_apart: false, _dir: dir })
    }

    /// Starts a cluster on a network that the caller has created.
    pub(crate) async fn start_in(network: &Arc<Namespaces>, nodes: u16) -> Result<Self> {
        Self::start_in_with(network, nodes, &[]).await
    }

    pub(crate) async fn start_in_with(
        network: &Arc<Namespaces>,
        nodes: u16,
        environment: &[(String, String)],
    ) -> Result<Self> {
        Self::start_at(NodeNetwork::Namespaces(Arc::clone(network)), nodes, environment).await
    }

    async fn start_at(network: NodeNetwork, nodes: u16, environment: &[(String, String)]) -> Result<Self> {
        Self::start_inside(tempfile::tempdir()?, network, nodes, environment).await
    }

    /// Starts one node. All nodes and commands of the scene use `program`, such as a script around [`binary`].
    pub(crate) async fn start_program(program: &Path, environment: &[(String, String)]) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let cluster = LocalCluster::start(program, dir.path(), 1, free_base_port(1)?, environment, |_| {}).await?;
        Ok(Self { cluster, is_apart: false, _dir: dir })
    }

    /// Starts a cluster in which each node has a key file as its root key.
    pub(crate) async fn start_with_root_keys(nodes: u16) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        flotilla_local_cluster::Layout::use_root_keys(dir.path())?;
        Self::start_inside(dir, NodeNetwork::Loopback, nodes, &[]).await
    }

    async fn start_inside(
        dir: TempDir,
        network: NodeNetwork,
        nodes: u16,
        environment: &[(String, String)],
    ) -> Result<Self> {
        let base_port = free_base_port(nodes)?;
        let is_apart = matches!(network, NodeNetwork::Namespaces(_));
        let cluster =
            LocalCluster::start_at(network, binary(), dir.path(), nodes, base_port, environment, |_| {}).await?;
        let scene = Self { cluster, is_apart, _dir: dir };
        scene.settled().await?;
        Ok(scene)
    }

    /// Starts a cluster in which all nodes have the administrator [`ADA`], with this role and a self-chosen password.
    pub(crate) async fn with_administrator(nodes: u16, role: &str) -> Result<Self> {
        let scene = Self::start(nodes).await?;
        let add = ["admin", "add", ADA, "--role", role, "--password-stdin"];
        scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
        scene.converged().await?;
        Ok(scene)
    }

    /// Creates an account whose route has these steps.
    pub(crate) async fn partner(&self, name: &str, steps: &[&str]) -> Result<()> {
        self.partner_through(0, name, steps).await
    }

    /// Like [`Self::partner`], through the given node.
    pub(crate) async fn partner_through(&self, index: usize, name: &str, steps: &[&str]) -> Result<()> {
        let password = format!("{PASSWORD}\n");
        self.cluster.command_with_input(index, &["account", "add", name, "--password-stdin"], &password).await?;
        if !steps.is_empty() {
            let mut arguments = vec!["route", "set", name];
            steps.iter().for_each(|step| arguments.extend(["--step", step]));
            self.cluster.command(index, &arguments).await?;
        }
        Ok(())
    }

    fn running(&self) -> Option<usize> {
        self.cluster.nodes.iter().position(|node| node.process_id().is_some())
    }

    pub(crate) async fn status_of(&self, index: usize) -> Result<ClusterStatus> {
        self.look_up(index, "cluster", &["status"]).await
    }

    /// Reads a REST resource over a persistent connection, because tests poll often and starting the program is much slower. Falls back to
    /// the equivalent command if this process cannot reach the node or its CA has changed.
    async fn look_up<T: DeserializeOwned>(&self, index: usize, resource: &str, command: &[&str]) -> Result<T> {
        if let Ok(answer) = self.resource(index, resource).await {
            return Ok(answer);
        }
        Ok(serde_json::from_value(self.cluster.command(index, command).await?)?)
    }

    /// Reads a REST resource over a persistent connection.
    pub(crate) async fn resource<T: DeserializeOwned>(&self, index: usize, resource: &str) -> Result<T> {
        ensure!(!self.is_apart, "the nodes are on a private network");
        Ok(self.ask_admin(index, &format!("/api/v2.0/{resource}")).await?.json().await?)
    }

    /// Bytes of uploads that a node has sent to other nodes. The metric leaves out the downloads that it serves.
    pub(crate) async fn replicated_bytes(&self, index: usize) -> Result<usize> {
        let metrics = self.metrics(index).await?;
        let value =
            metrics.lines().find_map(|line| line.strip_prefix("flotilla_mesh_sent_bytes_total{lane=\"bulk\"} "));
        Ok(value.context("no such metric")?.parse()?)
    }

    /// The status that one node reports about itself.
    pub(crate) async fn node_status(&self, index: usize) -> Result<NodeStatus> {
        Ok(self.ask_admin(index, "/api/v2.0/status").await?.json().await?)
    }

    pub(crate) async fn metrics(&self, index: usize) -> Result<String> {
        Ok(self.ask_admin(index, "/metrics").await?.text().await?)
    }

    async fn ask_admin(&self, index: usize, path: &str) -> Result<Response> {
        let node = &self.cluster.nodes[index];
        let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
        let url = format!("{}{path}", node.admin_url());
        let request = self.cluster.client().get(url).bearer_auth(token.trim()).timeout(REQUEST_TIMEOUT);
        Ok(request.send().await?.error_for_status()?)
    }

    /// Waits until every member is a running voter and one of them is the primary.
    pub(crate) async fn settled(&self) -> Result<ClusterStatus> {
        wait_until("all nodes are full members", DEADLINE, async || {
            let index = self.running().context("no node runs")?;
            let status = self.status_of(index).await?;
            let whole = |role| matches!(role, NodeRole::Primary | NodeRole::Secondary);
            let all = status.nodes.iter().all(|node| node.is_up && whole(node.role));
            Ok((all && status.primary.is_some()).then_some(status))
        })
        .await
    }

    /// Index of the primary as node `asked` sees it.
    pub(crate) async fn primary_as_seen_by(&self, asked: usize) -> Result<usize> {
        wait_until("there is a primary", DEADLINE, async || {
            let status = self.status_of(asked).await?;
            let Some(primary) = status.nodes.iter().find(|node| Some(node.node) == status.primary) else {
                return Ok(None);
            };
            Ok(self.cluster.nodes.iter().position(|node| node.admin_url() == primary.admin_url))
        })
        .await
    }

    pub(crate) fn file_url(&self, index: usize, path: &str) -> String {
        format!("{}/files/{path}", self.cluster.nodes[index].transfer_url())
    }

    pub(crate) async fn put(&self, index: usize, account: &str, path: &str, body: Vec<u8>) -> Result<Response> {
        let request = self.cluster.client().put(self.file_url(index, path)).timeout(REQUEST_TIMEOUT);
        // The client would omit this header for an empty body.
        let request = request.header("content-length", body.len()).body(body);
        Ok(request.basic_auth(account, Some(PASSWORD)).send().await?)
    }

    pub(crate) async fn get(&self, index: usize, account: &str, path: &str) -> Result<(StatusCode, Vec<u8>)> {
        let request = self.cluster.client().get(self.file_url(index, path)).timeout(REQUEST_TIMEOUT);
        let answer = request.basic_auth(account, Some(PASSWORD)).send().await?;
        Ok((answer.status(), answer.bytes().await?.to_vec()))
    }

    /// Uploads a file and returns the transfer's id.
    pub(crate) async fn upload(&self, index: usize, account: &str, path: &str, body: Vec<u8>) -> Result<u64> {
        let answer = self.put(index, account, path, body).await?;
        let status = answer.status();
        let text = answer.text().await?;
        ensure!(status == StatusCode::CREATED, "{status}: {text}");
        let answer: serde_json::Value = serde_json::from_str(&text)?;
        answer["transfer"].as_u64().with_context(|| format!("no transfer in {text}"))
    }

    pub(crate) async fn transfer(&self, index: usize, id: u64) -> Result<TransferView> {
        self.look_up(index, &format!("logs/transfers/{id}"), &["transfers", "show", &id.to_string()]).await
    }

    /// Waits until a transfer has ended, and returns its row.
    pub(crate) async fn ended(&self, index: usize, id: u64) -> Result<TransferView> {
        wait_until("the transfer ends", DEADLINE, async || {
            let view = self.transfer(index, id).await?;
            Ok(view.ended_at.is_some().then_some(view))
        })
        .await
    }

    /// All transfers that an account has sent, newest first.
    pub(crate) async fn transfers(&self, index: usize, account: &str) -> Result<Vec<TransferView>> {
        let mut all = Vec::new();
        let mut cursor: Option<u64> = None;
        loop {
            let text = cursor.map(|cursor| cursor.to_string());
            let mut arguments = vec!["transfers", "list", "--account", account, "--limit", "1000"];
            if let Some(text) = &text {
                arguments.extend(["--cursor", text]);
            }
            let page: Page<TransferView> = serde_json::from_value(self.cluster.command(index, &arguments).await?)?;
            all.extend(page.items.into_iter().filter(|row| row.account == account));
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(all);
            }
        }
    }

    pub(crate) async fn event_statistics(&self, index: usize) -> Result<EventStatistics> {
        self.look_up(index, "events/statistics", &["queue", "stats"]).await
    }

    /// Waits until no event is ready, waiting, blocked or leased.
    pub(crate) async fn drained(&self, index: usize) -> Result<EventStatistics> {
        wait_until("all events have ended", DEADLINE, async || {
            let statistics = self.event_statistics(index).await?;
            let queue = &statistics.queue;
            Ok((queue.ready + queue.waiting + queue.blocked + queue.leased == 0).then_some(statistics))
        })
        .await
    }

    /// Waits until all nodes have applied the same log index and have the same digest at it.
    pub(crate) async fn converged(&self) -> Result<()> {
        wait_until("all nodes have the same state", DEADLINE, async || {
            let mut seen = Vec::new();
            for index in 0..self.cluster.nodes.len() {
                let consensus = self.node_status(index).await?.consensus;
                seen.push((consensus.applied_index, consensus.digest));
            }
            let same_index = seen.iter().all(|(index, _)| *index == seen[0].0);
            if same_index {
                ensure!(seen.iter().all(|state| *state == seen[0]), "nodes differ at one index: {seen:?}");
            }
            Ok(same_index.then_some(()))
        })
        .await
    }
}
