//! Self-fencing: a node that cannot reach a majority stops working on events before another node may take them over.
//!
//! The log fences results: reports from a lost process are ignored. External effects need more protection. Two nodes must not call the same
//! receiver for one event at the same time, and must not run the next event of an ordering key while the previous one is still running
//! somewhere. There are therefore two timeouts, both on monotonic clocks, and the first is shorter:
//!
//! - A node may start steps until [`closes_after_ms`] after it *sent* the last request that a primary with a majority answered. After that
//!   no step starts or continues (`Progress::guard`). Running steps that may be repeated are interrupted. The others wait, and continue
//!   if the fence opens again and the node still has their lease.
//! - A primary takes the work of a silent node away [`taken_after_ms`] after their last possible contact. The timeout runs from its own
//!   promotion at the earliest, since the previous primary may have answered the node until then. With zones, it runs from the recorded
//!   contacts instead. See `failover`.
//!
//! The timeout runs from the request, because the response may have been badly delayed. A frozen process finds the fence closed when
//! it resumes, since its clock kept running. If there is evidence that a process is gone, no wait is needed, because it cannot continue.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_model::State;
use tokio::sync::Notify;

use super::clock::Clock;

/// A node without a majority keeps working for `Cluster.connectionTimeout` plus this much, which allows for an election after the primary
/// dies silently.
const CLOSES_LATER_MS: u64 = 500;
/// A margin for scheduling delays and clock drift.
const MARGIN_MS: u64 = 250;
/// A day outlasts any stall, and still fits every timer.
const ALONE_MS: u64 = 86_400_000;

/// How long a node keeps working after its last contact with a majority.
pub fn closes_after_ms(connection_timeout_ms: u64) -> u64 {
    connection_timeout_ms + CLOSES_LATER_MS
}

/// How long a contact keeps the fence open: `usual_ms`, unless no other node could take the work over. A second node cannot join
/// without this node's log.
pub fn fence_open_ms(state: &State, usual_ms: u64) -> u64 {
    let is_alone = state.members.len() == 1 + state.members.reserves().count();
    if is_alone && !state.members.is_handed_over() { ALONE_MS } else { usual_ms }
}

/// How long a node keeps its leases after its last possible contact.
pub(crate) fn taken_after_ms(connection_timeout_ms: u64) -> u64 {
    closes_after_ms(connection_timeout_ms) + MARGIN_MS
}

/// A gate that stops steps once it closes. All runs share it with the pool, which sets the closing time.
#[derive(Clone)]
pub struct Fence {
    clock: Arc<dyn Clock>,
    inside: Arc<Inner>,
}

#[derive(Default)]
struct Inner {
    closes_ms: AtomicU64,
    /// The length of all closures that have ended.
    closed_ms: AtomicU64,
    opens: Notify,
}

impl std::fmt::Debug for Fence {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Fence({})", if self.is_closed() { "closed" } else { "open" })
    }
}

impl Fence {
    /// Creates a fence that is closed until the first contact with a majority.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, inside: Arc::default() }
    }

    /// Whether steps are barred from running.
    pub fn is_closed(&self) -> bool {
        self.left().is_zero()
    }

    /// How long the fence stays open without further contact.
    pub fn left(&self) -> Duration {
        let closes_ms = self.inside.closes_ms.load(Ordering::Acquire);
        Duration::from_millis(closes_ms.saturating_sub(self.clock.monotonic_ms()))
    }

    /// How long the fence has been closed in total. Steps do not run in that time, so it does not count towards their timeouts.
    pub fn time_closed(&self) -> Duration {
        let current_ms = self.clock.monotonic_ms().saturating_sub(self.inside.closes_ms.load(Ordering::Acquire));
        Duration::from_millis(current_ms + self.inside.closed_ms.load(Ordering::Acquire))
    }

    /// Waits until the fence is open.
    pub async fn opened(&self) {
        while self.is_closed() {
            let mut opens = std::pin::pin!(self.inside.opens.notified());
            // Subscribe before the second check, so that an opening in between is not missed.
            opens.as_mut().enable();
            if self.is_closed() {
                opens.await;
            }
        }
    }

    /// Sets the closing time, on the monotonic clock. Stop the runs that have lost their lease first.
    pub fn close_at(&self, monotonic_ms: u64) {
        let inside = &self.inside;
        let now_ms = self.clock.monotonic_ms();
        if let Some(closed_ms) = now_ms.checked_sub(inside.closes_ms.load(Ordering::Acquire)) {
            inside.closed_ms.fetch_add(closed_ms, Ordering::AcqRel);
        }
        // A closure begins now at the earliest, so that no time is counted twice.
        inside.closes_ms.store(monotonic_ms.max(now_ms), Ordering::Release);
        inside.opens.notify_waiters();
    }
}

/// Other nodes may be working on the event: the step must not start, and the event must return to the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("other nodes may be working on the event")]
pub struct Fenced;
