//! Guarded originals that lose their names before `afterwards`. If their move is a delivery, or leads to one, it must not be left out.

use std::collections::{BTreeMap, BTreeSet};

use super::later_runs::{is_awaited_at, present_names};
use crate::Feature;
use crate::ids::TransferId;
use crate::names::FilePath;
use crate::queue::{EventRecord, FileSubject};
use crate::runs::{self, Original, WorkFile};
use crate::state::State;

/// The guarded originals that somebody other than the run has overwritten, moved or deleted.
#[derive(Default)]
pub struct LostOriginals {
    /// The originals whose contents the run still has, by their position among its originals.
    pub retained: BTreeMap<usize, WorkFile>,
    /// The originals that the run has replaced with results, each with its position.
    spent: Vec<(usize, TransferId)>,
}

impl LostOriginals {
    pub fn of(state: &State, event: &EventRecord) -> Self {
        let mut lost = Self::default();
        let account = &event.account;
        let is_there = |one: &Original| runs::is_in_folder(state, account, &one.path, one.blob);
        let originals = state.runs.originals(event);
        let mut earlier = runs::finished_steps(state, event, u32::MAX).take_while(|step| !step.is_afterwards());
        if originals.iter().all(is_there)
            || !state.formats().has(Feature::BalancedDays)
            || state.runs.run_failure(event.id).is_some()
            || earlier.any(|step| step.is_move() || step.kind() == "delete")
        {
            return lost;
        }

        let files = state.runs.work_files(event).into_iter().map(|one| one.file).chain(event.file().cloned());
        let contents: BTreeMap<_, _> = files.map(|file| (file.blob, file)).collect();
        let mut seen: BTreeSet<_> = originals.iter().filter(|one| is_there(one)).map(|one| one.blob).collect();
        let is_payable = |file: TransferId| state.gate.is_guarded(file) && !state.gate.is_refused(file);
        for (position, Original { path, blob }) in originals.into_iter().enumerate() {
            if !seen.insert(blob) || state.files.quarantine().contains(&blob) {
                continue;
            }
            if let Some(file) = contents.get(&blob).filter(|_| state.contents.has_contents(blob)) {
                let one = WorkFile { account: account.clone(), file: FileSubject { path, ..file.clone() } };
                lost.retained.extend(is_payable(file.transfer).then_some((position, one)));
            } else if let Some(upload) = state.transfers.upload_of(blob).filter(|row| is_payable(row.id)) {
                lost.spent.push((position, upload.id));
            }
        }
        lost
    }

    /// Keeps the originals that a reader or a later run expects at their `targets`, and gets in no other way. `results` are the paths at
    /// which the run keeps its files.
    pub fn owed_at(mut self, state: &State, event: &EventRecord, targets: &[FilePath], results: &[FilePath]) -> Self {
        if self.retained.is_empty() && self.spent.is_empty() {
            return self;
        }
        let account = &event.account;
        let files = state.runs.work_files(event);
        let kept: BTreeMap<_, _> = files.iter().map(|one| one.file.blob).zip(results).collect();
        self.retained.retain(|position, WorkFile { file, .. }| {
            let Some(target) = targets.get(*position) else { return false };
            let mut names = present_names(state, account, file);
            names.extend(kept.get(&file.blob).copied());
            if let Some(share) = state.share_around(account, target) {
                // A reader may have taken an original that already lay there.
                names.push(&file.path);
                return !names.iter().any(|path| state.place(account, path.as_str()).is_within(&share));
            }
            let is_awaited = |path: &FilePath| is_awaited_at(state, account, path, file.transfer);
            state.gate.is_unsent(file.transfer) && is_awaited(target) && !names.into_iter().any(is_awaited)
        });
        self.spent.retain(|(position, file)| {
            let is_expected = |path: &FilePath| {
                state.share_around(account, path).is_some() || is_awaited_at(state, account, path, *file)
            };
            results.is_empty() && state.gate.is_unsent(*file) && targets.get(*position).is_some_and(is_expected)
        });
        self
    }

    /// The files that nothing can deliver any more.
    pub(crate) fn undeliverable(&self) -> impl Iterator<Item = TransferId> {
        self.spent.iter().map(|(_, file)| *file)
    }
}
