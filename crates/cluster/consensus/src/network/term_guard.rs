//! Prevents a faulty peer from exhausting Raft's terms. After the last term, no leader could be elected.

use crate::log::LogReader;
use crate::types::{LogId, SnapshotMeta, Vote, term_of};
use crate::wire::WireError;

/// No healthy node is this many terms ahead: at one election per second, that would take 34 years. Exhausting the terms in steps of this
/// size also takes very long, because each step syncs a vote.
const TERMS_AHEAD_MAX: u64 = 1 << 30;
/// Each start from copies skips many terms. An empty or lagging node can follow 2,000 such starts.
const ALWAYS_REACHABLE: u64 = 1 << 39;

/// Validates a peer's claims against this node's log.
#[derive(Clone)]
pub(crate) struct TermGuard(pub(crate) LogReader);

impl TermGuard {
    /// Rejects a vote, in a request or a response, whose term is implausibly far ahead.
    pub(super) fn check(&self, vote: &Vote) -> Result<(), WireError> {
        let reachable = self.0.term().saturating_add(TERMS_AHEAD_MAX).max(ALWAYS_REACHABLE);
        if vote.leader_id.term > reachable { Err(WireError::InvalidField { field: "term" }) } else { Ok(()) }
    }

    /// Rejects a snapshot that this leader cannot possibly hold. openraft would treat it as proof that this node's disk is damaged, and
    /// stop.
    pub(super) fn check_snapshot(&self, leader: &Vote, meta: &SnapshotMeta) -> Result<(), WireError> {
        let is_possible = |last: LogId| {
            let contradicts = |committed| last > committed && last.index <= committed.index;
            term_of(&last) <= leader.leader_id.term && !self.0.committed().is_some_and(contradicts)
        };
        if meta.last_log_id.is_none_or(is_possible) {
            Ok(())
        } else {
            Err(WireError::InvalidField { field: "last entry of the snapshot" })
        }
    }
}
