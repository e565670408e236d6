//! Days and working days before or after the day of a run, as in `{date-1d}` and `{date+2wd(target)}`.

use flotilla_timetable::Holidays;
use jiff::civil::{Date, Weekday};
use jiff::{ToSpan, ZonedDateTime};

/// Ends the search in a calendar that has hardly any working day.
const SEARCHED_DAYS_MAX: usize = 3660;

#[derive(Clone, Copy, Debug)]
pub(super) struct DayOffset<'a> {
    /// 1 or -1.
    direction: i32,
    days: u16,
    counts_working_days: bool,
    pub(super) calendar: Option<&'a str>,
}

impl<'a> DayOffset<'a> {
    /// Also returns the rest of the placeholder, which holds its format and zone.
    pub(super) fn parse(placeholder: &'a str) -> Option<(Self, &'a str)> {
        let signed = placeholder.strip_prefix("date")?;
        let unsigned = signed.strip_prefix(['+', '-'])?;
        let (digits, unit) = unsigned.split_at(unsigned.find(|one: char| !one.is_ascii_digit())?);
        let (calendar, rest) = match unit.strip_prefix("wd(") {
            Some(rest) => rest.split_once(')').map(|(calendar, rest)| (Some(calendar), rest))?,
            None => (None, unit.strip_prefix("wd").or(unit.strip_prefix('d'))?),
        };
        let offset = Self {
            direction: if signed.starts_with('-') { -1 } else { 1 },
            days: digits.parse::<u16>().ok().filter(|days| *days <= 999)?,
            counts_working_days: unit.starts_with("wd"),
            calendar,
        };
        (rest.is_empty() || rest.starts_with([':', '@'])).then_some((offset, rest))
    }

    /// Keeps the time of day. With 0 working days, a day off moves to the nearest working day in the offset's direction.
    pub(super) fn applied_to(self, time: &ZonedDateTime, holidays: &Holidays) -> Option<ZonedDateTime> {
        let is_counted = |day: &Date| {
            !self.counts_working_days
                || !(matches!(day.weekday(), Weekday::Saturday | Weekday::Sunday) || holidays.contains(*day))
        };
        let days = time.date().series(self.direction.days()).take(SEARCHED_DAYS_MAX).skip(usize::from(self.days > 0));
        let day = days.filter(is_counted).nth(usize::from(self.days.saturating_sub(1)))?;
        time.with().date(day).build().ok()
    }
}
