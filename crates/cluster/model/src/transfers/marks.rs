//! Keeps the marks of undelivered files true while operators, runs and the log's limit act on their transfers.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Transfers;
use super::file_names::NameScope;
use super::notes::{TransferNote, send_notes, track_if_changed};
use super::run_states::other_transfers;
use super::transfer::Transfer;
use super::undelivered::{Undelivered, UndeliveredKind, undelivered_kinds};
use super::waiting_rows::waiting_transfers;
use crate::history::{self, Amendment};
use crate::ids::{BlobId, EventId, TransferId};
use crate::legacy;
use crate::parameters::TemporaryNames;
use crate::queue::EventRecord;
use crate::routes::{Step, passing_steps};
use crate::runs::{FileFault, WorkFile};
use crate::state::State;
use crate::tracking::{self, TransferChange};

fn delivering_kinds(state: &State, steps: &[Step]) -> Vec<String> {
    passing_steps(steps).filter(|step| step.passes_file_on_in(state)).map(|step| step.kind().to_owned()).collect()
}

/// The kinds among `owed` that `steps` do not make up for. Any step that carries the file can replace another one, but a webhook cannot.
fn left_out(mut owed: Vec<String>, steps: &[String]) -> Option<Undelivered> {
    let mut substitutes = 0;
    for kind in steps {
        match owed.iter().position(|other| other == kind) {
            Some(at) => drop(owed.remove(at)),
            None => substitutes += usize::from(kind != "webhook"),
        }
    }
    owed.drain(..substitutes.min(owed.len()));
    (!owed.is_empty()).then_some(Undelivered::DeliverySkipped(owed))
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum MarkChange {
    Set(Undelivered),
    /// This run has selected the file.
    Selected(EventId),
    /// The file's own run starts again with delivering steps of the kinds `steps`, after it has left the kinds `owed` undone.
    NewSteps {
        owed: Vec<String>,
        steps: Vec<String>,
        only_scans: bool,
    },
    /// The transfer `next` has added to these contents.
    Continued {
        contents: BlobId,
        next: TransferId,
    },
    /// Leaves any other mark than `from` as it is.
    Replace {
        from: Option<Undelivered>,
        to: Option<Undelivered>,
    },
}

impl MarkChange {
    pub(crate) fn new_steps(state: &State, owed: Vec<String>, steps: &[Step]) -> Self {
        let only_scans = steps.iter().all(|step| step.scanner().is_some());
        Self::NewSteps { owed, steps: delivering_kinds(state, steps), only_scans }
    }

    pub(crate) fn apply(self, state: &mut State, id: TransferId) {
        let Some(row) = state.transfers.get(&id) else { return };
        let lacks_route = matches!(row.mark(), Some(Undelivered::NoRoute { .. } | Undelivered::AwaitsRun { .. }));
        let is_temporary = row.marked_as() == Some(UndeliveredKind::TemporaryName);
        let is_gone = matches!(row.mark(), Some(Undelivered::Gone | Undelivered::GoneInDoubt | Undelivered::PartGone));
        match self {
            Self::Set(mark) => state.transfers.mark_transfer(id, Some(mark)),
            Self::Selected(event) if row.waits_for(event) => {
                let was_reported = row.marked_as().is_some() && !is_temporary;
                state.transfers.mark_transfer(id, None);
                if let Some((shown, _)) = state.transfers.shown_state(id).filter(|_| was_reported) {
                    tracking::track(state, id, TransferChange::leading_to(shown));
                }
            }
            // Checks alone do not bring the file back to its schedule.
            Self::NewSteps { steps, .. } if steps.is_empty() && is_gone => {}
            Self::NewSteps { mut owed, steps, only_scans } if !(lacks_route && only_scans) => {
                if let Some(Undelivered::DeliverySkipped(earlier)) = row.mark() {
                    owed.extend(earlier.iter().cloned());
                }
                state.transfers.mark_transfer(id, left_out(owed, &steps));
            }
            Self::Continued { contents, next } if row.blob == contents && (lacks_route || is_temporary) => {
                let before = state.transfers.shown_state(id);
                state.transfers.mark_transfer(id, Some(Undelivered::ContinuedBy(next)));
                track_if_changed(state, id, before);
            }
            Self::Replace { from, to } if row.mark() == from.as_ref() => state.transfers.mark_transfer(id, to),
            Self::Selected(_) | Self::NewSteps { .. } | Self::Replace { .. } | Self::Continued { .. } => {}
        }
    }
}

/// Changes the mark of a transfer, wherever its row is.
pub(crate) fn change_mark(state: &mut State, id: TransferId, change: MarkChange) {
    crate::reconciliation::note_mark(state, id, &change);
    history::amend(state, id, Amendment::Mark(change));
    crate::outcomes::settle_soon(state, id);
}

impl Transfer {
    /// Whether the file has a mark that ends if this run selects the file.
    fn waits_for(&self, event: EventId) -> bool {
        let has_skipped = self.marked_as() == Some(UndeliveredKind::DeliverySkipped) && self.event == Some(event);
        self.mark().is_some() && !has_skipped
    }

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
}

/// Ends the wait of the files that a run has selected for a delivery, or has taken into its set.
pub(crate) fn clear_marks_of_selected(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    let includes = event.route.steps.get(step as usize).is_some_and(|step| step.kind() == "wait-for");
    if !includes && !event.route.delivers_after(state, step as usize) {
        return;
    }
    files.iter().for_each(|one| state.contents.forget_omitted(one.file.blob));
    let mut seen = BTreeSet::new();
    for id in files.iter().map(|one| one.file.transfer).filter(|id| seen.insert(*id)) {
        if state.transfer(id).is_some_and(|row| row.waits_for(event.id)) {
            return_to_log(state, id);
        }
        if crate::gate::mark_for_parts(state, id).is_none() {
            if state.transfer(id).is_some_and(|row| row.mark() == Some(&Undelivered::Gone)) {
                crate::reconciliation::note_part(state, id, crate::reconciliation::PartNews::Found);
            }
            change_mark(state, id, MarkChange::Selected(event.id));
        }
    }
}

/// Marks the run's own file, because the step has replaced it with no results.
pub(crate) fn note_nothing_left(state: &mut State, event: &EventRecord, step: u32) {
    if let Some(file) =
        event.file().filter(|_| legacy::has_arrivals(state) && event.route.delivers_after(state, step as usize))
    {
        change_mark(state, file.transfer, MarkChange::Set(Undelivered::NothingLeft));
    }
}

/// Marks the run's file at `position`, which a later version has overtaken.
pub(crate) fn note_outdated(state: &mut State, event: &EventRecord, position: u32) {
    if let Some(file) = super::run_names::whole_transfer_at(state, event, position) {
        change_mark(state, file, MarkChange::Set(Undelivered::Outdated));
        crate::outcomes::note_outdated(state, event, file);
    }
}

/// Marks the files of a completed run whose conditions have excluded every delivery. Call this while the run still exists.
pub(crate) fn note_unmet_conditions(state: &mut State, event: &EventRecord) {
    // A run without files has found none, or has left them to another run.
    if !state.has_excluded_every_delivery(event) || state.runs.work_files(event).is_empty() {
        return;
    }
    let note = TransferNote::Skipped { event: event.id, mark: Undelivered::ConditionsNotMet };
    let others = other_transfers(state, event);
    send_notes(state, vec![(others, note)]);
    if let Some(file) = event.file() {
        change_mark(state, file.transfer, MarkChange::Set(Undelivered::ConditionsNotMet));
    }
}

/// Records the deliveries that are lost because `steps` replace the rest of a run. Call this before the run changes.
pub(crate) fn note_replaced_steps(state: &mut State, event: &EventRecord, steps: &[Step]) {
    if !legacy::has_arrivals(state) {
        return;
    }
    let owed = owed_steps(state, event);
    if let Some(mark) = left_out(owed.clone(), &delivering_kinds(state, steps)) {
        let note = TransferNote::Skipped { event: event.id, mark };
        send_notes(state, vec![(other_transfers(state, event), note)]);
    }
    if let Some(file) = event.file() {
        let change = MarkChange::new_steps(state, owed, steps);
        change_mark(state, file.transfer, change);
    }
}

/// The kinds of the delivering steps that a run has not finished.
pub(crate) fn owed_steps(state: &State, event: &EventRecord) -> Vec<String> {
    let next = state.runs.run_failure(event.id).map_or(event.next_step, |failure| failure.progress.step);
    let rest = event.route.steps.get(next as usize..).unwrap_or_default();
    delivering_kinds(state, rest)
}

/// Keeps the fault of a file beyond its run, so that its sender is not told afterwards that the failure was ours.
pub(crate) fn keep_fault(state: &mut State, id: TransferId, fault: Option<FileFault>) {
    let Some(row) = state.transfers.get(&id) else {
        return history::amend_later(state, id, || Amendment::Fault(fault));
    };
    let known = row.arrival.fault;
    if known != fault && legacy::has_arrivals(state) {
        state.transfers.rows.update(&id, |row| row.arrival.change(|notes| notes.fault = fault));
    }
}

/// Keeps a row that has left the full log, if its file still waits. A rename then finds the sender, and starts the route.
pub(super) fn keep_if_waiting(state: &mut State, row: Arc<Transfer>) {
    let waits = legacy::has_arrivals(state)
        && undelivered_kinds(state)(&row).is_some_and(|kind| kind != UndeliveredKind::DeliverySkipped)
        && !TemporaryNames::HELPERS.contain(row.path.file_name());
    let waits = waits && state.has_live_contents(row.blob);
    if row.brought_contents() {
        let is_counted = waits && state.formats().has(crate::Feature::BalancedDays);
        state.contents.note_departed_row(&row, is_counted);
    }
    let waits = waits || crate::holds::bars_delivery(state, &row);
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
        history::apply_amendments(state, id);
    }
}
