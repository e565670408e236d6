//! The row of a blob.

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, Sha256};

/// The stored bytes of a blob, which may be [encrypted](crate::EncryptedBlob), and the nodes that hold a complete, synced copy.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BlobRecord {
    pub length: u64,
    pub sha256: Sha256,
    /// Nodes with a copy, in ascending order. A removed member stays listed until the backlog has been processed.
    pub holders: Vec<NodeId>,
    /// The number of files, unfinished events and multipart uploads that refer to the blob. At 0, the row is removed and the nodes sweep
    /// the bytes.
    pub references: u32,
}
