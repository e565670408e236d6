//! Multipart uploads. The parts received so far survive the loss of connections and nodes, and become a file with the last byte.

use serde::{Deserialize, Serialize};

use super::Uploads;
use crate::PutCondition;
use crate::ids::{BlobId, Sha256, TransferId, UploadId};
use crate::names::{AccountName, FilePath};
use crate::state::State;

/// The length of an upload whose sender will declare it later.
pub const LENGTH_UNKNOWN: u64 = u64::MAX;
/// The maximum number of parts per upload. Each uses about 250 bytes of state until the file is complete.
pub const UPLOAD_PARTS_MAX: usize = 10_000;
/// How many finished uploads are remembered per account, for clients that missed the final response.
pub(crate) const FINISHED_UPLOADS_MAX: usize = 100;

/// A fully received part, stored as its own blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UploadPart {
    pub blob: BlobId,
    pub length: u64,
}

/// An upload that is still incomplete, or that recently became a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PartialUpload {
    pub path: FilePath,
    /// The length of the whole file, or [`LENGTH_UNKNOWN`].
    pub length: u64,
    /// The expected SHA-256 of the whole file, if the sender supplied one.
    pub sha256: Option<Sha256>,
    /// The condition that an existing file must meet for this upload to replace it.
    pub condition: PutCondition,
    pub created_ms: u64,
    /// In the log's time. Each new part extends it.
    pub expires_ms: u64,
    /// In file order, without gaps.
    pub parts: Vec<UploadPart>,
    /// The file's transfer, set once the upload has become a file. It then has no parts.
    pub transfer: Option<TransferId>,
}

impl PartialUpload {
    /// The number of bytes received so far, which is where the next part starts.
    pub fn offset(&self) -> u64 {
        if self.transfer.is_some() { self.length } else { self.parts_bytes() }
    }

    /// Whether the upload is a piece of a larger one, and so never becomes a file by itself.
    pub fn is_piece(&self) -> bool {
        self.condition == PutCondition::Never
    }

    /// Whether all bytes have arrived, so that the upload can become a file.
    pub fn is_complete(&self) -> bool {
        self.offset() == self.length && !self.is_piece()
    }

    /// The current total size of the parts.
    pub fn parts_bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.length).sum()
    }
}

impl Uploads {
    pub fn upload(&self, account: &AccountName, id: UploadId) -> Option<&PartialUpload> {
        self.rows.get(&(account.clone(), id))
    }

    /// An account's uploads, including finished ones, oldest first.
    pub fn of_account<'a>(
        &'a self,
        account: &'a AccountName,
    ) -> impl Iterator<Item = (UploadId, &'a PartialUpload)> + 'a {
        let first = (account.clone(), UploadId(0));
        self.rows.range(first..).take_while(move |((owner, _), _)| owner == account).map(|((_, id), row)| (*id, row))
    }

    /// The size of an account's parts, which count towards its quota.
    pub fn partial_bytes(&self, account: &AccountName) -> u64 {
        self.bytes_by_account.get(account).copied().unwrap_or_default()
    }
}

/// The size of the parts that an account has sent to `owner`'s shared folders.
pub fn shared_partial_bytes(state: &State, account: &AccountName, owner: &AccountName) -> u64 {
    if account == owner {
        return 0;
    }
    let rows =
        state.uploads.of_account(account).filter(|(_, row)| state.owner_of(account, row.path.as_str()) == *owner);
    rows.map(|(_, row)| row.parts_bytes()).sum()
}
