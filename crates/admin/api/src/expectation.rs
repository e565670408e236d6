//! Expected files and their deadlines.

use flotilla_model::DeadlineState;
use flotilla_settings::ExpectationSettings;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// An expectation of an account or a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExpectationView {
    pub name: String,
    pub account: Option<String>,
    pub group: Option<String>,
    pub settings: ExpectationSettings,
    /// The settings as a sentence.
    pub summary: String,
    /// Why deadlines or mail do not work as they were set.
    pub problem: Option<String>,
    pub version: u64,
}

/// The owner of an expectation: exactly one of the two.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ExpectationOwnerQuery {
    /// The account that owns the expectation. Give either this or `group`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The group that owns the expectation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
}

/// Query of `GET expectations`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ExpectationsQuery {
    /// Only this account's own expectations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only this group's expectations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// Query of `GET deadlines`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct DeadlinesQuery {
    /// Only this account's deadlines, including those from its groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only the deadlines of this group's expectations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The name of an expectation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// `missing`, `at-risk`, `late`, `waiting`, `met` or `paused`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// The `next_after` of the previous page, instead of `cursor`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// How one account stands with one expectation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeadlineView {
    pub account: String,
    /// The name of the expectation.
    pub name: String,
    /// The group that owns the expectation, unless the account does.
    pub group: Option<String>,
    /// The expectation as a sentence.
    pub summary: String,
    /// `missing`, `at-risk`, `late`, `waiting`, `met` or `paused`.
    pub state: String,
    /// The deadline that `state` and the following fields describe. Absent if there is none.
    pub due_at: Option<Timestamp>,
    /// Files count from this time.
    pub opens_at: Option<Timestamp>,
    /// Lacking files count as late until this time.
    pub closes_at: Option<Timestamp>,
    pub needed: u32,
    /// The files that count.
    pub files: Vec<CountedFileView>,
    /// The event of the latest mail.
    pub mail_event: Option<u64>,
    pub next_due_at: Option<Timestamp>,
    /// The latest deadlines that have passed, newest first.
    pub results: Vec<DeadlineResultView>,
    /// Why deadlines or mail do not work as they were set.
    pub problem: Option<String>,
}

impl DeadlineView {
    /// The state of an expectation that has no deadlines.
    pub const PAUSED: &str = "paused";

    /// All values of `state`, the most urgent first.
    pub fn states() -> impl Iterator<Item = &'static str> {
        DeadlineState::ALL.into_iter().map(DeadlineState::name).chain([Self::PAUSED])
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CountedFileView {
    pub path: String,
    pub size_bytes: u64,
    pub at: Timestamp,
    /// The upload, for a file that arrived.
    pub transfer: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeadlineResultView {
    pub due_at: Timestamp,
    /// `met`, `late` or `missing`.
    pub state: String,
}
