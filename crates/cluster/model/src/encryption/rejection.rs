//! The rejections that concern encryption and erasure.

use serde::{Deserialize, Serialize};

/// A rejection that concerns encryption and erasure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum EncryptionRejection {
    #[error("there is no data key {number}: 'flotilla encryption status' lists the keys")]
    NoSuchDataKey { number: u32 },
    #[error("data key {number} encrypts new data: add another one with 'flotilla encryption rotate' first")]
    CurrentDataKey { number: u32 },
    #[error("another data key was added at the same time, so this one was not")]
    DataKeyAddedMeanwhile,
    #[error("a cluster can have at most {limit} data keys: retire one first")]
    TooManyDataKeys { limit: u64 },
}
