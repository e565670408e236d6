//! Adds, changes and evicts the rows of the transfer log.

use std::sync::Arc;

use super::Transfers;
use super::counting::count_new_transfer;
use super::marks::keep_if_waiting;
use super::report::Volume;
use super::transfer::{Transfer, TransferState};
use crate::history::{self, Amendment};
use crate::ids::{NodeId, TransferId, WorkerId};
use crate::names::AccountName;
use crate::protocol::Protocol;
use crate::queue::{MAX_REPORTS, keep_reports};
use crate::state::State;
use crate::step_report::StepReport;
use crate::tracking::{self, TransferChange};
use crate::{as2, parameter_names};

/// The number of old rows that an eviction passes over.
const STAYING_ROWS_MAX: usize = 100;

impl Transfers {
    /// Updates a transfer, and keeps the counts of failed and undelivered files in line with it. Use this for every change that can alter
    /// the standing or the mark.
    pub(crate) fn change<R>(&mut self, id: TransferId, change: impl FnOnce(&mut Transfer) -> R) -> Option<R> {
        let counted_as = |row: &Transfer| (row.standing().state.is_failure(), row.marked_as());
        let (answer, before, after, volume) = self.rows.update(&id, |row| {
            let before = counted_as(row);
            let answer = change(row);
            (answer, before, counted_as(row), Volume::of_file(row.length))
        })?;
        self.index_notable(id);
        if before != after {
            self.count_for_transfer(id, |figures| {
                if before.0 != after.0 {
                    figures.failed = if after.0 { figures.failed.plus(volume) } else { figures.failed.minus(volume) };
                }
                if let Some(kind) = before.1 {
                    let sum = figures.volume_of(kind);
                    *sum = sum.minus(volume);
                }
                if let Some(kind) = after.1 {
                    let sum = figures.volume_of(kind);
                    *sum = sum.plus(volume);
                }
            });
        }
        Some(answer)
    }

    /// Updates whether a row may be evicted from a full log.
    pub(crate) fn index_transfer(&mut self, id: TransferId) {
        if self.rows.get(&id).is_some_and(|row| row.is_finished()) {
            self.ended.insert(id);
        } else {
            self.ended.remove(&id);
        }
    }

    /// The row stays in a full log until its eviction is allowed.
    pub(crate) fn add(&mut self, row: Transfer) {
        if row.brought_contents() {
            self.by_blob.insert(row.blob, row.id);
        }
        if !row.is_run() {
            self.by_account.insert((row.account.clone(), row.id));
        }
        if let Some(key) = request_key(&row) {
            self.by_request.insert(key);
        }
        let id = row.id;
        let is_returning_run = is_failed_run(&row) && !self.rows.contains(&id);
        self.rows.insert(id, row);
        self.index_notable(id);
        if is_returning_run {
            self.count_for_transfer(id, |sum| sum.evicted_failed_runs = sum.evicted_failed_runs.saturating_sub(1));
        }
    }

    /// Lets a full log drop the row.
    pub(crate) fn allow_eviction(&mut self, id: TransferId) {
        self.ended.insert(id);
    }

    /// Keeps the row in a full log, because work on its file continues.
    pub(crate) fn prevent_eviction(&mut self, id: TransferId) {
        self.ended.remove(&id);
    }
}

impl Transfer {
    pub(crate) fn add_reports(&mut self, worker: (NodeId, WorkerId), reports: &[StepReport]) {
        keep_reports(&mut self.steps, reports, MAX_REPORTS);
        self.worker = Some(worker);
    }
}

fn is_failed_run(row: &Transfer) -> bool {
    row.is_run() && row.standing().state.is_failure()
}

/// The row of a published file cannot be kept apart, so it stays while it bars a delivery.
fn is_barring_publication(state: &State, row: &Transfer) -> bool {
    !row.brought_contents() && crate::holds::bars_delivery(state, row)
}

/// Whether a published file still lies where no route has taken it. Only its row shows that.
fn is_unrouted_publication(state: &State, row: &Transfer) -> bool {
    !row.brought_contents()
        && row.marked_as() == Some(super::UndeliveredKind::NoRoute)
        && state.file(&row.account, &row.path).is_some_and(|file| file.transfer == row.id)
        && crate::legacy::has_gate(state)
}

/// The oldest finished row that need not stay.
fn oldest_finished(state: &State) -> Option<TransferId> {
    let is_needed = |row: &Transfer| is_barring_publication(state, row) || is_unrouted_publication(state, row);
    let may_go = |id: &TransferId| !state.transfers.get(id).is_some_and(is_needed);
    state.transfers.ended.iter().take(STAYING_ROWS_MAX + 1).copied().find(may_go)
}

/// The row that has to leave if too many stay. One that bars a delivery leaves last.
fn least_needed(state: &State) -> Option<TransferId> {
    let ended = &state.transfers.ended;
    let oldest = ended.first().copied().filter(|_| ended.len() > STAYING_ROWS_MAX)?;
    let bars_nothing = |id: &TransferId| !state.transfers.get(id).is_some_and(|row| is_barring_publication(state, row));
    Some(ended.iter().take(STAYING_ROWS_MAX + 1).copied().find(bars_nothing).unwrap_or(oldest))
}

/// Keeps the transfer log within its limit by evicting the oldest finished transfers.
pub(crate) fn prune(state: &mut State) {
    let limit = rows_max(state);
    // Remove up to two transfers per command. If the limit was lowered, the log then shrinks gradually, without a long pause.
    for _ in 0..2 {
        if state.transfers.rows.len() <= limit {
            return;
        }
        let Some(id) = oldest_finished(state).or_else(|| least_needed(state)) else { return };
        evict(state, id);
    }
}

fn rows_max(state: &State) -> usize {
    (state.parameters.number(parameter_names::MAX_TRANSFERS, 200_000) as usize).max(1)
}

/// Evicts up to `most` of the oldest rows, if nothing has happened to them since `before_ms`.
pub(crate) fn evict_expired(state: &mut State, before_ms: u64, most: usize) {
    let finished = state.transfers.ended.iter().take(most).filter_map(|id| state.transfers.get(id));
    let expired = finished.take_while(|row| row.stored_ms < before_ms).filter(|row| row.touched_ms() < before_ms);
    for id in expired.map(|row| row.id).collect::<Vec<_>>() {
        evict_if_finished(state, id);
    }
}

/// Returns whether the row has left the log.
pub(crate) fn evict_if_finished(state: &mut State, id: TransferId) -> bool {
    let may_go = state.transfers.ended.contains(&id)
        && state.transfers.get(&id).is_some_and(|row| !is_barring_publication(state, row));
    if may_go {
        evict(state, id);
    }
    may_go
}

/// Moves a row and its AS2 messages to the history.
fn evict(state: &mut State, id: TransferId) {
    state.transfers.ended.remove(&id);
    as2::keep_messages(state, id);
    if state.transfers.get(&id).is_some_and(is_failed_run) && state.formats().has(crate::Feature::FirstDay) {
        state.transfers.count_for_transfer(id, |sum| sum.evicted_failed_runs += 1);
    }
    let Some(row) = state.transfers.rows.remove(&id) else { return };
    if row.brought_contents() {
        state.transfers.by_blob.remove(&row.blob);
        super::recent_uploads::keep_if_recent(state, &row);
    }
    state.transfers.by_account.remove(&(row.account.clone(), row.id));
    if let Some(key) = request_key(&row) {
        state.transfers.by_request.remove(&key);
    }
    state.transfers.index_notable(row.id);
    state.as2.forget_arrival(row.id);
    as2::forget_dispatches(state, row.id);
    let dead_letter = row.event.filter(|event| state.queue.events().contains(event));
    if crate::legacy::has_gate(state) {
        state.archive.note_eviction(&row, dead_letter);
    } else if let Some(event) = dead_letter {
        state.archive.note_dead_letter(row.id, event);
    }
    history::keep_transfer(state, Arc::clone(&row));
    keep_if_waiting(state, row);
}

/// The time from which the log has every transfer; 0 if it has dropped none. Evictions leave no trace, so a gap in the ids counts as one
/// unless a restore explains it.
pub(crate) fn complete_since_ms(state: &State) -> u64 {
    let rows = &state.transfers;
    let has_gap = (rows.len() as u64) < state.header.last_transfer;
    let was_full = rows.len() >= rows_max(state) || rows.first().is_some_and(|(id, _)| id.0 > 1);
    let oldest = oldest_finished(state).and_then(|id| rows.get(&id));
    if has_gap && was_full { oldest.map_or(state.header.clock_ms, |row| row.stored_ms) } else { 0 }
}

/// The entry of a guest's file in the index by file request.
pub(super) fn request_key(row: &Transfer) -> Option<(AccountName, String, TransferId)> {
    if row.protocol != Protocol::Link {
        return None;
    }
    Some((row.account.clone(), row.path.folders().last()?.to_owned(), row.id))
}

/// Adds a row without a failure or a mark, so that [`Transfers::change`](crate::Transfers::change) counts those that it may have.
pub(crate) fn add_late_arrival(state: &mut State, row: &Transfer) {
    count_new_transfer(state, row, false);
    crate::file_archive::keep_received(state, row, row.stored_ms, 0);
    let mut plain = Transfer { state: TransferState::Processed, notes: Default::default(), ..row.clone() };
    plain.set_mark(None);
    state.transfers.add(plain);
}

pub(crate) fn report_to_transfer(
    state: &mut State,
    transfer: TransferId,
    worker: (NodeId, WorkerId),
    reports: &[StepReport],
) {
    if state.transfers.rows.update(&transfer, |row| row.add_reports(worker, reports)).is_none() {
        history::amend_later(state, transfer, || Amendment::Reports { worker, reports: reports.to_vec() });
    }
    for report in reports {
        tracking::track(state, transfer, TransferChange::StepEnded(Box::new(report.clone())));
    }
}
