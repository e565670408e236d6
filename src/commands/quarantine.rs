//! `flotilla quarantine`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::QuarantineView;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, table};

#[derive(Debug, Subcommand)]
pub(crate) enum QuarantineCommand {
    /// Show the files, newest first.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Return a file to its folder even though the scanner refused it. Its route continues.
    Release {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
    /// Delete a file, and discard its event.
    Delete {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
}

pub(super) async fn run(command: QuarantineCommand, format: Format) -> Result<()> {
    match command {
        QuarantineCommand::List { connection } => {
            let line = |row: &QuarantineView| {
                [row.id.clone(), format!("{:.0}", row.since), row.account.clone(), row.path.clone(), row.reason.clone()]
            };
            let rows = call(connect(&connection)?.quarantine().await)?;
            answer(format, &rows, |rows| table(["id", "since", "account", "file", "reason"], rows.iter().map(line)))
        }
        QuarantineCommand::Release { connection, id } => {
            answer(format, &call(connect(&connection)?.release_from_quarantine(&id).await)?, |_| {
                "the file was released".to_owned()
            })
        }
        QuarantineCommand::Delete { connection, id } => {
            answer(format, &call(connect(&connection)?.delete_from_quarantine(&id).await)?, |_| {
                "the file was deleted".to_owned()
            })
        }
    }
}
