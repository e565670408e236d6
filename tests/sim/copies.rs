//! Nodes that are put back from older copies of their disks, and logs that lose their end.
//!
//! Raft survives a minority that has forgotten something: so one node at a time is treated like this, and the next one only when it
//! has its vote back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::DiskCopy;
use flotilla_consensus::{Status, random_below};
use flotilla_model::NodeId;
use parking_lot::Mutex;

use crate::world::{NODES, World};

/// Earlier copies of the disks, and the record of which disks are damaged.
#[derive(Default)]
pub(crate) struct Copies {
    kept: Mutex<BTreeMap<NodeId, DiskCopy>>,
    /// The node that has lost something and may not have its vote back.
    forgetful: Mutex<Option<NodeId>>,
    damaged: Mutex<Option<NodeId>>,
}

impl Copies {
    /// Whether the log of this node was shortened: it must not start.
    pub(crate) fn is_damaged(&self, node: NodeId) -> bool {
        *self.damaged.lock() == Some(node)
    }

    /// An entry that was cut off the node's log was never acknowledged: its name was gone after the crash.
    pub(crate) fn has_started(&self, node: NodeId) {
        let mut damaged = self.damaged.lock();
        *damaged = damaged.filter(|damaged| *damaged != node);
    }

    /// Whether a node may lose something now. Of fewer voters, one could be the only one that has it.
    fn may_forget(&self, world: &World, node: NodeId) -> bool {
        let primary = world.primary().and_then(|primary| world.running().remove(&primary));
        if !primary.is_some_and(|primary| has_all_voters(&primary.consensus.status())) {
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

fn has_all_voters(status: &Status) -> bool {
    status.voters.keys().copied().collect::<BTreeSet<_>>() == BTreeSet::from(NODES) && status.next_voters.is_none()
}

/// Copies what is durable, if the node votes with all others: a copy knows the members of its time.
pub(crate) fn back_up(world: &World, node: NodeId) {
    let Some(running) = world.running().remove(&node) else { return };
    let status = running.consensus.status();
    if has_all_voters(&status) && !status.is_restored {
        world.note(format!("the disk of node {node} is copied"));
        world.copies.kept.lock().insert(node, world.disks[&node].copy());
    }
}

/// Kills a node and puts its copy back.
pub(crate) fn put_back(world: &World, node: NodeId) {
    let Some(copy) = world.copies.kept.lock().get(&node).cloned() else { return };
    if world.copies.is_damaged(node) || !world.copies.may_forget(world, node) {
        return;
    }
    world.crash_node(node);
    world.disks[&node].restore(&copy);
    world.note(format!("node {node} is put back from its copy"));
}

/// Kills a node and cuts its newest segment: its next start is refused.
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

/// A node that does not start is given an empty disk, as an administrator would do.
pub(crate) fn replace_damaged(world: &Arc<World>, node: NodeId) {
    let mut damaged = world.copies.damaged.lock();
    if *damaged == Some(node) {
        world.disks[&node].restore(&DiskCopy::default());
        *damaged = None;
        world.note(format!("node {node} gets an empty disk"));
    }
}
