//! Monthly figures of each account. They are counted as things happen, because the transfer log is too short to hold a month.
//!
//! `counting.rs` does the counting, and `docs/reference/monthly-report.md` defines each figure.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

use super::Transfers;
use super::undelivered::UndeliveredKind;
use crate::ids::TransferId;
use crate::invariants::Violation;
use crate::names::AccountName;
use crate::state::State;
use crate::{legacy, parameter_names};

/// A calendar month in UTC, stored as the number of months since January 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Month(u32);

impl Month {
    const FIRST_YEAR: u32 = 1970;

    /// The month that contains a time. Times beyond the year 9999 are clamped.
    pub fn containing(at_ms: u64) -> Self {
        let at = i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        let date = Offset::UTC.to_datetime(at.unwrap_or(Timestamp::MAX));
        Self((date.year() as u32 - Self::FIRST_YEAR) * 12 + date.month() as u32 - 1)
    }

    /// Parses a month such as `2026-11`.
    pub fn parse(text: &str) -> Option<Self> {
        let number = |digits: &str, length: usize| {
            let is_valid = digits.len() == length && digits.bytes().all(|byte| byte.is_ascii_digit());
            digits.parse::<u32>().ok().filter(|_| is_valid)
        };
        let (year, month) = text.split_once('-')?;
        let years = number(year, 4)?.checked_sub(Self::FIRST_YEAR)?;
        let month = number(month, 2).filter(|month| (1..=12).contains(month))?;
        Some(Self(years * 12 + month - 1))
    }

    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    pub fn previous(self) -> Option<Self> {
        self.0.checked_sub(1).map(Self)
    }

    /// The first millisecond of the month; `u64::MAX` beyond the year 9999.
    pub fn start_ms(self) -> u64 {
        let (year, month) = self.year_and_month();
        let date = i16::try_from(year).ok().and_then(|year| Date::new(year, month as i8, 1).ok());
        let start = date.and_then(|date| Offset::UTC.to_timestamp(date.at(0, 0, 0, 0)).ok());
        start.map_or(u64::MAX, |start| start.as_millisecond() as u64)
    }

    fn year_and_month(self) -> (u32, u32) {
        (Self::FIRST_YEAR + self.0 / 12, self.0 % 12 + 1)
    }
}

impl fmt::Display for Month {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (year, month) = self.year_and_month();
        write!(formatter, "{year}-{month:02}")
    }
}

/// A number of files and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Volume {
    pub files: u64,
    pub bytes: u64,
}

impl Volume {
    pub(crate) fn of_file(bytes: u64) -> Self {
        Self { files: 1, bytes }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self { files: self.files.saturating_add(other.files), bytes: self.bytes.saturating_add(other.bytes) }
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        Self { files: self.files.saturating_sub(other.files), bytes: self.bytes.saturating_sub(other.bytes) }
    }
}

/// The figures of one account in one month.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MonthlyFigures {
    /// Files that were uploaded or fetched.
    pub received: Volume,
    /// Files that the account's routes sent to a site or handed to an account.
    pub delivered: Volume,
    /// Files that the routes of other accounts put into this account.
    pub provided: Volume,
    /// The month's transfers whose [standing](crate::Transfer::standing) is a failure.
    pub failed: Volume,
    /// The month's files that no route takes, or whose delivery was skipped. A snapshot has this figure and the next in a later part.
    #[serde(skip)]
    pub undelivered: Volume,
    /// The month's uploads that have not got their final name.
    #[serde(skip)]
    pub unnamed: Volume,
    /// The runs without a file among `failed` whose rows have left the log. A snapshot has this figure in a part of its own.
    #[serde(skip)]
    pub evicted_failed_runs: u64,
}

impl MonthlyFigures {
    /// Whether the figures introduced with release 0.10 are in use.
    pub(crate) fn has_later_figures(&self) -> bool {
        [self.undelivered, self.unnamed] != [Volume::default(); 2]
    }

    pub(crate) fn volume_of(&mut self, kind: UndeliveredKind) -> &mut Volume {
        match kind {
            UndeliveredKind::NoRoute | UndeliveredKind::DeliverySkipped => &mut self.undelivered,
            UndeliveredKind::TemporaryName => &mut self.unnamed,
        }
    }
}

/// Unused later figures leave the digest as release 0.9 computes it.
impl Hash for MonthlyFigures {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.received, self.delivered, self.provided, self.failed).hash(hasher);
        if self.has_later_figures() {
            (self.undelivered, self.unnamed).hash(hasher);
        }
        if self.evicted_failed_runs > 0 {
            self.evicted_failed_runs.hash(hasher);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ReportRow {
    /// Earlier transfers never change the row. They predate the counting, or belong to a dropped row or to a removed account.
    pub(crate) first_transfer: TransferId,
    pub(crate) figures: MonthlyFigures,
}

/// How far back the monthly figures reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportStart {
    /// When the cluster began to count.
    pub since_ms: u64,
    /// The newest month that has lost a row to `Reports.maxRecords`.
    pub dropped: Option<Month>,
}

impl Transfers {
    pub fn monthly_figures(&self, account: &AccountName, month: Month) -> MonthlyFigures {
        self.report_rows.get(&(month, account.clone())).map(|row| row.figures).unwrap_or_default()
    }

    /// How many of each account's failures in a month are runs without a file. Accounts without any are left out.
    pub fn failed_runs(&self, month: Month) -> BTreeMap<&AccountName, u64> {
        let mut counts = BTreeMap::new();
        let keys = (month, AccountName::lowest())..(month.next(), AccountName::lowest());
        for ((_, account), row) in self.report_rows.range(keys) {
            if row.figures.evicted_failed_runs > 0 {
                counts.insert(account, row.figures.evicted_failed_runs);
            }
        }
        for run in self.failed().filter(|row| row.is_run() && Month::containing(row.stored_ms) == month) {
            if self.report_rows.get(&(month, run.account.clone())).is_some_and(|row| row.first_transfer <= run.id) {
                *counts.entry(&run.account).or_default() += 1;
            }
        }
        counts
    }
}

/// `None` while the cluster uses formats without monthly figures.
pub fn report_start(state: &State) -> Option<ReportStart> {
    // The first row stores this time, because the next upgrade changes the parameter.
    let upgraded = || {
        let formats = state.parameters.effective(parameter_names::FORMATS, None)?;
        legacy::has_full_records(state).then_some(ReportStart { since_ms: formats.changed_ms, dropped: None })
    };
    state.transfers.report_starts.get(&()).copied().or_else(upgraded)
}

/// Compares the counted failures with the transfer log. They are equal until the log drops its first row.
pub(crate) fn check_reports(state: &State) -> Result<(), Violation> {
    let mut logged = BTreeMap::<(Month, AccountName), u64>::new();
    for transfer in state.transfers.values().filter(|row| row.standing().state.is_failure()) {
        let key = (Month::containing(transfer.stored_ms), transfer.account.clone());
        if state.transfers.report_rows.get(&key).is_some_and(|row| row.first_transfer <= transfer.id) {
            *logged.entry(key).or_default() += 1;
        }
    }
    let is_whole = state.transfers.len() as u64 == state.header.last_transfer;
    for (key @ (month, account), row) in state.transfers.report_rows.iter() {
        let counted = row.figures.failed.files;
        let logged = logged.get(key).copied().unwrap_or(0);
        if counted < logged || (is_whole && counted > logged) {
            return Err(Violation(format!("{account} has {logged} failures in {month}, but {counted} are counted")));
        }
        if !state.partners.accounts().contains(account) {
            return Err(Violation(format!("figures of {month} belong to {account}, which is not an account")));
        }
    }
    Ok(())
}

pub(super) fn merged(one: &ReportRow, other: &ReportRow) -> ReportRow {
    let figures = MonthlyFigures {
        received: one.figures.received.plus(other.figures.received),
        delivered: one.figures.delivered.plus(other.figures.delivered),
        provided: one.figures.provided.plus(other.figures.provided),
        failed: one.figures.failed.plus(other.figures.failed),
        undelivered: one.figures.undelivered.plus(other.figures.undelivered),
        unnamed: one.figures.unnamed.plus(other.figures.unnamed),
        evicted_failed_runs: one.figures.evicted_failed_runs.saturating_add(other.figures.evicted_failed_runs),
    };
    ReportRow { first_transfer: one.first_transfer.min(other.first_transfer), figures }
}
