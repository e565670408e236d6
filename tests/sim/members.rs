//! Simulates an administrator who changes the member list during the faults: its order, and which members are leaving. The actors bring
//! Raft's members and voters in line with the state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_consensus::{Consensus, random_below};
use flotilla_model::{Command, MoveMember, NodeId, SetMemberLeaving};
use tokio::time::{Instant, sleep};

use crate::oracles::check_voters;
use crate::world::World;

/// Makes a random membership change for a node.
pub(crate) fn change(world: &Arc<World>, node: NodeId) {
    let Some((_, running)) = world.any_running() else { return };
    let command = if random_below(3) == 0 {
        Command::Members(MoveMember { node, position: random_below(world.layout.nodes().len() as u64) as u32 })
    } else {
        let is_leaving = !running.consensus.view().state.members.is_leaving(node);
        world.blob_disks.leavers.lock().insert(node);
        Command::Members(SetMemberLeaving { node, is_leaving, now_ms: world.now_ms() })
    };
    let world = Arc::clone(world);
    world.member_commands.fetch_add(1, Ordering::Relaxed);
    tokio::spawn(async move {
        let answer = running.consensus.propose(command.clone()).await.map(|applied| applied.outcome);
        world.note(format!("{command:?}: {answer:?}"));
        world.member_commands.fetch_sub(1, Ordering::Relaxed);
    });
}

/// Waits until no member is leaving, the right members vote, and the state has registered the processes of `up`.
pub(crate) async fn settle(world: &World, up: &[NodeId], limit: Duration) -> Result<(), String> {
    let end = Instant::now() + limit;
    while let Err(reason) = check(world, up) {
        if Instant::now() >= end {
            return Err(reason);
        }
        if let Some(running) = world.primary().and_then(|primary| world.running().remove(&primary)) {
            let state = running.consensus.view().state.clone();
            let leaving: Vec<NodeId> = state.members.values().filter_map(|row| row.leaving.map(|_| row.id)).collect();
            for node in leaving {
                stay(world, &running.consensus, node).await;
            }
        }
        sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Commits one more command. An earlier one with an unknown outcome may still be in the primary's log, and would take effect later.
pub(crate) async fn resolve_unknown_outcomes(world: &World, limit: Duration) -> Result<(), String> {
    let end = Instant::now() + limit;
    while Instant::now() < end {
        if world.member_commands.load(Ordering::Relaxed) == 0
            && let Some(primary) = world.primary()
            && let Some(running) = world.running().remove(&primary)
            && stay(world, &running.consensus, primary).await
        {
            return Ok(());
        }
        sleep(Duration::from_millis(20)).await;
    }
    Err("no command is committed after the faults have ended".to_owned())
}

/// Returns whether the command was committed.
async fn stay(world: &World, consensus: &Consensus, node: NodeId) -> bool {
    let command = Command::Members(SetMemberLeaving { node, is_leaving: false, now_ms: world.now_ms() });
    consensus.propose(command).await.is_ok()
}

fn check(world: &World, up: &[NodeId]) -> Result<(), String> {
    if world.member_commands.load(Ordering::Relaxed) > 0 {
        return Err("a command of the administrator has no answer".to_owned());
    }
    let running = world.running();
    for node in up {
        let Some(process) = running.get(node) else { return Err(format!("node {node} does not run")) };
        let status = process.consensus.status();
        let view = process.consensus.view();
        let voters: BTreeSet<NodeId> = status.voters.keys().copied().collect();
        check_voters(&world.layout, &voters).map_err(|reason| format!("{reason}: {status:#?}"))?;
        let has_leaver = view.state.members.values().any(|member| member.leaving.is_some());
        if status.next_voters.is_some() || status.is_restored || has_leaver {
            return Err(format!("the voters have not settled: {status:#?}"));
        }
        // A change of voters that was decided while a node was leaving still happens, even if the node is now staying.
        if process.is_changing.load(Ordering::Relaxed) {
            return Err(format!("node {node} is changing the members"));
        }
        for member in world.layout.nodes() {
            let known = view.state.members.get(&member).and_then(|member| member.session);
            let actual = running.get(&member).map(|process| process.session);
            if known != actual {
                return Err(format!("for node {node} the process of node {member} is {known:?}, and it is {actual:?}"));
            }
        }
    }
    Ok(())
}
