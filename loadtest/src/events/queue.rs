//! Controls the event queue of the cluster under test through the CLI and the REST interface.
//!
//! The other event measurements use this module and do not depend on command or parameter names.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::EventStatistics;
use flotilla_client::Client;
use flotilla_local_cluster::{wait_closely, wait_until};

use crate::testbed::{ACCOUNT, Testbed};

const WORKERS: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";
const EVENTS_MAX: &str = "EventQueue.maxEvents";
const EVENTS_MAX_VALUE: &str = "10000000";
const BYTES_MAX: &str = "EventQueue.maxBytes";
const BYTES_MAX_VALUE: &str = "68719476736";
/// A parameter change takes effect within a second. This allows extra time for a busy machine.
const SETTLE_DEADLINE: Duration = Duration::from_secs(30);

pub(crate) struct Queue<'a> {
    testbed: &'a Testbed,
    /// One administrator client per node.
    clients: Vec<Client>,
}

impl<'a> Queue<'a> {
    pub(crate) fn of(testbed: &'a Testbed) -> Result<Self> {
        let clients =
            (0..testbed.cluster.nodes.len()).map(|index| testbed.administrator(index)).collect::<Result<_>>()?;
        Ok(Self { testbed, clients })
    }

    /// Sets a single-step route for an event kind.
    pub(crate) async fn set_route(&self, kind: &str, step: &str, flags: &[&str]) -> Result<()> {
        let mut words = vec!["route", "set", ACCOUNT, "--kind", kind, "--step", step];
        words.extend_from_slice(flags);
        self.testbed.cluster.command(0, &words).await?;
        Ok(())
    }

    /// Keeps the account's events in the queue.
    pub(crate) async fn pause(&self) -> Result<()> {
        self.testbed.cluster.command(0, &["queue", "pause", ACCOUNT]).await?;
        Ok(())
    }

    pub(crate) async fn resume(&self) -> Result<()> {
        self.testbed.cluster.command(0, &["queue", "resume", ACCOUNT]).await?;
        Ok(())
    }

    /// Sets the size of each node's worker pool, and waits until the pools have been resized.
    pub(crate) async fn set_workers(&self, of_each_node: u64) -> Result<()> {
        self.clients[0].set_parameter(WORKERS, Some(&of_each_node.to_string()), None).await?;
        wait_until("the pools are resized", SETTLE_DEADLINE, async || {
            for client in &self.clients {
                if client.status().await?.gmp.workers != of_each_node {
                    return Ok(None);
                }
            }
            Ok(Some(()))
        })
        .await
    }

    pub(crate) async fn reset_workers(&self) -> Result<()> {
        self.clients[0].set_parameter(WORKERS, None, None).await?;
        Ok(())
    }

    /// Raises the queue's limits, so that measurements do not run into them.
    pub(crate) async fn raise_bounds(&self) -> Result<()> {
        let known = self.clients[0].parameters().await?;
        for (name, value) in [(EVENTS_MAX, EVENTS_MAX_VALUE), (BYTES_MAX, BYTES_MAX_VALUE)] {
            // Older releases lack some of these limits.
            if known.iter().any(|parameter| parameter.name == name) {
                let set = self.clients[0].set_parameter(name, Some(value), None).await;
                set.with_context(|| format!("cannot set {name}"))?;
            }
        }
        Ok(())
    }

    pub(crate) async fn statistics(&self) -> Result<EventStatistics> {
        Ok(self.clients[0].event_statistics().await?)
    }

    /// Waits until `goal` events have been completed since the cluster was created. All of them must have succeeded.
    pub(crate) async fn wait_completed(&self, goal: u64, deadline: Duration) -> Result<()> {
        let what = format!("{goal} events are completed");
        let after = wait_closely(&what, deadline, async || {
            let now = self.statistics().await?;
            Ok((now.completed_total >= goal || now.queue.dead + now.queue.outcome_unknown > 0).then_some(now))
        })
        .await?;
        ensure!(after.queue.dead == 0, "{} events are dead", after.queue.dead);
        ensure!(after.queue.outcome_unknown == 0, "{} events have an unknown outcome", after.queue.outcome_unknown);
        ensure!(after.completed_total == goal, "{} events were completed instead of {goal}", after.completed_total);
        Ok(())
    }
}
