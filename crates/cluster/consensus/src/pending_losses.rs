//! Keeps a node from reopening its fence while the primary is declaring it lost.
//!
//! A read index covers only committed entries. A silent node that returns while `NodeLost` is still being committed would find its session
//! intact, and start steps just as the other nodes take them over.

use std::collections::BTreeMap;

use flotilla_model::NodeId;
use parking_lot::Mutex;

/// The declarations that this node has proposed as the primary.
#[derive(Default)]
pub(crate) struct PendingLosses(Mutex<BTreeMap<NodeId, Declarations>>);

#[derive(Default)]
struct Declarations {
    running: usize,
    /// The term and the end of the log when the last proposal ended. A proposal that has timed out may still be committed.
    log_end: Option<(u64, u64)>,
}

/// A proposal that is in progress until this is dropped.
pub(crate) struct Declaration<'a, F: Fn() -> (u64, u64)> {
    losses: &'a PendingLosses,
    node: NodeId,
    log_end: F,
}

impl PendingLosses {
    /// `log_end` returns the current term and the index of the last entry.
    pub(crate) fn begin<F: Fn() -> (u64, u64)>(&self, node: NodeId, log_end: F) -> Declaration<'_, F> {
        self.0.lock().entry(node).or_default().running += 1;
        Declaration { losses: self, node, log_end }
    }

    /// The index that a read by `node` must reach, or `None` if the node has to ask again.
    pub(crate) fn read_index(&self, node: NodeId, term: u64, confirmed: u64) -> Option<u64> {
        match self.0.lock().get(&node) {
            Some(Declarations { running: 1.., .. }) => None,
            Some(Declarations { log_end: Some((then, index)), .. }) if *then == term => Some(confirmed.max(*index)),
            _ => Some(confirmed),
        }
    }
}

impl<F: Fn() -> (u64, u64)> Drop for Declaration<'_, F> {
    fn drop(&mut self) {
        let log_end = (self.log_end)();
        if let Some(declarations) = self.losses.0.lock().get_mut(&self.node) {
            declarations.running -= 1;
            declarations.log_end = Some(log_end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_never_ends_before_the_declaration_of_its_node() {
        let losses = PendingLosses::default();
        let lost = NodeId(3);
        let other = NodeId(2);
        let first = losses.begin(lost, || (4, 210));
        let second = losses.begin(lost, || (4, 212));
        assert_eq!(losses.read_index(other, 4, 209), Some(209));
        drop(first);
        assert_eq!(losses.read_index(lost, 4, 209), None);
        drop(second);
        assert_eq!((losses.read_index(lost, 4, 209), losses.read_index(lost, 4, 300)), (Some(212), Some(300)));
        assert_eq!(losses.read_index(lost, 6, 211), Some(211), "a later term may have a shorter log");
    }
}
