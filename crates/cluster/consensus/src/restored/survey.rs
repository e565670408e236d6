//! A node that may have lost data queries its peers' state, and decides from their responses how to rejoin.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};

use super::VotingRight;
use crate::log::LogReader;
use crate::transport::{TrafficClass, Transport};
use crate::types::{LogId, Raft, log_id, term_of};
use crate::wire::{self, RequestKind, WireError};

/// A running node responds well within this time.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);

/// A node's report of its own state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Situation {
    /// Whether the node may have lost data it had acknowledged.
    is_restored: bool,
    term: u64,
    /// Term and index of the node's last log entry.
    last: Option<(u64, u64)>,
    /// The voters according to this node.
    voters: BTreeSet<u64>,
}

impl Situation {
    pub(crate) fn of(raft: &Raft, log: &LogReader, right: &VotingRight) -> Self {
        let metrics = raft.server_metrics();
        Self {
            is_restored: !right.is_full(),
            term: log.term(),
            last: log.last_log_id().map(|id| (term_of(&id), id.index)),
            voters: metrics.borrow_watched().membership_config.membership().voter_ids().collect(),
        }
    }
}

/// Queries `nodes`, omitting those that do not respond.
pub(super) async fn ask(nodes: &BTreeSet<NodeId>, transport: &dyn Transport) -> BTreeMap<NodeId, Situation> {
    let question = |node: NodeId| async move { Some((node, ask_one(node, transport, ANSWER_TIMEOUT).await?.ok()?)) };
    join_all(nodes.iter().copied().map(question)).await.into_iter().flatten().collect()
}

async fn ask_one(node: NodeId, transport: &dyn Transport, timeout: Duration) -> Option<Result<Situation, WireError>> {
    let message = vec![Bytes::copy_from_slice(&wire::head(RequestKind::Situation))];
    let call = transport.call(node, TrafficClass::Control, message, timeout);
    let answer = tokio::time::timeout(timeout, call).await.ok()?.ok()?;
    Some(wire::accept_answer(&answer))
}

/// Asks `node` for the term of its vote. A node that may have lost data may have voted in a later one, so it counts as silent.
pub(crate) async fn ask_for_term(node: NodeId, transport: &dyn Transport, timeout: Duration) -> Option<u64> {
    let situation = ask_one(node, transport, timeout).await?.ok()?;
    (!situation.is_restored).then_some(situation.term)
}

/// Asks each of `nodes` whether it can vote. The result is unknown for nodes that do not respond.
pub(crate) async fn ask_for_votes(
    nodes: &BTreeSet<NodeId>,
    transport: &dyn Transport,
) -> BTreeMap<NodeId, Option<bool>> {
    let question = |node: NodeId| async move {
        let situation = ask_one(node, transport, ANSWER_TIMEOUT).await.and_then(Result::ok);
        (node, situation.map(|situation| !situation.is_restored))
    };
    join_all(nodes.iter().copied().map(question)).await.into_iter().collect()
}

/// The next step for a node that may have lost data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RejoinDecision {
    /// Too little is known about the other nodes.
    Wait,
    /// The other nodes can elect a primary that has all the data. This node follows a primary from this term or a later one.
    Follow { term: u64 },
    /// There are no other nodes.
    Alone,
    /// Too few nodes still have all their data. The node with the newest log becomes the leader, in a term above `term`. That log
    /// `is_whole` if every majority includes a node that has responded and has all its data.
    NewestLog { last: Option<LogId>, term: u64, is_whole: bool },
}

/// `answers` holds the responses of the queried nodes and of this node, `node`. Unless `is_complete` is set, the verdict may be to wait for
/// the missing responses.
pub(super) fn judge(node: NodeId, answers: &BTreeMap<NodeId, Situation>, is_complete: bool) -> RejoinDecision {
    // The node with the newest log has the most recent membership.
    let Some(newest) = answers.values().max_by_key(|situation| situation.last) else { return RejoinDecision::Wait };
    let voters = &newest.voters;
    let count = |is_restored| {
        let answer = |voter: &&u64| answers.get(&NodeId(**voter)).is_some_and(|one| one.is_restored == is_restored);
        voters.iter().filter(answer).count()
    };
    let half = voters.len() / 2;
    let term = answers.values().map(|situation| situation.term).max().unwrap_or_default();
    // For every primary that this node has ever voted for, at least one of these nodes has seen its term.
    if count(false) > half {
        return RejoinDecision::Follow { term };
    }
    if voters.is_empty() || !is_complete {
        return RejoinDecision::Wait;
    }
    if voters.len() == 1 && voters.contains(&node.0) {
        return RejoinDecision::Alone;
    }
    if voters.len() - count(true) > half {
        return RejoinDecision::Follow { term };
    }
    // No election is possible yet, and the absent nodes may have all the data.
    if count(true) + count(false) <= half {
        return RejoinDecision::Wait;
    }
    let is_whole = voters.len() - count(false) <= half;
    RejoinDecision::NewestLog { last: newest.last.map(|(term, index)| log_id(term, index)), term, is_whole }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the answers for a cluster of `voters`. Each tuple is a node's id, whether it was restored, and its last index.
    fn answers(voters: u64, nodes: &[(u64, bool, u64)]) -> BTreeMap<NodeId, Situation> {
        let situation = |is_restored, index| Situation {
            is_restored,
            term: index / 10,
            last: Some((index / 10, index)),
            voters: (1..=voters).collect(),
        };
        nodes.iter().map(|(node, is_restored, index)| (NodeId(*node), situation(*is_restored, *index))).collect()
    }

    #[test]
    fn restored_nodes_vote_only_if_the_others_cannot_elect_a_primary() {
        let newest = |index: u64| RejoinDecision::NewestLog {
            last: Some(log_id(index / 10, index)),
            term: index / 10,
            is_whole: false,
        };
        for (voters, nodes, expected) in [
            (1, &[(1, true, 5)][..], RejoinDecision::Alone),
            (3, &[(1, true, 5), (2, false, 70)], RejoinDecision::Follow { term: 7 }),
            (3, &[(1, true, 5)], RejoinDecision::Follow { term: 0 }),
            (3, &[(1, true, 5), (2, true, 70)], newest(70)),
            (3, &[(1, true, 5), (2, true, 70), (3, false, 90)], newest(90)),
            (3, &[(1, true, 5), (2, true, 70), (3, true, 60)], newest(70)),
            (2, &[(1, true, 5)], RejoinDecision::Wait),
            // Every majority includes both nodes, so the other one has all the data.
            (
                2,
                &[(1, true, 5), (2, false, 70)],
                RejoinDecision::NewestLog { last: Some(log_id(7, 70)), term: 7, is_whole: true },
            ),
            (5, &[(1, true, 5), (2, true, 70)], RejoinDecision::Follow { term: 7 }),
            (5, &[(1, true, 5), (2, true, 70), (3, true, 50)], newest(70)),
        ] {
            let answers = answers(voters, nodes);
            assert_eq!(judge(NodeId(1), &answers, true), expected, "{voters} voters, {nodes:?}");
            assert_eq!(judge(NodeId(1), &answers, false), RejoinDecision::Wait);
        }
        let majority = answers(3, &[(1, true, 5), (2, false, 70), (3, false, 80)]);
        assert_eq!(judge(NodeId(1), &majority, false), RejoinDecision::Follow { term: 8 }, "nobody else is waited for");
    }

    #[test]
    fn the_newest_log_determines_the_voters() {
        let mut answers = answers(1, &[(1, true, 5), (2, false, 70), (3, false, 70)]);
        answers.get_mut(&NodeId(2)).unwrap().voters = (1..=3).collect();
        answers.get_mut(&NodeId(3)).unwrap().voters = (1..=3).collect();
        assert_eq!(
            judge(NodeId(1), &answers, true),
            RejoinDecision::Follow { term: 7 },
            "it was alone when it was copied"
        );
        assert_eq!(judge(NodeId(1), &BTreeMap::from([(NodeId(1), Situation::default())]), true), RejoinDecision::Wait);
    }
}
