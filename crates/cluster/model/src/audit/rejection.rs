//! The rejections that concern the audit log.

use serde::{Deserialize, Serialize};

/// A rejection that concerns the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AuditRejection {
    #[error(
        "the audit log's limits were lowered {limit} times, and each of these changes must stay on record for at least 400 days: \
         keep the limit or raise it"
    )]
    TooManyAuditLowerings { limit: u64 },
}
