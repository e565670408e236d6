//! Dry run of a route.

use flotilla_model::{EventId, TransferId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Deletions, StepChange};

/// Body of `POST routes/ACCOUNT/operations/dry-run`. The subject is a transfer or an event of the account, or a hypothetical file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DryRunRequest {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub transfer: Option<TransferId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub event: Option<EventId>,
    /// The path of a hypothetical file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The size of the hypothetical file. Default: 1 kB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// The name of a schedule. The result shows the files that a run would select now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// Steps to use instead of those of the saved route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<StepChange>>,
}

/// The result of a dry run. Nothing was run, and no other system was contacted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DryRun {
    pub account: String,
    pub kind: String,
    /// The route of this kind is a shared one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// The path of the file, if the subject has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    pub size_bytes: u64,
    /// The lane in which the event would be queued.
    pub lane: String,
    /// The steps, in order. A real run ends at the first step that fails.
    pub steps: Vec<DryStep>,
    /// Present only for a schedule that deletes files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletions>,
}

/// The action that one step would perform.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DryStep {
    /// The step's index, starting at 0.
    pub step: u32,
    pub kind: String,
    /// A description of the action.
    pub does: String,
    /// The text that the receiver would get, or the files that the step would process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sends: Option<String>,
    /// If true, the step is repeated automatically when its outcome is unknown. Otherwise an operator decides.
    pub is_repeatable: bool,
    /// The reason why the step would fail, as far as that can be predicted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}
