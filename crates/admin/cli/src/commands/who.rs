//! `flotilla who`

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use clap::Args;
use flotilla_api::{ConnectionQuery, ConnectionView};
use flotilla_client::Client;

use super::call;
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, or_dash, remark};

#[derive(Debug, Args)]
pub(crate) struct WhoArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// Show only the connections of this account.
    #[arg(long)]
    account: Option<String>,
    #[command(flatten)]
    watch: WatchArguments,
    #[command(flatten)]
    list: ListArguments,
}

pub(super) async fn run(arguments: WhoArguments, format: Format) -> Result<()> {
    let WhoArguments { connection, account, watch, list } = arguments;
    let client = connect(&connection)?;
    let is_complete = AtomicBool::new(true);
    let ask = async || {
        let (rows, silent) = all_pages(&client, account.clone()).await?;
        is_complete.store(silent.is_empty(), Ordering::Relaxed);
        anyhow::Ok(rows)
    };
    list.watch(&watch, format, &client, ask, table_of).await?;
    let is_complete = is_complete.load(Ordering::Relaxed);
    ensure!(is_complete || watch.watch.is_some(), "the list is incomplete; check the nodes with `flotilla status`");
    Ok(())
}

/// The rows, and the names of the nodes that did not answer.
async fn all_pages(client: &Client, account: Option<String>) -> Result<(Vec<ConnectionView>, BTreeSet<String>)> {
    let mut query = ConnectionQuery { account, ..ConnectionQuery::default() };
    let mut rows = Vec::new();
    let mut silent_nodes = BTreeSet::new();
    loop {
        let page = call(client.connections(&query).await)?;
        rows.extend(page.items);
        silent_nodes.extend(page.silent_nodes);
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            break;
        }
    }
    for name in &silent_nodes {
        remark(&format!("{name} did not answer, so its connections are missing"));
    }
    Ok((rows, silent_nodes))
}

fn table_of(rows: &[ConnectionView]) -> Table {
    let line = |row: &ConnectionView| {
        let way = if row.is_through_edge == Some(true) { " through an Edge" } else { "" };
        [
            row.account.clone(),
            row.id.clone(),
            row.login.clone(),
            row.protocol.clone(),
            format!("{}{way}", row.remote),
            or_dash(row.node),
            row.logged_in_at.to_string(),
        ]
    };
    Table::new(["account", "session", "login", "protocol", "from", "node", "since"], rows.iter().map(line))
}
