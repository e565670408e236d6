//! The commands that concern unfinished uploads, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::parts::{append_to_upload, cancel_upload, finish_upload, join_uploads, open_upload, set_upload_length};
use crate::{
    AccountName, BlobId, EncodedCommand, FilePath, NodeId, Outcome, PutCondition, Rejection, Sha256, State, UploadId,
};

/// A command that concerns unfinished uploads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum UploadCommand {
    OpenUpload(OpenUpload),
    AppendToUpload(AppendToUpload),
    /// Completes an upload: records the file described by the nested `StoreFile`, under the upload's condition, and removes the parts. The
    /// file's blob is either a new copy of all bytes or the only part. Repeating the command returns the same result and changes nothing.
    FinishUpload {
        account: AccountName,
        id: UploadId,
        file: EncodedCommand,
    },
    /// Abandons an upload and discards the parts received so far.
    CancelUpload {
        account: AccountName,
        id: UploadId,
    },
    /// Records the length that an upload's sender has declared.
    SetUploadLength {
        account: AccountName,
        id: UploadId,
        length: u64,
    },
    JoinUploads(JoinUploads),
}

impl UploadCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::OpenUpload(command) => open_upload(state, command),
            Self::AppendToUpload(command) => append_to_upload(state, command),
            Self::FinishUpload { account, id, file } => finish_upload(state, account, *id, file),
            Self::CancelUpload { account, id } => cancel_upload(state, account, *id),
            Self::SetUploadLength { account, id, length } => set_upload_length(state, account, *id, *length),
            Self::JoinUploads(command) => join_uploads(state, command),
        }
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
