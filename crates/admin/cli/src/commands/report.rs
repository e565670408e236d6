//! `flotilla report`

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use flotilla_api::{MonthlyReport, MonthlyReportQuery, ReportFigures};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::output::{Format, answer, bytes, print, table};
use crate::whole_file::WholeFile;

#[derive(Debug, Args)]
pub(crate) struct MonthlyReportArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Only this account. [default: all accounts]
    #[arg(long, conflicts_with = "group")]
    account: Option<String>,
    /// Only the current members of this group.
    #[arg(long)]
    group: Option<String>,
    /// A calendar month in UTC, such as 2026-11 or '1 month ago'. [default: the current month]
    #[arg(long, value_parser = units::month)]
    month: Option<String>,
    /// Write the report as CSV.
    #[arg(long)]
    csv: bool,
    /// File for the CSV; it must not exist yet. [default: standard output]
    #[arg(long, requires = "csv")]
    out: Option<PathBuf>,
}

pub(super) async fn run(arguments: MonthlyReportArguments, format: Format) -> Result<()> {
    let MonthlyReportArguments { connection, account, group, month, csv, out } = arguments;
    ensure!(!csv || matches!(format, Format::Text), "a report is either CSV or JSON: omit --csv or --json");
    let client = connect(&connection)?;
    let query = MonthlyReportQuery { account, group, month };
    if !csv {
        return answer(format, &call(client.monthly_report(&query).await)?, text);
    }
    let lines = call(client.export_monthly_report(&query).await)?;
    let Some(name) = out else { return print(&String::from_utf8(lines)?) };
    let mut file = WholeFile::begin(&name)?;
    file.write_all(&lines)?;
    file.finish()
}

fn text(report: &MonthlyReport) -> String {
    let subject = match (&report.account, &report.group) {
        (Some(account), _) => format!("account {account}"),
        (None, Some(group)) => format!("group {group}"),
        (None, None) => "all accounts".to_owned(),
    };
    let state = if report.is_complete { "" } else { ", incomplete" };
    let rows = report.items.iter().map(|row| line(&row.account, &row.figures));
    let total = report.account.is_none().then(|| line("(total)", &report.total));
    let header = [
        "account",
        "received",
        "delivered",
        "provided",
        "failed",
        "undelivered",
        "unnamed",
        "held",
        "deadlines met",
        "late",
        "missing",
    ];
    let figures = table(header, rows.chain(total));
    let notes: Vec<&str> = report.notes.iter().map(|note| note.text.as_str()).collect();
    let text =
        format!("{} ({}), {subject}{state}\n\n{figures}\n\n{}", report.month, report.time_zone, notes.join("\n"));
    text.trim_end().to_owned()
}

fn line(account: &str, figures: &ReportFigures) -> [String; 11] {
    let volume =
        |files: u64, size: u64| if size == 0 { files.to_string() } else { format!("{files} ({})", bytes(size)) };
    let runs = match figures.failed_runs {
        0 => String::new(),
        1 => " and 1 run".to_owned(),
        count => format!(" and {count} runs"),
    };
    [
        account.to_owned(),
        volume(figures.received_files, figures.received_bytes),
        volume(figures.delivered_files, figures.delivered_bytes),
        volume(figures.provided_files, figures.provided_bytes),
        volume(figures.failed_without_runs(), figures.failed_bytes) + &runs,
        volume(figures.undelivered_files, figures.undelivered_bytes),
        volume(figures.unnamed_files, figures.unnamed_bytes),
        volume(figures.held_files, figures.held_bytes),
        format!("{} of {}", figures.deadlines_met, figures.deadlines()),
        figures.deadlines_late.to_string(),
        figures.deadlines_missing.to_string(),
    ]
}
