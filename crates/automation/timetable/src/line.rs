//! A cron line split into its fields. The number of fields, or an enclosing `cron(…)`, determines their order.

use std::fmt;

use crate::TimetableError;
use crate::days::WeekdayNumbering;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CronLayout {
    /// Minute, hour, day, month and weekday.
    Crontab,
    /// Seconds come first, as in Spring and Quartz.
    WithSeconds,
    /// Seconds come first and years last, as in Quartz.
    WithYears,
    /// AWS's `cron(…)`: no seconds, and years last.
    Amazon,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct CronLine<'a> {
    pub(crate) layout: CronLayout,
    pub(crate) second: &'a str,
    pub(crate) minute: &'a str,
    pub(crate) hour: &'a str,
    pub(crate) day: &'a str,
    pub(crate) month: &'a str,
    pub(crate) weekday: &'a str,
    pub(crate) year: &'a str,
}

/// The text between the brackets of `name(…)`.
pub(crate) fn argument_of<'a>(name: &str, expression: &'a str) -> Option<&'a str> {
    let (start, rest) = expression.split_once('(')?;
    rest.strip_suffix(')').filter(|_| start.trim_end().eq_ignore_ascii_case(name))
}

impl<'a> CronLine<'a> {
    pub(crate) fn split(expression: &'a str) -> Result<Self, TimetableError> {
        let expression = expression.trim();
        let expanded = match expression.to_ascii_lowercase().as_str() {
            "@hourly" => "0 * * * *",
            "@daily" | "@midnight" => "0 0 * * *",
            "@weekly" => "0 0 * * 0",
            "@monthly" => "0 0 1 * *",
            "@yearly" | "@annually" => "0 0 1 1 *",
            other if other.starts_with('@') => return Err(TimetableError::UnknownShorthand(expression.to_owned())),
            _ => expression,
        };
        let wrapped = argument_of("cron", expanded);
        let fields: Vec<_> = wrapped.unwrap_or(expanded).split_whitespace().collect();
        let (layout, second, rest, year) = match (wrapped, &fields[..]) {
            (Some(_), [rest @ .., year]) if rest.len() == 5 => (CronLayout::Amazon, "0", rest, *year),
            (Some(_), _) => return Err(TimetableError::AmazonFieldCount(fields.len())),
            (None, [second, rest @ .., year]) if rest.len() == 5 => (CronLayout::WithYears, *second, rest, *year),
            (None, [second, rest @ ..]) if rest.len() == 5 => (CronLayout::WithSeconds, *second, rest, "*"),
            (None, rest) => (CronLayout::Crontab, "0", rest, "*"),
        };
        let [minute, hour, day, month, weekday] = *rest else { return Err(TimetableError::FieldCount(fields.len())) };
        Ok(Self { layout, second, minute, hour, day, month, weekday, year })
    }

    /// The weekday numbering used to evaluate the line.
    pub(crate) fn numbering(&self) -> WeekdayNumbering {
        match self.layout {
            CronLayout::Crontab | CronLayout::WithSeconds => WeekdayNumbering::Crontab,
            CronLayout::WithYears | CronLayout::Amazon => WeekdayNumbering::Quartz,
        }
    }

    /// The weekdays after a `+` prefix, which means that both the day and the weekday must match. `+5` is just a number.
    pub(crate) fn required_weekdays(&self) -> Option<&'a str> {
        self.weekday.strip_prefix('+').filter(|rest| rest.starts_with(char::is_alphabetic))
    }

    /// As in crontab: if neither day field begins with `*`, only one of them has to match.
    pub(crate) fn takes_either_day(&self) -> bool {
        !is_wildcard(self.day) && !is_wildcard(self.weekday) && self.required_weekdays().is_none()
    }
}

pub(crate) fn is_wildcard(field: &str) -> bool {
    field.starts_with(['*', '?'])
}

/// Normalises a field for the parsers.
pub(crate) fn normalised(field: &str) -> String {
    field.to_ascii_lowercase().replace('?', "*")
}

impl fmt::Display for CronLine<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { layout, second, minute, hour, day, month, weekday, year } = self;
        let five = format!("{minute} {hour} {day} {month} {weekday}");
        match layout {
            CronLayout::Crontab => formatter.write_str(&five),
            CronLayout::WithSeconds => write!(formatter, "{second} {five}"),
            CronLayout::WithYears => write!(formatter, "{second} {five} {year}"),
            CronLayout::Amazon => write!(formatter, "cron({five} {year})"),
        }
    }
}
