//! The row of a fetched file. Without a checksum, its bytes, its digest and its text are those of earlier releases.

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::run::RemoteFate;
use crate::ids::{BlobId, Sha256};

/// A remote file that was fetched and may still be there.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredFetch", into = "StoredFetch")]
pub struct FetchedFile {
    pub version: Sha256,
    pub blob: BlobId,
    pub fate: RemoteFate,
    pub since_ms: u64,
    /// `None` if the file was fetched before the upgrade to release 0.11.
    pub checksum: Option<Sha256>,
}

impl FetchedFile {
    /// The source of the marks that make the gate hold a download. The name of a mark is the checksum of the contents.
    pub const UNCERTAIN_DOWNLOADS: Sha256 = Sha256([0xff; 32]);
    /// The source of the rows that know a file wherever it lay. Their keys are hashes of what a copy shares with its original.
    pub(crate) const RECENT_FILES: Sha256 = Sha256([0xfe; 32]);
    /// Like [`Self::UNCERTAIN_DOWNLOADS`], for downloads that could be payments. The gate holds these if their contents are known.
    pub const DOWNLOADS_WITH_AMOUNTS: Sha256 = Sha256([0xfd; 32]);
    /// The source of the marks for names that `send` has used in a folder that shows no files. The value of a mark stands for the delivery,
    /// and the first one keeps the name.
    pub const UNSEEN_NAMES: Sha256 = Sha256([0xfc; 32]);
    /// The source of the marks for removals whose outcome is not recorded yet. The name of a mark stands for the stored contents.
    pub const OPEN_REMOVALS: Sha256 = Sha256([0xfb; 32]);
    /// The value that removes a mark of the last two sources.
    pub const FREE_NAME: Sha256 = Sha256([0; 32]);

    /// Whether a further version with these contents may be the same file with another time. Empty files are signals, and always equal.
    pub fn is_repeated_by(&self, checksum: Sha256, length: u64) -> bool {
        self.fate != RemoteFate::Deleted && self.checksum == Some(checksum) && length > 0
    }

    /// Whether the file has been gone for a day. The next report that it is missing removes the row.
    pub fn is_long_gone(&self, now_ms: u64) -> bool {
        self.fate != RemoteFate::Present && self.since_ms + 86_400_000 <= now_ms
    }
}

impl Hash for FetchedFile {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.version, self.blob, self.fate, self.since_ms).hash(hasher);
        if let Some(checksum) = self.checksum {
            checksum.hash(hasher);
        }
    }
}

impl fmt::Debug for FetchedFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = formatter.debug_struct("FetchedFile");
        text.field("version", &self.version).field("blob", &self.blob);
        text.field("fate", &self.fate).field("since_ms", &self.since_ms);
        if let Some(checksum) = &self.checksum {
            text.field("checksum", checksum);
        }
        text.finish()
    }
}

#[derive(Serialize, Deserialize)]
struct StoredFetch {
    version: Sha256,
    blob: BlobId,
    fate: StoredRemoteFate,
    since_ms: u64,
}

/// The first three variants encode exactly like [`RemoteFate`].
#[derive(Serialize, Deserialize)]
enum StoredRemoteFate {
    Present,
    Missing,
    Deleted,
    WithChecksum(RemoteFate, Sha256),
}

impl From<FetchedFile> for StoredFetch {
    fn from(row: FetchedFile) -> Self {
        let fate = match (row.fate, row.checksum) {
            (RemoteFate::Present, None) => StoredRemoteFate::Present,
            (RemoteFate::Missing, None) => StoredRemoteFate::Missing,
            (RemoteFate::Deleted, None) => StoredRemoteFate::Deleted,
            (fate, Some(checksum)) => StoredRemoteFate::WithChecksum(fate, checksum),
        };
        Self { version: row.version, blob: row.blob, fate, since_ms: row.since_ms }
    }
}

impl From<StoredFetch> for FetchedFile {
    fn from(row: StoredFetch) -> Self {
        let (fate, checksum) = match row.fate {
            StoredRemoteFate::Present => (RemoteFate::Present, None),
            StoredRemoteFate::Missing => (RemoteFate::Missing, None),
            StoredRemoteFate::Deleted => (RemoteFate::Deleted, None),
            StoredRemoteFate::WithChecksum(fate, checksum) => (fate, Some(checksum)),
        };
        Self { version: row.version, blob: row.blob, fate, since_ms: row.since_ms, checksum }
    }
}
