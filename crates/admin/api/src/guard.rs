//! The memory of `guard` steps.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The memory of an account, or one that is shared by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GuardMemoryView {
    pub account: Option<String>,
    /// The name of a shared memory.
    pub memory: Option<String>,
    pub files: u64,
    pub series: u64,
    /// The account's files and series in all memories. `Guards.maxEntriesPerAccount` limits them.
    pub entries: Option<u64>,
    pub entries_max: Option<u64>,
}

/// The files of a memory that share a sequence and a usual size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GuardSeriesView {
    /// Empty for steps without the setting `series`.
    pub series: String,
    pub next_number: Option<u64>,
    /// The numbers that a late file can still fill, such as `6, 9-12`.
    pub missing_numbers: Option<String>,
    /// Unknown until five files have passed.
    pub usual_size_bytes: Option<u64>,
    pub changed: Timestamp,
    /// The series is forgotten at this time, unless another file arrives.
    pub expires: Timestamp,
}

/// Query of `GET guards`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct GuardsQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// Query of `GET guards/series`. It needs either `account` or `memory`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct GuardSeriesQuery {
    /// The account whose own memory is meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The name of a shared memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// A change of one series. It needs either `account` or `memory`, and at least one new value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct GuardSeriesChange {
    /// The account whose own memory is meant.
    pub account: Option<String>,
    /// The name of a shared memory.
    pub memory: Option<String>,
    /// Empty for steps without the setting `series`.
    pub series: String,
    /// The only number that passes next. Earlier gaps are closed.
    pub next_number: Option<u64>,
    pub usual_size_bytes: Option<u64>,
    /// Create the series if it has had no file yet. Otherwise an unknown series is refused.
    pub creates: bool,
}
