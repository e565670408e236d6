//! Checks that all nodes have the same state at the same log index.

use std::collections::BTreeMap;

use flotilla_api::Finding;
use flotilla_model::NodeId;

use super::{NodeExamination, failed};

/// Reports the nodes that differ from most others. With only two nodes, both are reported.
pub(super) fn judge(nodes: &[NodeExamination], findings: &mut Vec<Finding>) {
    let mut differing: BTreeMap<NodeId, BTreeMap<NodeId, u64>> = BTreeMap::new();
    for one in nodes {
        for (other, index) in one.found.iter().flat_map(|found| &found.differing) {
            differing.entry(one.node).or_default().insert(*other, *index);
            differing.entry(*other).or_default().insert(one.node, *index);
        }
    }
    let most = differing.values().map(BTreeMap::len).max().unwrap_or_default();
    for (node, others) in differing.iter().filter(|(_, others)| others.len() == most) {
        let names: Vec<_> = others.keys().map(ToString::to_string).collect();
        let index = others.values().max().copied().unwrap_or_default();
        let detail = format!("at log index {index}, its state differs from that of node {}", names.join(", "));
        let remedy = format!("flotilla sync verify; flotilla sync repair {node}");
        findings.push(failed(*node, "state", detail, Some(&remedy)));
    }
}
