//! Propagates a run's state to the transfers of its selected files. A scheduled run that fails without a file gets its own row.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::counting::count_run;
use super::log::prune;
use super::notes::{TransferNote, send_notes, take_note};
use super::spared_files::{delivered_files, spare_after_refusal, spare_delivered};
use super::status::OtherRun;
use super::transfer::{Transfer, TransferState};
use crate::backlog::Job;
use crate::ids::{BlobId, EventId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::protocol::Protocol;
use crate::queue::{EventKind, EventRecord, EventState};
use crate::sparse::Sparse;
use crate::state::State;
use crate::step_report::StepResult;
use crate::tracking::TransferChange;
use crate::{legacy, runs};

impl EventRecord {
    pub(super) fn route_key(&self) -> (AccountName, String) {
        (self.account.clone(), self.kind.name().to_owned())
    }
}

/// The failure reason for a run whose failure steps have also failed. The first failure is the one that an operator has to fix.
pub(crate) fn both_reasons(first: &str, second: &str) -> String {
    format!("{first}; the steps for failures failed too: {second}")
}

/// Why an event needs an operator, why its last attempt failed, or what it is waiting for.
pub fn reason_of<'a>(state: &'a State, event: &'a EventRecord) -> Option<Cow<'a, str>> {
    if let Some(hold) = state.runs.hold(event.id) {
        return Some(hold.reason.as_str().into());
    }
    if let Some(reason) = state.runs.wait_for_deliveries_in_words(event) {
        return Some(reason.into());
    }
    let latest = match (&event.state, event.file()) {
        (EventState::Dead { reason, .. } | EventState::OutcomeUnknown { reason, .. }, _) => {
            return Some(reason.into());
        }
        (EventState::Leased(_), _) if event.failures == 0 => None,
        (_, Some(file)) => state.transfers.get(&file.transfer).and_then(|row| row.failure.as_deref()),
        (_, None) => state.runs.run_notes(event.id).and_then(|notes| notes.reason.as_deref()).or_else(|| {
            event.steps().iter().rev().filter(|_| event.failures > 0).find_map(|run| match &run.result {
                StepResult::Failed { message } => Some(message.as_str()),
                StepResult::Succeeded { .. } => None,
            })
        }),
    };
    let Some(first) = state.runs.run_failure(event.id).map(|failure| failure.reason.as_str()) else {
        return latest.map(Cow::from);
    };
    Some(match latest.filter(|_| event.failures > 0) {
        Some(latest) if latest.starts_with(first) => latest.into(),
        Some(latest) => both_reasons(first, latest).into(),
        None => first.into(),
    })
}

/// The sorted transfers of all files that the run has worked on, excluding the event's own transfer.
pub(crate) fn other_transfers(state: &State, event: &EventRecord) -> Vec<TransferId> {
    let own = event.file().map(|file| file.transfer);
    let noted = state.runs.run_notes(event.id).into_iter().flat_map(|notes| notes.transfers.iter().chain(&notes.row));
    let files = state.runs.files().get(&event.id).into_iter().flatten().map(|one| &one.file).chain(event.file());
    let present = files.flat_map(|file| state.gate.packed_in(file.transfer, file.blob).chain([file.transfer]));
    let mut transfers: Vec<_> = noted.copied().chain(present).filter(|id| Some(*id) != own).collect();
    transfers.sort_unstable();
    transfers.dedup();
    transfers
}

/// Propagates a run's new state to its other transfers.
pub(crate) fn spread_state(
    state: &mut State,
    id: EventId,
    transfer_state: TransferState,
    change: TransferChange,
    failure: Option<&str>,
) {
    crate::reconciliation::note_run_state(state, id, transfer_state, &change, failure);
    let has_run =
        |event: &&EventRecord| state.runs.rows().contains(&id) || matches!(event.kind, EventKind::Scheduled { .. });
    let Some(event) = state.queue.events().get(&id).filter(has_run).cloned() else { return };
    let is_known = state.runs.run_notes(id).is_some_and(|notes| notes.reason.as_deref() == failure);
    if !legacy::has_full_records(state) || (change == TransferChange::Waiting && is_known) {
        return;
    }
    let mut transfers = other_transfers(state, &event);
    transfers.retain(|transfer| state.history.is_begun() || state.transfers.contains(transfer));
    let hold = state.runs.hold(id).cloned().map(|hold| TransferNote::Hold(Box::new(hold)));
    // The history may lack the other rows, so the run needs one in the log to show its failure. Delivered files do not show it.
    let delivered = delivered_files(state, &event);
    let objected = |state: &State| hold.as_ref().and_then(|_| crate::gate::objected_files(state, &event));
    let has_row = objected(state)
        .as_ref()
        .unwrap_or(&transfers)
        .iter()
        .any(|file| state.transfers.contains(file) && (hold.is_some() || !delivered.contains(file)));
    let row =
        if !has_row && (transfer_state.is_failure() || hold.is_some()) { add_row_of_run(state, &event) } else { None };
    transfers.extend(row);
    state.runs.change_notes(id, |notes| {
        notes.reason = failure.map(str::to_owned);
        notes.row = row.or(notes.row);
        // A run that started before the upgrade has not recorded its files.
        notes.transfers.extend(&transfers);
    });
    if let Some(held) = objected(state) {
        let mut waiting = std::mem::replace(&mut transfers, held);
        waiting.retain(|other| transfers.binary_search(other).is_err());
        spare_delivered(state, &event, &mut waiting);
        let reason = format!("waiting for a decision about other files of event {id}");
        let run = other_run(state, &event, TransferState::InProgress, Some(&reason));
        send_notes(state, vec![(waiting, TransferNote::Run { run, change: Some(TransferChange::Waiting) })]);
    } else if hold.is_none() {
        spare_delivered(state, &event, &mut transfers);
    }
    let run = other_run(state, &event, transfer_state, failure);
    let change = (!runs::is_side_delivery(state, &event)).then_some(change);
    let notes = hold.into_iter().chain([TransferNote::Run { run, change }]);
    send_notes(state, notes.map(|note| (transfers.clone(), note)).collect());
}

/// Records a decision in all transfers of a held run, before the run continues or ends.
pub(crate) fn spread_decision(state: &mut State, event: &EventRecord, hold: &crate::Hold) {
    if let Some(file) = event.file() {
        take_note(state, file.transfer, &TransferNote::Hold(Box::new(hold.clone())));
    }
    let transfers = crate::gate::objected_files(state, event).unwrap_or_else(|| other_transfers(state, event));
    send_notes(state, vec![(transfers, TransferNote::Hold(Box::new(hold.clone())))]);
}

pub(super) fn other_run(
    state: &State,
    event: &EventRecord,
    transfer_state: TransferState,
    failure: Option<&str>,
) -> OtherRun {
    let route = event.route_key();
    let failure = failure.map(str::to_owned);
    let since_ms = state.header.clock_ms;
    OtherRun { event: event.id, route, state: transfer_state, failure, since_ms, is_over: false, delivery: None }
        .completed_for(state, event)
}

/// Propagates a run's success to its other transfers.
pub(crate) fn spread_success(state: &mut State, event: &EventRecord) {
    if event.delivery().is_some() {
        return super::note_delivery(state, event, TransferState::Processed);
    }
    super::deliveries::supersede_own(state, event);
    forget_lifted_rejection(state, event);
    if !state.runs.rows().contains(&event.id) || !legacy::has_full_records(state) {
        return;
    }
    let mut transfers = other_transfers(state, event);
    if !state.backlog.jobs().values().any(|job| matches!(job, Job::Notes(_))) {
        let has_runs = |row: &Transfer| !row.notes.runs.is_empty();
        transfers.retain(|id| state.transfers.get(id).map_or(state.history.is_begun(), has_runs));
    }
    send_notes(state, vec![(transfers, TransferNote::Completed { event: event.id, route: event.route_key() })]);
}

/// Stops showing the runs that a rejection has ended, once a resubmission has overruled it and succeeded.
fn forget_lifted_rejection(state: &mut State, event: &EventRecord) {
    let row = event.file().and_then(|file| state.transfers.get(&file.transfer));
    let Some(row) = row.filter(|row| !row.holds().is_empty() && !state.gate.is_refused(row.id)) else { return };
    // No route has an empty kind, so the other failures of the run's route stay.
    let forget =
        |run: &OtherRun| TransferNote::Completed { event: run.event, route: (run.route.0.clone(), String::new()) };
    let lifted = row.notes.runs.iter().filter(|run| row.has_lifted_rejection(run, event.id));
    let notes = lifted.map(|run| (vec![row.id], forget(run))).collect();
    send_notes(state, notes);
}

/// Releases the run's unfinished files, which stay failed. The `spared` transfers do not change.
pub(crate) fn abandon_transfers(state: &mut State, event: &EventRecord, failure: &str, spared: &BTreeSet<TransferId>) {
    if !state.runs.rows().contains(&event.id) || !legacy::has_full_records(state) {
        return;
    }
    let mut transfers = other_transfers(state, event);
    transfers.retain(|transfer| !spared.contains(transfer));
    let failed = other_run(state, event, TransferState::FailedSubtransmission, Some(failure));
    let failed = OtherRun { is_over: true, ..failed };
    spare_delivered(state, event, &mut transfers);
    // A run that starts again is still in the queue.
    if !state.queue.events().contains(&event.id) {
        spare_after_refusal(state, event, &failed, &mut transfers);
    }
    send_notes(state, vec![(transfers, TransferNote::Run { run: failed, change: None })]);
}

/// Restarts the run from the beginning. It has to select its files again.
pub(crate) fn restart_run(state: &mut State, event: &EventRecord) {
    let (row, reason) = state.runs.run_notes(event.id).map_or((None, None), |notes| (notes.row, notes.reason.clone()));
    abandon_transfers(
        state,
        event,
        reason.as_deref().unwrap_or("the run was started again"),
        &BTreeSet::from_iter(row),
    );
    runs::forget_run(state, event.id);
    if row.is_some() {
        state.runs.change_notes(event.id, |notes| notes.row = row);
    }
}

fn add_row_of_run(state: &mut State, event: &EventRecord) -> Option<TransferId> {
    let EventKind::Scheduled { kind, .. } = &event.kind else { return None };
    let path = FilePath::parse(&format!("(schedule {})", kind.schedule_name()?)).ok()?;
    prune(state);
    state.header.last_transfer += 1;
    let id = TransferId(state.header.last_transfer);
    let now_ms = state.header.clock_ms;
    // Every row needs a blob id. Real ids start with their timestamp, so none is this high.
    let blob = BlobId(u128::MAX - u128::from(id.0));
    let mut row = Transfer {
        id,
        account: event.account.clone(),
        path,
        protocol: Protocol::Fetch,
        remote: String::new(),
        length: 0,
        sha256: Sha256([0; 32]),
        blob,
        node: event.origin,
        replicas: Vec::new(),
        started_ms: event.created_ms,
        stored_ms: now_ms,
        ended_ms: Some(now_ms),
        state: TransferState::Processed,
        event: None,
        worker: event.steps().last().map(|report| (report.node, report.worker)),
        steps: event.steps().to_vec(),
        failure: None,
        notes: Sparse::default(),
        arrival: Sparse::default(),
        holds: Vec::new(),
    };
    row.notes.change(|notes| notes.is_run = true);
    count_run(state, &event.account, id);
    state.transfers.rows.insert(id, row);
    state.transfers.index_notable(id);
    state.transfers.by_blob.insert(blob, id);
    state.transfers.index_transfer(id);
    Some(id)
}

pub(crate) fn transfers_of_run(state: &State, event: &EventRecord) -> Vec<TransferId> {
    event.file().map(|file| file.transfer).into_iter().chain(other_transfers(state, event)).collect()
}
