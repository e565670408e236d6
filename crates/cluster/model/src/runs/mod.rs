//! Runs of routes: the files and the progress of an event between its steps.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `run`, `changes` | the state of a run, and the changes that its steps make |
//! | `work_files` | the files that a run works on |
//! | `reservations` | the files that no other run may select |
//! | `values`, `conditions` | the values that `read` has found, and the steps that `when` excludes |
//! | `results` | the results of a step, until it ends |
//! | `failure_branch` | the way into the steps after `on-failure`, and back |
//! | `deliveries` | steps that have several files in flight |
//! | `publishing` | files that go to receivers of their own, and start their routes |
//! | `archive_members` | the files of an archive that get transfers of their own |
//! | `branches`, `branch_operations` | steps with several destinations, and operator actions on them |
//! | `delivery_events` | events that deliver files to one destination |
//! | `work_area`, `work_area_changes` | files that exist only in a run |
//! | `fetched`, `fetched_file` | files fetched from sites |
//! | `file_fault`, `lost_reports` | failures that a partner may learn of; steps that were never reported |
//! | `current_route` | retries with the current route |
//! | `test_runs` | runs in a private copy of the state, for tests of routes |
//! | `site_wait` | steps that cannot use their site |
//! | `ends` | the reactions of all subjects to the end of a run |
//! | `setbacks` | failures, waits, interruptions and unknown outcomes |
//! | `timeouts` | expired events and lost leases |
//! | `attempts` | the start of a step, and the result of an attempt |
//! | `publish_step` | the publication of an event's own file |
//! | `operations` | operator actions on events |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod archive_members;
mod attempts;
mod branch_operations;
mod branches;
mod changes;
mod command;
mod conditions;
mod current_route;
mod deliveries;
mod delivery_events;
mod ends;
mod failure_branch;
mod fetched;
mod fetched_file;
mod file_fault;
mod lost_reports;
mod operations;
mod publish_step;
mod publishing;
mod rejection;
mod reservations;
mod results;
mod run;
mod setbacks;
mod site_wait;
pub(crate) mod snapshot;
mod test_runs;
mod timeouts;
mod values;
mod work_area;
mod work_area_changes;
mod work_files;

use crate::correction::Correction;
use crate::ids::{EventId, Sha256};
use crate::indexed_table::IndexedTable;
use crate::names::AccountName;
use crate::table::Table;

pub use crate::routes::NamedValues;
pub(crate) use archive_members::ArchiveLinks;
pub(crate) use attempts::{begin_step, complete, take_result};
pub(crate) use branch_operations::act_on_deliveries;
pub use branches::{BranchProgress, is_side_delivery};
pub(crate) use branches::{
    Branches, await_deliveries, await_failed_deliveries, drop_held_fallback, note_dead_letter, note_end_of_delivery,
};
pub(crate) use branches::{awaits_other_site, needs_all_sites};
pub(crate) use changes::reserve;
pub use command::{ChangeRun, PublishFile, RunCommand};
pub use conditions::skips_every_delivery;
pub use current_route::is_current_route_of;
pub(crate) use current_route::retry_with_current_route;
pub use deliveries::{DELIVERIES_MAX, Deliveries, DeliveryState, SendFollowUp};
pub(crate) use deliveries::{report_deliveries, resolve_deliveries};
pub(crate) use delivery_events::start_resend;
pub(crate) use ends::{finish_event, finish_event_sparing};
pub(crate) use failure_branch::{
    FailureWork, begin_failure_branch, end_failure_branch, has_finished_before, target_of,
};
pub use fetched_file::FetchedFile;
pub use file_fault::{FileFault, fails_after_delivery, file_fault};
pub(crate) use lost_reports::record_spare_reports;
pub(crate) use operations::{change_events, revive_event};
pub(crate) use publishing::is_collected;
pub use publishing::{PublishedFile, waiting_since_ms};
pub use rejection::RunRejection;
pub use reservations::reserved_files;
pub(crate) use reservations::{
    are_selections_indexed, contents_selected_by_others, note_selection, reserved_by_others, runs_with, selected_beside,
};
pub(crate) use results::drop_results;
pub use run::{DOWNLOADS_MAX, Inputs, RUN_FILES_MAX, RemoteFate, RunChange, RunFailure, StepProgress, WorkFile};
pub(crate) use run::{RouteRun, RunNotes};
pub(crate) use setbacks::{bury_event, mark_outcome_unknown};
pub use site_wait::SiteChange;
pub use test_runs::TestSubject;
pub(crate) use timeouts::{expire_events, return_leases, run_timers};
pub use values::RunValues;
pub(crate) use work_area::RunPlacements;
pub use work_area::{
    Conclusion, Original, OriginalFate, exposes_decrypted_file, finished_steps, is_in_folder, is_placed, is_same_place,
    pending_expiries,
};
pub(crate) use work_area_changes::files_for_quarantine;
pub(crate) use work_files::{Naming, check_run_paths, forget_run, give_name, record_of, remove_name, set_work_files};

/// The state of each run between its steps, and the counters and fetched files that outlast a run.
#[derive(Clone, Default)]
pub struct Runs {
    rows: Table<EventId, RouteRun>,
    files: IndexedTable<EventId, Vec<WorkFile>>,
    /// The results of unfinished steps, in order.
    results: Table<(EventId, u32), WorkFile>,
    /// By event and step: the part of [`crate::Deliveries`] that the step's progress cannot express.
    delivery_states: Table<(EventId, u32), std::collections::BTreeMap<u32, DeliveryState>>,
    placements: Table<EventId, RunPlacements>,
    counters: Table<(AccountName, String), u64>,
    fetched: Table<(Sha256, Sha256), FetchedFile>,
    downloads: Table<EventId, String>,
    /// The files whose outcome somebody expects.
    pub(crate) watches: IndexedTable<crate::outcomes::OutcomeKey, crate::outcomes::OutcomeWatch>,
    /// The account of each run that has selected files. Derived, and not stored.
    selecting: IndexedTable<EventId, AccountName>,
}

impl Runs {
    pub(crate) fn rows(&self) -> &Table<EventId, RouteRun> {
        &self.rows
    }

    /// The files of runs that work on something other than the received file.
    pub fn files(&self) -> &Table<EventId, Vec<WorkFile>> {
        &self.files
    }

    /// The events that have files of this account in [`Runs::files`].
    pub(crate) fn with_files_of(&self, account: &AccountName) -> impl Iterator<Item = EventId> {
        self.files.with(account.clone()).map(|(event, _)| *event)
    }

    pub(crate) fn results(&self) -> &Table<(EventId, u32), WorkFile> {
        &self.results
    }

    pub(crate) fn delivery_states(&self) -> &Table<(EventId, u32), std::collections::BTreeMap<u32, DeliveryState>> {
        &self.delivery_states
    }

    pub(crate) fn placements(&self) -> &Table<EventId, RunPlacements> {
        &self.placements
    }

    /// The last value of `{counter}`, by account and name pattern.
    pub fn counters(&self) -> &Table<(AccountName, String), u64> {
        &self.counters
    }

    pub fn fetched(&self) -> &Table<(Sha256, Sha256), FetchedFile> {
        &self.fetched
    }

    /// The remote paths of the files that a `fetch` step is reading, one on each line.
    pub fn downloads(&self) -> &Table<EventId, String> {
        &self.downloads
    }

    pub(crate) fn end_cut_offs(&mut self, by: Correction) {
        self.rows.change_all(|run| {
            run.notes.change(|notes| notes.cut_offs_ms.change(|all| by.end_cut_offs(all)));
        });
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.watches.change_all(|row| row.redate(by));
        self.fetched.change_all(|row| by.redate(&mut row.since_ms));
        self.rows.change_all(|run| {
            run.notes.change(|notes| notes.hold.iter_mut().for_each(|hold| hold.redate(by)));
        });
    }
}
