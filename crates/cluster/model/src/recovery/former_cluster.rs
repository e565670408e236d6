//! The clusters from whose backups this cluster's state was restored.
//!
//! For events from before a restore, steps keep using the idempotency keys that the original cluster sent to other systems. The original
//! clusters are recorded as text in a parameter outside the catalogue, so that the state's format does not change.

use std::fmt;
use std::str::FromStr;

use super::copied_disks::copied_disks;
use super::notes::append_restore_note;
use crate::ids::EventId;
use crate::parameter_names;
use crate::state::State;

/// After a restore, ids continue beyond a multiple of this, so that users can distinguish them from earlier ids.
pub const ROUND_IDS: u64 = 10_000_000_000;

/// A restored cluster assigns no id from `last` up to this one, so these ids stay those of the original cluster.
pub(crate) fn end_of_skipped_ids(last: u64) -> u64 {
    last.saturating_add(1).next_multiple_of(ROUND_IDS)
}

/// A cluster that was the source of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormerCluster {
    /// Its [`lineage`].
    pub id: u128,
    /// The newest event in the backup.
    pub last_event: EventId,
    /// The cluster's time when the backup was taken.
    pub left_ms: u64,
    /// Whether an operator must approve steps that are unsafe to repeat and were pending at the time of the backup. The original cluster
    /// may have run them since.
    pub holds_steps: bool,
}

impl fmt::Display for FormerCluster {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = if self.holds_steps { "held" } else { "free" };
        write!(formatter, "{:032x}/{}/{}/{steps}", self.id, self.last_event, self.left_ms)
    }
}

impl FormerCluster {
    /// The reason given when a step waits for an operator after a restore.
    pub const DOUBT: &str =
        "the cluster continues from an earlier state: the step may have been carried out by the original cluster";
    /// The same reason, as releases up to 0.10 have stored it.
    pub(super) const DOUBT_OF_0_10: &str =
        "the cluster was restored from a backup: the step may have been carried out after the backup was taken";
}

impl FromStr for FormerCluster {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let parts: Vec<&str> = text.split('/').collect();
        let [id, last_event, left_ms, steps] = parts[..] else { return Err(()) };
        Ok(Self {
            id: u128::from_str_radix(id, 16).map_err(drop)?,
            last_event: EventId(last_event.parse().map_err(drop)?),
            left_ms: left_ms.parse().map_err(drop)?,
            holds_steps: steps == "held",
        })
    }
}

/// The cluster that published an event, if it was not this one.
pub fn former_cluster_of(state: &State, event: EventId) -> Option<FormerCluster> {
    let is_late = |one: &FormerCluster| {
        state.recovery.late.doubts.contains(&event) && event.0 <= end_of_skipped_ids(one.last_event.0)
    };
    former_clusters(state).find(|one| event <= one.last_event || is_late(one))
}

/// Oldest first; ids only increase.
pub(super) fn former_clusters(state: &State) -> impl Iterator<Item = FormerCluster> {
    let text = state.parameters.effective(parameter_names::FORMER_CLUSTERS, None).map_or("", |row| row.value.as_str());
    text.split_whitespace().filter_map(|one| one.parse().ok())
}

/// The time of the last state that a recovery has put in doubt, or 0. After an unnoticed rollback, the lost period starts earlier.
pub(crate) fn last_doubted_state_ms(state: &State) -> u64 {
    former_clusters(state).filter(|one| one.holds_steps).last().map_or(0, |one| one.left_ms)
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
