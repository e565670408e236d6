//! `flotilla primary`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{PrimaryView, PromotionView};

use super::call;
use super::member::member_if_named;
use crate::cli::{ConnectionArguments, NodeName, WatchArguments};
use crate::connection::connect;
use crate::output::{Format, answer, or_dash, table};
use crate::watch;

#[derive(Debug, Subcommand)]
pub(crate) enum PrimaryCommand {
    /// Show the primary, and the nodes that can become primary.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
    },
    /// Hand over the primary role without failing any request. The target is the given node, or the first node in the promotion order that has
    /// caught up.
    #[command(alias = "handover")]
    HandOver {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The next primary's id or host name.
        node: Option<NodeName>,
    },
}

pub(super) async fn run(command: PrimaryCommand, format: Format) -> Result<()> {
    match command {
        PrimaryCommand::Show { connection, watch } => {
            let client = connect(&connection)?;
            watch::show(&watch, format, &client, async || call(client.primary().await), shown).await
        }
        PrimaryCommand::HandOver { connection, node } => {
            let client = connect(&connection)?;
            let node = member_if_named(&client, node.as_ref()).await?;
            let done = call(client.hand_over(node).await)?;
            answer(format, &done, |done| {
                format!("node {} is now the primary instead of node {} ({} ms)", done.to, done.from, done.took_ms)
            })
        }
    }
}

fn shown(view: &PrimaryView) -> String {
    let line = |row: &PromotionView| {
        let able = if row.is_able { "yes".to_owned() } else { or_dash(row.reason.as_ref()) };
        [row.node.to_string(), row.name.clone(), able]
    };
    let leads = match (&view.node, &view.name) {
        (Some(node), Some(name)) => format!("node {node} ({name}) is the primary in term {}", view.term),
        _ => format!("there is no primary in term {}", view.term),
    };
    let table = table(["node", "name", "could lead"], view.order.iter().map(line));
    format!("{leads}; fail-back is {}\n{table}", view.failback)
}
