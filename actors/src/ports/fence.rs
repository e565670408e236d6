//! Self-fencing: a node that hears no majority stops working on events before another node may take them over.
//!
//! The log fences results: what a lost process reports counts for nothing. Outside effects need more. Two nodes must not call the same
//! receiver for one event at the same time, nor run the next event of an ordering key while the one before still runs somewhere. So there
//! are two times, both by monotonic clocks, and the first is shorter:
//!
//! - A node may begin steps until [`closes_after_ms`] after it last *asked* something that a primary with its majority answered. Then no
//!   step begins, and running ones that may be repeated are interrupted. Steps that must not be repeated go on: while nobody knows
//!   their outcome, nobody takes their event over.
//! - A primary takes the work of a silent node away [`taken_after_ms`] after it can have heard the node last, and after it became the
//!   primary, since the one before it may have answered the node until then. See `failover`.
//!
//! Asked counts, not answered: the answer may have been on its way for long. A process that was frozen finds the fence closed when it wakes,
//! as its clock went on. Evidence that a process is gone needs no waiting: then nobody is left who could go on.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Notify;

use super::clock::Clock;

/// How much longer than `Cluster.connectionTimeout` a node works without a majority. An election after a silent death of the primary fits into it.
const CLOSES_LATER_MS: u64 = 500;
/// For a thread that was not scheduled in time, and clocks of different speed.
const MARGIN_MS: u64 = 250;

/// How long a node works on after its last contact with a majority.
pub fn closes_after_ms(connection_timeout_ms: u64) -> u64 {
    connection_timeout_ms + CLOSES_LATER_MS
}

/// How long the work of a node is left to it after the last moment in which it can have had contact.
pub(crate) fn taken_after_ms(connection_timeout_ms: u64) -> u64 {
    closes_after_ms(connection_timeout_ms) + MARGIN_MS
}

/// Steps may begin until it closes. Shared by the pool, which sets the time, and all runs.
#[derive(Clone)]
pub struct Fence {
    clock: Arc<dyn Clock>,
    inside: Arc<Inside>,
}

#[derive(Default)]
struct Inside {
    closes_ms: AtomicU64,
    opens: Notify,
}

impl std::fmt::Debug for Fence {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Fence({})", if self.is_closed() { "closed" } else { "open" })
    }
}

impl Fence {
    /// Closed until a majority was heard.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, inside: Arc::default() }
    }

    /// Whether nothing may begin.
    pub fn is_closed(&self) -> bool {
        self.left().is_zero()
    }

    /// How long it stays open if nothing more is heard.
    pub fn left(&self) -> Duration {
        let closes_ms = self.inside.closes_ms.load(Ordering::Relaxed);
        Duration::from_millis(closes_ms.saturating_sub(self.clock.monotonic_ms()))
    }

    /// Waits until something may begin.
    pub async fn opened(&self) {
        while self.is_closed() {
            let mut opens = std::pin::pin!(self.inside.opens.notified());
            // Before the second look, so that it does not open unseen in between.
            opens.as_mut().enable();
            if self.is_closed() {
                opens.await;
            }
        }
    }

    /// By the monotonic clock.
    pub fn close_at(&self, monotonic_ms: u64) {
        let was_closed = self.is_closed();
        self.inside.closes_ms.store(monotonic_ms, Ordering::Relaxed);
        if was_closed {
            self.inside.opens.notify_waiters();
        }
    }
}

/// Other nodes may be working on the event: the step must not start, and the event must return to the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("other nodes may work on the event")]
pub struct Fenced;
