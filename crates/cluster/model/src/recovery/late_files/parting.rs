//! The point at which an old cluster and the present one have parted, and whether the old one's changes can still be restored.
//!
//! The record of restored changes is about one old cluster. Once a later one has taken it over, a restore from the earlier one could
//! repeat its changes, and is refused.

use super::tables::{LateKey, LateRecord};
use crate::NotTheOldSite;
use crate::formats::Feature;
use crate::ids::NodeId;
use crate::outcome::Rejection;
use crate::parameters::{FormerCluster, former_clusters, restore_points};
use crate::recovery::promotion::{Promotion, promotions};
use crate::state::State;

/// The recovery that has left an old cluster behind.
pub struct Parting {
    pub(crate) former: FormerCluster,
    /// Other recoveries are described as a forced promotion without a node.
    pub promotion: Promotion,
    pub(super) is_promotion: bool,
    /// A later recovery may have lost an earlier restore of the same files, and their deliveries.
    pub has_later_gap: bool,
}

/// Oldest first.
fn partings(state: &State) -> Vec<Parting> {
    let points = restore_points(state);
    let promotions = promotions(state);
    let parting = |former: FormerCluster| {
        let point = points.iter().find(|point| point.cluster == former.id)?;
        // A promotion names the cluster's id, which differs from its lineage after copied disks.
        let recorded = promotions.iter().find(|one| one.last_transfer == point.last_transfer);
        let promotion = recorded.cloned().unwrap_or_else(|| Promotion {
            left_ms: former.left_ms,
            // Copied disks continue by their old time until somebody confirms the clocks.
            promoted_ms: (former.left_ms + 1).max(if point.is_in_place { 0 } else { point.restored_ms }),
            last_transfer: point.last_transfer,
            ..Promotion::before_everything()
        });
        Some(Parting { former, promotion, is_promotion: recorded.is_some(), has_later_gap: false })
    };
    former_clusters(state).filter_map(parting).collect()
}

impl Promotion {
    /// Stands in for an unknown parting: every file of the old cluster may be late.
    pub fn before_everything() -> Self {
        Self {
            former_cluster: String::new(),
            cluster: String::new(),
            node: NodeId(0),
            mesh_address: String::new(),
            is_forced: true,
            left_ms: 0,
            promoted_ms: 1,
            last_transfer: crate::TransferId(0),
            missing_since_ms: None,
            last_index: None,
        }
    }
}

impl Parting {
    /// Fails unless the changes of the cluster with this [lineage](crate::recovery::lineage) can be restored.
    pub fn of(state: &State, lineage: u128) -> Result<Self, Rejection> {
        let mut all = partings(state).into_iter();
        let own = all.find(|one| one.former.id == lineage).ok_or(NotTheOldSite)?;
        let later: Vec<_> = all.collect();
        let is_supported = own.is_promotion || state.formats().has(Feature::SafeRecovery);
        if !own.promotion.is_forced || !is_supported || later.iter().any(|one| one.has_taken_record(state)) {
            return Err(NotTheOldSite.into());
        }
        Ok(Self { has_later_gap: later.iter().any(|one| one.former.holds_steps), ..own })
    }

    /// Whether a third cluster may have delivered the old one's files. A backup or a copy of the disks does not know of its earlier uses.
    pub fn may_hide_deliveries(&self) -> bool {
        self.has_later_gap || (!self.is_promotion && self.former.holds_steps)
    }

    /// Whether another cluster could restore the files of the `old` one without holding them. Only a promoted reserve does that.
    pub fn may_have_rival(&self, old: &State) -> bool {
        old.members.reserves().any(|reserve| reserve.id != self.promotion.node || self.has_later_gap)
    }

    /// A forced promotion takes the record over immediately, and another recovery with its first restored change.
    fn has_taken_record(&self, state: &State) -> bool {
        (self.is_promotion && self.promotion.is_forced)
            || state.recovery.late.restored.contains(&LateKey::Origin(self.former.id))
    }

    pub(crate) fn take_record(&self, state: &mut State) {
        if !self.has_taken_record(state) {
            let record = LateRecord { source: 0, placed: 0, removed: 0, remarks: Vec::new() };
            crate::recovery::repeated_uploads::forget_restored_changes(state);
            state.recovery.late.restored.insert(LateKey::Origin(self.former.id), record);
        }
    }
}
