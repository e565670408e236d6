//! Changes of the members, made on the primary. Changing voters goes through a joint configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use flotilla_model::NodeId;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardToLeader, InitializeError, RaftError};
use tokio::time::Instant;

use crate::restored::ask_for_votes;
use crate::transport::Transport;
use crate::types::{PeerAddress, Raft, TypeConfig};

/// How long a change waits for the one before it, and for the voters that it needs.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Why the members could not be changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// Only the primary can.
    #[error("this node is not the primary")]
    NotPrimary {
        /// The current primary, if known.
        primary: Option<NodeId>,
    },
    /// Another change is not finished.
    #[error("another change of the members is under way; try again when it is finished")]
    InProgress,
    /// A voter must first follow as a learner.
    #[error("node {0} must follow as a learner before it can vote")]
    NotALearner(NodeId),
    /// The voters that there would be could not elect a primary if this one died in the middle of the change.
    #[error("node {0} does not answer or has no vote at the moment, and the change would need it")]
    NoVote(NodeId),
    /// Only a voter can lead.
    #[error("node {0} does not vote, so it cannot lead")]
    NotAVoter(NodeId),
    /// Nobody would be left.
    #[error("the cluster needs at least one voter")]
    Empty,
    /// The node has been initialized, or has joined a cluster.
    #[error("this node belongs to a cluster already")]
    AlreadyInitialized,
    /// The membership change may or may not have taken effect.
    #[error("it is not known whether the members were changed")]
    Unknown,
    /// This node is shutting down, or has stopped taking part.
    #[error("this node is shutting down")]
    Shutdown,
}

type RaftMembers = ChangeMembers<u64, PeerAddress>;

pub(crate) async fn initialize(raft: &Raft, node: NodeId, address: PeerAddress) -> Result<(), MembershipError> {
    match raft.initialize(BTreeMap::from([(node.0, address)])).await {
        Ok(()) => Ok(()),
        Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Err(MembershipError::AlreadyInitialized),
        Err(RaftError::APIError(InitializeError::NotInMembers(_))) => Err(MembershipError::Empty),
        Err(RaftError::Fatal(_)) => Err(MembershipError::Shutdown),
    }
}

/// Adds a member without a vote, or changes the address of a member.
pub(crate) async fn set_member(raft: &Raft, node: NodeId, address: PeerAddress) -> Result<(), MembershipError> {
    change(raft, RaftMembers::SetNodes(BTreeMap::from([(node.0, address)])), true).await
}

/// Sets who votes. Who voted before and no longer does stays as a learner.
pub(crate) async fn change_voters(
    raft: &Raft,
    transport: &dyn Transport,
    voters: &BTreeSet<NodeId>,
) -> Result<(), MembershipError> {
    wait_for_votes(raft, transport, voters).await?;
    let voters = voters.iter().map(|node| node.0).collect();
    change(raft, RaftMembers::ReplaceAllVoters(voters), true).await
}

/// Takes a member out, whether it votes or not.
pub(crate) async fn remove(raft: &Raft, transport: &dyn Transport, node: NodeId) -> Result<(), MembershipError> {
    let mut voters = voters(raft);
    let change_of_members = if voters.remove(&node) {
        wait_for_votes(raft, transport, &voters).await?;
        RaftMembers::RemoveVoters(BTreeSet::from([node.0]))
    } else {
        RaftMembers::RemoveNodes(BTreeSet::from([node.0]))
    };
    change(raft, change_of_members, false).await
}

fn voters(raft: &Raft) -> BTreeSet<NodeId> {
    raft.server_metrics().borrow_watched().membership_config.membership().voter_ids().map(NodeId).collect()
}

/// Waits until every one of `voters` that answers has its vote, and these are a majority.
///
/// The new voters count as soon as the primary has written them into its log. If it died then, and the others had lost their vote with
/// their data, nobody could become primary: these wait for a primary to catch up with, and the former voters lack an entry.
async fn wait_for_votes(
    raft: &Raft,
    transport: &dyn Transport,
    voters: &BTreeSet<NodeId>,
) -> Result<(), MembershipError> {
    let deadline = Instant::now() + TURN_TIMEOUT;
    loop {
        let (own, leader, members) = {
            let metrics = raft.server_metrics();
            let metrics = metrics.borrow_watched();
            let members: BTreeSet<_> = metrics.membership_config.nodes().map(|(node, _)| NodeId(*node)).collect();
            (NodeId(metrics.id), metrics.current_leader, members)
        };
        // Raft refuses these changes itself, and says why.
        if leader != Some(own.0) || !voters.is_subset(&members) {
            return Ok(());
        }
        let others = voters.iter().copied().filter(|node| *node != own).collect();
        let Some(node) = missing_vote(voters, &ask_for_votes(&others, transport).await) else { return Ok(()) };
        if Instant::now() >= deadline {
            return Err(MembershipError::NoVote(node));
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// A node that the change has to wait for. `others` are all of `voters` but the primary.
fn missing_vote(voters: &BTreeSet<NodeId>, others: &BTreeMap<NodeId, Option<bool>>) -> Option<NodeId> {
    let first = |wanted| others.iter().find(|(_, votes)| **votes == wanted).map(|(node, _)| *node);
    let silent = others.values().filter(|votes| votes.is_none()).count();
    let is_majority = voters.is_empty() || (voters.len() - silent) * 2 > voters.len();
    first(Some(false)).or_else(|| first(None).filter(|_| !is_majority))
}

/// Makes a change when the one before it is finished: openraft takes one at a time, and a new primary must first commit
/// the last one of its predecessor.
async fn change(raft: &Raft, members: RaftMembers, retain: bool) -> Result<(), MembershipError> {
    let deadline = Instant::now() + TURN_TIMEOUT;
    loop {
        let refusal = match raft.change_membership(members.clone(), retain).await {
            Ok(_) => return Ok(()),
            Err(RaftError::APIError(error)) => refused(error),
            Err(RaftError::Fatal(_)) => MembershipError::Shutdown,
        };
        if refusal != MembershipError::InProgress || Instant::now() >= deadline {
            return Err(refusal);
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

fn refused(error: ClientWriteError<TypeConfig>) -> MembershipError {
    match error {
        ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. }) => {
            MembershipError::NotPrimary { primary: leader_id.map(NodeId) }
        }
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::LearnerNotFound(error)) => {
            MembershipError::NotALearner(NodeId(error.node_id))
        }
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::EmptyMembership(_)) => MembershipError::Empty,
        ClientWriteError::ChangeMembershipError(_) => MembershipError::InProgress,
        _ => MembershipError::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_waits_for_the_votes_that_it_needs() {
        // The primary is node 1. V has its vote, c has to catch up first, - is silent.
        for (others, missing) in [
            ("", None),
            ("V", None),
            ("c", Some(2)),
            ("-", Some(2)),
            ("V-", None),
            ("Vc", Some(3)),
            ("--", Some(2)),
            ("V--V", None),
        ] {
            let votes = |letter| (letter != '-').then_some(letter == 'V');
            let others: BTreeMap<_, _> =
                others.chars().enumerate().map(|(index, letter)| (NodeId(index as u64 + 2), votes(letter))).collect();
            let voters = others.keys().copied().chain([NodeId(1)]).collect();
            assert_eq!(missing_vote(&voters, &others), missing.map(NodeId), "{others:?}");
        }
    }
}
