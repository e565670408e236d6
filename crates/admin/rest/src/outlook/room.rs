//! Whether the remaining disks can take the copies that the repair would make.
//!
//! The sum of the free space is not enough: a copy cannot go to a node that already holds the file, and a file that is in one zone needs
//! its copy in another.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::Prediction;
use flotilla_model::NodeId;

use super::{HeldContents, SituatedNode, Situation};

/// Contents that need the same number of new copies, on the same choice of nodes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Demand {
    targets: BTreeSet<NodeId>,
    copies: usize,
}

pub(super) struct Repair<'a> {
    stores: Vec<&'a SituatedNode>,
    /// The size of one copy of each demand's contents.
    demands: BTreeMap<Demand, u64>,
    /// Whether a whole zone is lost. Any other repair may use `Files.diskHeadroom`.
    rebuilds_zone: bool,
}

impl<'a> Repair<'a> {
    /// Plans the missing copies of `holdings` on `stores`, the running nodes that may get copies.
    pub(super) fn plan(situation: &Situation, stores: Vec<&'a SituatedNode>, holdings: &[&HeldContents]) -> Self {
        let mut demands = BTreeMap::<Demand, u64>::new();
        for holding in holdings {
            let (holders, others): (Vec<&SituatedNode>, Vec<&SituatedNode>) =
                stores.iter().copied().partition(|node| holding.holders.contains(&node.id));
            let zones: BTreeSet<_> = holders.iter().map(|node| &node.zone).collect();
            let elsewhere: BTreeSet<NodeId> =
                others.iter().filter(|node| !zones.contains(&node.zone)).map(|node| node.id).collect();
            let copies = situation.replicas.min(stores.len()).saturating_sub(holders.len());
            let demand = if situation.spans_zones && zones.len() == 1 && !elsewhere.is_empty() && copies <= 1 {
                Demand { targets: elsewhere, copies: 1 }
            } else {
                Demand { targets: others.iter().map(|node| node.id).collect(), copies }
            };
            let bytes = demands.entry(demand).or_default();
            *bytes = bytes.saturating_add(holding.bytes);
        }
        let is_in_lost_zone =
            |node: &SituatedNode| node.stores_files() && stores.iter().all(|store| store.zone != node.zone);
        let rebuilds_zone = situation.spans_zones && situation.nodes.iter().any(is_in_lost_zone);
        Self { stores, demands, rebuilds_zone }
    }

    /// The size of all new copies.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes_bound_to(&self.all_stores())
    }

    pub(super) fn free_bytes(&self) -> Option<u64> {
        self.free_bytes_of(&self.all_stores())
    }

    pub(super) fn unknown_disks(&self) -> Vec<NodeId> {
        self.stores.iter().filter(|node| node.free_bytes.is_none()).map(|node| node.id).collect()
    }

    /// Checks each node, each demand's choice of nodes, and all nodes together. With two copies, no other set can be the bottleneck.
    pub(super) fn has_room(&self) -> Prediction {
        if self.stores.is_empty() {
            return Prediction::No;
        }
        let mut sets: BTreeSet<BTreeSet<NodeId>> = self.demands.keys().map(|demand| demand.targets.clone()).collect();
        sets.extend(self.stores.iter().map(|node| BTreeSet::from([node.id])));
        sets.insert(self.all_stores());
        let fits = |nodes: &BTreeSet<NodeId>| match self.free_bytes_of(nodes) {
            Some(free_bytes) => Prediction::of(self.bytes_bound_to(nodes) <= free_bytes),
            None => Prediction::Unknown,
        };
        sets.iter().map(fits).fold(Prediction::Yes, Ord::min)
    }

    fn all_stores(&self) -> BTreeSet<NodeId> {
        self.stores.iter().map(|node| node.id).collect()
    }

    /// The size of the copies that must go to these nodes, because the other nodes cannot take them.
    fn bytes_bound_to(&self, nodes: &BTreeSet<NodeId>) -> u64 {
        let bound = |(demand, bytes): (&Demand, &u64)| {
            bytes.saturating_mul(demand.copies.saturating_sub(demand.targets.difference(nodes).count()) as u64)
        };
        self.demands.iter().map(bound).fold(0, u64::saturating_add)
    }

    fn free_bytes_of(&self, nodes: &BTreeSet<NodeId>) -> Option<u64> {
        let kept_bytes = |node: &SituatedNode| if self.rebuilds_zone { node.headroom_bytes } else { 0 };
        let mut chosen = self.stores.iter().filter(|node| nodes.contains(&node.id));
        chosen.try_fold(0_u64, |sum, node| Some(sum.saturating_add(node.free_bytes?.saturating_sub(kept_bytes(node)))))
    }
}
