//! `flotilla guard`

use anyhow::Result;
use clap::{ArgGroup, Args, Subcommand};
use flotilla_api::{
    GuardMemoryView, GuardSeriesChange, GuardSeriesQuery, GuardSeriesView, GuardsQuery, KeyedPage, Page,
};

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::{ListArguments, PAGE_ROWS};
use crate::output::{Format, Table, answer, bytes, or_dash};
use crate::standard_input::confirm;

#[derive(Debug, Subcommand)]
pub(crate) enum GuardCommand {
    /// Show how many files the guards remember, for each account and shared memory.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show the series of one memory, with their next numbers, gaps and usual sizes.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        owner: MemoryArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Continue a sequence with another number, or change a usual size. Held files stay held.
    #[command(group(ArgGroup::new("new_values").required(true).multiple(true).args(["next", "usual_size"])))]
    Set {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        owner: MemoryArguments,
        /// The series, as shown by `show`, if the step has the setting `series`.
        #[arg(long, value_name = "TEXT")]
        series: Option<String>,
        /// The only number that passes next. Earlier gaps are closed.
        #[arg(long, value_name = "NUMBER")]
        next: Option<u64>,
        /// The size that counts as usual from now on, such as 2MB.
        #[arg(long, value_name = "SIZE", value_parser = units::bytes)]
        usual_size: Option<u64>,
        /// Create the series, if it has had no file yet.
        #[arg(long)]
        create: bool,
    },
    /// After a recovery, a wrong clock or an import, stop holding guarded files for the earlier ones that the guards lack. Held files stay held.
    Trust {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct MemoryArguments {
    /// The account whose own memory is meant.
    #[arg(long)]
    account: Option<String>,
    /// The name of a shared memory.
    #[arg(long, value_name = "NAME")]
    memory: Option<String>,
}

pub(super) async fn all_pages<T>(ask: impl AsyncFn(Option<u64>) -> Result<Page<T>>) -> Result<Vec<T>> {
    let mut rows = Vec::new();
    let mut cursor = None;
    loop {
        let page = ask(cursor).await?;
        rows.extend(page.items);
        cursor = page.next_cursor;
        if cursor.is_none() {
            return Ok(rows);
        }
    }
}

/// `ask` gets `cursor` and `after`. The key is preferred, because a number skips a row if an earlier one is removed meanwhile.
pub(super) async fn all_keyed_pages<T>(
    ask: impl AsyncFn(Option<u64>, Option<String>) -> Result<KeyedPage<T>>,
) -> Result<Vec<T>> {
    let mut rows = Vec::new();
    let mut page = ask(None, None).await?;
    loop {
        rows.extend(page.items);
        page = match (page.next_after, page.next_cursor) {
            (Some(after), _) => ask(None, Some(after)).await?,
            (None, Some(cursor)) => ask(Some(cursor), None).await?,
            (None, None) => return Ok(rows),
        };
    }
}

pub(super) async fn run(command: GuardCommand, format: Format) -> Result<()> {
    let limit = Some(PAGE_ROWS);
    match command {
        GuardCommand::List { connection, list } => {
            let client = connect(&connection)?;
            let ask = async |cursor, after| call(client.guard_memories(&GuardsQuery { cursor, after, limit }).await);
            list.print(format, all_keyed_pages(ask).await?, table_of_memories)
        }
        GuardCommand::Show { connection, owner: MemoryArguments { account, memory }, list } => {
            let client = connect(&connection)?;
            let query = GuardSeriesQuery { account, memory, cursor: None, after: None, limit };
            let ask = async |cursor, after| {
                call(client.guard_series(&GuardSeriesQuery { cursor, after, ..query.clone() }).await)
            };
            list.print(format, all_keyed_pages(ask).await?, table_of_series)
        }
        GuardCommand::Set { connection, owner, series, next, usual_size, create } => {
            let change = GuardSeriesChange {
                account: owner.account,
                memory: owner.memory,
                series: series.unwrap_or_default(),
                next_number: next,
                usual_size_bytes: usual_size,
                creates: create,
            };
            let done = call(connect(&connection)?.set_guard_series(&change).await)?;
            answer(format, &done, |_| "the series was changed; files that are held stay held".to_owned())
        }
        GuardCommand::Trust { connection, yes } => {
            let client = connect(&connection)?;
            if !yes {
                confirm(
                    "If a partner repeats a file from a lost period, or encrypts or packs an imported one again, it will be delivered again. Trust the guards?",
                )?;
            }
            let done = call(client.trust_guards().await)?;
            answer(format, &done, |_| "the guards are trusted again; files that are held stay held".to_owned())
        }
    }
}

fn table_of_memories(rows: &[GuardMemoryView]) -> Table {
    let line = |row: &GuardMemoryView| {
        let budget = row.entries.zip(row.entries_max).map(|(entries, most)| format!("{entries} of {most}"));
        let files = row.files.to_string();
        let series = row.series.to_string();
        [or_dash(row.account.clone()), or_dash(row.memory.clone()), files, series, or_dash(budget)]
    };
    Table::new(["account", "shared memory", "files", "series", "budget used"], rows.iter().map(line))
}

fn table_of_series(rows: &[GuardSeriesView]) -> Table {
    let line = |row: &GuardSeriesView| {
        [
            or_dash(Some(row.series.clone()).filter(|name| !name.is_empty())),
            or_dash(row.next_number),
            or_dash(row.missing_numbers.clone()),
            or_dash(row.usual_size_bytes.map(bytes)),
            format!("{:.0}", row.changed),
        ]
    };
    Table::new(["series", "next number", "missing", "usual size", "changed"], rows.iter().map(line))
}
