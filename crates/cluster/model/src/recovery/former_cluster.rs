//! The clusters from whose backups this cluster's state was restored.
//!
//! For events from before a restore, steps keep using the idempotency keys that the original cluster sent to other systems. The original
//! clusters are recorded as text in a parameter outside the catalogue, so that the state's format does not change.

use super::copied_disks::copied_disks;
use super::notes::append_restore_note;
use crate::ids::EventId;
use crate::parameter_names;
use crate::parameters::{FormerCluster, end_of_skipped_ids, former_clusters};
use crate::state::State;

/// The cluster that published an event, if it was not this one.
pub fn former_cluster_of(state: &State, event: EventId) -> Option<FormerCluster> {
    let is_late = |one: &FormerCluster| {
        state.recovery.late.doubts.contains(&event) && event.0 <= end_of_skipped_ids(one.last_event.0)
    };
    former_clusters(state).find(|one| event <= one.last_event || is_late(one))
}

/// The latest cluster that may have worked on the event unseen.
pub(super) fn doubting_cluster_of(state: &State, event: EventId) -> Option<FormerCluster> {
    former_clusters(state).filter(|one| one.holds_steps && event <= one.last_event).last()
}

/// The id under which other systems get new records and idempotency keys: that of the cluster, unless it has started from copied disks.
pub fn lineage(state: &State) -> u128 {
    copied_disks(state).map_or(state.header.cluster.id, |copies| copies.lineage)
}

pub(super) fn note_former_cluster(state: &mut State, former: &FormerCluster) {
    append_restore_note(state, parameter_names::FORMER_CLUSTERS, &former.to_string());
}

/// Whether the latest recovery has assumed that the former cluster has done nothing since.
pub fn runs_pending_steps(state: &State) -> bool {
    former_clusters(state).last().is_some_and(|former| !former.holds_steps)
}

/// Takes that assumption back, and returns the cluster. `None` if there was no such assumption.
pub(super) fn doubt_latest_cluster(state: &mut State) -> Option<FormerCluster> {
    let mut earlier: Vec<_> = former_clusters(state).collect();
    let latest = FormerCluster { holds_steps: true, ..earlier.pop().filter(|one| !one.holds_steps)? };
    state.parameters.unset_without_history(parameter_names::FORMER_CLUSTERS);
    for former in earlier.iter().chain([&latest]) {
        note_former_cluster(state, former);
    }
    Some(latest)
}
