//! The fields of the larger commands about files and uploads.

use serde::{Deserialize, Serialize};

use super::{PutCondition, Replaces};
use crate::ids::{BlobId, NodeId, Sha256};
use crate::names::{AccountName, FilePath};
use crate::transfer::Protocol;
use crate::upload::UploadId;

/// A file's bytes are synced on `holders`: records the file and its follow-up event together.
/// Proposed again with the same blob it answers as before and changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileStored {
    pub account: AccountName,
    pub path: FilePath,
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    pub holders: Vec<NodeId>,
    pub node: NodeId,
    pub protocol: Protocol,
    pub remote: String,
    pub condition: PutCondition,
    pub started_ms: u64,
    pub now_ms: u64,
}

/// A file is to come in parts. Proposed again with the same id it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenUpload {
    pub account: AccountName,
    pub id: UploadId,
    pub path: FilePath,
    /// The length of the whole file.
    pub length: u64,
    pub sha256: Option<Sha256>,
    pub condition: PutCondition,
    pub expires_ms: u64,
    pub now_ms: u64,
}

/// The bytes of a part, which begins at `offset` of the file, are synced on `holders`. Proposed again with the same blob
/// it changes nothing; of two for one offset, the second is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendToUpload {
    pub account: AccountName,
    pub id: UploadId,
    pub offset: u64,
    pub blob: BlobId,
    pub length: u64,
    pub sha256: Sha256,
    pub holders: Vec<NodeId>,
    pub expires_ms: u64,
    pub now_ms: u64,
}

/// Complete uploads become one, in this order, and go. Proposed again with the same id it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinUploads {
    pub account: AccountName,
    pub id: UploadId,
    pub path: FilePath,
    pub pieces: Vec<UploadId>,
    pub sha256: Option<Sha256>,
    pub condition: PutCondition,
    pub expires_ms: u64,
    pub now_ms: u64,
}

/// A file or folder gets another name, with all that is below it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveEntry {
    pub account: AccountName,
    pub from: FilePath,
    pub to: FilePath,
    pub replaces: Replaces,
    pub now_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyEntry {
    pub account: AccountName,
    pub from: FilePath,
    pub to: FilePath,
    pub replaces: Replaces,
    /// For a folder: copy it without its contents.
    pub is_shallow: bool,
    pub now_ms: u64,
}

/// Sets a client's properties and modification time on a file or folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeProperties {
    pub account: AccountName,
    /// Empty for the top folder.
    pub path: String,
    pub client_modified_ms: Option<u64>,
    /// By name; `None` takes one away.
    pub properties: Vec<(String, Option<String>)>,
    pub now_ms: u64,
}
