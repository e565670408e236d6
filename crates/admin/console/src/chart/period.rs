//! The period that a chart covers, divided into steps that are wide enough to be visible.

use flotilla_api::{from_ms, to_ms};
use jiff::Timestamp;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// A period that the user can select.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Period {
    /// The value in the URL.
    pub(crate) value: &'static str,
    pub(crate) name: &'static str,
    pub(crate) length_ms: u64,
    pub(crate) step_ms: u64,
    /// The labels at the start and in the middle of the time axis. Periods without labels show dates.
    marks: Option<[&'static str; 2]>,
}

pub(crate) const PERIODS: [Period; 4] = [
    Period {
        value: "1h",
        name: "1 hour",
        length_ms: HOUR_MS,
        step_ms: MINUTE_MS,
        marks: Some(["60 min ago", "30 min ago"]),
    },
    Period {
        value: "24h",
        name: "24 hours",
        length_ms: DAY_MS,
        step_ms: HOUR_MS / 2,
        marks: Some(["24 h ago", "12 h ago"]),
    },
    Period { value: "7d", name: "7 days", length_ms: 7 * DAY_MS, step_ms: 3 * HOUR_MS, marks: None },
    Period { value: "30d", name: "30 days", length_ms: 30 * DAY_MS, step_ms: 12 * HOUR_MS, marks: None },
];

impl Period {
    pub(crate) const HOUR: Self = PERIODS[0];
    pub(crate) const DAY: Self = PERIODS[1];
    pub(crate) const MONTH_BY_DAY: Self = Self { step_ms: DAY_MS, ..PERIODS[3] };

    /// Falls back to the last hour for an unknown value.
    pub(crate) fn of_value(value: &str) -> Self {
        PERIODS.into_iter().find(|period| period.value == value).unwrap_or(Self::HOUR)
    }

    pub(crate) fn since_ms(self, now: Timestamp) -> u64 {
        to_ms(now).saturating_sub(self.length_ms)
    }

    pub(super) fn steps(self) -> usize {
        (self.length_ms / self.step_ms) as usize
    }

    /// The labels of a time axis that begins at `start_ms`. Dates are in UTC, like the steps.
    pub(super) fn marks(self, start_ms: u64) -> [String; 3] {
        let date = |passed_ms: u64| from_ms(start_ms + passed_ms).strftime("%-d %b").to_string();
        let [start, middle] =
            self.marks.map_or_else(|| [0, self.length_ms / 2].map(date), |marks| marks.map(str::to_owned));
        [start, middle, "now".to_owned()]
    }
}
