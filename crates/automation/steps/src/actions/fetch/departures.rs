//! Fetched files that have left their paths. A download with the same contents may be such a file under another path.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{FetchedFile, RemoteFate, Sha256};

/// Enough for a search by name. More files with equal contents are signals, such as reports without entries.
const ROWS_PER_CONTENTS_MAX: usize = 100;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    Vanished,
    /// The path has another version, so the file may simply have been overwritten.
    Replaced,
}

#[derive(Default)]
pub(super) struct Departures {
    /// By the hash of the path.
    paths: BTreeMap<Sha256, Departure>,
    /// Each checksum with its version.
    versions: BTreeSet<(Sha256, Sha256)>,
    by_contents: BTreeMap<Sha256, Vec<FetchedFile>>,
}

impl Departures {
    pub(super) fn add(&mut self, path: Sha256, row: FetchedFile, departure: Departure) {
        let Some(checksum) = row.checksum else { return };
        self.paths.insert(path, departure);
        self.versions.insert((checksum, row.version));
        let rows = self.by_contents.entry(checksum).or_default();
        if rows.len() < ROWS_PER_CONTENTS_MAX {
            rows.push(row);
        }
    }

    pub(super) fn of_path(&self, path: Sha256) -> Option<Departure> {
        self.paths.get(&path).copied()
    }

    pub(super) fn has_version(&self, checksum: Sha256, version: Sha256) -> bool {
        self.versions.contains(&(checksum, version))
    }

    pub(super) fn with_contents(&self, checksum: Sha256) -> &[FetchedFile] {
        self.by_contents.get(&checksum).map_or(&[], Vec::as_slice)
    }
}

/// The latest moment at which the file of this row can have left its path.
pub(super) fn left_by_ms(row: FetchedFile, now_ms: u64) -> u64 {
    if row.fate == RemoteFate::Present { now_ms } else { row.since_ms }
}
