//! `flotilla tracking`

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::FeedQuery;
use serde_json::Value;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, table};

#[derive(Debug, Subcommand)]
pub(crate) enum TrackingCommand {
    /// Show entries of the feed, oldest first.
    List {
        #[command(flatten)]
        connection: Box<ConnectionArguments>,
        /// Only entries after this position.
        #[arg(long)]
        after: Option<u64>,
        /// Number of entries, at most 1000. [default: 50]
        #[arg(long)]
        limit: Option<usize>,
    },
    /// Print the SQL that creates the tables and views in PostgreSQL.
    Schema,
}

pub(super) async fn run(command: TrackingCommand, format: Format) -> Result<()> {
    let TrackingCommand::List { connection, after, limit } = command else {
        return answer(format, &flotilla_tracking::SCHEMA, ToString::to_string);
    };
    let line = |event: &Value| {
        let fields = [&event["id"], &event["time"], &event["type"], &event["subject"], &event["data"]["path"]];
        fields.map(|field| field.as_str().unwrap_or("-").to_owned())
    };
    let page = call(connect(&connection)?.tracking_feed(&FeedQuery { after, limit }).await)?;
    answer(format, &page, |page| table(["position", "time", "type", "subject", "file"], page.events.iter().map(line)))
}
