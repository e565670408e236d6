//! `flotilla session`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::SessionView;

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum SessionCommand {
    /// Show the sessions of administrators, newest first.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// End a session on all nodes.
    #[command(visible_alias = "remove")]
    End {
        #[command(flatten)]
        connection: ConnectionArguments,
        id: String,
    },
}

pub(super) async fn run(command: SessionCommand, format: Format) -> Result<()> {
    match command {
        SessionCommand::List { connection, watch, list } => {
            let client = connect(&connection)?;
            list.watch(&watch, format, &client, async || call(client.sessions().await), table_of).await
        }
        SessionCommand::End { connection, id } => {
            let done = call(connect(&connection)?.end_session(&id).await)?;
            answer(format, &done, |_| format!("session {id} ended"))
        }
    }
}

fn table_of(rows: &[SessionView]) -> Table {
    let line = |row: &SessionView| {
        [
            row.id.clone(),
            row.administrator.clone(),
            row.created_at.to_string(),
            row.expires_at.to_string(),
            row.remote.clone(),
            row.user_agent.clone(),
        ]
    };
    Table::new(["session", "administrator", "since", "until", "from", "with"], rows.iter().map(line))
}
