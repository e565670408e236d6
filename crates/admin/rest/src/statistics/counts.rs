//! Totals of transfers and events. They accumulate single rows or other totals.

use flotilla_api::{EventCounts, TransferStatistics};
use flotilla_model::{EventEnd, JournalEntry, Transfer, TransferState};

/// A failed run without files counts only until a retry succeeds, because the files that the retry fetches have their own rows.
pub(super) fn is_counted(row: &Transfer) -> bool {
    !row.is_run() || row.standing().state != TransferState::Processed
}

pub(super) fn count_transfer(sum: &mut TransferStatistics, row: &Transfer) {
    sum.count += 1;
    sum.bytes += row.length;
    match row.standing().state {
        TransferState::Processed => sum.processed += 1,
        TransferState::Held => sum.held += 1,
        state if state.is_failure() => sum.failed += 1,
        _ => sum.open += 1,
    }
}

pub(super) fn add_transfers(sum: &mut TransferStatistics, other: &TransferStatistics) {
    sum.count += other.count;
    sum.bytes += other.bytes;
    sum.processed += other.processed;
    sum.held += other.held;
    sum.failed += other.failed;
    sum.open += other.open;
}

pub(super) fn count_event(sum: &mut EventCounts, entry: &JournalEntry, needs_person: bool) {
    sum.published += 1;
    match entry.ended {
        Some((EventEnd::Completed, _)) => sum.completed += 1,
        Some((EventEnd::Discarded, _)) => sum.discarded += 1,
        Some((EventEnd::Expired, _)) => sum.expired += 1,
        Some((EventEnd::Cancelled, _)) => sum.cancelled += 1,
        None if needs_person => sum.failed += 1,
        None => sum.open += 1,
    }
}

pub(super) fn add_events(sum: &mut EventCounts, other: &EventCounts) {
    sum.published += other.published;
    sum.completed += other.completed;
    sum.failed += other.failed;
    sum.discarded += other.discarded;
    sum.expired += other.expired;
    sum.cancelled += other.cancelled;
    sum.open += other.open;
}
