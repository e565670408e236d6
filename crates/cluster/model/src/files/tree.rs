//! The files of all accounts, as one folder tree per account.
//!
//! Releases up to 0.2 used a flat table of paths. As long as the cluster may contain such nodes, the state's digest and snapshots are those
//! of the flat table.

use std::sync::Arc;

use serde::Deserialize;

use super::Files;
use super::file::{FileRecord, Usage};
use super::folder::{Entry, Extent, Folder, FolderMode, FolderRecord, Walk};
use super::implied_folders::{implied_entries, implied_entry};
use super::shared_folder::shared_entries;
use crate::ids::{BlobId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::ordered_map::OrderedMap;
use crate::parameters::temporary_names;
use crate::state::State;
use crate::table::row_digest;

#[derive(Clone, Default)]
pub struct FileTree {
    /// The top folders of all non-empty accounts.
    tops: OrderedMap<AccountName, Arc<Folder>>,
    digest: u64,
    /// The digest that the flat table would have, maintained for as long as it is needed.
    flat_digest: u64,
    files: u64,
}

/// A row of the flat table.
#[derive(Hash, Deserialize)]
pub(crate) struct FlatRecord {
    blob: BlobId,
    length: u64,
    sha256: Sha256,
    arrived_ms: u64,
    transfer: TransferId,
}

impl From<&FileRecord> for FlatRecord {
    fn from(file: &FileRecord) -> Self {
        let FileRecord { blob, length, sha256, arrived_ms, transfer, .. } = *file;
        Self { blob, length, sha256, arrived_ms, transfer }
    }
}

impl From<FlatRecord> for FileRecord {
    fn from(row: FlatRecord) -> Self {
        let FlatRecord { blob, length, sha256, arrived_ms, transfer } = row;
        Self {
            blob,
            length,
            sha256,
            arrived_ms,
            transfer,
            client_modified_ms: None,
            fetched_ms: None,
            properties: None,
        }
    }
}

fn flat_digest(account: &AccountName, path: &str, file: &FileRecord) -> u64 {
    row_digest(&(account, path), &FlatRecord::from(file))
}

impl FileTree {
    /// The number of files.
    pub fn len(&self) -> usize {
        self.files as usize
    }

    pub fn is_empty(&self) -> bool {
        self.files == 0
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    pub(crate) fn flat_digest(&self) -> u64 {
        self.flat_digest
    }

    /// The top folder of an account that has files.
    pub(crate) fn top(&self, account: &AccountName) -> Option<&Folder> {
        self.tops.get(account).map(|top| &**top)
    }

    pub(crate) fn tops(&self) -> impl Iterator<Item = (&AccountName, &Folder)> {
        self.tops.iter().map(|(account, top)| (account, &**top))
    }

    /// All files, by account and folder.
    pub fn iter(&self) -> impl Iterator<Item = (&AccountName, FilePath, &FileRecord)> {
        self.tops().flat_map(|(account, top)| {
            Walk::of(top).files().map(move |(path, file)| (account, FilePath::unchecked(path), file))
        })
    }

    /// Inserts or removes an entry, and returns the previous one.
    pub(crate) fn replace(
        &mut self,
        account: &AccountName,
        path: &str,
        entry: Option<Entry>,
        keeping: FolderMode,
    ) -> Option<Entry> {
        let new = entry.as_ref().and_then(Entry::file).map_or(0, |file| flat_digest(account, path, file));
        let former = self.change(account, |top| top.replace(path, entry, keeping));
        if keeping == FolderMode::ByFiles {
            let old = former.as_ref().and_then(Entry::file).map_or(0, |file| flat_digest(account, path, file));
            self.flat_digest = self.flat_digest.wrapping_add(new).wrapping_sub(old);
        }
        former
    }

    /// Modifies an account's tree.
    pub(crate) fn change<R>(&mut self, account: &AccountName, change: impl FnOnce(&mut Folder) -> R) -> R {
        let top = self.tops.get_or_default(account);
        // A new folder has no digest yet.
        let (usage, digest) = (top.usage(), if is_nothing(top) { 0 } else { top.digest_as(account.as_str()) });
        let answer = change(Arc::make_mut(top));
        self.files = self.files + top.usage().files - usage.files;
        self.digest = self.digest.wrapping_sub(digest);
        if is_nothing(top) {
            self.tops.remove(account);
        } else {
            self.digest = self.digest.wrapping_add(top.digest_as(account.as_str()));
        }
        answer
    }

    /// Adds an account's tree to the digest without keeping it.
    pub(crate) fn count_in(&mut self, account: &AccountName, top: &Folder) {
        self.digest = self.digest.wrapping_add(top.digest_as(account.as_str()));
    }

    /// Replaces an account's whole tree.
    pub(crate) fn put_top(&mut self, account: &AccountName, folder: Folder) {
        self.change(account, |top| *top = folder);
    }

    /// Whether no path has more than `names` components.
    pub(crate) fn is_within_depth(&self, names: u32) -> bool {
        self.tops().all(|(_, top)| top.fits(Extent { bytes: u32::MAX, names }))
    }

    pub(crate) fn is_summed_up(&self) -> bool {
        let digest = self.tops().fold(0_u64, |sum, (account, top)| sum.wrapping_add(top.digest_as(account.as_str())));
        let files: u64 = self.tops().map(|(_, top)| top.usage().files).sum();
        (digest, files) == (self.digest, self.files) && self.tops().all(|(_, top)| top.is_summed_up())
    }

    /// Sets the flat digest of trees that were put in as a whole.
    pub(crate) fn restore_flat_digest(&mut self) {
        self.flat_digest = self.recomputed_flat_digest();
    }

    /// Computes the flat digest from scratch.
    pub(crate) fn recomputed_flat_digest(&self) -> u64 {
        self.iter().fold(0, |sum, (account, path, file)| sum.wrapping_add(flat_digest(account, path.as_str(), file)))
    }
}

fn is_nothing(top: &Folder) -> bool {
    top.is_empty() && *top.record() == FolderRecord::default()
}

impl State {
    /// The file at this path.
    pub fn file(&self, account: &AccountName, path: &FilePath) -> Option<&FileRecord> {
        self.stored_entry(account, path.as_str())?.file()
    }

    /// The file or folder at this path. The top folder is not an entry.
    pub fn entry(&self, account: &AccountName, path: &str) -> Option<&Entry> {
        let at = self.place(account, path);
        self.files.entry_at(&at).or_else(|| implied_entry(self, account, path, &at))
    }

    /// Like [`State::entry`], without the folders that exist only because the account's settings name them.
    pub fn stored_entry(&self, account: &AccountName, path: &str) -> Option<&Entry> {
        self.files.entry_at(&self.place(account, path))
    }

    /// The folder at this path, which has no trailing slash and is empty for the top folder.
    pub fn folder(&self, account: &AccountName, path: &str) -> Option<&Folder> {
        if path.is_empty() { self.files.top(account) } else { self.entry(account, path)?.folder() }
    }

    /// Whether the folder exists. The top folder always does.
    pub fn folder_exists(&self, account: &AccountName, path: &str) -> bool {
        path.is_empty() || self.folder(account, path).is_some()
    }

    /// A folder's entries after `after`, sorted by name. Held files are omitted.
    pub fn list_folder<'a>(
        &'a self,
        account: &'a AccountName,
        path: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = (&'a str, &'a Entry)> {
        let mut others = if path.is_empty() { shared_entries(self, account) } else { Vec::new() };
        others.extend(implied_entries(self, account, path));
        others.retain(|(name, _)| after.is_none_or(|after| *name > after));
        others.sort_by_key(|(name, _)| *name);
        others.dedup_by_key(|(name, _)| *name);
        let mut others = others.into_iter().peekable();
        let own = self.folder(account, path).into_iter().flat_map(move |folder| folder.entries(after));
        // A file with a temporary name is only scanned once it has been renamed, and its sender must be able to find it.
        let is_hidden =
            |name: &str, file: &FileRecord| self.contents.is_held(file.blob) && !temporary_names(self).contain(name);
        let mut own =
            own.filter(move |(name, entry)| !entry.file().is_some_and(|file| is_hidden(name, file))).peekable();
        std::iter::from_fn(move || {
            let mut is_next = |name: &str| own.peek().is_none_or(|(own, _)| name < *own);
            if others.peek().is_some_and(|(name, _)| is_next(name)) { others.next() } else { own.next() }
        })
    }
}

impl Files {
    /// The files after `after`, ordered by account and folder, for one account or all.
    pub fn files_after<'a>(
        &'a self,
        account: Option<&'a AccountName>,
        after: Option<(AccountName, FilePath)>,
    ) -> impl Iterator<Item = (&'a AccountName, FilePath, &'a FileRecord)> {
        let (owner, path) = after.map_or((None, None), |(owner, path)| (Some(owner), Some(path)));
        let tops = self.tree.tops().filter(move |(own, _)| account.is_none_or(|account| account == *own));
        let tops = tops.map(move |(own, top)| match owner.as_ref().map(|owner| own.cmp(owner)) {
            Some(std::cmp::Ordering::Less) => (own, None),
            Some(std::cmp::Ordering::Equal) => (own, Some(Walk::after(top, path.as_ref().map(FilePath::as_str)))),
            _ => (own, Some(Walk::of(top))),
        });
        tops.flat_map(|(own, files)| {
            files.into_iter().flat_map(Walk::files).map(move |(path, file)| (own, FilePath::unchecked(path), file))
        })
    }

    /// An account's storage usage.
    pub fn usage(&self, account: &AccountName) -> Usage {
        self.tree.top(account).map(Folder::usage).unwrap_or_default()
    }
}
