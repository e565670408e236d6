//! Local days on which a schedule does not fire. Firings on such days are dropped, not moved.

use std::collections::BTreeSet;

use jiff::civil::Date;

use crate::TimetableError;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holidays {
    dates: BTreeSet<Date>,
    /// Month and day.
    yearly: BTreeSet<(i8, i8)>,
}

impl Holidays {
    /// Reads days such as `2027-03-26`, or `12-25` for every year.
    pub fn parse(days: &[String]) -> Result<Self, TimetableError> {
        let mut holidays = Self::default();
        for day in days.iter().map(|day| day.trim()) {
            // 2000 is a leap year, so 29 February parses.
            match (day.len(), day.parse::<Date>(), format!("2000-{day}").parse::<Date>()) {
                (10, Ok(date), _) => holidays.dates.insert(date),
                (5, _, Ok(date)) => holidays.yearly.insert((date.month(), date.day())),
                _ => return Err(TimetableError::InvalidHoliday(day.to_owned())),
            };
        }
        Ok(holidays)
    }

    /// The end, in UTC, of the last year for which single dates are listed. `None` if all holidays recur.
    pub fn end_ms(&self) -> Option<u64> {
        let next_year = self.dates.last()?.last_of_year().tomorrow().ok()?;
        u64::try_from(next_year.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok()?.timestamp().as_millisecond()).ok()
    }

    pub fn contains(&self, date: Date) -> bool {
        self.dates.contains(&date) || self.yearly.contains(&(date.month(), date.day()))
    }
}
