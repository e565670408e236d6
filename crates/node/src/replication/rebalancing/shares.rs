//! Compares how full the nodes are, and decides which holder gives up a copy.
//!
//! A node's *fullness* is the bytes that the state lists on it, divided by the size of its disk. Free space is not used, because it also
//! changes with logs and other programs, and the nodes would then disagree.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{Member, NodeId, State, ZONES_WANTED, contents};

/// How much emptier than a donor a node must be to take copies from it.
#[derive(Clone, Copy)]
pub(super) struct Gap {
    /// The node's fullness is below this part of the donor's.
    ratio: f64,
    /// Making the two equal would move at least this many bytes.
    bytes: u64,
}

impl Gap {
    /// The gap between `BEGIN` and `END` is the hysteresis: ordinary uploads and deletions do not start moves again.
    pub(super) const BEGIN: Self = Self { ratio: 0.9, bytes: 8 << 20 };
    pub(super) const END: Self = Self { ratio: 0.98, bytes: 1 << 20 };
}

#[derive(Clone, Copy)]
struct DiskLoad {
    held_bytes: f64,
    size_bytes: f64,
}

impl DiskLoad {
    fn fullness_with(self, more_bytes: f64) -> f64 {
        (self.held_bytes + more_bytes) / self.size_bytes
    }
}

/// The loads of the running members whose copies count.
#[derive(Clone)]
pub(super) struct Shares<'a> {
    state: &'a State,
    loads: BTreeMap<NodeId, DiskLoad>,
    lasting_replicas: usize,
    spans_zones: bool,
}

/// The full members that are running and not leaving.
pub(super) fn running_keepers(state: &State) -> impl Iterator<Item = &Member> {
    state
        .members
        .values()
        .filter(|member| member.is_full() && member.is_up() && state.members.keeps_contents(member.id))
}

impl<'a> Shares<'a> {
    /// Fails with a member whose disk size is unknown.
    pub(super) fn of(state: &'a State, disk_sizes: &BTreeMap<NodeId, u64>) -> Result<Self, NodeId> {
        let mut loads = BTreeMap::new();
        for node in running_keepers(state).map(|member| member.id) {
            let size_bytes = disk_sizes.get(&node).copied().filter(|size| *size > 0).ok_or(node)? as f64;
            loads.insert(node, DiskLoad { held_bytes: state.contents.bytes_held_by(node) as f64, size_bytes });
        }
        Ok(Self {
            state,
            loads,
            lasting_replicas: contents::lasting_replicas(state),
            spans_zones: state.members.spans_zones(),
        })
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.loads.contains_key(&node)
    }

    /// Accounts for a copy that is planned to arrive or, if `bytes` is negative, to go.
    pub(super) fn add(&mut self, node: NodeId, bytes: f64) {
        if let Some(load) = self.loads.get_mut(&node) {
            load.held_bytes += bytes;
        }
    }

    /// Whether the holders other than `node` are enough. This is the log's rule for a drop, and the copies also stay in as many zones as
    /// their number allows.
    pub(super) fn suffice_without(&self, node: NodeId, holders: &[NodeId]) -> bool {
        let running = || holders.iter().filter(|holder| self.contains(**holder));
        let kept = || running().filter(|holder| **holder != node);
        if kept().count() < self.lasting_replicas {
            return false;
        }
        let least = if self.spans_zones { ZONES_WANTED } else { self.zones(holders.iter()).min(ZONES_WANTED) };
        let needed = least.max(self.zones(running()).min(self.lasting_replicas));
        needed <= 1 || self.zones(kept()) >= needed
    }

    fn zones<'b>(&self, nodes: impl Iterator<Item = &'b NodeId>) -> usize {
        nodes.filter_map(|node| self.state.members.zone_of(*node)).collect::<BTreeSet<_>>().len()
    }

    /// The holder that drops its copy, if there is a surplus: the fullest one that can be spared.
    pub(super) fn leaver(&self, holders: &[NodeId]) -> Option<NodeId> {
        self.fullest_spare(holders, holders)
    }

    fn fullest_spare(&self, candidates: &[NodeId], holders: &[NodeId]) -> Option<NodeId> {
        let spare = candidates.iter().filter(|node| self.suffice_without(**node, holders));
        let fullness = spare.filter_map(|node| Some((self.loads.get(node)?.fullness_with(0.0), *node)));
        fullness.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, node)| node)
    }

    /// The holder that would drop its copy if `receiver` made one, provided that it is fuller by the gap.
    pub(super) fn donor(&self, receiver: NodeId, holders: &[NodeId], gap: Gap) -> Option<NodeId> {
        if holders.contains(&receiver) || self.leaver(holders).is_some() {
            return None;
        }
        let donor = self.fullest_spare(holders, &[holders, &[receiver]].concat())?;
        self.is_emptier(receiver, donor, gap).then_some(donor)
    }

    fn is_emptier(&self, receiver: NodeId, donor: NodeId, gap: Gap) -> bool {
        let loads = self.loads.get(&receiver).zip(self.loads.get(&donor));
        loads.is_some_and(|(own, other)| own.fullness_with(0.0) < gap.ratio * other.fullness_with(0.0))
            && self.bytes_to_level(receiver, &BTreeSet::from([donor])) >= gap.bytes
    }

    /// The nodes from which `receiver` could take copies.
    pub(super) fn donors(&self, receiver: NodeId, gap: Gap) -> BTreeSet<NodeId> {
        let mut donors: BTreeSet<NodeId> = BTreeSet::new();
        for (holders, _) in self.state.contents.by_holders() {
            if self.donor(receiver, holders, gap).is_some() {
                let after = [holders, &[receiver]].concat();
                let gives =
                    |node: &NodeId| self.is_emptier(receiver, *node, gap) && self.suffice_without(*node, &after);
                donors.extend(holders.iter().copied().filter(gives));
            }
        }
        donors
    }

    /// Whether the receiver is still no fuller than the donor after a move. The donor then has no reason to take the blob back.
    pub(super) fn fits(&self, receiver: NodeId, donor: NodeId, bytes: f64) -> bool {
        let loads = self.loads.get(&receiver).zip(self.loads.get(&donor));
        loads.is_some_and(|(own, other)| own.fullness_with(bytes) <= other.fullness_with(-bytes))
    }

    /// The bytes that `receiver` must take until it is as full as its donors.
    pub(super) fn bytes_to_level(&self, receiver: NodeId, donors: &BTreeSet<NodeId>) -> u64 {
        let Some(own) = self.loads.get(&receiver) else { return 0 };
        let loads = || donors.iter().filter_map(|donor| self.loads.get(donor)).chain([own]);
        let level = loads().map(|load| load.held_bytes).sum::<f64>() / loads().map(|load| load.size_bytes).sum::<f64>();
        // The conversion turns a negative number into 0.
        (level * own.size_bytes - own.held_bytes) as u64
    }
}
