//! Records the times from which a primary can tell when another node's fence closes at the latest.
//!
//! A fence stays open for a fixed time after the node *sent* a request that a primary answered. The primary answers only after a majority
//! has accepted a later message from it. So the request was sent before it arrived here, if this node answered it; and before a member of
//! every majority last exchanged a message with an earlier primary, if that primary answered it.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_model::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;

/// A primary that still sends messages this long after its request for a handover has kept its role.
const HANDOVER_MAX: Duration = Duration::from_secs(2);

/// How long ago this node last had each kind of contact. A process that has had none counts from its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactAges {
    /// Since a primary's message arrived, or this node sent one as the primary.
    pub primary_ms: u64,
    /// The same, but only for the primaries of earlier terms.
    pub former_primary_ms: u64,
    /// Since each peer's last proposal or probe of the majority arrived. Peers that have sent none are missing.
    pub requests_ms: BTreeMap<NodeId, u64>,
}

/// The times of the last contacts.
pub(crate) struct ContactTimes(Mutex<LastContacts>);

struct LastContacts {
    /// The highest term in which a primary has sent a message.
    term: u64,
    in_term: Instant,
    before_term: Instant,
    /// One entry for each node that has ever been a member while this process ran.
    requests: BTreeMap<NodeId, Instant>,
    /// The term of the last primary that asked this node to take over, and the time of its request.
    handover: Option<(u64, Instant)>,
}

impl ContactTimes {
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        Self(Mutex::new(LastContacts {
            term: 0,
            in_term: now,
            before_term: now,
            requests: BTreeMap::new(),
            handover: None,
        }))
    }

    /// Records a message of the primary of `term`. Call this before the message can take effect.
    pub(crate) fn on_primary_message(&self, term: u64) {
        let mut last = self.0.lock();
        let now = Instant::now();
        if term > last.term {
            last.before_term = last.before_term.max(last.in_term);
            last.term = term;
        }
        if term == last.term {
            last.in_term = now;
        } else {
            last.before_term = now;
        }
    }

    pub(crate) fn on_request(&self, from: NodeId) {
        self.0.lock().requests.insert(from, Instant::now());
    }

    pub(crate) fn on_handover_request(&self, term: u64) {
        self.0.lock().handover = Some((term, Instant::now()));
    }

    /// Whether the term before `term` ended with a request that this node take over.
    pub(crate) fn began_with_handover(&self, term: u64) -> bool {
        let last = self.0.lock();
        let Some((asked_in, asked_at)) = last.handover else { return false };
        let last_message = if last.term < term { last.in_term } else { last.before_term };
        asked_in.saturating_add(1) == term && last_message < asked_at + HANDOVER_MAX
    }

    /// The ages for a node that has reached `term`.
    pub(crate) fn ages(&self, term: u64) -> ContactAges {
        let last = self.0.lock();
        let age_ms = |at: Instant| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let latest = last.in_term.max(last.before_term);
        ContactAges {
            primary_ms: age_ms(latest),
            former_primary_ms: age_ms(if last.term < term { latest } else { last.before_term }),
            requests_ms: last.requests.iter().map(|(node, at)| (*node, age_ms(*at))).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_failed_handover_does_not_explain_a_later_election() {
        let times = ContactTimes::new();
        times.on_primary_message(4);
        assert!(!times.began_with_handover(5));
        times.on_handover_request(4);
        assert!(times.began_with_handover(5) && !times.began_with_handover(6));
        advance(HANDOVER_MAX).await;
        times.on_primary_message(4);
        times.on_primary_message(5);
        assert!(!times.began_with_handover(5));
    }

    #[tokio::test(start_paused = true)]
    async fn the_primaries_of_earlier_terms_are_timed_separately() {
        let times = ContactTimes::new();
        let ages = |term| (times.ages(term).primary_ms, times.ages(term).former_primary_ms);
        let pass = |ms| advance(Duration::from_millis(ms));
        pass(100).await;
        assert_eq!(ages(4), (100, 100), "the previous process may have had contact until this one started");
        times.on_primary_message(4);
        times.on_request(NodeId(2));
        pass(600).await;
        assert_eq!((ages(4), ages(5)), ((600, 700), (600, 600)));
        times.on_primary_message(5);
        pass(50).await;
        assert_eq!(ages(5), (50, 650));
        times.on_primary_message(4);
        assert_eq!(ages(5), (0, 0), "a late message counts too");
        assert_eq!(times.ages(5).requests_ms, BTreeMap::from([(NodeId(2), 650)]));
    }
}
