//! A client that makes changes through any node, each under a unique key.

use std::sync::Arc;

use flotilla_consensus::{ProposeError, random_below};
use flotilla_model::{
    AccountName, BlobId, Command, EventKey, FilePath, FileStored, KindName, NewEvent, NodeId, ParameterChange, Payload,
    Priority, Protocol, PublishEvents, PutCondition, Sha256, State,
};
use tokio_util::sync::CancellationToken;

use super::pause;
use crate::oracles::{ACCOUNT, Key};
use crate::small_files::with_contents;
use crate::world::World;

/// Keys whose events must run in order.
const ORDERING_KEYS: u64 = 3;

/// The nodes that receive the copies of an upload. Without a response from a candidate, the next one takes over, even if it is in the wrong
/// zone. The log must then reject the file.
fn holders(world: &World, state: &State, node: NodeId, blob: BlobId) -> Vec<NodeId> {
    if !world.layout.has_zones() {
        return vec![node, NodeId(node.0 % 3 + 1)];
    }
    let running = world.running();
    let responds = |other: &NodeId| running.contains_key(other) && random_below(4) > 0;
    let copies = state.needed_replicas() + usize::from(!state.members.keeps_contents(node));
    std::iter::once(node).chain(state.copy_candidates(node, blob).into_iter().filter(responds)).take(copies).collect()
}

fn change(world: &World, state: &State, node: NodeId, client: u64, number: u64) -> (Key, Command) {
    let kind = random_below(3);
    if kind == 2 {
        let data = format!("{}/client-{client}.event-{number}", random_below(ORDERING_KEYS));
        return (Key::Event(data.clone()), publish(world, node, &data));
    }
    if kind == 0 {
        return set_parameter(world, format!("client-{client}.change-{number}"));
    }
    let path = format!("client-{client}/file-{number}");
    let blob = BlobId(u128::from(client) << 64 | u128::from(number));
    let command = file_stored(world, node, &path, blob, holders(world, state, node, blob));
    // The log of a witness must not hold files.
    if random_below(2) == 0 && !world.layout.has_witness() {
        let command = with_contents(&path, command);
        return (Key::SmallFile(path), command);
    }
    (Key::File(path), command)
}

fn set_parameter(world: &World, name: String) -> (Key, Command) {
    let command = Command::set_parameter(
        ParameterChange {
            name: name.clone(),
            node: None,
            value: Some("x".repeat(random_below(300) as usize)),
            // Applying the change a second time would be refused, so a duplicate is detected.
            expected_version: Some(0),
        },
        "simulation".to_owned(),
        world.now_ms(),
    );
    (Key::Parameter(name), command)
}

/// Makes one change through a node, and records the response.
pub(crate) async fn write_through(world: Arc<World>, node: NodeId) {
    let Some(running) = world.running().remove(&node) else { return };
    let (key, command) = set_parameter(&world, format!("node-{node}.change-{}", world.now_ms()));
    let answer = running.consensus.propose(command).await;
    world.note(format!("{key:?} through node {node}: {:?}", answer.as_ref().map(|applied| applied.index)));
    world.oracles.acknowledged.answered(key, &answer);
}

fn file_stored(world: &World, node: NodeId, path: &str, blob: BlobId, holders: Vec<NodeId>) -> Command {
    Command::from(FileStored {
        account: AccountName::parse(ACCOUNT).unwrap(),
        path: FilePath::parse(path).unwrap(),
        blob,
        length: 1 + random_below(1 << 20),
        sha256: Sha256([blob.0 as u8; 32]),
        holders,
        node,
        protocol: Protocol::Https,
        remote: "192.0.2.1".to_owned(),
        condition: PutCondition::Any,
        started_ms: world.now_ms(),
        now_ms: world.now_ms(),
    })
}

/// Records one upload through a running node, with copies on `holders`. Each node can do this once in a run.
pub(crate) async fn upload(world: &World, node: NodeId, holders: Vec<NodeId>) -> Result<(), String> {
    let path = format!("node-{node}/file");
    let command = file_stored(world, node, &path, BlobId(u128::from(node.0)), holders);
    let consensus = world.running()[&node].consensus.clone();
    let answer = consensus.propose(command).await;
    world.oracles.acknowledged.answered(Key::File(path), &answer);
    let outcome = answer.map(|applied| applied.outcome);
    if matches!(outcome, Ok(Ok(_))) { Ok(()) } else { Err(format!("an upload through node {node}: {outcome:?}")) }
}

/// An application event with its own keys. Publishing it again yields the same event.
fn publish(world: &World, node: NodeId, data: &str) -> Command {
    let (ordering_key, _) = data.split_once('/').unwrap();
    let kind = if random_below(3) == 0 { "simulation.payment" } else { "simulation.event" };
    let event = NewEvent {
        ordering_key: Some(EventKey::parse(ordering_key).unwrap()),
        idempotency_key: Some(EventKey::parse(data).unwrap()),
        priority: Priority::new(random_below(10) as u8),
        not_before_ms: (random_below(4) == 0).then(|| world.now_ms() + random_below(500)),
        ..NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(data.as_bytes()))
    };
    Command::Queue(PublishEvents {
        account: AccountName::parse(ACCOUNT).unwrap(),
        node,
        events: vec![event],
        now_ms: world.now_ms(),
    })
}

pub(crate) async fn write(world: Arc<World>, client: u64, stop: CancellationToken) {
    let mut number = 0;
    while !stop.is_cancelled() {
        pause(80).await;
        let Some((node, running)) = world.any_running() else { continue };
        if world.layout.is_witness(node) {
            continue;
        }
        // Occasionally send several at the same time, so that batches form.
        let count = if random_below(5) == 0 { 1 + random_below(12) } else { 1 };
        let proposals: Vec<_> = (0..count)
            .map(|_| {
                number += 1;
                let (key, command) = change(&world, &running.consensus.view().state, node, client, number);
                let world = Arc::clone(&world);
                let consensus = running.consensus.clone();
                tokio::spawn(async move {
                    let mut answer = consensus.propose(command.clone()).await;
                    if matches!((&key, &answer), (Key::Event(_), Err(ProposeError::Unknown))) {
                        // The change may have happened. Its idempotency key makes it safe to retry.
                        answer = consensus.propose(command).await.map_err(|_| ProposeError::Unknown);
                    }
                    let outcome = answer.as_ref().map(|applied| (applied.index, applied.outcome.is_ok()));
                    world.note(format!("{key:?} through node {node}: {outcome:?}"));
                    if let Ok((index, true)) = outcome {
                        world.oracles.zones.acknowledged(key.clone(), index);
                    }
                    world.oracles.acknowledged.answered(key, &answer);
                })
            })
            .collect();
        for proposal in proposals {
            proposal.await.unwrap();
        }
    }
}
