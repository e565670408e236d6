//! The monthly report of a partner, a group or all accounts.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Query of `GET reports/monthly` and `GET reports/monthly/export`. Without `account` and `group`, the report covers all accounts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct MonthlyReportQuery {
    /// Only this account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only the current members of this group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// A calendar month in UTC, such as `2026-11`. The default is the current month.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub month: Option<String>,
}

/// The files and deadlines of accounts in a calendar month.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MonthlyReport {
    /// Such as `2026-11`.
    pub month: String,
    /// The time zone in which the month begins and ends: `UTC`.
    pub time_zone: String,
    pub since: Timestamp,
    /// The start of the next month.
    pub until: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Whether the month is over and the records cover all of it. If not, `notes` gives the reasons.
    pub is_complete: bool,
    pub notes: Vec<ReportNote>,
    pub total: ReportFigures,
    /// One row per account, sorted by name.
    pub items: Vec<AccountReport>,
}

/// A fact that a reader needs to interpret a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReportNote {
    /// `month-not-over`, `records-begin-later`, `records-dropped`, `deadlines-dropped`, `deadlines-uncertain`, `restored`,
    /// `clock-corrected`, `new-accounts`, `current-members`, `own-accounts` or `transfers-expired`.
    pub code: String,
    pub text: String,
    /// Whether the note makes the report incomplete.
    pub is_gap: bool,
}

/// One account's row of a monthly report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccountReport {
    pub account: String,
    /// When the account was created, if that was after the start of the month.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_at: Option<Timestamp>,
    pub figures: ReportFigures,
}

/// The figures of one account, or their sum.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReportFigures {
    /// Files that the account uploaded, or that a schedule fetched for it.
    pub received_files: u64,
    pub received_bytes: u64,
    /// Files that the account's routes sent to a site, published, or copied or moved to another account.
    pub delivered_files: u64,
    pub delivered_bytes: u64,
    /// Files that the routes of other accounts put into this account.
    pub provided_files: u64,
    pub provided_bytes: u64,
    /// The month's transfers that are failed or paused now, including failed runs of schedules without a file.
    pub failed_files: u64,
    pub failed_bytes: u64,
    /// The runs without a file among `failed_files`.
    #[serde(default)]
    pub failed_runs: u64,
    /// The month's files that no route has taken, or whose delivery was skipped in a retry.
    #[serde(default)]
    pub undelivered_files: u64,
    #[serde(default)]
    pub undelivered_bytes: u64,
    /// The month's uploads that have not got their final name. They are not among the received files.
    #[serde(default)]
    pub unnamed_files: u64,
    #[serde(default)]
    pub unnamed_bytes: u64,
    /// The month's transfers that are held now.
    #[serde(default)]
    pub held_files: u64,
    #[serde(default)]
    pub held_bytes: u64,
    /// Deadlines of expected files that were met in time.
    pub deadlines_met: u64,
    /// Deadlines whose files came too late.
    pub deadlines_late: u64,
    /// Deadlines whose files have not come.
    pub deadlines_missing: u64,
}

impl ReportFigures {
    /// Adds two rows. Sums stop at the largest number.
    pub fn plus(self, other: Self) -> Self {
        let sum = |field: fn(&Self) -> u64| field(&self).saturating_add(field(&other));
        Self {
            received_files: sum(|row| row.received_files),
            received_bytes: sum(|row| row.received_bytes),
            delivered_files: sum(|row| row.delivered_files),
            delivered_bytes: sum(|row| row.delivered_bytes),
            provided_files: sum(|row| row.provided_files),
            provided_bytes: sum(|row| row.provided_bytes),
            failed_files: sum(|row| row.failed_files),
            failed_bytes: sum(|row| row.failed_bytes),
            failed_runs: sum(|row| row.failed_runs),
            undelivered_files: sum(|row| row.undelivered_files),
            undelivered_bytes: sum(|row| row.undelivered_bytes),
            unnamed_files: sum(|row| row.unnamed_files),
            unnamed_bytes: sum(|row| row.unnamed_bytes),
            held_files: sum(|row| row.held_files),
            held_bytes: sum(|row| row.held_bytes),
            deadlines_met: sum(|row| row.deadlines_met),
            deadlines_late: sum(|row| row.deadlines_late),
            deadlines_missing: sum(|row| row.deadlines_missing),
        }
    }

    /// The number of failures that are files.
    pub fn failed_without_runs(&self) -> u64 {
        self.failed_files.saturating_sub(self.failed_runs)
    }

    /// The number of deadlines that have passed.
    pub fn deadlines(&self) -> u64 {
        self.deadlines_met + self.deadlines_late + self.deadlines_missing
    }
}
