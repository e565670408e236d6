//! `flotilla account session`, `flotilla account upload`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{PartnerSessionView, UploadView};

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, bytes, or_dash, table};

#[derive(Debug, Subcommand)]
pub(crate) enum AccountSessionCommand {
    /// Show the browser sessions of an account.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// End a session on all nodes.
    End {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The id, as shown by `list`.
        id: String,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum AccountUploadCommand {
    /// Show an account's resumable uploads.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
    },
    /// Cancel an upload and delete the data received so far.
    Cancel {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The id, as shown by `list`.
        id: String,
    },
}

pub(super) async fn sessions(command: AccountSessionCommand, format: Format) -> Result<()> {
    match command {
        AccountSessionCommand::List { connection, name } => {
            let rows = call(connect(&connection)?.account_sessions(&name).await)?;
            answer(format, &rows, |rows| list_sessions(rows))
        }
        AccountSessionCommand::End { connection, name, id } => {
            let done = call(connect(&connection)?.end_account_session(&name, &id).await)?;
            answer(format, &done, |_| format!("session {id} of {name} ended"))
        }
    }
}

pub(super) async fn uploads(command: AccountUploadCommand, format: Format) -> Result<()> {
    match command {
        AccountUploadCommand::List { connection, name } => {
            let rows = call(connect(&connection)?.account_uploads(&name).await)?;
            answer(format, &rows, |rows| list_uploads(rows))
        }
        AccountUploadCommand::Cancel { connection, name, id } => {
            let done = call(connect(&connection)?.cancel_account_upload(&name, &id).await)?;
            answer(format, &done, |_| format!("upload {id} of {name} cancelled"))
        }
    }
}

fn list_sessions(rows: &[PartnerSessionView]) -> String {
    let line = |row: &PartnerSessionView| {
        [
            row.id.clone(),
            row.created_at.to_string(),
            row.expires_at.to_string(),
            row.remote.clone(),
            row.user_agent.clone(),
        ]
    };
    table(["session", "since", "until", "from", "browser"], rows.iter().map(line))
}

fn list_uploads(rows: &[UploadView]) -> String {
    let line = |row: &UploadView| {
        [
            row.id.clone(),
            row.path.clone(),
            format!("{} of {}", bytes(row.received_bytes), bytes(row.size_bytes)),
            row.created_at.to_string(),
            row.expires_at.to_string(),
            or_dash(row.transfer),
        ]
    };
    table(["upload", "file", "received", "since", "until", "transfer"], rows.iter().map(line))
}
