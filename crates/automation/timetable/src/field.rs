//! One field of a cron line: values, lists, ranges and steps.

use std::collections::BTreeSet;

use crate::TimetableError;

pub(crate) struct CronField {
    name: &'static str,
    pub(crate) min: i16,
    max: i16,
    /// The names of the values, starting at `min`. Their first three letters suffice.
    names: &'static str,
}

const WEEKDAY_NAMES: &str = "sunday monday tuesday wednesday thursday friday saturday";

pub(crate) const SECOND: CronField = CronField { name: "second", min: 0, max: 59, names: "" };
pub(crate) const MINUTE: CronField = CronField { name: "minute", min: 0, max: 59, names: "" };
pub(crate) const HOUR: CronField = CronField { name: "hour", min: 0, max: 23, names: "" };
pub(crate) const DAY: CronField = CronField { name: "day of the month", min: 1, max: 31, names: "" };
pub(crate) const MONTH: CronField = CronField {
    name: "month",
    min: 1,
    max: 12,
    names: "january february march april may june july august september october november december",
};
/// Sunday is both 0 and 7.
pub(crate) const WEEKDAY: CronField = CronField { name: "weekday", min: 0, max: 7, names: WEEKDAY_NAMES };
/// Sunday is 1.
pub(crate) const QUARTZ_WEEKDAY: CronField = CronField { name: "weekday", min: 1, max: 7, names: WEEKDAY_NAMES };
pub(crate) const YEAR: CronField = CronField { name: "year", min: 1970, max: 2199, names: "" };

impl CronField {
    pub(crate) fn values(&self, list: &str) -> Result<BTreeSet<i16>, TimetableError> {
        let mut values = BTreeSet::new();
        for item in list.split(',') {
            values.extend(self.item(item).ok_or_else(|| self.invalid(item))?);
        }
        Ok(values)
    }

    /// Returns a bit set of the listed values. Not usable for years.
    pub(crate) fn bits(&self, list: &str) -> Result<u64, TimetableError> {
        Ok(bits_of(self.values(list)?))
    }

    pub(crate) fn item(&self, item: &str) -> Option<Vec<i16>> {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        let step = step.parse::<i16>().ok().filter(|step| (1..=self.max + 1).contains(step))?;
        let (first, last) = match range.split_once('-') {
            Some((first, last)) => (self.value(first)?, self.value(last)?),
            None if range == "*" => (self.min, self.max),
            None if range == item => (self.value(range)?, self.value(range)?),
            None => (self.value(range)?, self.max),
        };
        if last < first && self.name == YEAR.name {
            return None;
        }
        // Ranges such as 22-2 and fri-mon wrap around.
        let period = if self.name == WEEKDAY.name { 7 } else { self.max - self.min + 1 };
        let last = if last < first { last + period } else { last };
        Some((first..=last).step_by(step as usize).map(|value| (value - self.min) % period + self.min).collect())
    }

    pub(crate) fn value(&self, text: &str) -> Option<i16> {
        let named = self.names.split(' ').zip(self.min..).find(|(name, _)| text.len() >= 3 && name.starts_with(text));
        named.map(|(_, value)| value).or(text.parse().ok()).filter(|value| (self.min..=self.max).contains(value))
    }

    pub(crate) fn invalid(&self, text: &str) -> TimetableError {
        TimetableError::InvalidField { field: self.name, text: text.to_owned(), min: self.min, max: self.max }
    }
}

pub(crate) fn bits_of(values: impl IntoIterator<Item = i16>) -> u64 {
    values.into_iter().fold(0, |bits, value| bits | 1 << value)
}

pub(crate) fn has(bits: u64, value: i8) -> bool {
    bits & (1 << value) != 0
}
