//! `flotilla reserve hand-over`

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Args;
use flotilla_api::{ReserveStatus, ReserveView, RunningEvent, SiteHandOver, SiteHandOverPhase};
use flotilla_client::Client;

use super::status::missing;
use crate::cli::{ConnectionArguments, NodeName, units};
use crate::commands::call;
use crate::commands::member::member_if_named;
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer, list, remark};
use crate::progress::Progress;

const POLL: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub(crate) struct HandOverArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// The reserve's id or host name, if the cluster has several reserves.
    #[arg(conflicts_with = "cancel")]
    node: Option<NodeName>,
    /// Open the main cluster again. The reserve must be running, to confirm that it has not been promoted.
    #[arg(long)]
    cancel: bool,
    /// How long to wait for the reserve, in seconds or with a unit. The cluster stays closed afterwards.
    #[arg(long, default_value = "15m", value_parser = units::seconds::<0, 86_400>)]
    wait: u64,
}

pub(super) async fn run(arguments: &HandOverArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    let patience = Duration::from_secs(arguments.wait);
    if arguments.cancel {
        return cancel(&client, patience, format).await;
    }
    let node = member_if_named(&client, arguments.node.as_ref()).await?;
    let mut status = call(client.reserve().await)?;
    let chosen = status.reserves.iter().filter(|reserve| node.is_none_or(|to| to == reserve.node));
    for warning in chosen.filter_map(ReserveView::clock_warning) {
        remark(&warning);
    }

    // Waiting is no change. Under four eyes, a second request would need another approval.
    let is_begun =
        |row: &SiteHandOver| row.phase != SiteHandOverPhase::Cancelling && node.is_none_or(|to| to == row.to);
    if !status.hand_over.as_ref().is_some_and(is_begun) {
        status = call(client.hand_over_site(node).await)?;
    }
    let status = wait_while(&client, status, SiteHandOverPhase::Draining, patience).await?;
    let failure = match &status.hand_over {
        Some(row) if row.phase == SiteHandOverPhase::Ready => {
            return answer(format, &status, |status| next_steps(status, row));
        }
        Some(row) if row.phase == SiteHandOverPhase::Draining => format!(
            "this cluster is closed, but the hand-over is not finished: {}; repeat the command to keep waiting, or add --cancel",
            awaited(&status, row)
        ),
        _ => "the hand-over was cancelled in the meantime: do not promote the reserve".to_owned(),
    };
    Err(coded(CHECK_FAILED, failure))
}

async fn cancel(client: &Client, patience: Duration, format: Format) -> Result<()> {
    let status = call(client.cancel_site_hand_over().await)?;
    let status = wait_while(client, status, SiteHandOverPhase::Cancelling, patience).await?;
    let failure = match &status.hand_over {
        None => {
            return answer(format, &status, |_| {
                "the hand-over is cancelled, and this cluster is open again".to_owned()
            });
        }
        Some(SiteHandOver { to, phase: SiteHandOverPhase::Cancelling, .. }) => format!(
            "this cluster stays closed until the reserve, node {to}, confirms that it has not been promoted: start the reserve; if you are \
             certain that it was not promoted and never will be, 'flotilla node remove {to} --never-promoted' opens this cluster"
        ),
        Some(_) => "the hand-over was started again in the meantime, so this cluster stays closed".to_owned(),
    };
    Err(coded(CHECK_FAILED, failure))
}

async fn wait_while(
    client: &Client,
    mut status: ReserveStatus,
    phase: SiteHandOverPhase,
    patience: Duration,
) -> Result<ReserveStatus> {
    let deadline = Instant::now() + patience;
    let progress = Progress::on_terminal();
    while let Some(row) = status.hand_over.as_ref().filter(|row| row.phase == phase && Instant::now() < deadline) {
        progress.say(&awaited(&status, row));
        tokio::time::sleep(POLL).await;
        match client.reserve().await {
            // The hand-over continues while the node that answers restarts.
            Err(error) if error.is_retryable() => {}
            answered => status = call(answered)?,
        }
    }
    progress.finish();
    Ok(status)
}

/// Names what the hand-over is waiting for.
fn awaited(status: &ReserveStatus, row: &SiteHandOver) -> String {
    let mut reasons = Vec::new();
    if row.phase == SiteHandOverPhase::Draining && row.running_events > 0 {
        let name =
            |RunningEvent { event, account, node }: &RunningEvent| format!("{event} of {account} on node {node}");
        let names: Vec<String> = row.running.iter().map(name).collect();
        reasons.push(format!("events are still running ({} in all): {}", row.running_events, list(&names)));
    }
    if let Some(reserve) = status.reserves.iter().find(|reserve| reserve.node == row.to) {
        reasons.extend(reserve.problem().map(|problem| format!("the reserve {problem}")));
        reasons.extend((reserve.missing_files > 0).then(|| format!("the reserve lacks {}", missing(reserve))));
    }
    if reasons.is_empty() {
        let is_draining = row.phase == SiteHandOverPhase::Draining;
        let work = if is_draining { ": it first reads all its contents to verify them" } else { "" };
        format!("the reserve has not answered yet{work}")
    } else {
        reasons.join("; ")
    }
}

fn next_steps(status: &ReserveStatus, row: &SiteHandOver) -> String {
    let host = status.reserves.iter().find(|reserve| reserve.node == row.to).map_or("", |reserve| &reserve.name);
    format!(
        "This cluster is closed, and the reserve, node {}, has everything.\n\n\
         Next, on {host}:\n  \
         1. Stop the node.\n  \
         2. flotilla reserve promote\n  \
         3. Start the node, and point the partners' address to it.\n\n\
         To open this cluster again instead: flotilla reserve hand-over --cancel",
        row.to
    )
}
