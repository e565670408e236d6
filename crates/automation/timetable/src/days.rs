//! The day-of-month and weekday fields of a cron line, including `L`, `W` and `#`.

use jiff::civil::{Date, Weekday};

use crate::TimetableError;
use crate::field::{CronField, DAY, QUARTZ_WEEKDAY, WEEKDAY, bits_of, has};

/// Limits the work that a search does for each calendar day. This many rules are enough to list every day, counted from both ends of the month.
const DAY_RULES_MAX: usize = 64;
const SHORT_NAMES: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const SATURDAY: i8 = 6;

/// How a dialect numbers the weekdays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WeekdayNumbering {
    /// Sunday is 0 and 7.
    Crontab,
    /// As in crontab, but `*/2` begins with Monday.
    Spring,
    /// Sunday is 1, and `L` alone is Saturday. AWS does the same.
    Quartz,
}

/// An item in the list of days or of weekdays. Sunday is 0.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DayRule {
    Days(u64),
    /// `L` and `L-2`.
    BeforeLastDay(i8),
    /// `15W`.
    WorkdayNear(i8),
    /// `LW` and `L-2W`.
    WorkdayNearEnd(i8),
    Weekdays(u64),
    /// `friL`.
    LastWeekday(i8),
    /// `mon#2`.
    NthWeekday(i8, i8),
}

fn rules(
    list: &str,
    field: &CronField,
    parse: impl Fn(&str) -> Option<DayRule>,
) -> Result<Vec<DayRule>, TimetableError> {
    if list.split(',').count() > DAY_RULES_MAX {
        return Err(field.invalid(list));
    }
    list.split(',').map(|item| parse(item).ok_or_else(|| field.invalid(item))).collect()
}

impl DayRule {
    pub(crate) fn of_month(list: &str) -> Result<Vec<Self>, TimetableError> {
        let day = |text: &str| DAY.value(text).map(|day| day as i8);
        let before_last = |text: &str| if text == "l" { Some(0) } else { day(text.strip_prefix("l-")?) };
        rules(list, &DAY, |item| match item.strip_suffix('w') {
            Some(near) => before_last(near).map(Self::WorkdayNearEnd).or_else(|| day(near).map(Self::WorkdayNear)),
            None => before_last(item).map(Self::BeforeLastDay).or_else(|| Some(Self::Days(bits_of(DAY.item(item)?)))),
        })
    }

    pub(crate) fn of_week(list: &str, numbering: WeekdayNumbering) -> Result<Vec<Self>, TimetableError> {
        let field = if numbering == WeekdayNumbering::Quartz { &QUARTZ_WEEKDAY } else { &WEEKDAY };
        let weekday = |text: &str| field.value(text).map(|value| ((value - field.min) % 7) as i8);
        let weekdays = |item: &str| Some(Self::Weekdays(bits_of(field.item(item)?) >> field.min));
        rules(list, field, |item| match (item.split_once('#'), item.strip_suffix('l'), numbering) {
            (Some((day, nth)), ..) => {
                Some(Self::NthWeekday(weekday(day)?, nth.parse().ok().filter(|nth| (1..=5).contains(nth))?))
            }
            (_, Some(""), WeekdayNumbering::Quartz) => Some(Self::Weekdays(1 << SATURDAY)),
            (_, Some(day), _) => weekday(day).map(Self::LastWeekday),
            (_, _, WeekdayNumbering::Spring) => weekdays(&item.replace('*', "1-7")),
            _ => weekdays(item),
        })
    }

    pub(crate) fn matches(self, date: Date) -> bool {
        let weekday = date.weekday().to_sunday_zero_offset();
        let days_left = date.days_in_month() - date.day();
        match self {
            Self::Days(bits) => has(bits, date.day()),
            Self::BeforeLastDay(days) => days_left == days,
            Self::WorkdayNear(day) => workday_near(date, day) == Some(date.day()),
            Self::WorkdayNearEnd(days) => workday_near(date, date.days_in_month() - days) == Some(date.day()),
            Self::Weekdays(bits) => has(bits, weekday),
            Self::LastWeekday(wanted) => weekday == wanted && days_left < 7,
            Self::NthWeekday(wanted, nth) => weekday == wanted && (date.day() + 6) / 7 == nth,
        }
    }
}

/// The nearest weekday (Monday to Friday) within the month of `date`. `None` if the month has no such `day`.
fn workday_near(date: Date, day: i8) -> Option<i8> {
    Some(match Date::new(date.year(), date.month(), day).ok()?.weekday() {
        Weekday::Saturday if day == 1 => 3,
        Weekday::Saturday => day - 1,
        Weekday::Sunday if day == date.days_in_month() => day - 2,
        Weekday::Sunday => day + 1,
        _ => day,
    })
}

/// Formats weekdays by name, because names mean the same in every dialect.
pub(crate) fn in_names(rules: &[DayRule]) -> String {
    let mut bits = 0;
    let mut others = Vec::new();
    for rule in rules {
        match *rule {
            DayRule::Weekdays(more) => bits |= more,
            DayRule::LastWeekday(day) => others.push(format!("{}L", SHORT_NAMES[day as usize])),
            DayRule::NthWeekday(day, nth) => others.push(format!("{}#{nth}", SHORT_NAMES[day as usize])),
            _ => {}
        }
    }
    let days: Vec<usize> = (0..7).filter(|day| has(bits, *day as i8)).collect();
    let runs = days.chunk_by(|day, next| day + 1 == *next).map(|run| match run {
        [first, .., last] => format!("{}-{}", SHORT_NAMES[*first], SHORT_NAMES[*last]),
        _ => SHORT_NAMES[run[0]].to_owned(),
    });
    runs.chain(others).collect::<Vec<_>>().join(",")
}
