//! The rejections that concern a recovery.

use serde::{Deserialize, Serialize};

use crate::EventId;

/// A rejection that concerns a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RecoveryRejection {
    #[error(
        "this cluster has no record of continuing from these folders, or a later recovery has replaced it: name the folders of its \
         old cluster, or save the files with --all --export; a planned switch leaves no late files"
    )]
    NotTheOldSite,
    #[error("its run, event {event}, was not restored")]
    LateRunMissing { event: EventId },
    #[error("the counter has already used the number {last}: choose a higher one")]
    NumberUsed { last: u64 },
}
