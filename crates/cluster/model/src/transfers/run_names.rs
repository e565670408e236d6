//! Records the additional names that steps and partners give a file. The names are stored in the file's transfer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::counting::count_sent;
use super::file_names::{DeliveryId, KnownName, NameBound, NameScope};
use super::notes::{AddressedNote, TransferNote, send_notes};
use crate::history::{self, Amendment};
use crate::ids::{BlobId, EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{ActionKind, Step};
use crate::runs::WorkFile;
use crate::state::State;
use crate::{expectations, legacy};

/// Records one name of one file immediately, outside a run's sequence of notes.
pub(crate) fn note_name(state: &mut State, id: TransferId, account: &AccountName, path: &FilePath, bound: NameBound) {
    if legacy::has_full_records(state) {
        let is_of_partner = bound.names == NameBound::OF_PARTNERS.names;
        history::amend(state, id, Amendment::Name { name: KnownName::in_account(account, path), is_of_partner });
    }
}

/// Records that the run now works on the selected files.
pub(crate) fn note_selection(state: &mut State, event: EventId, files: &[WorkFile], adds: bool) {
    if legacy::has_full_records(state) {
        state.runs.change_notes(event, |notes| {
            notes.transfers.extend(files.iter().map(|one| one.file.transfer));
            if !adds {
                notes.merged = None;
            }
        });
    }
}

/// Records that a step has produced `results` from the run's current files. If the results all belong to one transfer, as an archive
/// does, they also represent the other inputs.
pub(crate) fn note_results(state: &mut State, event: &EventRecord, results: &[WorkFile], replaces_inputs: bool) {
    if !legacy::has_full_records(state) {
        return;
    }
    let carrier = results.first().map(|one| one.file.transfer);
    let is_joint = |carrier: &TransferId| replaces_inputs && results.iter().all(|one| one.file.transfer == *carrier);
    if let Some(carrier) = carrier.filter(is_joint) {
        // The gate knows which of the results contain the files that an earlier run has packed.
        let mut all: BTreeSet<_> = state.runs.work_files(event).iter().map(|one| one.file.transfer).collect();
        let merged = state.runs.run_notes(event.id).and_then(|notes| notes.merged.as_ref());
        all.extend(merged.filter(|(former, _)| all.contains(former)).into_iter().flat_map(|(_, others)| others));
        all.remove(&carrier);
        if !all.is_empty() {
            state.runs.change_notes(event.id, |notes| notes.merged = Some((carrier, all)));
        }
    }
    note_placed(state, event.id, results);
}

/// Records the files' new names.
pub(crate) fn note_placed(state: &mut State, event: EventId, files: &[WorkFile]) {
    if legacy::has_full_records(state) {
        let name = |one: &WorkFile| (one.file.transfer, KnownName::in_account(&one.account, &one.file.path));
        let names: Vec<_> = crate::gate::with_packed(state, files).iter().map(name).collect();
        send_names(state, event, names.into_iter());
    }
}

/// Records the names under which the files from position `first` onwards are about to be sent.
pub(crate) fn name_at_site(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    site: &str,
    first: u32,
    paths: &[FilePath],
) -> Result<(), Rejection> {
    let done = state.runs.step_progress(event.id, step).done;
    let mut names = Vec::new();
    for (position, path) in (first..u32::MAX).zip(paths).filter(|(position, _)| *position >= done) {
        let file = file_at(state, event, position).ok_or(Rejection::ConditionFailed)?;
        let delivery = DeliveryId { event: event.id, step, position };
        let place = NameScope::Site { site: site.to_owned(), delivery, sent_ms: None };
        let name = KnownName { path: path.clone(), place };
        names.extend(state.gate.packed_in(file.transfer, file.blob).map(|packed| (packed, name.clone())));
        names.push((file.transfer, name));
    }
    send_names(state, event.id, names.into_iter());
    crate::file_archive::note_outgoing(state, event, step, site, first, paths);
    Ok(())
}

/// Records that the step has finished the files at these positions. For a `send` step, this means that they have arrived.
pub(crate) fn note_sent(state: &mut State, event: &EventRecord, step: u32, positions: Range<u32>) {
    crate::reconciliation::note_finished_files(state, event, step, positions.clone());
    crate::gate::note_arrivals(state, event, step, positions.clone());
    let is_send = matches!(event.route.steps.get(step as usize), Some(Step::Action { kind: ActionKind::Send, .. }));
    if !is_send || !legacy::has_full_records(state) {
        return;
    }
    count_sent(state, event, positions.clone());
    crate::file_archive::keep_sent(state, event, step, positions.clone());
    if !crate::runs::is_side_delivery(state, event) {
        expectations::count_expected_deliveries(state, event, positions.clone());
    }
    let note = |position| -> Option<AddressedNote> {
        let delivery = DeliveryId { event: event.id, step, position };
        let file = file_at(state, event, position)?;
        let transfers = carried_by(state, event.id, file.transfer, file.blob);
        Some((transfers, TransferNote::Sent { delivery, at_ms: state.header.clock_ms }))
    };
    let notes = positions.map_while(note).collect();
    send_notes(state, notes);
}

fn send_names(state: &mut State, event: EventId, names: impl Iterator<Item = (TransferId, KnownName)>) {
    let mut by_transfer: BTreeMap<TransferId, Vec<KnownName>> = BTreeMap::new();
    for (transfer, name) in names {
        let names = by_transfer.entry(transfer).or_default();
        if names.len() < NameBound::OF_STEPS.names {
            names.push(name);
        }
    }
    let with_merged = |transfer| [transfer].into_iter().chain(merged_into(state, event, transfer)).collect();
    let note = |(transfer, names)| (with_merged(transfer), TransferNote::Names(names));
    let notes = by_transfer.into_iter().map(note).collect();
    send_notes(state, notes);
}

fn file_at<'a>(state: &'a State, event: &'a EventRecord, position: u32) -> Option<&'a FileSubject> {
    match state.runs.files().get(&event.id) {
        Some(files) => files.get(position as usize).map(|one| &one.file),
        None => event.file().filter(|_| position == 0),
    }
}

pub(crate) fn transfer_at(state: &State, event: &EventRecord, position: u32) -> Option<TransferId> {
    file_at(state, event, position).map(|file| file.transfer)
}

/// Like [`transfer_at`], unless the file is one of several parts, which stand together.
pub(crate) fn whole_transfer_at(state: &State, event: &EventRecord, position: u32) -> Option<TransferId> {
    let neighbours = [position.wrapping_sub(1), position + 1].map(|other| transfer_at(state, event, other));
    transfer_at(state, event, position).filter(|own| !neighbours.contains(&Some(*own)))
}

/// The transfers whose files this run has merged into those of `carrier`.
fn merged_into(state: &State, event: EventId, carrier: TransferId) -> impl Iterator<Item = TransferId> {
    let merged = state.runs.run_notes(event).and_then(|notes| notes.merged.as_ref());
    merged.filter(|(own, _)| *own == carrier).into_iter().flat_map(|(_, others)| others).copied()
}

/// The transfer of one of the run's files, plus those whose files were merged into its contents.
pub(crate) fn carried_by(state: &State, event: EventId, transfer: TransferId, contents: BlobId) -> Vec<TransferId> {
    let others: BTreeSet<_> =
        merged_into(state, event, transfer).chain(state.gate.packed_in(transfer, contents)).collect();
    std::iter::once(transfer).chain(others).collect()
}

/// The transfers in the file at this position. The list is empty if the run has no such file.
pub(crate) fn carried_at(state: &State, event: &EventRecord, position: u32) -> Vec<TransferId> {
    file_at(state, event, position)
        .map(|file| carried_by(state, event.id, file.transfer, file.blob))
        .unwrap_or_default()
}

/// Like [`carried_by`], for several files.
pub(crate) fn carried_by_all<'a>(
    state: &State,
    event: EventId,
    files: impl IntoIterator<Item = &'a WorkFile>,
) -> BTreeSet<TransferId> {
    let mut all = BTreeSet::new();
    for WorkFile { file, .. } in files {
        all.extend(state.gate.packed_in(file.transfer, file.blob).chain([file.transfer]));
    }
    let merged = state.runs.run_notes(event).and_then(|notes| notes.merged.as_ref());
    all.extend(merged.filter(|(carrier, _)| all.contains(carrier)).into_iter().flat_map(|(_, others)| others));
    all
}
