//! Nodes that join and leave.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{ClusterStatus, NodeId};
use flotilla_client::Client;
use flotilla_local_cluster::{LocalNode, wait_until};

use super::{ActionRunner, ORDER_DEADLINE};
use crate::scenario::NodeSelector;

/// Time for a removed node's process to exit.
const GONE_DEADLINE: Duration = Duration::from_secs(30);
/// The exit code of a node that was removed from the cluster. See the CLI's exit codes.
const REMOVED: i32 = 71;

impl ActionRunner {
    /// Adds a node and returns its number.
    pub(super) async fn join(&self) -> Result<u16> {
        let own = self.own()?;
        let (index, number) = own.with(|cluster| {
            let index = cluster.place_node()?;
            anyhow::Ok((index, cluster.nodes[index].number))
        })?;
        let _turn = self.turn(number).await;
        let mark = self.marks.note(format!("node {number} joins"));
        wait_until(&format!("node {number} joins"), ORDER_DEADLINE, async || {
            let joined = own.with(|cluster| {
                let sponsor = self.sponsor(&cluster.nodes, number)?;
                anyhow::Ok(cluster.join_through(index, sponsor))
            })?;
            joined.await.map(Some)
        })
        .await?;
        own.start(number, &[])?;
        own.open(number, &self.target)?;
        self.back(number).await?;
        self.marks.over(mark);
        Ok(number)
    }

    /// The index of a running member other than this node. Each call picks a different one, because the first may be frozen.
    fn sponsor(&self, nodes: &[LocalNode], number: u16) -> Result<usize> {
        let members: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        let can = |node: &LocalNode| node.number != number && members.contains(&node.number);
        let places: Vec<usize> =
            nodes.iter().enumerate().filter(|(_, node)| can(node)).map(|(position, _)| position).collect();
        ensure!(!places.is_empty(), "no other node is a member");
        Ok(places[rand::random_range(0..places.len())])
    }

    pub(super) async fn leave(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let own = self.own()?;
        let number = held.number;
        let id = self.id_of(number).await?;
        let mark = self.marks.note(format!("{} leaves", held.name));
        let text = id.0.to_string();
        wait_until(&format!("{} leaves", held.name), ORDER_DEADLINE, async || {
            let removed = own.with(|cluster| {
                let sponsor = self.sponsor(&cluster.nodes, number)?;
                anyhow::Ok(cluster.command(sponsor, &["servers", "remove", &text, "--wait", "--timeout", "60"]))
            })?;
            let removed = removed.await;
            // The node may have been removed even though the command failed.
            if removed.is_err() && self.is_member(id).await? { removed.map(|_| None) } else { Ok(Some(())) }
        })
        .await?;
        self.target.close(number);
        let status = own.ended(number, GONE_DEADLINE).await?;
        ensure!(status.code() == Some(REMOVED), "{} was removed and exited with {status}", held.name);
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn replace(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let mark = self.marks.note(format!("{} is lost along with its disk", held.name));
        self.own()?.node(held.number, LocalNode::kill)?;
        self.replace_dead(held.number).await?;
        self.marks.over(mark);
        Ok(())
    }

    pub(super) async fn lose(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        let id = self.id_of(held.number).await?;
        self.marks.note(format!("{} is lost for good", held.name));
        self.own()?.node(held.number, LocalNode::kill)?;
        self.target.lost.write().push(id);
        self.target.close(held.number);
        Ok(())
    }

    /// Follows the manual: removes the dead node and joins a new one.
    pub(super) async fn replace_dead(&self, number: u16) -> Result<()> {
        let id = self.id_of(number).await?;
        wait_until(&format!("the dead node {number} is removed"), ORDER_DEADLINE, async || {
            // Removal is refused while that node holds the only other copy of some file.
            let removed = self.target.ask(|client| client.remove_server(id)).await;
            if removed.is_err() && self.is_member(id).await? { removed.map(|_| None) } else { Ok(Some(())) }
        })
        .await?;
        self.target.close(number);
        let dir = self.own()?.node(number, |node| Ok(node.dir.clone()))?;
        // Free the disk space: only the node's log file is still needed, and a long test replaces many nodes.
        for part in ["raft", "blobs"] {
            std::fs::remove_dir_all(dir.join(part)).with_context(|| format!("cannot empty {}", dir.display()))?;
        }
        self.join().await.map(|_| ())
    }

    async fn status(&self) -> Result<ClusterStatus> {
        self.target.ask(Client::cluster).await
    }

    async fn is_member(&self, id: NodeId) -> Result<bool> {
        Ok(self.status().await?.nodes.iter().any(|node| node.node == id))
    }

    /// The node's id in the cluster.
    pub(super) async fn id_of(&self, number: u16) -> Result<NodeId> {
        let url = self.own()?.node(number, |node| Ok(node.admin_url()))?;
        let ask = async || {
            let status = self.status().await?;
            let node = status.nodes.iter().find(|node| node.admin_url == url);
            node.map(|node| Some(node.node)).with_context(|| format!("node {number} is not a member"))
        };
        wait_until("the node appears in the cluster's status", ORDER_DEADLINE, ask).await
    }
}
