//! Rows and parts of unfinished uploads. They are in the log, so any node can continue them.

use flotilla_files::StoredBlob;
use flotilla_model::{
    AccountName, AppendToUpload, BlobId, Command, JoinUploads, OpenUpload, PutCondition, SetUploadLength, Sha256,
    UploadId,
};

use super::storage::record;
use crate::authority::{Operation, Permit};
use crate::commit::Repeat;
use crate::partners::{Partners, now_ms};
use crate::problem::Problem;

/// The row for a new multi-part upload.
#[derive(Clone, Copy)]
pub struct NewUpload {
    pub id: UploadId,
    pub length: u64,
    pub sha256: Option<Sha256>,
    pub condition: PutCondition,
    pub created_ms: u64,
}

impl Permit {
    /// Opens an upload. Proposing it again with the same id only renews the attempt's row.
    pub async fn open_upload(&self, upload: NewUpload) -> Result<(), Problem> {
        let NewUpload { id, length, sha256, condition, created_ms: now_ms } = upload;
        let (path, condition) = match self.operation() {
            Operation::Write { path, .. } => (path.clone(), condition),
            Operation::SendPiece { path, .. } => (path.clone(), PutCondition::Never),
            _ => return Err(self.misused("begin an upload")),
        };
        let (account, expires_ms) = (self.account().clone(), expires_ms(&self.caller().partners));
        let open = OpenUpload { account, id, path, length, sha256, condition, expires_ms, now_ms };
        self.propose(Command::Uploads(OpenUpload(open)), Repeat::Harmless).await?;
        Ok(())
    }

    /// Joins complete pieces into one upload.
    pub async fn join_uploads(&self, upload: NewUpload, pieces: Vec<UploadId>) -> Result<(), Problem> {
        let NewUpload { id, sha256, condition, created_ms: now_ms, .. } = upload;
        let (account, path) = (self.account().clone(), self.target()?.clone());
        let expires_ms = expires_ms(&self.caller().partners);
        let join = JoinUploads { account, id, path, pieces, sha256, condition, expires_ms, now_ms };
        self.propose(Command::Uploads(JoinUploads(join)), Repeat::Harmless).await?;
        Ok(())
    }

    pub async fn set_upload_length(&self, id: UploadId, length: u64) -> Result<(), Problem> {
        self.check_upload()?;
        self.propose(
            Command::Uploads(SetUploadLength { account: self.account().clone(), id, length }),
            Repeat::Harmless,
        )
        .await?;
        Ok(())
    }

    /// Records stored bytes as the part that begins at `offset`. Returns the upload's new expiry time.
    pub async fn add_part(
        &self,
        id: UploadId,
        offset: u64,
        blob: BlobId,
        stored: &mut StoredBlob,
    ) -> Result<u64, Problem> {
        self.check_upload()?;
        let partners = &self.caller().partners;
        let expires_ms = expires_ms(partners);
        let command = |stored: &StoredBlob| part(self.account(), id, offset, blob, stored, expires_ms);
        record(partners, Some(self), blob, stored, command).await?;
        Ok(expires_ms)
    }

    pub(super) fn check_upload(&self) -> Result<(), Problem> {
        let is_upload = matches!(self.operation(), Operation::Write { .. } | Operation::SendPiece { .. });
        if is_upload { Ok(()) } else { Err(self.misused("upload")) }
    }
}

pub(crate) fn part(
    account: &AccountName,
    id: UploadId,
    offset: u64,
    blob: BlobId,
    stored: &StoredBlob,
    expires_ms: u64,
) -> Command {
    let (account, holders, StoredBlob { length, sha256, .. }) = (account.clone(), stored.nodes.clone(), stored);
    let (length, sha256, now_ms) = (*length, *sha256, now_ms());
    Command::Uploads(AppendToUpload(AppendToUpload {
        account,
        id,
        offset,
        blob,
        length,
        sha256,
        holders,
        expires_ms,
        now_ms,
    }))
}

pub(crate) fn expires_ms(partners: &Partners) -> u64 {
    let state = partners.state();
    now_ms().saturating_add(partners.parameters(&state).files_upload_lifetime().as_millis() as u64)
}
