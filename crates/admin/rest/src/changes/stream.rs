//! One client's stream of changes, sent as server-sent events.

use std::fmt::Write;
use std::time::Duration;

use flotilla_api::{Change, ChangeKind, NodeStanding, QueueStatus};
use flotilla_replicated_log::View;
use tokio::time::{Instant, sleep_until};

use super::digests::Marks;
use crate::Admin;
use crate::resources::standings;
use crate::server::event_stream::{EventSource, OpenStream};

/// Changes within this interval are combined into one event.
const AT_MOST_EVERY: Duration = Duration::from_millis(250);
/// Node status is not in the replicated log, so it is polled.
const LOOK_EVERY: Duration = Duration::from_secs(1);

pub(crate) struct ChangeSource {
    /// The first event, until it has been sent.
    first: Option<String>,
    marks: Marks,
    index: u64,
    nodes: Vec<NodeStanding>,
    looked_at: Instant,
}

/// The first event of a stream, which tells the client what to read. The same log index means the same state on every node. Changes between
/// two indexes are not kept, so a client that last saw a different index must read everything again.
fn present(nodes: &[NodeStanding], view: &View, seen: Option<u64>) -> String {
    let kinds = if seen == Some(view.index) { vec![ChangeKind::Nodes] } else { ChangeKind::ALL.to_vec() };
    let change = Change { log_index: view.index, kinds, queue: Some(queue(view)), nodes: Some(nodes.to_vec()) };
    format!("retry: 1000\n{}", event("present", &change))
}

fn queue(view: &View) -> QueueStatus {
    view.state.queue_statistics().into()
}

impl ChangeSource {
    /// `seen` is the last log index that the client reports having seen.
    pub(crate) fn new(admin: &Admin, seen: Option<u64>) -> Self {
        let view = admin.view();
        let nodes = standings(admin, &view);
        let first = Some(present(&nodes, &view, seen));
        Self { first, marks: Marks::of(&view.state), index: view.index, nodes, looked_at: Instant::now() }
    }

    /// Waits until the state has advanced, but not for less than [`AT_MOST_EVERY`].
    async fn later(&self, admin: &Admin) {
        admin.parts().log.later_than(self.index).await;
        sleep_until(self.looked_at + AT_MOST_EVERY).await;
    }

    fn compared(&mut self, admin: &Admin, view: &View) -> Option<String> {
        let marks = Marks::of(&view.state);
        let nodes = standings(admin, view);
        let mut kinds = marks.since(&self.marks);
        let moved = nodes != self.nodes;
        if moved {
            kinds.insert(0, ChangeKind::Nodes);
        }
        self.marks = marks;
        self.index = view.index;
        self.nodes.clone_from(&nodes);
        if kinds.is_empty() {
            return None;
        }
        let queue = kinds.contains(&ChangeKind::Queue).then(|| queue(view));
        let change = Change { log_index: view.index, kinds, queue, nodes: moved.then_some(nodes) };
        Some(event("change", &change))
    }
}

impl EventSource for ChangeSource {
    async fn next(&mut self, stream: &OpenStream) -> Option<String> {
        if let Some(first) = self.first.take() {
            return Some(first);
        }
        let mut stopping = stream.admin.stopping();
        loop {
            tokio::select! {
                _ = stopping.wait_for(|is_stopping| *is_stopping) => return None,
                () = sleep_until(self.looked_at + LOOK_EVERY) => {}
                () = self.later(&stream.admin) => {}
            }
            self.looked_at = Instant::now();
            let view = stream.admin.view();
            if stream.must_end(&view.state) {
                return None;
            }
            if let Some(text) = self.compared(&stream.admin, &view).or_else(|| stream.sign_of_life()) {
                return Some(text);
            }
        }
    }
}

fn event(name: &str, change: &Change) -> String {
    let mut text = format!("event: {name}\nid: {}\n", change.log_index);
    // The JSON is a single line, so one `data` field is enough.
    let _ = write!(text, "data: {}\n\n", serde_json::to_string(change).unwrap_or_default());
    text
}
