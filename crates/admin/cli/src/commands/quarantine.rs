//! `flotilla quarantine`

use anyhow::{Context, Result};
use clap::Subcommand;
use flotilla_api::QuarantineView;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, bytes};

#[derive(Debug, Subcommand)]
pub(crate) enum QuarantineCommand {
    /// Show the files, newest first.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one file, with its size, hash and transfer.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
    /// Return a file to its folder even though the scanner refused it. Its route continues.
    Release {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
    /// Delete a file, and discard its event.
    #[command(alias = "delete")]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
}

pub(super) async fn run(command: QuarantineCommand, format: Format) -> Result<()> {
    match command {
        QuarantineCommand::List { connection, list } => {
            list.print(format, call(connect(&connection)?.quarantine().await)?, table_of)
        }
        QuarantineCommand::Show { connection, id } => {
            let row = call(connect(&connection)?.quarantine().await)?.into_iter().find(|row| row.id == id);
            let missing = || format!("there is no file {id:?} in the quarantine: see 'flotilla quarantine list'");
            answer(format, &row.with_context(missing)?, one)
        }
        QuarantineCommand::Release { connection, id } => {
            answer(format, &call(connect(&connection)?.release_from_quarantine(&id).await)?, |_| {
                "the file was released".to_owned()
            })
        }
        QuarantineCommand::Remove { connection, id } => {
            answer(format, &call(connect(&connection)?.delete_from_quarantine(&id).await)?, |_| {
                "the file was deleted".to_owned()
            })
        }
    }
}

fn table_of(rows: &[QuarantineView]) -> Table {
    let line = |row: &QuarantineView| {
        let path = if row.is_unavailable { format!("{} (unavailable)", row.path) } else { row.path.clone() };
        [row.id.clone(), format!("{:.0}", row.since), row.account.clone(), path, row.reason.clone()]
    };
    Table::new(["id", "since", "account", "file", "reason"], rows.iter().map(line))
}

fn one(row: &QuarantineView) -> String {
    let QuarantineView { id, account, path, size_bytes, sha256, transfer, reason, since, is_unavailable } = row;
    let lost = if *is_unavailable { "\ncontents  no running node has a copy" } else { "" };

    format!(
        "id        {id}\naccount   {account}\nfile      {path}\nsize      {} ({size_bytes} bytes)\nSHA-256   {sha256}\n\
         transfer  {transfer}\nsince     {since:.0}\nreason    {reason}{lost}",
        bytes(*size_bytes)
    )
}
