//! `flotilla erase`

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Args;
use flotilla_api::{ErasureRequest, ErasureView, KeptContents, NodeErasureView};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::output::{Format, answer, printable, remark};
use crate::progress::Progress;

const POLL: Duration = Duration::from_millis(250);
const NOT_ERASED: &str = "backups, removed nodes, open links and old versions in a bucket keep their copies: \
    see 'flotilla manual reference/erasure'";

#[derive(Debug, Args)]
pub(crate) struct EraseArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Start nothing; show the progress of the latest erasure.
    #[arg(long)]
    status: bool,
    /// Drop the history of application events too. Applications that follow events can no longer read the dropped ones.
    #[arg(long, conflicts_with = "status")]
    event_history: bool,
    /// How long to wait for the running nodes, in seconds or with a unit. The erasure continues afterwards.
    #[arg(long, default_value = "15m", value_parser = units::seconds::<0, 86_400>, conflicts_with = "status")]
    wait: u64,
}

pub(super) async fn run(arguments: &EraseArguments, format: Format) -> Result<()> {
    let client = connect(&arguments.connection)?;
    let mut view = call(match arguments.status {
        true => client.erasure().await,
        false => client.erase(ErasureRequest { event_history: arguments.event_history }).await,
    })?;
    let number = view.number;
    let progress = Progress::on_terminal();
    let deadline = Instant::now() + Duration::from_secs(arguments.wait);
    while !arguments.status && is_working(&view, number) && Instant::now() < deadline {
        progress.say(&missing(&view, number).join("; "));
        tokio::time::sleep(POLL).await;
        match client.erasure().await {
            // The erasure continues while the node that answers restarts.
            Err(error) if error.is_retryable() => {}
            answered => view = call(answered)?,
        }
    }
    progress.finish();
    answer(format, &view, |view| shown(view, number))?;
    let missing = missing(&view, number);
    if missing.is_empty() {
        if !arguments.status {
            remark(NOT_ERASED);
        }
        return Ok(());
    }
    let missing = missing.join("; ");
    Err(coded(
        CHECK_FAILED,
        format!("the erasure is not finished, and continues: {missing}; see 'flotilla erase --status'"),
    ))
}

/// Whether waiting can help. A node that is down cannot be waited for.
fn is_working(view: &ErasureView, number: u64) -> bool {
    view.objects_finished < number || view.nodes.iter().any(|node| node.is_up && node.finished < number)
}

fn missing(view: &ErasureView, number: u64) -> Vec<String> {
    let of_node = |NodeErasureView { node, name, is_up, obstacle, .. }: &NodeErasureView| match obstacle {
        _ if !is_up => format!("node {node} ({name}) is down, and erases when it returns"),
        Some(reason) => format!("node {node} ({name}) is waiting: {}", printable(reason)),
        None => format!("node {node} ({name}) is still working"),
    };
    let mut missing: Vec<_> = view.nodes.iter().filter(|node| node.finished < number).map(of_node).collect();
    if view.objects_finished < number {
        missing.push(format!("object stores are not finished (objects left: {})", view.objects_left));
    }
    missing
}

fn shown(view: &ErasureView, number: u64) -> String {
    let mut lines = Vec::new();
    let done = view.nodes.iter().filter(|node| node.finished >= number).count();
    lines.push(match view.finished >= number {
        _ if number == 0 => "no erasure has been requested yet".to_owned(),
        true => {
            format!("erasure {number} is finished: what was deleted before it is on no node and in no object store")
        }
        false => format!("erasure {number} is finished on {done} of {} nodes", view.nodes.len()),
    });
    lines
        .extend(view.next_at.map(|at| format!("contents were deleted since then; the next erasure starts at {at:.0}")));
    let KeptContents {
        unfinished_events,
        dead_letters,
        quarantined_files,
        archived_files,
        unfinished_uploads,
        history_events,
    } = view.kept;
    let kept = [
        (unfinished_events, "unfinished events", "flotilla queue list"),
        (dead_letters, "failed events", "flotilla queue list --state failed"),
        (quarantined_files, "files in quarantine", "flotilla quarantine list"),
        (archived_files, "archived files", "flotilla archive list"),
        (unfinished_uploads, "unfinished uploads", "flotilla account upload list ACCOUNT"),
        (history_events, "events in the history", "flotilla erase --event-history"),
    ];
    let line = |(count, what, command): &(u64, &str, &str)| format!("{what} still hold contents: {count} ({command})");
    lines.extend(kept.iter().filter(|(count, ..)| *count > 0).map(line));
    lines.join("\n")
}
