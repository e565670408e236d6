//! Tracks whether this node may vote and, if it may not, which primaries it follows.

use parking_lot::Mutex;

use crate::types::LogId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VotingState {
    Full,
    /// The node may have lost data that it acknowledged, so a primary elected with its vote could lack that data. The node must also not
    /// give a majority to a former primary that it had already abandoned. It therefore only follows primaries from this term onwards, and
    /// follows none while the term is unknown.
    Suspended {
        follows_from: Option<u64>,
    },
    /// So many nodes may have lost data that the rest cannot elect a primary. The newest known log is then the best available.
    NewestLog(Option<LogId>),
}

/// This node's right to vote and to stand for election, shared by all parts of the node.
#[derive(Debug)]
pub(crate) struct VotingRight(Mutex<VotingState>);

impl VotingRight {
    pub(crate) fn full() -> Self {
        Self(Mutex::new(VotingState::Full))
    }

    /// An empty node learns about the other members from the first primary that contacts it.
    pub(crate) fn suspended(is_empty: bool) -> Self {
        Self(Mutex::new(VotingState::Suspended { follows_from: is_empty.then_some(0) }))
    }

    pub(crate) fn is_full(&self) -> bool {
        *self.0.lock() == VotingState::Full
    }

    /// Whether this node may vote for a candidate (possibly itself) whose log ends with `last`.
    pub(crate) fn covers(&self, last: Option<LogId>) -> bool {
        match *self.0.lock() {
            VotingState::Full => true,
            VotingState::Suspended { .. } => false,
            VotingState::NewestLog(newest) => last >= newest,
        }
    }

    /// Whether this node accepts entries from a primary of this term.
    pub(crate) fn follows(&self, term: u64) -> bool {
        match *self.0.lock() {
            VotingState::Suspended { follows_from } => follows_from.is_some_and(|from| term >= from),
            VotingState::Full | VotingState::NewestLog(_) => true,
        }
    }

    pub(super) fn follow_from(&self, term: u64) {
        *self.0.lock() = VotingState::Suspended { follows_from: Some(term) };
    }

    pub(super) fn suspend(&self) {
        *self.0.lock() = VotingState::Suspended { follows_from: None };
    }

    pub(super) fn limit_to(&self, newest: Option<LogId>) {
        *self.0.lock() = VotingState::NewestLog(newest);
    }

    pub(super) fn restore(&self) {
        *self.0.lock() = VotingState::Full;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;

    #[test]
    fn a_limited_right_only_allows_votes_for_the_newest_log() {
        let right = VotingRight::suspended(false);
        assert!(!right.covers(Some(log_id(9, 9))) && !right.is_full() && !right.follows(9));
        right.follow_from(5);
        assert_eq!([4, 5, 6].map(|term| right.follows(term)), [false, true, true]);
        right.limit_to(Some(log_id(3, 7)));
        let covered = [(2, 9), (3, 6), (3, 7), (4, 1)].map(|(term, index)| right.covers(Some(log_id(term, index))));
        assert_eq!((covered, right.covers(None), right.is_full()), ([false, false, true, true], false, false));
        right.restore();
        assert!(right.covers(None) && right.is_full());
    }
}
