//! The rejections that concern contents and their copies.

use serde::{Deserialize, Serialize};

use crate::BlobId;

/// A rejection that concerns contents and their copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ContentRejection {
    #[error("only {copies} copies are synced, but {needed} are needed")]
    TooFewReplicas { copies: u64, needed: u64 },
    #[error("the contents {blob} are already recorded")]
    BlobTaken { blob: BlobId },
    #[error("these contents do not exist")]
    NoSuchBlob,
    #[error("copies are needed in {needed} zones, but only {zones} can store one now: try again later")]
    TooFewZones { zones: u64, needed: u64 },
}
