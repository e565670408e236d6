//! The files that a run works on: their limits, their names in the accounts' folders, and their references to contents.

use std::collections::BTreeSet;

use super::results::drop_results;
use super::run::WorkFile;
use crate::files::{self, Arrival, Extent, FileRecord, Numbering, Routing, WayIn};
use crate::ids::EventId;
use crate::limits::Limits;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::queue::{EventRecord, FileSubject};
use crate::state::State;
use crate::{RunPathsTooLong, TooManyFiles, as2, contents, legacy};

/// Tracks the names that one command assigns to files.
#[derive(Default)]
pub(crate) struct Naming {
    numbering: Numbering,
    /// The receiving accounts. Their budgets are checked at the end, because a step that moves files does not increase the total.
    pub(super) owners: BTreeSet<AccountName>,
}

pub(super) fn check_run_files(state: &State, files: usize) -> Result<(), Rejection> {
    let limit = state.limits.run_files;
    if files > limit { Err(TooManyFiles { limit: limit as u64 }.into()) } else { Ok(()) }
}

pub(crate) fn check_run_paths<'a>(state: &State, paths: impl Iterator<Item = &'a FilePath>) -> Result<(), Rejection> {
    let extents = paths.map(|path| Extent::of(path.as_str()));
    let (names, bytes) = extents.fold((0, 0), |sum, one| (sum.0 + one.names as usize, sum.1 + one.bytes as usize));
    let Limits { run_path_names, run_path_bytes, .. } = state.limits;
    if (names > run_path_names || bytes > run_path_bytes) && legacy::has_limits(state) {
        return Err(RunPathsTooLong { names: run_path_names as u64, bytes: run_path_bytes as u64 }.into());
    }
    Ok(())
}

pub(crate) fn record_of<'a>(state: &'a State, one: &WorkFile) -> Option<&'a FileRecord> {
    state.file(&one.account, &one.file.path).filter(|row| row.blob == one.file.blob)
}

/// Removes a file's name, unless a newer file now has it.
pub(crate) fn remove_name(state: &mut State, one: &WorkFile) {
    if record_of(state, one).is_some() {
        files::drop_file(state, &one.account, &one.file.path);
    }
}

/// Makes a file visible under a name. If the name is taken and the existing file may not be replaced, a number is added to the name.
pub(crate) fn give_name(
    state: &mut State,
    way: WayIn,
    run: Option<&EventRecord>,
    mut one: WorkFile,
    original: Option<FileRecord>,
    replaces: bool,
    naming: &mut Naming,
) -> Result<WorkFile, Rejection> {
    let sent_as = one.file.path.clone();
    let record = choose_name(state, &mut one, original, replaces, naming)?;
    let sender = run.map_or(&one.account, |run| &run.account);
    let arrival = Arrival::new(way, &one.account, &one.file.path, record, state.header.clock_ms);
    files::arrive(state, &Arrival { sender, run, sent_as: &sent_as, ..arrival }, Routing::None);
    crate::outcomes::note_place(state, &one);
    Ok(one)
}

/// Gives `one` the path under which it can arrive, and returns the entry for that path.
pub(super) fn choose_name(
    state: &State,
    one: &mut WorkFile,
    original: Option<FileRecord>,
    replaces: bool,
    naming: &mut Naming,
) -> Result<FileRecord, Rejection> {
    let FileSubject { blob, length, sha256, transfer, .. } = one.file;
    if !replaces {
        one.file.path = files::unused_name(state, &mut naming.numbering, &one.account, &one.file.path, blob)?;
    }
    files::check_target_besides(state, &one.account, &one.file.path, length, 0)?;
    naming.owners.insert(state.owner_of(&one.account, one.file.path.as_str()));
    let (client_modified_ms, properties) =
        original.map(|row| (row.client_modified_ms, row.properties)).unwrap_or_default();
    let arrived_ms = state.header.clock_ms;
    Ok(FileRecord { blob, length, sha256, arrived_ms, transfer, client_modified_ms, fetched_ms: None, properties })
}

pub(crate) fn set_work_files(state: &mut State, event: EventId, files: Vec<WorkFile>) -> Result<(), Rejection> {
    check_run_files(state, files.len())?;
    let blob = |one: &WorkFile| one.file.blob;
    let is_same = |former: &Vec<WorkFile>| former.iter().map(blob).eq(files.iter().map(blob));
    if !(state.runs.files.get(&event).is_some_and(is_same) && legacy::has_limits(state)) {
        files.iter().for_each(|one| state.contents.refer_to(one.file.blob));
        drop_work_files(state, event);
    }
    state.runs.update_run(event, |_| ());
    state.runs.files.insert(event, files);
    Ok(())
}

pub(super) fn drop_work_files(state: &mut State, event: EventId) {
    if let Some(files) = state.runs.files.remove(&event) {
        contents::release_contents(state, files.iter().map(|one| one.file.blob).collect());
    }
}

pub(crate) fn forget_run(state: &mut State, event: EventId) {
    if state.runs.rows.remove(&event).is_some() {
        drop_results(state, event);
        drop_work_files(state, event);
        state.runs.placements.remove(&event);
        state.runs.selecting.remove(&event);
        state.runs.forget_deliveries(event, |_| true);
        state.archive.forget_outgoing(event);
        as2::close_dispatches(state, event);
        state.runs.downloads.remove(&event);
    }
}
