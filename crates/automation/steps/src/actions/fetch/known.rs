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

/// The keys of a folder's rows, one for each value of `recursive`. A step uses both, so that changing the setting repeats no file.
#[derive(Clone, Copy)]
pub(super) struct FolderSources {
    pub own: Sha256,
    pub other: Sha256,
    pub is_recursive: bool,
}

impl FolderSources {
    /// The step's own source comes last, and so wins a tie.
    pub(super) fn both(&self) -> [Sha256; 2] {
        [self.other, self.own]
    }

    /// The latest row for the hash of a path, with its source.
    pub(super) fn find(&self, state: &State, name: Sha256) -> Option<(Sha256, FetchedFile)> {
        let row_in = |source: Sha256| state.runs.fetched().get(&(source, name)).map(|row| (source, *row));
        self.both().into_iter().filter_map(row_in).max_by_key(|(_, row)| row.since_ms)
    }
}

pub(super) struct FetchedFiles {
    pub sources: FolderSources,
    /// Each row with its source, keyed by the hash of the path.
    rows: BTreeMap<Sha256, (Sha256, FetchedFile)>,
}

impl FetchedFiles {
    pub(super) fn read(state: &State, sources: FolderSources) -> Self {
        let mut rows: BTreeMap<_, _> =
            state.runs.fetched_from(sources.own).map(|(name, row)| (name, (sources.own, row))).collect();
        for (name, _) in state.runs.fetched_from(sources.other) {
            rows.extend(sources.find(state, name).map(|latest| (name, latest)));
        }
        Self { sources, rows }
    }

    pub(super) fn row(&self, path: &str) -> Option<FetchedFile> {
        self.rows.get(&hash(path)).map(|(_, row)| *row)
    }

    /// The row of a file that is already stored, as far as its name, size and time show.
    pub(super) fn stored(&self, file: &RemoteFile) -> Option<FetchedFile> {
        self.row(&file.path).filter(|row| row.version == listed_version(file) && row.fate != RemoteFate::Deleted)
    }

    /// Whether this file was deleted after it was fetched. A server that caches its listings may still show it.
    pub(super) fn was_deleted(&self, path: &str) -> bool {
        self.row(path).is_some_and(|row| row.fate == RemoteFate::Deleted)
    }

    /// Whether a file with this name was stored and left at the site, but now has a different time or size.
    pub(super) fn is_renewed(&self, file: &RemoteFile) -> bool {
        let is_present = self.row(&file.path).is_some_and(|row| row.fate == RemoteFate::Present);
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
        for source in self.sources.both() {
            for fate in [RemoteFate::Present, RemoteFate::Missing] {
                // The rows of a recursive step may belong to subfolders, which this listing lacks.
                if fate == RemoteFate::Missing && source == self.sources.other && !self.sources.is_recursive {
                    continue;
                }
                let changed =
                    self.rows.iter().filter(|(name, (key, row))| *key == source && new_fate(name, row) == Some(fate));
                let changed: Vec<_> = changed.map(|(name, (_, row))| (*name, row.blob)).collect();
                let change = |files: &[_]| RunChange::SeenAtSite { source, files: files.to_vec(), fate };
                changes.extend(changed.chunks(NOTED_MAX).map(change));
            }
        }
        changes
    }
}
