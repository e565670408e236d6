//! Propagates a run's state to the transfers of all files that it has selected. A scheduled run that fails without a file gets its own row.

use std::borrow::Cow;

use crate::added::Added;
use crate::event::{EventKind, EventRecord, EventState};
use crate::feed::TransferChange;
use crate::ids::{BlobId, EventId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::route_run::RunNotes;
use crate::state::State;
use crate::transfer::{Protocol, Transfer, TransferState};
use crate::transfer_status::OtherRun;
use crate::work::StepResult;

use super::transfer_notes::TransferNote;

impl EventRecord {
    pub(super) fn route_key(&self) -> (AccountName, String) {
        (self.account.clone(), self.kind.name().to_owned())
    }
}

/// The failure reason for a run whose failure steps have also failed. The first failure is the one that an operator has to fix.
pub(super) fn both_reasons(first: &str, second: &str) -> String {
    format!("{first}; the steps for failures failed too: {second}")
}

impl State {
    /// Why an event needs an operator, why its last attempt failed, or what it is waiting for.
    pub fn reason_of<'a>(&'a self, event: &'a EventRecord) -> Option<Cow<'a, str>> {
        let latest = match (&event.state, event.file()) {
            (EventState::Dead { reason, .. } | EventState::OutcomeUnknown { reason, .. }, _) => {
                return Some(reason.into());
            }
            (EventState::Leased(_), _) if event.failures == 0 => None,
            (_, Some(file)) => self.transfers.get(&file.transfer).and_then(|row| row.failure.as_deref()),
            (_, None) => self.run_notes(event.id).and_then(|notes| notes.reason.as_deref()).or_else(|| {
                event.steps().iter().rev().filter(|_| event.failures > 0).find_map(|run| match &run.result {
                    StepResult::Failed { message } => Some(message.as_str()),
                    StepResult::Succeeded { .. } => None,
                })
            }),
        };
        let Some(first) = self.run_failure(event.id).map(|failure| failure.reason.as_str()) else {
            return latest.map(Cow::from);
        };
        Some(match latest.filter(|_| event.failures > 0) {
            Some(latest) if latest.starts_with(first) => latest.into(),
            Some(latest) => both_reasons(first, latest).into(),
            None => first.into(),
        })
    }

    pub(super) fn run_notes(&self, event: EventId) -> Option<&RunNotes> {
        self.runs.get(&event)?.notes.get()
    }

    pub(super) fn change_run_notes(&mut self, event: EventId, change: impl FnOnce(&mut RunNotes)) {
        self.update_run(event, |run| run.notes.change(change));
    }

    /// The sorted transfers of all files that the run has worked on, excluding the event's own transfer.
    pub(super) fn other_transfers(&self, event: &EventRecord) -> Vec<TransferId> {
        let own = event.file().map(|file| file.transfer);
        let noted = self.run_notes(event.id).into_iter().flat_map(|notes| notes.transfers.iter().chain(&notes.row));
        let present = self.run_files.get(&event.id).into_iter().flatten().map(|one| &one.file.transfer);
        let mut transfers: Vec<_> = noted.chain(present).copied().filter(|id| Some(*id) != own).collect();
        transfers.sort_unstable();
        transfers.dedup();
        transfers
    }

    /// Propagates a run's new state to its other transfers.
    pub(super) fn spread_state(
        &mut self,
        id: EventId,
        (state, change): (TransferState, TransferChange),
        failure: Option<&str>,
    ) {
        let has_run =
            |event: &&EventRecord| self.runs.contains(&id) || matches!(event.kind, EventKind::Scheduled { .. });
        let Some(event) = self.events.get(&id).filter(has_run).cloned() else { return };
        let is_known = self.run_notes(id).is_some_and(|notes| notes.reason.as_deref() == failure);
        if !self.has_full_records() || (change == TransferChange::Waiting && is_known) {
            return;
        }
        let mut transfers = self.other_transfers(&event);
        transfers.retain(|transfer| self.transfers.contains(transfer));
        let row = if transfers.is_empty() && state.is_failure() { self.add_row_of_run(&event) } else { None };
        transfers.extend(row);
        self.change_run_notes(id, |notes| {
            notes.reason = failure.map(str::to_owned);
            notes.row = row.or(notes.row);
            // A run that started before the upgrade has not recorded its files.
            notes.transfers.extend(&transfers);
        });
        let run = self.other_run(&event, state, failure);
        self.send_notes(vec![(transfers, TransferNote::Run { run, change: Some(change) })]);
    }

    fn other_run(&self, event: &EventRecord, state: TransferState, failure: Option<&str>) -> OtherRun {
        let (route, failure) = (event.route_key(), failure.map(str::to_owned));
        OtherRun { event: event.id, route, state, failure, since_ms: self.header.clock_ms, is_over: false }
    }

    /// Propagates a run's success to its other transfers.
    pub(super) fn spread_success(&mut self, event: &EventRecord) {
        if !self.runs.contains(&event.id) || !self.has_full_records() {
            return;
        }
        let mut transfers = self.other_transfers(event);
        if !self.jobs.values().any(|job| matches!(job, super::Job::Notes(_))) {
            transfers.retain(|id| {
                self.transfers.get(id).and_then(|row| row.notes.get()).is_some_and(|notes| !notes.runs.is_empty())
            });
        }
        self.send_notes(vec![(transfers, TransferNote::Completed { event: event.id, route: event.route_key() })]);
    }

    /// Releases the run's unfinished files, which stay failed. Only the transfer `spared` remains with the run.
    pub(super) fn abandon_transfers(&mut self, event: &EventRecord, failure: &str, spared: Option<TransferId>) {
        if !self.runs.contains(&event.id) || !self.has_full_records() {
            return;
        }
        let mut transfers = self.other_transfers(event);
        transfers.retain(|transfer| Some(*transfer) != spared);
        let failed = self.other_run(event, TransferState::FailedSubtransmission, Some(failure));
        self.send_notes(vec![(
            transfers,
            TransferNote::Run { run: OtherRun { is_over: true, ..failed }, change: None },
        )]);
    }

    /// Restarts the run from the beginning. It has to select its files again.
    pub(super) fn restart_run(&mut self, event: &EventRecord) {
        let (row, reason) = self.run_notes(event.id).map_or((None, None), |notes| (notes.row, notes.reason.clone()));
        self.abandon_transfers(event, reason.as_deref().unwrap_or("the run was started again"), row);
        self.forget_run(event.id);
        if row.is_some() {
            self.change_run_notes(event.id, |notes| notes.row = row);
        }
    }

    fn add_row_of_run(&mut self, event: &EventRecord) -> Option<TransferId> {
        let EventKind::Scheduled { kind, .. } = &event.kind else { return None };
        let path = FilePath::parse(&format!("(schedule {})", kind.schedule_name()?)).ok()?;
        self.prune_transfers();
        self.header.last_transfer += 1;
        let (id, now_ms) = (TransferId(self.header.last_transfer), self.header.clock_ms);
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
            notes: Added::default(),
            arrival: Added::default(),
        };
        row.notes.change(|notes| notes.is_run = true);
        self.count_run(&event.account, id);
        self.transfers.insert(id, row);
        self.transfer_of_blob.insert(blob, id);
        self.index_transfer(id);
        Some(id)
    }
}
