//! Nodes stopped, started, upgraded, and waited for.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_client::Client;
use flotilla_local::wait_until;

use super::Doer;
use crate::scenario::Which;

pub(super) const STOP_DEADLINE: Duration = Duration::from_secs(60);
/// Until a node that was started again takes part.
const BACK_DEADLINE: Duration = Duration::from_secs(120);

/// How the report says it.
pub(crate) const ENDED_BY_ITSELF: &str = "ended by itself";
/// A node that ends so often by itself does not come back.
const ENDS_MAX: u32 = 5;

impl Doer {
    pub(super) async fn restart(&self, which: Which) -> Result<()> {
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

    /// One node after the other, the primary last; each runs `binary` from then on, if it is given.
    pub(super) async fn roll(&self, binary: Option<&Path>) -> Result<()> {
        let (primary, _) = self.find(Which::Role(crate::scenario::Role::Primary)).await?;
        let mut numbers: Vec<u16> = self.target.entrances().iter().map(|entrance| entrance.number).collect();
        let place = numbers.iter().position(|number| *number == primary).unwrap_or(0);
        numbers.rotate_left(place + 1);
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
            // If the node gives no notice of its stop, the manual tells the operator to take it out of the load balancer.
            self.target.take_out(number, !gives_notice);
            self.restart_node(number, &format!("node {number}{role}")).await?;
            self.target.take_out(number, false);
            if binary.is_some() && self.knows_upgrades(number).await? {
                self.try_new_feature(number).await?;
            }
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

    /// Waits until a node serves, has caught up and the cluster can do without another one.
    pub(super) async fn back(&self, number: u16) -> Result<()> {
        let url = self.own()?.node(number, |node| Ok(node.admin_url()))?;
        let what = format!("node {number} takes part again");
        let mut ends = 0;
        let waited = wait_until(&what, BACK_DEADLINE, async || {
            // An error of the cluster passes; that of a node which is not started again does not.
            match self.own()?.revive(number) {
                Ok(None) => {}
                Ok(Some(status)) => {
                    ends += 1;
                    self.marks.note(format!("node {number} {ENDED_BY_ITSELF} with {status}"));
                    if ends >= ENDS_MAX {
                        return Ok(Some(Err(anyhow::anyhow!("node {number} ends again and again, with {status}"))));
                    }
                }
                Err(error) => return Ok(Some(Err(error))),
            }
            let Ok(entrance) = self.target.entrance(number) else { return Ok(Some(Ok(()))) };
            let ready = entrance.administrator.ready().await?;
            anyhow::ensure!(ready.is_ready, "{}", ready.reasons.join("; "));
            let status = self.target.ask(Client::cluster).await?;
            let node =
                status.nodes.iter().find(|node| node.admin_url == url).context("the node is no member any more")?;
            // Load goes on, so its log is never quite at the end.
            let is_near = node.lag_entries.is_some_and(|lag| lag < 1000);
            Ok((node.is_up && is_near && status.primary.is_some()).then_some(Ok(())))
        });
        waited.await?
    }
}
