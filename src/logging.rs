//! Structured logging to standard error. The most recent lines are also kept in memory, so they can be fetched through any node.

use std::io::IsTerminal;

use anyhow::{Context, Result};
use flotilla_config::LogFormat;
use flotilla_node::ProcessLog;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, fmt};

use crate::journal::{self, Prioritised};

/// Silences libraries that log every step; our own code logs what matters. openraft's API logs each call during a clean shutdown as an
/// error. A user's filter that names these libraries takes precedence.
const QUIET: &str = "openraft=error,openraft::raft::raft_inner=off,actix_server=warn,russh=error";

/// Sends logs of `level` (a level, or a filter such as `info,flotilla_mesh=debug`) to standard error, and returns the in-memory log.
pub(crate) fn start(format: LogFormat, level: &str) -> Result<ProcessLog> {
    let filter = format!("{QUIET},{level}");
    let filter = EnvFilter::try_new(filter).with_context(|| format!("log.level {level:?} is not a log filter"))?;
    let log = ProcessLog::default();
    let is_for_journal = journal::reads_standard_error();
    let written = fmt::layer().with_writer(log.output.clone());
    let written = match format {
        LogFormat::Json => {
            written.json().flatten_event(true).map_event_format(|format| Prioritised { format, is_for_journal }).boxed()
        }
        LogFormat::Text => written
            .with_ansi(std::io::stderr().is_terminal())
            .map_event_format(|format| Prioritised { format, is_for_journal })
            .boxed(),
    };
    tracing_subscriber::registry().with(filter).with(written).with(log.recent_lines.layer()).init();
    Ok(log)
}
