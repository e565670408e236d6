//! The copies of contents: recording new and lost ones, and counting the contents that have too few.

use super::Contents;
use super::blob::BlobRecord;
use super::carried::carry_while_needed;
use super::zones::loses_zone_without;
use crate::NoSuchBlob;
use crate::ids::{BlobId, NodeId};
use crate::members::Member;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

/// The replication requirement for a file's contents.
struct CopyRequirement {
    /// Full members that are running and not leaving. A node that is down may never return with its copies.
    running: Vec<NodeId>,
    /// The number of copies that a new file needs.
    needed: usize,
}

impl CopyRequirement {
    fn of(state: &State) -> Self {
        let is_counted =
            |member: &&Member| member.is_full() && member.is_up() && state.members.keeps_contents(member.id);
        let running = state.members.values().filter(is_counted).map(|member| member.id).collect();
        Self { running, needed: state.needed_replicas() }
    }

    /// Whether another copy should be made: one is missing, and there is a node that could hold it.
    pub(super) fn is_short(&self, holders: &[NodeId]) -> bool {
        let copies = holders.iter().filter(|node| self.running.contains(node)).count();
        // Contents without holders are in an object store.
        !holders.is_empty() && copies < self.needed.min(self.running.len())
    }
}

impl State {
    /// How many blobs are [short of copies](is_short_of_copies), including parts of unfinished uploads.
    pub fn contents_short_of_copies(&self) -> u64 {
        let wanted = CopyRequirement::of(self);
        self.contents.count(|holders| wanted.is_short(holders))
    }

    /// The members that have the only copy of a blob that needs more, in order. Copies on members that are down count.
    pub fn sole_holders(&self) -> Vec<NodeId> {
        if self.needed_replicas() < 2 {
            return Vec::new();
        }
        let mut found = std::collections::BTreeSet::new();
        for (holders, held) in self.contents.by_holders() {
            // No repair can start from an unreadable copy.
            let unreadable = self.contents.unreadable().values().filter(|node| node.as_slice() == holders);
            if holders.len() == 1 && unreadable.count() as u64 >= held.contents {
                continue;
            }
            let mut members = holders.iter().filter(|node| self.members.may_hold_contents(**node));
            if let Some(first) = members.next()
                && members.next().is_none()
            {
                found.insert(*first);
            }
        }
        found.into_iter().collect()
    }

    /// How many blobs would be short of copies without this member. If there are none, every blob still has `Files.replicas` copies after
    /// the removal, or one copy per remaining node if there are fewer nodes than that, and no blob loses its second zone.
    pub fn contents_in_need_of(&self, leaving: NodeId) -> u64 {
        let wanted = CopyRequirement::of(self);
        let runs = |node: &NodeId| self.members.get(node).is_some_and(Member::is_up);
        let loses_zone = loses_zone_without(self, leaving);
        self.contents.count(|holders| {
            if !holders.contains(&leaving) {
                // Contents that were lost with other nodes cannot be copied, so they are not a reason to keep this node.
                return wanted.is_short(holders) && holders.iter().any(runs);
            }
            // While other nodes are down, no additional copy can be made, so this node's copy is still needed.
            let staying =
                holders.iter().filter(|node| **node != leaving && self.members.keeps_contents(**node)).count();
            wanted.is_short(holders) || staying < wanted.needed || loses_zone(holders)
        })
    }

    /// Counts the blobs that have no copy on another node that is running and not leaving. `apply` is less strict, so that a dead node can
    /// be removed: it only rejects a removal if a blob has no other copy at all.
    pub fn contents_only_on(&self, node: NodeId) -> u64 {
        let wanted = CopyRequirement::of(self);
        let is_elsewhere = |other: &NodeId| *other != node && wanted.running.contains(other);
        self.contents.count(|holders| holders.contains(&node) && !holders.iter().any(is_elsewhere))
    }
}

impl Contents {
    /// Whether neither a node nor an object store has these contents.
    pub fn lacks_contents(&self, contents: BlobId) -> bool {
        let blob = self.blob_of(contents);
        self.get(&blob).is_none_or(|row| row.holders.is_empty() && !self.objects.contains(&blob))
    }

    pub(crate) fn take_over(&mut self, node: NodeId, is_forced: bool) {
        self.drop_all_carried();
        // After a forced promotion, the old site may have deleted an object. The node keeps its copy until the object is verified again.
        let stays_evicted =
            |id: &BlobId, holders: &[NodeId]| !is_forced && holders.is_empty() && self.objects.contains(id);
        let held: Vec<BlobId> =
            self.iter().filter(|(id, row)| !stays_evicted(id, &row.holders)).map(|(id, _)| *id).collect();
        for blob in held {
            self.change_holders(blob, |holders| *holders = vec![node]);
        }
    }
}

/// Whether carried contents are on enough disks, in enough zones, to leave the state.
pub fn is_written_enough(state: &State, id: BlobId) -> bool {
    state.check_copies(&written_holders(state, id)).is_ok()
}

/// The holders that have written the carried contents to disk, excluding holders that are leaving.
pub fn written_holders(state: &State, id: BlobId) -> Vec<NodeId> {
    let awaited = state.contents.carried.get(&id).map_or(&[][..], |content| &content.awaited);
    let holders = state.contents.get(&id).map_or(&[][..], |row| &row.holders);
    holders.iter().copied().filter(|node| !awaited.contains(node) && state.members.keeps_contents(*node)).collect()
}

/// Whether a blob has fewer copies than `Files.replicas` requires, although the running nodes could hold more. Copies on nodes that are
/// down or about to be removed do not count, and witnesses hold none.
pub fn is_short_of_copies(state: &State, content: &BlobRecord) -> bool {
    CopyRequirement::of(state).is_short(&content.holders)
}

/// Counts the blobs that no other member holds, running or not.
pub(crate) fn count_held_only_by(state: &State, node: NodeId) -> u64 {
    let is_other = |holder: &NodeId| *holder != node && state.members.contains(holder);
    state.contents.count(|holders| holders.contains(&node) && !holders.iter().any(is_other))
}

pub(crate) fn check_holders(state: &State, holders: &[NodeId]) -> Result<Vec<NodeId>, Rejection> {
    let mut copies: Vec<_> = holders.iter().copied().filter(|node| state.members.may_hold_contents(*node)).collect();
    copies.sort_unstable();
    copies.dedup();
    state.check_copies(&copies)?;
    Ok(copies)
}

pub(crate) fn replica_added(state: &mut State, blob: BlobId, node: NodeId) -> Result<Outcome, Rejection> {
    state.members.check_may_hold_contents(node)?;
    let add = |holders: &mut Vec<NodeId>| {
        if let Err(at) = holders.binary_search(&node) {
            holders.insert(at, node);
        }
    };
    state.contents.change_holders(blob, add).ok_or(NoSuchBlob)?;
    carry_while_needed(state, blob);
    Ok(Outcome::Done)
}

pub(crate) fn replica_lost(state: &mut State, blob: BlobId, node: NodeId) -> Result<Outcome, Rejection> {
    drop_former_holders(state, blob);
    // The last holder stays listed even though its copy may be damaged, because an operator may still salvage part of it.
    let remove = |holders: &mut Vec<NodeId>| {
        if *holders != [node] {
            holders.retain(|holder| *holder != node);
        }
    };
    state.contents.change_holders(blob, remove).ok_or(NoSuchBlob)?;
    super::unreadable::mark_unreadable(state, blob, Some(node));
    Ok(Outcome::Done)
}

/// Removes former members from the holders of one blob.
pub(crate) fn drop_former_holders(state: &mut State, blob: BlobId) {
    let members = &state.members;
    if state.contents.get(&blob).is_some_and(|row| !row.holders.iter().all(|node| members.contains(node))) {
        state.contents.change_holders(blob, |holders| holders.retain(|node| members.contains(node)));
    }
}
