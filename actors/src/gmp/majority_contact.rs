//! Tracks when a majority last confirmed this process's session. Pure. [`crate::ports::Fence`] explains how this time is used.

use super::core::{PoolConfig, PoolCore};
use crate::ports::{Now, View, fence_open_ms};

/// The interval between probes of the majority while there is work but no other write to the log.
const ASK_EVERY_MS: u64 = 250;
/// The minimum time between two probes. A failed log rejects each probe immediately.
const ASK_AGAIN_MS: u64 = 20;

/// The last contact with a majority, in monotonic time.
#[derive(Debug, Default)]
pub(crate) struct MajorityContact {
    /// The index and proposal time of a committed entry that the view has not reached yet.
    entry: Option<(u64, u64)>,
    asked_ms: Option<u64>,
    is_asking: bool,
    ask_not_before_ms: u64,
}

impl MajorityContact {
    /// Records that a majority has committed the entry proposed at `asked_ms`.
    pub(crate) fn on_entry(&mut self, index: u64, asked_ms: u64) {
        // Keep the older entry: under load the view would never catch up with the newest.
        self.entry.get_or_insert((index, asked_ms));
    }

    /// Handles a restart of the shell, which loses all pending responses.
    pub(crate) fn on_restart(&mut self) {
        self.entry = None;
        self.is_asking = false;
    }

    fn is_due(&self, now: Now) -> bool {
        self.asked_ms.is_none_or(|asked_ms| now.monotonic_ms >= asked_ms + ASK_EVERY_MS)
    }

    /// Whether to send a probe now. The response goes to [`MajorityContact::on_answer`].
    pub(crate) fn begins_to_ask(&mut self, now: Now) -> bool {
        let asks = self.is_due(now) && !self.is_asking && now.monotonic_ms >= self.ask_not_before_ms;
        if asks {
            self.is_asking = true;
            self.ask_not_before_ms = now.monotonic_ms + ASK_AGAIN_MS;
        }
        asks
    }

    /// Handles the response to a probe. `view` contains everything committed at `asked_ms`, and is `None` if there was no response.
    pub(crate) fn on_answer(&mut self, view: Option<&View>, config: &PoolConfig, asked_ms: u64) {
        self.is_asking = false;
        if let Some(view) = view {
            self.note(view, config, asked_ms);
        }
    }

    /// Handles a newer view.
    pub(crate) fn follow(&mut self, view: &View, config: &PoolConfig) {
        if let Some((_, asked_ms)) = self.entry.take_if(|(index, _)| *index <= view.index) {
            self.note(view, config, asked_ms);
        }
    }

    fn note(&mut self, view: &View, config: &PoolConfig, asked_ms: u64) {
        let session = view.state.members.get(&config.node).and_then(|member| member.session);
        // If the session has ended, other nodes already have this process's work.
        if session == Some(config.session) {
            self.asked_ms = self.asked_ms.max(Some(asked_ms));
        }
    }

    /// The time at which the fence closes unless there is further contact.
    pub(crate) fn closes_ms(&self, after_ms: u64) -> u64 {
        self.asked_ms.map_or(0, |asked_ms| asked_ms + after_ms)
    }
}

/// The fencing instructions that the pool's shell receives after each decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FenceOrder {
    /// The monotonic time at which the fence closes unless there is further contact.
    pub closes_ms: u64,
    /// Whether to probe the majority now. [`PoolCore::on_contact`] handles the response.
    pub asks: bool,
    /// The pool must decide again after this delay, because a probe had to be postponed.
    pub asks_after_ms: Option<u64>,
}

impl PoolCore {
    /// Tracks contact with a majority. `fence_ms` is how long work continues without it.
    pub fn keep_contact(&mut self, view: &View, fence_ms: u64, now: Now) -> FenceOrder {
        let config = self.config();
        self.contact.follow(view, &config);
        let fence_ms = fence_open_ms(&view.state, fence_ms);
        let asks = !self.is_drained() && self.contact.begins_to_ask(now);
        let pause_ms = self.contact.ask_not_before_ms.saturating_sub(now.monotonic_ms);
        let is_paused = pause_ms > 0 && !self.contact.is_asking && self.contact.is_due(now);
        FenceOrder { closes_ms: self.contact.closes_ms(fence_ms), asks, asks_after_ms: is_paused.then_some(pause_ms) }
    }

    /// Handles the response to the probe sent at `asked_ms`: a view with everything committed by then, or `None` if the probe failed.
    pub fn on_contact(&mut self, latest: Option<&View>, asked_ms: u64) {
        let config = self.config();
        self.contact.on_answer(latest, &config, asked_ms);
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{NodeId, SessionId};

    use super::*;
    use crate::testing::Cluster;

    fn at(monotonic_ms: u64) -> Now {
        Now { unix_ms: 0, monotonic_ms }
    }

    #[test]
    fn a_stall_closes_the_fence_only_if_another_node_could_take_over() {
        let config = PoolConfig { node: NodeId(1), session: SessionId(1_000), steal_after_ms: 0 };
        let alone = Cluster::new(1).view;
        let mut pool = PoolCore::new(config, 1);
        assert_eq!(pool.keep_contact(&alone, 1_500, at(0)).closes_ms, 0, "the session is not confirmed");
        pool.on_contact(Some(&alone), 10_000);
        assert!(pool.keep_contact(&alone, 1_500, at(600_000)).closes_ms > 600_000);
        assert_eq!(pool.keep_contact(&Cluster::new(2).view, 1_500, at(600_000)).closes_ms, 11_500);
    }

    #[test]
    fn only_probes_sent_after_the_last_contact_keep_the_fence_open() {
        let config = PoolConfig { node: NodeId(1), session: SessionId(1_000), steal_after_ms: 0 };
        let mut cluster = Cluster::new(2);
        let mut contact = MajorityContact::default();
        assert_eq!(contact.closes_ms(1_500), 0, "closed from the start");
        assert!(contact.begins_to_ask(at(10_000)));
        assert!(!contact.begins_to_ask(at(10_001)), "one question at a time");
        contact.on_answer(Some(&cluster.view), &config, 10_000);
        assert_eq!(contact.closes_ms(1_500), 11_500);
        assert!(!contact.begins_to_ask(at(10_249)));
        assert!(contact.begins_to_ask(at(10_250)));
        contact.on_answer(None, &config, 10_250);
        assert_eq!(contact.closes_ms(1_500), 11_500, "nobody has answered");
        assert!(!contact.begins_to_ask(at(10_250)), "a question that fails immediately is not repeated immediately");
        // Once the view shows an entry, the time of its proposal counts as the last contact.
        contact.on_entry(cluster.view.index + 1, 10_300);
        contact.on_entry(cluster.view.index + 9, 10_900);
        contact.follow(&cluster.view, &config);
        assert_eq!(contact.closes_ms(1_500), 11_500);
        cluster.upload(1, 1);
        contact.follow(&cluster.view, &config);
        assert_eq!(contact.closes_ms(1_500), 11_800);
        cluster.lose(1);
        assert!(contact.begins_to_ask(at(12_000)));
        contact.on_answer(Some(&cluster.view), &config, 12_000);
        assert_eq!(contact.closes_ms(1_500), 11_800, "the majority gives its work to others");
    }
}
