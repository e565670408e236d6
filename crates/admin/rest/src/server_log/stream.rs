//! Streams the log as server-sent events.

use std::fmt::Write;
use std::time::Duration;

use flotilla_api::{LogSourceView, ServerLog};
use flotilla_clock::machine_ms;
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::{LineFilter, Position, since};
use crate::Admin;
use crate::server::event_stream::{EventSource, OpenStream};

/// Nodes send no notifications for new log lines, so they are polled.
const ASK_EVERY: Duration = Duration::from_secs(1);

pub(crate) struct LogSource {
    wanted: LineFilter,
    position: Position,
    /// For each node, whether it failed to respond to the last poll. The client is notified when this changes.
    missing: Option<Vec<bool>>,
    asked_at: Instant,
}

impl LogSource {
    /// The lines logged from now on, or after `position`.
    pub(crate) fn new(admin: &Admin, wanted: LineFilter, position: Option<Position>) -> Self {
        let position = position.unwrap_or_else(|| {
            let nodes = wanted.nodes(admin).into_iter().map(|(node, _)| node);
            Position::at(machine_ms().saturating_mul(1000), nodes)
        });
        Self { wanted, position, missing: None, asked_at: Instant::now() }
    }
}

impl EventSource for LogSource {
    async fn next(&mut self, stream: &OpenStream) -> Option<String> {
        let mut stopping = stream.admin.stopping();
        loop {
            // The first poll runs immediately, to tell the client which nodes respond.
            if self.missing.is_some() {
                tokio::select! {
                    _ = stopping.wait_for(|is_stopping| *is_stopping) => return None,
                    () = sleep_until(self.asked_at + ASK_EVERY) => {}
                }
            }
            self.asked_at = Instant::now();
            if stream.must_end(&stream.admin.view().state) {
                return None;
            }
            let (log, position) = since(&stream.admin, &self.wanted, self.position.clone()).await;
            self.position = position;
            let text = Some(format_events(&log, &mut self.missing)).filter(|text| !text.is_empty());
            if let Some(text) = text.or_else(|| stream.sign_of_life()) {
                return Some(text);
            }
        }
    }
}

/// Formats one event per line, plus one whenever a node stops or resumes responding.
fn format_events(log: &ServerLog, missing: &mut Option<Vec<bool>>) -> String {
    let mut text = String::new();
    let now: Vec<bool> = log.nodes.iter().map(|node| node.failure.is_some()).collect();
    if missing.as_ref() != Some(&now) {
        event::<[LogSourceView]>(&mut text, "nodes", &log.position, log.items.is_empty(), &log.nodes);
        *missing = Some(now);
    }
    // Only the last line carries the id, so a client that reconnects resumes either after all of these lines or before all of them.
    for (index, line) in log.items.iter().enumerate() {
        event(&mut text, "line", &log.position, index + 1 == log.items.len(), line);
    }
    text
}

fn event<T: Serialize + ?Sized>(text: &mut String, name: &str, id: &str, has_id: bool, data: &T) {
    let _ = writeln!(text, "event: {name}");
    if has_id {
        let _ = writeln!(text, "id: {id}");
    }
    // The JSON is a single line, so one `data` field is enough.
    let _ = write!(text, "data: {}\n\n", serde_json::to_string(data).unwrap_or_default());
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;
    use flotilla_api::{LogLevel, LogLineView, from_us};

    fn log(messages: &[&str], failure: Option<&str>) -> ServerLog {
        let line = |message: &&str| LogLineView {
            node: NodeId(1),
            at: from_us(17),
            level: LogLevel::Warn,
            target: "t".to_owned(),
            message: (*message).to_owned(),
            fields: Default::default(),
        };
        let failure = failure.map(str::to_owned);
        let source =
            LogSourceView { node: NodeId(1), name: "a".to_owned(), kept: None, lost: None, oldest_at: None, failure };
        let items = messages.iter().map(line).collect();
        ServerLog { items, next_cursor: None, position: "1-17".to_owned(), nodes: vec![source] }
    }

    #[test]
    fn nodes_are_reported_when_they_disappear_and_return() {
        let mut missing = None;
        let first = format_events(&log(&[], None), &mut missing);
        assert!(first.starts_with("event: nodes\nid: 1-17\ndata: [{"), "{first}");
        assert_eq!(format_events(&log(&[], None), &mut missing), "");
        assert!(format_events(&log(&[], Some("it is down")), &mut missing).contains("it is down"));
        let again = format_events(&log(&["a\nb", "c"], None), &mut missing);
        let names: Vec<_> = again.lines().filter(|line| line.starts_with("event: ")).collect();
        assert_eq!(names, ["event: nodes", "event: line", "event: line"]);
        assert_eq!(again.matches("id: 1-17").count(), 1, "{again}");
        assert!(again.contains(r"a\nb") && again.ends_with("\n\n"), "{again}");
    }
}
