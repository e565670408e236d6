//! Records why a delivery has stopped, or has ended without an arrival.

use std::collections::BTreeMap;

use super::addressee::Addressee;
use super::collections::{is_left_to, note_collection};
use super::fact::{Affected, ClosureKind, FactKind, PartNews, WorkPhase};
use super::handovers::note_doubts;
use super::plans::{LaterRuns, lack_of_route, present_transfers, with_staging};
use super::recording::{is_recording, record};
use super::shares::with_share;
use super::stranded::{mark_archived_payments, mark_if_missed, mark_stranded_selections};
use super::triggers::{note_end_of_triggers, note_owed_triggers};
use crate::files::FileRecord;
use crate::gate::Bar;
use crate::ids::{BlobId, EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::{EventEnd, EventRecord, EventState};
use crate::routes::{ShareOutlook, Step};
use crate::state::State;
use crate::tracking::TransferChange;
use crate::transfers::{self, MarkChange, Transfer, TransferState, Undelivered};
use crate::{holds, routes};

pub(super) const DELETED: &str = "the file was moved, deleted or overwritten before a route took it";
/// Stored facts are recognised by the next three texts.
pub(super) const UNFINISHED: &str = "the delivery is not finished: ";
pub(super) const AWAITS_CLEAN_UP: &str = "only a schedule for old files is going to take the file";
pub(super) const CLEARED: &str = "a schedule for old files has taken the file before this delivery";

fn end(state: &mut State, files: Vec<TransferId>, affected: Affected, kind: ClosureKind, reason: &str) {
    if is_recording(state) {
        record(state, vec![(files, FactKind::ended(affected, kind, reason, Vec::new()))]);
    }
}

fn one_step(event: &EventRecord, step: u32) -> Affected {
    let destination = event.delivery().map(|origin| origin.destination.clone().into());
    Affected::Steps { run: event.run_id(), first: step, last: step, destination }
}

/// The deliveries that the event carries out.
fn work_of(event: &EventRecord) -> Affected {
    if event.run_id() == event.id { Affected::Run(event.id) } else { one_step(event, event.delivery_step()) }
}

/// Records that an event waits for a person, or continues.
pub(crate) fn note_run_state(
    state: &mut State,
    id: EventId,
    shown: TransferState,
    change: &TransferChange,
    reason: Option<&str>,
) {
    note_owed_triggers(state, id, shown, reason.unwrap_or_default());
    let phase = match (shown, change) {
        (TransferState::Held, _) => WorkPhase::Held,
        (TransferState::Paused, _) => WorkPhase::Waiting,
        (_, TransferChange::Failed) => WorkPhase::Failed,
        (_, TransferChange::Resumed) => WorkPhase::Resumed,
        (TransferState::InProgress, TransferChange::Retrying | TransferChange::Waiting) => {
            return note_retry(state, id, reason.unwrap_or_default());
        }
        _ => return,
    };
    let Some(event) = state.queue.events().get(&id).filter(|_| is_recording(state)).cloned() else { return };
    if let EventState::OutcomeUnknown { step, .. } = event.state {
        note_doubts(state, &event, step);
    }
    let affected = if event.file().is_some() { Affected::RunAndWaiting(id) } else { work_of(&event) };
    let files = match phase {
        WorkPhase::Held => holds::transfers_held_by(state, &event),
        _ => transfers::transfers_of_run(state, &event),
    };
    record(state, vec![(files, FactKind::status(affected, phase, reason.unwrap_or_default()))]);
}

/// Records why a delivering step needs another attempt.
fn note_retry(state: &mut State, id: EventId, reason: &str) {
    let Some(event) = state.queue.events().get(&id).filter(|_| is_recording(state)) else { return };
    let delivers = event.route.steps.get(event.next_step as usize).is_some_and(Step::passes_file_on);
    let is_known = state.runs.run_notes(id).is_some_and(|notes| notes.reason.as_deref() == Some(reason));
    if delivers && !is_known && matches!(event.state, EventState::Waiting { .. }) {
        let kind = event.route.steps[event.next_step as usize].kind();
        let cause = reason.strip_prefix(kind).and_then(|rest| rest.strip_prefix(": ")).unwrap_or(reason);
        let text = format!("{UNFINISHED}{cause}");
        let fact = FactKind::status(one_step(event, event.next_step), WorkPhase::Retrying, &text);
        let files = transfers::transfers_of_run(state, event);
        record(state, vec![(files, fact)]);
    }
}

/// Records the end of an event. Call this while its run still has its files.
pub(crate) fn note_end(state: &mut State, event: &EventRecord, end: EventEnd, failure: Option<&str>) {
    note_end_of_triggers(state, event, end);
    let mut files = transfers::other_transfers(state, event);
    // A later run of the event's own file has taken over its deliveries.
    let is_current = |file: &TransferId| state.transfers.get(file).is_none_or(|row| row.event == Some(event.id));
    match event.file().map(|file| file.transfer) {
        Some(file) if is_current(&file) => files.push(file),
        // A recovery may have put this run in doubt after the old site had begun the later one.
        Some(file) if !files.contains(&file) => {
            let reason = "a later run of the file has taken over";
            self::end(state, vec![file], Affected::Run(event.id), ClosureKind::Replaced, reason);
        }
        _ => {}
    }
    if !files.is_empty() && is_recording(state) {
        let facts = end_facts(state, event, &files, end, failure);
        mark_stranded_selections(state, event, &facts);
        record(state, facts);
        if end == EventEnd::Completed {
            mark_archived_payments(state, event, &files);
        }
        let has_left_part =
            |file: &TransferId| crate::gate::has_waiting_part(state, *file) && !state.gate.has_bar(*file);
        let unfinished: Vec<_> = files.iter().copied().filter(has_left_part).collect();
        note_collection(state, event, files, end);
        if event.file().is_none() && event.delivery().is_none() {
            unfinished.into_iter().for_each(|file| note_part(state, file, PartNews::Left));
        }
    }
}

pub(super) fn end_facts(
    state: &State,
    event: &EventRecord,
    files: &[TransferId],
    end: EventEnd,
    failure: Option<&str>,
) -> Vec<(Vec<TransferId>, FactKind)> {
    let later = LaterRuns::of(state, &event.account);
    let is_run = event.delivery().is_none();
    let is_member =
        || !state.partners.groups().is_empty() && state.settings_of(&event.account).shared_folders().next().is_some();
    let mut names =
        if is_run && (!later.is_empty() || is_member()) { remaining_names(state, event) } else { BTreeMap::new() };
    let mut parts: BTreeMap<TransferId, u32> = BTreeMap::new();
    for one in state.runs.work_files(event) {
        *parts.entry(one.file.transfer).or_default() += 1;
    }
    let makes_members = is_run && event.route.steps.iter().any(Step::makes_members);
    let is_clean_up =
        is_run && event.file().is_none() && (event.route.only_takes_old_files() || event.route.only_archives());

    let mut facts: Vec<(Vec<TransferId>, FactKind)> = Vec::new();
    let mut shared = Vec::new();
    for &file in files {
        let row = state.transfer(file);
        let decides =
            is_run && row.map_or_else(|| !is_left_to(state, &event.account, file), |row| row.account == event.account);
        // Late files have shown that the old site's run never had the file.
        let mark = row.and_then(Transfer::mark).filter(|_| is_run && event.file().is_none());
        let kind = match end {
            EventEnd::Completed if mark == Some(&Undelivered::Gone) => ClosureKind::Deleted,
            EventEnd::Completed if mark == Some(&Undelivered::Replaced) => ClosureKind::Withdrawn,
            EventEnd::Completed if makes_members => ClosureKind::Void,
            EventEnd::Completed if parts.get(&file) == Some(&1) => ClosureKind::CompletedWithFile,
            EventEnd::Completed => ClosureKind::Completed,
            _ => kind_of_abandonment(state, file, end),
        };
        let paths = names.remove(&file).unwrap_or_default();
        let awaits_only_clean_up = later.only_clean_up(&paths)
            && !crate::gate::has_waiting_part(state, file)
            && crate::gate::awaited_sharing(state, &event.account, file, &paths, None).is_none()
            && !paths.iter().any(|path| crate::gate::awaits_staging(state, &event.account, path, file));
        let awaited = if !decides || kind == ClosureKind::Void || state.gate.bar_of(file).is_some() {
            Vec::new()
        } else if row.is_some_and(|row| kind.is_completion() && lack_of_route(row, row.mark()).is_some()) {
            vec![Addressee::Undecided]
        } else {
            let finished = kind.is_completion().then_some(&*event.route);
            let sharing = crate::gate::awaited_sharing(state, &event.account, file, &paths, finished);
            let awaited = with_staging(state, &event.account, file, &paths, later.awaiting(&paths));
            with_share(awaited, sharing.filter(|one| *one == ShareOutlook::Certain || state.is_owed(file)))
        };
        let is_given_up = decides && event.file().is_none() && !kind.is_completion() && awaited.is_empty();
        if is_given_up && state.gate.bar_of(file).is_none() && crate::gate::has_entered_share(state, file) {
            shared.push(file);
        }
        let affected = if decides { Affected::RunAndWaiting(event.id) } else { work_of(event) };
        let reason = match kind {
            ClosureKind::Deleted => DELETED,
            _ if kind.is_completion() && is_clean_up => CLEARED,
            _ if kind.is_completion() && awaits_only_clean_up => AWAITS_CLEAN_UP,
            _ => failure.unwrap_or_default(),
        };
        let is_own = decides && event.file().is_some() && !kind.is_completion() && awaited.is_empty();
        let fact = if is_own && has_only_shared(state, event, file) {
            FactKind::ended(affected, ClosureKind::Completed, "", awaited)
        } else {
            FactKind::ended(affected, kind, reason, awaited)
        };
        match facts.last_mut() {
            Some((alike, last)) if *last == fact => alike.push(file),
            _ => facts.push((vec![file], fact)),
        }
    }
    // A file that has reached its shared folder stays delivered, although the rest of the run is given up.
    if !shared.is_empty() {
        facts.insert(0, (shared, FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", Vec::new())));
    }
    facts
}

/// Whether the run has put the file into a shared folder, where members could read it, and has no other delivery.
fn has_only_shared(state: &State, event: &EventRecord, file: TransferId) -> bool {
    let mut ahead = event.route.steps.iter().skip(state.runs.open_step(event) as usize);
    !state.gate.is_refused(file)
        && !ahead.any(Step::is_check)
        && routes::passing_steps(&event.route.steps).next().is_none()
        && crate::gate::has_entered_share_in(state, file, event.id)
}

pub(super) fn kind_of_abandonment(state: &State, file: TransferId, end: EventEnd) -> ClosureKind {
    if state.gate.is_continued(file) || state.transfer(file).and_then(Transfer::continued_by).is_some() {
        return ClosureKind::Void;
    }
    match state.gate.bar_of(file) {
        Some(Bar::Rejected) => ClosureKind::Rejected,
        Some(Bar::Replaced { .. }) => ClosureKind::Withdrawn,
        _ if state.transfers.author.as_ref().is_some_and(|author| author.is_rejection) => ClosureKind::Rejected,
        _ if end == EventEnd::Cancelled => ClosureKind::Cancelled,
        _ => ClosureKind::Discarded,
    }
}

pub(super) fn known_paths(row: &Transfer) -> impl Iterator<Item = &FilePath> {
    row.names().iter().map(|name| &name.path).chain([&row.path])
}

/// The names under which the run's account still has each of its files.
pub(super) fn remaining_names(state: &State, event: &EventRecord) -> BTreeMap<TransferId, Vec<FilePath>> {
    let mut paths: Vec<_> = state.runs.originals(event).into_iter().map(|one| one.path).collect();
    paths.extend(state.runs.work_files(event).into_iter().map(|one| one.file.path));
    let rows = transfers::transfers_of_run(state, event).into_iter().filter_map(|file| state.transfer(file));
    paths.extend(rows.flat_map(known_paths).cloned());
    paths.sort_unstable();
    paths.dedup();
    let mut names: BTreeMap<TransferId, Vec<FilePath>> = BTreeMap::new();
    for path in paths {
        let Some(file) = state.file(&event.account, &path) else { continue };
        for transfer in state.gate.packed_in(file.transfer, file.blob).chain([file.transfer]) {
            names.entry(transfer).or_default().push(path.clone());
        }
    }
    names
}

/// A condition that only chooses between destinations is no exception.
pub(crate) fn note_unmet_condition(state: &mut State, event: &EventRecord, step: u32) {
    let last = routes::governed_steps(&event.route.steps, step as usize).end as u32 - 1;
    let affected = Affected::Steps { run: event.id, first: step, last, destination: None };
    let files = present_transfers(state, event);
    if state.has_excluded_every_delivery(event) {
        end(state, files, affected, ClosureKind::Skipped, "the file meets none of the conditions for a delivery");
    } else {
        end(state, files, affected, ClosureKind::Void, "");
    }
}

/// Records that the gate has left a file out: for the `later` version, or else because an earlier run has delivered it.
pub(crate) fn note_left_out(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    position: u32,
    later: Option<TransferId>,
) {
    if transfers::whole_transfer_at(state, event, position).is_none() {
        return;
    }
    let files = transfers::carried_at(state, event, position);
    let kind = if later.is_some() { ClosureKind::Replaced } else { ClosureKind::Void };
    let reason = later.map(|later| format!("transfer {later} has delivered a later version")).unwrap_or_default();
    end(state, files, one_step(event, step), kind, &reason);
}

/// Records that the file's own `run` has left it to the run of another file of its set.
pub(crate) fn note_takeover(state: &mut State, file: TransferId, run: EventId) {
    end(state, vec![file], Affected::Run(run), ClosureKind::Void, "");
}

/// Records that `run` ends without these files, which no later run can find.
pub(crate) fn note_lost_selections(state: &mut State, run: EventId, files: Vec<TransferId>) {
    end(state, files, Affected::RunAndWaiting(run), ClosureKind::Deleted, DELETED);
}

impl State {
    /// Records that a link to these files has ended before their download.
    pub(crate) fn note_unused_link(&mut self, mut files: Vec<TransferId>) {
        files.sort_unstable();
        files.dedup();
        // The report must not advise a new link for a rejected file.
        files.retain(|file| !self.gate.has_bar(*file));
        if is_recording(self) && !self.transfers.author.as_ref().is_some_and(|author| author.is_rejection) {
            record(self, vec![(files, FactKind::LinkUnused)]);
        }
    }

    /// Records that the download through a link has ended after the link itself.
    pub(crate) fn note_used_link(&mut self, file: TransferId) {
        if is_recording(self) {
            record(self, vec![(vec![file], FactKind::LinkUsed)]);
        }
    }

    /// The file's own transfer, and those that a step has packed into these contents.
    pub(crate) fn transfers_in(&self, file: TransferId, contents: BlobId) -> Vec<TransferId> {
        let packed = self.gate.packed_in(file, contents).filter(|other| *other != file);
        [file].into_iter().chain(packed).collect()
    }
}

pub(crate) fn note_part(state: &mut State, file: TransferId, news: PartNews) {
    if is_recording(state) {
        record(state, vec![(vec![file], FactKind::Part(news))]);
    }
}

/// Records the marks that end a file's wait.
pub(crate) fn note_mark(state: &mut State, file: TransferId, change: &MarkChange) {
    let files = vec![file];
    match change {
        MarkChange::Set(Undelivered::Gone | Undelivered::GoneInDoubt) => {
            end(state, files, Affected::Waiting, ClosureKind::Deleted, DELETED);
        }
        MarkChange::Set(Undelivered::PartGone) => note_part(state, file, PartNews::Lost),
        MarkChange::Set(Undelivered::Replaced | Undelivered::ReplacedInDoubt) => {
            let reason = "the file was withdrawn in favour of a later copy";
            end(state, files, Affected::Waiting, ClosureKind::Withdrawn, reason);
        }
        MarkChange::Set(Undelivered::NothingLeft) => {
            end(state, files, Affected::All, ClosureKind::Skipped, "a step has found nothing to deliver in the file");
        }
        MarkChange::Set(Undelivered::ContinuedBy(_)) | MarkChange::Continued { .. } => {
            end(state, files, Affected::Waiting, ClosureKind::Void, "");
        }
        _ => {}
    }
}

pub(crate) fn has_one_reference(state: &State, contents: BlobId) -> bool {
    state.contents.row_of(contents).is_some_and(|row| row.references == state.archive.references_to(contents) + 1)
}

/// Ends the wait of a file that loses these contents, unless a step has left other results of it in a folder.
fn end_wait(state: &mut State, file: TransferId, contents: BlobId) {
    let has_results = |row: &Transfer| {
        let mut stored = known_paths(row).filter_map(|path| state.file(&row.account, path));
        stored.any(|other| state.gate.is_contained_in(file, other) && other.blob != contents)
    };
    // A row has no room for the names of all parts.
    let has_parts = || state.gate.pieces_of(file).any(|blob| blob != contents && state.has_live_contents(blob));
    let may_wait = match state.transfer(file) {
        Some(row) => row.is_owed() && !has_results(row) && !has_parts(),
        None => state.history.open_transfers().contains(&file),
    };
    if may_wait {
        end(state, vec![file], Affected::Waiting, ClosureKind::Deleted, DELETED);
        mark_if_missed(state, file);
        crate::outcomes::settle_soon(state, file);
    }
}

/// Call this before a reference to contents is dropped, for whatever reason.
pub(crate) fn note_last_reference(state: &mut State, contents: BlobId) {
    let logged = state.transfers.by_blob().get(&contents).copied();
    let file = logged.or_else(|| state.history.open_transfer_of(contents));
    if let Some(file) = file.filter(|_| has_one_reference(state, contents)) {
        end_wait(state, file, contents);
    }
}

/// Covers the results of steps and published files, which cannot be found by their contents.
pub(crate) fn note_lost_name(state: &mut State, account: &AccountName, file: &FileRecord) {
    crate::outcomes::settle_soon(state, file.transfer);
    let is_last = match state.transfer(file.transfer) {
        Some(row) if !row.brought_contents() => row.account == *account && row.ended_ms.is_some(),
        Some(row) => row.blob != file.blob && has_one_reference(state, file.blob),
        None => state.history.open_transfer_of(file.blob).is_none() && has_one_reference(state, file.blob),
    };
    if is_last {
        end_wait(state, file.transfer, file.blob);
    }
}
