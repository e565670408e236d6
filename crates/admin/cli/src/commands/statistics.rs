//! `flotilla statistics`

use anyhow::Result;
use clap::Args;
use flotilla_api::{EventCounts, Statistics, StatisticsQuery, TransferStatistics};
use jiff::Timestamp;

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments, units};
use crate::connection::connect;
use crate::output::{Format, bytes, table};
use crate::watch;

#[derive(Debug, Args)]
pub(crate) struct StatisticsArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    #[command(flatten)]
    pub(crate) watch: WatchArguments,
    /// Only this account.
    #[arg(long)]
    pub(crate) account: Option<String>,
    /// Start time, such as 2026-12-28, yesterday or 2h. [default: seven days before --until]
    #[arg(long, value_name = "TIME", value_parser = units::since)]
    pub(crate) since: Option<Timestamp>,
    /// End time. A date includes that day. [default: now]
    #[arg(long, value_name = "TIME", value_parser = units::until)]
    pub(crate) until: Option<Timestamp>,
    /// The period that each row covers. Hours and days are in UTC.
    #[arg(long, default_value = "day", value_parser = ["hour", "day", "period"])]
    pub(crate) per: String,
}

pub(super) async fn run(arguments: StatisticsArguments, format: Format) -> Result<()> {
    let StatisticsArguments { connection, watch, account, since, until, per } = arguments;
    let query = StatisticsQuery { since, until, account, per: Some(per) };
    let client = connect(&connection)?;
    watch::show(&watch, format, &client, async || call(client.statistics(&query).await), text).await
}

fn text(statistics: &Statistics) -> String {
    let rows = statistics.items.iter().map(|row| {
        let begins = row.begins_at.strftime(if statistics.per == "day" { "%Y-%m-%d" } else { "%Y-%m-%d %H:%M" });
        line(begins.to_string(), row.account.clone(), &row.transfers, &row.events)
    });
    let sum = line("all".to_owned(), String::new(), &statistics.transfers, &statistics.events);
    let header = [
        "from",
        "account",
        "files",
        "bytes",
        "processed",
        "failed",
        "open",
        "held",
        "undelivered",
        "events",
        "completed",
        "failed events",
        "open ",
    ];
    let mut text = table(header, rows.chain([sum]));
    if statistics.transfers.failed_runs > 0 {
        text.push_str(&format!("\n\nscheduled runs that failed without a file: {}", statistics.transfers.failed_runs));
    }
    if statistics.transfers.untracked_parts > 0 {
        let count = statistics.transfers.untracked_parts;
        text.push_str(&format!("\n\narchives whose parts are not tracked, counted only among the files: {count}"));
    }
    statistics.gaps.iter().for_each(|gap| text.push_str(&format!("\n\n{}", gap.detail)));
    // A node without a history reports only the time.
    let of_transfers = statistics.transfers_complete_since.filter(|_| statistics.gaps.is_empty());
    for (what, since) in [("transfers", of_transfers), ("events", statistics.events_complete_since)] {
        if let Some(since) = since.filter(|since| *since > statistics.since) {
            text.push_str(&format!("\n\n{what} from before {since} are no longer kept, and are not counted"));
        }
    }
    text
}

fn line(begins: String, account: String, files: &TransferStatistics, events: &EventCounts) -> [String; 13] {
    let number = |count: u64| count.to_string();
    [
        begins,
        account,
        number(files.files()),
        bytes(files.bytes),
        number(files.done_files()),
        number(files.failed_files()),
        number(files.open_files()),
        number(files.held_files()),
        number(files.undelivered),
        number(events.published),
        number(events.completed),
        number(events.failed),
        number(events.open),
    ]
}
