//! The rejections that concern expected files.

use serde::{Deserialize, Serialize};

/// A rejection that concerns expected files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ExpectationRejection {
    #[error("there is no expectation {name}")]
    NoSuchExpectation { name: String },
    #[error(
        "an account or group can have at most {of_owner} expectations, and the cluster {all}: use groups, or remove some"
    )]
    TooManyExpectations { of_owner: u64, all: u64 },
    #[error("an expectation can ask for 1 to {files} files, and its settings can have at most {bytes} bytes")]
    ExpectationTooLarge { files: u64, bytes: u64 },
}
