//! The folders of large blobs: which one a new blob gets, and the syncs that make its name and its removal durable.
//!
//! ext4 refuses further names in a folder at about 3.7 million blobs, so they are spread over 4,096 subfolders. These share one short
//! name in the old folder, which nearly always fits even if that is full. Each writer syncs its own folder, and the file system's journal
//! combines the syncs that wait at the same time.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;

use flotilla_clock::now_ms;
use flotilla_model::BlobId;
use parking_lot::Mutex;

use super::index::{BlobLocation, Index, IndexEntry};
use super::layout::{LargePlace, Layout, SUBFOLDERS_NAME, parse_large_name, parse_subfolder_name, subfolder_of};
use super::shared::Shared;
use crate::{BlobDigest, Counters, DiskLimit, DiskOperation, StoreError};

pub(crate) struct LargeFolders {
    /// The subfolders whose own names are synced.
    durable: Mutex<BTreeSet<u16>>,
    /// The subfolders from which blobs may have been removed since their last sync.
    shrunk: Mutex<BTreeSet<u16>>,
}

fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// The names in a folder. A missing folder counts as empty.
fn names_in(folder: &Path) -> io::Result<impl Iterator<Item = io::Result<String>>> {
    let items = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        items => Some(items?),
    };
    Ok(items.into_iter().flatten().map(|item| Ok(item?.file_name().to_string_lossy().into_owned())))
}

fn subfolders(layout: &Layout) -> io::Result<BTreeSet<u16>> {
    let mut numbers = BTreeSet::new();
    for name in names_in(&layout.subfolders())? {
        numbers.extend(parse_subfolder_name(&name?));
    }
    Ok(numbers)
}

/// Adds the blobs of one folder to the index: of a subfolder, or else of the old folder.
fn load_folder(layout: &Layout, index: &Index, subfolder: Option<u16>) -> io::Result<()> {
    let (folder, place) = match subfolder {
        Some(number) => (layout.subfolder(number), LargePlace::Subfolder),
        None => (layout.large(), LargePlace::OneFolder),
    };
    // File names do not include the creation time. Using the current time is safe: it restarts the sweep's grace period.
    let created_ms = now_ms();
    let mut ignored = 0_u64;
    let mut first_ignored = None;
    for name in names_in(&folder)? {
        let name = name?;
        let belongs_here =
            |(blob, _): &(BlobId, BlobDigest)| subfolder.is_none_or(|number| number == subfolder_of(*blob));
        let Some((blob, digest)) = parse_large_name(&name).filter(belongs_here) else {
            if name != SUBFOLDERS_NAME {
                ignored += 1;
                first_ignored.get_or_insert(name);
            }
            continue;
        };
        let location = BlobLocation::Large { hash: Box::new(digest.hash), place };
        let replaced = index.put(blob, IndexEntry { length: digest.length, created_ms, location }).is_some();
        // A crash has interrupted the replacement of a copy in the old folder. No deletion or erasure would find that copy.
        if replaced && subfolder.is_some() && layout.large().join(&name).try_exists()? {
            sync_folder(&folder)?;
            fs::remove_file(layout.large().join(&name))?;
        }
    }
    if let Some(first) = first_ignored {
        tracing::warn!(folder = %folder.display(), ignored, first, "ignored files that are not blobs of this folder");
    }
    Ok(())
}

impl LargeFolders {
    /// Adds all large blobs to the index.
    pub(crate) fn load(layout: &Layout, index: &Index) -> io::Result<Self> {
        let numbers = subfolders(layout)?;
        // An earlier process may have died between creating a subfolder and syncing its name.
        if !numbers.is_empty() {
            sync_folder(&layout.subfolders())?;
            sync_folder(&layout.large())?;
        }
        for subfolder in [None].into_iter().chain(numbers.iter().copied().map(Some)) {
            load_folder(layout, index, subfolder)?;
        }
        Ok(Self { durable: Mutex::new(numbers.clone()), shrunk: Mutex::new(numbers) })
    }

    pub(crate) fn note_removal(&self, blob: BlobId, place: LargePlace) {
        if place == LargePlace::Subfolder {
            self.shrunk.lock().insert(subfolder_of(blob));
        }
    }

    /// Makes all removals so far durable.
    pub(crate) fn sync_removals(&self, layout: &Layout) -> io::Result<()> {
        let mut shrunk = std::mem::take(&mut *self.shrunk.lock());
        while let Some(number) = shrunk.first().copied() {
            match sync_folder(&layout.subfolder(number)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    self.shrunk.lock().append(&mut shrunk);
                    return Err(error);
                }
                _ => shrunk.remove(&number),
            };
        }
        sync_folder(&layout.large())
    }
}

impl Shared {
    /// Chooses the folder of a new blob, and creates it if necessary.
    fn prepare_place(&self, blob: BlobId) -> Result<LargePlace, StoreError> {
        let folders = &self.large_folders;
        let number = subfolder_of(blob);
        let folder = self.layout.subfolder(number);
        if !folder.is_dir() {
            folders.durable.lock().remove(&number);
            match fs::create_dir_all(folder).map_err(self.space.naming_failure("create a folder")) {
                // A full folder refuses only some names, so it may still take the blob's.
                Err(error @ StoreError::Exhausted { limit: DiskLimit::Folder, .. }) => {
                    tracing::warn!(%blob, %error, "a large blob gets no subfolder; see /manual/runbooks/store-unusable.html");
                    return Ok(LargePlace::OneFolder);
                }
                created => created?,
            }
        }
        Ok(LargePlace::Subfolder)
    }

    /// Gives the synced file of a blob its final name.
    pub(crate) fn name_large(&self, part: &Path, blob: BlobId, digest: &BlobDigest) -> Result<LargePlace, StoreError> {
        let place = self.prepare_place(blob)?;
        let allowed = self.config.gate.before(DiskOperation::Rename, 0);
        let named = allowed.and_then(|()| fs::rename(part, self.layout.large_blob(blob, digest, place)));
        named.map(|()| place).map_err(self.space.naming_failure("name a blob"))
    }

    /// Makes the name of a blob durable, and the names of new folders above it. The writer that created them may not have synced them yet.
    pub(crate) fn sync_large_name(&self, blob: BlobId, place: LargePlace) -> Result<(), StoreError> {
        let layout = &self.layout;
        let number = subfolder_of(blob);
        let is_new = place == LargePlace::Subfolder && !self.large_folders.durable.lock().contains(&number);
        let above = is_new.then(|| [layout.subfolders(), layout.large()]);
        for folder in [layout.large_folder(blob, place)].into_iter().chain(above.into_iter().flatten()) {
            Counters::add(&self.counters.directory_syncs, 1);
            let allowed = self.config.gate.before(DiskOperation::Sync, 0);
            allowed.and_then(|()| sync_folder(&folder)).map_err(StoreError::io("sync the blob directory"))?;
        }
        if is_new {
            self.large_folders.durable.lock().insert(number);
        }
        Ok(())
    }
}
