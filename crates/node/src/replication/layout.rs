//! Decides which nodes make the copies that a blob lacks. Every node derives the same answer from the state, so none coordinates them.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{BlobId, Member, NodeId, State, ZONES_WANTED, ZoneName};

/// A node that is merely restarting returns within this time, so its copies need not be replaced.
const LOSS_GRACE_MS: u64 = 3_000;

/// Why a blob needs another copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// A copy was damaged, or was on a node that is lost or leaving.
    Missing,
    /// A copy is in a zone that has been lost for longer than `Files.zoneRepairDelay`.
    ZoneLost,
    /// There are enough copies, but all are in one zone.
    SecondZone,
}

/// The nodes that can hold copies at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Layout {
    /// The full members that are running, or were lost so recently that they may return.
    present: BTreeSet<NodeId>,
    /// The present members whose copies count. A node that is about to be removed hands over its contents and receives no new ones.
    keepers: BTreeSet<NodeId>,
    /// The keepers that step aside. Their copies count, but they make no new ones.
    aside: BTreeSet<NodeId>,
    /// Empty unless the cluster spans zones.
    zones: BTreeMap<NodeId, ZoneName>,
    /// The zones without a keeper, each with the time until which its copies still count.
    lost_zones: BTreeMap<ZoneName, u64>,
    /// The members of the lost zones, and whether their copies still count.
    lost: BTreeMap<NodeId, bool>,
    needed: usize,
}

impl Layout {
    /// The log's time is used as well, because a node whose clock is behind would otherwise wait until its clock catches up.
    pub(super) fn of(state: &State, now_ms: u64, zone_delay_ms: u64) -> Self {
        let now_ms = now_ms.max(state.clock_ms());
        let full = || state.members.values().filter(|member| member.is_full());
        let is_present = |member: &&Member| member.is_up() || member.changed_ms.saturating_add(LOSS_GRACE_MS) > now_ms;
        let present: BTreeSet<NodeId> = full().filter(is_present).map(|member| member.id).collect();
        let keepers: BTreeSet<NodeId> =
            present.iter().copied().filter(|node| state.members.keeps_contents(*node)).collect();
        let mut zones = BTreeMap::new();
        let mut lost_zones = BTreeMap::new();
        let mut lost = BTreeMap::new();
        let data_zones = if state.members.spans_zones() { state.members.data_zones() } else { BTreeSet::new() };
        for zone in data_zones {
            let is_inside = |member: &&Member| {
                state.members.keeps_contents(member.id) && state.members.zone_of(member.id) == Some(zone)
            };
            let members: Vec<&Member> = full().filter(is_inside).collect();
            zones.extend(members.iter().map(|member| (member.id, zone.clone())));
            if !members.iter().any(|member| keepers.contains(&member.id)) {
                let lost_ms = members.iter().map(|member| member.changed_ms).max().unwrap_or_default();
                let until_ms = lost_ms.saturating_add(zone_delay_ms);
                lost_zones.insert(zone.clone(), until_ms);
                lost.extend(members.iter().map(|member| (member.id, until_ms > now_ms)));
            }
        }
        let aside = keepers.iter().copied().filter(|node| state.steps_aside(*node)).collect();
        Self { present, keepers, aside, zones, lost_zones, lost, needed: state.needed_replicas() }
    }

    pub(super) fn is_present(&self, node: NodeId) -> bool {
        self.present.contains(&node)
    }

    pub(super) fn makes_copies(&self, node: NodeId) -> bool {
        self.keepers.contains(&node) && !self.aside.contains(&node)
    }

    pub(super) fn has_source(&self, holders: &[NodeId]) -> bool {
        holders.iter().any(|node| self.is_present(*node))
    }

    /// The nodes that should copy a blob: one per missing copy, chosen by the blob's id, and in the zones with the fewest copies.
    pub(super) fn helpers(&self, blob: BlobId, holders: &[NodeId]) -> Vec<(NodeId, Need)> {
        let counts = |node: &NodeId| self.keepers.contains(node) || self.lost.contains_key(node);
        let mut counted: Vec<NodeId> = holders.iter().copied().filter(counts).collect();
        let mut helpers = Vec::new();
        for need in [Need::Missing, Need::ZoneLost] {
            while counted.len() < self.needed
                && let Some(node) = self.best_candidate(blob, holders, &counted)
            {
                counted.push(node);
                helpers.push((node, need));
            }
            counted.retain(|node| self.lost.get(node) != Some(&false));
        }
        if !self.zones.is_empty()
            && counted.iter().filter_map(|node| self.zones.get(node)).collect::<BTreeSet<_>>().len() < ZONES_WANTED
            && let Some(node) = self.best_candidate(blob, holders, &counted)
            && self.copies_beside(node, &counted) == 0
        {
            helpers.push((node, Need::SecondZone));
        }
        helpers
    }

    /// Why this node should copy a blob, if it should.
    pub(super) fn need_of(&self, node: NodeId, blob: BlobId, holders: &[NodeId]) -> Option<Need> {
        self.helpers(blob, holders).into_iter().find(|(helper, _)| *helper == node).map(|(_, need)| need)
    }

    /// The reasons for which blobs with these holders need copies. Contents without holders are in an object store.
    pub(super) fn needs(&self, holders: &[NodeId]) -> Vec<Need> {
        let helpers = if holders.is_empty() { Vec::new() } else { self.helpers(BlobId(0), holders) };
        helpers.into_iter().map(|(_, need)| need).collect()
    }

    /// Whether a holder is in a lost zone whose copies are not rebuilt yet.
    pub(super) fn awaits_zone(&self, holders: &[NodeId]) -> bool {
        holders.iter().any(|node| self.lost.get(node) == Some(&true))
    }

    /// The lost zones whose copies are not rebuilt yet, each with the time at which that begins.
    pub(super) fn awaited_zones(&self) -> impl Iterator<Item = (&ZoneName, u64)> {
        let is_awaited =
            |zone: &ZoneName| self.lost.iter().any(|(node, counts)| *counts && self.zones.get(node) == Some(zone));
        self.lost_zones.iter().filter(move |(zone, _)| is_awaited(zone)).map(|(zone, until_ms)| (zone, *until_ms))
    }

    fn best_candidate(&self, blob: BlobId, holders: &[NodeId], counted: &[NodeId]) -> Option<NodeId> {
        let mut others: Vec<NodeId> =
            self.keepers.difference(&self.aside).copied().filter(|node| !holders.contains(node)).collect();
        if self.zones.is_empty() {
            let first = blob.0.checked_rem(others.len() as u128)?;
            others.rotate_left(first as usize);
            return others.into_iter().find(|node| !counted.contains(node));
        }
        others.retain(|node| !counted.contains(node));
        others.into_iter().min_by_key(|node| (self.copies_beside(*node, counted), rank(blob, *node)))
    }

    /// The number of counted copies in the node's zone.
    fn copies_beside(&self, node: NodeId, counted: &[NodeId]) -> usize {
        counted.iter().filter(|other| self.zones.get(other) == self.zones.get(&node)).count()
    }
}

/// A pseudo-random order of the nodes for each blob. A rotation would favour the first node of a zone.
pub(super) fn rank(blob: BlobId, node: NodeId) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let seed = ((blob.0 >> 64) as u64 ^ blob.0 as u64).wrapping_add(node.0.wrapping_mul(ODD));
    (0..3).fold(seed, |hash, _| (hash ^ (hash >> 32)).wrapping_mul(ODD))
}
