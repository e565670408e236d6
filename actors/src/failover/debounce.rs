//! Debounces the choice of a node: a choice counts only after it has been stable for a while. Pure.

use flotilla_model::NodeId;

/// The chosen node, and when it was first chosen.
#[derive(Debug, Default)]
pub(super) struct DebouncedChoice(Option<(NodeId, u64)>);

impl DebouncedChoice {
    /// Returns `node` once every call in the last `after_ms` has passed the same node.
    pub(super) fn look(&mut self, node: Option<NodeId>, after_ms: u64, now_ms: u64) -> Option<NodeId> {
        let since_ms = match (node, self.0) {
            (Some(node), Some((same, since_ms))) if node == same => since_ms,
            _ => now_ms,
        };
        self.0 = node.map(|node| (node, since_ms));
        node.filter(|_| now_ms.saturating_sub(since_ms) >= after_ms)
    }

    pub(super) fn forget(&mut self) {
        self.0 = None;
    }
}
