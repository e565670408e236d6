//! `flotilla record`

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{RecordErasureQuery, RecordErasureRequest, RecordErasureView, SegmentRemovalQuery};
use flotilla_client::Client;
use flotilla_model::BlobId;
use jiff::Timestamp;

use super::call;
use super::guard::all_pages;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, coded};
use crate::list::PAGE_ROWS;
use crate::output::{Format, answer, printable, remark};
use crate::progress::Progress;
use crate::standard_input::confirm;

const POLL: Duration = Duration::from_millis(250);
const NOT_ERASED: &str = "the audit log, the archive, backups, readers of the feed, and other accounts' records of files that \
    they exchanged with this one keep their copies: see 'flotilla manual reference/erasure'";

#[derive(Debug, Subcommand)]
pub(crate) enum RecordCommand {
    /// Erase an account's records of transfers, logins and downloads from all nodes, and wait for the result.
    #[command(after_help = "Exit codes: 1 if the erasure has not finished; it continues.")]
    Erase {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The account, which need not exist any more.
        account: String,
        /// Only its records from before this time. A date includes that day.
        #[arg(long, value_name = "TIME", value_parser = units::until)]
        until: Option<Timestamp>,
        /// How long to wait, in seconds or with a unit. The erasure continues afterwards.
        #[arg(long, default_value = "15m", value_parser = units::seconds::<0, 86_400>)]
        wait: u64,
        /// Do not ask before erasing.
        #[arg(long)]
        yes: bool,
    },
    /// Show the erasures of records, and their progress.
    Status {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only the erasure of this account.
        #[arg(long)]
        account: Option<String>,
    },
    /// Give up a damaged segment of the history. Answers then name its records as lost.
    Discard {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The segment's id, as shown by `flotilla doctor`.
        segment: BlobId,
        /// Discard it even if a reserve, or a node or object store that does not answer, may have an intact copy.
        #[arg(long)]
        force: bool,
        /// Do not ask before discarding.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(command: RecordCommand, format: Format) -> Result<()> {
    match command {
        RecordCommand::Erase { connection, account, until, wait, yes } => {
            let client = connect(&connection)?;
            if !yes {
                let period = until.map_or_else(String::new, |until| format!(" from before {until:.0}"));
                confirm(&format!(
                    "The records of {account}{period} would be erased for good, with their receipts. \
                     That covers every account that has or had this name. Continue?"
                ))?;
            }
            let begun = call(client.erase_records(&RecordErasureRequest { account, until }).await)?;
            let view = await_erasure(&client, begun, Duration::from_secs(wait)).await?;
            answer(format, &view, shown)?;
            remark(NOT_ERASED);
            if view.stage == RecordErasureView::FINISHED {
                return Ok(());
            }
            Err(coded(CHECK_FAILED, "the erasure is not finished, and continues: see 'flotilla record status'"))
        }
        RecordCommand::Status { connection, account } => {
            let client = connect(&connection)?;
            let limit = Some(PAGE_ROWS);
            let ask = async |cursor| {
                call(client.record_erasures(&RecordErasureQuery { cursor, limit, account: account.clone() }).await)
            };
            answer(format, &all_pages(ask).await?, |rows| match rows.as_slice() {
                [] => "no records have been erased".to_owned(),
                rows => rows.iter().map(shown).collect::<Vec<_>>().join("\n"),
            })
        }
        RecordCommand::Discard { connection, segment, force, yes } => {
            let client = connect(&connection)?;
            if !yes {
                confirm(&format!("All records in segment {segment} would be lost for good. Continue?"))?;
            }
            let done = call(client.discard_segment(segment, SegmentRemovalQuery { force }).await)?;
            answer(format, &done, |_| format!("segment {segment} was discarded"))
        }
    }
}

/// Returns early if the disks wait for a node that is down. An obstacle of the segments may end by itself.
async fn await_erasure(client: &Client, mut view: RecordErasureView, wait: Duration) -> Result<RecordErasureView> {
    let deadline = Instant::now() + wait;
    let progress = Progress::on_terminal();
    let query = RecordErasureQuery { account: Some(view.account.clone()), ..RecordErasureQuery::default() };
    let is_working = |view: &RecordErasureView| {
        view.stage != RecordErasureView::FINISHED && (view.stage != "disks" || view.obstacles.is_empty())
    };
    while is_working(&view) && Instant::now() < deadline {
        progress.say(&format!("the records {}", progress_of(&view)));
        tokio::time::sleep(POLL).await;
        match client.record_erasures(&query).await {
            // The erasure continues while the node that answers restarts.
            Err(error) if error.is_retryable() => {}
            answered => view = call(answered)?.items.pop().unwrap_or(view),
        }
    }
    progress.finish();
    Ok(view)
}

fn progress_of(view: &RecordErasureView) -> String {
    match view.stage.as_str() {
        RecordErasureView::FINISHED => "are erased".to_owned(),
        "segments" => format!("are being erased from the segments ({} left)", view.segments_left),
        "disks" => "are being erased from the disks ('flotilla erase --status')".to_owned(),
        stage => format!("are being erased from {stage}"),
    }
}

fn shown(view: &RecordErasureView) -> String {
    let mut lines = vec![format!("the records of {} before {:.0} {}", view.account, view.until, progress_of(view))];
    lines.extend(view.obstacles.iter().map(|obstacle| format!("  {}", printable(obstacle))));
    if view.kept_transfers > 0 {
        lines.push(format!(
            "  transfers that keep their records, because their files were in progress, held or waiting: {}; finish or remove these \
             files, and erase again",
            view.kept_transfers
        ));
    }
    lines.join("\n")
}
