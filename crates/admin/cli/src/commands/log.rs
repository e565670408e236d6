//! `flotilla log`

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use flotilla_api::{LogLineView, LogSourceView, NodeId, ServerLog, ServerLogQuery};
use flotilla_client::Client;
use jiff::Timestamp;

use super::call;
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::exit::{UNAVAILABLE, code_of};
use crate::output::{Format, answer, print_while_read, printable, remark};
use crate::signals::Signals;

#[derive(Debug, Args)]
pub(crate) struct LogArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// Only the log of the node with this id.
    #[arg(long)]
    pub(crate) node: Option<u64>,
    /// Only lines at this level or higher.
    #[arg(long, value_parser = ["error", "warn", "info", "debug", "trace"])]
    pub(crate) level: Option<String>,
    /// Only at or after this time, such as 2026-12-28, yesterday or 2h.
    #[arg(long, value_name = "TIME", value_parser = units::since)]
    pub(crate) since: Option<Timestamp>,
    /// Only lines that contain this text, ignoring case; `event=17` finds the lines about that event.
    #[arg(long)]
    pub(crate) contains: Option<String>,
    /// Number of lines.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..=1000))]
    pub(crate) limit: u64,
    /// Continue from the cursor that the previous page printed.
    #[arg(long, conflicts_with = "follow")]
    pub(crate) cursor: Option<String>,
    /// Keep printing new lines until Ctrl-C. With --json, print one document per line.
    #[arg(long, short)]
    pub(crate) follow: bool,
}

const ASK_EVERY: Duration = Duration::from_secs(1);
/// The number of lines requested from each node, which is the maximum allowed.
const FOLLOWED_LINES_MAX: usize = 1000;
/// A response is capped at [`FOLLOWED_LINES_MAX`] lines or 1 MiB per node, so one with this many lines may have been truncated.
const MANY_LINES: usize = 100;

pub(super) async fn run(arguments: LogArguments, format: Format) -> Result<()> {
    let LogArguments { connection, node, level, since, contains, limit, cursor, follow } = arguments;
    let (node, limit) = (node.map(NodeId), Some(limit as usize));
    let query = ServerLogQuery { node, level, since, contains, limit, cursor, after: None };
    let client = connect(&connection)?;
    let log = call(client.server_log(&query).await)?;
    if follow {
        return follow_log(&client, query, log, format).await;
    }
    complain(&log.nodes, &mut BTreeMap::new());
    answer(format, &log, text)
}

/// Formats the lines oldest first, the natural order on a terminal.
fn text(log: &ServerLog) -> String {
    let mut lines: Vec<String> = log.items.iter().rev().map(line).collect();
    if let Some(cursor) = &log.next_cursor {
        lines.insert(0, format!("Earlier: --cursor {cursor}\n"));
    }
    lines.join("\n")
}

fn line(line: &LogLineView) -> String {
    let fields: String = line.fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
    let level = line.level.name().to_uppercase();
    format!("{} node {} {level:<5} {}: {}{fields}", line.at, line.node, line.target, line.message)
}

async fn follow_log(client: &Client, mut query: ServerLogQuery, mut log: ServerLog, format: Format) -> Result<()> {
    let mut signals = Signals::new()?;
    let mut missing = BTreeMap::new();
    log.items.reverse();
    loop {
        complain(&log.nodes, &mut missing);
        for item in &log.items {
            let text = match format {
                Format::Json => serde_json::to_string(item)?,
                // An entry that contains line breaks would look like several entries.
                Format::Text => printable(&line(item)).replace('\n', "\\n"),
            };
            if !print_while_read(&format!("{text}\n"))? {
                return Ok(());
            }
        }
        let wait = advance_query(&mut query, &log);
        log = match again(client, &query, wait, &mut signals).await? {
            Some(log) => log,
            None => return Ok(()),
        };
    }
}

/// Advances the query past this response, and returns how long to wait before sending it. Nodes keep lines only for a limited time, so a
/// follower that is behind does not wait.
fn advance_query(query: &mut ServerLogQuery, log: &ServerLog) -> Duration {
    query.after = Some(log.position.clone());
    query.limit = Some(FOLLOWED_LINES_MAX);
    if log.items.len() < MANY_LINES { ASK_EVERY } else { Duration::ZERO }
}

/// Retries until a node responds. Returns `None` if the command should stop.
async fn again(
    client: &Client,
    query: &ServerLogQuery,
    mut wait: Duration,
    signals: &mut Signals,
) -> Result<Option<ServerLog>> {
    let mut has_complained = false;
    loop {
        let asked = async {
            tokio::time::sleep(std::mem::replace(&mut wait, ASK_EVERY)).await;
            call(client.server_log(query).await)
        };
        let answered = tokio::select! {
            () = signals.any() => return Ok(None),
            answered = asked => answered,
        };
        match answered {
            Ok(log) => return Ok(Some(log)),
            Err(error) if code_of(&error) == UNAVAILABLE => {
                if !std::mem::replace(&mut has_complained, true) {
                    remark(&format!("{error:#}"));
                }
            }
            Err(error) => return Err(error),
        }
    }
}

/// Reports once when a node's log becomes unavailable, and once when it is back.
fn complain(nodes: &[LogSourceView], missing: &mut BTreeMap<NodeId, bool>) {
    for source in nodes {
        let was_missing = missing.insert(source.node, source.failure.is_some()).unwrap_or(false);
        match &source.failure {
            Some(reason) if !was_missing => remark(&format!("the log of node {} is missing: {reason}", source.node)),
            None if was_missing => remark(&format!("the log of node {} is available again", source.node)),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::LogLevel;
    use jiff::Timestamp;

    use super::*;

    fn answer_of(count: usize) -> ServerLog {
        let line = LogLineView {
            node: NodeId(1),
            at: Timestamp::UNIX_EPOCH,
            level: LogLevel::Info,
            target: "flotilla".to_owned(),
            message: "a line".to_owned(),
            fields: BTreeMap::new(),
        };
        ServerLog { items: vec![line; count], next_cursor: None, position: format!("1-{count}"), nodes: Vec::new() }
    }

    #[test]
    fn a_lagging_follower_catches_up() {
        let mut query = ServerLogQuery { limit: Some(1), ..ServerLogQuery::default() };
        for (count, waits) in [(1, true), (FOLLOWED_LINES_MAX, false), (250, false), (0, true)] {
            assert_eq!(advance_query(&mut query, &answer_of(count)) > Duration::ZERO, waits, "{count}");
            assert_eq!((query.limit, query.after.clone()), (Some(1000), Some(format!("1-{count}"))));
        }
    }
}
