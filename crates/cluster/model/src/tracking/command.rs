//! The commands that concern the activity log and the tracking feed. `apply` dispatches them.

use serde::{Deserialize, Serialize};

use crate::{Activity, IntegrationName};

/// A command that concerns the activity log and the tracking feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum TrackingCommand {
    RecordActivity {
        rows: Vec<Activity>,
        now_ms: u64,
    },
    /// Records that a reader has consumed the tracking feed up to this position.
    FeedRead {
        reader: IntegrationName,
        position: u64,
    },
}
