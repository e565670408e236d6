//! The record of earlier restores: the former clusters, and the points at which their successors took over.
//!
//! `recovery` writes both as text into parameters outside the catalogue.

use std::fmt;
use std::str::FromStr;

use crate::ids::{AuditId, EventId, TransferId};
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
    /// Its [`lineage`](crate::recovery::lineage).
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
    pub(crate) const DOUBT_OF_0_10: &str =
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

/// Oldest first; ids only increase.
pub(crate) fn former_clusters(state: &State) -> impl Iterator<Item = FormerCluster> {
    let text = state.parameters.effective(parameter_names::FORMER_CLUSTERS, None).map_or("", |row| row.value.as_str());
    text.split_whitespace().filter_map(|one| one.parse().ok())
}

/// The time of the last state that a recovery has put in doubt, or 0. After an unnoticed rollback, the lost period starts earlier.
pub(crate) fn last_doubted_state_ms(state: &State) -> u64 {
    former_clusters(state).filter(|one| one.holds_steps).last().map_or(0, |one| one.left_ms)
}

/// The positions of a cluster's newest records in the backup that was restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestorePoint {
    /// The [`lineage`](crate::recovery::lineage) of the original cluster.
    pub cluster: u128,
    pub feed_position: u64,
    pub last_transfer: TransferId,
    pub last_activity: u64,
    pub last_audit: AuditId,
    /// The time of the restore; never earlier than any record in the backup.
    pub restored_ms: u64,
    /// The cluster has started from copied disks, and kept its id and its keys.
    pub is_in_place: bool,
    /// The start of the lost period, if the cluster has worked on older data before this point.
    pub(crate) rolled_back_ms: Option<u64>,
}

impl fmt::Display for RestorePoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, feed_position, last_transfer, last_activity, last_audit, restored_ms, .. } = self;
        let place = match self.rolled_back_ms {
            Some(at_ms) => format!("/{}/{at_ms}", u8::from(self.is_in_place)),
            None if self.is_in_place => "/1".to_owned(),
            None => String::new(),
        };
        let transfer = last_transfer.0;
        let audit = last_audit.0;
        write!(formatter, "{cluster:032x}/{feed_position}/{transfer}/{last_activity}/{audit}/{restored_ms}{place}")
    }
}

impl RestorePoint {
    /// Whether the original cluster, or an earlier one, has received this transfer. Late files keep the ids that were skipped for them.
    pub fn has_assigned(&self, transfer: TransferId) -> bool {
        transfer.0 <= end_of_skipped_ids(self.last_transfer.0)
    }

    /// The start and the end of the gap before this point. `left_ms` is the time of the original cluster's state.
    pub(crate) fn gap_ms(&self, left_ms: u64) -> (u64, u64) {
        (self.rolled_back_ms.map_or(left_ms, |at_ms| at_ms.min(left_ms)), self.restored_ms)
    }

    /// Ignores extra parts, which a later release may add.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('/');
        let cluster = u128::from_str_radix(parts.next()?, 16).ok()?;
        let mut number = || parts.next()?.parse::<u64>().ok();
        Some(Self {
            cluster,
            feed_position: number()?,
            last_transfer: TransferId(number()?),
            last_activity: number()?,
            last_audit: AuditId(number()?),
            restored_ms: number()?,
            is_in_place: number() == Some(1),
            rolled_back_ms: number(),
        })
    }
}

/// All restore points, oldest first. Releases before 0.9 did not record any.
pub fn restore_points(state: &State) -> Vec<RestorePoint> {
    let text = state.parameters.effective(parameter_names::RESTORE_POINTS, None).map_or("", |row| row.value.as_str());
    text.split_whitespace().filter_map(RestorePoint::parse).collect()
}

/// The start and the end of each period in which a former cluster may have done work that its backup or its reserve lacked.
pub fn lost_periods(state: &State) -> Vec<(u64, u64)> {
    let points = restore_points(state);
    let point_of = |cluster| points.iter().find(|point| point.cluster == cluster);
    let may_have_continued = former_clusters(state).filter(|former| former.holds_steps);
    may_have_continued.filter_map(|former| Some(point_of(former.id)?.gap_ms(former.left_ms))).collect()
}
