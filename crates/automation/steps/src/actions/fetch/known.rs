//! The cluster's record of the files that it has fetched from one folder.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_clock::now_ms;
use flotilla_model::{FetchedFile, RemoteFate, RunChange, Sha256, State};
use flotilla_sites::{Listing, RemoteFile};
use ring::digest::{SHA256, digest};

/// The limit on rows that one command changes.
const NOTED_MAX: usize = 2000;

pub(super) fn hash(text: &str) -> Sha256 {
    let mut hash = Sha256([0; 32]);
    hash.0.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
    hash
}

/// An S3 `ETag` stays the same when identical contents are uploaded again.
pub(super) fn listed_version(file: &RemoteFile) -> Sha256 {
    hash(&format!("{} {}", file.version, file.modified_ms.unwrap_or(0)))
}

/// Without a modification time, only the contents distinguish today's file from yesterday's.
pub(super) fn version_of(file: &RemoteFile, contents: Sha256) -> Sha256 {
    if file.modified_ms.is_some() { listed_version(file) } else { contents }
}

pub(super) struct FetchedFiles {
    pub source: Sha256,
    /// Keyed by the hash of the path.
    rows: BTreeMap<Sha256, FetchedFile>,
}

impl FetchedFiles {
    pub(super) fn read(state: &State, source: Sha256) -> Self {
        Self { source, rows: state.runs.fetched_from(source).collect() }
    }

    pub(super) fn row(&self, path: &str) -> Option<FetchedFile> {
        self.rows.get(&hash(path)).copied()
    }

    /// The row of a file that is already stored, as far as its name, size and time show.
    pub(super) fn stored(&self, file: &RemoteFile) -> Option<FetchedFile> {
        self.row(&file.path).filter(|row| row.version == listed_version(file) && row.fate != RemoteFate::Deleted)
    }

    /// Whether this file was deleted after it was fetched. A server that caches its listings may still show it.
    pub(super) fn was_deleted(&self, path: &str) -> bool {
        self.rows.get(&hash(path)).is_some_and(|row| row.fate == RemoteFate::Deleted)
    }

    /// Whether a file with this name was stored and left at the site, but now has a different time or size.
    pub(super) fn is_renewed(&self, file: &RemoteFile) -> bool {
        let is_present = self.rows.get(&hash(&file.path)).is_some_and(|row| row.fate == RemoteFate::Present);
        is_present && file.modified_ms.is_some() && self.stored(file).is_none()
    }

    /// The row changes that result from a listing, split so that each batch fits into one command.
    pub(super) fn news(&self, listing: &Listing) -> Vec<RunChange> {
        let (there, now_ms) = (listing.files.iter().map(|file| hash(&file.path)).collect::<BTreeSet<_>>(), now_ms());
        // Files in a folder that cannot be listed still exist, and must not be fetched again later.
        let is_complete = !listing.left_out.iter().any(|entry| entry.is_folder);
        let new_fate = |name: &Sha256, row: &FetchedFile| match (there.contains(name), row.fate) {
            (true, RemoteFate::Missing) => Some(RemoteFate::Present),
            (false, RemoteFate::Present | RemoteFate::Missing) if !is_complete => None,
            (false, fate) if fate == RemoteFate::Present || row.is_long_gone(now_ms) => Some(RemoteFate::Missing),
            _ => None,
        };
        let mut changes = Vec::new();
        for fate in [RemoteFate::Present, RemoteFate::Missing] {
            let changed = self.rows.iter().filter(|(name, row)| new_fate(name, row) == Some(fate));
            let changed: Vec<_> = changed.map(|(name, row)| (*name, row.blob)).collect();
            let change = |files: &[_]| RunChange::SeenAtSite { source: self.source, files: files.to_vec(), fate };
            changes.extend(changed.chunks(NOTED_MAX).map(change));
        }
        changes
    }
}
