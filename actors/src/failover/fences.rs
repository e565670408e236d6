//! Works out, on the primary, which silent peers have stopped working because their [fences](crate::ports::Fence) have closed. Pure.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{NodeId, RESERVE_SILENCE_MS};

use super::core::Observed;
use super::health::{Health, Track};
use super::last_contact::LastContact;

/// This node's knowledge of the fences of its peers.
#[derive(Debug, Default)]
pub(super) struct PeerFences {
    /// When this node became the primary, and the contacts of its term. They are followed without zones too, because zones may be set later.
    primary: Option<(u64, LastContact)>,
    /// The voters at the previous decision; empty if there was none, or if they were being changed.
    former_voters: Vec<NodeId>,
    /// When this process last resumed after a pause.
    woken_ms: u64,
    next_closed_in_ms: Option<u64>,
}

impl PeerFences {
    /// Adds the latest observations. Returns when this node became the primary, if it is the primary.
    pub(super) fn follow(&mut self, observed: &Observed<'_>, own: NodeId, now_ms: u64) -> Option<u64> {
        let raft = observed.raft;
        let (leads_since_ms, known) = self.primary.take().unzip();
        if raft.is_primary {
            let known = known.filter(|known| known.term == raft.term);
            // The present voters need not be those that elected this node: it may have changed them already.
            let mut contact = known.unwrap_or_else(|| LastContact::new(raft.term, self.former_voters.clone(), now_ms));
            contact.follow(observed, own, now_ms);
            self.primary = Some((leads_since_ms.unwrap_or(now_ms), contact));
        }
        self.former_voters = if raft.next_voters.is_none() { raft.voters.clone() } else { Vec::new() };
        self.next_closed_in_ms = None;
        self.primary.as_ref().map(|(since_ms, _)| *since_ms)
    }

    /// Restarts the timers, because requests and heartbeats that arrived during a pause may still be unread.
    pub(super) fn on_woken(&mut self, now_ms: u64) {
        self.woken_ms = now_ms;
    }

    /// The silent peers whose last possible contact was at least `taken_after_ms` ago.
    pub(super) fn closed(
        &mut self,
        observed: &Observed<'_>,
        tracks: &BTreeMap<NodeId, Track>,
        healths: &BTreeMap<NodeId, Health>,
        taken_after_ms: u64,
        now_ms: u64,
    ) -> BTreeSet<NodeId> {
        let mut closed = BTreeSet::new();
        let Some((leads_since_ms, contact)) = &self.primary else { return closed };
        let zoned = observed.state.members.spans_zones().then_some(contact);
        for (node, track) in tracks {
            let Some(health @ (Health::Suspected | Health::Lost)) = healths.get(node).copied() else { continue };
            // A reserve has no work to take over, and its link may stall for seconds.
            let least_ms = if observed.state.members.is_reserve(*node) { RESERVE_SILENCE_MS } else { 0 };
            let taken_after_ms = taken_after_ms.max(least_ms);
            // The previous primary may have been in contact with a node until the takeover, even if this node lost contact long before.
            let noticed_ms = track.reached_ms().max(*leads_since_ms).max(zoned.map_or(0, |it| it.down_ms(*node)));
            if health == Health::Lost && now_ms.saturating_sub(noticed_ms) >= taken_after_ms {
                closed.insert(*node);
            } else if let Some(contact_ms) = zoned.and_then(|it| it.of(*node, observed, now_ms)) {
                let left_ms = (contact_ms.max(self.woken_ms) + taken_after_ms).saturating_sub(now_ms);
                if left_ms == 0 {
                    closed.insert(*node);
                } else {
                    self.next_closed_in_ms = Some(self.next_closed_in_ms.map_or(left_ms, |other| other.min(left_ms)));
                }
            }
        }
        closed
    }

    /// How long after the last call of [`Self::closed`] another peer will be among its results, unless that peer makes contact.
    pub(super) fn next_closed_in_ms(&self) -> Option<u64> {
        self.next_closed_in_ms
    }
}
