//! The fields of the larger file and upload commands.

use serde::{Deserialize, Serialize};

use super::{Command, PutCondition, Replaces};
use crate::ids::{BlobId, NodeId, Sha256};
use crate::names::{AccountName, FilePath};
use crate::transfers::Protocol;
use crate::uploads::UploadId;

/// A file whose bytes are synced on `holders`.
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

/// Records a file, together with its follow-up event. Repeating the command with the same blob returns the same result and changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoreFile {
    /// The [incarnation](crate::Account::incarnation) of the intended account: another account with the same name does not get the file.
    pub account_created_ms: Option<u64>,
    /// The modification time reported by the client.
    pub client_modified_ms: Option<u64>,
    pub file: FileStored,
}

impl From<FileStored> for Command {
    fn from(file: FileStored) -> Self {
        Self::StoreFile(StoreFile { account_created_ms: None, client_modified_ms: None, file })
    }
}

/// Starts a multipart upload. Repeating it with the same id changes nothing.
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

/// Records a part that starts at `offset` and whose bytes are synced on `holders`. Repeating it with the same blob changes nothing; a
/// different part for the same offset is rejected.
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

/// Concatenates complete uploads, in this order, into a new one and removes them. Repeating it with the same id changes nothing.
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

/// Moves or renames a file or folder, including everything below it.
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
    /// Values by name; `None` removes a property.
    pub properties: Vec<(String, Option<String>)>,
    pub now_ms: u64,
}
