//! Polls the cluster: one node for cluster-wide data, and each node for its own status.
//!
//! If the polled node fails, polling moves to another node, provided that the login is valid there. A member's own token is valid only on
//! that member.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, anyhow};
use flotilla_api::{ClusterNode, LaneQuery, NodeId, NodeStatus};
use flotilla_client::Client;
use tokio::sync::mpsc::Sender;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};

use super::snapshot::{ClusterSnapshot, PollMessage};
use crate::connection::Access;

/// A node that takes longer than this counts as down, and the next one is tried.
const PATIENCE: Duration = Duration::from_secs(3);
/// The responding node queries all the others, and one of them may hang. The rest of the data is useful without it.
const MANAGERS_PATIENCE: Duration = Duration::from_secs(1);
/// The doctor runs checks on every node, which is too expensive to do every second.
const EXAMINE_EVERY: Duration = Duration::from_secs(30);
const EXAMINE_PATIENCE: Duration = Duration::from_secs(20);
/// The number of lanes to fetch. Any others appear only in the total.
const LANES_MAX: usize = 200;

/// Polls until the receiver is dropped.
pub(super) async fn run(access: Access, every: Duration, reporter: Sender<PollMessage>) {
    let mut collector = Collector { access, client: None, members: BTreeMap::new() };
    let mut clock = tokio::time::interval(every);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut doctor = JoinSet::new();
    let mut examined: Option<Instant> = None;
    loop {
        tokio::select! {
            _ = clock.tick() => {}
            Some(found) = doctor.join_next() => {
                let found = found.unwrap_or_else(|error| Err(error.into()));
                if reporter.send(PollMessage::Diagnosis(found)).await.is_err() {
                    return;
                }
                continue;
            }
        }
        let report = match collector.round().await {
            Ok(snapshot) => PollMessage::Snapshot(Box::new(snapshot)),
            Err(why) => PollMessage::Failure(why.to_string()),
        };
        let is_due = examined.is_none_or(|at| at.elapsed() >= EXAMINE_EVERY);
        if is_due && doctor.is_empty() && matches!(report, PollMessage::Snapshot(_)) {
            examined = Some(Instant::now());
            if let Ok(client) = collector.access.hasty_client(EXAMINE_PATIENCE) {
                doctor.spawn(async move { client.examine(None).await.map_err(anyhow::Error::from) });
            }
        }
        if reporter.send(report).await.is_err() {
            return;
        }
    }
}

struct Collector {
    access: Access,
    client: Option<Client>,
    /// One client per node, used to fetch that node's own status.
    members: BTreeMap<NodeId, (String, Client)>,
}

impl Collector {
    async fn round(&mut self) -> Result<ClusterSnapshot> {
        let client = match &self.client {
            Some(client) => client.clone(),
            None => self.access.hasty_client(PATIENCE).map_err(|error| anyhow!("{error:#}"))?,
        };
        self.client = Some(client.clone());
        let lanes = LaneQuery { has_events: Some(true), limit: Some(LANES_MAX), ..LaneQuery::default() };
        let paused = LaneQuery {
            has_events: Some(false),
            is_paused: Some(true),
            limit: Some(LANES_MAX),
            ..LaneQuery::default()
        };
        let (cluster, statistics, busy, still, managers) = tokio::join!(
            client.cluster(),
            client.event_statistics(),
            client.lanes(&lanes),
            client.lanes(&paused),
            tokio::time::timeout(MANAGERS_PATIENCE, client.transaction_managers()),
        );
        let cluster = cluster?;
        let statistics = statistics?;
        let mut lanes = busy?.items;
        lanes.extend(still?.items);
        self.meet(&cluster.nodes);
        let nodes = self.ask_each(&client, cluster.answered_by).await;
        Ok(ClusterSnapshot {
            answered_by: client.url().to_owned(),
            is_stale: client.was_stale(),
            cluster,
            statistics,
            lanes,
            managers: managers.ok().and_then(Result::ok).unwrap_or_default(),
            nodes,
        })
    }

    /// Adds clients for new members and drops those of removed members.
    fn meet(&mut self, nodes: &[ClusterNode]) {
        if !self.access.is_good_everywhere() {
            return;
        }
        let urls: Vec<&str> = nodes.iter().map(|node| node.admin_url.as_str()).collect();
        if self.access.also(&urls) {
            // Rebuild the client, so that these nodes can serve as fallbacks from the next round on.
            self.client = None;
        }
        self.members.retain(|id, (url, _)| nodes.iter().any(|node| node.node == *id && node.admin_url == *url));
        for node in nodes {
            if !self.members.contains_key(&node.node)
                && let Ok(client) = self.access.client_of(&node.admin_url, PATIENCE)
            {
                self.members.insert(node.node, (node.admin_url.clone(), client));
            }
        }
    }

    /// Fetches each node's own status; nodes that do not respond are left out.
    async fn ask_each(&self, client: &Client, answered_by: NodeId) -> BTreeMap<NodeId, NodeStatus> {
        let mut asked = JoinSet::new();
        if self.members.is_empty() {
            let client = client.clone();
            asked.spawn(async move { (answered_by, client.status().await) });
        }
        for (id, (_, client)) in &self.members {
            let id = *id;
            let client = client.clone();
            asked.spawn(async move { (id, client.status().await) });
        }
        let mut nodes = BTreeMap::new();
        while let Some(answer) = asked.join_next().await {
            if let Ok((id, Ok(status))) = answer
                && status.node == id
            {
                nodes.insert(id, status);
            }
        }
        nodes
    }
}
