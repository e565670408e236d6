//! Totals of transfers and events. They accumulate single rows or other totals.

use flotilla_api::{EventCounts, TransferStatistics};
use flotilla_model::{EventEnd, JournalEntry, State, Transfer, TransferState, UndeliveredKind, outcomes};

/// A failed run without files counts only until a retry succeeds, because the files that the retry fetches have their own rows.
pub(super) fn is_counted(row: &Transfer) -> bool {
    !row.is_run() || row.standing().state != TransferState::Processed
}

/// One transfer, counted in the state that lists show for it. Every table, tile and chart adds up these values.
pub(super) fn count_transfer(
    state: &State,
    row: &Transfer,
    undelivered: Option<UndeliveredKind>,
) -> TransferStatistics {
    let mut one = TransferStatistics { count: 1, bytes: row.length, ..TransferStatistics::default() };
    match row.standing().state {
        TransferState::Processed if undelivered.is_some() => one.undelivered = 1,
        TransferState::Processed if row.awaits_run() => one.awaiting_run = 1,
        TransferState::Processed if row.continued_by().is_some() => one.continued = 1,
        TransferState::Processed if row.has_open_side_delivery() => one.open_deliveries = 1,
        TransferState::Processed if outcomes::waiting_parts(state, row).next().is_some() => one.waiting_parts = 1,
        TransferState::Processed if outcomes::has_untracked_parts(state, row) => one.untracked_parts = 1,
        TransferState::Processed => one.processed = 1,
        TransferState::Held => one.held = 1,
        TransferState::InProgress => one.open = 1,
        TransferState::Failed | TransferState::FailedSubtransmission | TransferState::Paused => one.failed = 1,
    }
    one.processed += one.awaiting_run + one.waiting_parts + one.untracked_parts + one.continued + one.open_deliveries;
    one.failed_deliveries = one.open_deliveries * u64::from(row.has_failed_side_delivery());
    if row.is_run() {
        one.runs = 1;
        one.failed_runs = one.failed;
        one.held_runs = one.held;
    } else if row.is_shown_as_rejected() {
        one.rejected = one.failed;
    }
    one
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
