//! When a majority was last known to have this process at work. Pure. What follows from it is told in [`crate::ports::Fence`].

use super::core::{PoolConfig, PoolCore};
use crate::ports::{Now, View};

/// While there is work and the log is not written to anyway, a majority is asked this often.
const ASK_EVERY_MS: u64 = 250;
/// The least time between two questions. A log that has failed refuses each one immediately.
const ASK_AGAIN_MS: u64 = 20;

/// The last contact, by the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Contact {
    /// A proposal that was made then is the entry of this index, which the view has not reached.
    entry: Option<(u64, u64)>,
    asked_ms: Option<u64>,
    is_asking: bool,
    ask_not_before_ms: u64,
}

impl Contact {
    /// A majority has committed what was proposed at `asked_ms`.
    pub(crate) fn on_entry(&mut self, index: u64, asked_ms: u64) {
        // Not the newest: under load the view would never have reached it.
        self.entry.get_or_insert((index, asked_ms));
    }

    /// Answers on their way are lost.
    pub(crate) fn on_restart(&mut self) {
        (self.entry, self.is_asking) = (None, false);
    }

    fn is_due(&self, now: Now) -> bool {
        self.asked_ms.is_none_or(|asked_ms| now.monotonic_ms >= asked_ms + ASK_EVERY_MS)
    }

    /// Whether to ask now. The answer goes to [`Contact::on_answer`].
    pub(crate) fn begins_to_ask(&mut self, now: Now) -> bool {
        let asks = self.is_due(now) && !self.is_asking && now.monotonic_ms >= self.ask_not_before_ms;
        if asks {
            (self.is_asking, self.ask_not_before_ms) = (true, now.monotonic_ms + ASK_AGAIN_MS);
        }
        asks
    }

    /// The view shows all that was committed at `asked_ms`, or there was no answer.
    pub(crate) fn on_answer(&mut self, view: Option<&View>, config: &PoolConfig, asked_ms: u64) {
        self.is_asking = false;
        if let Some(view) = view {
            self.note(view, config, asked_ms);
        }
    }

    /// A newer view.
    pub(crate) fn follow(&mut self, view: &View, config: &PoolConfig) {
        if let Some((_, asked_ms)) = self.entry.take_if(|(index, _)| *index <= view.index) {
            self.note(view, config, asked_ms);
        }
    }

    fn note(&mut self, view: &View, config: &PoolConfig, asked_ms: u64) {
        let session = view.state.members.get(&config.node).and_then(|member| member.session);
        // Else others have its work already.
        if session == Some(config.session) {
            self.asked_ms = self.asked_ms.max(Some(asked_ms));
        }
    }

    /// When the fence closes, if nothing more is heard.
    pub(crate) fn closes_ms(&self, after_ms: u64) -> u64 {
        self.asked_ms.map_or(0, |asked_ms| asked_ms + after_ms)
    }
}

/// The fencing instructions for a pool's shell after each decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FenceOrder {
    /// When the fence closes by the monotonic clock, if nothing more is heard.
    pub closes_ms: u64,
    /// A majority is to be asked now; [`PoolCore::on_contact`] takes the answer.
    pub asks: bool,
    /// The pool has to decide again after this time, because a question had to wait.
    pub asks_after_ms: Option<u64>,
}

impl PoolCore {
    /// Follows the contact with a majority. `fence_ms` is how long work continues without one.
    pub fn keep_contact(&mut self, view: &View, fence_ms: u64, now: Now) -> FenceOrder {
        let config = self.config();
        self.contact.follow(view, &config);
        let asks = !self.is_drained() && self.contact.begins_to_ask(now);
        let pause_ms = self.contact.ask_not_before_ms.saturating_sub(now.monotonic_ms);
        let is_paused = pause_ms > 0 && !self.contact.is_asking && self.contact.is_due(now);
        FenceOrder { closes_ms: self.contact.closes_ms(fence_ms), asks, asks_after_ms: is_paused.then_some(pause_ms) }
    }

    /// The answer to what was asked at `asked_ms`: a view with all that was committed by then, if there was one.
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
    fn only_what_was_asked_after_the_last_contact_keeps_the_fence_open() {
        let config = PoolConfig { node: NodeId(1), session: SessionId(1_000), steal_after_ms: 0 };
        let mut cluster = Cluster::new(2);
        let mut contact = Contact::default();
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
        // An entry counts from its proposal, and when the view shows it.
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
