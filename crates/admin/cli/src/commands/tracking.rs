//! `flotilla tracking`

use std::cell::Cell;

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::{FeedPage, FeedQuery};
use serde_json::Value;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer};

#[derive(Debug, Subcommand)]
pub(crate) enum TrackingCommand {
    /// Show entries of the feed, oldest first.
    #[command(mut_arg("limit", |limit| limit.default_value("50")))]
    List {
        #[command(flatten)]
        connection: Box<ConnectionArguments>,
        /// Only entries after this position.
        #[arg(long, conflicts_with = "cursor")]
        after: Option<u64>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Print the SQL that creates the tables and views in PostgreSQL.
    Schema,
}

pub(super) async fn run(command: TrackingCommand, format: Format) -> Result<()> {
    let TrackingCommand::List { connection, after, list } = command else {
        return answer(format, &flotilla_tracking::SCHEMA, ToString::to_string);
    };
    let client = connect(&connection)?;
    let positions = Cell::new((0, 0));
    let fetch = async |cursor: Option<u64>, size: usize| {
        let page = call(client.tracking_feed(&FeedQuery { after: cursor.or(after), limit: Some(size) }).await)?;
        positions.set((page.position, page.last_position));
        let has_more = !page.events.is_empty() && page.position < page.last_position;
        anyhow::Ok((page.events, has_more.then_some(page.position)))
    };
    let page = list.collect(table_of, fetch).await?;
    let (position, last_position) = positions.get();
    list.print_page(format, &page, &FeedPage { events: page.items.clone(), position, last_position }, table_of)
}

fn table_of(events: &[Value]) -> Table {
    let line = |event: &Value| {
        let fields = [&event["id"], &event["time"], &event["type"], &event["subject"], &event["data"]["path"]];
        fields.map(|field| field.as_str().unwrap_or("-").to_owned())
    };
    Table::new(["position", "time", "type", "subject", "file"], events.iter().map(line))
}
