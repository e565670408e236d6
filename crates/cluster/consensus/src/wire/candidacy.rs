//! The request for a vote or a pre-vote.

use openraft::raft::VoteRequest;
use serde::{Deserialize, Serialize};

use crate::types::{LogId, TypeConfig, Vote};

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// Whether the primary of the previous term has handed over to the candidate, or is known to be dead.
    is_successor: bool,
}

impl From<VoteRequest<TypeConfig>> for Candidacy {
    fn from(request: VoteRequest<TypeConfig>) -> Self {
        let VoteRequest { vote, last_log_id, leadership_transfer_from } = request;
        Self { vote, last_log_id, is_successor: leadership_transfer_from.is_some() }
    }
}

impl Candidacy {
    /// The request for a voter whose current vote is `own`.
    ///
    /// openraft disregards a lease only if the request names the primary that holds it. The message need not carry that name: a successor
    /// stands in the term after its predecessor's, and a term has one primary.
    pub(crate) fn request(self, own: Vote) -> VoteRequest<TypeConfig> {
        let is_next_term = own.leader_id.term.checked_add(1) == Some(self.vote.leader_id.term);
        let leadership_transfer_from = (self.is_successor && is_next_term).then_some(own);
        VoteRequest { vote: self.vote, last_log_id: self.last_log_id, leadership_transfer_from }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LeaderId;

    #[test]
    fn a_successor_overrides_only_the_lease_of_its_predecessor() {
        let vote = |term, voted_for, committed| Vote { leader_id: LeaderId { term, voted_for }, committed };
        for (is_successor, own_term, overrides) in
            [(true, 4, true), (false, 4, false), (true, 3, false), (true, 5, false), (true, u64::MAX, false)]
        {
            let candidacy = Candidacy { vote: vote(5, 2, false), last_log_id: None, is_successor };
            let own = vote(own_term, 1, true);
            assert_eq!(candidacy.request(own).leadership_transfer_from, overrides.then_some(own), "term {own_term}");
        }
    }
}
