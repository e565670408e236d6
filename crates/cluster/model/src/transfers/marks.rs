//! Keeps the marks of undelivered files true while operators, runs and the log's limit act on their transfers.

use std::sync::Arc;

use super::Transfers;
use super::file_names::NameScope;
use super::notes::{TransferNote, send_notes};
use super::run_states::other_transfers;
use super::transfer::Transfer;
use super::undelivered::{Undelivered, UndeliveredKind, undelivered_kinds, waiting_transfers};
use crate::files::{self, TemporaryNames};
use crate::ids::{EventId, TransferId};
use crate::queue::EventRecord;
use crate::routes::{Step, passing_steps};
use crate::runs::{FileFault, WorkFile};
use crate::state::State;
use crate::tracking::{self, TransferChange};

/// The kinds among `owed` that `steps` do not make up for. Any step that carries the file can replace another one, but a webhook cannot.
fn left_out(mut owed: Vec<String>, steps: &[Step]) -> Option<Undelivered> {
    let mut substitutes = 0;
    for kind in passing_steps(steps).map(Step::kind) {
        match owed.iter().position(|other| other == kind) {
            Some(at) => drop(owed.remove(at)),
            None => substitutes += usize::from(kind != "webhook"),
        }
    }
    owed.drain(..substitutes.min(owed.len()));
    (!owed.is_empty()).then_some(Undelivered::DeliverySkipped(owed))
}

impl Transfer {
    /// Marks a file that a run has selected, unless the run has sent it before it failed.
    pub(super) fn mark_as_skipped_by(&mut self, event: EventId, mark: &Undelivered) {
        let mut results = self.names().iter().filter_map(|name| match &name.place {
            NameScope::Site { delivery, sent_ms, .. } if delivery.event() == event => Some(sent_ms.is_some()),
            _ => None,
        });
        let was_sent = results.next() == Some(true) && results.all(|is_sent| is_sent);
        if !was_sent && !self.is_run() {
            self.set_mark(Some(mark.clone()));
        }
    }
}

impl Transfers {
    pub(crate) fn mark_transfer(&mut self, id: TransferId, mark: Option<Undelivered>) {
        if self.rows.get(&id).is_some_and(|row| row.mark() != mark.as_ref()) {
            self.change(id, |row| row.set_mark(mark));
        }
    }

    /// Updates the mark of a transfer whose own run starts again with `steps`, after it has left the steps `owed` undone.
    pub(crate) fn note_new_steps(&mut self, id: TransferId, mut owed: Vec<String>, steps: &[Step]) {
        let mark = self.rows.get(&id).and_then(Transfer::mark);
        match mark {
            Some(Undelivered::DeliverySkipped(earlier)) => owed.extend(earlier.iter().cloned()),
            // The file still has no route.
            Some(Undelivered::NoRoute { .. } | Undelivered::AwaitsRun { .. })
                if steps.iter().all(|step| step.scanner().is_some()) =>
            {
                return;
            }
            _ => {}
        }
        self.mark_transfer(id, left_out(owed, steps));
    }
}

/// Ends the wait of the files that a run has selected for a delivery, or has taken into its set.
pub(crate) fn clear_marks_of_selected(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    let includes = event.route.steps.get(step as usize).is_some_and(|step| step.kind() == "wait-for");
    if !includes && !event.route.delivers_after(step as usize) {
        return;
    }
    for id in files.iter().map(|one| one.file.transfer) {
        let Some(row) = state.transfer(id).filter(|row| row.mark().is_some()) else { continue };
        let kind = row.marked_as();
        if kind == Some(UndeliveredKind::DeliverySkipped) && row.event == Some(event.id) {
            continue;
        }
        return_to_log(state, id);
        state.transfers.mark_transfer(id, None);
        let was_reported = kind.is_some_and(|kind| kind != UndeliveredKind::TemporaryName);
        if let Some((shown, _)) = state.transfers.shown_state(id).filter(|_| was_reported) {
            tracking::track(state, id, TransferChange::leading_to(shown));
        }
    }
}

/// Marks the run's own file, because the step has replaced it with no results.
pub(crate) fn note_nothing_left(state: &mut State, event: &EventRecord, step: u32) {
    if let Some(file) = event.file().filter(|_| files::has_arrivals(state) && event.route.delivers_after(step as usize))
    {
        state.transfers.mark_transfer(file.transfer, Some(Undelivered::NothingLeft));
    }
}

/// Marks the files of a completed run whose conditions have excluded every delivery. Call this while the run still exists.
pub(crate) fn note_unmet_conditions(state: &mut State, event: &EventRecord) {
    // A run without files has found none, or has left them to another run.
    if !state.runs.has_excluded_every_delivery(event) || state.runs.work_files(event).is_empty() {
        return;
    }
    let note = TransferNote::Skipped { event: event.id, mark: Undelivered::ConditionsNotMet };
    let others = other_transfers(state, event);
    send_notes(state, vec![(others, note)]);
    if let Some(file) = event.file() {
        state.transfers.mark_transfer(file.transfer, Some(Undelivered::ConditionsNotMet));
    }
}

/// Records the deliveries that are lost because `steps` replace the rest of a run. Call this before the run changes.
pub(crate) fn note_replaced_steps(state: &mut State, event: &EventRecord, steps: &[Step]) {
    if !files::has_arrivals(state) {
        return;
    }
    let owed = owed_steps(state, event);
    if let Some(mark) = left_out(owed.clone(), steps) {
        let note = TransferNote::Skipped { event: event.id, mark };
        send_notes(state, vec![(other_transfers(state, event), note)]);
    }
    if let Some(file) = event.file() {
        state.transfers.note_new_steps(file.transfer, owed, steps);
    }
}

/// The kinds of the delivering steps that a run has not finished.
pub(crate) fn owed_steps(state: &State, event: &EventRecord) -> Vec<String> {
    let next = state.runs.run_failure(event.id).map_or(event.next_step, |failure| failure.progress.step);
    let rest = event.route.steps.get(next as usize..).unwrap_or_default();
    passing_steps(rest).map(|step| step.kind().to_owned()).collect()
}

/// Keeps the fault of a file beyond its run, so that its sender is not told afterwards that the failure was ours.
pub(crate) fn keep_fault(state: &mut State, id: TransferId, fault: Option<FileFault>) {
    let known = state.transfers.rows.get(&id).and_then(|row| row.arrival.get()?.fault);
    if known != fault && files::has_arrivals(state) {
        state.transfers.rows.update(&id, |row| row.arrival.change(|notes| notes.fault = fault));
    }
}

/// Keeps a row that has left the full log, if its file still waits. A rename then finds the sender, and starts the route.
pub(super) fn keep_if_waiting(state: &mut State, row: Arc<Transfer>) {
    let waits = files::has_arrivals(state)
        && undelivered_kinds(state)(&row).is_some_and(|kind| kind != UndeliveredKind::DeliverySkipped)
        && !TemporaryNames::HELPERS.contain(row.path.file_name());
    let waits = (waits && state.has_live_contents(row.blob)) || crate::holds::bars_delivery(state, &row);
    // The resubmission of a rejected file needs an approval, even if only the archive has the file.
    if (waits || row.is_rejected()) && row.brought_contents() && state.contents.has_contents(row.blob) {
        state.contents.keep_waiting_transfer(Arc::unwrap_or_clone(row));
    }
}

/// Puts a waiting row back into the log, because work on its file begins.
pub(crate) fn return_to_log(state: &mut State, id: TransferId) {
    let contents = waiting_transfers(state).get(&id).map(|row| row.blob);
    if let Some(row) = contents.and_then(|contents| state.contents.take_waiting_transfer(contents)) {
        state.transfers.add(row);
        state.transfers.index_transfer(id);
    }
}
