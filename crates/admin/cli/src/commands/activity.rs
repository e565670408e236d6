//! `flotilla activity`

use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use flotilla_api::{ActivityQuery, ActivityView, RecordGap};
use flotilla_client::Client;
use jiff::Timestamp;

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments, units};
use crate::connection::connect;
use crate::export::{self, EXPORT_CODES, ExportWriter};
use crate::list::ListArguments;
use crate::output::{Format, Table, bytes};

#[derive(Debug, Subcommand)]
pub(crate) enum ActivityCommand {
    /// Show logins, downloads and changes by partners, and all refused logins, newest first. Uploads are in `flotilla transfer`.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        #[command(flatten)]
        search: SearchArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Write partner activity as CSV, oldest first.
    #[command(after_help = EXPORT_CODES)]
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        search: SearchArguments,
        /// Only rows after this one, to continue an export.
        #[arg(long)]
        after: Option<u64>,
        /// File to write; it must not exist yet. [default: standard output]
        #[arg(long)]
        out: Option<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SearchArguments {
    /// Only activity of this account.
    #[arg(long)]
    account: Option<String>,
    /// Only activity of this login.
    #[arg(long)]
    login: Option<String>,
    /// Only this kind: login, download, delete, rename, copy, make-folder, upload, receive, refused-change or unrecorded.
    #[arg(long)]
    kind: Option<String>,
    /// Only failed or refused operations.
    #[arg(long)]
    failed: bool,
    /// Only paths that contain this text.
    #[arg(long)]
    contains: Option<String>,
    /// Only activity from addresses that contain this text.
    #[arg(long)]
    remote: Option<String>,
    /// Only at or after this time, such as 2026-12-28, yesterday or 2h.
    #[arg(long, value_name = "TIME", value_parser = units::since)]
    since: Option<Timestamp>,
    /// Only before this time. A date includes that day.
    #[arg(long, value_name = "TIME", value_parser = units::until)]
    until: Option<Timestamp>,
}

impl SearchArguments {
    fn query(self, cursor: Option<u64>) -> ActivityQuery {
        let Self { account, login, kind, failed, contains, remote, since, until } = self;
        units::warn_of_empty_period(since, until);
        ActivityQuery {
            limit: None,
            cursor,
            account,
            login,
            kind,
            succeeded: failed.then_some(false),
            contains,
            remote,
            since,
            until,
        }
    }
}

pub(super) async fn run(command: ActivityCommand, format: Format) -> Result<()> {
    match command {
        ActivityCommand::List { connection, watch, search, list } => {
            let (client, query) = (connect(&connection)?, search.query(None));
            let fetch = async |cursor: Option<u64>, size: usize| {
                call(client.activity(&ActivityQuery { cursor, limit: Some(size), ..query.clone() }).await)
            };
            list.show_records(&watch, format, &client, table_of, None, fetch).await
        }
        ActivityCommand::Export { connection, search, after, out } => {
            let (client, query) = (connect(&connection)?, search.query(after));
            let (has_start, mut gaps) = (query.since.is_some() || after.is_some(), Vec::new());
            let fill = async |writer: &mut ExportWriter| add_parts(&client, query, writer, &mut gaps).await;
            export::write(out.as_deref(), fill).await?;
            export::report_gaps(&gaps, has_start)
        }
    }
}

/// A node returns the rows in batches. Each batch starts with the header line, which is written only once.
async fn add_parts(
    client: &Client,
    mut query: ActivityQuery,
    writer: &mut ExportWriter,
    gaps: &mut Vec<RecordGap>,
) -> Result<()> {
    let mut is_first = true;
    loop {
        let (part, of_part) = call(client.export_activity(&query).await)?;
        RecordGap::gather(gaps, of_part);
        let names = part.iter().position(|byte| *byte == b'\n').map_or(part.len(), |end| end + 1);
        let ids = ids_of(&part).context("the node's response does not contain valid rows")?;
        writer.add(if is_first { &part } else { &part[names..] }, ids.len())?;
        is_first = false;
        let Some(last) = ids.last() else { return Ok(()) };
        query.cursor = Some(*last);
    }
}

/// A cell may span several lines, and a partner's text in it may look like a row.
fn ids_of(part: &[u8]) -> Result<Vec<u64>> {
    let rows = csv::Reader::from_reader(part).into_records();
    rows.map(|row| Ok(row?.get(0).unwrap_or_default().parse::<u64>()?)).collect()
}

fn table_of(rows: &[ActivityView]) -> Table {
    let line = |row: &ActivityView| {
        let path = match &row.target {
            Some(target) if row.path.is_empty() => target.clone(),
            Some(target) => format!("{} -> {target}", row.path),
            None => row.path.clone(),
        };
        let program = row.client.iter().chain(&row.algorithms).chain(Some(&path).filter(|path| !path.is_empty()));
        let path = program.map(String::as_str).collect::<Vec<_>>().join(" ");
        let size = if row.kind == "download" { bytes(row.size_bytes) } else { String::new() };
        let result = row.failure.clone().unwrap_or_else(|| "done".to_owned());
        [
            row.at.to_string(),
            super::login::with_login(&row.account, row.login.as_deref()),
            row.kind.clone(),
            path,
            size,
            row.remote.clone(),
            result,
            row.id.to_string(),
        ]
    };
    let header = ["at", "account", "kind", "path", "size", "from", "result", "id"];
    Table::new(header, rows.iter().map(line))
}

#[cfg(test)]
mod tests {
    use super::ids_of;

    #[test]
    fn a_line_within_a_cell_is_not_taken_for_a_row() {
        let at = "2026-12-21T08:00:00Z";
        let rows = format!("\u{feff}id,at,path\n7,{at},a\n9,{at},\"a\n800,{at},b\"\n");
        assert_eq!(ids_of(rows.as_bytes()).unwrap(), [7, 9]);
        assert!(ids_of(b"id,at,path\n").unwrap().is_empty());
    }
}
