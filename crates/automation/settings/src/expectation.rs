//! The settings of expected files.

use flotilla_model::ExpectationKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The required movement of the files: they `arrive`, a `send` step has to `deliver` them, or the partner has to `fetch` them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExpectedMove {
    #[default]
    Arrive,
    Deliver,
    Fetch,
}

impl From<ExpectedMove> for ExpectationKind {
    fn from(kind: ExpectedMove) -> Self {
        match kind {
            ExpectedMove::Arrive => Self::Arrive,
            ExpectedMove::Deliver => Self::Deliver,
            ExpectedMove::Fetch => Self::Fetch,
        }
    }
}

impl From<ExpectationKind> for ExpectedMove {
    fn from(kind: ExpectationKind) -> Self {
        match kind {
            ExpectationKind::Arrive => Self::Arrive,
            ExpectationKind::Deliver => Self::Deliver,
            ExpectationKind::Fetch => Self::Fetch,
        }
    }
}

/// Body of `PUT expectations/{name}`. It replaces all settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ExpectationSettings {
    #[schema(inline)]
    pub kind: ExpectedMove,
    /// The files are in this folder or below it. Default: all folders.
    #[schema(format = "folder")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`, one in each item. Default: all names.
    #[schema(format = "pattern")]
    pub names: Vec<String>,
    /// The number of different files, from 1 to 100. Default: 1.
    pub count: Option<u32>,
    /// Smaller files do not count. Default: 1.
    pub min_bytes: Option<u64>,
    /// Larger files do not count.
    pub max_bytes: Option<u64>,
    /// The deadline as a clock time, such as `06:00`. Either this or `cron` is required.
    pub by: Option<String>,
    /// The weekdays for `by`, such as `mon-fri` or `mon,thu`. Default: every day.
    pub days: Option<String>,
    /// The deadlines as a cron expression, such as `0 6 1 * *`.
    pub cron: Option<String>,
    /// Such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// A calendar of holidays, which have no deadline.
    pub calendar: Option<String>,
    /// Files count only from this long before the deadline. Default: from the previous deadline.
    pub opens_before_s: Option<u64>,
    /// If files are lacking this long before the deadline, it is at risk. Default: no warning.
    pub warn_before_s: Option<u64>,
    /// Lacking files count as late for this long after the deadline. Default: half the time to the next one.
    pub late_for_s: Option<u64>,
    /// The name of the mail server.
    pub mail: Option<String>,
    /// The recipients' addresses. `{partner.contact}` is the contact of the account whose deadline it is.
    #[schema(format = "mail-address")]
    pub to: Vec<String>,
    /// The states that send a mail, of `at-risk`, `missing`, `late` and `met`. Default: all but `met`.
    pub mail_on: Vec<String>,
    /// A paused expectation has no deadlines.
    pub paused: bool,
}
