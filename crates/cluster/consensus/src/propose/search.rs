//! Finds the primary when this node's own information is out of date. A primary contacts all other nodes, but cannot reach one whose
//! address changed while it was offline.

use flotilla_model::NodeId;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;

use crate::read::ask;
use crate::transport::Transport;
use crate::types::Raft;

/// Asks all voters concurrently, and returns the first that confirms it is the leader.
pub(super) async fn find_primary(
    raft: &Raft,
    node: NodeId,
    transport: &dyn Transport,
    deadline: Instant,
) -> Option<NodeId> {
    let membership = raft.server_metrics().borrow_watched().membership_config.clone();
    let others = membership.membership().voter_ids().map(NodeId).filter(|voter| *voter != node);
    let asked = others.map(|voter| async move { ask(voter, transport, deadline).await.map(|_| voter) });
    let mut answers: FuturesUnordered<_> = asked.collect();
    while let Some(answer) = answers.next().await {
        if answer.is_some() {
            return answer;
        }
    }
    None
}
