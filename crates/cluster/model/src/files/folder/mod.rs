//! A folder and everything below it. Copies share its nodes until one of them changes, so copying is cheap regardless of size.
//!
//! A folder stores the totals for everything below it: bytes, files and digest. A whole tree can therefore be moved, copied or removed with
//! one change to its parent.
//!
//! Nothing here recurses on the depth of a tree, because releases up to 0.8 let partners nest 200,000 folders.

mod extent;
mod walk;

use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};

use super::file::{FileRecord, Usage};
use crate::ordered_map::{Iter, OrderedMap};
use crate::properties::{Properties, property_bytes};
use crate::table::row_digest;

pub(crate) use extent::Extent;
pub(crate) use walk::{OwnedBlobWalk, Walk};

/// Trees up to this depth are dropped by plain recursion.
const RECURSION_MAX: u32 = 16;

/// A placeholder for a folder that is being modified.
static VACANT: LazyLock<Arc<Folder>> = LazyLock::new(Arc::default);

/// The folder's own metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FolderRecord {
    /// When the folder was created, or an entry was last added, removed or renamed; 0 if unknown.
    pub modified_ms: u64,
    pub properties: Properties,
}

/// A named file or folder. A file's row lies in the leaf of its folder, which saves an allocation for each file.
#[derive(Clone)]
pub enum Entry {
    File(FileRecord),
    Folder(Arc<Folder>),
}

// Part of the memory of a file, which `docs/design/state.md` accounts for.
const _: () = assert!(size_of::<(Box<str>, Entry)>() <= 128);

#[derive(Clone, Default)]
pub struct Folder {
    pub(crate) record: FolderRecord,
    entries: OrderedMap<Box<str>, Entry>,
    sums: FolderTotals,
    /// No path below is longer or deeper than this. The bound does not shrink when entries are removed, so it differs between nodes and is
    /// only an optimization.
    bound: Extent,
}

/// The totals of a folder's entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FolderTotals {
    pub(crate) usage: Usage,
    pub(crate) property_bytes: u64,
    digest: u64,
}

/// Whether folders exist in their own right, and which timestamp they get. If the cluster's formats have no folders, a folder has no
/// metadata and exists only while it contains files. This is all that nodes on the previous release can store, and all nodes must agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FolderMode {
    ByFiles,
    Since(u64),
}

impl Entry {
    pub fn file(&self) -> Option<&FileRecord> {
        match self {
            Self::File(file) => Some(file),
            Self::Folder(_) => None,
        }
    }

    pub fn folder(&self) -> Option<&Folder> {
        match self {
            Self::File(_) => None,
            Self::Folder(folder) => Some(folder),
        }
    }

    /// The usage, including the entry itself.
    pub fn usage(&self) -> Usage {
        match self {
            Self::File(file) => Usage { bytes: file.length, files: 1, folders: 0 },
            Self::Folder(folder) => folder.usage().plus(Usage { folders: 1, ..Usage::default() }),
        }
    }

    /// The size of the entry's properties and those of everything below it.
    pub(crate) fn property_bytes(&self) -> u64 {
        match self {
            Self::File(file) => property_bytes(&file.properties),
            Self::Folder(folder) => folder.property_bytes(),
        }
    }

    /// The entry's contribution to its folder's totals.
    fn sums(&self, name: &str) -> FolderTotals {
        let digest = match self {
            Self::File(file) => row_digest(&name, file),
            Self::Folder(folder) => folder.digest_as(name),
        };
        FolderTotals { usage: self.usage(), property_bytes: self.property_bytes(), digest }
    }
}

impl Folder {
    pub(crate) fn new(keeping: FolderMode) -> Self {
        let modified_ms = match keeping {
            FolderMode::ByFiles => 0,
            FolderMode::Since(now_ms) => now_ms,
        };
        Self::of(FolderRecord { modified_ms, properties: None })
    }

    /// An empty folder.
    pub(crate) fn of(record: FolderRecord) -> Self {
        Self { record, entries: OrderedMap::default(), sums: FolderTotals::default(), bound: Extent::default() }
    }

    /// A shallow copy of the folder, without its entries.
    pub(crate) fn without_entries(&self) -> Self {
        Self::of(self.record.clone())
    }

    pub(crate) fn note(&mut self, client_modified_ms: Option<u64>, properties: Properties) {
        self.record.modified_ms = client_modified_ms.unwrap_or(self.record.modified_ms);
        self.record.properties = properties;
    }

    pub fn record(&self) -> &FolderRecord {
        &self.record
    }

    /// The usage of everything below the folder.
    pub fn usage(&self) -> Usage {
        self.sums.usage
    }

    /// The size of the folder's properties and those of everything below it.
    pub(crate) fn property_bytes(&self) -> u64 {
        self.sums.property_bytes + property_bytes(&self.record.properties)
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The digest that the folder has under this name.
    pub(crate) fn digest_as(&self, name: &str) -> u64 {
        row_digest(&name, &(self.sums.digest, &self.record))
    }

    /// The entry at the end of a path.
    pub fn entry(&self, path: &str) -> Option<&Entry> {
        let mut names = path.split('/');
        let first = self.entries.get(names.next()?)?;
        names.try_fold(first, |entry, name| entry.folder()?.entries.get(name))
    }

    /// The entries after `after`, sorted by name.
    pub fn entries(&self, after: Option<&str>) -> impl Iterator<Item = (&str, &Entry)> {
        self.iter_from(after.map_or(Bound::Unbounded, |name| Bound::Excluded(name.into())))
            .map(|(name, entry)| (&**name, entry))
    }

    fn iter_from(&self, from: Bound<Box<str>>) -> Iter<'_, Box<str>, Entry> {
        self.entries.range((from, Bound::Unbounded))
    }

    /// Inserts or removes the entry at a path, and returns the previous one. Creates missing parent folders.
    pub(crate) fn replace(&mut self, path: &str, entry: Option<Entry>, keeping: FolderMode) -> Option<Entry> {
        let makes = entry.is_some();
        let replace = |folder: &mut Self, name: &str| {
            folder.touch(keeping);
            folder.set(name, entry)
        };
        self.reach(path, makes, keeping, replace).flatten()
    }

    /// Modifies an entry in place. Returns `None` if it does not exist.
    pub(crate) fn change<R>(&mut self, path: &str, change: impl FnOnce(&mut Entry) -> R) -> Option<R> {
        let change = |folder: &mut Self, name: &str| {
            let mut entry = folder.entries.get(name)?.clone();
            let answer = change(&mut entry);
            folder.set(name, Some(entry));
            Some(answer)
        };
        self.reach(path, false, FolderMode::Since(0), change).flatten()
    }

    /// Runs `act` on the folder that contains the path's last component. The folders along the way are detached from their parents and put
    /// back afterwards, which keeps the totals correct.
    fn reach<R>(
        &mut self,
        path: &str,
        makes: bool,
        keeping: FolderMode,
        act: impl FnOnce(&mut Self, &str) -> R,
    ) -> Option<R> {
        let Some((folders, last)) = path.rsplit_once('/') else { return Some(act(self, path)) };
        let mut taken: Vec<(&str, Arc<Self>)> = Vec::new();
        let is_reached = folders.split('/').all(|name| {
            let parent = taken.last_mut().map_or(&mut *self, |(_, folder)| Arc::make_mut(folder));
            if makes && parent.entries.get(name).is_none() {
                parent.touch(keeping);
                parent.set(name, Some(Entry::Folder(Arc::new(Self::new(keeping)))));
            }
            parent.take_out(name).map(|folder| taken.push((name, folder))).is_some()
        });
        let answer = taken.last_mut().filter(|_| is_reached).map(|(_, folder)| act(Arc::make_mut(folder), last));
        while let Some((name, folder)) = taken.pop() {
            let parent = taken.last_mut().map_or(&mut *self, |(_, folder)| Arc::make_mut(folder));
            if keeping == FolderMode::ByFiles && folder.is_empty() {
                parent.entries.remove(name);
            } else {
                parent.put_back(name, Entry::Folder(folder));
            }
        }
        answer
    }

    fn take_out(&mut self, name: &str) -> Option<Arc<Self>> {
        let entry = self.entries.get_mut(name)?;
        let sums = entry.sums(name);
        let Entry::Folder(folder) = entry else { return None };
        self.sums = self.sums.minus(sums);
        Some(std::mem::replace(folder, Arc::clone(&VACANT)))
    }

    fn put_back(&mut self, name: &str, entry: Entry) {
        self.count_in(name, &entry);
        if let Some(place) = self.entries.get_mut(name) {
            *place = entry;
        }
    }

    fn touch(&mut self, keeping: FolderMode) {
        if let FolderMode::Since(now_ms) = keeping {
            self.record.modified_ms = now_ms;
        }
    }

    /// Adds an entry to the totals without keeping it.
    pub(crate) fn count_in(&mut self, name: &str, entry: &Entry) {
        self.sums = self.sums.plus(entry.sums(name));
        self.bound = self.bound.max(entry.bound(name));
    }

    /// Inserts or removes a direct child, and returns the previous one. No timestamps change.
    pub(crate) fn set(&mut self, name: &str, entry: Option<Entry>) -> Option<Entry> {
        let former = match entry {
            Some(entry) => {
                self.count_in(name, &entry);
                self.entries.insert(name.into(), entry)
            }
            None => self.entries.remove(name),
        };
        if let Some(former) = &former {
            self.sums = self.sums.minus(former.sums(name));
        }
        former
    }

    /// Keeps the entries, but shares the leaves that are equal with an earlier form of this folder.
    pub(crate) fn share_with(&mut self, earlier: &Self) {
        let mut shared = earlier.entries.clone();
        for name in earlier.entries.keys().filter(|name| !self.entries.contains(name)) {
            shared.remove(name);
        }
        for (name, entry) in self.entries.iter() {
            if entry.file().is_none() || shared.get(name).and_then(Entry::file) != entry.file() {
                shared.insert(name.clone(), entry.clone());
            }
        }
        self.entries = shared;
    }

    /// Whether the running totals of this folder and all its subfolders match their entries.
    pub(crate) fn is_summed_up(&self) -> bool {
        let mut folders = std::iter::once(self).chain(Walk::of(self).filter_map(Entry::folder));
        folders.all(|folder| {
            let mut recounted = folder.without_entries();
            folder.entries.iter().for_each(|(name, entry)| recounted.count_in(name, entry));
            recounted.sums == folder.sums && recounted.bound.fits(folder.bound)
        })
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.bound.names <= RECURSION_MAX {
            return;
        }
        let mut pending = vec![std::mem::take(&mut self.entries)];
        while let Some(entries) = pending.pop() {
            entries.drain_unshared(&mut |entry| {
                if let Entry::Folder(folder) = entry
                    && let Some(mut folder) = Arc::into_inner(folder)
                {
                    folder.bound = Extent::default();
                    pending.push(std::mem::take(&mut folder.entries));
                }
            });
        }
    }
}

impl FolderTotals {
    fn plus(self, other: Self) -> Self {
        Self {
            usage: self.usage.plus(other.usage),
            property_bytes: self.property_bytes + other.property_bytes,
            digest: self.digest.wrapping_add(other.digest),
        }
    }

    fn minus(self, other: Self) -> Self {
        Self {
            usage: self.usage.minus(other.usage),
            property_bytes: self.property_bytes - other.property_bytes,
            digest: self.digest.wrapping_sub(other.digest),
        }
    }
}

/// Lengths come from snapshots, which may be damaged, so the sum wraps instead of panicking.
impl Usage {
    pub(crate) fn plus(self, other: Self) -> Self {
        let bytes = self.bytes.wrapping_add(other.bytes);
        Self { bytes, files: self.files + other.files, folders: self.folders + other.folders }
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        let bytes = self.bytes.wrapping_sub(other.bytes);
        Self { bytes, files: self.files - other.files, folders: self.folders - other.folders }
    }
}
