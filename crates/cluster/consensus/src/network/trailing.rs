//! Finds the followers that commits do not wait for, so that they can be sent fewer, larger messages.
//!
//! A message costs a follower about the same whether it has one entry or ten: a wake-up, a sync and a new view. Under steady load, a
//! follower *trails* if a majority keeps storing its entries before it responds. It then gets one message per [`INTERVAL`]. As soon
//! as commits depend on it again, it gets every entry immediately. Only the timing of messages changes, which Raft's safety does not rely on.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_model::{Member, NodeId, State};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The time between two messages to a trailing follower. The follower shows a change this much later, and a commit waits this long if the
/// faster follower stalls.
pub(super) const INTERVAL: Duration = Duration::from_millis(8);
/// A follower trails after this many late responses.
const LATE_MIN: u32 = 4;
/// A follower stops trailing when this many responses in a row were needed. A single one can be chance: the message may have left just as
/// a new entry went to the other followers.
const NEEDED_MAX: u32 = 2;
/// The responses are forgotten after a pause of this length, so that a cluster with little load delays nothing.
const PAUSE: Duration = Duration::from_millis(25);

/// Whether a follower's response to entries could still help to commit them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timeliness {
    Needed,
    Late,
}

/// The recent responses of this node's followers.
#[derive(Default)]
pub(crate) struct TrailingFollowers(Mutex<BTreeMap<NodeId, RecentResponses>>);

struct RecentResponses {
    late: u32,
    needed_in_a_row: u32,
    /// The last entry that the follower has stored.
    stored: u64,
    last: Instant,
}

impl TrailingFollowers {
    pub(super) fn record(&self, peer: NodeId, stored: u64, timeliness: Timeliness, now: Instant) {
        let mut followers = self.0.lock();
        let recent = followers.get(&peer).filter(|recent| now < recent.last + PAUSE);
        let (late, needed_in_a_row) = recent.map_or((0, 0), |recent| (recent.late, recent.needed_in_a_row));
        let (late, needed_in_a_row) = match timeliness {
            Timeliness::Late => ((late + 1).min(LATE_MIN), 0),
            // Two equally fast followers are late in turns, so the count survives until the follower trails.
            Timeliness::Needed if late < LATE_MIN => (late, 0),
            Timeliness::Needed if needed_in_a_row + 1 < NEEDED_MAX => (late, needed_in_a_row + 1),
            Timeliness::Needed => (0, 0),
        };
        followers.insert(peer, RecentResponses { late, needed_in_a_row, stored, last: now });
    }

    /// Older responses are ignored, because they may be about the entries of an earlier term.
    pub(super) fn has_stored(&self, peer: NodeId, index: u64, now: Instant) -> bool {
        self.0.lock().get(&peer).is_some_and(|recent| recent.stored >= index && now < recent.last + PAUSE)
    }

    pub(super) fn contains(&self, peer: NodeId, now: Instant) -> bool {
        self.0.lock().get(&peer).is_some_and(|recent| recent.late == LATE_MIN && now < recent.last + PAUSE)
    }
}

/// Whether a follower may trail without slowing down a failover. The next node in promotion order needs the longest log to win its election.
/// With zones, that node may be lost together with the primary.
pub(super) fn may_trail(state: &State, primary: NodeId, peer: NodeId) -> bool {
    let is_candidate = |node: &NodeId| *node != primary && state.members.get(node).is_some_and(Member::is_up);
    let successor = state.promotion_order().into_iter().find(is_candidate);
    successor.is_some_and(|successor| successor != peer) && !state.members.spans_zones()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(3);

    #[test]
    fn a_follower_trails_while_its_responses_are_late() {
        // `l` is a late response, `n` a needed one, and `-` a pause.
        for (responses, expected) in [
            ("", false),
            ("lll", false),
            ("llll", true),
            ("lnnlnnlnnl", true),
            ("lllln", true),
            ("llllnln", true),
            ("llllnn", false),
            ("llllnnlll", false),
            ("llll-", false),
            ("lll-l", false),
        ] {
            let followers = TrailingFollowers::default();
            let mut now = Instant::now();
            for response in responses.chars() {
                now += INTERVAL;
                match response {
                    'l' => followers.record(PEER, 7, Timeliness::Late, now),
                    'n' => followers.record(PEER, 7, Timeliness::Needed, now),
                    _ => now += PAUSE,
                }
            }
            assert_eq!(followers.contains(PEER, now), expected, "{responses}");
            assert!(!followers.contains(NodeId(2), now));
        }
    }
}
