//! Schedules, the quarantine and the tracking feed.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Deletions, StepView};

/// A route of the kind `file.scheduled.NAME`, with its runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScheduleView {
    pub account: String,
    pub name: String,
    /// The schedule is a shared one that applies to this account.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// The first step defines when the schedule runs.
    pub steps: Vec<StepView>,
    /// Absent while the schedule is paused.
    pub next_run_at: Option<Timestamp>,
    /// The reason why the schedule cannot run.
    pub problem: Option<String>,
    /// Present if the cron line is ambiguous, in which case the schedule may not run when its author expects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron_warning: Option<String>,
    /// No step moves or deletes the selected files, so every run selects them again.
    pub repeats_files: bool,
    pub runs_total: u64,
    pub last_run: Option<ScheduleRunView>,
    /// Present only in the response to starting a schedule that deletes files. A dry run shows the number of files in advance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletions>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ScheduleRunView {
    pub event: u64,
    pub due_at: Timestamp,
    /// The state of the run's event, or its outcome: `completed`, `discarded` or `cancelled`.
    pub state: String,
    /// The result of each step.
    pub results: Vec<String>,
}

/// Query of `GET schedules`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct SchedulesQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
}

/// A file that a scanner has rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QuarantineView {
    pub id: String,
    pub account: String,
    pub path: String,
    pub size_bytes: u64,
    pub sha256: String,
    pub transfer: u64,
    pub reason: String,
    pub since: Timestamp,
    /// No running node and no object store has the contents.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unavailable: bool,
}

/// Query of `GET tracking`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct FeedQuery {
    /// The last position that the reader has received. If absent, reading starts at the oldest retained entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// A page of the tracking feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FeedPage {
    /// CloudEvents, oldest first. Entries that were dropped from the feed are reported as a single gap event.
    #[schema(value_type = Vec<Object>)]
    pub events: Vec<serde_json::Value>,
    /// The value of `after` for the next request.
    pub position: u64,
    /// Position of the newest entry on this node.
    pub last_position: u64,
}
