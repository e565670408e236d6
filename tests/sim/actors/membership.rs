//! Drives membership: announces this node and, on the primary, brings the members and voters in line with the state.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_actors::membership::{Announcement, Effect, MembershipConfig, MembershipCore};
use flotilla_actors::ports::{Clock, ProposalError, RaftControl, RaftFailure};
use flotilla_model::Command;
use futures::StreamExt;
use tokio::time::interval;

use super::{Pending, Process, TICK};
use crate::world::address;

/// The result of an operation, to be reported to the core.
enum Answer {
    Announced(Result<(), ProposalError>),
    Changed(Result<(), RaftFailure>),
}

pub(super) async fn run(process: Arc<Process>) {
    let node = process.node;
    let announcement = Announcement {
        name: address(node).name,
        version: "0.1.0".to_owned(),
        mesh_address: address(node).address,
        admin_url: format!("https://node-{node}:8444"),
        transfer_url: format!("https://node-{node}:8443"),
    };
    let mut core = MembershipCore::new(MembershipConfig { node, session: process.session, announcement });
    let mut pending: Pending<Answer> = Pending::new();
    let mut raft_changes = process.raft.changes();
    let mut ticks = interval(TICK);
    loop {
        tokio::select! {
            biased;
            Some(answer) = pending.next() => match answer {
                Answer::Announced(outcome) => core.on_announced(outcome, process.clock.now()),
                Answer::Changed(outcome) => {
                    process.note(&outcome);
                    core.on_changed(outcome, process.clock.now());
                }
            },
            Some(()) = raft_changes.next() => {}
            _ = ticks.tick() => {}
        }
        for effect in core.decide(&process.log.view(), &process.raft.status(), process.clock.now()) {
            process.note(&effect);
            let raft = Arc::clone(&process.raft);
            let change = |change| pending.push(change);
            match effect {
                Effect::SetPeers(peers) => process.links.set_peers(peers),
                Effect::SetBarred(nodes) => process.links.set_barred(nodes),
                Effect::SetPromotionOrder(order) => raft.set_promotion_order(order),
                Effect::Announce(command) => {
                    let process = Arc::clone(&process);
                    change(Box::pin(async move { Answer::Announced(announce(&process, *command).await) }));
                }
                Effect::AddLearner(peer) => change(Box::pin(async move {
                    Answer::Changed(raft.add_learner(peer.node, peer.name, peer.address).await)
                })),
                Effect::ChangeVoters(voters) => {
                    change(Box::pin(async move { Answer::Changed(raft.change_voters(voters).await) }));
                }
                Effect::RemoveNode(node) => {
                    change(Box::pin(async move { Answer::Changed(raft.remove_node(node).await) }));
                }
                Effect::TransferLeadership(to) => {
                    change(Box::pin(async move { Answer::Changed(raft.transfer_leadership(to).await) }));
                }
            }
        }
        process.is_changing.store(!pending.is_empty(), Ordering::Relaxed);
    }
}

async fn announce(process: &Process, command: Command) -> Result<(), ProposalError> {
    let applied = process.log.propose_many(&[command]).await?;
    applied.answers.into_iter().find_map(Result::err).map_or(Ok(()), |rejection| Err(rejection.into()))
}
