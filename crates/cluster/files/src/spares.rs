//! Decides which node gets the next copy of an upload in a cluster that spans zones, and when the upload is complete.
//!
//! The upload is complete when the log would record it. A node in a zone that already has a copy therefore cannot replace one in a zone
//! that has none, until the log has declared the nodes of that zone lost.

use flotilla_model::{BlobId, NodeId, Rejection, State, TooFewZones};

/// The copies of one upload.
pub(crate) struct CopyProgress<'a> {
    pub(crate) blob: BlobId,
    /// The node that receives the upload.
    pub(crate) node: NodeId,
    /// Nodes that hold the blob.
    pub(crate) good: &'a [NodeId],
    /// Nodes whose confirmation is not overdue yet.
    pub(crate) expected: &'a [NodeId],
    /// Nodes that answered, but did not store the blob.
    pub(crate) refused: &'a [NodeId],
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum NextCopy {
    Complete,
    SendTo(NodeId),
    /// A confirmation, a link that returns or a change of the state may still complete the upload.
    Wait,
    Impossible,
}

impl CopyProgress<'_> {
    /// `is_available` is true for a reachable node that has not been sent the blob.
    pub(crate) fn next(&self, state: &State, is_available: impl Fn(NodeId) -> bool) -> NextCopy {
        if state.check_copies(self.good).is_ok() {
            return NextCopy::Complete;
        }
        let candidates = state.copy_candidates(self.node, self.blob);
        if !candidates.iter().any(|node| !self.refused.contains(node) && would_help(state, self.good, *node)) {
            return NextCopy::Impossible;
        }
        let likely = [self.good, self.expected].concat();
        let spare = candidates.into_iter().find(|node| would_help(state, &likely, *node) && is_available(*node));
        spare.map_or(NextCopy::Wait, NextCopy::SendTo)
    }
}

/// Whether a copy on `node` provides what these holders lack: a missing zone first, and then the number of copies.
pub(crate) fn would_help(state: &State, holders: &[NodeId], node: NodeId) -> bool {
    match state.check_copies(holders) {
        Ok(()) => false,
        Err(Rejection::Contents(TooFewZones { .. })) => {
            state.members.zones_among(&[holders, &[node]].concat()) > state.members.zones_among(holders)
        }
        Err(_) => !holders.contains(&node),
    }
}
