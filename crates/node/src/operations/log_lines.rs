//! The last lines of this node's log.

use flotilla_api::LogLevel;
use flotilla_api::nodes::{LogLines, LogRequest, NodeAnswer, NodeLogLine};
use flotilla_telemetry::{LogLine, LogSpan};
use tracing::Level;

use super::Operations;

impl Operations {
    pub(super) fn log_lines(&self, request: &LogRequest) -> NodeAnswer {
        let span = match (request.after_us, request.before_us) {
            (Some(after_us), _) => LogSpan::After(after_us),
            (None, before_us) => LogSpan::Before(before_us.unwrap_or(u64::MAX)),
        };
        let wanted = |line: &LogLine| request.wants(level(line.level), line.at_us, || line.text());
        let found = self.recent_lines.select(span, request.limit, wanted);
        NodeAnswer::LogLines(LogLines {
            lines: found.lines.into_iter().map(node_log_line).collect(),
            has_more: found.has_more,
            kept: found.kept,
            lost: found.lost,
            oldest_us: found.oldest_us,
            newest_us: found.newest_us,
        })
    }
}

fn node_log_line(line: LogLine) -> NodeLogLine {
    NodeLogLine {
        at_us: line.at_us,
        level: level(line.level),
        message: line.message().to_owned(),
        fields: line.fields().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        target: line.target.into_owned(),
    }
}

fn level(level: Level) -> LogLevel {
    match level {
        Level::ERROR => LogLevel::Error,
        Level::WARN => LogLevel::Warn,
        Level::INFO => LogLevel::Info,
        Level::DEBUG => LogLevel::Debug,
        Level::TRACE => LogLevel::Trace,
    }
}
