//! The fate of each part of a guarded archive that later runs, or the owner of a shared folder, take one by one. The parts share one
//! transfer and its mark, so one part must neither hide the loss of another nor answer for it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Gate;
use super::later_runs::{awaits_owner, has_gone_beyond_shares, is_awaited_at};
use crate::files::FileRecord;
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::reconciliation::PartNews;
use crate::routes::passing_steps;
use crate::runs::{self, WorkFile};
use crate::state::State;
use crate::transfers::{self, MarkChange, Undelivered};
use crate::{Feature, outcomes, reconciliation};

/// What has become of one part. A file in one piece has a fate only after its download. A later variant is further advanced.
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
    /// The part was downloaded, and has left the reach of all runs.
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

    pub(crate) fn is_taken(&self, file: TransferId, contents: BlobId) -> bool {
        self.fate_of(file, contents) == Some(PartFate::Taken)
    }

    /// The mark of a file that has lost parts.
    pub(crate) fn mark_for_parts(&self, file: TransferId) -> Option<Undelivered> {
        let lost = self.parts_of(file).filter(|(_, fate)| *fate == PartFate::Lost).count();
        let is_partial = lost < self.parts_of(file).count();
        (lost > 0).then_some(if is_partial { Undelivered::PartGone } else { Undelivered::Gone })
    }
}

pub(super) fn has_parts(state: &State, file: TransferId) -> bool {
    state.gate.standings.get(&file).is_some_and(|row| row.is_guarded && row.is_split)
        && state.formats().has(Feature::BalancedDays)
}

fn follows_archive(state: &State, file: TransferId) -> bool {
    state.gate.follows_parts(file) && !state.gate.is_in_one_piece(file)
}

/// Whether a run of the account, or of the owner of its shared folder, is set up to take the file under this name.
pub(super) fn is_awaited_by_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    is_awaited_at(state, account, path, file) || awaits_owner(state, account, path, file)
}

/// Whether a part still lies in a folder, and waits for its run.
pub(crate) fn has_waiting_part(state: &State, file: TransferId) -> bool {
    let mut parts = state.gate.parts_of(file);
    !state.gate.is_in_one_piece(file)
        && parts.any(|(blob, fate)| {
            matches!(fate, PartFate::Awaited | PartFate::Downloaded) && state.has_live_contents(blob)
        })
}

pub(super) fn is_in_run(state: &State, account: &AccountName, contents: BlobId) -> bool {
    runs::contents_selected_by_others(state, account).any(|other| other == contents)
}

/// Whether a run of `owner` has selected a part, and has not delivered it yet.
fn has_part_on_its_way(state: &State, owner: &AccountName, file: TransferId) -> bool {
    let mut selected = state.gate.parts_of(file).filter(|(_, fate)| *fate == PartFate::Selected);
    selected.any(|(blob, _)| is_in_run(state, owner, blob) || !has_gone_beyond_shares(state, file))
}

/// Gives the file the mark that its lost parts call for, unless its present mark has another cause.
fn update_mark(state: &mut State, file: TransferId) {
    let row = state.transfer(file);
    let present = row.and_then(|row| row.mark()).cloned();
    let is_free = present.is_none() || row.is_some_and(|row| row.awaited_run().is_some());
    let is_of_parts = matches!(present, Some(Undelivered::Gone | Undelivered::PartGone));
    match state.gate.mark_for_parts(file) {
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
    match state.gate.mark_for_parts(file) {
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

/// Records the parts that the completed run of an upload leaves to later runs. Returns whether there are any.
pub(super) fn note_parts(state: &mut State, event: &EventRecord, stranded: &BTreeSet<BlobId>) -> bool {
    let Some(file) = event.file().map(|own| own.transfer) else { return false };
    if !has_parts(state, file) || passing_steps(&event.route.steps).next().is_some() {
        return false;
    }
    let files = state.runs.work_files(event);
    let is_partly_sent = has_gone_beyond_shares(state, file);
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
    if state.gate.mark_for_parts(file).is_some() {
        update_mark(state, file);
    }
    true
}

/// Records the parts that a run has selected in order to deliver or to share them.
pub(crate) fn note_selected_parts(state: &mut State, event: &EventRecord, step: u32, files: &[WorkFile]) {
    let is_part = |one: &&WorkFile| {
        !state.gate.is_in_one_piece(one.file.transfer)
            && state.gate.fate_of(one.file.transfer, one.file.blob).is_some()
            && (event.route.delivers_after(state, step as usize)
                || event.route.sharing_of(state, &one.account, &one.file.path).is_some())
    };
    let mut selected = Fates::new();
    for WorkFile { file, .. } in files.iter().filter(is_part) {
        selected.entry(file.transfer).or_default().push((file.blob, PartFate::Selected));
    }
    for (file, fates) in selected {
        state.gate.set_fates(file, &fates);
        update_mark(state, file);
    }
}

/// The fate of a part that loses this name. `None` if that is the same as before.
fn fate_after_loss(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> Option<PartFate> {
    let next = match state.gate.fate_of(file.transfer, file.blob)? {
        PartFate::Awaited => PartFate::Lost,
        PartFate::Downloaded => PartFate::Taken,
        _ => return None,
    };
    let was_needed =
        is_awaited_by_owner(state, account, path, file.transfer) || reconciliation::has_one_reference(state, file.blob);
    let owner = state.owner_of(account, path.as_str());
    let is_selected = [account, &owner].into_iter().any(|one| is_in_run(state, one, file.blob));
    (was_needed && !is_selected).then_some(next)
}

/// Whether the fates of the file's parts, and not the rules for whole files, decide the effect of losing this name.
fn is_decided_by_fate(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    match state.gate.fate_of(file.transfer, file.blob) {
        // No run awaits this entry of the archive.
        None => follows_archive(state, file.transfer) && !is_awaited_by_owner(state, account, path, file.transfer),
        Some(PartFate::Selected) => has_gone_beyond_shares(state, file.transfer),
        Some(_) => !state.gate.is_refused(file.transfer),
    }
}

/// Follows the loss of names in one folder, and keeps only those in the list that their fates do not decide.
pub(super) fn note_lost_parts(state: &mut State, account: &AccountName, files: &mut Vec<(FilePath, &FileRecord)>) {
    let Some(owner) = files.first().map(|(path, _)| state.owner_of(account, path.as_str())) else { return };
    let mut fates = Fates::new();
    for (path, file) in files.extract_if(.., |(path, file)| is_decided_by_fate(state, account, path, file)) {
        if let Some(fate) = fate_after_loss(state, account, &path, file) {
            fates.entry(file.transfer).or_default().push((file.blob, fate));
        }
    }
    fates.into_iter().for_each(|(file, fates)| settle_parts(state, &owner, file, &fates));
}

/// Follows the loss of one name. Returns whether the fates have decided its effect.
pub(super) fn note_lost_part(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    if !state.gate.follows_parts(file.transfer) {
        return false;
    }
    let mut files = vec![(path.clone(), file)];
    note_lost_parts(state, account, &mut files);
    files.is_empty()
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
