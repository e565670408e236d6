//! The transfer log: what has happened to each received file, and the figures of each month.
//!
//! | file | subject |
//! |---|---|
//! | `rejection` | why commands are rejected |
//! | `transfer`, `log` | the rows; adding and removing them |
//! | `status`, `file_names` | a file's overall state, and its other names |
//! | `notes`, `own_run`, `run_states`, `run_names`, `selections` | what a run records in the transfers of its files |
//! | `spared_files` | the files of a scheduled run that do not share its problem |
//! | `deliveries` | the state of a file at each of its destinations |
//! | `earlier_deliveries` | the deliveries that a resubmission may repeat |
//! | `undelivered`, `marks`, `waiting_rows` | files that nothing delivers |
//! | `unit_rows` | a row without the work of other units |
//! | `notable` | the index of failed and waiting rows |
//! | `report`, `counting` | monthly figures |
//! | `recent_uploads` | recognising a repeated proposal after its row has left the log |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod counting;
mod deliveries;
mod earlier_deliveries;
mod file_names;
mod log;
mod marks;
mod notable;
mod notes;
mod own_run;
mod recent_uploads;
mod rejection;
mod report;
mod run_names;
mod run_states;
mod selections;
pub(crate) mod snapshot;
mod spared_files;
mod status;
mod transfer;
mod undelivered;
mod unit_rows;
mod waiting_rows;

use std::ops::Deref;

use crate::ids::{BlobId, TransferId};
use crate::names::AccountName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::table::Table;

use crate::correction::Correction;
pub use crate::protocol::Protocol;
pub use crate::recovery::restore_gaps_ms;
pub(crate) use counting::{DROPPED_PER_TICK, count_delivery, count_final_name, count_new_transfer};
pub use deliveries::{
    DeliveryStatus, TransferDelivery, deliveries_of, has_reached_account, sites_despite_problem, status_of_placement,
};
pub(crate) use deliveries::{note_delivery, note_missing_delivery};
pub use earlier_deliveries::{EarlierDeliveries, EarlierDelivery, earlier_deliveries};
pub(crate) use file_names::NameBound;
pub use file_names::{DeliveryId, KnownName, NameScope};
pub(crate) use log::{
    add_late_arrival, complete_since_ms, evict_expired, evict_if_finished, prune, report_to_transfer,
};
pub(crate) use marks::{
    MarkChange, change_mark, clear_marks_of_selected, keep_fault, note_nothing_left, note_outdated,
    note_replaced_steps, note_unmet_conditions, owed_steps, return_to_log,
};
pub use notable::RESTORE_KIND;
pub use notes::has_waiting_notes;
pub(crate) use notes::{AddressedNote, TransferNote, send_notes, take_note, track_if_changed, work_on_notes};
pub(crate) use own_run::{OwnRunChange, note_own_run};
pub use rejection::TransferRejection;
pub(crate) use report::check_reports;
pub use report::{Month, MonthlyFigures, ReportStart, Volume, report_start};
use report::{ReportRow, merged};
pub(crate) use run_names::{
    carried_at, carried_by, carried_by_all, name_at_site, note_name, note_placed, note_results, note_selection,
    note_sent, transfer_at, whole_transfer_at,
};
pub use run_states::reason_of;
pub(crate) use run_states::{
    abandon_transfers, both_reasons, other_transfers, restart_run, spread_decision, spread_state, spread_success,
    transfers_of_run,
};
pub(crate) use selections::{note_selecting_step, reports_by_transfers};
pub(crate) use spared_files::{delivered_files, spare_finished_elsewhere};
pub(crate) use status::OtherRun;
pub use status::{TransferNotes, TransferStatus};
pub(crate) use transfer::redate_transfer;
pub use transfer::{Transfer, TransferState};
pub(crate) use undelivered::Undelivered;
pub use undelivered::{NotDelivered, UndeliveredKind, awaited_run, undelivered_kinds, waiting_files};
pub(crate) use waiting_rows::WaitingTransfers;
pub use waiting_rows::{accounts_with_too_many_waiting_files, omitted_waiting_files, waiting_transfers};

/// The transfer log, readable as a table, and the monthly figures.
#[derive(Clone, Default)]
pub struct Transfers {
    rows: Table<TransferId, Transfer>,
    /// Ordered by month first, so that the oldest figures are dropped first.
    report_rows: Table<(Month, AccountName), ReportRow>,
    /// At most one row.
    report_starts: Table<(), ReportStart>,
    recent_uploads: crate::indexed_table::IndexedTable<BlobId, recent_uploads::RecentUpload>,
    // Derived from the tables, and not stored.
    by_blob: OrderedMap<BlobId, TransferId>,
    ended: OrderedSet<TransferId>,
    /// Without the rows of runs that had no file.
    by_account: OrderedSet<(AccountName, TransferId)>,
    /// The files of guests, by their folder.
    by_request: OrderedSet<(AccountName, String, TransferId)>,
    notable: notable::NotableTransfers,
    /// Set only while an administrator's command is applied.
    pub(crate) author: Option<Box<crate::reconciliation::Authorship>>,
}

impl Transfers {
    pub(crate) fn by_blob(&self) -> &OrderedMap<BlobId, TransferId> {
        &self.by_blob
    }

    /// The transfer that has brought these contents, while the log has it.
    pub fn upload_of(&self, contents: BlobId) -> Option<&Transfer> {
        self.get(self.by_blob.get(&contents)?)
    }

    /// The last file that an account of this name has received, while the log has its row.
    pub fn newest_of(&self, account: &AccountName) -> Option<&Transfer> {
        self.of_account(account, TransferId(u64::MAX)).next()
    }

    /// The files of an account of this name whose ids are below `before`, newest first.
    pub fn of_account<'a>(
        &'a self,
        account: &AccountName,
        before: TransferId,
    ) -> impl Iterator<Item = &'a Transfer> + use<'a> {
        let ids = self.by_account.range((account.clone(), TransferId(0))..(account.clone(), before));
        ids.rev().filter_map(move |(_, id)| self.rows.get(id))
    }

    /// The files that guests have uploaded into the folder of a file request.
    pub(crate) fn of_request(&self, account: &AccountName, folder: &str) -> impl Iterator<Item = &Transfer> {
        let key = |id| (account.clone(), folder.to_owned(), TransferId(id));
        self.by_request.range(key(0)..=key(u64::MAX)).filter_map(|(.., id)| self.rows.get(id))
    }

    pub(crate) fn ended(&self) -> &OrderedSet<TransferId> {
        &self.ended
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        if by.is_forward() {
            self.move_figures(by);
        }
        self.rows.change_all(|row| redate_transfer(row, by));
        self.recent_uploads.change_all(|row| by.redate(&mut row.stored_ms));
        self.report_starts.change_all(|row| by.redate(&mut row.since_ms));
        let month = Month::containing(by.to_ms);
        for (key, row) in self.report_rows.clone().iter().filter(|(key, _)| key.0 > month) {
            self.report_rows.remove(key);
            let key = (month, key.1.clone());
            let sum = self.report_rows.get(&key).map_or(*row, |other| merged(row, other));
            self.report_rows.insert(key, sum);
        }
    }
}

impl Deref for Transfers {
    type Target = Table<TransferId, Transfer>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
