//! The events that a node can claim from the queue now. This is the only place where the pool queries events that it does not hold.

use flotilla_model::{REST_MS, State, queue};

use super::core::PoolConfig;
use crate::ports::Now;

/// Ready events as one node sees them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ClaimableEvents {
    /// Events that this node may claim immediately, because they arrived through it or through a node that claims none.
    pub(crate) own: u32,
    /// Events that are reserved for other nodes for a while.
    pub(crate) others: u32,
    /// Whether some of the other nodes' events have waited long enough to be claimed now.
    pub(crate) may_steal: bool,
    /// How long the oldest event has waited.
    pub(crate) oldest_ms: u64,
    /// The estimated time until the oldest event may be stolen.
    pub(crate) ripe_in_ms: u64,
}

impl ClaimableEvents {
    pub(crate) fn read(state: &State, config: &PoolConfig, now: Now) -> Self {
        let ready = state.queue.ready_count() as u32;
        if ready == 0 {
            return Self { own: 0, others: 0, may_steal: false, oldest_ms: 0, ripe_in_ms: 0 };
        }
        let own = queue::ready_for(state, config.node) as u32;
        // Use the time that the log will have when the claim is applied. A wrong clock does not advance it.
        let is_wrong = now.unix_ms > state.clock_ms().saturating_add(REST_MS);
        let clock_ms = if is_wrong { state.clock_ms() } else { now.unix_ms.max(state.clock_ms()) };
        let others = ready - own;
        let may_steal = others > 0 && queue::may_steal(state, config.node, config.steal_after_ms, clock_ms);
        let oldest_ms = queue::oldest_ready_age_ms(state);
        let ripe_in_ms = match config.steal_after_ms.saturating_sub(oldest_ms) {
            // This node may not claim the oldest event yet; check again later.
            0 => config.steal_after_ms,
            left_ms => left_ms,
        };
        Self { own, others, may_steal, oldest_ms, ripe_in_ms }
    }

    /// The number of events that this node may claim now.
    pub(crate) fn open(&self) -> u32 {
        self.own + if self.may_steal { self.others } else { 0 }
    }
}
