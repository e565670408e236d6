//! Renames, moves, copies and annotates files and folders, and creates and removes folders. Each operation is a single command, regardless
//! of a folder's size.

use std::sync::Arc;

use crate::arrival::WayIn;
use crate::command::{ChangeProperties, CopyEntry, MoveEntry, Replaces};
use crate::file::{FileRecord, Properties, property_bytes};
use crate::file_names::NameBound;
use crate::folder::{Entry, Folder, FolderMode, Walk};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::recount::Change;
use crate::shared_folder::OwnedPath;
use crate::state::State;

use super::arrivals::Arrival;
use super::budget::Footprint;
use super::routing::Routing;

/// The files of a moved or copied folder with more entries start no route, and record no receiver.
const ARRIVING_ENTRIES_MAX: u64 = 1000;

impl State {
    /// The folder storage mode that currently applies to changes.
    pub(super) fn keeping(&self) -> FolderMode {
        if self.has_folders() { FolderMode::Since(self.header.clock_ms) } else { FolderMode::ByFiles }
    }

    pub(super) fn check_open(&self, account: &AccountName) -> Result<(), Rejection> {
        match self.accounts.get(account) {
            None => Err(Rejection::NoSuchAccount { name: account.clone() }),
            Some(row) if !row.enabled => Err(Rejection::AccountDisabled { name: account.clone() }),
            Some(_) => Ok(()),
        }
    }

    /// Checks that a new entry can be created at this path: no file is in the way, and the account has room for the parent folders.
    pub(super) fn check_place(&self, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
        let at = self.place(account, path.as_str());
        let missing = self.missing_folders(&at).map_err(|names_behind| {
            let folder = path.as_str().rsplitn(names_behind + 1, '/').last().unwrap_or_default();
            Rejection::ParentIsFile { folder: folder.to_owned() }
        })?;
        self.check_folders(&at.owner, missing)
    }

    fn check_folders(&self, account: &AccountName, new: u64) -> Result<(), Rejection> {
        let limit = self.limits.folders;
        let is_over = new > 0 && self.usage(account).folders + new > limit && self.has_folders();
        if is_over { Err(Rejection::TooManyFolders { limit }) } else { Ok(()) }
    }

    /// Checks that the account may create an empty folder at this unused path.
    pub(super) fn check_new_folder(&self, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
        self.check_place(account, path)?;
        self.check_extent(account, path, None, None)?;
        self.check_budget(&self.place(account, path.as_str()), Footprint { folders: 1, ..Footprint::default() })
    }

    pub(super) fn make_folder(
        &mut self,
        account: &AccountName,
        path: &FilePath,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        self.check_open(account)?;
        if self.entry(account, path.as_str()).is_some() {
            return Err(Rejection::NameTaken { path: path.clone() });
        }
        self.check_new_folder(account, path)?;
        let at = self.place(account, path.as_str());
        self.check_folders(&at.owner, 1)?;
        self.advance_clock(now_ms);
        let folder = Entry::Folder(Arc::new(Folder::new(self.keeping())));
        self.replace(&at, Some(folder));
        Ok(Outcome::Done)
    }

    pub(super) fn remove_folder(
        &mut self,
        account: &AccountName,
        path: &FilePath,
        with_contents: bool,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let missing = || Rejection::NoSuchFolder { folder: path.as_str().to_owned() };
        let folder = self.folder(account, path.as_str()).ok_or_else(missing)?;
        if !with_contents && !folder.is_empty() {
            return Err(Rejection::FolderNotEmpty { folder: path.clone() });
        }
        let at = self.place(account, path.as_str());
        self.check_unshared(&at)?;
        self.advance_clock(now_ms);
        if let Some(entry) = self.replace(&at, None) {
            self.let_go_of(&entry);
        }
        self.drop_locks_within(&at);
        Ok(Outcome::Done)
    }

    /// Inserts a folder, or removes an entry with everything below it. Returns the previous entry. Files come in by [`State::arrive`].
    pub(super) fn replace(&mut self, at: &OwnedPath<'_>, entry: Option<Entry>) -> Option<Entry> {
        let keeping = self.keeping();
        debug_assert!(entry.as_ref().and_then(Entry::file).is_none(), "a file needs an arrival");
        self.files.replace(&at.owner, &at.path, entry, keeping)
    }

    /// If a file replaces another one with the same timestamp in whole seconds, it is dated to the next second. Otherwise a client that
    /// asks for changes since that second would never see it. The time is at most one second ahead of the clock.
    pub(super) fn dated_after_former(&self, at: &OwnedPath<'_>, entry: Entry) -> Entry {
        let (Some(new), Some(old)) = (entry.file(), self.entry_at(at).and_then(Entry::file)) else { return entry };
        let (new_s, old_s) = (new.modified_ms() / 1000, old.modified_ms() / 1000);
        let is_mistakable = (new_s..=new_s + 1).contains(&old_s) && new.client_modified_ms.is_none();
        if !is_mistakable || new.sha256 == old.sha256 || !self.has_full_records() {
            return entry;
        }
        let arrived_ms = (old_s.min(self.header.clock_ms / 1000) + 1) * 1000;
        Entry::File(Arc::new(FileRecord { arrived_ms, ..new.clone() }))
    }

    /// Releases the contents of a removed entry.
    pub(super) fn let_go_of(&mut self, entry: &Entry) {
        match entry {
            Entry::File(file) => self.release_content(file.blob),
            Entry::Folder(folder) => self.count_folder(Change::Removed, folder),
        }
    }

    pub(super) fn move_entry(&mut self, command: &MoveEntry) -> Result<Outcome, Rejection> {
        let MoveEntry { account, from, to, replaces, now_ms } = command;
        let entry = self.entry(account, from.as_str()).cloned();
        let entry = entry.ok_or_else(|| Rejection::NoSuchFile { path: from.clone() })?;
        let (old, new) = (self.place(account, from.as_str()), self.place(account, to.as_str()));
        if old == new {
            return Ok(Outcome::Placed { replaced: false });
        }
        let replaced = self.check_new_place(account, to, (&old, &new), &entry, *replaces)?;
        self.check_unshared(&old)?;
        self.check_extent(account, to, entry.folder(), Some(&old))?;
        if old.owner != new.owner {
            self.check_room_of(&new, &entry)?;
        }
        let routing = entry
            .file()
            .map(|file| self.plan_new_name((WayIn::Rename, account), (from, to), file, *now_ms))
            .transpose()?;
        self.advance_clock(*now_ms);
        self.replace(&old, None);
        self.drop_locks_within(&old);
        match entry.file().cloned().zip(routing) {
            Some((file, routing)) => {
                self.arrive_renamed(WayIn::Rename, (account, &old.owner, to), file, routing, *now_ms)
            }
            None => self.put_folder((WayIn::Rename, account), (from, to), (&old, &new), entry),
        }
        self.drop_locks_within(&new);
        Ok(Outcome::Placed { replaced })
    }

    pub(super) fn copy_entry(&mut self, command: &CopyEntry) -> Result<Outcome, Rejection> {
        let CopyEntry { account, from, to, replaces, is_shallow, now_ms } = command;
        self.check_open(account)?;
        let entry = self.entry(account, from.as_str()).cloned();
        let entry = entry.ok_or_else(|| Rejection::NoSuchFile { path: from.clone() })?;
        let entry = match entry {
            Entry::File(file) if self.is_held(file.blob) => return Err(Rejection::FileHeld { path: from.clone() }),
            Entry::File(file) => Entry::File(Arc::new(FileRecord {
                arrived_ms: self.header.clock_ms.max(*now_ms),
                fetched_ms: None,
                ..(*file).clone()
            })),
            Entry::Folder(folder) if *is_shallow => Entry::Folder(Arc::new(folder.without_entries())),
            whole => whole,
        };
        let (old, new) = (self.place(account, from.as_str()), self.place(account, to.as_str()));
        let replaced = self.check_new_place(account, to, (&old, &new), &entry, *replaces)?;
        self.check_extent(account, to, entry.folder(), None)?;
        self.check_room_of(&new, &entry)?;
        entry.folder().map_or(Ok(()), |folder| self.check_backlog(folder))?;
        let routing = match entry.file() {
            Some(file) if self.has_arrivals() => {
                self.plan_new_name((WayIn::Copy, account), (from, to), file, *now_ms)?
            }
            _ => Routing::None,
        };
        self.advance_clock(*now_ms);
        // The contents must not lose their last reference between the two updates.
        match &entry {
            Entry::File(file) => {
                self.blobs.refer_to(file.blob);
                self.arrive_renamed(WayIn::Copy, (account, &old.owner, to), FileRecord::clone(file), routing, *now_ms);
            }
            Entry::Folder(folder) => {
                self.count_folder(Change::Added, folder);
                self.put_folder((WayIn::Copy, account), (from, to), (&old, &new), entry.clone());
            }
        }
        self.drop_locks_within(&new);
        Ok(Outcome::Placed { replaced })
    }

    /// Inserts a folder that a partner has moved or copied. A command cannot do work for each file of a large folder, so only the
    /// files of a small one arrive one by one.
    fn put_folder(
        &mut self,
        (way, account): (WayIn, &AccountName),
        (from, to): (&FilePath, &FilePath),
        (old, new): (&OwnedPath<'_>, &OwnedPath<'_>),
        entry: Entry,
    ) {
        if let Some(former) = self.replace(new, Some(entry.clone())) {
            self.let_go_of(&former);
        }
        self.end_attempts(account, to);
        let is_small = |folder: &&Folder| folder.usage().files + folder.usage().folders <= ARRIVING_ENTRIES_MAX;
        let Some(folder) = entry.folder().filter(is_small).filter(|_| self.has_arrivals()) else { return };
        let now_ms = self.header.clock_ms;
        for (rest, file) in Walk::of(folder).files() {
            let (Ok(from), Ok(to)) =
                (FilePath::parse(&format!("{from}/{rest}")), FilePath::parse(&format!("{to}/{rest}")))
            else {
                continue;
            };
            // If the queue is full, the file keeps waiting.
            let routing = self.plan_new_name((way, account), (&from, &to), file, now_ms).unwrap_or(Routing::None);
            if old.owner != new.owner || !matches!(routing, Routing::None) {
                self.blobs.refer_to(file.blob);
                self.arrive_renamed(way, (account, &old.owner, &to), file.clone(), routing, now_ms);
            }
        }
    }

    /// Gives a file the name `to`, which a partner has chosen for it. The caller provides the reference to the contents.
    pub(super) fn arrive_renamed(
        &mut self,
        way: WayIn,
        (account, former_owner, to): (&AccountName, &AccountName, &FilePath),
        file: FileRecord,
        routing: Routing,
        now_ms: u64,
    ) {
        let (id, is_final) = (file.transfer, matches!(routing, Routing::FinalName { .. }));
        let sender = match self.transfer(id) {
            Some(row) if is_final => row.account.clone(),
            // A file that stays with its owner is not received again.
            _ if self.owner_of(account, to.as_str()) == *former_owner => former_owner.clone(),
            _ => account.clone(),
        };
        let way = if is_final { WayIn::FinalName } else { way };
        self.arrive_moved(&Arrival { sender: &sender, ..Arrival::new(way, account, to, file, now_ms) }, routing);
        if !is_final {
            self.note_name(id, account, to, NameBound::OF_PARTNERS);
        }
    }

    /// Checks that an entry may be moved from `old` to `new` under the name `to`. Returns whether it replaces something.
    fn check_new_place(
        &self,
        account: &AccountName,
        to: &FilePath,
        (old, new): (&OwnedPath<'_>, &OwnedPath<'_>),
        entry: &Entry,
        replaces: Replaces,
    ) -> Result<bool, Rejection> {
        if old == new || (entry.folder().is_some() && new.is_within(old)) {
            return Err(Rejection::IntoItself);
        }
        match (self.entry(account, to.as_str()), replaces) {
            (None, _) => self.check_place(account, to).map(|()| false),
            (Some(_), Replaces::Nothing) => Err(Rejection::ConditionFailed),
            (Some(Entry::Folder(_)), Replaces::File) => Err(Rejection::PathIsFolder { path: to.clone() }),
            // Replacing the target would delete the folder that contains the entry.
            (Some(_), _) if old.is_within(new) => Err(Rejection::IntoItself),
            (Some(_), Replaces::File | Replaces::FileOrFolder) => self.check_unshared(new).map(|()| true),
        }
    }

    /// Checks that the account that receives the entry has room for it.
    pub(super) fn check_room_of(&self, at: &OwnedPath<'_>, entry: &Entry) -> Result<(), Rejection> {
        let (account, new) = (&at.owner, entry.usage());
        let former = self.entry_at(at).map(Entry::usage).unwrap_or_default();
        let usage = self.usage(account).plus(new).minus(former);
        if let Some(limit) = self.quota_bytes(account)
            && usage.bytes + self.partial_bytes(account) > limit
            && new.bytes > former.bytes
        {
            return Err(Rejection::QuotaBytes { limit });
        }
        if let Some(limit) = self.quota_files(account)
            && usage.files > limit
            && new.files > former.files
        {
            return Err(Rejection::QuotaFiles { limit });
        }
        self.check_folders(account, new.folders)?;
        self.check_budget(at, Footprint::of(entry))
    }

    pub(super) fn change_properties(&mut self, command: &ChangeProperties) -> Result<Outcome, Rejection> {
        let ChangeProperties { account, path, client_modified_ms, properties, now_ms } = command;
        self.check_open(account)?;
        let former = match self.entry(account, path) {
            Some(Entry::File(file)) => &file.properties,
            Some(Entry::Folder(folder)) => &folder.record().properties,
            None if path.is_empty() => &self.files.top(account).and_then(|top| top.record().properties.clone()),
            None => return Err(Rejection::NoSuchFolder { folder: path.clone() }),
        };
        self.check_time(*client_modified_ms)?;
        let changed = changed(former, properties);
        let at = self.place(account, path);
        self.check_properties(&at.owner, former, &changed)?;
        self.advance_clock(*now_ms);
        let change = |entry: &mut Entry| match entry {
            Entry::File(file) => {
                let file = Arc::make_mut(file);
                file.properties = changed.clone();
                file.client_modified_ms = client_modified_ms.or(file.client_modified_ms);
            }
            Entry::Folder(folder) => Arc::make_mut(folder).note(*client_modified_ms, changed.clone()),
        };
        self.files.change(&at.owner, |top| {
            if at.path.is_empty() {
                top.note(*client_modified_ms, changed.clone());
            } else {
                top.change(&at.path, change);
            }
        });
        Ok(Outcome::Done)
    }

    fn check_properties(
        &self,
        owner: &AccountName,
        former: &Properties,
        changed: &Properties,
    ) -> Result<(), Rejection> {
        let limit = self.limits.entry_property_bytes;
        if property_bytes(changed) > limit {
            return Err(Rejection::PropertiesTooLong { limit });
        }
        let old = self.footprint(owner);
        let property_bytes = old.property_bytes - property_bytes(former) + property_bytes(changed);
        self.check_growth(owner, old, Footprint { property_bytes, ..old })
    }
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
