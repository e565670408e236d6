//! Maintenance windows: periods in local time that recur each week, or happen once.

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

use crate::{TimetableError, Zone};

const WINDOWS_MAX: usize = 64;
const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// Windows that follow each other without a gap count as one, up to this number.
const CHAINED_MAX: usize = 32;

#[derive(Clone, Debug)]
pub struct Windows {
    windows: Vec<Window>,
    time_zone: TimeZone,
}

#[derive(Clone, Debug)]
enum Window {
    /// Begins on each of the days, counted from Monday, and ends `days_later`.
    Weekly {
        days: Vec<i8>,
        from: Time,
        days_later: i8,
        until: Time,
    },
    Once {
        from: DateTime,
        until: DateTime,
    },
}

fn weekday(text: &str) -> Option<i8> {
    let text = text.trim().to_ascii_lowercase();
    WEEKDAYS.iter().position(|name| *name == text || name[..3] == text).map(|day| day as i8)
}

fn weekdays(text: &str) -> Option<Vec<i8>> {
    let (first, last) = match text.split_once('-') {
        _ if text.eq_ignore_ascii_case("daily") => (0, 6),
        Some((first, last)) => (weekday(first)?, weekday(last)?),
        None => (weekday(text)?, weekday(text)?),
    };
    Some((0..=(last - first).rem_euclid(7)).map(|later| (first + later) % 7).collect())
}

fn date(text: &str) -> Option<Date> {
    // The parser would also accept a date with a time.
    text.parse().ok().filter(|_| text.len() == "2027-01-09".len())
}

/// Splits `DAY HH:MM` into the day, which may be empty, and the time. Also returns whether the time is `24:00`.
fn day_and_time(text: &str) -> Option<(&str, Time, bool)> {
    let (day, time) = text.trim().rsplit_once(' ').unwrap_or(("", text.trim()));
    let (hour, minute) = time.split_once(':').filter(|(_, minute)| minute.len() == 2)?;
    let hour: i8 = hour.parse().ok()?;
    let minute: i8 = minute.parse().ok()?;
    let is_end_of_day = (hour, minute) == (24, 0);
    Some((day.trim(), Time::new(if is_end_of_day { 0 } else { hour }, minute, 0, 0).ok()?, is_end_of_day))
}

impl Window {
    fn parse(text: &str) -> Option<Self> {
        let (start, end) = text.split_at_checked(text.find(':')? + ":MM".len())?;
        let (first_day, from, _) = day_and_time(start).filter(|(.., is_end_of_day)| !is_end_of_day)?;
        let (last_day, until, is_end_of_day) = day_and_time(end.trim_start().strip_prefix('-')?)?;
        // Equal times could mean no time or a whole day.
        if last_day.is_empty() && until == from && !is_end_of_day {
            return None;
        }
        let is_next_day = is_end_of_day || (last_day.is_empty() && until < from);
        if let Some(first) = date(first_day) {
            let last = if last_day.is_empty() { first } else { date(last_day)? };
            let last = if is_next_day { last.tomorrow().ok()? } else { last };
            let from = first.to_datetime(from);
            let until = last.to_datetime(until);
            return (from < until).then_some(Self::Once { from, until });
        }
        let days = weekdays(first_day)?;
        let between = match days[..] {
            _ if last_day.is_empty() => 0,
            [first] => (weekday(last_day)? - first).rem_euclid(7),
            _ => return None,
        };
        let days_later = between + i8::from(is_next_day);
        (days_later > 0 || from < until).then_some(Self::Weekly { days, from, days_later, until })
    }

    /// The occurrences that may include a time of this day.
    fn around(&self, today: Date) -> Vec<(DateTime, DateTime)> {
        match self {
            Self::Once { from, until } => vec![(*from, *until)],
            Self::Weekly { days, from, days_later, until } => (0..=*days_later)
                .filter_map(|ago| today.checked_sub(i64::from(ago).days()).ok())
                .filter(|day| days.contains(&day.weekday().to_monday_zero_offset()))
                .filter_map(|day| {
                    let last = day.checked_add(i64::from(*days_later).days()).ok()?;
                    Some((day.to_datetime(*from), last.to_datetime(*until)))
                })
                .collect(),
        }
    }
}

impl Windows {
    pub fn parse(texts: &[String], zone: &Zone) -> Result<Self, TimetableError> {
        if texts.len() > WINDOWS_MAX {
            return Err(TimetableError::TooManyWindows(WINDOWS_MAX));
        }
        let window = |text: &String| Window::parse(text).ok_or_else(|| TimetableError::InvalidWindow(text.clone()));
        Ok(Self { windows: texts.iter().map(window).collect::<Result<_, _>>()?, time_zone: zone.time_zone() })
    }

    /// The end of the maintenance that is in progress at this time, if there is one.
    pub fn end_of_current(&self, now_ms: u64) -> Option<u64> {
        std::iter::successors(self.end_at(now_ms), |end_ms| self.end_at(*end_ms)).take(CHAINED_MAX).last()
    }

    fn end_at(&self, at_ms: u64) -> Option<u64> {
        let at = Timestamp::from_millisecond(i64::try_from(at_ms).ok()?).ok()?;
        let today = self.time_zone.to_datetime(at).date();
        let instant = |local: DateTime| self.time_zone.to_timestamp(local).ok();
        let periods = self.windows.iter().flat_map(|window| window.around(today));
        let periods = periods.filter_map(|(from, until)| Some(instant(from)?..instant(until)?));
        let end = periods.filter(|period| period.contains(&at)).map(|period| period.end).max()?;
        u64::try_from(end.as_millisecond()).ok()
    }
}
