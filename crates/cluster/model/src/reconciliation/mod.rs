//! Shows that each received file has left exactly once. See `docs/design/reconciliation.md`.
//!
//! | file | subject |
//! |---|---|
//! | `fact`, `addressee` | the facts in a transfer's row, and their destinations |
//! | `recording` | the way of a fact into its row, and the person behind it |
//! | `plans`, `handovers`, `endings` | the facts of what is owed, what has arrived, and what has stopped |
//! | `failure_steps` | the ends of deliveries after `on-failure`, and corrections of those steps |
//! | `triggers` | files that have arrived without their trigger |
//! | `values`, `amount` | the values that routes have read; exact sums |
//! | `ledger`, `obligation` | the facts of one row, replayed up to a time |
//! | `rows`, `old_rows` | the deliveries of one row; rows from before the facts |
//! | `reconciler`, `equation`, `exception` | the sum over many rows, and its result |
//! | `questions` | events that have had an unknown outcome before |
//! | `late_receipts` | AS2 receipts that contradict a recorded outcome |
//! | `contests` | deliveries on which both clusters have worked after a recovery |
//! | `shares` | deliveries to shared folders |
//! | `collections` | members' files that the owner of a shared folder takes on |
//! | `onward` | deliveries to an account whose own runs take the file further |
//! | `part_progress` | the destinations that have, or lack, one part of an archive |
//! | `stranded` | files that leave the reach of their schedule |
//! | `side_files` | trigger files and answers |
//! | `hold_mails` | the mails about holds |
//! | `gaps` | the records that a period lacks |

mod addressee;
mod amount;
mod collections;
mod contests;
mod endings;
mod equation;
mod exception;
mod fact;
mod failure_steps;
mod gaps;
mod handovers;
mod hold_mails;
mod late_receipts;
mod ledger;
mod obligation;
mod old_rows;
mod onward;
mod part_progress;
mod plans;
mod questions;
mod reconciler;
mod recording;
mod rows;
mod shares;
mod side_files;
mod stranded;
mod triggers;
mod values;

pub use addressee::Addressee;
pub use amount::Amount;
pub(crate) use collections::{
    has_delivery, is_left_to, note_download_by_owner, note_last_part, note_new_name, note_uncollected, uploader_of,
};
pub(crate) use contests::note_contests;
pub(crate) use endings::{
    has_one_reference, note_end, note_last_reference, note_left_out, note_lost_name, note_lost_selections, note_mark,
    note_part, note_run_state, note_takeover, note_unmet_condition,
};
pub use equation::{Equation, SumKey, Tally};
pub use exception::{Exception, ExceptionKind};
pub use fact::Decider;
pub(crate) use fact::{Contest, ContestKind, Fact, Occasion, PartNews};
pub(crate) use failure_steps::{note_kept_failure_steps, note_sent_by_failure_step};
pub use gaps::{RecordGap, RecordGapKind, gap_of_old_row, gaps_of_missing, old_stored_files, record_gaps};
pub(crate) use handovers::{
    note_calls, note_denial, note_doubts, note_finished_files, note_links, note_publication, note_repeated_members,
};
pub(crate) use hold_mails::note_hold_mail;
pub use hold_mails::recorded_hold_mails;
pub(crate) use late_receipts::{LATE_REFUSAL, has_made_up_for_refusals, late_refusals, note_late_receipt};
pub use part_progress::PartProgress;
pub(crate) use plans::{
    note_final_name, note_new_row, note_own_plan, note_plan, note_restart, note_split, note_split_file,
};
pub use questions::may_ask_again;
pub use reconciler::{EXCEPTIONS_MAX, Reconciler, Reconciliation, ReconciliationScope};
pub(crate) use recording::{Authorship, note_late_row, with_author};
pub use rows::{
    RecordedDelivery, delivery_counts, has_arrived_unchanged, may_have_got, recorded_deliveries, unconfirmed_messages,
};
pub(crate) use shares::{note_readable, note_repetition_by_sender, note_shared_copy, note_unread};
pub(crate) use side_files::note_side_files;
pub use side_files::{SideFile, recorded_side_files};
pub(crate) use stranded::{mark_if_missed, note_diversion, note_lost_places, note_removed_name};
pub(crate) use triggers::{note_corrected_step, note_owed_triggers};
pub use values::kept_values;
pub(crate) use values::note_values;
