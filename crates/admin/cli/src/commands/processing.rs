//! `flotilla processing`

use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use flotilla_api::{ManagerState, ManagerView, NodeId};
use flotilla_client::Client;

use super::call;
use super::dropped::may_ask;
use super::member::member_if_named;
use crate::cli::{ConnectionArguments, NodeName, WatchArguments};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer, or_dash, remark, table};
use crate::progress::Progress;
use crate::standard_input::confirm;
use crate::watch;

#[derive(Debug, Subcommand)]
pub(crate) enum ProcessingCommand {
    /// Resume event processing on one node or on all nodes. This also ends the isolation of a copy that was restored with --stopped.
    #[command(visible_alias = "enable")]
    Start {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        which: WhichNodes,
        /// Do not ask before ending an isolation. Only a typed command asks, and never with --json.
        #[arg(long)]
        yes: bool,
    },
    /// Stop event processing on one node or on all nodes. Events in progress have TransactionManager.GracefulShutdownTimeout to finish; the
    /// rest go back to the queue. The node still votes, stores files and serves partners.
    #[command(visible_alias = "disable")]
    Stop {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        which: WhichNodes,
        /// Do not wait for events in progress to finish.
        #[arg(long)]
        no_wait: bool,
    },
    /// Show the status of each node.
    #[command(alias = "list")]
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        /// Only this node, given by id or host name.
        node: Option<NodeName>,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct WhichNodes {
    /// The node's id or host name.
    pub(crate) node: Option<NodeName>,
    /// All nodes.
    #[arg(long)]
    pub(crate) all: bool,
}

const POLL: Duration = Duration::from_millis(100);

pub(super) async fn run(command: ProcessingCommand, format: Format) -> Result<()> {
    match command {
        ProcessingCommand::Start { connection, which, yes } => {
            let client = connect(&connection)?;
            let node = member_if_named(&client, which.node.as_ref()).await?;
            let was_isolated = client.cluster().await.is_ok_and(|cluster| cluster.isolated_since.is_some());
            if was_isolated && !yes && may_ask() {
                confirm("End the isolation? This copy will then send files to the original cluster's receivers.")?;
            }
            for remedy in call(client.start_transaction_manager(node).await)?.remedies {
                remark(&remedy);
            }
            if was_isolated {
                remark(
                    "the isolation has ended: this cluster now uses the sites, databases and other systems of its original",
                );
            }
            report(&select(&client, node).await?, format)
        }
        ProcessingCommand::Stop { connection, which, no_wait } => {
            let client = connect(&connection)?;
            let node = member_if_named(&client, which.node.as_ref()).await?;
            call(client.stop_transaction_manager(node).await)?;
            let rows = if no_wait { select(&client, node).await? } else { drained(&client, node).await? };
            report(&rows, format)
        }
        ProcessingCommand::Status { connection, watch, node } => {
            let client = connect(&connection)?;
            let node = member_if_named(&client, node.as_ref()).await?;
            let ask = async || select(&client, node).await;
            watch::show(&watch, format, &client, ask, |rows| rows_text(rows)).await
        }
    }
}

async fn select(client: &Client, node: Option<NodeId>) -> Result<Vec<ManagerView>> {
    let mut rows = call(client.transaction_managers().await)?;
    rows.retain(|row| node.is_none_or(|node| row.node == node));
    match node {
        Some(node) if rows.is_empty() => Err(coded(CHECK_FAILED, format!("there is no node {node}"))),
        _ => Ok(rows),
    }
}

/// Waits until no events are running on the reachable nodes. This always ends, because work that does not finish in time goes back to the
/// queue.
async fn drained(client: &Client, node: Option<NodeId>) -> Result<Vec<ManagerView>> {
    let progress = Progress::on_terminal();
    loop {
        let rows = select(client, node).await?;
        let running: u64 = rows.iter().filter(|row| !has_ended(row)).map(|row| row.busy.unwrap_or(0)).sum();
        if rows.iter().all(has_ended) {
            return Ok(rows);
        }
        progress.say(&format!("waiting for {running} events to finish"));
        tokio::time::sleep(POLL).await;
    }
}

fn has_ended(row: &ManagerView) -> bool {
    matches!(row.state, ManagerState::Stopped | ManagerState::None | ManagerState::Unknown)
}

fn report(rows: &Vec<ManagerView>, format: Format) -> Result<()> {
    answer(format, rows, |rows| rows_text(rows))
}

fn rows_text(rows: &[ManagerView]) -> String {
    let line = |row: &ManagerView| {
        let work = match (row.busy, row.workers) {
            (Some(busy), Some(workers)) => format!("{busy} of {workers}"),
            _ => "-".to_owned(),
        };
        let note = row.failure.clone().or_else(|| row.stopped_at.map(|at| format!("stopped {at}")));
        [row.node.to_string(), row.name.clone(), row.state.name().to_owned(), work, or_dash(note)]
    };
    table(["node", "name", "state", "busy workers", "note"], rows.iter().map(line))
}
