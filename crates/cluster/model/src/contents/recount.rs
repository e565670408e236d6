//! Deferred reference counting for blobs.
//!
//! One command copies or removes a folder, whatever it contains. Updating the reference counts would take a second for a few hundred
//! thousand files. So the folder is queued, and each later command counts some of its files. Until they are all counted, any release of a
//! blob queues behind them; otherwise the last reference could appear to be gone while a copy is still uncounted.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Contents;
use crate::files::{Entry, Folder, OwnedBlobWalk, Walk};
use crate::ids::BlobId;
use crate::outcome::Rejection;
use crate::state::State;
use crate::{encryption, legacy};

/// The maximum number of blobs in one row's list.
const LISTED_MAX: usize = 256;

/// A queued reference update. It holds its blobs either as a list or as a [`Bulk`].
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Recount {
    pub(crate) change: Change,
    listed: Vec<BlobId>,
    /// Snapshots store this field in a separate table, which release 0.8 lacks.
    #[serde(skip)]
    pub(crate) bulk: Option<Bulk>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Change {
    Added,
    Removed,
}

/// A large number of blobs, cheap to clone. Both forms yield the same sequence, because a snapshot turns a tree into a list.
#[derive(Clone)]
pub(crate) struct Bulk {
    left: u64,
    /// The number of folders in the tree. Freeing them is work too.
    pub(crate) folders: u64,
    source: Source,
}

#[derive(Clone)]
enum Source {
    Tree(OwnedBlobWalk),
    List(Arc<[BlobId]>),
}

impl Bulk {
    pub(crate) fn listed(blobs: Vec<BlobId>, folders: u64) -> Self {
        Self { left: blobs.len() as u64, folders, source: Source::List(blobs.into()) }
    }

    fn of(folder: &Folder) -> Self {
        let usage = folder.usage();
        Self { left: usage.files, folders: usage.folders, source: Source::Tree(OwnedBlobWalk::of(folder)) }
    }
}

impl Iterator for Bulk {
    type Item = BlobId;

    fn next(&mut self) -> Option<BlobId> {
        self.left = self.left.checked_sub(1)?;
        match &mut self.source {
            Source::Tree(tree) => tree.next(),
            Source::List(blobs) => Some(blobs[blobs.len() - 1 - self.left as usize]),
        }
    }
}

/// A row without a bulk has the same hash as in release 0.8.
impl Hash for Recount {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.change, &self.listed).hash(state);
        if let Some(bulk) = &self.bulk {
            (bulk.left, bulk.folders).hash(state);
        }
    }
}

impl Recount {
    pub(crate) fn len(&self) -> u64 {
        self.listed.len() as u64 + self.bulk.as_ref().map_or(0, |bulk| bulk.left)
    }

    pub(crate) fn blobs(&self) -> impl Iterator<Item = BlobId> {
        self.listed.iter().copied().chain(self.bulk.clone().into_iter().flatten())
    }

    fn take(&mut self, most: usize) -> Vec<BlobId> {
        match &mut self.bulk {
            Some(bulk) => bulk.take(most).collect(),
            None => self.listed.drain(..most.min(self.listed.len())).collect(),
        }
    }
}

impl Contents {
    fn queue_bulk(&mut self, change: Change, bulk: Bulk) {
        self.uncounted += bulk.left;
        let last = self.recounts.last().map_or(0, |(number, _)| *number);
        self.recounts.insert(last + 1, Recount { change, listed: Vec::new(), bulk: Some(bulk) });
    }

    fn list_for_later(&mut self, change: Change, blobs: impl IntoIterator<Item = BlobId>) {
        let mut count = 0;
        let mut blobs = blobs.into_iter().inspect(|_| count += 1).peekable();
        let (mut last, row) = self.recounts.last().map_or((0, None), |(number, row)| (*number, Some(row)));
        if let Some(row) = row.filter(|row| row.change == change && row.bulk.is_none()) {
            let further: Vec<_> = blobs.by_ref().take(LISTED_MAX.saturating_sub(row.listed.len())).collect();
            self.recounts.update(&last, |row| row.listed.extend(further));
        }
        while blobs.peek().is_some() {
            last += 1;
            let listed = blobs.by_ref().take(LISTED_MAX).collect();
            self.recounts.insert(last, Recount { change, listed, bulk: None });
        }
        self.uncounted += count;
    }
}

/// Drops a reference that a file, event or upload had to the blob.
pub(crate) fn release_content(state: &mut State, blob: BlobId) {
    if state.contents.recounts.is_empty() {
        encryption::release_now(state, blob);
    } else {
        state.contents.list_for_later(Change::Removed, [blob]);
    }
}

/// Like [`release_content`], for any number of blobs.
pub(crate) fn release_contents(state: &mut State, blobs: Vec<BlobId>) {
    if blobs.len() > state.limits.counted_at_once && legacy::has_limits(state) {
        state.contents.queue_bulk(Change::Removed, Bulk::listed(blobs, 0));
    } else {
        blobs.into_iter().for_each(|blob| release_content(state, blob));
    }
}

/// Counts the references of a folder that was copied or removed, now or later.
pub(crate) fn count_folder(state: &mut State, change: Change, folder: &Folder) {
    let blobs = || Walk::of(folder).filter_map(Entry::file).take(folder.usage().files as usize).map(|file| file.blob);
    if !legacy::has_limits(state) {
        state.contents.list_for_later(change, blobs());
    } else if is_large(state, folder) {
        state.contents.queue_bulk(change, Bulk::of(folder));
    } else if change == Change::Added {
        blobs().for_each(|blob| state.contents.refer_to(blob));
    } else {
        blobs().for_each(|blob| release_content(state, blob));
    }
}

/// Applies backpressure: a partner can copy and delete a large folder much faster than its references are counted.
pub(crate) fn check_backlog(state: &State, copied: &Folder) -> Result<(), Rejection> {
    let must_wait = state.contents.uncounted > state.limits.uncounted_references
        && is_large(state, copied)
        && legacy::has_limits(state);
    if must_wait { Err(Rejection::BacklogFull) } else { Ok(()) }
}

fn is_large(state: &State, folder: &Folder) -> bool {
    folder.usage().files > state.limits.counted_at_once as u64
}

/// Counts up to `most` of the oldest references.
pub(crate) fn recount(state: &mut State, mut most: usize) {
    while let Some((_, row)) = state.contents.recounts.first().filter(|_| most > 0) {
        let folders = row.bulk.as_ref().map_or(0, |bulk| bulk.folders as usize);
        most = (most - recount_first_row(state, most)).saturating_sub(folders);
    }
}

/// Counts whole rows, as release 0.8 does.
pub(crate) fn recount_rows(state: &mut State, rows: usize) {
    for _ in 0..rows.min(state.contents.recounts.len()) {
        recount_first_row(state, usize::MAX);
    }
}

/// Returns the number of references counted.
fn recount_first_row(state: &mut State, most: usize) -> usize {
    let Some(number) = state.contents.recounts.first().map(|(number, _)| *number) else { return 0 };
    let taken = state.contents.recounts.update(&number, |row| (row.change, row.take(most), row.len()));
    let Some((change, blobs, left)) = taken else { return 0 };
    if left == 0 {
        state.contents.recounts.remove(&number);
    }
    state.contents.uncounted -= blobs.len() as u64;
    for blob in &blobs {
        match change {
            Change::Added => state.contents.refer_to(*blob),
            Change::Removed => encryption::release_now(state, *blob),
        }
    }
    blobs.len()
}
