//! One client's stream of changes, sent as server-sent events.

use std::convert::Infallible;
use std::fmt::Write;
use std::time::Duration;

use actix_web::web::Bytes;
use flotilla_api::{Change, ChangeKind, NodeStanding, QueueStatus};
use flotilla_replicated_log::View;
use futures::Stream;
use futures::stream::unfold;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

use super::digests::Marks;
use crate::Admin;
use crate::resources::standings;
use crate::server::{Caller, now_ms};

/// The maximum number of streams per node. Further clients are told to retry later or to use another node.
pub(crate) const STREAMS_MAX: usize = 32;
/// Changes within this interval are combined into one event.
const AT_MOST_EVERY: Duration = Duration::from_millis(250);
/// Node status is not in the replicated log, so it is polled.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The interval of keep-alive lines, which let each side detect that the other has disconnected.
const SIGN_OF_LIFE_EVERY: Duration = Duration::from_secs(15);
/// The maximum duration of a stream. The client then reconnects automatically and authenticates again.
const LIFE: Duration = Duration::from_secs(300);

struct ChangeStream {
    admin: Admin,
    caller: Caller,
    marks: Marks,
    index: u64,
    nodes: Vec<NodeStanding>,
    ends_at: Instant,
    looked_at: Instant,
    sent_at: Instant,
    _place: OwnedSemaphorePermit,
}

/// Streams events to a client. `seen` is the last log index that the client reports having seen.
///
/// The stream ends when the server stops, when the caller loses read access, or after [`LIFE`].
pub(crate) fn stream(
    admin: Admin,
    caller: Caller,
    seen: Option<u64>,
    place: OwnedSemaphorePermit,
) -> impl Stream<Item = Result<Bytes, Infallible>> {
    let view = admin.view();
    let now = Instant::now();
    let watched = ChangeStream {
        marks: Marks::of(&view.state),
        index: view.index,
        nodes: standings(&admin, &view),
        ends_at: now + LIFE,
        looked_at: now,
        sent_at: now,
        admin,
        caller,
        _place: place,
    };
    let first = present(&watched, &view, seen);
    unfold((watched, Some(first)), |(mut watched, first)| async move {
        let text = match first {
            Some(text) => text,
            None => next(&mut watched).await?,
        };
        watched.sent_at = Instant::now();
        Some((Ok(Bytes::from(text)), (watched, None)))
    })
}

/// The first event of a stream, which tells the client what to read. The same log index means the same state on every node. Changes between
/// two indexes are not kept, so a client that last saw a different index must read everything again.
fn present(watched: &ChangeStream, view: &View, seen: Option<u64>) -> String {
    let kinds = if seen == Some(view.index) { vec![ChangeKind::Nodes] } else { ChangeKind::ALL.to_vec() };
    let change = Change { log_index: view.index, kinds, queue: Some(queue(view)), nodes: Some(watched.nodes.clone()) };
    format!("retry: 1000\n{}", event("present", &change))
}

fn queue(view: &View) -> QueueStatus {
    view.state.queue_statistics().into()
}

/// Waits for the next change. Returns `None` when the stream must end.
async fn next(watched: &mut ChangeStream) -> Option<String> {
    let mut stopping = watched.admin.stopping();
    loop {
        let earliest = watched.looked_at + AT_MOST_EVERY;
        tokio::select! {
            _ = stopping.wait_for(|is_stopping| *is_stopping) => return None,
            () = sleep_until(watched.looked_at + LOOK_EVERY) => {}
            () = later(watched, earliest) => {}
        }
        watched.looked_at = Instant::now();
        let view = watched.admin.view();
        if Instant::now() >= watched.ends_at || !watched.caller.is_in_force(&view.state, now_ms()) {
            return None;
        }
        if let Some(text) = compared(watched, &view) {
            return Some(text);
        }
        if watched.sent_at.elapsed() >= SIGN_OF_LIFE_EVERY {
            return Some(":\n\n".to_owned());
        }
    }
}

/// Waits until the state has advanced and `earliest` has passed.
async fn later(watched: &ChangeStream, earliest: Instant) {
    watched.admin.parts().log.later_than(watched.index).await;
    sleep_until(earliest).await;
}

fn compared(watched: &mut ChangeStream, view: &View) -> Option<String> {
    let (marks, nodes) = (Marks::of(&view.state), standings(&watched.admin, view));
    let mut kinds = marks.since(&watched.marks);
    let moved = nodes != watched.nodes;
    if moved {
        kinds.insert(0, ChangeKind::Nodes);
    }
    (watched.marks, watched.index) = (marks, view.index);
    watched.nodes.clone_from(&nodes);
    if kinds.is_empty() {
        return None;
    }
    let queue = kinds.contains(&ChangeKind::Queue).then(|| queue(view));
    let change = Change { log_index: view.index, kinds, queue, nodes: moved.then_some(nodes) };
    Some(event("change", &change))
}

fn event(name: &str, change: &Change) -> String {
    let mut text = format!("event: {name}\nid: {}\n", change.log_index);
    // The JSON is a single line, so one `data` field is enough.
    let _ = write!(text, "data: {}\n\n", serde_json::to_string(change).unwrap_or_default());
    text
}
