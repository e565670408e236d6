//! A node's lifecycle: it is built, runs until a signal or a fatal failure, and stops gracefully.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use flotilla_config::NodeConfig;
use flotilla_supervised_tasks::Loops;
use flotilla_telemetry::ProcessLog;
use futures::future::join;
use tokio::runtime::Runtime;

use crate::assembly::administration::ConsoleRoutes;
use crate::assembly::{Diverged, Failed, Node, Removed};
use crate::damage::is_damage;
use crate::data_dir::DataDir;
use crate::service_manager::ServiceManager;
use crate::setup::restore::{HandOverUndone, WaiverDisproved, WorkingOriginal};
use crate::signals::Signals;
use crate::succession::{Continuation, Superseded};
use crate::upgrade::{ClosedSite, OlderPeers};
use crate::{addresses, shutdown};

/// Why a node stopped running.
#[derive(Debug)]
pub enum RunEnd {
    /// The node stopped on request.
    Stopped,
    /// A critical component has failed, and the other nodes take over.
    Fatal(String),
    /// The node was removed from the cluster, or the reserve or a recovery has replaced the cluster; restarting it does not help.
    Removed(String),
    /// The node's data is damaged; restarting it does not help.
    Damaged(anyhow::Error),
    /// Running nodes use formats in which this release cannot run, or a restored node has met its original. An operator must act.
    Incompatible(String),
    /// The node's state differed from the cluster's and was set aside. After a restart, the node fetches the primary's state.
    Diverged(String),
}

/// Runs a node on `runtime` until a stop signal or a fatal failure. A second signal ends it immediately. `loops` are the process-wide
/// loops. The admin port serves `console`. The caller installs `signals` on that runtime, so that none is lost while it creates the node.
pub fn run(
    config: NodeConfig,
    file: PathBuf,
    runtime: Runtime,
    signals: Signals,
    log: ProcessLog,
    loops: Loops,
    console: Box<ConsoleRoutes>,
) -> Result<RunEnd> {
    // Raft, TLS and data transfer run on the shared runtime; the actors get their own threads.
    let system = actix_rt::System::with_tokio_rt(|| runtime);
    system.block_on(live(config, file, signals, log, loops, console))
}

async fn live(
    config: NodeConfig,
    file: PathBuf,
    signals: Signals,
    log: ProcessLog,
    loops: Loops,
    console: Box<ConsoleRoutes>,
) -> Result<RunEnd> {
    let dir = DataDir::new(&config.node.data_dir);
    let end = live_until(config, file, signals, log, loops, console).await?;
    // An operator may take a recovery back, by deleting its one marker.
    if let RunEnd::Removed(reason) = &end
        && !dir.continued_file().exists()
    {
        // The marker file makes a restarted node exit immediately.
        dir.write(&dir.removed_file(), reason.as_bytes())?;
    }
    if let RunEnd::Diverged(reason) = &end {
        let aside = tokio::task::spawn_blocking(move || crate::copied_disks::set_log_aside(&dir)).await??;
        tracing::error!(
            reason,
            ?aside,
            "log and snapshots are set aside; the node will restart and fetch the primary's state"
        );
    }
    Ok(end)
}

async fn live_until(
    config: NodeConfig,
    file: PathBuf,
    mut signals: Signals,
    log: ProcessLog,
    loops: Loops,
    console: Box<ConsoleRoutes>,
) -> Result<RunEnd> {
    let dir = DataDir::new(&config.node.data_dir);
    let manager = ServiceManager::of_this_process();
    let more_time = manager.starting();
    let node = tokio::select! {
        node = Node::start(config, file, log, loops, console) => match node {
            Ok(node) => node,
            Err(error) if error.is::<Removed>() || error.is::<Continuation>() => return Ok(RunEnd::Removed(error.to_string())),
            Err(error) if error.is::<Superseded>() => {
                spread_notice(&dir, error.downcast_ref()).await;
                return Ok(RunEnd::Removed(error.to_string()));
            }
            Err(error) if error.is::<OlderPeers>() || error.is::<ClosedSite>() => return Ok(RunEnd::Incompatible(error.to_string())),
            Err(error) if error.is::<WorkingOriginal>() || error.is::<WaiverDisproved>() => return Ok(RunEnd::Incompatible(error.to_string())),
            Err(error) if error.is::<HandOverUndone>() => return Ok(RunEnd::Incompatible(error.to_string())),
            Err(error) if error.is::<Failed>() => return Ok(RunEnd::Fatal(error.to_string())),
            Err(error) if error.is::<Diverged>() => return Ok(RunEnd::Diverged(error.to_string())),
            Err(error) if is_damage(&error) => return Ok(RunEnd::Damaged(error)),
            Err(error) => return Err(error),
        },
        () = signals.stop() => return Ok(RunEnd::Stopped),
    };
    drop(more_time);
    manager.ready(&node.in_short());
    let removal = Arc::clone(&node.removal);
    let succession = Arc::clone(&node.succession);
    let end = tokio::select! {
        superseded = succession.superseded() => RunEnd::Removed(superseded.to_string()),
        continuation = succession.continuations.accepted() => RunEnd::Removed(continuation.to_string()),
        () = signals.stop() => RunEnd::Stopped,
        () = removal.happened() => RunEnd::Removed(Removed(node.id).to_string()),
        reason = node.consensus.diverged() => RunEnd::Diverged(reason),
        reason = node.failed() => RunEnd::Fatal(reason),
        never = manager.keep(async || { node.health.answers().await; node.in_short() }) => match never {},
    };
    match &end {
        // The node restarts within the same process.
        RunEnd::Diverged(_) => manager.restarting(shutdown::budget(&node)),
        _ => manager.stopping(shutdown::budget(&node)),
    }
    match &end {
        RunEnd::Stopped => {}
        RunEnd::Removed(reason) => tracing::warn!(reason, "the node is exiting"),
        RunEnd::Fatal(reason) | RunEnd::Diverged(reason) | RunEnd::Incompatible(reason) => {
            tracing::error!(reason, "the node cannot continue");
        }
        RunEnd::Damaged(error) => tracing::error!(%error, "the node cannot continue"),
    }
    // After a removal, there is no cluster to notify.
    let is_alone = !matches!(end, RunEnd::Stopped);
    let is_removed = matches!(end, RunEnd::Removed(_));
    let superseded = succession.superseded.borrow().clone();
    tokio::select! {
        _ = join(shutdown::stop(node, is_alone, is_removed), spread_notice(&dir, superseded.as_ref())) => {}
        () = signals.end_now() => tracing::warn!("received a second stop signal: ending immediately"),
    }
    Ok(end)
}

async fn spread_notice(dir: &DataDir, superseded: Option<&Superseded>) {
    if let Some(superseded) = superseded {
        superseded.spread(&addresses::dialler(dir)).await;
    }
}
