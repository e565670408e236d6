//! `flotilla archive`

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{ArchiveQuery, ArchiveRemovalQuery, ArchivedFileView};
use flotilla_client::Client;
use jiff::Timestamp;
use serde_json::json;

use super::call;
use super::file_handling::DOWNLOAD_INTERRUPTED;
use crate::cli::{ConnectionArguments, WatchArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, bytes, or_dash, remark};
use crate::standard_input::confirm;
use crate::whole_file::WholeFile;

/// Filters that select archived files.
#[derive(Debug, Args)]
pub(crate) struct ArchiveFilterArguments {
    /// Only files that this account has uploaded, or that its routes have sent.
    #[arg(long)]
    account: Option<String>,
    /// Add the files that were sent to the account or to its own site, and the received files from which those were made.
    #[arg(long, requires = "account")]
    with_deliveries: bool,
    /// Only files as they were received, or only files as they were sent. Default: both.
    #[arg(long, value_parser = ["received", "sent"])]
    direction: Option<String>,
    /// Only files that were sent to this site or account.
    #[arg(long, value_name = "DESTINATION")]
    to: Option<String>,
    /// Only files whose path contains this text.
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only the files of this transfer.
    #[arg(long, value_name = "ID")]
    transfer: Option<u64>,
    /// Only files archived at or after this time, such as 2026-12-28, yesterday or 2h.
    #[arg(long, value_name = "TIME", value_parser = units::since)]
    since: Option<Timestamp>,
    /// Only files archived before this time. A date includes that day.
    #[arg(long, value_name = "TIME", value_parser = units::until)]
    until: Option<Timestamp>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ArchiveCommand {
    /// Show archived files, newest first. `flotilla transfer resubmit` sends one again.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        filter: Box<ArchiveFilterArguments>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one file, with its hash and the day of its deletion.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file's id, as shown by `list`.
        id: u64,
    },
    /// Save the contents of a file. The audit log records this.
    Download {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file's id, as shown by `list`.
        id: u64,
        /// File to write; it must not exist yet.
        #[arg(long)]
        out: PathBuf,
    },
    /// Remove one file, or the files of an account, before their time is over.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file's id, as shown by `list`.
        #[arg(required_unless_present = "account", conflicts_with_all = ["account", "until", "with_deliveries"])]
        id: Option<u64>,
        /// Remove the files of this account, which need not exist any more.
        #[arg(long)]
        account: Option<String>,
        /// Only its files that were archived before this time. A date includes that day.
        #[arg(long, value_name = "TIME", value_parser = units::until, requires = "account")]
        until: Option<Timestamp>,
        /// Also remove the files that were sent to the account or to its own site, and the received files from which those were made.
        #[arg(long, requires = "account")]
        with_deliveries: bool,
        /// Do not ask before removing the files of an account.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(command: ArchiveCommand, format: Format) -> Result<()> {
    match command {
        ArchiveCommand::List { connection, filter, list } => {
            let ArchiveFilterArguments { account, direction, to, contains, transfer, since, until, with_deliveries } =
                *filter;
            let with_deliveries = with_deliveries.then_some(true);
            units::warn_of_empty_period(since, until);
            let query = ArchiveQuery {
                limit: None,
                cursor: None,
                account,
                with_deliveries,
                direction,
                to,
                contains,
                transfer,
                since,
                until,
            };
            let client = connect(&connection)?;
            let fetch = async |cursor: Option<u64>, size: usize| {
                let page =
                    call(client.archived_files(&ArchiveQuery { cursor, limit: Some(size), ..query.clone() }).await)?;
                anyhow::Ok((page.items, page.next_cursor))
            };
            let ask = async || list.collect(table_of, &fetch).await;
            list.show(&WatchArguments::ONCE, format, &client, ask, |page| page.text(table_of)).await
        }
        ArchiveCommand::Show { connection, id } => {
            answer(format, &call(connect(&connection)?.archived_file(id).await)?, one)
        }
        ArchiveCommand::Download { connection, id, out } => download(&connect(&connection)?, id, &out, format).await,
        ArchiveCommand::Remove { connection, id: Some(id), .. } => {
            let done = call(connect(&connection)?.delete_archived_file(id).await)?;
            answer(format, &done, |_| format!("file {id} was removed from the archive"))
        }
        ArchiveCommand::Remove { connection, id: None, account, until, with_deliveries, yes } => {
            let with_deliveries = with_deliveries.then_some(true);
            let query = ArchiveRemovalQuery { account: account.unwrap_or_default(), until, with_deliveries };
            remove_of_account(&connect(&connection)?, query, yes, format).await
        }
    }
}

async fn download(client: &Client, id: u64, out: &Path, format: Format) -> Result<()> {
    let mut file = WholeFile::begin(out)?;
    let row = call(client.archived_file(id).await)?;
    let mut contents = call(client.archived_contents(id).await)?;
    let size_bytes = row.size_bytes;
    let save = move || {
        let written = std::io::copy(&mut contents, &mut file).context(DOWNLOAD_INTERRUPTED)?;
        ensure!(written == size_bytes, "the download ended after {written} of {size_bytes} bytes");
        file.finish()
    };
    tokio::task::spawn_blocking(save).await??;
    let name = out.display().to_string();
    answer(format, &json!({ "file": name, "sha256": row.sha256 }), |_| format!("{name} written"))
}

/// The number of the account's archived files, and their size.
async fn totals(
    client: &Client,
    account: &str,
    until: Option<Timestamp>,
    with_deliveries: Option<bool>,
) -> Result<(u64, u64)> {
    let query = ArchiveQuery {
        account: Some(account.to_owned()),
        until,
        with_deliveries,
        limit: Some(1),
        ..ArchiveQuery::default()
    };
    let page = call(client.archived_files(&query).await)?;
    Ok((page.total_files.unwrap_or(0), page.total_bytes.unwrap_or(0)))
}

async fn remove_of_account(client: &Client, query: ArchiveRemovalQuery, yes: bool, format: Format) -> Result<()> {
    // The removal must spare files that are archived after the count, while the prompt is open.
    let now = flotilla_api::from_ms(flotilla_clock::now_ms());
    let query = ArchiveRemovalQuery { until: Some(query.until.map_or(now, |until| until.min(now))), ..query };
    let (count, size) = totals(client, &query.account, query.until, query.with_deliveries).await?;
    let relation = if query.with_deliveries == Some(true) {
        remark(
            "files sent to a site count only if the account exists and no other account has that site; see 'flotilla archive list --to SITE'",
        );
        remark("this includes the received originals of those files, even if other partners got parts of them");
        "of and for"
    } else {
        remark_on_files_sent_to(client, &query.account, query.until).await;
        "of"
    };
    let files = format!(
        "{count} archived {} {relation} {} ({})",
        if count == 1 { "file" } else { "files" },
        query.account,
        bytes(size)
    );
    if count > 0 && !yes {
        confirm(&format!("{files} would be deleted. Continue?"))?;
    }
    answer(format, &call(client.delete_archived_files(&query).await)?, |_| format!("removing {files}"))
}

/// Points out the files that are listed under their senders. They are the senders' evidence, so removing the receiver's files spares them.
async fn remark_on_files_sent_to(client: &Client, account: &str, until: Option<Timestamp>) {
    let all = ArchiveQuery { to: Some(account.to_owned()), until, limit: Some(1), ..ArchiveQuery::default() };
    let own = ArchiveQuery { account: Some(account.to_owned()), ..all.clone() };
    let (Ok(all), Ok(own)) = (client.archived_files(&all).await, client.archived_files(&own).await) else { return };
    if let count @ 1.. = all.total_files.unwrap_or(0).saturating_sub(own.total_files.unwrap_or(0)) {
        remark(&format!(
            "files that other accounts have sent to {account} stay in the archive under their senders ({count} in all); \
             'flotilla archive list --to {account}' shows them, and 'flotilla archive remove --account {account} --with-deliveries' deletes them"
        ));
    }
}

/// Points out that the archive outlives a removed account. A node of an earlier release has no archive, and answers with an error.
pub(super) async fn remark_on_files_of(client: &Client, account: &str) {
    remark_on_files_sent_to(client, account, None).await;
    if let Ok((count @ 1.., _)) = totals(client, account, None, None).await {
        remark(&format!(
            "the archive keeps {count} of its files until their time is over; 'flotilla archive remove --account {account}' deletes them"
        ));
    }
}

fn owner(row: &ArchivedFileView) -> String {
    if row.is_of_removed_account { format!("{} (removed)", row.account) } else { row.account.clone() }
}

fn table_of(rows: &[ArchivedFileView]) -> Table {
    let line = |row: &ArchivedFileView| {
        [
            row.id.to_string(),
            format!("{:.0}", row.archived_at),
            owner(row),
            row.transfer.to_string(),
            if row.is_unavailable { format!("{} (unavailable)", row.path) } else { row.path.clone() },
            or_dash(row.sent_to()),
            bytes(row.size_bytes),
            format!("{:.0}", row.kept_until),
        ]
    };
    Table::new(
        ["id", "archived", "account", "transfer", "path", "sent to", "size", "kept until"],
        rows.iter().map(line),
    )
}

fn one(row: &ArchivedFileView) -> String {
    let way = match row.sent_to() {
        Some(destination) => format!("sent to     {destination}"),
        None => format!("came from   {}", or_dash(row.remote.as_ref())),
    };
    let lost = if row.is_unavailable { "\ncontents    no running node has a copy" } else { "" };
    let withheld = if row.is_withheld { "\nwithheld    the virus scanner has not released the contents" } else { "" };
    format!(
        "id          {}\naccount     {}\ntransfer    {}\npath        {}\n{way}\nsize        {} ({} bytes)\nSHA-256     {}\n\
         archived    {:.0}\nkept until  {:.0}{withheld}{lost}",
        row.id,
        owner(row),
        row.transfer,
        row.path,
        bytes(row.size_bytes),
        row.size_bytes,
        row.sha256,
        row.archived_at,
        row.kept_until
    )
}
