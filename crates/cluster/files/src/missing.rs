//! Lists files whose contents are missing, by account and path. Used by `doctor` and by the backup report.

use std::fmt;

use flotilla_model::{BlobId, State, contents};
use serde::Serialize;

/// Nobody would read a longer list; `flotilla file list --unavailable` shows all files.
const NAMES_MAX: usize = 10;

/// The files of every holder whose contents are missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MissingFiles {
    pub count: u64,
    /// The first ten names, as `account/path`. Anything other than a plain file is labelled with its kind.
    pub names: Vec<String>,
}

/// Whether the state has no record of any location that holds the blob.
pub fn is_nowhere(state: &State, blob: BlobId) -> bool {
    let is_elsewhere = || state.contents.objects().contains(&blob) || state.contents.carried().contains(&blob);
    state
        .contents
        .get(&blob)
        .is_none_or(|row| !row.holders.iter().any(|node| state.members.is_member(*node)) && !is_elsewhere())
}

impl MissingFiles {
    /// Calls `is_missing` with the blob of every reference to contents. This takes seconds for millions of files, so call it on a thread that may block.
    pub fn find(state: &State, mut is_missing: impl FnMut(BlobId) -> bool) -> Self {
        let mut found = Self::default();
        for one in contents::references(state).filter(|one| is_missing(state.contents.blob_of(one.blob))) {
            found.count += 1;
            if found.names.len() < NAMES_MAX {
                let is_segment = one.holder == contents::Holder::History;
                let hint = if is_segment { " (see 'flotilla record discard')" } else { "" };
                found.names.push(format!("{one}{hint}"));
            }
        }
        found
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }
}

/// Formats as `2 files: alice/a, bob/b`.
impl fmt::Display for MissingFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.count == 1 { "file" } else { "files" };
        write!(formatter, "{} {noun}: {}", self.count, self.names.join(", "))?;
        match self.count.saturating_sub(self.names.len() as u64) {
            0 => Ok(()),
            more => write!(formatter, " and {more} more"),
        }
    }
}
