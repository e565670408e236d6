//! The ways in which a cluster continues from a past state. See `docs/design/recovery.md`.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `routine`, `answers`, `report` | the routine of all ways, the answer of each subject, and the report |
//! | `pending_steps`, `lost_period`, `fetches`, `numbers` | the steps, files and numbers that are in doubt afterwards |
//! | `restored`, `isolation`, `copied_disks`, `postponed` | restoring a backup, or copies of the nodes' folders |
//! | `counters`, `estimated_names` | the use of each `{counter}`, and the names that may exist at a receiver |
//! | `promoted`, `promotion` | promoting a reserve |
//! | `former_cluster`, `restore_point`, `notes` | the clusters that this one descends from |
//! | `announcements` | what keeps those clusters from starting again |
//! | `late_files` | comparing an old site with its promoted reserve |
//! | `late_changes`, `late_runs` | restoring the changes that the reserve lacks |
//! | `repeated_uploads` | late uploads that their partners repeat after that restore |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod announcements;
mod answers;
mod command;
mod copied_disks;
mod counters;
mod estimated_names;
mod fetches;
mod former_cluster;
mod isolation;
mod late_changes;
mod late_files;
mod late_runs;
mod lost_period;
mod notes;
mod numbers;
mod pending_steps;
mod postponed;
mod promoted;
mod promotion;
mod rejection;
mod repeated_uploads;
mod report;
mod restore_point;
mod restored;
mod routine;
pub(crate) mod snapshot;

pub use crate::parameters::{FormerCluster, ROUND_IDS, RestorePoint, lost_periods, restore_points};
pub use crate::transfers::RESTORE_KIND;
pub use announcements::{Announcement, announcements, end_of_announcements, start_of_announcement};
pub use command::RecoveryCommand;
pub use copied_disks::{COPIES_AUTHOR, SkippedCounter, copies_term};
pub(crate) use counters::take_numbers;
pub use counters::{CounterCorrection, daily_counter_use, estimated_counters, is_counter_held, skip_counter};
pub use estimated_names::has_estimated_number;
pub use fetches::{LostFetches, UNFETCHED_MAX, is_first_fetch, lost_fetches};
pub(crate) use fetches::{resume_fetch, take_fetch_doubt};
pub use former_cluster::{former_cluster_of, lineage, runs_pending_steps};
pub use isolation::{
    Isolated, OriginalMembers, check_contact, end_of_isolation, isolated_since_ms, knows_original, original_members,
};
pub(crate) use late_changes::expire_staged_contents;
pub(crate) use late_changes::unstage;
pub(crate) use late_files::LateRun;
pub use late_files::{
    LATE_CHANGES_MAX, LateChange, LateChanges, LateDelivery, LateDeliveryState, LateItem, LateKey, LatePlan,
    LateRecord, LateRemark, LateTables, LateVerdict, OldSiteState, Parting, StageLateContents,
};
pub(crate) use late_runs::doubt_selected_copies;
pub use lost_period::{
    GuardsDoubt, doubted_senders, extend_lost_period, guards_doubt, last_skipped_transfer, trust_guards,
};
pub(crate) use lost_period::{
    LostPeriod, lost_memory, lost_memory_of, lost_period, measure_lost_period, redate_guards_doubt, renew_guards_doubt,
};
pub use numbers::{choose_counter_gap, estimate_counter_gap, highest_counter, usual_counter_gap};
pub(crate) use pending_steps::doubt_other_steps;
pub use pending_steps::waits_after_restore;
pub use postponed::{copied_ms, is_past_postponed_copies, is_postponed, last_shared_ms, note_rollback, postpone};
pub use promoted::NewMainSite;
pub use promotion::{
    OldNode, Promotion, PromotionNotice, cluster_of_object, end_of_notices, is_only_successor_since,
    objects_shared_until_ms, old_nodes, promotion_at, promotion_from, promotion_notices, promotions,
    reason_for_holding,
};
pub use rejection::RecoveryRejection;
pub(crate) use repeated_uploads::{
    note_rejected_repetition, note_released_repetition, note_repeated_upload, successor_of,
};
pub use report::{Consequence, Effect, RecoveryReport, Way, latest_report};
pub use restore_point::restore_gaps_ms;
pub(crate) use restore_point::undo_gap_correction;
pub use restored::NewHome;
pub use routine::{Waivers, exchanges_files, report_after_late_files, withdraw_waivers};

/// The record of a restore of late files, and the use of the counters.
#[derive(Clone, Default)]
pub(crate) struct Recovery {
    late: LateTables,
    counters: crate::table::Table<(crate::AccountName, String), counters::CounterUse>,
}

impl Recovery {
    pub(crate) fn late(&self) -> &LateTables {
        &self.late
    }
}
