//! The local times that a cron line matches.

use std::collections::BTreeSet;

use jiff::civil::{Date, DateTime, Time};

use crate::days::DayRule;
use crate::field::{HOUR, MINUTE, MONTH, SECOND, YEAR, has};
use crate::line::{CronLine, is_wildcard, normalised};
use crate::{Holidays, TimetableError};

#[derive(Clone, Debug)]
pub(crate) struct Cron {
    seconds: u64,
    minutes: u64,
    hours: u64,
    months: u64,
    /// `None`: every year.
    years: Option<BTreeSet<i16>>,
    days: Vec<DayRule>,
    weekdays: Vec<DayRule>,
    either_day: bool,
    /// The hour field begins with `*`, or lists all hours.
    pub has_wildcard_hours: bool,
}

impl Cron {
    pub(crate) fn new(line: &CronLine<'_>) -> Result<Self, TimetableError> {
        let hours = HOUR.bits(&normalised(line.hour))?;
        let days = DayRule::of_month(&normalised(line.day))?;
        let weekdays = normalised(line.required_weekdays().unwrap_or(line.weekday));
        Ok(Self {
            seconds: SECOND.bits(&normalised(line.second))?,
            minutes: MINUTE.bits(&normalised(line.minute))?,
            hours,
            months: MONTH.bits(&normalised(line.month))?,
            weekdays: DayRule::of_week(&weekdays, line.numbering())?,
            years: Some(normalised(line.year)).filter(|list| list != "*").map(|list| YEAR.values(&list)).transpose()?,
            either_day: line.takes_either_day(),
            has_wildcard_hours: is_wildcard(line.hour) || hours.count_ones() == 24,
            days,
        })
    }

    /// The first matching local time from `start` on. Unless the line names years, the search ends with `last_year`.
    pub(crate) fn first_from(&self, start: DateTime, last_year: i16, holidays: &Holidays) -> Option<DateTime> {
        let last_year = self.years.as_ref().and_then(|years| years.last().copied()).unwrap_or(last_year);
        let mut date = start.date();
        let mut earliest = start.time();
        while date.year() <= last_year {
            if self.years.as_ref().is_some_and(|years| !years.contains(&date.year())) {
                date = date.last_of_year();
            } else if !has(self.months, date.month()) {
                date = date.last_of_month();
            } else if self.matches_day(date)
                && !holidays.contains(date)
                && let Some(time) = self.time_from(earliest)
            {
                return Some(date.to_datetime(time));
            }
            (date, earliest) = (date.tomorrow().ok()?, Time::midnight());
        }
        None
    }

    fn matches_day(&self, date: Date) -> bool {
        let [day, weekday] = [&self.days, &self.weekdays].map(|rules| rules.iter().any(|rule| rule.matches(date)));
        if self.either_day { day || weekday } else { day && weekday }
    }

    fn time_from(&self, start: Time) -> Option<Time> {
        let values = |bits: u64, first: i8| (first..60).filter(move |value| has(bits, *value));
        for hour in values(self.hours, start.hour()) {
            for minute in values(self.minutes, if hour == start.hour() { start.minute() } else { 0 }) {
                let first = if (hour, minute) == (start.hour(), start.minute()) { start.second() } else { 0 };
                if let Some(second) = values(self.seconds, first).next() {
                    return Time::new(hour, minute, second, 0).ok();
                }
            }
        }
        None
    }
}
