//! The rejections that concern the restore of late files.

use serde::{Deserialize, Serialize};

use crate::EventId;

/// A rejection that concerns the restore of late files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RecoveryRejection {
    #[error("the last forced promotion of this cluster did not replace that site: name the folders of its old site")]
    NotTheOldSite,
    #[error("its run, event {event}, was not restored")]
    LateRunMissing { event: EventId },
}
