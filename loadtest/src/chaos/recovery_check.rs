//! Health checks that run after a round's faults have ended, in addition to the scenario's own checks: every node serves requests, every
//! file has all its copies, no log has an error that needs an administrator, and no process grows without bound.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_client::Client;
use flotilla_local_cluster::wait_until;

use super::generator::Plan;
use super::server_logs::ServerLogs;
use crate::driver::{OwnCluster, settled};
use crate::process::state_and_memory;
use crate::report::run::Check;
use crate::run::RunCluster;

/// How long to wait for the cluster to repair itself.
const PATIENCE: Duration = Duration::from_secs(60);
/// Several times the memory that a node uses after hours of these rounds.
const RESIDENT_MIB_MAX: f64 = 512.0;
const DESCRIPTORS_MAX: usize = 1000;
const EXAMPLES: usize = 3;

#[derive(Default)]
pub(super) struct RecoveryCheck {
    logs: ServerLogs,
}

impl RecoveryCheck {
    pub(super) async fn checks(&mut self, site: &RunCluster, plan: &Plan) -> Vec<Check> {
        let check = |name: &str, outcome: Result<String>| {
            let (passed, detail) = match outcome {
                Ok(detail) => (true, detail),
                Err(error) => (false, format!("{error:#}")),
            };
            Check { name: name.to_owned(), passed, detail }
        };
        let Some(own) = &site.cluster else { return Vec::new() };
        vec![
            check("every node serves requests again", serving(site).await),
            check("every file has all its copies", copies(site).await),
            check("no log has an unexpected error", self.logs(own, plan)),
            check("memory and descriptors are bounded", footprint(site, own)),
        ]
    }

    fn logs(&mut self, own: &OwnCluster, plan: &Plan) -> Result<String> {
        let files = own.with(|cluster| cluster.nodes.iter().map(|node| node.log_file()).collect::<Vec<_>>());
        let is_damaged = plan.faults.iter().any(|fault| fault.damages_log());
        let errors = self.logs.errors(&files, is_damaged)?;
        ensure!(errors.is_empty(), "{} errors: {}", errors.len(), errors[..errors.len().min(EXAMPLES)].join("\n"));
        Ok("none".to_owned())
    }
}

async fn serving(site: &RunCluster) -> Result<String> {
    settled(&site.target).await?;
    let entrances = site.target.entrances();
    for node in &entrances {
        wait_until(&format!("node {} serves", node.number), PATIENCE, async || {
            let ready = node.administrator.ready().await?;
            ensure!(ready.is_ready, "{}", ready.reasons.join("; "));
            Ok(Some(()))
        })
        .await?;
    }
    Ok(format!("{} nodes serve", entrances.len()))
}

async fn copies(site: &RunCluster) -> Result<String> {
    wait_until("no file has too few copies", PATIENCE, async || {
        let files = site.target.ask(Client::status).await?.files;
        ensure!(files.under_replicated == 0, "{} files have too few copies", files.under_replicated);
        Ok(Some(()))
    })
    .await?;
    Ok("no file has too few copies".to_owned())
}

fn footprint(site: &RunCluster, own: &OwnCluster) -> Result<String> {
    let mut memory = 0.0_f64;
    let mut descriptors = 0;
    for node in site.target.entrances() {
        let process = own.node(node.number, |node| node.process_id().context("a node is not running"))?;
        let (_, resident_mib) = state_and_memory(process)?;
        let open = std::fs::read_dir(format!("/proc/{process}/fd"))?.count();
        ensure!(resident_mib <= RESIDENT_MIB_MAX, "node {} uses {resident_mib:.0} MiB of memory", node.number);
        ensure!(open <= DESCRIPTORS_MAX, "node {} has {open} descriptors open", node.number);
        memory = memory.max(resident_mib);
        descriptors = descriptors.max(open);
    }
    Ok(format!("at most {memory:.0} MiB and {descriptors} descriptors per node"))
}
