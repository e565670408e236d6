//! Restores nodes from older copies of their disks, and truncates their logs.
//!
//! Raft tolerates data loss on a minority only. These faults therefore hit one node at a time, and the next one only after that node has
//! regained its vote.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::DiskCopy;
use flotilla_consensus::{Status, random_below};
use flotilla_model::NodeId;
use parking_lot::Mutex;

use crate::world::World;

/// Earlier copies of the disks, and the record of which disks are damaged.
#[derive(Default)]
pub(crate) struct Copies {
    kept: Mutex<BTreeMap<NodeId, DiskCopy>>,
    /// The node that has lost data and may not have regained its vote yet.
    forgetful: Mutex<Option<NodeId>>,
    damaged: Mutex<Option<NodeId>>,
}

impl Copies {
    /// Whether this node's log was truncated, in which case it must not start.
    pub(crate) fn is_damaged(&self, node: NodeId) -> bool {
        *self.damaged.lock() == Some(node)
    }

    /// Records that the node started despite the truncation. The lost entry was never acknowledged: the crash had already removed its file
    /// name.
    pub(crate) fn has_started(&self, node: NodeId) {
        let mut damaged = self.damaged.lock();
        *damaged = damaged.filter(|damaged| *damaged != node);
    }

    /// Whether a node may lose data now. With fewer voters, it could hold the only copy.
    fn may_forget(&self, world: &World, node: NodeId) -> bool {
        let primary = world.primary().and_then(|primary| world.running().remove(&primary));
        if !primary.is_some_and(|primary| has_all_voters(world, &primary.consensus.status())) {
            return false;
        }
        let mut forgetful = self.forgetful.lock();
        if forgetful.is_some_and(|other| other != node && !has_vote(world, other)) {
            return false;
        }
        *forgetful = Some(node);
        true
    }
}

fn has_vote(world: &World, node: NodeId) -> bool {
    world.running().get(&node).is_some_and(|running| !running.consensus.status().is_restored)
}

fn has_all_voters(world: &World, status: &Status) -> bool {
    status.voters.keys().copied().eq(world.layout.nodes()) && status.next_voters.is_none()
}

/// Copies a node's durable data, but only while all nodes are voters, because the copy includes the membership at that time.
pub(crate) fn back_up(world: &World, node: NodeId) {
    let Some(running) = world.running().remove(&node) else { return };
    let status = running.consensus.status();
    if has_all_voters(world, &status) && !status.is_restored {
        world.note(format!("the disk of node {node} is copied"));
        world.copies.kept.lock().insert(node, world.disks[&node].copy());
    }
}

/// Kills a node and restores its copy.
pub(crate) fn put_back(world: &World, node: NodeId) {
    let Some(copy) = world.copies.kept.lock().get(&node).cloned() else { return };
    if world.copies.is_damaged(node) || !world.copies.may_forget(world, node) {
        return;
    }
    world.crash_node(node);
    world.disks[&node].restore(&copy);
    world.note(format!("node {node} is put back from its copy"));
}

/// Kills a node and truncates its newest segment, so that it refuses to start.
pub(crate) fn shorten_log(world: &World, node: NodeId) {
    let disk = &world.disks[&node];
    let is_segment = |name: &String| name.len() == 20 && name.starts_with("log-");
    if world.copies.damaged.lock().is_some() || !world.copies.may_forget(world, node) {
        return;
    }
    world.crash_node(node);
    let Some(name) = disk.list().unwrap_or_default().into_iter().rfind(is_segment) else { return };
    disk.damage(&name, |bytes| bytes.truncate(random_below(bytes.len() as u64) as usize)).unwrap();
    *world.copies.damaged.lock() = Some(node);
    world.note(format!("{name} of node {node} loses its end"));
}

/// Gives an empty disk to a node that does not start, as an administrator would.
pub(crate) fn replace_damaged(world: &Arc<World>, node: NodeId) {
    let mut damaged = world.copies.damaged.lock();
    if *damaged == Some(node) {
        world.disks[&node].restore(&DiskCopy::default());
        *damaged = None;
        world.note(format!("node {node} gets an empty disk"));
    }
}
