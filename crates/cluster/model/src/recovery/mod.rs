//! A cluster that was restored from a backup, or promoted from a reserve.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `restored`, `restore_point`, `isolation` | restoring a backup |
//! | `promoted`, `promotion` | promoting a reserve |
//! | `former_cluster` | the clusters that this one descends from |
//! | `late_files` | comparing an old site with its promoted reserve |
//! | `late_changes`, `late_runs` | restoring the changes that the reserve lacks |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod command;
mod former_cluster;
mod isolation;
mod late_changes;
mod late_files;
mod late_runs;
mod promoted;
mod promotion;
mod rejection;
mod restore_point;
mod restored;
pub(crate) mod snapshot;

pub use command::RecoveryCommand;
pub use former_cluster::{FormerCluster, ROUND_IDS, former_cluster_of, may_have_happened_before, waits_after_restore};
pub use isolation::{Isolated, check_contact, end_of_isolation, isolated_since_ms};
pub(crate) use late_changes::expire_staged_contents;
pub use late_changes::{RESTORE_KIND, site_replaced_by_force};
pub use late_files::{
    LATE_CHANGES_MAX, LateChange, LateChanges, LateDelivery, LateDeliveryState, LateItem, LateKey, LatePlan,
    LateRecord, LateRemark, LateTables, LateVerdict, OldSiteState, StageLateContents,
};
pub(crate) use late_files::{LateRun, LateTransfer};
pub use promoted::NewMainSite;
pub use promotion::{
    OldNode, Promotion, PromotionNotice, cluster_of_object, end_of_notices, is_only_successor_since,
    objects_shared_until_ms, old_nodes, promotion_from, promotion_notices, promotions, reason_for_holding,
};
pub use rejection::RecoveryRejection;
pub use restore_point::{RestorePoint, lost_periods, restore_points};
pub use restored::NewHome;

/// The record of a restore of late files.
#[derive(Clone, Default)]
pub(crate) struct Recovery {
    late: LateTables,
}

impl Recovery {
    pub(crate) fn late(&self) -> &LateTables {
        &self.late
    }
}
