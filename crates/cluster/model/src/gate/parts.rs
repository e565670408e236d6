//! The fate of each part of an archive that later runs, or the owner of a shared folder, take one by one. The parts share one
//! transfer and its mark, so one part must neither hide the loss of another nor answer for it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Gate;
use super::later_runs::{awaits_owner, awaits_staging, has_gone_beyond_shares, is_awaited_at};
use super::missed_destinations::note_missed_destinations;
use crate::files::FileRecord;
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::reconciliation::PartNews;
use crate::routes::{Route, passing_steps, wait_for_run};
use crate::runs::{self, WorkFile};
use crate::state::State;
use crate::transfers::{self, MarkChange, Undelivered};
use crate::{Feature, outcomes, reconciliation};

/// The progress of one part. A file in one piece has a fate only after its download. A later variant is further advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum PartFate {
    /// A later run is set up to take the part.
    Awaited,
    /// The part has lost the name under which that run would have found it.
    Lost,
    /// The owner of the shared folder has downloaded the part, but a run may still take it.
    Downloaded,
    /// A run has selected the part for a delivery.
    Selected,
    /// The part was downloaded or shared, and has left the reach of all runs.
    Taken,
}

/// New fates by file. Each change hashes the whole standing, so the parts of one file change together.
pub(super) type Fates = BTreeMap<TransferId, Vec<(BlobId, PartFate)>>;

impl Gate {
    pub(super) fn fate_of(&self, file: TransferId, contents: BlobId) -> Option<PartFate> {
        self.standings.get(&file)?.parts.get(&contents).copied()
    }

    pub(super) fn parts_of(&self, file: TransferId) -> impl Iterator<Item = (BlobId, PartFate)> {
        self.standings.get(&file).into_iter().flat_map(|row| &row.parts).map(|(blob, fate)| (*blob, *fate))
    }

    pub(super) fn set_fates(&mut self, file: TransferId, fates: &[(BlobId, PartFate)]) {
        self.change_standing(file, |row| row.parts.extend(fates.iter().copied()));
    }

    pub(crate) fn follows_parts(&self, file: TransferId) -> bool {
        self.parts_of(file).next().is_some()
    }

    /// The names under which later runs await parts of the file.
    pub(crate) fn names_of_parts(&self, file: TransferId) -> impl Iterator<Item = &(AccountName, FilePath)> {
        self.standings.get(&file).into_iter().flat_map(|row| row.awaited_names.values())
    }

    pub(crate) fn is_taken(&self, file: TransferId, contents: BlobId) -> bool {
        self.fate_of(file, contents) == Some(PartFate::Taken)
    }
}

/// The mark of a file that has lost parts.
pub(crate) fn mark_for_parts(state: &State, file: TransferId) -> Option<Undelivered> {
    let gate = &state.gate;
    gate.parts_of(file).find(|(_, fate)| *fate == PartFate::Lost)?;
    // If no run has listed the parts, each remaining entry may be one.
    let is_unlisted = |blob: BlobId| {
        gate.fate_of(file, blob).is_none()
            && state.has_live_contents(blob)
            && gate.standings.get(&file).is_some_and(|row| row.awaited_names.is_empty())
    };
    let is_partial =
        gate.parts_of(file).any(|(_, fate)| fate != PartFate::Lost) || gate.contents_of(file).any(is_unlisted);
    Some(if is_partial { Undelivered::PartGone } else { Undelivered::Gone })
}

pub(super) fn has_parts(state: &State, file: TransferId) -> bool {
    state.gate.standings.get(&file).is_some_and(|row| row.is_guarded && row.is_split)
        && state.formats().has(Feature::BalancedDays)
}

/// Whether this is one of several parts without a guard that a later run is going to deliver, or to take to their first guard.
pub(super) fn is_unguarded_part(state: &State, WorkFile { account, file }: &WorkFile) -> bool {
    let awaits_schedule = || {
        (wait_for_run(state, account, &file.path).is_some()
            || awaits_staging(state, account, &file.path, file.transfer))
            && state.formats().has(Feature::BalancedDays)
    };
    state.gate.standings.get(&file.transfer).is_some_and(|row| !row.is_guarded && row.has_parts)
        && (awaits_schedule() || awaits_owner(state, account, &file.path, file.transfer))
}

/// Whether the file, or a part of it, has been delivered. The records of a file without a guard end with their run.
pub(super) fn has_left_account(state: &State, file: TransferId) -> bool {
    has_gone_beyond_shares(state, file) || (!state.gate.is_guarded(file) && reconciliation::has_delivery(state, file))
}

/// Whether the file is an archive that has a guard or awaited parts, and that no run has delivered as a whole.
pub(super) fn is_taken_in_parts(state: &State, file: TransferId) -> bool {
    state.gate.standings.get(&file).is_some_and(|row| (row.is_guarded || !row.parts.is_empty()) && row.has_parts)
        && state.formats().has(Feature::BalancedDays)
        && (state.gate.follows_parts(file) || !has_gone_beyond_shares(state, file))
}

/// Whether a run of the account, or of the owner of its shared folder, is set up to take a part with this name.
pub(super) fn is_awaited_by_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    let at = state.place(account, path.as_str());
    is_awaited_at(state, account, path, file)
        || FilePath::parse(&at.path).is_ok_and(|path| wait_for_run(state, &at.owner, &path).is_some())
}

/// Whether a part still lies in a folder, and waits for its run.
pub(crate) fn has_waiting_part(state: &State, file: TransferId) -> bool {
    let mut parts = state.gate.parts_of(file);
    !state.gate.is_in_one_piece(file)
        && parts.any(|(blob, fate)| {
            matches!(fate, PartFate::Awaited | PartFate::Downloaded) && state.has_live_contents(blob)
        })
}

/// Whether a lost part is still stored, so that somebody could put it back.
pub(crate) fn may_get_part_back(state: &State, file: TransferId) -> bool {
    state.gate.parts_of(file).any(|(blob, fate)| fate == PartFate::Lost && state.contents.has_contents(blob))
}

pub(super) fn is_in_run(state: &State, account: &AccountName, contents: BlobId) -> bool {
    runs::contents_selected_by_others(state, account).any(|other| other == contents)
}

/// Whether a run of `owner` has selected a part, and has not delivered it yet.
fn has_part_on_its_way(state: &State, owner: &AccountName, file: TransferId) -> bool {
    let is_selected = |blob: BlobId| state.gate.fate_of(file, blob) == Some(PartFate::Selected);
    state.gate.parts_of(file).any(|(_, fate)| fate == PartFate::Selected)
        && (!has_left_account(state, file) || runs::contents_selected_by_others(state, owner).any(is_selected))
}

fn has_unsettled_part(state: &State, file: TransferId) -> bool {
    let mut fates = state.gate.parts_of(file);
    fates.all(|(_, fate)| fate == PartFate::Lost)
        || (!reconciliation::has_delivery(state, file)
            && state
                .gate
                .parts_of(file)
                .any(|(blob, fate)| fate == PartFate::Selected && state.has_live_contents(blob)))
}

/// Gives the file the mark that its lost parts call for, unless its present mark has another cause.
pub(super) fn update_mark(state: &mut State, file: TransferId) {
    note_missed_destinations(state, file);
    let row = state.transfer(file);
    let present = row.and_then(|row| row.mark()).cloned();
    let is_free = present.is_none() || row.is_some_and(|row| row.awaited_run().is_some());
    let is_of_parts = matches!(present, Some(Undelivered::Gone | Undelivered::PartGone));
    match mark_for_parts(state, file) {
        Some(mark) if (is_free || is_of_parts) && present.as_ref() != Some(&mark) => {
            let is_in_doubt = mark == Undelivered::Gone && super::verdicts::is_in_doubt(state, file);
            let mark = if is_in_doubt { Undelivered::GoneInDoubt } else { mark };
            transfers::change_mark(state, file, MarkChange::Set(mark));
        }
        None if present == Some(Undelivered::PartGone) => {
            reconciliation::note_part(state, file, PartNews::Found);
            transfers::change_mark(state, file, MarkChange::Replace { from: present, to: None });
        }
        _ => {}
    }
}

/// Records that parts are lost or taken, and what follows for the whole file. `owner` is the account whose folder had them.
pub(super) fn settle_parts(state: &mut State, owner: &AccountName, file: TransferId, fates: &[(BlobId, PartFate)]) {
    state.gate.set_fates(file, fates);
    update_mark(state, file);
    outcomes::settle_soon(state, file);
    if has_waiting_part(state, file) || has_part_on_its_way(state, owner, file) {
        return;
    }
    match mark_for_parts(state, file) {
        // The parts that a discarded run has sent, and those without a fate, may still wait for a schedule.
        Some(Undelivered::PartGone) if has_unsettled_part(state, file) => return,
        Some(Undelivered::PartGone) => return reconciliation::note_last_part(state, file),
        Some(_) => return,
        None => {}
    }
    reconciliation::note_download_by_owner(state, file);
    if !state.gate.is_in_one_piece(file) {
        reconciliation::note_last_part(state, file);
    }
    outcomes::note_download_by_owner(state, owner, file);
    if state.transfer(file).is_some_and(|row| row.mark() == Some(&Undelivered::Gone)) {
        transfers::change_mark(state, file, MarkChange::Replace { from: Some(Undelivered::Gone), to: None });
    }
}

/// Records that a schedule has left several parts to later runs. The deliveries of a guarded file tell its parts apart by themselves.
pub(super) fn note_division(state: &mut State, file: TransferId) {
    state.gate.change_standing(file, |row| row.is_split = true);
    if !state.gate.is_guarded(file) {
        reconciliation::note_split_file(state, file);
    }
}

/// Whether the route sends, publishes or moves its files to a destination. A call or a copy may only announce them.
pub(super) fn hands_files_over(route: &Route) -> bool {
    passing_steps(&route.steps).any(|step| matches!(step.kind(), "send" | "publish") || step.is_move())
}

/// Whether parts still lie where a run was going to take them, although none is set up for that any more.
pub(crate) fn have_parts_lost_schedule(state: &State, file: TransferId) -> bool {
    let names = state.gate.standings.get(&file).into_iter().flat_map(|row| &row.awaited_names);
    let mut present =
        names.filter(|(blob, (account, path))| runs::is_in_folder(state, account, path, **blob)).peekable();
    present.peek().is_some() && present.all(|(_, (account, path))| !is_awaited_by_owner(state, account, path, file))
}

/// Records the parts that the completed run of an upload leaves to later runs. Returns whether there are any.
pub(super) fn note_parts(state: &mut State, event: &EventRecord, stranded: &BTreeSet<BlobId>) -> bool {
    let Some(file) = event.file().map(|own| own.transfer) else { return false };
    if state.gate.is_in_one_piece(file) || hands_files_over(&event.route) {
        return false;
    }
    let files = state.runs.work_files(event);
    if !has_parts(state, file) && !files.iter().any(|one| is_unguarded_part(state, one)) {
        return false;
    }
    let is_partly_sent = has_gone_beyond_shares(state, file) || passing_steps(&event.route.steps).next().is_some();
    // A schedule may select a part as soon as it has passed its checks.
    let owners: BTreeSet<_> = files.iter().map(|one| state.owner_of(&one.account, one.file.path.as_str())).collect();
    let selected: BTreeSet<_> = owners.iter().flat_map(|one| runs::contents_selected_by_others(state, one)).collect();
    let fate_of = |one: &WorkFile| {
        let is_awaited = one.file.transfer == file && is_awaited_at(state, &one.account, &one.file.path, file);
        let has_left = is_partly_sent && !runs::is_in_folder(state, &one.account, &one.file.path, one.file.blob);
        let fate = match one.file.blob {
            blob if selected.contains(&blob) => PartFate::Selected,
            blob if stranded.contains(&blob) => PartFate::Lost,
            _ => PartFate::Awaited,
        };
        (is_awaited && !has_left).then_some((one.file.blob, fate))
    };
    let parts: BTreeMap<_, _> = files.iter().filter_map(fate_of).collect();
    if parts.is_empty() {
        return false;
    }
    state.gate.change_standing(file, |row| {
        // A resubmission makes new parts.
        let known = std::mem::take(&mut row.parts);
        let names = files.iter().map(|one| (one.file.blob, (one.account.clone(), one.file.path.clone())));
        row.awaited_names = names.filter(|(blob, _)| parts.contains_key(blob)).collect();
        row.parts.extend(parts.into_iter().map(|(blob, fate)| (blob, known.get(&blob).copied().unwrap_or(fate))));
    });
    if mark_for_parts(state, file).is_some() {
        update_mark(state, file);
    }
    true
}

/// Records the parts that a run has selected for a delivery. Those that it is going to share or prepare begin without a fate.
pub(crate) fn note_selected_parts(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    if event.route.only_archives() {
        return;
    }
    let mut selected: BTreeMap<TransferId, Vec<&WorkFile>> = BTreeMap::new();
    for one in files.iter().filter(|one| is_taken_in_parts(state, one.file.transfer)) {
        selected.entry(one.file.transfer).or_default().push(one);
    }
    for (file, mut parts) in selected {
        let delivers = event.route.delivers_after(state, step as usize);
        let passes_on = |path: &FilePath| {
            event.route.sharing_of(state, &event.account, path).is_some()
                || event.route.stages(state, &event.account, path, true)
        };
        parts.retain(|one| delivers || passes_on(&one.file.path));
        state.gate.change_standing(file, |row| {
            for blob in parts.iter().map(|one| one.file.blob) {
                row.parts.remove(&blob);
                row.parts.extend(delivers.then_some((blob, PartFate::Selected)));
            }
        });
        // A part without a fate would not count beside the lost ones.
        if delivers || mark_for_parts(state, file).is_none() {
            update_mark(state, file);
        }
    }
}

/// The fate of a part that loses this name. `None` if that is the same as before.
fn fate_after_loss(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> Option<PartFate> {
    let is_awaited = is_awaited_by_owner(state, account, path, file.transfer);
    let next = match state.gate.fate_of(file.transfer, file.blob) {
        None if is_awaited => PartFate::Lost,
        Some(PartFate::Awaited) => PartFate::Lost,
        Some(PartFate::Downloaded) => PartFate::Taken,
        _ => return None,
    };
    let owner = state.owner_of(account, path.as_str());
    let is_selected = [account, &owner].into_iter().any(|one| is_in_run(state, one, file.blob));
    ((is_awaited || reconciliation::has_one_reference(state, file.blob)) && !is_selected).then_some(next)
}

/// Whether the fates of the file's parts, and not the rules for whole files, decide the effect of losing these contents.
fn is_decided_by_fate(state: &State, file: &FileRecord) -> bool {
    let id = file.transfer;
    match state.gate.fate_of(id, file.blob) {
        _ if state.gate.is_refused(id) => false,
        // The end of the upload's own run looks for its parts.
        None => {
            let is_running =
                state.transfer(id).and_then(|row| row.event).is_some_and(|run| state.queue.events().contains(&run));
            is_taken_in_parts(state, id) && !is_running && file.fetched_ms.is_none()
        }
        Some(PartFate::Selected) => has_left_account(state, id),
        Some(_) => true,
    }
}

/// Follows the loss of names in one folder, and keeps only those in the list that their fates do not decide.
pub(super) fn note_lost_parts(state: &mut State, account: &AccountName, files: &mut Vec<(FilePath, &FileRecord)>) {
    let Some(owner) = files.first().map(|(path, _)| state.owner_of(account, path.as_str())) else { return };
    let mut fates = Fates::new();
    for (path, file) in files.extract_if(.., |(_, file)| is_decided_by_fate(state, file)) {
        if let Some(fate) = fate_after_loss(state, account, &path, file) {
            fates.entry(file.transfer).or_default().push((file.blob, fate));
        }
    }
    fates.into_iter().for_each(|(file, fates)| settle_parts(state, &owner, file, &fates));
}

/// Follows the loss of one name. Returns whether the fates have decided its effect.
pub(super) fn note_lost_part(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    if !is_decided_by_fate(state, file) {
        return false;
    }
    note_lost_parts(state, account, &mut vec![(path.clone(), file)]);
    true
}

/// Follows a rename. A sender may take a part in its own folder away from the schedule, until a later selection finds it again.
pub(super) fn note_moved_part(
    state: &mut State,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) {
    let is_set_aside = state.gate.fate_of(file.transfer, file.blob) == Some(PartFate::Awaited)
        && !super::has_entered_share(state, file.transfer)
        && state.share_around(account, to).is_none()
        && is_awaited_at(state, account, from, file.transfer)
        && !is_awaited_at(state, account, to, file.transfer);
    if is_set_aside {
        note_lost_part(state, account, from, file);
    }
}
