//! The rejections that concern unfinished uploads.

use serde::{Deserialize, Serialize};

use crate::{Sha256, UploadId};

/// A rejection that concerns unfinished uploads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum UploadRejection {
    #[error("there is no upload {id}: it has expired or was cancelled")]
    NoSuchUpload { id: UploadId },
    #[error("{offset} bytes of the upload have arrived: continue from there")]
    UploadOffset { offset: u64 },
    #[error(
        "the upload was declared as {length} bytes: each part needs at least one byte and must end within that length"
    )]
    UploadLength { length: u64 },
    #[error("the account has reached its limit of {limit} unfinished uploads: finish or cancel some")]
    TooManyUploads { limit: u64 },
    #[error("the upload is complete, but its SHA-256 is {actual}, not the announced one: upload it again")]
    UploadChecksum { actual: Sha256 },
    #[error("an upload can have at most {limit} parts: send larger parts")]
    TooManyParts { limit: u64 },
}
