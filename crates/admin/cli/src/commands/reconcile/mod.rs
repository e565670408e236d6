//! `flotilla reconcile`

mod compare;
mod text;

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use flotilla_api::{ReconciliationQuery, ReconciliationReport, ReconciliationVerdict, ReportForm};
use flotilla_client::Client;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::exit::{CHECK_FAILED, INCOMPLETE, USAGE, coded};
use crate::output::{Format, answer, for_terminal, print, remark};
use crate::whole_file::WholeFile;

#[derive(Debug, Args)]
pub(crate) struct ReconcileArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// A calendar day, such as 2027-01-04 or yesterday. [default: today, until now]
    #[arg(long, value_parser = time_text, conflicts_with_all = ["since", "until"])]
    day: Option<String>,
    /// The start of a period, such as 2027-01-01 or 'yesterday 18:00'.
    #[arg(long, value_parser = time_text)]
    since: Option<String>,
    /// The end of that period; a date includes its day. [default: now]
    #[arg(long, value_parser = time_text, requires = "since")]
    until: Option<String>,
    /// The zone of days and times, such as Europe/Berlin. [default: that of this computer]
    #[arg(long)]
    time_zone: Option<String>,
    /// Only the files of this account. [default: all accounts]
    #[arg(long, conflicts_with = "group")]
    account: Option<String>,
    /// Only the files of the current members of this group.
    #[arg(long)]
    group: Option<String>,
    /// Only this destination, as the report names it: a site, or for example account:ledger.
    #[arg(long)]
    destination: Option<String>,
    /// Write the report as CSV.
    #[arg(long, group = "form")]
    csv: bool,
    /// Write the report as a page to print.
    #[arg(long, group = "form")]
    html: bool,
    /// Write the report as JSON that is signed like a receipt.
    #[arg(long, group = "form", requires = "out")]
    signed: bool,
    /// File for the CSV, the page or the signed report; it must not exist yet. [default: standard output]
    #[arg(long, requires = "form")]
    out: Option<PathBuf>,
    #[command(flatten)]
    comparison: compare::ComparisonArguments,
}

/// The node gets the text as it was typed, because its meaning depends on `--time-zone`.
fn time_text(given: &str) -> Result<String> {
    units::since(given)?;
    Ok(given.to_owned())
}

/// A guess would move the ends of the day, so a zone without a name is accepted only if it equals UTC.
fn own_zone() -> Result<String> {
    units::warn_of_unknown_zone();
    let zone = TimeZone::system();
    let now: Timestamp = flotilla_clock::from_ms(flotilla_clock::now_ms());
    let is_utc = zone.to_offset(now) == Offset::UTC && zone.following(now).next().is_none();
    let name = zone.iana_name().or(is_utc.then_some("UTC")).map(str::to_owned);
    name.ok_or_else(|| coded(USAGE, "this computer's time zone has no name: add --time-zone, such as Europe/Berlin"))
}

impl ReconcileArguments {
    fn query(&self) -> Result<ReconciliationQuery> {
        Ok(ReconciliationQuery {
            day: self.day.clone(),
            since: self.since.clone(),
            until: self.until.clone(),
            time_zone: Some(self.time_zone.clone().map_or_else(own_zone, Ok)?),
            account: self.account.clone(),
            group: self.group.clone(),
            destination: self.destination.clone(),
        })
    }

    fn form(&self) -> Option<ReportForm> {
        let flags = [(self.csv, ReportForm::Csv), (self.html, ReportForm::Html), (self.signed, ReportForm::Signed)];
        flags.into_iter().find_map(|(is_set, form)| is_set.then_some(form))
    }
}

pub(super) async fn run(arguments: ReconcileArguments, format: Format) -> Result<()> {
    let query = arguments.query()?;
    let client = connect(&arguments.connection)?;
    if let Some(file) = &arguments.comparison.compare {
        return compare::run(&client, &query, file, &arguments.comparison, format).await;
    }
    let report = match (arguments.form(), &arguments.out) {
        (None, _) => call(client.reconciliation(&query).await)?,
        (Some(_), None) if format == Format::Json => {
            return Err(coded(USAGE, "standard output takes only one form of the report: omit --json, or add --out"));
        }
        (Some(form), None) => {
            let (report, contents) = fetch(&client, &query, form).await?;
            print(&for_terminal(&String::from_utf8(contents)?))?;
            return judge(report.verdict);
        }
        (Some(form), Some(name)) => {
            let mut file = WholeFile::begin(name)?;
            let (report, contents) = fetch(&client, &query, form).await?;
            file.write_all(&contents)?;
            file.finish()?;
            remark(&format!("{} written", name.display()));
            report
        }
    };
    answer(format, &report, text::of_report)?;
    judge(report.verdict)
}

/// The file and the exit code come from one request, so they cannot disagree.
async fn fetch(
    client: &Client,
    query: &ReconciliationQuery,
    form: ReportForm,
) -> Result<(ReconciliationReport, Vec<u8>)> {
    if form == ReportForm::Signed {
        let contents = call(client.signed_reconciliation(query).await)?;
        let report = ReconciliationReport::enclosed_in(&contents).context("the node's response is no signed report")?;
        return Ok((report, contents));
    }
    let report = call(client.reconciliation(query).await)?;
    let contents = report.rendered(form)?;
    Ok((report, contents))
}

fn judge(verdict: ReconciliationVerdict) -> Result<()> {
    match verdict {
        ReconciliationVerdict::Closed => Ok(()),
        ReconciliationVerdict::Open => Err(coded(
            INCOMPLETE,
            "files were open at the end of the period, or have an unknown outcome: see 'flotilla transfer show FILE'",
        )),
        ReconciliationVerdict::Repeated => {
            Err(coded(CHECK_FAILED, "files were delivered again: check them with their receivers"))
        }
        ReconciliationVerdict::Unbalanced => {
            Err(coded(CHECK_FAILED, "the period does not balance: see 'flotilla manual reference/reconciliation'"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_closed_period_ends_with_0() {
        use ReconciliationVerdict::{Closed, Open, Repeated, Unbalanced};
        let code = |verdict| judge(verdict).err().map_or(0, |error| crate::exit::code_of(&error));
        assert_eq!([Closed, Open, Repeated, Unbalanced].map(code), [0, 5, 1, 1]);
    }
}
