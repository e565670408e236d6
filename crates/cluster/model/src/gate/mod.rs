//! The gate before every delivery, and the facts by which it judges. See `docs/design/gate.md`.
//!
//! | file | subject |
//! |---|---|
//! | `standing`, `verdicts` | the facts of a file, and how checks, guards and partners change them |
//! | `continuations` | files that arrive by appending, or in blocks |
//! | `passage` | a step at the gate: its run, its files and their recipients |
//! | `admission` | the commands that must pass, and the effects of a closed gate |
//! | `ruling`, `objection` | the gate's questions, and the reasons for a hold |
//! | `flights`, `copies` | deliveries in progress, and those that have happened |
//! | `uploads` | temporary files that a site may have collected |
//! | `aliases` | sites that lead to the same folder |
//! | `refusals` | failed sends of files without a guard |
//! | `fallbacks` | the steps after `on-failure` |
//! | `same_folder`, `target_folder`, `served_folders` | steps that lead to a folder which has the file, also without a guard |
//! | `repeated_sends` | two steps of one route for the same path |
//! | `archives` | duplicates among unpacked files, and the members of a rejected archive |
//! | `share_entries` | steps that deliver by writing into a shared folder |
//! | `sender_entries` | moves and copies into a shared folder by the sender itself |
//! | `shared_uploads` | guarded uploads that are delivered by becoming readable |
//! | `shared_again` | further runs of a file that has been readable in a shared folder |
//! | `withheld_copies` | copies that enter a shared folder before their checks |
//! | `shares` | twins that other accounts may have downloaded |
//! | `later_runs` | files that await a schedule which shares them, or their shared folder's owner |
//! | `parts`, `part_runs` | the parts of an archive that such runs, or downloads, take one by one |
//! | `missed_destinations` | where the lost parts should have gone |
//! | `portion`, `lineage`, `part_copies` | the share of a file that a step's result stands for, and its deliveries |
//! | `repeated_results` | results of a file without a guard that a resubmission has made again |
//! | `other_runs` | files that several runs have at the same time |
//! | `packed` | archives that a step has made of several guarded files |
//! | `lost_originals` | originals that `afterwards` must deliver although their names are gone |
//! | `places` | paths at sites: the latest version, and the trigger that must follow |
//! | `consent` | the effects of a release and of a rejection |
//! | `certainty` | the doubts that forbid reporting a file as not delivered |
//! | `downloads`, `pieces` | files that a shared folder's owner takes without a run |
//! | `coverage` | the destinations that a release covers |
//! | `late` | the facts that a restore of late files brings |
//! | `collectors` | the guards of schedules and other accounts that a run's files have yet to reach |
//! | `lost_periods` | the questions after a recovery |
//! | `old_fetches`, `recent_fetches` | files that may have been fetched before |
//! | `follow_ups` | triggers and commands that a recovery has parted from their files |
//! | `adoption` | the standings of files from before the gate |
//! | `expiry`, `snapshot` | the end of a standing; the tables in a snapshot |

mod admission;
mod adoption;
mod aliases;
mod archives;
mod certainty;
mod collectors;
mod consent;
mod continuations;
mod copies;
mod coverage;
mod downloads;
mod expiry;
mod fallbacks;
mod flights;
mod follow_ups;
mod late;
mod later_runs;
mod lineage;
mod lost_originals;
mod lost_periods;
mod missed_destinations;
mod objection;
mod old_fetches;
mod other_runs;
mod packed;
mod part_copies;
mod part_runs;
mod parts;
mod passage;
mod pieces;
mod places;
mod portion;
mod recent_fetches;
mod refusals;
mod repeated_results;
mod repeated_sends;
mod ruling;
mod same_folder;
mod sender_entries;
mod served_folders;
mod share_entries;
mod shared_again;
mod shared_uploads;
mod shares;
pub(crate) mod snapshot;
mod standing;
mod target_folder;
mod uploads;
mod verdicts;
mod withheld_copies;

use crate::correction::Correction;
use crate::ids::{Sha256, TransferId};
use crate::indexed_table::IndexedTable;
use crate::table::Table;

pub(crate) use admission::{
    DeliveryPermit, admit_call, admit_change, admit_publication, end_barred_run, stop_rejected_upload,
};
pub use admission::{has_cut_off, is_closed, must_record_call};
pub(crate) use adoption::{adopt_transfer, begin_adoption, continue_adoption, note_unseen_run};
pub use aliases::{SiteLocation, aliases_of};
pub(crate) use archives::note_repeated_parts;
pub(crate) use certainty::{has_payable_twin, may_have_arrived};
pub use consent::{
    EarlierCopies, earlier_copies, has_guarded_file, has_new_copies, is_plain_resend, known_copies, own_copies,
    was_released_before,
};
pub(crate) use consent::{
    has_no_further_objection, has_objections, is_later_repetition, is_spared_by_rejection, note_hold, note_lifted_hold,
    note_rejection, note_release, note_visible_hold, objected_files, replace_file,
};
pub(crate) use continuations::{GrowingFile, note_detour};
pub(crate) use copies::{
    RefusedCopy, delivered_twin, end_run, has_delivered_all, has_finished_last_send, has_only_other_sites, is_last_run,
    lacks_only_report, note_late_confirmation, note_late_refusal, only_twin_at, proves_absence, repeats_other_part,
};
pub use downloads::depends_on_download;
pub(crate) use downloads::{check_large_folder, follow_download, is_read_back, note_filing};
pub(crate) use expiry::{EXAMINED_PER_TICK, expire};
pub use fallbacks::is_finished_fallback;
pub(crate) use fallbacks::{copies_after_failure, has_delivered_at};
pub use flights::left_out;
pub(crate) use flights::{
    doubt_flights, end_calls, forget_places, leave_out_for, move_flights, note_arrivals, note_send_state,
};
pub(crate) use late::{LateFacts, LateStanding};
pub(crate) use later_runs::{
    awaits_other_owner, awaits_owner, awaits_staging, gets_copies, has_gone_beyond_shares, is_awaited_at,
    note_stranded_upload, routes_after_staging,
};
pub(crate) use lineage::{note_sources, trace_results};
pub use lost_originals::LostOriginals;
pub(crate) use lost_periods::{
    may_doubt_run, note_abandoned_run, note_late_twin, note_refetched_file, note_run_by_name,
};
pub(crate) use old_fetches::{may_repeat_old_fetch, note_old_fetch, note_uncertain_download};
pub(crate) use other_runs::{files_in_other_runs, files_with_part_in_other_runs};
pub(crate) use packed::{packed_records, with_packed};
pub(crate) use part_copies::{digest_of_part, files_with_unsent_part, has_equal_parts};
pub(crate) use part_runs::{follow_parts, note_passed_parts};
pub(crate) use parts::{
    has_waiting_part, have_parts_lost_schedule, mark_for_parts, may_get_part_back, note_selected_parts,
};
pub use places::arrived_elsewhere;
pub(crate) use places::note_places;
pub(crate) use recent_fetches::note_recent_fetch;
pub(crate) use refusals::has_failed_to_send;
pub(crate) use repeated_results::{is_doubled_without_guard, repeated_results};
pub(crate) use sender_entries::{FolderEntries, SenderEntry};
pub(crate) use served_folders::ServedFolders;
pub(crate) use shared_again::{check_repeated_sharing, is_finally_shared, is_still_delivered, repeating_step};
pub(crate) use shared_uploads::{
    is_release_outdated, note_readable_upload, note_unread_upload, unread_upload, unshared_upload,
};
pub(crate) use shares::{
    awaited_sharing, awaits_guard, awaits_own_guard, check_large_folder_in_share, check_name_in_share,
    collectable_twin, doubt_in_share, has_entered_share, has_entered_share_in, note_collectable_repetition,
    note_collectable_twin, note_doubt_in_share,
};
pub(crate) use standing::{Bar, note_results, note_selection};
pub(crate) use uploads::{begin_upload, forget_upload};
pub use uploads::{begun_upload, must_record_upload};
pub use verdicts::is_withheld_from;
pub(crate) use verdicts::{
    checks_of, is_only_doubted, is_withheld, note_cancellation, note_checks, note_guard, note_guest_file,
    note_lost_name, note_resubmission, note_unchecked_name, reopened_file, withdraw_file, withdraw_folder,
};
pub use withheld_copies::was_readable_in_share;
pub(crate) use withheld_copies::{
    CopySearch, has_only_withheld_copies, note_lost_copy, note_readable_copies, stopped_copy,
};

/// The standings of files and their deliveries.
#[derive(Clone, Default)]
pub(crate) struct Gate {
    /// A file without a row has passed no guard, and nothing bars it.
    standings: IndexedTable<TransferId, standing::Standing>,
    deliveries: Table<copies::DeliveryKey, copies::DeliveryRecord>,
    flights: IndexedTable<flights::FlightKey, flights::Flight>,
    versions: IndexedTable<Sha256, places::LatestVersion>,
    /// One row while the files from before the upgrade get their standings.
    adoption: Table<(), adoption::Adoption>,
    /// The standing at which expiry continues, unless that is the first.
    next_to_examine: Table<(), TransferId>,
}

impl Gate {
    pub(crate) fn is_adopting(&self) -> bool {
        !self.adoption.is_empty()
    }

    /// The account whose guard has judged the file.
    pub(crate) fn sender_of(&self, file: TransferId) -> Option<&crate::AccountName> {
        self.standings.get(&file)?.sender.as_ref()
    }

    pub(crate) fn bar_of(&self, file: TransferId) -> Option<Bar> {
        self.standings.get(&file)?.bar
    }

    /// Whether a person has decided against the file.
    pub(crate) fn is_refused(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| matches!(row.bar, Some(Bar::Rejected | Bar::Replaced { .. })))
    }

    pub(crate) fn is_withdrawn(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.is_withdrawn)
    }

    /// Whether the records prove that no delivery of the file has begun.
    pub(crate) fn is_unsent(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.is_guarded && !row.has_left)
    }

    pub(crate) fn has_passed_guard(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.is_guarded && row.bar.is_none())
    }

    /// Whether the file was never delivered, because a late block has made a longer one of it.
    pub(crate) fn is_continued(&self, file: TransferId) -> bool {
        self.standings
            .get(&file)
            .is_some_and(|row| row.next_block_due_ms.is_some() && matches!(row.bar, Some(Bar::Replaced { .. })))
    }

    pub(crate) fn is_unrouted_guest_file(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.is_unasked)
    }

    pub(crate) fn received_ms(&self, file: TransferId) -> Option<u64> {
        self.standings.get(&file)?.received_ms
    }

    /// Whether a guard has passed the file in one piece, and no run has made all its deliveries.
    pub(crate) fn is_open_whole(&self, file: TransferId) -> bool {
        self.has_passed_guard(file) && self.standings.get(&file).is_some_and(|row| !row.is_processed && !row.has_parts)
    }

    pub(crate) fn is_in_one_piece(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| !row.has_parts)
    }

    pub(crate) fn has_records(&self, file: TransferId) -> bool {
        self.records_of(file).next().is_some()
    }

    /// The forms that the file has had. Some may be deleted.
    pub(crate) fn contents_of(&self, file: TransferId) -> impl Iterator<Item = crate::BlobId> {
        self.standings.get(&file).into_iter().flat_map(|row| &row.contents).copied()
    }

    pub(crate) fn is_guarded(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.is_guarded)
    }

    pub(crate) fn end_cut_offs(&mut self, by: Correction) {
        self.standings.change_all(|row| by.end_cut_offs(&mut row.cut_offs_ms));
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.standings.change_all(|row| {
            by.redate(&mut row.since_ms);
            by.prolong(&mut row.kept_until_ms);
            row.received_ms.iter_mut().chain(&mut row.next_block_due_ms).for_each(|at_ms| by.redate(at_ms));
        });
    }
}

impl crate::State {
    /// Whether the records prove that no delivery of the guarded file has begun.
    pub fn is_unsent(&self, file: TransferId) -> bool {
        self.gate.is_unsent(file)
    }
}

pub(crate) fn digest_of(text: &str) -> Sha256 {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    Sha256(digest.as_ref().first_chunk().copied().unwrap_or_default())
}

pub(crate) fn short_digest_of(text: &str) -> u64 {
    u64::from_le_bytes(digest_of(text).0.first_chunk().copied().unwrap_or_default())
}
