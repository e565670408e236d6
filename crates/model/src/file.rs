//! A file of an account, and the contents that files stand for.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, NodeId, Sha256, TransferId};

/// The latest time that a file or folder may have: 9999-12-30 00:00 UTC. Dates of HTTP, FTP and JSON cannot express much later ones.
pub const TIME_MAX_MS: u64 = 253_402_128_000_000;

/// A file of an account.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FileRecord {
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    /// When it came here: by an upload, a publication or a copy.
    pub arrived_ms: u64,
    /// The transfer that brought it.
    pub transfer: TransferId,
    /// When the client has last changed the file, if it said so.
    pub client_modified_ms: Option<u64>,
    /// When the partner last got the contents to their end.
    pub fetched_ms: Option<u64>,
    pub properties: Properties,
}

impl FileRecord {
    /// The time that people read as the time of the file.
    pub fn modified_ms(&self) -> u64 {
        self.client_modified_ms.unwrap_or(self.arrived_ms).min(TIME_MAX_MS)
    }

    /// The file as steps work on it.
    pub fn subject(&self, path: crate::FilePath) -> crate::FileSubject {
        crate::FileSubject { path, blob: self.blob, length: self.length, sha256: self.sha256, transfer: self.transfer }
    }
}

/// Properties that clients have set on a file or a folder, by name. The state does not interpret them. `None` and an empty map are
/// equivalent, and only the former is stored.
pub type Properties = Option<Arc<BTreeMap<String, String>>>;

pub(crate) fn property_bytes(properties: &Properties) -> u64 {
    properties.iter().flat_map(|all| all.iter()).map(|(name, value)| (name.len() + value.len()) as u64).sum()
}

/// Contents, and who holds a whole, synced copy of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BlobRecord {
    pub length: u64,
    pub sha256: Sha256,
    /// Nodes with a copy, in ascending order. A removed member stays among them until the backlog is worked off.
    pub holders: Vec<NodeId>,
    /// Files, unended events and uploads in parts that name it. At 0 the row goes and the nodes sweep the bytes.
    pub references: u32,
}

/// The storage used by an account or a folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Usage {
    pub bytes: u64,
    pub files: u64,
    pub folders: u64,
}
