//! Renames, moves, copies and annotates files and folders, and creates and removes folders. Each operation is a single command, regardless
//! of a folder's size.

use std::sync::Arc;

use super::Files;
use super::arrival::WayIn;
use super::arrivals::{Arrival, arrive_moved};
use super::budget::{Footprint, check_budget, check_extent, check_growth, check_time};
use super::command::RenameBasis;
use super::file::FileRecord;
use super::folder::{Entry, Folder, FolderMode, Walk};
use super::handing_in::note_new_name;
use super::implied_folders::{check_new_name, occupant};
use super::leftovers::Leftover;
use super::moved_folders::{Relocation, is_small};
use super::routing::{Routing, plan_new_name};
use super::shared_folder::{OwnedPath, check_unshared};
use crate::backlog::{self, Job};
use crate::contents::{self, Change};
use crate::history::{self, Amendment};
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::properties::{Properties, property_bytes};
use crate::routes;
use crate::state::State;
use crate::transfers::{self, NameBound};
use crate::{
    ChangeProperties, CopyEntry, FileHeld, FolderNotEmpty, IntoItself, MoveEntry, NameTaken, NoSuchFile, NoSuchFolder,
    ParentIsFile, PathIsFolder, PropertiesTooLong, QuotaBytes, QuotaFiles, Replaces, TooManyFolders, legacy, uploads,
};

impl Files {
    /// Removes the folders of an account that has no files.
    pub(crate) fn drop_folders_of(&mut self, name: &AccountName) {
        self.tree.put_top(name, Folder::default());
    }
}

/// The folder storage mode that currently applies to changes.
pub(crate) fn keeping(state: &State) -> FolderMode {
    if legacy::has_folders(state) { FolderMode::Since(state.header.clock_ms) } else { FolderMode::ByFiles }
}

/// Checks that a new entry can be created at this path: no file is in the way, and the account has room for the parent folders.
pub(super) fn check_place(state: &State, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
    let at = state.place(account, path.as_str());
    let missing = state.files.missing_folders(&at).map_err(|names_behind| {
        let folder = path.as_str().rsplitn(names_behind + 1, '/').last().unwrap_or_default();
        Rejection::Files(ParentIsFile { folder: folder.to_owned() })
    })?;
    check_folders(state, &at.owner, missing)
}

fn check_folders(state: &State, account: &AccountName, new: u64) -> Result<(), Rejection> {
    let limit = state.limits.folders;
    let is_over = new > 0 && state.files.usage(account).folders + new > limit && legacy::has_folders(state);
    if is_over { Err(TooManyFolders { limit }.into()) } else { Ok(()) }
}

/// Checks that the account may create an empty folder at this unused path.
pub(crate) fn check_new_folder(state: &State, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
    check_place(state, account, path)?;
    check_extent(state, account, path, None, None)?;
    check_budget(state, &state.place(account, path.as_str()), Footprint { folders: 1, ..Footprint::default() })
}

pub(crate) fn make_folder(
    state: &mut State,
    account: &AccountName,
    path: &FilePath,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.partners.check_open(account)?;
    add_folder(state, account, path, now_ms)
}

/// Sets the time of a stored folder in the account's own tree.
pub(crate) fn date_folder(files: &mut Files, account: &AccountName, path: &FilePath, modified_ms: Option<u64>) {
    files.tree.change(account, |top| {
        top.change(path.as_str(), |entry| {
            if let Entry::Folder(folder) = entry {
                let properties = folder.record().properties.clone();
                Arc::make_mut(folder).note(modified_ms, properties);
            }
        });
    });
}

/// Like [`make_folder`], also for a disabled account.
pub(crate) fn add_folder(
    state: &mut State,
    account: &AccountName,
    path: &FilePath,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    // Scripts that create a folder which is only implied keep working.
    if state.stored_entry(account, path.as_str()).is_some() {
        return Err(NameTaken { path: path.clone() }.into());
    }
    check_new_folder(state, account, path)?;
    let at = state.place(account, path.as_str());
    check_folders(state, &at.owner, 1)?;
    state.advance_clock(now_ms);
    let folder = Entry::Folder(Arc::new(Folder::new(keeping(state))));
    replace(state, &at, Some(folder));
    Ok(Outcome::Done)
}

pub(crate) fn remove_folder(
    state: &mut State,
    account: &AccountName,
    path: &FilePath,
    with_contents: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let missing = || Rejection::Files(NoSuchFolder { folder: path.as_str().to_owned() });
    let folder = state.folder(account, path.as_str()).ok_or_else(missing)?;
    if !with_contents && !folder.is_empty() {
        return Err(FolderNotEmpty { folder: path.clone() }.into());
    }
    let at = state.place(account, path.as_str());
    check_unshared(state, &at)?;
    let folder = folder.clone();
    crate::gate::withdraw_folder(state, account, path, &folder)?;
    state.advance_clock(now_ms);
    if let Some(entry) = replace(state, &at, None) {
        release_entry_contents(state, &entry);
    }
    state.files.drop_locks_within(&at);
    Ok(Outcome::Done)
}

/// Inserts a folder, or removes an entry with everything below it. Returns the previous entry. Files come in by `arrive`.
pub(crate) fn replace(state: &mut State, at: &OwnedPath<'_>, entry: Option<Entry>) -> Option<Entry> {
    let keeping = keeping(state);
    debug_assert!(entry.as_ref().and_then(Entry::file).is_none(), "a file needs an arrival");
    state.files.tree.replace(&at.owner, &at.path, entry, keeping)
}

/// If a file replaces another one with the same timestamp in whole seconds, it is dated to the next second. Otherwise a client that
/// asks for changes since that second would never see it. The time is at most one second ahead of the clock.
pub(super) fn dated_after_former(state: &State, at: &OwnedPath<'_>, entry: Entry) -> Entry {
    let (Some(new), Some(old)) = (entry.file(), state.files.entry_at(at).and_then(Entry::file)) else { return entry };
    let new_s = new.modified_ms() / 1000;
    let old_s = old.modified_ms() / 1000;
    let is_mistakable = (new_s..=new_s + 1).contains(&old_s) && new.client_modified_ms.is_none();
    if !is_mistakable || new.sha256 == old.sha256 || !legacy::has_full_records(state) {
        return entry;
    }
    let arrived_ms = (old_s.min(state.header.clock_ms / 1000) + 1) * 1000;
    Entry::File(FileRecord { arrived_ms, ..new.clone() })
}

/// Releases the contents of a removed entry.
pub(super) fn release_entry_contents(state: &mut State, entry: &Entry) {
    match entry {
        Entry::File(file) => contents::release_content(state, file.blob),
        Entry::Folder(folder) => contents::count_folder(state, Change::Removed, folder),
    }
}

/// The basis of a rename that raises none of the questions that only its node decides: no upload is replacing the file, the target's
/// folder exists, and the account has no lock.
pub fn plain_rename(state: &State, account: &AccountName, from: &FilePath, to: &FilePath) -> Option<RenameBasis> {
    let is_plain = state.shown_part(account, from.as_str()).is_none()
        && state.folder_exists(account, to.folders().last().unwrap_or_default())
        && state.locks_of(account).next().is_none();
    Some(RenameBasis {
        contents: state.file(account, from).filter(|_| is_plain)?.blob,
        account_version: state.partners.accounts().get(account)?.version,
        audit_row: state.audit.last().map(|(id, _)| *id),
    })
}

fn check_source(file: Option<&FileRecord>, expected: Option<crate::Sha256>) -> Result<(), Rejection> {
    let is_met = expected.is_none() || expected == file.map(|file| file.sha256);
    if is_met { Ok(()) } else { Err(Rejection::ConditionFailed) }
}

pub(super) fn move_entry(state: &mut State, command: &MoveEntry) -> Result<Outcome, Rejection> {
    let MoveEntry { account, from, to, replaces, now_ms, expected, source_sha256 } = command;
    if expected.is_some() && *expected != plain_rename(state, account, from, to) {
        return Err(Rejection::ConditionFailed);
    }
    let entry = state.stored_entry(account, from.as_str()).cloned();
    let entry = entry.ok_or_else(|| NoSuchFile { path: from.clone() })?;
    check_source(entry.file(), *source_sha256)?;
    let old = state.place(account, from.as_str());
    let new = state.place(account, to.as_str());
    if old == new {
        return Ok(Outcome::Placed { replaced: false });
    }
    let leftover = Leftover::in_way_of(state, command);
    let replaced = leftover.is_none() && check_new_place(state, account, to, &old, &new, &entry, *replaces)?;
    check_unshared(state, &old)?;
    check_new_name(state, account, from, to, &entry)?;
    entry
        .file()
        .map_or(Ok(()), |file| crate::gate::check_name_in_share(state, WayIn::Rename, account, from, to, file))?;
    check_extent(state, account, to, entry.folder(), Some(&old))?;
    if old.owner != new.owner {
        check_room_of(state, &new, &entry)?;
    }
    let relocation = Relocation { way: WayIn::Rename, account, from, to };
    relocation.check_folder(state, &entry, *now_ms)?;
    let routing =
        entry.file().map(|file| plan_new_name(state, WayIn::Rename, account, from, to, file, *now_ms)).transpose()?;
    state.advance_clock(*now_ms);
    if let Some(leftover) = leftover {
        leftover.move_aside(state, account, to);
    }
    if let Some(file) = entry.file().filter(|_| routing.as_ref().is_some_and(|one| one.route().is_none())) {
        crate::gate::note_filing(state, account, from, to, file);
    }
    replace(state, &old, None);
    state.files.drop_locks_within(&old);
    match entry.file().cloned().zip(routing) {
        Some((file, routing)) => {
            route_later(state, file.transfer, account, from, to);
            note_new_name(state, WayIn::Rename, account, from, to, &file, &routing);
            arrive_renamed(state, Arrival::new(WayIn::Rename, account, to, file, *now_ms), &old.owner, routing)
        }
        None => put_folder(state, &relocation, &old, &new, entry),
    }
    state.files.drop_locks_within(&new);
    Ok(Outcome::Placed { replaced })
}

pub(super) fn copy_entry(state: &mut State, command: &CopyEntry) -> Result<Outcome, Rejection> {
    let CopyEntry { account, from, to, replaces, is_shallow, now_ms, source_sha256 } = command;
    state.partners.check_open(account)?;
    let entry = state.entry(account, from.as_str()).cloned();
    let entry = entry.ok_or_else(|| NoSuchFile { path: from.clone() })?;
    check_source(entry.file(), *source_sha256)?;
    let entry = match entry {
        Entry::File(file) if state.contents.is_held(file.blob) => {
            return Err(FileHeld { path: from.clone() }.into());
        }
        Entry::File(file) => {
            Entry::File(FileRecord { arrived_ms: state.header.clock_ms.max(*now_ms), fetched_ms: None, ..file })
        }
        Entry::Folder(folder) if *is_shallow => Entry::Folder(Arc::new(folder.without_entries())),
        whole => whole,
    };
    let old = state.place(account, from.as_str());
    let new = state.place(account, to.as_str());
    let replaced = check_new_place(state, account, to, &old, &new, &entry, *replaces)?;
    check_new_name(state, account, from, to, &entry)?;
    entry
        .file()
        .map_or(Ok(()), |file| crate::gate::check_name_in_share(state, WayIn::Copy, account, from, to, file))?;
    check_extent(state, account, to, entry.folder(), None)?;
    check_room_of(state, &new, &entry)?;
    entry.folder().map_or(Ok(()), |folder| contents::check_backlog(state, folder))?;
    let relocation = Relocation { way: WayIn::Copy, account, from, to };
    relocation.check_folder(state, &entry, *now_ms)?;
    let routing = match entry.file() {
        Some(file) if legacy::has_arrivals(state) => {
            plan_new_name(state, WayIn::Copy, account, from, to, file, *now_ms)?
        }
        _ => Routing::None,
    };
    state.advance_clock(*now_ms);
    // The contents must not lose their last reference between the two updates.
    match &entry {
        Entry::File(file) => {
            note_new_name(state, WayIn::Copy, account, from, to, file, &routing);
            state.contents.refer_to(file.blob);
            let arrival = Arrival::new(WayIn::Copy, account, to, FileRecord::clone(file), *now_ms);
            arrive_renamed(state, arrival, &old.owner, routing);
        }
        Entry::Folder(folder) => {
            contents::count_folder(state, Change::Added, folder);
            put_folder(state, &relocation, &old, &new, entry.clone());
        }
    }
    state.files.drop_locks_within(&new);
    Ok(Outcome::Placed { replaced })
}

/// Inserts a folder that a partner has moved or copied. A command cannot do work for each file of a large folder, so only the
/// files of a small one arrive one by one.
fn put_folder(state: &mut State, relocation: &Relocation<'_>, old: &OwnedPath<'_>, new: &OwnedPath<'_>, entry: Entry) {
    let Relocation { way, account, from, to } = *relocation;
    if let Some(former) = replace(state, new, Some(entry.clone())) {
        release_entry_contents(state, &former);
    }
    uploads::end_attempts(state, account, to);
    let is_large = entry.folder().is_some_and(|folder| !is_small(folder));
    if is_large && way == WayIn::Rename && state.formats().has(crate::Feature::BalancedDays) {
        let moved = super::MovedFolder { account: account.clone(), path: to.clone(), after: None };
        backlog::queue_job(state, Job::FollowFolder(moved));
    }
    let Some(folder) = entry.folder().filter(|folder| is_small(folder) && legacy::has_arrivals(state)) else { return };
    let now_ms = state.header.clock_ms;
    for (rest, file) in Walk::of(folder).files() {
        let (Ok(from), Ok(to)) = (FilePath::parse(&format!("{from}/{rest}")), FilePath::parse(&format!("{to}/{rest}")))
        else {
            continue;
        };
        if way == WayIn::Rename {
            route_later(state, file.transfer, account, &from, &to);
        }
        let routing = Routing::in_moved_folder(state, way, account, &from, &to, file);
        if way == WayIn::Rename && routing.route().is_none() {
            crate::gate::note_filing(state, account, &from, &to, file);
        }
        note_new_name(state, way, account, &from, &to, file, &routing);
        if old.owner != new.owner || !matches!(routing, Routing::None) {
            state.contents.refer_to(file.blob);
            arrive_renamed(state, Arrival::new(way, account, &to, file.clone(), now_ms), &old.owner, routing);
        }
    }
}

/// If only the history has the transfer of a renamed file, the route is chosen when the row has returned.
pub(super) fn route_later(state: &mut State, id: TransferId, account: &AccountName, from: &FilePath, to: &FilePath) {
    if state.transfer(id).is_none() && routes::all_routes_of(state, account).next().is_some() {
        let renamed = || Amendment::Renamed { account: account.clone(), from: from.clone(), to: to.clone() };
        history::amend_later(state, id, renamed);
    }
}

/// Completes [`route_later`], if the file still has the name. If the queue is full, the file keeps waiting.
pub(crate) fn route_renamed(state: &mut State, id: TransferId, account: &AccountName, from: &FilePath, to: &FilePath) {
    let Some(file) = state.file(account, to).filter(|file| file.transfer == id).cloned() else { return };
    let owner = state.owner_of(account, to.as_str());
    let now_ms = state.header.clock_ms;
    let planned = plan_new_name(state, WayIn::Rename, account, from, to, &file, now_ms);
    if let Ok(routing @ Routing::FinalName { .. }) = planned {
        state.contents.refer_to(file.blob);
        arrive_renamed(state, Arrival::new(WayIn::Rename, account, to, file, now_ms), &owner, routing);
    }
}

/// Gives a file the name that a partner has chosen for it. The caller provides the reference to the contents.
pub(super) fn arrive_renamed(state: &mut State, arrival: Arrival<'_>, former_owner: &AccountName, routing: Routing) {
    let Arrival { way, account, path: to, .. } = arrival;
    let id = arrival.file.transfer;
    let is_final = matches!(routing, Routing::FinalName { .. });
    let sender = match state.transfer(id) {
        Some(row) if is_final => row.account.clone(),
        // A file that stays with its owner is not received again.
        _ if state.owner_of(account, to.as_str()) == *former_owner => former_owner.clone(),
        _ => account.clone(),
    };
    let way = if is_final { WayIn::FinalName } else { way };
    arrive_moved(state, &Arrival { way, sender: &sender, ..arrival }, routing);
    if !is_final {
        transfers::note_name(state, id, account, to, NameBound::OF_PARTNERS);
    }
}

/// Checks that an entry may be moved from `old` to `new` under the name `to`. Returns whether it replaces something.
fn check_new_place(
    state: &State,
    account: &AccountName,
    to: &FilePath,
    old: &OwnedPath<'_>,
    new: &OwnedPath<'_>,
    entry: &Entry,
    replaces: Replaces,
) -> Result<bool, Rejection> {
    if old == new || (entry.folder().is_some() && new.is_within(old)) {
        return Err(IntoItself.into());
    }
    match (occupant(state, account, to.as_str()), replaces) {
        (None, _) => check_place(state, account, to).map(|()| false),
        (Some(_), Replaces::Nothing) => Err(Rejection::ConditionFailed),
        (Some(Entry::Folder(_)), Replaces::File) => Err(PathIsFolder { path: to.clone() }.into()),
        // Replacing the target would delete the folder that contains the entry.
        (Some(_), _) if old.is_within(new) => Err(IntoItself.into()),
        (Some(_), Replaces::File | Replaces::FileOrFolder) => check_unshared(state, new).map(|()| true),
    }
}

/// Checks that the account that receives the entry has room for it.
pub(crate) fn check_room_of(state: &State, at: &OwnedPath<'_>, entry: &Entry) -> Result<(), Rejection> {
    let account = &at.owner;
    let new = entry.usage();
    let former = state.files.entry_at(at).map(Entry::usage).unwrap_or_default();
    let usage = state.files.usage(account).plus(new).minus(former);
    if let Some(limit) = state.quota_bytes(account)
        && usage.bytes + state.uploads.partial_bytes(account) > limit
        && new.bytes > former.bytes
    {
        return Err(QuotaBytes { limit }.into());
    }
    if let Some(limit) = state.quota_files(account)
        && usage.files > limit
        && new.files > former.files
    {
        return Err(QuotaFiles { limit }.into());
    }
    check_folders(state, account, new.folders)?;
    check_budget(state, at, Footprint::of(entry))
}

pub(super) fn change_properties(state: &mut State, command: &ChangeProperties) -> Result<Outcome, Rejection> {
    let ChangeProperties { account, path, client_modified_ms, properties, now_ms } = command;
    state.partners.check_open(account)?;
    let former = match state.entry(account, path) {
        Some(Entry::File(file)) => &file.properties,
        Some(Entry::Folder(folder)) => &folder.record().properties,
        None if path.is_empty() => &state.files.tree.top(account).and_then(|top| top.record().properties.clone()),
        None => return Err(NoSuchFolder { folder: path.clone() }.into()),
    };
    check_time(state, *client_modified_ms)?;
    let changed = changed(former, properties);
    let at = state.place(account, path);
    check_properties(state, &at.owner, former, &changed)?;
    // A folder that is only implied has no record to change yet.
    if !path.is_empty() && state.files.entry_at(&at).is_none() {
        make_folder(state, account, &FilePath::unchecked(path.clone()), *now_ms)?;
    }
    state.advance_clock(*now_ms);
    let change = |entry: &mut Entry| match entry {
        Entry::File(file) => {
            file.properties = changed.clone();
            file.client_modified_ms = client_modified_ms.or(file.client_modified_ms);
        }
        Entry::Folder(folder) => Arc::make_mut(folder).note(*client_modified_ms, changed.clone()),
    };
    state.files.tree.change(&at.owner, |top| {
        if at.path.is_empty() {
            top.note(*client_modified_ms, changed.clone());
        } else {
            top.change(&at.path, change);
        }
    });
    Ok(Outcome::Done)
}

fn check_properties(
    state: &State,
    owner: &AccountName,
    former: &Properties,
    changed: &Properties,
) -> Result<(), Rejection> {
    let limit = state.limits.entry_property_bytes;
    if property_bytes(changed) > limit {
        return Err(PropertiesTooLong { limit }.into());
    }
    let old = state.files.footprint(owner);
    let property_bytes = old.property_bytes - property_bytes(former) + property_bytes(changed);
    check_growth(state, owner, old, Footprint { property_bytes, ..old })
}

/// Records when a file was fetched, if it still has these contents.
pub(crate) fn note_download(state: &mut State, account: &AccountName, path: &str, blob: BlobId, at_ms: u64) {
    let at = state.place(account, path);
    state.files.tree.change(&at.owner, |top| {
        top.change(&at.path, |entry| match entry {
            Entry::File(file) if file.blob == blob => file.fetched_ms = Some(at_ms),
            _ => {}
        });
    });
}

pub(crate) fn forget_download(state: &mut State, account: &AccountName, path: &str) {
    let at = state.place(account, path);
    state.files.tree.change(&at.owner, |top| {
        top.change(&at.path, |entry| {
            if let Entry::File(file) = entry {
                file.fetched_ms = None;
            }
        });
    });
}

fn changed(former: &Properties, changes: &[(String, Option<String>)]) -> Properties {
    let mut properties = former.as_deref().cloned().unwrap_or_default();
    for (name, value) in changes {
        match value {
            Some(value) => drop(properties.insert(name.clone(), value.clone())),
            None => drop(properties.remove(name)),
        }
    }
    (!properties.is_empty()).then(|| Arc::new(properties))
}
