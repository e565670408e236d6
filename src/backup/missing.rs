//! Contents that no node has supplied: whether they may come back, and what the operator can do.

use std::collections::BTreeSet;

use flotilla_model::{BlobId, NodeId, State};

pub(super) const REMEDY_FOR_LOSS: &str = "upload these files again or delete them ('flotilla file list --unavailable')";

/// The steps that would bring some of the blobs back. `None` if all their holders are running.
pub(super) fn remedy_for_outage(state: &State, blobs: &BTreeSet<BlobId>) -> Option<String> {
    let holders = blobs.iter().filter_map(|blob| state.contents.get(blob)).flat_map(|row| row.holders.iter().copied());
    let down: BTreeSet<NodeId> =
        holders.filter(|node| state.members.get(node).is_some_and(|row| !row.is_up())).collect();
    let mut steps: Vec<String> = down.iter().map(|node| format!("start node {node}")).collect();
    if blobs.iter().any(|blob| state.contents.objects().contains(blob)) {
        steps.push("check the object store".to_owned());
    }
    (!steps.is_empty()).then(|| steps.join(", "))
}
