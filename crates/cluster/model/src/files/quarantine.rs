//! Contents that are held for a scanner, and the quarantine for contents that it rejects.
//!
//! The hold applies to the contents rather than the name, so a client can still stat, rename and set the time of a newly uploaded
//! file.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::Files;
use super::arrival::WayIn;
use super::arrivals::arrive_released;
use super::storing::drop_file;
use crate::history::{self, Amendment};
use crate::ids::{BlobId, EventId};
use crate::indexed_table::IndexedRow;
use crate::names::{AccountName, IntegrationName};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventEnd, EventRecord, EventState};
use crate::routes::Step;
use crate::runs::{self, Naming, WorkFile};
use crate::state::State;
use crate::tracking::{self, TransferChange};
use crate::transfers::{self, NameBound};
use crate::{
    NoSuchAccount, NoSuchBlob, WrongEventState, backlog, contents, expectations, legacy, parameter_names, partners,
};

/// The maximum number of files that one tick deletes from the quarantine.
const EXPIRED_MAX: usize = 100;

/// Released files that were given a numbered name, grouped by the event whose run still uses the old name.
type Renamed = BTreeMap<EventId, HashMap<WorkFile, WorkFile>>;

/// A quarantined file, visible only to administrators.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuarantinedFile {
    pub original: WorkFile,
    pub event: EventId,
    pub reason: String,
    pub since_ms: u64,
}

/// The times sort first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QuarantineTerm {
    Since(u64),
    Account(AccountName),
}

impl IndexedRow for QuarantinedFile {
    type Term = QuarantineTerm;

    fn terms(&self) -> impl Iterator<Item = QuarantineTerm> {
        [QuarantineTerm::Since(self.since_ms), QuarantineTerm::Account(self.original.account.clone())].into_iter()
    }
}

impl Files {
    pub(crate) fn has_quarantined_files(&self, account: &AccountName) -> bool {
        self.quarantine.with(QuarantineTerm::Account(account.clone())).next().is_some()
    }

    /// Names the event that continues when these contents are released.
    pub(crate) fn hand_quarantine_to(&mut self, blob: BlobId, event: EventId) {
        self.quarantine.update(&blob, |held| held.event = event);
    }
}

pub(crate) fn scanned(
    state: &mut State,
    event: &EventRecord,
    refused: &[(BlobId, String)],
    naming: &mut Naming,
) -> Result<(), Rejection> {
    let scanner = event.route.steps.iter().find_map(Step::scanner).ok_or(Rejection::ConditionFailed)?;
    // If a blob has several reasons, the first one wins.
    let refused: BTreeMap<_, _> = refused.iter().rev().map(|(blob, reason)| (blob, reason)).collect();
    let mut searched = Vec::new();
    let mut renamed = Renamed::new();
    for one in runs::files_for_quarantine(state, event, |blob| refused.contains_key(&blob)) {
        match refused.get(&one.file.blob) {
            Some(reason) => searched.extend(put_in_quarantine(state, event, one, scanner.clone(), reason)),
            None => release_held(state, one.file.blob, naming, &mut renamed)?,
        }
    }
    backlog::queue_names_of(state, searched);
    rename_in_runs(state, &mut renamed)
}

/// Quarantines the files that are still unscanned when their event ends. They would otherwise stay hidden forever.
pub(crate) fn quarantine_unscanned(state: &mut State, event: &EventRecord) {
    if state.contents.held().is_empty() {
        return;
    }
    let mut searched = Vec::new();
    for one in state.runs.work_files(event) {
        // Results in a work area end with their run.
        let is_received = event.file().is_some_and(|file| file.blob == one.file.blob);
        if event.route.has_work_area() && !is_received && runs::record_of(state, &one).is_none() {
            continue;
        }
        if let Some(scanner) = state.contents.held().get(&one.file.blob).cloned() {
            let reason = "not scanned: its event ended before the scan";
            searched.extend(put_in_quarantine(state, event, one, scanner, reason));
        }
    }
    backlog::queue_names_of(state, searched);
}

/// Returns the blob if it may have other names, which the backlog must remove.
fn put_in_quarantine(
    state: &mut State,
    event: &EventRecord,
    one: WorkFile,
    scanner: IntegrationName,
    reason: &str,
) -> Option<BlobId> {
    let blob = one.file.blob;
    let has_limits = legacy::has_limits(state);
    if state.files.quarantine.contains(&blob) {
        return None;
    }
    // The file cannot be released if its account has been removed.
    let is_orphan = !state.partners.accounts().contains(&one.account)
        || (one.account == event.account
            && partners::check_same_account(state, &one.account, event.created_ms).is_err());
    if has_limits && !state.contents.has_contents(blob) {
        return None;
    }
    state.contents.hold(blob, scanner);
    if has_limits && is_orphan {
        return Some(blob);
    }
    state.contents.refer_to(blob);
    runs::remove_name(state, &one);
    // Any reference other than those of the quarantine, the run and the archive means that the file was renamed or copied.
    let archived = state.archive.references_to(blob);
    let has_names = state.contents.row_of(blob).is_some_and(|row| row.references > 2 + archived)
        || !state.contents.recounts().is_empty();
    if has_names && !has_limits {
        let names = state.files.iter().filter(|(.., row)| row.blob == blob);
        for (account, path) in names.map(|(account, path, _)| (account.clone(), path)).collect::<Vec<_>>() {
            drop_file(state, &account, &path);
        }
    }
    let transfer = one.file.transfer;
    let since_ms = state.header.clock_ms;
    state
        .files
        .quarantine
        .insert(blob, QuarantinedFile { original: one, event: event.id, reason: reason.to_owned(), since_ms });
    let counted = u32::from(legacy::has_full_records(state));
    history::amend(state, transfer, Amendment::Quarantined { reason: reason.to_owned(), counted });
    expectations::withdraw_arrival(state, transfer);
    (has_names && has_limits).then_some(blob)
}

fn release_held(state: &mut State, blob: BlobId, naming: &mut Naming, renamed: &mut Renamed) -> Result<(), Rejection> {
    let refused = state.files.quarantine.get(&blob).map(|row| row.original.file.transfer);
    let upload = refused.or_else(|| state.transfers.by_blob().get(&blob).copied());
    if let Some(row) = state.files.quarantine.get(&blob).cloned() {
        partners::check_same_account(state, &row.original.account, row.since_ms)?;
        let placed = if state.runs.returns_to_work_area(row.event, blob) {
            row.original.clone()
        } else {
            runs::give_name(state, WayIn::Release, None, row.original.clone(), None, false, naming)?
        };
        transfers::note_name(state, placed.file.transfer, &placed.account, &placed.file.path, NameBound::OF_STEPS);
        leave_quarantine(state, &row, None);
        // A newer file has taken the name in the meantime.
        if placed != row.original {
            renamed.entry(row.event).or_default().insert(row.original, placed);
        }
        // Release 0.8 updates the run once per file, in this order.
        if !legacy::has_limits(state) {
            rename_in_runs(state, renamed)?;
        }
        state.files.quarantine.remove(&blob);
        contents::release_content(state, blob);
    }
    if state.contents.end_hold(blob)
        && let Some(transfer) = upload
    {
        arrive_released(state, transfer);
    }
    Ok(())
}

/// Removes a file from its transfer's count of quarantined files. `failure` is set if the file was deleted, and is recorded on its
/// event if the event still exists.
fn leave_quarantine(state: &mut State, file: &QuarantinedFile, failure: Option<&str>) {
    if !legacy::has_full_records(state) {
        return;
    }
    let id = file.original.file.transfer;
    let has_event = state.queue.events().contains(&file.event);
    let failure = failure.filter(|_| !has_event).map(str::to_owned);
    history::amend(state, id, Amendment::LeftQuarantine { failure });
}

fn rename_in_runs(state: &mut State, renamed: &mut Renamed) -> Result<(), Rejection> {
    for (id, placed) in std::mem::take(renamed) {
        if let Some(event) = state.queue.events().get(&id) {
            let files = state.runs.work_files(event).into_iter().map(|one| placed.get(&one).cloned().unwrap_or(one));
            runs::set_work_files(state, id, files.collect())?;
        }
    }
    Ok(())
}

pub(super) fn end_quarantine(state: &mut State, blob: BlobId, releases: bool) -> Result<Outcome, Rejection> {
    let row = state.files.quarantine.get(&blob).ok_or(NoSuchBlob)?;
    let event = state.queue.events().get(&row.event).cloned();
    if let Some(event) = event.as_ref().filter(|event| !matches!(event.state, EventState::Dead { .. })) {
        return Err(WrongEventState { event: event.id, state: event.state.name().to_owned() }.into());
    }
    if !releases {
        let failure = format!("deleted from the quarantine: {}", row.reason);
        let row = row.clone();
        leave_quarantine(state, &row, Some(&failure));
        crate::file_archive::drop_rejected(state, row.original.file.transfer, blob);
        runs::finish_event(state, row.event, EventEnd::Discarded, Some(&failure));
        state.files.quarantine.remove(&blob);
        contents::release_content(state, blob);
        return Ok(Outcome::Done);
    }
    let mut renamed = Renamed::new();
    release_held(state, blob, &mut Naming::default(), &mut renamed)?;
    rename_in_runs(state, &mut renamed)?;
    let is_free =
        |event: &EventRecord| !state.runs.work_files(event).iter().any(|one| state.contents.is_held(one.file.blob));
    if let Some(event) = event.filter(is_free) {
        let is_at_scan = event.route.steps.get(event.next_step as usize).and_then(Step::scanner).is_some();
        runs::revive_event(state, &event, event.next_step + u32::from(is_at_scan), None);
    }
    Ok(Outcome::Done)
}

pub(crate) fn expire_quarantine(state: &mut State) {
    if state.files.quarantine.is_empty() {
        return;
    }
    let retention_ms = state.parameters.number(parameter_names::QUARANTINE_RETENTION, 30 * 86_400).saturating_mul(1000);
    let quarantine = &state.files.quarantine;
    let clock_ms = state.header.clock_ms;
    let old = quarantine.by_term().take_while(
        |(term, _)| matches!(term, QuarantineTerm::Since(at_ms) if at_ms.saturating_add(retention_ms) <= clock_ms),
    );
    let mut old: Vec<BlobId> = old.map(|(_, blob)| *blob).collect();
    // Every release deletes the lowest ids first.
    old.sort_unstable();
    let old = old.into_iter().take(EXPIRED_MAX).filter_map(|blob| Some((blob, quarantine.get(&blob)?.event)));
    let mut ended_files = 0;
    for (blob, event) in old.collect::<Vec<_>>() {
        if ended_files >= state.limits.ended_run_files && legacy::has_limits(state) {
            return;
        }
        let files = state.runs.files().get(&event).map_or(0, Vec::len);
        // A file whose event is being retried stays until a later tick.
        if end_quarantine(state, blob, false).is_ok() {
            ended_files += files;
        }
    }
}

pub(crate) fn quarantine_late_file(state: &mut State, row: &QuarantinedFile) -> Result<(), Rejection> {
    let account = &row.original.account;
    let file = &row.original.file;
    if !state.partners.accounts().contains(account) {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    partners::check_same_account(state, account, row.since_ms)?;
    if state.files.quarantine.contains(&file.blob) || !state.contents.is_held(file.blob) {
        return Err(Rejection::ConditionFailed);
    }
    state.contents.refer_to(file.blob);
    state.files.quarantine.insert(file.blob, row.clone());
    state.transfers.change(file.transfer, |row| row.notes.change(|notes| notes.quarantined += 1));
    tracking::track(state, file.transfer, TransferChange::Quarantined);
    Ok(())
}

/// Whether held contents have references besides those of the quarantine, the archive, their events and the run that scanned them.
pub(crate) fn may_have_names(state: &State, blob: BlobId) -> bool {
    let row = state.files.quarantine().get(&blob);
    let run_files = row.and_then(|row| state.runs.files().get(&row.event)).map_or(&[][..], Vec::as_slice);
    let known = usize::from(row.is_some())
        + state.archive.references_to(blob) as usize
        + state.queue.events_of_contents(blob).count()
        + usize::from(run_files.iter().any(|one| one.file.blob == blob));
    let has_more = state.contents.row_of(blob).is_some_and(|row| row.references as usize > known);
    state.contents.is_held(blob) && (has_more || !state.contents.recounts().is_empty())
}
