//! The actors' interface to Raft.

use std::collections::BTreeMap;

use flotilla_actors::ports::{Changes, Checkpoint, RaftControl, RaftFailure, RaftStatus};
use flotilla_consensus::{Consensus, MembershipError, PeerAddress, Role};
use flotilla_model::NodeId;
use futures::future::BoxFuture;
use futures::stream;
use tokio::runtime::Handle;

/// Gives the actors Raft's status and controls.
pub struct RaftLevers {
    pub node: NodeId,
    pub consensus: Consensus,
    /// The runtime for short-lived tasks.
    pub runtime: Handle,
}

fn failed(error: MembershipError) -> RaftFailure {
    RaftFailure(error.to_string())
}

impl RaftControl for RaftLevers {
    fn status(&self) -> RaftStatus {
        let status = self.consensus.status();
        let matched = |(node, progress): (&NodeId, &flotilla_consensus::PeerProgress)| {
            progress.matched_index.map(|index| (*node, index))
        };
        let replicated_index: BTreeMap<_, _> = status.peers.iter().filter_map(matched).collect();
        let view = self.consensus.view();
        let last = self.consensus.checkpoints().last().map(|one| Checkpoint { index: one.index, digest: one.digest });
        let ages = self.consensus.contact_ages(status.term);
        RaftStatus {
            term: status.term,
            primary: status.leader,
            is_primary: status.role == Role::Primary && status.leader == Some(self.node),
            last_log_index: status.last_log_index.unwrap_or(0),
            committed_index: status.committed_index.unwrap_or(0),
            applied_index: status.applied_index.unwrap_or(0),
            voters: status.voters.keys().copied().collect(),
            learners: status.learners.keys().copied().collect(),
            next_voters: status.next_voters.clone(),
            replicated_index,
            primary_age_ms: ages.primary_ms,
            former_primary_age_ms: ages.former_primary_ms,
            request_ages_ms: ages.requests_ms,
            checkpoint: last,
            // Before the first entry there is nothing to compare.
            current: (view.index > 0).then_some(Checkpoint { index: view.index, digest: view.digest }),
        }
    }

    fn changes(&self) -> Changes {
        let changes = self.consensus.watch_role();
        Box::pin(stream::unfold(changes, |mut changes| async move { changes.changed().await.then_some(((), changes)) }))
    }

    fn add_learner(&self, node: NodeId, name: String, address: String) -> BoxFuture<'_, Result<(), RaftFailure>> {
        Box::pin(async move { self.consensus.add_learner(node, PeerAddress { name, address }).await.map_err(failed) })
    }

    fn change_voters(&self, voters: Vec<NodeId>) -> BoxFuture<'_, Result<(), RaftFailure>> {
        Box::pin(async move { self.consensus.change_voters(&voters.into_iter().collect()).await.map_err(failed) })
    }

    fn remove_node(&self, node: NodeId) -> BoxFuture<'_, Result<(), RaftFailure>> {
        Box::pin(async move { self.consensus.remove(node).await.map_err(failed) })
    }

    fn set_promotion_order(&self, order: Vec<NodeId>) {
        let rank = order.iter().position(|node| *node == self.node).unwrap_or(order.len());
        self.consensus.set_rank(rank as u32);
    }

    fn suspect_primary(&self, primary: NodeId) {
        let consensus = self.consensus.clone();
        // The task ends once Raft has handled the report.
        self.runtime.spawn(async move { consensus.suspect_dead(primary, None).await });
    }

    fn campaign(&self) -> BoxFuture<'_, Result<(), RaftFailure>> {
        Box::pin(async move {
            if let Some(primary) = self.consensus.status().leader {
                self.consensus.suspect_dead(primary, Some(self.node)).await;
            }
            Ok(())
        })
    }

    fn transfer_leadership(&self, to: NodeId) -> BoxFuture<'_, Result<(), RaftFailure>> {
        Box::pin(async move { self.consensus.transfer_leadership(to).await.map_err(failed) })
    }
}
