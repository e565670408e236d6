//! The files of a run that has a work area: their names, the folders that steps put them into, and what stays when the run ends.

use std::collections::{BTreeMap, BTreeSet};

use super::Runs;
use super::run::WorkFile;
use super::work_area::{
    Conclusion, Original, OriginalFate, Placement, RunPlacements, is_placed, is_same_place, placement, placement_key,
};
use super::work_files::{Naming, check_run_paths, give_name, record_of, remove_name, set_work_files};
use crate::files::{self, FileRecord, WayIn};
use crate::gate::LostOriginals;
use crate::ids::{BlobId, EventId};
use crate::names::FilePath;
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::state::State;
use crate::transfers::{MarkChange, Undelivered};
use crate::{contents, legacy, transfers};

/// Numbers files that have the same name, as a folder would. Otherwise they would collide at a site or in an archive.
pub(super) fn with_distinct_names(mut files: Vec<WorkFile>) -> Vec<WorkFile> {
    let mut taken = BTreeSet::new();
    let mut last_numbers = BTreeMap::new();
    for one in &mut files {
        let wanted = one.file.path.clone();
        while !taken.insert((one.account.clone(), one.file.path.clone())) {
            let number = last_numbers.entry(wanted.clone()).or_insert(1_u64);
            *number += 1;
            one.file.path = wanted.numbered(*number);
        }
    }
    files
}

impl Runs {
    fn change_placements(&mut self, event: EventId, change: impl FnOnce(&mut RunPlacements)) {
        let mut row = self.placements.get(&event).cloned().unwrap_or_default();
        change(&mut row);
        self.update_run(event, |_| ());
        self.placements.insert(event, row);
    }

    pub(crate) fn returns_to_work_area(&self, event: EventId, blob: BlobId) -> bool {
        self.placements.get(&event).is_some_and(|row| row.quarantined.contains(&blob))
    }
}

/// Changes the names in the run only. The original keeps its name in its folder.
pub(super) fn rename_in_work_area(state: &mut State, event: &EventRecord, paths: &[FilePath]) -> Result<(), Rejection> {
    let mut files = state.runs.work_files(event);
    if files.len() != paths.len() {
        return Err(Rejection::ConditionFailed);
    }
    check_run_paths(state, paths.iter())?;
    files.iter_mut().zip(paths).for_each(|(one, path)| one.file.path = path.clone());
    let files = with_distinct_names(files);
    transfers::note_placed(state, event.id, &files);
    set_work_files(state, event.id, files)
}

/// Remembers where a step has put the run's files. Without a work area, only a file that was copied onto itself matters: deleting the
/// file would delete the copy as well.
pub(super) fn remember_placements(state: &mut State, event: &EventRecord, placed: &[WorkFile], how: Placement) {
    let key = |one: &WorkFile| placement_key(state, &one.account, &one.file.path, one.file.blob);
    let keys: Vec<u64> = if event.route.has_work_area() {
        placed.iter().map(key).collect()
    } else if how == Placement::Copied && legacy::has_full_records(state) {
        let sources = state.runs.work_files(event);
        placed.iter().map(key).zip(&sources).filter(|(to, from)| *to == key(from)).map(|(to, _)| to).collect()
    } else {
        Vec::new()
    };
    if !keys.is_empty() {
        state.runs.change_placements(event.id, |row| {
            for key in keys {
                let known = row.names.entry(key).or_insert(how);
                if how == Placement::Copied {
                    *known = how;
                }
            }
        });
    }
}

/// Like [`remember_placements`], for some of the run's files, each with its published copy. The run can delete only the copies that lie at
/// the place of their source or in the folders of its own account.
pub(super) fn remember_publication(state: &mut State, event: &EventRecord, files: &[(WorkFile, WorkFile)]) {
    let is_within_reach = |(source, copy): &&(WorkFile, WorkFile)| {
        is_same_place(state, (&source.account, &source.file.path), (&copy.account, &copy.file.path))
            || (event.route.has_work_area() && state.owner_of(&copy.account, copy.file.path.as_str()) == event.account)
    };
    let key = |(_, copy): &(WorkFile, WorkFile)| placement_key(state, &copy.account, &copy.file.path, copy.file.blob);
    let keys: Vec<u64> = files.iter().filter(is_within_reach).map(key).collect();
    if !keys.is_empty() {
        state
            .runs
            .change_placements(event.id, |row| row.names.extend(keys.into_iter().map(|key| (key, Placement::Copied))));
    }
}

/// Removes the name of a run's file, unless that name is a copy that the run has made.
pub(super) fn remove_unless_copy(state: &mut State, event: EventId, one: &WorkFile) {
    if placement(state, event, &one.account, &one.file.path, one.file.blob) != Some(Placement::Copied) {
        remove_name(state, one);
    }
}

/// The run's files, each refused one under the name that a release from the quarantine has to restore.
pub(crate) fn files_for_quarantine(
    state: &mut State,
    event: &EventRecord,
    is_refused: impl Fn(BlobId) -> bool,
) -> Vec<WorkFile> {
    let mut files = state.runs.work_files(event);
    if !event.route.has_work_area() {
        return files;
    }
    let originals: BTreeMap<_, _> = state.runs.originals(event).into_iter().map(|one| (one.blob, one.path)).collect();
    let mut nameless = Vec::new();
    for one in files.iter_mut().filter(|one| is_refused(one.file.blob)) {
        if record_of(state, one).is_some() || state.files.quarantine().contains(&one.file.blob) {
            continue;
        }
        match originals.get(&one.file.blob) {
            Some(path) => (one.account, one.file.path) = (event.account.clone(), path.clone()),
            None => nameless.push(one.file.blob),
        }
    }
    if !nameless.is_empty() {
        state.runs.change_placements(event.id, |row| row.quarantined.extend(nameless));
    }
    files
}

/// The `afterwards` step. The originals go first, so that a result can take the name of its deleted original.
pub(super) fn conclude(
    state: &mut State,
    event: &EventRecord,
    conclusion: &Conclusion,
    naming: &mut Naming,
) -> Result<(), Rejection> {
    let files = state.runs.work_files(event);
    let records: Vec<_> = files.iter().map(|one| record_of(state, one).cloned()).collect();
    // An original whose last reference went before its results have names would count as lost.
    let mut originals: Vec<_> = state.runs.originals(event).into_iter().map(|one| one.blob).collect();
    originals.retain(|blob| {
        conclusion.results.is_some() && crate::legacy::has_gate(state) && state.has_live_contents(*blob)
    });
    originals.iter().for_each(|blob| state.contents.refer_to(*blob));
    let mut kept = settle_originals(state, event, conclusion, naming)?;
    if let Some(paths) = &conclusion.results {
        if files.len() != paths.len() {
            return Err(Rejection::ConditionFailed);
        }
        check_run_paths(state, paths.iter())?;
        let mut results = Vec::new();
        for ((mut one, path), record) in files.into_iter().zip(paths).zip(records) {
            one.file.path = path.clone();
            results.push(if record_of(state, &one).is_some() {
                one
            } else {
                give_name(state, WayIn::Step, Some(event), one, record, false, naming)?
            });
        }
        kept.extend(results.iter().cloned());
        set_work_files(state, event.id, results)?;
    }
    transfers::note_placed(state, event.id, &kept);
    crate::contents::release_contents(state, originals);
    if let Some(keep_ms) = conclusion.keep_ms {
        kept.iter().for_each(|one| files::expire_after(state, event.id, one, keep_ms));
    }
    Ok(())
}

/// Returns the originals that are kept. Those that are gone, replaced, or placed by a step are left alone, except for
/// [`LostOriginals`].
fn settle_originals(
    state: &mut State,
    event: &EventRecord,
    conclusion: &Conclusion,
    naming: &mut Naming,
) -> Result<Vec<WorkFile>, Rejection> {
    let originals = state.runs.originals(event);
    let fate = &conclusion.originals;
    let targets = if let OriginalFate::Moved(paths) = fate { paths.as_slice() } else { &[] };
    if matches!(fate, OriginalFate::Moved(_)) && targets.len() != originals.len() {
        return Err(Rejection::ConditionFailed);
    }
    check_run_paths(state, targets.iter())?;
    let account = &event.account;
    let mut kept = Vec::new();
    if !targets.is_empty() {
        let results = conclusion.results.as_deref().unwrap_or_default();
        let lost = LostOriginals::of(state, event).owed_at(state, event, targets, results);
        for file in lost.undeliverable() {
            transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
        }
        for (index, mut one) in lost.retained {
            one.file.path = targets[index].clone();
            kept.push(give_name(state, WayIn::Step, Some(event), one, None, false, naming)?);
        }
    }
    for (index, Original { path, blob }) in originals.into_iter().enumerate() {
        let Some(record) = state.file(account, &path).filter(|row| row.blob == blob).cloned() else { continue };
        if is_placed(state, event.id, account, &path, blob) {
            continue;
        }
        let one = WorkFile { account: account.clone(), file: record.subject(path) };
        match targets.get(index) {
            Some(to) if !is_same_place(state, (account, &one.file.path), (account, to)) => {
                kept.push(move_original(state, event, one, record, to, naming)?);
            }
            _ if *fate == OriginalFate::Deleted => remove_name(state, &one),
            _ => kept.push(one),
        }
    }
    Ok(kept)
}

/// The old name goes first, so that the file does not count twice against a quota.
fn move_original(
    state: &mut State,
    event: &EventRecord,
    mut one: WorkFile,
    record: FileRecord,
    to: &FilePath,
    naming: &mut Naming,
) -> Result<WorkFile, Rejection> {
    let blob = one.file.blob;
    state.contents.refer_to(blob);
    remove_name(state, &one);
    one.file.path = to.clone();
    let moved = give_name(state, WayIn::Step, Some(event), one, Some(record), false, naming)?;
    contents::release_content(state, blob);
    Ok(moved)
}
