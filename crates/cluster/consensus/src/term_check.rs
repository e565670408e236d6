//! Confirms a follower's read by the terms of a majority, which takes one round trip. The primary's heartbeats would take a second one.
//!
//! If a majority of the voters has not left the primary's term since the read began, no successor had acknowledged a write by then. The
//! primary's commit index then covers every acknowledged write. Among three voters, the reader and the primary are that majority. Among
//! five, the reader asks the others for their terms while it asks the primary.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use flotilla_replicated_log::View;
use futures::stream::{FuturesUnordered, StreamExt};
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use serde::{Deserialize, Serialize};

use crate::commit_waiters::CommitWaiters;
use crate::consensus::Inner;
use crate::restored::ask_for_term;
use crate::transport::{TrafficClass, Transport};
use crate::types::{LogId, Raft, term_of};
use crate::wire::{self, Refusal, RequestKind};

/// The position of a node that takes itself for the primary. No majority has confirmed that.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct CommitPosition {
    term: u64,
    /// The last committed entry, which is of that term.
    index: u64,
    /// The term and the index of the entry that names the voters.
    membership: Option<(u64, u64)>,
}

fn position_of(entry: Option<LogId>) -> Option<(u64, u64)> {
    entry.map(|id| (term_of(&id), id.index))
}

/// Handles another node's request for the commit position. A new primary has none until it has committed an entry of its own.
pub(crate) async fn handle(raft: &Raft, from: NodeId, awaited: &CommitWaiters) -> Result<Bytes, Refusal> {
    let reading = raft.with_raft_state(|state| {
        let (term, index) = position_of(state.cluster_committed().max(state.local_committed()).copied())?;
        let membership = position_of(*state.membership_state.effective().log_id());
        let leads = state.server_state == ServerState::Leader && state.vote_ref().leader_id.term == term;
        leads.then_some(CommitPosition { term, index, membership })
    });
    let position = reading.await?;
    if let Some(CommitPosition { index, .. }) = position {
        awaited.entry(from, index);
    }
    wire::answer(&position)
}

/// Returns a view that includes every write acknowledged before the call. `None` if the primary has to confirm the read.
pub(crate) async fn linearizable_view(inner: &Inner, timeout: Duration) -> Option<Arc<View>> {
    // The log has a new term before this node votes in it. The metrics follow later.
    let node = inner.config.node;
    let term = inner.log.reader().term();
    let transport = inner.transport.as_ref();
    let (primary, membership) = {
        let metrics = inner.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        (NodeId(metrics.current_leader?), Arc::clone(&metrics.membership_config))
    };
    // A node that may have lost data may also have forgotten a vote.
    if primary == node || !inner.right.is_full() {
        return None;
    }
    let asking = async {
        let message = vec![Bytes::copy_from_slice(&wire::head(RequestKind::CommitPosition))];
        let answer = transport.call(primary, TrafficClass::Control, message, timeout).await.map_err(drop)?;
        let position = wire::accept_answer::<Option<CommitPosition>>(&answer).ok().flatten();
        position.filter(|at| (at.term, at.membership) == (term, position_of(*membership.log_id()))).ok_or(())
    };
    let checking = async {
        let voter_sets = membership.get_joint_config();
        is_term_current(voter_sets, transport, term, [node, primary], timeout).await.then_some(()).ok_or(())
    };
    let (position, ()) = futures::future::try_join(asking, checking).await.ok()?;
    Some(inner.published.view_at(position.index).await)
}

/// Whether a majority of the voters is still in `term` or before it. `known` are the nodes that need not be asked. While the voters
/// change, there are two sets, and each needs a majority.
async fn is_term_current(
    voter_sets: &[BTreeSet<u64>],
    transport: &dyn Transport,
    term: u64,
    known: [NodeId; 2],
    timeout: Duration,
) -> bool {
    let mut confirmed = BTreeSet::from(known.map(|node| node.0));
    let others: BTreeSet<u64> = voter_sets.iter().flatten().copied().filter(|node| !confirmed.contains(node)).collect();
    let ask = |node| async move { (node, ask_for_term(NodeId(node), transport, timeout).await) };
    // No question is sent until this is polled.
    let mut answers: FuturesUnordered<_> = others.into_iter().map(ask).collect();
    while !voter_sets.iter().all(|voters| voters.intersection(&confirmed).count() > voters.len() / 2) {
        let Some((node, reported)) = answers.next().await else { return false };
        if reported.is_some_and(|reported| reported <= term) {
            confirmed.insert(node);
        }
    }
    true
}
