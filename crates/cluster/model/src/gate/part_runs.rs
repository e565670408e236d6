//! Updates the fates of an archive's [parts](super::parts) when a scheduled run ends.

use std::collections::{BTreeMap, BTreeSet};

use super::later_runs::awaits_owner;
use super::parts::{
    Fates, PartFate, hands_files_over, is_awaited_by_owner, is_taken_in_parts, is_unguarded_part, note_division,
    settle_parts, update_mark,
};
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventEnd, EventRecord, FileSubject};
use crate::routes::{Step, passing_steps};
use crate::runs::{self, DeliveryState, WorkFile};
use crate::state::State;
use crate::transfers;

/// Call this when a run that has selected files ends, before its end is recorded.
pub(crate) fn follow_parts(state: &mut State, event: &EventRecord, end: EventEnd) {
    if event.file().is_some() || event.delivery().is_some() {
        return;
    }
    if end == EventEnd::Completed {
        let files = state.runs.work_files(event);
        note_passed_parts(state, event, &files);
        note_shared_parts(state, event, &files);
    }
    let mut files = transfers::transfers_of_run(state, event);
    files.retain(|file| state.gate.follows_parts(*file));
    if files.is_empty() {
        return;
    }
    if end == EventEnd::Completed {
        note_clean_up(state, event, &files);
    } else {
        return_unsent_parts(state, event, &files);
    }
    files.into_iter().for_each(|file| forget_unawaited_parts(state, file));
}

/// Records the parts that a schedule has made, moved or copied, and leaves to a further run.
pub(crate) fn note_passed_parts(state: &mut State, event: &EventRecord, files: &[WorkFile]) {
    if event.file().is_some() || hands_files_over(&event.route) {
        return;
    }
    let is_passed_on = |one: &&WorkFile| {
        let WorkFile { account, file } = one;
        (is_taken_in_parts(state, file.transfer) || is_unguarded_part(state, one))
            && state.gate.fate_of(file.transfer, file.blob).is_none()
            && runs::is_in_folder(state, account, &file.path, file.blob)
            && is_awaited_by_owner(state, account, &file.path, file.transfer)
    };
    let mut passed: BTreeMap<TransferId, BTreeMap<_, _>> = BTreeMap::new();
    for WorkFile { account, file } in files.iter().filter(is_passed_on).cloned() {
        passed.entry(file.transfer).or_default().insert(file.blob, (account, file.path));
    }
    for (file, names) in passed {
        if names.len() > 1 {
            note_division(state, file);
        }
        state.gate.change_standing(file, |row| {
            row.parts.extend(names.keys().map(|blob| (*blob, PartFate::Awaited)));
            row.awaited_names.extend(names);
        });
    }
}

/// Records the parts that a schedule has left to the readers of a shared folder, if other parts still count.
fn note_shared_parts(state: &mut State, event: &EventRecord, files: &[WorkFile]) {
    let mut shared = Fates::new();
    for WorkFile { file, .. } in files.iter().filter(|one| state.gate.follows_parts(one.file.transfer)) {
        if state.gate.fate_of(file.transfer, file.blob).is_none() {
            shared.entry(file.transfer).or_default().push((file.blob, PartFate::Taken));
        }
    }
    shared.retain(|file, _| super::has_entered_share_in(state, *file, event.id));
    for (file, fates) in shared {
        state.gate.set_fates(file, &fates);
        update_mark(state, file);
    }
}

/// The parts that an abandoned run has certainly not sent wait for the next one, unless an earlier run has delivered them.
fn return_unsent_parts(state: &mut State, event: &EventRecord, files: &[TransferId]) {
    let steps = (0..).zip(&event.route.steps).take_while(|(_, step)| **step != Step::OnFailure);
    let open = steps.skip(state.runs.open_step(event) as usize);
    let last = open.filter(|(_, step)| step.passes_file_on()).last();
    let Some((index, step)) = last.filter(|_| !event.route.only_archives()) else { return };
    let sent = state.runs.deliveries(event.id, index);
    let has_several_destinations = step.has_several_destinations();

    let progress: BTreeMap<_, _> = files.iter().map(|file| (*file, state.progress_of_parts(*file))).collect();
    let is_unsent = |position: u32, one: &WorkFile| {
        let FileSubject { transfer, blob, .. } = one.file;
        let Some(progress) = progress.get(&transfer).map(|of| of(one)) else { return false };
        let was_awaited = state.gate.standings.get(&transfer).is_some_and(|row| row.awaited_names.contains_key(&blob));
        let is_left = if has_several_destinations {
            !progress.lacking.is_empty()
        } else {
            sent.state_of(position) == DeliveryState::NotDelivered
        };
        is_left && (was_awaited || !progress.may_have_arrived)
    };
    let mut unsent = Fates::new();
    for (position, one) in (0..).zip(state.runs.work_files(event)) {
        let FileSubject { transfer, blob, .. } = one.file;
        if state.gate.fate_of(transfer, blob) == Some(PartFate::Selected) && is_unsent(position, &one) {
            unsent.entry(transfer).or_default().push((blob, PartFate::Awaited));
        }
    }
    drop(progress);
    unsent.into_iter().for_each(|(file, fates)| state.gate.set_fates(file, &fates));
}

/// Forgets the parts that no schedule selects, and keeps names only for the awaited parts.
fn forget_unawaited_parts(state: &mut State, file: TransferId) {
    let Some(row) = state.gate.standings.get(&file) else { return };
    let mut names = row.awaited_names.clone();
    names.retain(|blob, _| row.parts.get(blob) == Some(&PartFate::Awaited));
    let is_unawaited = |(blob, (account, path)): &(&BlobId, &(AccountName, FilePath))| {
        runs::is_in_folder(state, account, path, **blob) && !is_awaited_by_owner(state, account, path, file)
    };
    let unawaited: BTreeSet<BlobId> = names.iter().filter(is_unawaited).map(|(blob, _)| *blob).collect();
    names.retain(|blob, _| !unawaited.contains(blob));
    state.gate.change_standing(file, |row| {
        row.parts.retain(|blob, _| !unawaited.contains(blob));
        row.awaited_names = names;
    });
}

/// Settles the parts that a completed run has only cleared away.
fn note_clean_up(state: &mut State, event: &EventRecord, files: &[TransferId]) {
    let steps = &event.route.steps;
    if !event.route.only_archives() && (event.route.has_guard() || passing_steps(steps).next().is_some()) {
        return;
    }
    let is_open = |(_, fate): &(BlobId, PartFate)| matches!(fate, PartFate::Awaited | PartFate::Downloaded);
    let mut open = Vec::new();
    for &file in files {
        open.extend(state.gate.parts_of(file).filter(is_open).map(|(blob, fate)| (file, blob, fate)));
    }
    if open.is_empty() {
        return;
    }

    let account = &event.account;
    let mut names: BTreeMap<BlobId, Vec<FilePath>> = BTreeMap::new();
    let originals = state.runs.originals(event).into_iter().map(|one| (one.blob, one.path));
    let results = state.runs.work_files(event).into_iter().map(|one| (one.file.blob, one.file.path));
    for (blob, path) in originals.chain(results) {
        let is_present = runs::is_in_folder(state, account, &path, blob);
        names.entry(blob).or_default().extend(is_present.then_some(path));
    }
    // A copy or a result may be waiting for a later run.
    let has_copies = steps.iter().any(|step| step.kind() == "copy" && !step.passes_file_on());
    let is_on_its_way = |one: &WorkFile| {
        runs::is_in_folder(state, account, &one.file.path, one.file.blob)
            && is_awaited_by_owner(state, account, &one.file.path, one.file.transfer)
    };
    let passed_on: BTreeSet<_> =
        state.runs.work_files(event).into_iter().filter(is_on_its_way).map(|one| one.file.transfer).collect();
    let mut settled = Fates::new();
    for (file, blob, fate) in open {
        let Some(paths) = names.get(&blob) else { continue };
        if fate == PartFate::Downloaded && !paths.iter().any(|path| awaits_owner(state, account, path, file)) {
            settled.entry(file).or_default().push((blob, PartFate::Taken));
        } else if fate == PartFate::Awaited
            && !has_copies
            && !passed_on.contains(&file)
            && !paths.iter().any(|path| is_awaited_by_owner(state, account, path, file))
        {
            settled.entry(file).or_default().push((blob, PartFate::Lost));
        }
    }
    settled.into_iter().for_each(|(file, fates)| settle_parts(state, account, file, &fates));
}
