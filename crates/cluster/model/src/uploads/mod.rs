//! Uploads that have begun and not ended.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `upload`, `parts` | multipart uploads: opening, appending, joining, finishing and expiry |
//! | `attempt` | attempts to upload a file over SFTP or FTPS |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod attempt;
mod command;
mod parts;
mod rejection;
pub(crate) mod snapshot;
mod upload;

use std::ops::Deref;

use crate::correction::Correction;
use crate::ids::BlobId;
use crate::names::AccountName;
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::table::Table;

pub use crate::ids::UploadId;
pub use attempt::{attempt_rows, is_being_replaced, is_free_or_has};
pub(crate) use attempt::{cancel_for_administrator, end_attempts};
pub use command::{AppendToUpload, JoinUploads, OpenUpload, UploadCommand};
pub use parts::has_spare_uploads;
pub(crate) use parts::{drop_all_of, expire_old};
pub use rejection::UploadRejection;
pub use upload::{LENGTH_UNKNOWN, PartialUpload, UPLOAD_PARTS_MAX, UploadPart, shared_partial_bytes};

/// The unfinished uploads, readable as a table.
#[derive(Clone, Default)]
pub struct Uploads {
    /// Multipart uploads.
    rows: Table<(AccountName, UploadId), PartialUpload>,
    // Derived from the tables, and not stored.
    /// Bytes held in upload parts, by account; accounts without parts have no entry.
    bytes_by_account: OrderedMap<AccountName, u64>,
    expiries: OrderedSet<(u64, AccountName, UploadId)>,
    /// Attempt rows, by the blob that they are going to replace.
    attempts_by_replaced: OrderedSet<(BlobId, AccountName, UploadId)>,
}

impl Uploads {
    pub(crate) fn bytes_by_account(&self) -> &OrderedMap<AccountName, u64> {
        &self.bytes_by_account
    }

    pub(crate) fn expiries(&self) -> &OrderedSet<(u64, AccountName, UploadId)> {
        &self.expiries
    }

    pub(crate) fn attempts_by_replaced(&self) -> &OrderedSet<(BlobId, AccountName, UploadId)> {
        &self.attempts_by_replaced
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        for ((account, id), row) in self.rows.clone().iter() {
            let mut row = row.clone();
            // Each part renews the expiry, also of an older upload.
            if !by.covers(row.created_ms) {
                by.prolong(&mut row.expires_ms);
            }
            by.redate_with(&mut row.created_ms, Some(&mut row.expires_ms));
            self.put(account, *id, row);
        }
    }
}

impl Deref for Uploads {
    type Target = Table<(AccountName, UploadId), PartialUpload>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
