//! The rejections that concern the configuration as a whole.

use serde::{Deserialize, Serialize};

/// A rejection that concerns the configuration as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ConfigurationRejection {
    #[error("a part of the change is missing, so nothing was changed: apply the file again")]
    BatchIncomplete,
    #[error(
        "a file can make at most {commands} changes of {bytes} bytes in total, and remove at most {removals} accounts, groups and \
         integrations: make the change in several steps"
    )]
    BatchTooLarge { commands: u64, removals: u64, bytes: u64 },
    #[error("nothing was changed: {reason}")]
    BatchRefused { reason: String },
    #[error(
        "the configuration has changed since the file was compared with it, so nothing was changed: apply the file again"
    )]
    ConfigurationChanged,
}
