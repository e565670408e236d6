//! Cron expressions in local time, with the meaning of crontab(5), and `?`, `L` and `#` as in Quartz.

use jiff::civil::{Date, DateTime, Time};

use crate::{Holidays, TimetableError};

struct CronField {
    name: &'static str,
    min: i8,
    max: i8,
    /// Names of the values from `min` on, of which three letters suffice.
    names: &'static str,
}

const SECOND: CronField = CronField { name: "second", min: 0, max: 59, names: "" };
const MINUTE: CronField = CronField { name: "minute", min: 0, max: 59, names: "" };
const HOUR: CronField = CronField { name: "hour", min: 0, max: 23, names: "" };
const DAY: CronField = CronField { name: "day of the month", min: 1, max: 31, names: "" };
const MONTH: CronField = CronField {
    name: "month",
    min: 1,
    max: 12,
    names: "january february march april may june july august september october november december",
};
/// Sunday is both 0 and 7.
const WEEKDAY: CronField =
    CronField { name: "weekday", min: 0, max: 7, names: "sunday monday tuesday wednesday thursday friday saturday" };

impl CronField {
    /// Returns a bit for each value.
    fn parse(&self, list: &str) -> Result<u64, TimetableError> {
        list.split(',').try_fold(0, |bits, item| Ok(bits | self.item(item).ok_or_else(|| self.invalid(item))?))
    }

    fn item(&self, item: &str) -> Option<u64> {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let step = step.parse::<i8>().ok().filter(|step| (1..=self.max + 1).contains(step))?;
        let (first, last) = match range.split_once('-') {
            Some((first, last)) => (self.value(first)?, self.value(last)?),
            None if range == "*" => (self.min, self.max),
            None if range == item => (self.value(range)?, self.value(range)?),
            None => (self.value(range)?, self.max),
        };
        // Ranges such as 22-2 and fri-mon wrap around.
        let period = if self.name == WEEKDAY.name { 7 } else { self.max - self.min + 1 };
        let last = if last < first { last + period } else { last };
        Some(
            (first..=last)
                .step_by(step as usize)
                .fold(0, |bits, value| bits | 1 << ((value - self.min) % period + self.min)),
        )
    }

    fn value(&self, text: &str) -> Option<i8> {
        let named = self.names.split(' ').zip(self.min..).find(|(name, _)| text.len() >= 3 && name.starts_with(text));
        named.map(|(_, value)| value).or(text.parse().ok()).filter(|value| (self.min..=self.max).contains(value))
    }

    fn invalid(&self, text: &str) -> TimetableError {
        TimetableError::InvalidField { field: self.name, text: text.to_owned(), min: self.min, max: self.max }
    }
}

/// An item in the list of days or of weekdays.
#[derive(Clone, Copy, Debug)]
enum DayRule {
    Days(u64),
    /// `L` and `L-2`.
    BeforeLastDay(i8),
    Weekdays(u64),
    /// `5L`.
    LastWeekday(i8),
    /// `mon#2`.
    NthWeekday(i8, i8),
}

impl DayRule {
    fn of_month(item: &str) -> Option<Self> {
        match item.strip_prefix("l-") {
            Some(days) => DAY.value(days).map(Self::BeforeLastDay),
            None if item == "l" => Some(Self::BeforeLastDay(0)),
            None => DAY.item(item).map(Self::Days),
        }
    }

    fn of_week(item: &str) -> Option<Self> {
        if let Some((weekday, nth)) = item.split_once('#') {
            return Some(Self::NthWeekday(
                WEEKDAY.value(weekday)? % 7,
                nth.parse().ok().filter(|nth| (1..=5).contains(nth))?,
            ));
        }
        match item.strip_suffix('l') {
            Some(weekday) => Some(Self::LastWeekday(WEEKDAY.value(weekday)? % 7)),
            None => WEEKDAY.item(item).map(Self::Weekdays),
        }
    }

    fn matches(self, date: Date) -> bool {
        let (weekday, days_left) = (date.weekday().to_sunday_zero_offset(), date.days_in_month() - date.day());
        match self {
            Self::Days(bits) => has(bits, date.day()),
            Self::BeforeLastDay(days) => days_left == days,
            Self::Weekdays(bits) => has(bits, weekday),
            Self::LastWeekday(wanted) => weekday == wanted && days_left < 7,
            Self::NthWeekday(wanted, nth) => weekday == wanted && (date.day() + 6) / 7 == nth,
        }
    }
}

/// Bounds the work for each day of a search. Every day, counted from both ends of the month, fits.
const DAY_RULES_MAX: usize = 64;

#[derive(Clone, Debug)]
pub(crate) struct Cron {
    seconds: u64,
    minutes: u64,
    hours: u64,
    months: u64,
    days: Vec<DayRule>,
    weekdays: Vec<DayRule>,
    /// If neither day field begins with `*`, a match of either suffices.
    either_day: bool,
    /// The hour field begins with `*`, or lists all hours.
    pub has_wildcard_hours: bool,
}

impl Cron {
    pub(crate) fn parse(expression: &str) -> Result<Self, TimetableError> {
        let expression = expression.trim().to_ascii_lowercase().replace('?', "*");
        let expanded = match expression.as_str() {
            "@hourly" => "0 * * * *",
            "@daily" | "@midnight" => "0 0 * * *",
            "@weekly" => "0 0 * * 0",
            "@monthly" => "0 0 1 * *",
            "@yearly" | "@annually" => "0 0 1 1 *",
            other if other.starts_with('@') => return Err(TimetableError::UnknownShorthand(expression)),
            other => other,
        };
        let mut fields: Vec<_> = expanded.split_whitespace().collect();
        if fields.len() == 5 {
            fields.insert(0, "0");
        }
        let [second, minute, hour, day, month, weekday] = fields[..] else {
            return Err(TimetableError::FieldCount(fields.len()));
        };
        let rules = |list: &str, field: &CronField, parse: fn(&str) -> Option<DayRule>| {
            if list.split(',').count() > DAY_RULES_MAX {
                return Err(field.invalid(list));
            }
            list.split(',').map(|item| parse(item).ok_or_else(|| field.invalid(item))).collect()
        };
        let hours = HOUR.parse(hour)?;
        Ok(Self {
            seconds: SECOND.parse(second)?,
            minutes: MINUTE.parse(minute)?,
            hours,
            months: MONTH.parse(month)?,
            days: rules(day, &DAY, DayRule::of_month)?,
            weekdays: rules(weekday, &WEEKDAY, DayRule::of_week)?,
            either_day: !day.starts_with('*') && !weekday.starts_with('*'),
            has_wildcard_hours: hour.starts_with('*') || hours.count_ones() == 24,
        })
    }

    /// The first matching local time from `start` on, and in `last_year` at the latest.
    pub(crate) fn first_from(&self, start: DateTime, last_year: i16, holidays: &Holidays) -> Option<DateTime> {
        let (mut date, mut earliest) = (start.date(), start.time());
        while date.year() <= last_year {
            if !has(self.months, date.month()) {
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

fn has(bits: u64, value: i8) -> bool {
    bits & (1 << value) != 0
}
