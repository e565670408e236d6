//! File changes made by steps. All of a step's changes are applied atomically, by the command that ends the step.

use std::collections::{BTreeSet, HashSet};

use rustc_hash::FxBuildHasher;

use crate::arrival::WayIn;
use crate::command::ChangeRun;
use crate::event::{EventRecord, EventState, FileSubject};
use crate::file::{BlobRecord, FileRecord};
use crate::folder::Extent;
use crate::ids::{BlobId, EventId, NodeId};
use crate::legacy::LegacyRunChange;
use crate::limits::Limits;
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::route::Step;
use crate::route_run::{Inputs, RouteRun, RunChange, RunFailure, StepProgress, WorkFile};
use crate::state::State;
use crate::work_area::Placement;

use super::arrivals::Arrival;
use super::numbering::Numbering;
use super::routing::Routing;
use super::work_areas::with_distinct_names;

/// Tracks the names that one command assigns to files.
#[derive(Default)]
pub(super) struct Naming {
    numbering: Numbering,
    /// The receiving accounts. Their budgets are checked at the end, because a step that moves files does not increase the total.
    owners: BTreeSet<AccountName>,
}

impl State {
    pub(super) fn change_run(&mut self, command: &ChangeRun) -> Result<Outcome, Rejection> {
        let ChangeRun { event, attempt, node, session, step, change, now_ms } = command;
        let event = self.check_lease(*event, *attempt, *node, *session)?.0.clone();
        if event.next_step > *step {
            return Ok(Outcome::Done);
        }
        // Whether a file fits depends on the files before it, so not all checks can be done up front.
        let before = self.clone();
        self.advance_clock(*now_ms);
        let mut naming = Naming::default();
        let changed = self.apply_run_change(&event, *step, change, &mut naming);
        let fits = |owner| self.check_growth(owner, before.footprint(owner), self.footprint(owner));
        if let Err(rejection) = changed.and_then(|()| naming.owners.iter().try_for_each(fits)) {
            *self = before;
            return Err(rejection);
        }
        let ends_step = matches!(
            change,
            RunChange::ReleaseResults { .. }
                | RunChange::Place { .. }
                | RunChange::Delete
                | RunChange::Select { .. }
                | RunChange::Conclude(_)
        );
        if ends_step {
            self.keep_spare_report(&event, command);
        }
        let next_step = step.saturating_add(u32::from(ends_step));
        self.events.update(&event.id, |row| {
            row.next_step = next_step;
            if let EventState::Leased(lease) = &mut row.state {
                lease.begun_step = lease.begun_step.filter(|begun| *begun >= next_step);
            }
        });
        Ok(Outcome::Done)
    }

    fn apply_run_change(
        &mut self,
        event: &EventRecord,
        step: u32,
        change: &RunChange,
        naming: &mut Naming,
    ) -> Result<(), Rejection> {
        if uses_own_files(event, change) {
            self.check_same_account(&event.account, event.created_ms)?;
        }
        let mut progress = self.step_progress(event.id, step);
        match change {
            RunChange::HoldResult { result, holders } => self.hold_result(event.id, result, holders)?,
            RunChange::ReleaseResults { inputs } => self.release_results(event, step, *inputs, naming)?,
            RunChange::Place { paths, .. } if renames_in_work_area(event, step) => {
                self.rename_in_work_area(event, paths)?
            }
            RunChange::Place { account, paths, moves, replaces } => {
                let publishes = matches!(event.route.steps.get(step as usize), Some(Step::Publish { .. }))
                    || account.as_ref().is_some_and(|target| *target != event.account);
                let way = if publishes { WayIn::Publish } else { WayIn::Step };
                self.place_files((way, event), account.as_ref(), paths, (*moves, *replaces), naming)?;
            }
            RunChange::Delete => self.work_files(event).iter().for_each(|one| self.remove_unless_copy(event.id, one)),
            RunChange::Conclude(conclusion) => self.conclude(event, conclusion, naming)?,
            RunChange::Select { files, adds } => self.select_files((event, step), files, *adds)?,
            RunChange::Deliveries { files } => return self.report_deliveries(event, step, files),
            RunChange::As2 { id, change } => return self.change_as2_dispatch(event, step, *id, change),
            RunChange::BeginUploads { generation } => self.begin_uploads(event.id, step, *generation)?,
            RunChange::NoteFault { fault } => self.set_file_fault(event.id, Some(*fault)),
            RunChange::Progress { done, is_in_doubt }
                if (*done, *is_in_doubt) > (progress.done, progress.is_in_doubt) =>
            {
                self.note_sent(event, step, progress.done..*done);
                (progress.done, progress.is_in_doubt) = (*done, *is_in_doubt);
            }
            RunChange::TakeNumbers { pattern, count } if progress.first_number.is_none() => {
                let key = (event.account.clone(), pattern.clone());
                let last = self.counters.get(&key).copied().unwrap_or(0);
                self.counters.insert(key, last + u64::from(*count));
                progress.first_number = Some(last + 1);
            }
            RunChange::Progress { .. } | RunChange::TakeNumbers { .. } => {}
            RunChange::Scanned { refused } => self.scanned(event, refused, naming)?,
            RunChange::Fetched { source, name, version, modified_ms, file } => {
                self.store_fetched(event, (*source, *name), *version, *modified_ms, file)?;
                progress.done = 1;
                self.downloads.remove(&event.id);
                // An earlier step found no files, but this one did.
                if self.run_files.get(&event.id).is_some_and(Vec::is_empty) {
                    self.drop_work_files(event.id);
                }
            }
            RunChange::SeenAtSite { source, files, fate } => self.seen_at_site(*source, files, *fate),
            RunChange::Downloading { files } => {
                self.note_downloads(event.id, files.iter().map(|(path, blob)| (path, *blob)));
            }
            RunChange::NameAtSite { site, first, paths } => self.name_at_site(event, step, (site, *first, paths))?,
            RunChange::Legacy(LegacyRunChange::NotDelivered) => progress.is_in_doubt = false,
            RunChange::Legacy(LegacyRunChange::DownloadingOne { path }) => {
                self.note_downloads(event.id, path.iter().map(|path| (path, None)));
            }
        }
        self.set_progress(event.id, progress);
        Ok(())
    }

    fn begin_uploads(&mut self, event: EventId, step: u32, generation: u32) -> Result<(), Rejection> {
        if generation <= self.upload_generation(event) {
            return Ok(());
        }
        // The temporary name of a file in doubt is the evidence of its outcome.
        if self.deliveries(event, step).in_doubt().next().is_some() {
            return Err(Rejection::ConditionFailed);
        }
        self.update_run(event, |run| run.upload_generation.change(|stored| *stored = generation));
        Ok(())
    }

    pub(super) fn set_progress(&mut self, event: EventId, progress: StepProgress) {
        self.update_run(event, |run| run.progress = progress);
    }

    pub(super) fn update_run(&mut self, event: EventId, change: impl FnOnce(&mut RouteRun)) {
        let mut run = self.runs.get(&event).cloned().unwrap_or_default();
        change(&mut run);
        self.runs.insert(event, run);
    }

    fn hold_result(&mut self, event: EventId, result: &WorkFile, holders: &[NodeId]) -> Result<(), Rejection> {
        let FileSubject { blob, length, sha256, .. } = result.file;
        let last = self.run_results.range((event, 0)..=(event, u32::MAX)).next_back();
        if self.blobs.has_contents(blob) {
            let is_repeated = last.is_some_and(|(_, last)| last == result);
            return if is_repeated { Ok(()) } else { Err(Rejection::BlobTaken { blob }) };
        }
        let index = last.map_or(0, |((_, index), _)| index + 1);
        self.check_run_files(index as usize + 1)?;
        let holders = self.check_holders(holders)?;
        self.blobs.insert(blob, BlobRecord { length, sha256, holders, references: 1 });
        self.run_results.insert((event, index), result.clone());
        Ok(())
    }

    fn release_results(
        &mut self,
        event: &EventRecord,
        step: u32,
        inputs: Inputs,
        naming: &mut Naming,
    ) -> Result<(), Rejection> {
        let (mut files, has_work_area) = (self.work_files(event), event.route.has_work_area());
        let had_files = !files.is_empty();
        if inputs == Inputs::Removed && !has_work_area {
            files.iter().for_each(|one| self.remove_name(one));
        }
        if inputs != Inputs::Included {
            files.clear();
        }
        let results = self.run_results.range((event.id, 0)..=(event.id, u32::MAX));
        let results: Vec<_> = results.map(|(_, result)| result.clone()).collect();
        self.check_run_paths(files.iter().chain(&results).map(|one| &one.file.path))?;
        let kept = files.len();
        for result in results {
            if let Some(Step::Scan { scanner }) = event.route.steps.get(step as usize + 1) {
                self.blobs.held.insert(result.file.blob, scanner.clone());
            }
            files.push(if has_work_area {
                result
            } else {
                self.give_name((WayIn::Step, Some(event)), result, None, false, naming)?
            });
        }
        if has_work_area {
            files = with_distinct_names(files);
        }
        if had_files && files.is_empty() {
            self.note_nothing_left(event, step);
        }
        self.note_results(event, &files[kept..], inputs != Inputs::Included);
        self.set_work_files(event.id, files)?;
        self.drop_results(event.id);
        Ok(())
    }

    fn place_files(
        &mut self,
        (way, event): (WayIn, &EventRecord),
        account: Option<&AccountName>,
        paths: &[FilePath],
        (moves, replaces): (bool, bool),
        naming: &mut Naming,
    ) -> Result<(), Rejection> {
        let files = self.work_files(event);
        if files.len() != paths.len() {
            return Err(Rejection::ConditionFailed);
        }
        self.check_run_paths(paths.iter())?;
        let originals: Vec<_> = files.iter().map(|one| self.record_of(one).cloned()).collect();
        if moves && event.route.has_work_area() {
            files.iter().for_each(|one| self.remove_unless_copy(event.id, one));
        } else if moves {
            files.iter().for_each(|one| self.remove_name(one));
        }
        let (mut placed, mut taken) = (Vec::new(), BTreeSet::new());
        for ((mut one, path), original) in files.into_iter().zip(paths).zip(originals) {
            one.account = account.cloned().unwrap_or(one.account);
            one.file.path = path.clone();
            // Files from the same step never replace each other, and a run that was overtaken does not replace a newer file.
            let is_overtaken =
                || self.file(&one.account, path).is_some_and(|there| self.came_after(event, &one.file, there));
            let may_replace = replaces && !is_overtaken() && !taken.contains(path);
            let one = self.give_name((way, Some(event)), one, original, may_replace, naming)?;
            taken.extend(replaces.then(|| one.file.path.clone()));
            placed.push(one);
        }
        self.note_placed(event.id, &placed);
        self.remember_placements(event, &placed, if moves { Placement::Moved } else { Placement::Copied });
        if moves { self.set_work_files(event.id, placed) } else { Ok(()) }
    }

    fn select_files(
        &mut self,
        (event, step): (&EventRecord, u32),
        wanted: &[(FilePath, BlobId)],
        adds: bool,
    ) -> Result<(), Rejection> {
        if adds && self.run_files.get(&event.id).is_some_and(Vec::is_empty) {
            return Ok(());
        }
        let mut files = if adds { self.work_files(event) } else { Vec::new() };
        let blobs: HashSet<_, FxBuildHasher> = wanted.iter().map(|(_, blob)| *blob).collect();
        let reserved: HashSet<_> = self
            .reservations(&event.account)
            .filter(|(_, blob)| blobs.contains(blob))
            .map(|(path, blob)| (path.clone(), blob))
            .collect();
        let mut own: BTreeSet<_> = files.iter().map(|one| (one.file.path.clone(), one.file.blob)).collect();
        for key @ (path, blob) in wanted.iter().filter(|one| own.insert((*one).clone())) {
            let row = self.file(&event.account, path).filter(|row| row.blob == *blob && !reserved.contains(key));
            let file = row.map(|row| row.subject(path.clone()));
            if adds {
                self.take_over(event, file.as_ref().ok_or(Rejection::ConditionFailed)?)?;
            }
            files.extend(file.map(|file| WorkFile { account: event.account.clone(), file }));
        }
        // Files in the work area, or in another account, are not originals.
        let is_found = |one: &&WorkFile| one.account == event.account && self.record_of(one).is_some();
        let found: Vec<_> = files.iter().filter(|one| !event.route.has_work_area() || is_found(one)).cloned().collect();
        self.reserve(event.id, &found)?;
        self.note_selection(event.id, &files, adds);
        self.note_selecting_step(event, step, &files);
        self.clear_marks_of_selected(event, step, &found);
        self.set_work_files(event.id, files)
    }

    /// Adds the files to those that the run has selected.
    fn reserve(&mut self, event: EventId, files: &[WorkFile]) -> Result<(), Rejection> {
        let mut selected = self.runs.get(&event).map(|run| Vec::clone(&run.selected)).unwrap_or_default();
        selected.extend(files.iter().map(|one| (one.file.path.clone(), one.file.blob)));
        if self.has_limits() {
            let mut seen = HashSet::new();
            selected.retain(|one| seen.insert(one.clone()));
            self.check_run_paths(selected.iter().map(|(path, _)| path))?;
        }
        self.update_run(event, |run| run.selected = selected.into());
        Ok(())
    }

    fn check_run_files(&self, files: usize) -> Result<(), Rejection> {
        let limit = self.limits.run_files;
        if files > limit { Err(Rejection::TooManyFiles { limit: limit as u64 }) } else { Ok(()) }
    }

    pub(super) fn check_run_paths<'a>(&self, paths: impl Iterator<Item = &'a FilePath>) -> Result<(), Rejection> {
        let extents = paths.map(|path| Extent::of(path.as_str()));
        let (names, bytes) = extents.fold((0, 0), |sum, one| (sum.0 + one.names as usize, sum.1 + one.bytes as usize));
        let Limits { run_path_names, run_path_bytes, .. } = self.limits;
        if (names > run_path_names || bytes > run_path_bytes) && self.has_limits() {
            return Err(Rejection::RunPathsTooLong { names: run_path_names as u64, bytes: run_path_bytes as u64 });
        }
        Ok(())
    }

    /// Each file of a set may have started its own run of the same waiting route. One run takes over the set, and the others end without
    /// files.
    fn take_over(&mut self, event: &EventRecord, file: &FileSubject) -> Result<(), Rejection> {
        let other = self.transfers.get(&file.transfer).and_then(|row| self.events.get(&row.event?));
        if other.is_some_and(|other| other.id != event.id && awaits_its_scan(other)) {
            return Err(Rejection::ConditionFailed);
        }
        let waits_first = event.route.waits_first();
        let is_twin = |other: &&EventRecord| {
            // A shared route has the same version in all of its accounts.
            let is_same_route = other.route.version == event.route.version
                && (other.account == event.account || event.route.version == 0);
            other.id != event.id && is_same_route && !self.run_files.contains(&other.id)
        };
        match other.filter(is_twin).map(|other| other.id) {
            Some(other) if waits_first => self.set_work_files(other, Vec::new()),
            _ => Ok(()),
        }
    }

    pub(super) fn record_of(&self, one: &WorkFile) -> Option<&FileRecord> {
        self.file(&one.account, &one.file.path).filter(|row| row.blob == one.file.blob)
    }

    /// Removes a file's name, unless a newer file now has it.
    pub(super) fn remove_name(&mut self, one: &WorkFile) {
        if self.record_of(one).is_some() {
            self.drop_file(&one.account, &one.file.path);
        }
    }

    /// Makes a file visible under a name. If the name is taken and the existing file may not be replaced, a number is added to the name.
    pub(super) fn give_name(
        &mut self,
        (way, run): (WayIn, Option<&EventRecord>),
        mut one: WorkFile,
        original: Option<FileRecord>,
        replaces: bool,
        naming: &mut Naming,
    ) -> Result<WorkFile, Rejection> {
        let FileSubject { blob, length, sha256, transfer, .. } = one.file;
        let sent_as = one.file.path.clone();
        if !replaces {
            one.file.path = self.unused_name(&mut naming.numbering, (&one.account, &one.file.path), blob)?;
        }
        self.check_target_besides(&one.account, &one.file.path, length, 0)?;
        naming.owners.insert(self.owner_of(&one.account, one.file.path.as_str()));
        let (client_modified_ms, properties) =
            original.map(|row| (row.client_modified_ms, row.properties)).unwrap_or_default();
        let arrived_ms = self.header.clock_ms;
        let record =
            FileRecord { blob, length, sha256, arrived_ms, transfer, client_modified_ms, fetched_ms: None, properties };
        let sender = run.map_or(&one.account, |run| &run.account);
        let arrival = Arrival::new(way, &one.account, &one.file.path, record, arrived_ms);
        self.arrive(&Arrival { sender, run, sent_as: &sent_as, ..arrival }, Routing::None);
        Ok(one)
    }

    pub(super) fn set_work_files(&mut self, event: EventId, files: Vec<WorkFile>) -> Result<(), Rejection> {
        self.check_run_files(files.len())?;
        let blob = |one: &WorkFile| one.file.blob;
        let is_same = |former: &Vec<WorkFile>| former.iter().map(blob).eq(files.iter().map(blob));
        if !(self.run_files.get(&event).is_some_and(is_same) && self.has_limits()) {
            files.iter().for_each(|one| self.blobs.refer_to(one.file.blob));
            self.drop_work_files(event);
        }
        self.update_run(event, |_| ());
        self.run_files.insert(event, files);
        Ok(())
    }

    fn drop_work_files(&mut self, event: EventId) {
        if let Some(files) = self.run_files.remove(&event) {
            self.release_contents(files.iter().map(|one| one.file.blob).collect());
        }
    }

    /// Drops the results, which belong to the attempt that produced them.
    pub(super) fn drop_results(&mut self, event: EventId) {
        let results = self.run_results.range((event, 0)..=(event, u32::MAX));
        let (keys, blobs): (Vec<_>, Vec<_>) = results.map(|(key, one)| (*key, one.file.blob)).unzip();
        keys.iter().for_each(|key| drop(self.run_results.remove(key)));
        self.release_contents(blobs);
    }

    pub(super) fn forget_run(&mut self, event: EventId) {
        if self.runs.remove(&event).is_some() {
            self.drop_results(event);
            self.drop_work_files(event);
            self.run_placements.remove(&event);
            self.forget_deliveries(event, 0);
            self.close_as2_dispatches(event);
            self.downloads.remove(&event);
        }
    }

    /// Continues with the route's failure steps. Returns `false` if it has none.
    pub(super) fn begin_failure_branch(&mut self, id: EventId, reason: &str) -> bool {
        let Some(event) = self.events.get(&id) else { return false };
        let Some(marker) = event.route.steps.iter().position(|step| *step == Step::OnFailure) else { return false };
        let failure = RunFailure {
            progress: self.step_progress(id, event.next_step),
            reason: reason.to_owned(),
            attempt: event.attempt,
        };
        self.update_run(id, |run| (run.progress, run.failure) = (StepProgress::default(), Some(failure)));
        let since_ms = self.header.clock_ms;
        self.set_event_state(id, |event| {
            (event.next_step, event.failures, event.lost_leases) = (marker as u32 + 1, 0, 0);
            event.state = EventState::Ready { since_ms };
        });
        true
    }

    /// Goes back to the failed step and returns its reason; `None` if the failure steps were not running.
    pub(super) fn end_failure_branch(&mut self, id: EventId) -> Option<String> {
        let RunFailure { progress, reason, .. } = self.run_failure(id)?.clone();
        self.update_run(id, |run| (run.progress, run.failure) = (progress, None));
        self.forget_deliveries(id, progress.step + 1);
        self.events.update(&id, |event| event.next_step = progress.step);
        Some(reason)
    }
}

fn uses_own_files(event: &EventRecord, change: &RunChange) -> bool {
    match change {
        RunChange::Place { account, .. } => account.as_ref().is_none_or(|account| *account == event.account),
        RunChange::ReleaseResults { .. }
        | RunChange::Select { .. }
        | RunChange::Fetched { .. }
        | RunChange::Conclude(_) => true,
        _ => false,
    }
}

fn renames_in_work_area(event: &EventRecord, step: u32) -> bool {
    event.route.has_work_area() && event.route.steps.get(step as usize).is_some_and(|step| step.kind() == "rename")
}

/// Whether the event has a scan ahead of it that it can reach without waiting for other files.
fn awaits_its_scan(event: &EventRecord) -> bool {
    let before_waiting = event.route.steps.iter().take_while(|step| step.kind() != "wait-for");
    before_waiting.skip(event.next_step as usize).any(|step| step.scanner().is_some())
}
