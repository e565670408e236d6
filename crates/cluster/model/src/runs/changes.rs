//! File changes made by steps. All of a step's changes are applied atomically, by the command that ends the step.

use std::collections::{BTreeSet, HashSet};

use rustc_hash::FxBuildHasher;

use super::Runs;
use super::deliveries::report_deliveries;
use super::fetched::{note_downloads, store_fetched};
use super::lost_reports::keep_spare_report;
use super::publish_step::came_after;
use super::publishing::publish_files;
use super::reservations::reservations;
use super::results::{hold_result, release_results};
use super::run::{RouteRun, RunChange, StepProgress, WorkFile};
use super::site_wait::change_at_site;
use super::work_area::Placement;
use super::work_area_changes::{conclude, remember_placements, remove_unless_copy, rename_in_work_area};
use super::work_files::{Naming, check_run_paths, drop_work_files, give_name, record_of, remove_name, set_work_files};
use crate::files::{self, WayIn};
use crate::ids::{BlobId, EventId};
use crate::legacy::{self, LegacyRunChange};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, FileSubject};
use crate::reconciliation::{self, Occasion};
use crate::recovery::LateRun;
use crate::routes::Step;
use crate::state::State;
use crate::{ChangeRun, as2, gate, partners, transfers};

impl Runs {
    fn begin_uploads(&mut self, event: EventId, step: u32, generation: u32) -> Result<(), Rejection> {
        if generation <= self.upload_generation(event) {
            return Ok(());
        }
        // The temporary name of a file in doubt is the evidence of its outcome.
        if self.deliveries(event, step).in_doubt().next().is_some() {
            return Err(Rejection::ConditionFailed);
        }
        self.update_run(event, |run| run.upload_generation = generation);
        Ok(())
    }

    pub(crate) fn set_progress(&mut self, event: EventId, progress: StepProgress) {
        self.update_run(event, |run| run.progress = progress);
    }

    pub(crate) fn update_run(&mut self, event: EventId, change: impl FnOnce(&mut RouteRun)) {
        let mut run = self.rows.get(&event).cloned().unwrap_or_default();
        change(&mut run);
        self.rows.insert(event, run);
    }

    pub(crate) fn forget_counters_of(&mut self, account: &AccountName) {
        let counters = self.counters.range((account.clone(), String::new())..).map(|(key, _)| key.clone());
        for key in counters.take_while(|(owner, _)| owner == account).collect::<Vec<_>>() {
            self.counters.remove(&key);
        }
    }

    /// Takes over the placements and deliveries of a run at the old site.
    pub(crate) fn restore_run_progress(&mut self, late: &LateRun) {
        let id = late.event;
        if let Some(placements) = &late.placements {
            self.update_run(id, |_| ());
            self.placements.insert(id, placements.clone());
        }
        for (step, files) in late.deliveries.iter().filter(|(_, files)| !files.is_empty()) {
            self.update_run(id, |_| ());
            self.delivery_states.insert((id, *step), files.clone());
        }
    }
}

pub(super) fn change_run(state: &mut State, command: &ChangeRun) -> Result<Outcome, Rejection> {
    let ChangeRun { event, attempt, node, session, step, change, now_ms } = command;
    let event = state.queue.check_lease(*event, *attempt, *node, *session)?.0.clone();
    let held_at = state.runs.hold(event.id).map(|hold| hold.step);
    if held_at == Some(*step) {
        return change_held_run(state, &event, command);
    }
    if event.next_step > *step {
        return Ok(Outcome::Done);
    }
    if held_at.is_some() {
        return Err(crate::StaleLease { event: event.id }.into());
    }
    if uses_own_files(&event, change) {
        partners::check_same_account(state, &event.account, event.created_ms)?;
    }
    // Whether a file fits depends on the files before it, so not all checks can be done up front.
    let before = state.clone();
    state.advance_clock(*now_ms);
    reconciliation::note_calls(state, &event, *step);
    if let RunChange::Progress { done, is_in_doubt: true } = change {
        // The earlier files are finished even if the gate stops this one.
        note_progress(state, &event, *step, (*done, false));
    }
    if let Some(stopped) = gate::stop_rejected_upload(state, &event, change) {
        return Ok(stopped);
    }
    let permit = match gate::admit_change(state, &event, *step, change, *now_ms) {
        Ok(permit) => permit,
        Err(stopped) => return Ok(stopped),
    };
    use_permit(state, &event, change, permit);
    let mut naming = Naming::default();
    let changed = apply_run_change(state, &event, *step, change, &mut naming);
    let fits = |owner| files::check_growth(state, owner, before.files.footprint(owner), state.files.footprint(owner));
    if let Err(rejection) = changed.and_then(|()| naming.owners.iter().try_for_each(fits)) {
        *state = before;
        return Err(rejection);
    }
    // Rows that the two states share would be copied for each further change.
    drop(before);
    note_facts(state, &event, *step, change);
    let ends_step = matches!(
        change,
        RunChange::ReleaseResults { .. }
            | RunChange::Place { .. }
            | RunChange::Delete
            | RunChange::Guard(_)
            | RunChange::Share { .. }
            | RunChange::Select { .. }
            | RunChange::Conclude(_)
    );
    if ends_step {
        keep_spare_report(state, &event, command);
    }
    // A guard that could not remember its files runs again after the release.
    let ends_step = ends_step && state.runs.hold(event.id).is_none_or(|hold| hold.continues_at > *step);
    let next_step = match change {
        RunChange::SkipSteps => crate::routes::governed_steps(&event.route.steps, *step as usize).end as u32,
        _ => step.saturating_add(u32::from(ends_step)),
    };
    state.queue.continue_at_step(event.id, next_step);
    gate::note_readable_upload(state, &event);
    Ok(Outcome::Done)
}

/// Records a change in the transfers of the run's files. Steps that name their files do so themselves.
fn note_facts(state: &mut State, event: &EventRecord, step: u32, change: &RunChange) {
    match change {
        RunChange::Select { .. } => {
            reconciliation::note_plan(state, event.id, step.saturating_add(1), Occasion::Selection)
        }
        RunChange::SetValues(values) => reconciliation::note_values(state, event, step, values),
        RunChange::SkipSteps => reconciliation::note_unmet_condition(state, event, step),
        RunChange::Share { .. } => reconciliation::note_links(state, event, step),
        _ => {}
    }
}

/// The command repeats the one that has held the run, or reports an upload that the partner has taken before the gate stopped it.
fn change_held_run(state: &mut State, event: &EventRecord, command: &ChangeRun) -> Result<Outcome, Rejection> {
    if let Err(stopped) = gate::admit_change(state, event, command.step, &command.change, command.now_ms) {
        return Ok(stopped);
    }
    if matches!(command.change, RunChange::NoteUpload { .. }) {
        apply_run_change(state, event, command.step, &command.change, &mut Naming::default())?;
    }
    if let RunChange::Deliveries { files } = &command.change
        && legacy::has_gate(state)
    {
        let mut next = state.clone();
        report_deliveries(&mut next, event, command.step, files)?;
        *state = next;
    }
    Ok(Outcome::Done)
}

/// A `send` step records its files with their states.
fn use_permit(state: &mut State, event: &EventRecord, change: &RunChange, permit: gate::DeliveryPermit) {
    match change {
        RunChange::Publish { .. }
        | RunChange::Place { .. }
        | RunChange::Share { .. }
        | RunChange::ReleaseResults { .. }
        | RunChange::Conclude(_) => permit.deliver(state, event),
        RunChange::Progress { .. } => permit.begin(state, event),
        _ => {}
    }
}

/// `reached` is the number of finished files, and whether the next one is in doubt.
fn note_progress(state: &mut State, event: &EventRecord, step: u32, reached: (u32, bool)) -> StepProgress {
    let mut progress = state.runs.step_progress(event.id, step);
    if reached > (progress.done, progress.is_in_doubt) {
        transfers::note_sent(state, event, step, progress.done..reached.0);
        (progress.done, progress.is_in_doubt) = reached;
        state.runs.set_progress(event.id, progress);
    }
    progress
}

/// One match, with an arm for each change.
fn apply_run_change(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    change: &RunChange,
    naming: &mut Naming,
) -> Result<(), Rejection> {
    let mut progress = state.runs.step_progress(event.id, step);
    match change {
        RunChange::HoldResult { result, holders } => hold_result(state, event.id, result, holders)?,
        RunChange::NoteSources { results } => gate::note_sources(state, event, results)?,
        RunChange::ReleaseResults { inputs } => release_results(state, event, step, *inputs, naming)?,
        RunChange::Place { paths, .. } if renames_in_work_area(event, step) => {
            rename_in_work_area(state, event, paths)?
        }
        RunChange::Place { account, paths, moves, replaces } => {
            let options = PlaceOptions { moves: *moves, replaces: *replaces };
            place_files(state, event, step, account.as_ref(), paths, options, naming)?;
        }
        RunChange::Delete => {
            state.runs.work_files(event).iter().for_each(|one| remove_unless_copy(state, event.id, one))
        }
        RunChange::Conclude(conclusion) => conclude(state, event, conclusion, naming)?,
        RunChange::Select { files, adds } => select_files(state, event, step, files, *adds)?,
        RunChange::Deliveries { files } => return report_deliveries(state, event, step, files),
        RunChange::Publish { files, starts_route } => {
            return publish_files(state, event, step, files, *starts_route, naming);
        }
        RunChange::As2 { id, change } => return as2::change_dispatch(state, event, step, *id, change),
        RunChange::BeginUploads { generation } => state.runs.begin_uploads(event.id, step, *generation)?,
        RunChange::NoteUpload { position, generation, is_begun: true } => {
            gate::begin_upload(state, event, step, *position, *generation)
        }
        RunChange::NoteUpload { position, generation, is_begun: false } => {
            gate::forget_upload(state, event.id, step, *position, *generation)
        }
        RunChange::AtSite { site, change } => change_at_site(state, event, step, site, change),
        RunChange::SetValues(values) => state.runs.set_values(event.id, values.clone()),
        RunChange::SkipSteps => state.runs.note_unmet_condition(event, step)?,
        RunChange::Hold(request) => crate::holds::hold_run(state, event, step, request),
        RunChange::StartDeliveries => super::branches::start_deliveries(state, event, step)?,
        RunChange::Guard(check) => crate::guards::decide(state, event, step, check)?,
        RunChange::AskGate { now_ms } => crate::guards::hold_after_cut_off(state, event, step, *now_ms),
        RunChange::Share { recipients, terms } => crate::links::share_files(state, event, recipients, terms)?,
        RunChange::NoteMail { about, person } => crate::outcomes::note_mail(state, event, *about, person),
        RunChange::NoteSideFiles { site, files } => {
            let destination = crate::reconciliation::Addressee::Site(site.clone());
            crate::reconciliation::note_side_files(state, event, step, &destination, files)
        }
        RunChange::NoteFault { fault } => state.runs.set_file_fault(event.id, Some(*fault)),
        RunChange::Progress { done, is_in_doubt } => {
            progress = note_progress(state, event, step, (*done, *is_in_doubt))
        }
        RunChange::TakeNumbers { pattern, count } if progress.first_number.is_none() => {
            progress.first_number = Some(crate::recovery::take_numbers(state, &event.account, pattern, *count));
        }
        RunChange::TakeNumbers { .. } => {}
        RunChange::ResumeFetch { left_out } => crate::recovery::resume_fetch(state, event, step, left_out),
        RunChange::Scanned { refused } => files::scanned(state, event, refused, naming)?,
        RunChange::Fetched { source, name, version, modified_ms, file } => {
            store_fetched(state, event, step, (*source, *name), *version, *modified_ms, file)?;
            progress.done = 1;
            end_downloads(state, event.id);
        }
        RunChange::MarkAtSite { source, name, value } => {
            state.runs.mark_at_site((*source, *name), *value, state.header.clock_ms)
        }
        RunChange::SeenAtSite { source, files, fate } => {
            state.runs.seen_at_site(*source, files, *fate, state.header.clock_ms)
        }
        RunChange::Downloading { files } => {
            note_downloads(state, event.id, files.iter().map(|(path, blob)| (path, *blob)));
        }
        RunChange::NameAtSite { site, first, paths } => {
            gate::note_places(state, event, step, site, *first, paths);
            transfers::name_at_site(state, event, step, site, *first, paths)?
        }
        RunChange::Legacy(LegacyRunChange::NotDelivered) => progress.is_in_doubt = false,
        RunChange::Legacy(LegacyRunChange::DownloadingOne { path }) => {
            note_downloads(state, event.id, path.iter().map(|path| (path, None)));
        }
    }
    state.runs.set_progress(event.id, progress);
    Ok(())
}

fn end_downloads(state: &mut State, event: EventId) {
    state.runs.downloads.remove(&event);
    // An earlier step found no files, but this one did.
    if state.runs.files.get(&event).is_some_and(Vec::is_empty) {
        drop_work_files(state, event);
    }
}

fn way_of_placing(event: &EventRecord, step: u32, account: Option<&AccountName>) -> WayIn {
    let publishes = matches!(event.route.steps.get(step as usize), Some(Step::Publish { .. }))
        || account.is_some_and(|target| *target != event.account);
    if publishes { WayIn::Publish } else { WayIn::Step }
}

#[derive(Clone, Copy)]
struct PlaceOptions {
    moves: bool,
    replaces: bool,
}

fn place_files(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    account: Option<&AccountName>,
    paths: &[FilePath],
    options: PlaceOptions,
    naming: &mut Naming,
) -> Result<(), Rejection> {
    let PlaceOptions { moves, replaces } = options;
    let files = state.runs.work_files(event);
    if files.len() != paths.len() {
        return Err(Rejection::ConditionFailed);
    }
    check_run_paths(state, paths.iter())?;
    let originals: Vec<_> = files.iter().map(|one| record_of(state, one).cloned()).collect();
    if moves && event.route.has_work_area() {
        files.iter().for_each(|one| remove_unless_copy(state, event.id, one));
    } else if moves {
        files.iter().for_each(|one| remove_name(state, one));
    }
    let mut placed = Vec::new();
    let mut taken = BTreeSet::new();
    let way = way_of_placing(event, step, account);
    let left_out = gate::left_out(state, event.id, step);
    let all = (0..).zip(files.into_iter().zip(paths).zip(originals));
    for (_, ((mut one, path), original)) in all.filter(|(position, _)| !left_out.contains_key(position)) {
        one.account = account.cloned().unwrap_or(one.account);
        one.file.path = path.clone();
        // Files from the same step never replace each other, and a run that was overtaken does not replace a newer file.
        let is_overtaken =
            || state.file(&one.account, path).is_some_and(|there| came_after(state, event, &one.file, there));
        let is_estimated = || crate::recovery::has_estimated_number(state, event, one.file.transfer, path);
        let may_replace = replaces && !is_estimated() && !is_overtaken() && !taken.contains(path);
        let one = give_name(state, way, Some(event), one, original, may_replace, naming)?;
        taken.extend(replaces.then(|| one.file.path.clone()));
        placed.push(one);
    }
    transfers::note_placed(state, event.id, &placed);
    if !moves {
        gate::note_passed_parts(state, event, &placed);
    }
    let positions = (0_u32..).filter(|position| !left_out.contains_key(position));
    reconciliation::note_publication(state, event, step, positions.zip(&placed));
    remember_placements(state, event, &placed, if moves { Placement::Moved } else { Placement::Copied });
    if moves { set_work_files(state, event.id, placed) } else { Ok(()) }
}

fn select_files(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    wanted: &[(FilePath, BlobId)],
    adds: bool,
) -> Result<(), Rejection> {
    if adds && state.runs.files.get(&event.id).is_some_and(Vec::is_empty) {
        return Ok(());
    }
    let mut files = if adds { state.runs.work_files(event) } else { Vec::new() };
    let blobs: HashSet<_, FxBuildHasher> = wanted.iter().map(|(_, blob)| *blob).collect();
    let reserved: HashSet<_> = reservations(state, &event.account)
        .filter(|(_, blob)| blobs.contains(blob))
        .map(|(path, blob)| (path.clone(), blob))
        .collect();
    let mut own: BTreeSet<_> = files.iter().map(|one| (one.file.path.clone(), one.file.blob)).collect();
    for key @ (path, blob) in wanted.iter().filter(|one| own.insert((*one).clone())) {
        let row = state.file(&event.account, path).filter(|row| row.blob == *blob && !reserved.contains(key));
        let row = row.filter(|row| !crate::holds::contains_withheld(state, row, Some(&event.route)));
        let file = row.map(|row| {
            let transfer = if legacy::has_gate(state) { row.identity() } else { row.transfer };
            FileSubject { transfer, ..row.subject(path.clone()) }
        });
        if adds {
            take_over(state, event, file.as_ref().ok_or(Rejection::ConditionFailed)?)?;
        }
        files.extend(file.map(|file| WorkFile { account: event.account.clone(), file }));
    }
    // Files in the work area, or in another account, are not originals.
    let is_found = |one: &&WorkFile| one.account == event.account && record_of(state, one).is_some();
    let found: Vec<_> = files.iter().filter(|one| !event.route.has_work_area() || is_found(one)).cloned().collect();
    reserve(state, event.id, &found)?;
    gate::note_selection(state, &files);
    gate::note_selected_parts(state, event, step, &files);
    crate::recovery::doubt_selected_copies(state, event, step, &files);
    let with_packed = gate::with_packed(state, &files);
    crate::outcomes::note_selection(state, event, step, &with_packed);
    transfers::note_selection(state, event.id, &with_packed, adds);
    transfers::note_selecting_step(state, event, step, &with_packed);
    transfers::clear_marks_of_selected(state, event, step, &gate::with_packed(state, &found));
    set_work_files(state, event.id, files)
}

/// Adds the files to those that the run has selected.
pub(crate) fn reserve(state: &mut State, event: EventId, files: &[WorkFile]) -> Result<(), Rejection> {
    let mut selected = state.runs.rows.get(&event).map(|run| Vec::clone(&run.selected)).unwrap_or_default();
    selected.extend(files.iter().map(|one| (one.file.path.clone(), one.file.blob)));
    if legacy::has_limits(state) {
        let mut seen = HashSet::new();
        selected.retain(|one| seen.insert(one.clone()));
        check_run_paths(state, selected.iter().map(|(path, _)| path))?;
    }
    state.runs.update_run(event, |run| run.selected = selected.into());
    super::note_selection(state, event);
    Ok(())
}

/// Each file of a set may have started its own run of the same waiting route. One run takes over the set, and the others end without
/// files.
fn take_over(state: &mut State, event: &EventRecord, file: &FileSubject) -> Result<(), Rejection> {
    let other = state.transfers.get(&file.transfer).and_then(|row| state.queue.events().get(&row.event?));
    if other.is_some_and(|other| other.id != event.id && awaits_its_scan(other)) {
        return Err(Rejection::ConditionFailed);
    }
    let waits_first = event.route.waits_first();
    let is_twin = |other: &&EventRecord| {
        // A shared route has the same version in all of its accounts.
        let is_same_route =
            other.route.version == event.route.version && (other.account == event.account || event.route.version == 0);
        other.id != event.id && is_same_route && !state.runs.files.contains(&other.id)
    };
    match other.filter(is_twin).map(|other| other.id) {
        Some(other) if waits_first => {
            reconciliation::note_takeover(state, file.transfer, other);
            set_work_files(state, other, Vec::new())
        }
        _ => Ok(()),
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
