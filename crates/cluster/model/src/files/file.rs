//! The rows of an account's files.

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, Sha256, TransferId};
use crate::properties::Properties;

/// The latest time that a file or folder may have: 9999-12-30 00:00 UTC. HTTP, FTP and JSON dates cannot express much later ones.
pub const TIME_MAX_MS: u64 = 253_402_128_000_000;

/// A file in an account.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileRecord {
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    /// When the file arrived here, by upload, publication or copy.
    pub arrived_ms: u64,
    /// The transfer that delivered the file.
    pub transfer: TransferId,
    /// The modification time reported by the client, if any.
    pub client_modified_ms: Option<u64>,
    /// When the partner last downloaded the whole file.
    pub fetched_ms: Option<u64>,
    pub properties: Properties,
}

impl FileRecord {
    /// The modification time shown to users.
    pub fn modified_ms(&self) -> u64 {
        self.client_modified_ms.unwrap_or(self.arrived_ms).min(TIME_MAX_MS)
    }

    /// The file in the form that steps work on.
    pub fn subject(&self, path: crate::FilePath) -> crate::FileSubject {
        crate::FileSubject { path, blob: self.blob, length: self.length, sha256: self.sha256, transfer: self.transfer }
    }
}

/// The storage used by an account or a folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Usage {
    pub bytes: u64,
    pub files: u64,
    pub folders: u64,
}
