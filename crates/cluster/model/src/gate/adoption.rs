//! Gives the files from before the gate their standings, once, from the transfer log and the memory of the guards.
//!
//! There may be millions, so the command that finishes the upgrade does only a part, and ticks do the rest. Deliveries wait meanwhile.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Gate;
use super::copies::{DeliveryKey, DeliveryRecord, RunEnd};
use super::portion::Portion;
use super::standing::{OpenHold, is_shared};
use crate::guards::JudgedFile;
use crate::ids::{EventId, TransferId};
use crate::state::State;
use crate::transfers::{self, DeliveryStatus, Transfer, TransferState};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Adoption {
    /// The newest file at the end of the upgrade.
    last_transfer: TransferId,
    next_transfer: TransferId,
    /// A position in the memory of the guards.
    next_slot: u64,
}

impl Gate {
    /// A new guarded file waits too, because it may be the twin of an old one.
    pub(super) fn awaits_adoption(&self, file: TransferId) -> bool {
        self.adoption.get(&()).is_some_and(|adoption| file <= adoption.last_transfer || self.is_guarded(file))
    }
}

pub(crate) fn begin_adoption(state: &mut State) {
    let adoption = Adoption { last_transfer: state.last_transfer(), next_transfer: TransferId(0), next_slot: 0 };
    state.gate.adoption.insert((), adoption);
    crate::guards::begin_import_adoption(state);
    continue_adoption(state);
}

pub(crate) fn continue_adoption(state: &mut State) {
    let Some(mut adoption) = state.gate.adoption.get(&()).copied() else { return };
    // The notes of large runs may still be on their way to the transfers.
    if transfers::has_waiting_notes(state) && adoption.next_transfer == TransferId(0) {
        return;
    }
    for _ in 0..state.limits.backlog_per_tick {
        let tables = [&*state.transfers, transfers::waiting_transfers(state)];
        let next =
            tables.iter().filter_map(|rows| rows.range(adoption.next_transfer..).next()).map(|(id, _)| *id).min();
        if let Some(file) = next.filter(|file| *file <= adoption.last_transfer) {
            adopt_transfer(state, file);
            adoption.next_transfer = TransferId(file.0 + 1);
        } else if let Some(judged) = state.guards.judged_from(adoption.next_slot) {
            adoption.next_slot = judged.slot + 1;
            if judged.transfer <= adoption.last_transfer && !is_shared(judged.transfer) {
                adopt_guarded(state, judged);
            }
        } else if !crate::guards::adopt_imports(state) {
            state.gate.adoption.remove(&());
            return;
        }
    }
    state.gate.adoption.insert((), adoption);
}

/// Stores the holds and the bar that a row from another release or another site implies.
pub(crate) fn adopt_transfer(state: &mut State, file: TransferId) {
    if let Some(upload) = state.transfer(file).filter(|row| row.protocol == crate::Protocol::Link).cloned() {
        super::note_guest_file(state, &upload);
    }
    let Some(row) = state.transfer(file).filter(|_| crate::legacy::has_gate(state)) else { return };
    let bar = crate::holds::inferred_bar(state, row);
    let runs = row.event.into_iter().chain(row.open_runs());
    let holders: Vec<_> = runs.filter(|event| state.runs.hold(*event).is_some()).collect();
    if bar.is_none() && holders.is_empty() {
        return;
    }
    let contents = contents_of(state, row);
    state.gate.change_standing(file, |standing| {
        standing.bar = standing.bar.or(bar);
        standing.add_contents(contents);
        for event in holders {
            if standing.holds.iter().all(|hold| hold.event != event) {
                standing.holds.push(OpenHold { event, objections: BTreeSet::new(), copies: 0, listed: None });
            }
        }
    });
}

/// Records that another site has finished this run, so that its deliveries have no records here.
pub(crate) fn note_unseen_run(state: &mut State, event: &crate::EventRecord) {
    let delivers = crate::routes::passing_steps(&event.route.steps).next().is_some();
    for file in transfers::transfers_of_run(state, event) {
        if delivers && state.gate.is_guarded(file) {
            state.gate.change_standing(file, |row| {
                row.has_left = true;
                row.has_unknown_deliveries = true;
            });
        }
    }
}

/// The contents of the upload, and of the results that lie in folders.
fn contents_of(state: &State, row: &Transfer) -> Vec<crate::BlobId> {
    let files = row.names().iter().filter_map(|name| match &name.place {
        crate::NameScope::Account(account) => state.file(account, &name.path),
        crate::NameScope::Site { .. } => None,
    });
    files.filter(|file| file.transfer == row.id).map(|file| file.blob).chain([row.blob]).collect()
}

/// Whether a finished run may have packed the file into an archive that carries another transfer, or is gone. Nothing records the
/// delivery of that archive for this file.
fn is_packed_away(state: &State, row: &Transfer) -> bool {
    let is_foreign_archive = |name: &crate::KnownName| {
        let crate::NameScope::Account(account) = &name.place else { return false };
        match state.file(account, &name.path) {
            Some(entry) if entry.transfer == row.id => false,
            Some(entry) if state.transfer(entry.transfer).is_none_or(|other| other.blob != entry.blob) => true,
            _ if name.path.file_name() == row.path.file_name() => false,
            _ => [".zip", ".tar", ".gz", ".tgz"].iter().any(|ending| name.path.as_str().ends_with(ending)),
        }
    };
    row.names().iter().any(is_foreign_archive)
        && row.open_runs().next().is_none()
        && contents_of(state, row).iter().all(|blob| *blob == row.blob)
}

fn adopt_guarded(state: &mut State, judged: JudgedFile) {
    let row = state.transfer(judged.transfer).cloned();
    let records = row.as_ref().map(|row| records_of(state, row)).unwrap_or_default();
    // The log does not tell which webhook or program has got the file.
    let is_unknown = row.as_ref().is_none_or(|row| {
        let has_called = row.steps.iter().any(|report| matches!(report.kind.as_str(), "webhook" | "command" | "share"));
        (has_called || is_packed_away(state, row)) && records.is_empty() && row.ended_ms.is_some()
    });
    let has_left = is_unknown || !records.is_empty();
    let is_processed = has_left && row.as_ref().is_none_or(|row| row.standing().state == TransferState::Processed);
    if let Some(Transfer { id, path, blob, length, sha256, .. }) = row.clone() {
        let upload = crate::FileSubject { path, blob, length, sha256, transfer: id };
        crate::guards::note_lengths(state, judged.memory, [&upload].into_iter(), judged.until_ms);
    }
    let contents = row.as_ref().map(|row| contents_of(state, row)).unwrap_or_default();
    let of_run = state.runs.files().get(&judged.event);
    let has_parts = contents.len() > 2 || of_run.is_some_and(|files| files.len() > 1);
    let in_run = of_run.into_iter().flatten().filter(|one| one.file.transfer == judged.transfer);
    let mut results: Vec<_> = contents.iter().copied().chain(in_run.map(|one| one.file.blob)).collect();
    results.retain(|blob| has_parts && row.as_ref().is_none_or(|row| row.blob != *blob));
    state.gate.change_standing(judged.transfer, |standing| {
        // Nothing tells how the results were made, so each counts as a part.
        for (blob, piece) in results.iter().zip(Portion::cut(&[Portion::WHOLE], &vec![""; results.len()])) {
            standing.portions.entry(*blob).or_insert(vec![piece]);
        }
        standing.sender = Some(judged.account);
        standing.since_ms = judged.at_ms;
        standing.is_guarded = true;
        standing.has_parts |= has_parts;
        // The records do not name their parts, so a schedule may take only those of an undelivered file one by one.
        standing.is_split |= has_parts && !has_left;
        standing.has_left |= has_left;
        standing.is_processed = is_processed;
        standing.has_unknown_deliveries = is_unknown;
        standing.kept_until_ms = standing.kept_until_ms.max(judged.until_ms);
        standing.add_contents(contents);
    });
    records.into_iter().for_each(|(key, record)| state.gate.deliveries.insert(key, record));
    judged.twins.into_iter().for_each(|twin| state.gate.join(judged.transfer, twin));
}

fn records_of(state: &State, row: &Transfer) -> Vec<(DeliveryKey, DeliveryRecord)> {
    let open_run = row.event.filter(|event| state.queue.events().contains(event));
    let mut records = Vec::new();
    for (part, delivery) in (0..).zip(transfers::deliveries_of(state, row)) {
        let event = delivery.event.and_then(|event| state.queue.events().get(&event));
        let is_in_doubt = event.is_some_and(|event| state.runs.is_delivery_in_doubt(event));
        let run = event.map(|event| event.run_id()).or(open_run.filter(|run| delivery.event >= Some(*run)));
        let end = match delivery.status {
            DeliveryStatus::Delivered => run.is_none().then_some(RunEnd::Completed),
            DeliveryStatus::OutcomeUnknown | DeliveryStatus::GivenUp => Some(RunEnd::InDoubt),
            DeliveryStatus::InProgress if is_in_doubt => Some(RunEnd::InDoubt),
            DeliveryStatus::InProgress | DeliveryStatus::Failed => continue,
        };
        let record = DeliveryRecord::once(run.unwrap_or(EventId(0)), u32::MAX, end);
        records.push((DeliveryKey::whole(row.id, delivery.destination.into(), part), record));
    }
    records
}
