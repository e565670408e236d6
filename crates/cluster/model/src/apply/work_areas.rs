//! The files of a run that has a work area: their names, the folders that steps put them into, and what stays when the run ends.

use std::collections::{BTreeMap, BTreeSet};

use crate::arrival::WayIn;
use crate::event::EventRecord;
use crate::file::FileRecord;
use crate::ids::{BlobId, EventId};
use crate::names::FilePath;
use crate::outcome::Rejection;
use crate::route_run::WorkFile;
use crate::state::State;
use crate::work_area::{Conclusion, Original, OriginalFate, Placement, RunPlacements};

use super::route_runs::Naming;

/// Numbers files that have the same name, as a folder would. Otherwise they would collide at a site or in an archive.
pub(super) fn with_distinct_names(mut files: Vec<WorkFile>) -> Vec<WorkFile> {
    let (mut taken, mut last_numbers) = (BTreeSet::new(), BTreeMap::new());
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

impl State {
    /// Changes the names in the run only. The original keeps its name in its folder.
    pub(super) fn rename_in_work_area(&mut self, event: &EventRecord, paths: &[FilePath]) -> Result<(), Rejection> {
        let mut files = self.work_files(event);
        if files.len() != paths.len() {
            return Err(Rejection::ConditionFailed);
        }
        self.check_run_paths(paths.iter())?;
        files.iter_mut().zip(paths).for_each(|(one, path)| one.file.path = path.clone());
        let files = with_distinct_names(files);
        self.note_placed(event.id, &files);
        self.set_work_files(event.id, files)
    }

    /// Remembers where a step has put the run's files. Without a work area, only a file that was copied onto itself matters: deleting the
    /// file would delete the copy as well.
    pub(super) fn remember_placements(&mut self, event: &EventRecord, placed: &[WorkFile], how: Placement) {
        let key = |one: &WorkFile| self.placement_key(&one.account, &one.file.path, one.file.blob);
        let keys: Vec<u64> = if event.route.has_work_area() {
            placed.iter().map(key).collect()
        } else if how == Placement::Copied && self.has_full_records() {
            let sources = self.work_files(event);
            placed.iter().map(key).zip(&sources).filter(|(to, from)| *to == key(from)).map(|(to, _)| to).collect()
        } else {
            Vec::new()
        };
        if !keys.is_empty() {
            self.change_placements(event.id, |row| {
                for key in keys {
                    let known = row.names.entry(key).or_insert(how);
                    if how == Placement::Copied {
                        *known = how;
                    }
                }
            });
        }
    }

    fn change_placements(&mut self, event: EventId, change: impl FnOnce(&mut RunPlacements)) {
        let mut row = self.run_placements.get(&event).cloned().unwrap_or_default();
        change(&mut row);
        self.update_run(event, |_| ());
        self.run_placements.insert(event, row);
    }

    /// Removes the name of a run's file, unless that name is a copy that the run has made.
    pub(super) fn remove_unless_copy(&mut self, event: EventId, one: &WorkFile) {
        if self.placement(event, &one.account, &one.file.path, one.file.blob) != Some(Placement::Copied) {
            self.remove_name(one);
        }
    }

    /// The run's files, each refused one under the name that a release from the quarantine has to restore.
    pub(super) fn files_for_quarantine(
        &mut self,
        event: &EventRecord,
        is_refused: impl Fn(BlobId) -> bool,
    ) -> Vec<WorkFile> {
        let mut files = self.work_files(event);
        if !event.route.has_work_area() {
            return files;
        }
        let originals: BTreeMap<_, _> = self.originals(event).into_iter().map(|one| (one.blob, one.path)).collect();
        let mut nameless = Vec::new();
        for one in files.iter_mut().filter(|one| is_refused(one.file.blob)) {
            if self.record_of(one).is_some() || self.quarantine.contains(&one.file.blob) {
                continue;
            }
            match originals.get(&one.file.blob) {
                Some(path) => (one.account, one.file.path) = (event.account.clone(), path.clone()),
                None => nameless.push(one.file.blob),
            }
        }
        if !nameless.is_empty() {
            self.change_placements(event.id, |row| row.quarantined.extend(nameless));
        }
        files
    }

    pub(super) fn returns_to_work_area(&self, event: EventId, blob: BlobId) -> bool {
        self.run_placements.get(&event).is_some_and(|row| row.quarantined.contains(&blob))
    }

    /// The `afterwards` step. The originals go first, so that a result can take the name of its deleted original.
    pub(super) fn conclude(
        &mut self,
        event: &EventRecord,
        conclusion: &Conclusion,
        naming: &mut Naming,
    ) -> Result<(), Rejection> {
        let files = self.work_files(event);
        let records: Vec<_> = files.iter().map(|one| self.record_of(one).cloned()).collect();
        let mut kept = self.settle_originals(event, &conclusion.originals, naming)?;
        if let Some(paths) = &conclusion.results {
            if files.len() != paths.len() {
                return Err(Rejection::ConditionFailed);
            }
            self.check_run_paths(paths.iter())?;
            let mut results = Vec::new();
            for ((mut one, path), record) in files.into_iter().zip(paths).zip(records) {
                one.file.path = path.clone();
                results.push(if self.record_of(&one).is_some() {
                    one
                } else {
                    self.give_name((WayIn::Step, Some(event)), one, record, false, naming)?
                });
            }
            kept.extend(results.iter().cloned());
            self.set_work_files(event.id, results)?;
        }
        self.note_placed(event.id, &kept);
        if let Some(keep_ms) = conclusion.keep_ms {
            kept.iter().for_each(|one| self.expire_after(event.id, one, keep_ms));
        }
        Ok(())
    }

    /// Returns the originals that are kept. Those that are gone, replaced, or placed by a step are left alone.
    fn settle_originals(
        &mut self,
        event: &EventRecord,
        fate: &OriginalFate,
        naming: &mut Naming,
    ) -> Result<Vec<WorkFile>, Rejection> {
        let originals = self.originals(event);
        let targets = if let OriginalFate::Moved(paths) = fate { paths.as_slice() } else { &[] };
        if matches!(fate, OriginalFate::Moved(_)) && targets.len() != originals.len() {
            return Err(Rejection::ConditionFailed);
        }
        self.check_run_paths(targets.iter())?;
        let (account, mut kept) = (&event.account, Vec::new());
        for (index, Original { path, blob }) in originals.into_iter().enumerate() {
            let Some(record) = self.file(account, &path).filter(|row| row.blob == blob).cloned() else { continue };
            if self.is_placed(event.id, account, &path, blob) {
                continue;
            }
            let one = WorkFile { account: account.clone(), file: record.subject(path) };
            match targets.get(index) {
                Some(to) if !self.is_same_place((account, &one.file.path), (account, to)) => {
                    kept.push(self.move_original(event, one, record, to, naming)?);
                }
                _ if *fate == OriginalFate::Deleted => self.remove_name(&one),
                _ => kept.push(one),
            }
        }
        Ok(kept)
    }

    /// The old name goes first, so that the file does not count twice against a quota.
    fn move_original(
        &mut self,
        event: &EventRecord,
        mut one: WorkFile,
        record: FileRecord,
        to: &FilePath,
        naming: &mut Naming,
    ) -> Result<WorkFile, Rejection> {
        let blob = one.file.blob;
        self.blobs.refer_to(blob);
        self.remove_name(&one);
        one.file.path = to.clone();
        let moved = self.give_name((WayIn::Step, Some(event)), one, Some(record), false, naming)?;
        self.release_content(blob);
        Ok(moved)
    }
}
