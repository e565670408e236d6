//! The cluster of a drill: two zones, a witness and perhaps a reserve, each node in a network namespace.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{ClusterStatus, NodeRole, UploadOutlook};
use flotilla_client::{Client, ClientError};
use flotilla_local_cluster::{LocalCluster, LocalNode, Namespaces, NodeNetwork, Packets, Place, Role, wait_until};
use serde_json::Value;

use super::plan::{FULL_NODES, Fault, RESERVE, RoundPlan, VOTERS, WITNESS, Zone};
use crate::driver::{OwnCluster, Target};

/// Any port is free, because each node has its own namespace.
const BASE_PORT: u16 = 8440;
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
const HAND_OVER_DEADLINE: Duration = Duration::from_secs(60);
/// The time for votes and copies to return.
pub(super) const RECOVERY_DEADLINE: Duration = Duration::from_secs(120);

pub(super) struct DrillCluster {
    pub(super) own: OwnCluster,
    /// Has an entrance for each node, although only the full nodes serve partners.
    pub(super) target: Arc<Target>,
    network: Arc<Namespaces>,
    has_reserve: bool,
}

impl DrillCluster {
    /// Starts the nodes. The round trips apply between the zones and the witness, and between all of these and the reserve.
    pub(super) async fn start(
        binary: &Path,
        dir: &Path,
        round_trip: Duration,
        reserve_round_trip: Option<Duration>,
    ) -> Result<Self> {
        let mut places = Place::two_zones_and_a_witness();
        places.extend(reserve_round_trip.map(|_| Place::of_role(Role::Reserve)));
        let network = Arc::new(Namespaces::make(u16::try_from(places.len())?, false)?);
        network.delay_between(&Zone::East.nodes(), &Zone::West.nodes(), round_trip)?;
        network.delay_between(&FULL_NODES, &[WITNESS], round_trip)?;
        if let Some(round_trip) = reserve_round_trip {
            network.delay_between(&VOTERS, &[RESERVE], round_trip)?;
        }
        Self::start_in(network, binary, dir, &places).await
    }

    /// Starts a main site of two nodes, and a reserve behind a link with this round trip.
    pub(super) async fn with_one_site(binary: &Path, dir: &Path, round_trip: Duration) -> Result<Self> {
        let network = Arc::new(Namespaces::make(3, false)?);
        network.delay_between(&[1, 2], &[3], round_trip)?;
        Self::start_in(network, binary, dir, &[Place::default(), Place::default(), Place::of_role(Role::Reserve)]).await
    }

    async fn start_in(network: Arc<Namespaces>, binary: &Path, dir: &Path, places: &[Place]) -> Result<Self> {
        ensure!(!dir.join("node1").exists(), "{} already holds a cluster: choose another --dir", dir.display());
        let count = u16::try_from(places.len())?;
        let nodes = NodeNetwork::Namespaces(Arc::clone(&network));
        let outside = nodes.outside();
        let cluster = LocalCluster::start_in_places(nodes, binary, dir, places, BASE_PORT, &[], |_| {}).await?;
        let own = OwnCluster::new(cluster, Arc::default());
        let target = own.connect(outside)?;
        Ok(Self { own, target, network, has_reserve: count == RESERVE })
    }

    /// Runs a command of the program on a node.
    pub(super) async fn command(&self, node: u16, arguments: &[&str]) -> Result<Value> {
        let index = self.own.index(node)?;
        self.own.with(|cluster| cluster.command(index, arguments)).await
    }

    /// Sends a request to one node. Another node might belong to a lost zone, and answer from an old state.
    pub(super) async fn ask<'a, T, F>(&'a self, node: u16, question: impl FnOnce(&'a Client) -> F) -> Result<T>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let answer = tokio::time::timeout(ASK_TIMEOUT, question(&self.target.entrance(node)?.administrator)).await;
        Ok(answer.with_context(|| format!("node {node} did not respond within {ASK_TIMEOUT:?}"))??)
    }

    /// The cluster as one node sees it. A request that fails is repeated.
    pub(super) async fn status(&self, node: u16) -> Result<ClusterStatus> {
        let ask = async || self.ask(node, Client::cluster).await.map(Some);
        wait_until(&format!("node {node} reports its status"), RECOVERY_DEADLINE, ask).await
    }

    /// The number of the node that a row of the status describes.
    pub(super) fn number_of(&self, admin_url: &str) -> Option<u16> {
        let is_meant = |node: &&LocalNode| node.admin_url() == admin_url;
        self.own.with(|cluster| cluster.nodes.iter().find(is_meant).map(|node| node.number))
    }

    /// `None` if there is no primary, or if it is the witness.
    pub(super) fn primary_zone(&self, status: &ClusterStatus) -> Option<Zone> {
        let primary = status.nodes.iter().find(|row| Some(row.node) == status.primary)?;
        Zone::of(self.number_of(&primary.admin_url)?)
    }

    /// Whether the log declares both nodes of the zone lost before the deadline, according to a node of the other zone.
    pub(super) async fn is_declared_lost(&self, zone: Zone, deadline: Instant) -> Result<bool> {
        wait_until(&format!("zone {} is declared lost", zone.name()), RECOVERY_DEADLINE, async || {
            let status = self.ask(zone.other().nodes()[0], Client::cluster).await?;
            let down = status.nodes.iter().filter(|row| !row.is_up).filter_map(|row| self.number_of(&row.admin_url));
            let is_lost = down.filter(|node| zone.nodes().contains(node)).count() == zone.nodes().len();
            Ok((is_lost || Instant::now() >= deadline).then_some(is_lost))
        })
        .await
    }

    /// Hands the primary role to the planned zone, unless it is there already.
    pub(super) async fn place_primary(&self, plan: RoundPlan) -> Result<()> {
        let zone = plan.primary_zone();
        let successor = zone.nodes()[(plan.number / 3 % 2) as usize];
        wait_until(&format!("the primary is in zone {}", zone.name()), HAND_OVER_DEADLINE, async || {
            let status = self.ask(successor, Client::cluster).await?;
            if self.primary_zone(&status) == Some(zone) {
                return Ok(Some(()));
            }
            self.ask(successor, |client| client.hand_over(Some(status.answered_by))).await?;
            Ok(None)
        })
        .await
    }

    pub(super) fn begin_fault(&self, plan: RoundPlan) -> Result<()> {
        let zone = plan.zone.nodes();
        let other = plan.zone.other().nodes();
        match plan.fault {
            Fault::Killed => self.own.kill_together(&zone),
            Fault::Cut(packets) => {
                let others: Vec<u16> =
                    other.into_iter().chain([WITNESS]).chain(self.has_reserve.then_some(RESERVE)).collect();
                self.network.cut_between(&zone, &others, packets)
            }
            Fault::Split => self.network.cut_between(&zone, &other, Packets::Both),
        }
    }

    pub(super) fn cut(&self, nodes: &[u16], others: &[u16]) -> Result<()> {
        self.network.cut_between(nodes, others, Packets::Both)
    }

    /// Restores the late files in the folders of the `old` nodes at a promoted reserve, and returns the command's report.
    pub(super) async fn restore_late_files(&self, reserve: u16, old: &[u16]) -> Result<Value> {
        /// The exit code if the report names items that are left for a person.
        const INCOMPLETE: i32 = 5;
        let (program, config) = self.own.node(reserve, |node| Ok((node.program().to_owned(), node.config_file())))?;
        let folders =
            old.iter().map(|node| self.own.node(*node, |node| Ok(node.dir.clone()))).collect::<Result<Vec<_>>>()?;
        let mut command = self.network.command(reserve, &program);
        command.args(["reserve", "late-files", "--restore", "--json", "--config"]).arg(config).args(folders);
        let output = tokio::task::spawn_blocking(move || command.output()).await??;
        let failure = String::from_utf8_lossy(&output.stderr);
        ensure!(
            matches!(output.status.code(), Some(0 | INCOMPLETE)),
            "the restore ended with {}: {failure}",
            output.status
        );
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    pub(super) fn end_fault(&self, plan: RoundPlan) -> Result<()> {
        match plan.fault {
            Fault::Killed => plan.zone.nodes().into_iter().try_for_each(|node| self.own.start(node, &[])),
            Fault::Cut(_) | Fault::Split => self.network.end_cuts(),
        }
    }

    /// Waits until all five nodes vote, the full nodes serve partners, and every file has copies in both zones.
    pub(super) async fn recovered(&self) -> Result<()> {
        wait_until("all nodes vote and serve", RECOVERY_DEADLINE, async || {
            if let Err(error) = self.own.check_processes() {
                return Ok(Some(Err(error)));
            }
            for node in FULL_NODES {
                self.check_votes(node, &self.ask(node, Client::cluster).await?)?;
                let ready = self.ask(node, Client::ready).await?;
                ensure!(ready.is_ready, "node {node} is not ready: {}", ready.reasons.join("; "));
            }
            Ok(Some(Ok(())))
        })
        .await??;
        wait_until("every file has copies in both zones", RECOVERY_DEADLINE, async || {
            for node in FULL_NODES {
                let files = self.ask(node, Client::status).await?.files;
                ensure!(files.under_replicated == 0, "{} files have too few copies", files.under_replicated);
                let zones = self.ask(node, Client::zones).await?;
                let uses_both = zones.is_current && zones.uploads == UploadOutlook::TwoZones;
                ensure!(uses_both, "node {node} reports uploads as {}", zones.uploads.in_words());
                ensure!(zones.contents_short_of_zones == 0, "{} files are in one zone", zones.contents_short_of_zones);
            }
            Ok(Some(()))
        })
        .await
    }

    /// Fails if a run of the schedule has stopped, and would need a person to continue.
    pub(super) async fn check_queue(&self) -> Result<()> {
        let queue = self.status(1).await?.queue;
        let dead = queue.dead;
        let unknown = queue.outcome_unknown;
        ensure!(dead + unknown == 0, "events wait for an operator: {dead} failed, {unknown} with an unknown outcome");
        Ok(())
    }

    fn check_votes(&self, asked: u16, status: &ClusterStatus) -> Result<()> {
        ensure!(status.primary.is_some(), "node {asked} has no primary");
        for row in &status.nodes {
            let node = self.number_of(&row.admin_url).context("the cluster has an unknown member")?;
            let votes = matches!(row.role, NodeRole::Primary | NodeRole::Secondary | NodeRole::Witness);
            let is_connected = row.link.as_ref().is_none_or(|link| link.is_connected);
            let is_back = node == RESERVE || (row.is_up && votes && is_connected);
            ensure!(is_back, "node {asked} does not have node {node} as a connected voter (role {})", row.role.name());
        }
        Ok(())
    }
}
