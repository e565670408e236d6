//! Dry run of a route.

use std::fmt;

use flotilla_model::{EventId, TransferId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::StepChange;

/// Body of `POST routes/ACCOUNT/operations/dry-run`: on what, a transfer or an event of the account, or a file that does not exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DryRunRequest {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub transfer: Option<TransferId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub event: Option<EventId>,
    /// Name of a made-up file, with its folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Size of the invented file; 1 kB if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// Name of a schedule: shows the files that a run would take now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// Instead of those of the route that is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<StepChange>>,
}

/// Answer to it. Nothing was run, and nothing was called.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DryRun {
    pub account: String,
    pub kind: String,
    /// The file, if it is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    pub size_bytes: u64,
    /// Where it would queue.
    pub lane: String,
    /// In order. A real run ends at the first that fails.
    pub steps: Vec<DryStep>,
    /// Only for a schedule that deletes files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletions>,
}

/// The files that a run of a schedule would delete now, by `delete` or `deletes_original`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deletions {
    pub files: u64,
    /// Further files that are selected but do not fit into one run. The following runs delete them.
    pub files_later: u64,
    /// All files of the account.
    pub files_total: u64,
}

impl fmt::Display for Deletions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.files_total == 1 { "file" } else { "files" };
        write!(formatter, "This deletes {} of {} {noun} now", self.files, self.files_total)?;
        match self.files_later {
            0 => formatter.write_str("."),
            later => write!(formatter, ", and {later} more in the following runs."),
        }
    }
}

/// The action that one step would perform.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DryStep {
    /// Counted from 0.
    pub step: u32,
    pub kind: String,
    /// In words.
    pub does: String,
    /// The text that its receiver would get, or the files that it would work on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sends: Option<String>,
    /// If true, a run with an unknown outcome is repeated automatically; otherwise an operator decides.
    pub is_repeatable: bool,
    /// Why it would fail, as far as that can be told beforehand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}
