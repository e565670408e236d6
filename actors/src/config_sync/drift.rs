//! Compares digests of the state at equal log indexes. Pure.

use std::collections::BTreeMap;

use flotilla_model::NodeId;

use super::status::Drift;
use crate::ports::Checkpoint;

/// The number of checkpoints kept per node. A node that lags further behind is compared later.
const CHECKPOINTS_MAX: usize = 64;
/// Every node has a checkpoint at each multiple of this interval, however busy it is. Checkpoints in between are discarded first.
const COMMON_INTERVAL: u64 = 1024;

/// Holds and compares the checkpoints of this node and its peers.
#[derive(Debug, Default)]
pub struct DriftDetector {
    own: BTreeMap<u64, u64>,
    others: BTreeMap<NodeId, BTreeMap<u64, u64>>,
    drifts: BTreeMap<NodeId, Drift>,
    compared: BTreeMap<NodeId, u64>,
}

impl DriftDetector {
    /// Records a checkpoint of this node, which may replace an earlier one after a repair. Returns the newly detected drifts.
    pub fn on_own(&mut self, checkpoint: Checkpoint) -> Vec<Drift> {
        if self.own.get(&checkpoint.index) == Some(&checkpoint.digest) {
            return Vec::new();
        }
        keep(&mut self.own, checkpoint);
        let at = |(node, theirs): (&NodeId, &BTreeMap<u64, u64>)| Some((*node, *theirs.get(&checkpoint.index)?));
        let same_index: Vec<_> = self.others.iter().filter_map(at).collect();
        same_index.into_iter().filter_map(|(node, digest)| self.compare(node, checkpoint.index, digest)).collect()
    }

    /// Records a peer's checkpoint. Returns the drift if it is newly detected.
    pub fn on_other(&mut self, node: NodeId, checkpoint: Checkpoint) -> Option<Drift> {
        let theirs = self.others.entry(node).or_default();
        if theirs.get(&checkpoint.index) == Some(&checkpoint.digest) {
            return None;
        }
        keep(theirs, checkpoint);
        self.compare(node, checkpoint.index, checkpoint.digest)
    }

    /// Forgets nodes that are no longer members.
    pub fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.others.retain(|node, _| is_member(*node));
        self.drifts.retain(|node, _| is_member(*node));
        self.compared.retain(|node, _| is_member(*node));
    }

    fn compare(&mut self, node: NodeId, index: u64, its_digest: u64) -> Option<Drift> {
        let own_digest = *self.own.get(&index)?;
        if own_digest == its_digest {
            let compared = self.compared.entry(node).or_default();
            *compared = (*compared).max(index);
            // A repaired node matches again, possibly at the same index if nothing was written in the meantime.
            if self.drifts.get(&node).is_some_and(|drift| drift.index <= index) {
                self.drifts.remove(&node);
            }
            return None;
        }
        let drift = Drift { node, index, own_digest, its_digest };
        let is_new = self.drifts.insert(node, drift.clone()).is_none();
        is_new.then_some(drift)
    }

    /// The nodes that currently differ from this one.
    pub fn drifts(&self) -> Vec<Drift> {
        self.drifts.values().cloned().collect()
    }

    /// The latest index at which each node was found to match.
    pub fn compared(&self) -> BTreeMap<NodeId, u64> {
        self.compared.clone()
    }
}

fn keep(checkpoints: &mut BTreeMap<u64, u64>, checkpoint: Checkpoint) {
    checkpoints.insert(checkpoint.index, checkpoint.digest);
    while checkpoints.len() > CHECKPOINTS_MAX {
        let uncommon = checkpoints.keys().find(|index| !index.is_multiple_of(COMMON_INTERVAL)).copied();
        match uncommon {
            Some(index) => checkpoints.remove(&index),
            None => checkpoints.pop_first().map(|(_, digest)| digest),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checkpoint(index: u64, digest: u64) -> Checkpoint {
        Checkpoint { index, digest }
    }

    #[test]
    fn digests_are_compared_whichever_node_reaches_the_index_first() {
        let mut detector = DriftDetector::default();
        assert_eq!(detector.on_other(NodeId(2), checkpoint(100, 7)), None, "not there ourselves");
        assert_eq!(detector.on_own(checkpoint(100, 7)), []);
        assert_eq!(detector.compared(), BTreeMap::from([(NodeId(2), 100)]));
        assert_eq!(detector.on_own(checkpoint(200, 8)), []);
        let drift = Drift { node: NodeId(3), index: 200, own_digest: 8, its_digest: 9 };
        assert_eq!(detector.on_other(NodeId(3), checkpoint(200, 9)), Some(drift.clone()));
        assert_eq!(detector.on_other(NodeId(3), checkpoint(200, 9)), None, "told once");
        assert_eq!(detector.drifts(), [drift]);
        detector.on_own(checkpoint(300, 1));
        detector.on_other(NodeId(3), checkpoint(300, 1));
        assert_eq!(detector.drifts(), [], "repaired");
    }

    #[test]
    fn a_repaired_node_matches_again_even_if_the_log_is_idle() {
        let mut detector = DriftDetector::default();
        detector.on_own(checkpoint(37, 1));
        assert_eq!(detector.on_other(NodeId(2), checkpoint(37, 2)).map(|drift| drift.index), Some(37));
        assert_eq!(detector.on_other(NodeId(2), checkpoint(37, 1)), None);
        assert_eq!(detector.drifts(), []);
        // The same applies if this node is the repaired one.
        assert_eq!(detector.on_own(checkpoint(37, 3)).len(), 1);
        assert_eq!(detector.on_own(checkpoint(37, 1)), []);
        assert_eq!(detector.drifts(), []);
    }

    #[test]
    fn checkpoints_common_to_all_nodes_are_kept_longest() {
        let mut detector = DriftDetector::default();
        for index in 1024..1024 + 2 * CHECKPOINTS_MAX as u64 {
            detector.on_own(checkpoint(index, index));
        }
        assert_eq!(detector.on_other(NodeId(2), checkpoint(1024, 7)).map(|drift| drift.index), Some(1024));
    }

    #[test]
    fn stored_checkpoints_are_bounded_and_former_members_are_dropped() {
        let mut detector = DriftDetector::default();
        for index in 0..1_000 {
            detector.on_other(NodeId(2), checkpoint(index, index));
        }
        assert_eq!(detector.others[&NodeId(2)].len(), CHECKPOINTS_MAX);
        assert_eq!(detector.on_own(checkpoint(999, 0)).len(), 1);
        detector.retain(|_| false);
        assert_eq!(detector.drifts(), []);
        assert!(detector.others.is_empty());
    }
}
