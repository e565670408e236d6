//! Stops, starts, upgrades and waits for nodes.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::ActionRunner;
use crate::scenario::NodeSelector;

pub(super) const STOP_DEADLINE: Duration = Duration::from_secs(60);
/// Time for a restarted node to rejoin the cluster.
const BACK_DEADLINE: Duration = Duration::from_secs(120);

/// The wording used in the report.
pub(crate) const ENDED_BY_ITSELF: &str = "ended by itself";
/// A node that exits on its own this many times is considered unable to recover.
const ENDS_MAX: u32 = 5;

impl ActionRunner {
    pub(super) async fn restart(&self, which: NodeSelector) -> Result<()> {
        let held = self.hold(which).await?;
        self.restart_node(held.number, &held.name).await
    }

    async fn restart_node(&self, number: u16, name: &str) -> Result<()> {
        let mark = self.marks.note(format!("restart {name}"));
        self.own()?.stop(number, STOP_DEADLINE).await?;
        self.start(number).await?;
        self.marks.over(mark);
        Ok(())
    }

    /// Restarts the nodes one after another, the primary last. If `binary` is given, each node runs it from then on.
    pub(super) async fn roll(&self, binary: Option<&Path>) -> Result<()> {
        let (primary, _) = self.find(NodeSelector::Role(crate::scenario::Role::Primary)).await?;
        let mut numbers: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        let position = numbers.iter().position(|number| *number == primary).unwrap_or(0);
        numbers.rotate_left(position + 1);
        for number in numbers {
            let _turn = self.turn(number).await;
            // A node that has left in the meantime needs no restart.
            if self.target.entrance(number).is_err() {
                continue;
            }
            if let Some(binary) = binary {
                self.own()?.use_program(number, binary)?;
            }
            let role = if number == primary { " (the primary)" } else { "" };
            let gives_notice = self.gives_notice(number).await?;
            // If the node does not announce its shutdown, the manual tells the operator to take it out of the load balancer.
            self.target.take_out(number, !gives_notice);
            self.restart_node(number, &format!("node {number}{role}")).await?;
            self.target.take_out(number, false);
        }
        if let Some(binary) = binary {
            self.own()?.with(|cluster| cluster.use_program(binary));
        }
        Ok(())
    }

    pub(super) async fn start(&self, number: u16) -> Result<()> {
        self.own()?.start(number, &[])?;
        self.back(number).await
    }

    /// Waits until a node is serving and has caught up, so that the cluster can tolerate losing another one.
    pub(super) async fn back(&self, number: u16) -> Result<()> {
        let url = self.own()?.node(number, |node| Ok(node.admin_url()))?;
        let what = format!("node {number} rejoins the cluster");
        let mut ends = 0;
        let waited = wait_until(&what, BACK_DEADLINE, async || {
            // Cluster errors are temporary, but it is a permanent failure if the service manager would not restart the node.
            match self.own()?.revive(number) {
                Ok(None) => {}
                Ok(Some(status)) => {
                    ends += 1;
                    self.marks.note(format!("node {number} {ENDED_BY_ITSELF} with {status}"));
                    if ends >= ENDS_MAX {
                        return Ok(Some(Err(anyhow::anyhow!("node {number} keeps exiting with {status}"))));
                    }
                }
                Err(error) => return Ok(Some(Err(error))),
            }
            let Ok(entrance) = self.target.entrance(number) else { return Ok(Some(Ok(()))) };
            let ready = entrance.administrator.ready().await?;
            anyhow::ensure!(ready.is_ready, "{}", ready.reasons.join("; "));
            let status = self.target.ask(Client::cluster).await?;
            let node =
                status.nodes.iter().find(|node| node.admin_url == url).context("the node is no longer a member")?;
            // The load continues, so the node's log always lags a little.
            let is_near = node.lag_entries.is_some_and(|lag| lag < 1000);
            Ok((node.is_up && is_near && status.primary.is_some()).then_some(Ok(())))
        });
        waited.await?
    }
}
