//! Parses human-readable durations: `90`, `120 s`, `2m`, `1h30m`, `2 min`, `1 day`, `3 months`.
//!
//! `m` means minutes, and `M` is rejected. A day has 24 hours. A month has 30 days and a year 365, unless the duration is subtracted from a
//! date.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo, Timestamp, tz::TimeZone};

use crate::Mismatch;

const REMEDY: &str = "write a number and its unit, such as 90s, 2m, 1h30m, 7d, 2 weeks, 3 months or 1 year";
const DAY_S: u64 = 86_400;

/// Parses a duration. The unit is required.
pub fn parse_duration(text: &str) -> Result<Duration, Mismatch> {
    check_unambiguous(text)?;
    read(text).and_then(length).ok_or_else(|| Mismatch::new(format!("\"{text}\" is not a duration"), REMEDY))
}

/// Whether a duration includes months or years, whose length depends on the date.
pub fn has_months(text: &str) -> bool {
    read(text).is_some_and(|span| span.get_years() != 0 || span.get_months() != 0)
}

/// Subtracts the duration `text` from `now_ms`, using the UTC calendar. Returns `None` if the result is before 1970.
pub(crate) fn before_ms(text: &str, now_ms: u64) -> Option<u64> {
    let now = Timestamp::from_millisecond(now_ms.try_into().ok()?).ok()?.to_zoned_datetime(TimeZone::UTC);
    now.checked_sub(read(text)?).ok()?.timestamp().as_millisecond().try_into().ok()
}

/// Rejects `M`, which many programs use for months, and the `m` in `1y6m`. After days or hours, both letters mean minutes.
pub(crate) fn check_unambiguous(text: &str) -> Result<(), Mismatch> {
    let units: Vec<_> = text.split(|letter: char| !letter.is_alphabetic()).filter(|unit| !unit.is_empty()).collect();
    let is_ambiguous = |(position, unit): (usize, &&str)| {
        let follows = |letters: &[char]| position > 0 && units[position - 1].starts_with(letters);
        *unit == "M" && !follows(&['d', 'D', 'h', 'H']) || *unit == "m" && follows(&['y', 'Y'])
    };
    if units.iter().enumerate().any(is_ambiguous) && text.contains(|letter: char| letter.is_ascii_digit()) {
        let message = format!("\"{text}\" is ambiguous, because its M can mean minutes or months");
        return Err(Mismatch::new(message, "write the unit as \"min\" or \"months\""));
    }
    Ok(())
}

/// Parses whole seconds. A number without a unit means seconds.
pub fn parse_seconds(text: &str) -> Result<u64, Mismatch> {
    if let Some(seconds) = number(text) {
        return Ok(seconds);
    }
    let duration = parse_duration(text)?;
    if duration.subsec_nanos() == 0 {
        return Ok(duration.as_secs());
    }
    Err(Mismatch::new(format!("\"{text}\" is not a whole number of seconds"), REMEDY))
}

/// Parses whole milliseconds. A number without a unit means milliseconds.
pub fn parse_milliseconds(text: &str) -> Result<u64, Mismatch> {
    if let Some(milliseconds) = number(text) {
        return Ok(milliseconds);
    }
    let duration = parse_duration(text)?;
    let milliseconds = u64::try_from(duration.as_millis()).ok();
    milliseconds
        .filter(|_| duration.subsec_nanos() % 1_000_000 == 0)
        .ok_or_else(|| Mismatch::new(format!("\"{text}\" is not a whole number of milliseconds"), REMEDY))
}

fn number(text: &str) -> Option<u64> {
    let text = text.trim();
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

pub(crate) fn read(text: &str) -> Option<Span> {
    let plain = text.trim().replace(char::is_whitespace, " ").to_lowercase();
    // Depending on the locale, `1,000 s` means one second or a thousand.
    let is_ambiguous = plain.split(',').skip(1).any(|rest| rest.starts_with(|next: char| next.is_ascii_digit()));
    // The parser also accepts negative durations, such as `2h ago`.
    let is_ahead = plain.starts_with(|first: char| first.is_ascii_digit()) && !plain.ends_with("ago");
    (is_ahead && !is_ambiguous).then(|| plain.parse().ok())?
}

fn length(span: Span) -> Option<Duration> {
    let months = u64::try_from(i32::from(span.get_years()) * 12 + span.get_months()).ok()?;
    let rest = span.years(0).months(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Some(Duration::try_from(rest).ok()? + Duration::from_secs((months / 12 * 365 + months % 12 * 30) * DAY_S))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_durations_are_parsed() {
        for (text, seconds) in [
            ("90", 90),
            (" 90 ", 90),
            ("0", 0),
            ("0s", 0),
            ("90s", 90),
            ("120 s", 120),
            ("120\u{a0}s", 120),
            ("2m", 120),
            ("2 MIN", 120),
            ("1H30M", 5400),
            ("2 min", 120),
            ("2 minutes", 120),
            ("1h30m", 5400),
            ("1 h 30 min", 5400),
            ("1.5h", 5400),
            ("1 hour, 30 minutes", 5400),
            ("2000ms", 2),
            ("7d", 604_800),
            ("1 day", 86_400),
            ("2w", 1_209_600),
            ("2 weeks", 14 * DAY_S),
            ("1mo", 30 * DAY_S),
            ("3 Months", 90 * DAY_S),
            ("12 months", 365 * DAY_S),
            ("1y", 365 * DAY_S),
            ("2 years, 1 month, 1 day", 761 * DAY_S),
            ("3650d", 315_360_000),
        ] {
            assert_eq!(parse_seconds(text), Ok(seconds), "{text}");
        }
        for (text, milliseconds) in [("1500", 1500), ("1500 ms", 1500), ("1.5s", 1500), ("1 s", 1000), ("2m", 120_000)]
        {
            assert_eq!(parse_milliseconds(text), Ok(milliseconds), "{text}");
        }
    }

    #[test]
    fn errors_list_the_accepted_forms() {
        for text in [
            "",
            "s",
            "-5m",
            "+5m",
            "5m ago",
            "1.5",
            "1,5 h",
            "1,000 s",
            "5 parsecs",
            "5ä",
            "1.5 years",
            "2m30",
            "1500ms",
            "soon",
            "99999999999999999999",
            "99999999999999999999s",
            "9999999999999999999d",
        ] {
            let refused = parse_seconds(text).unwrap_err();
            assert!(refused.remedy.contains("1h30m"), "{text}: {refused}");
        }
        assert!(parse_milliseconds("1.5ms").is_err());
        assert!(parse_duration("90").is_err(), "no unit is implied");
    }

    #[test]
    fn a_unit_that_could_mean_minutes_or_months_is_rejected() {
        for text in ["3M", "3 M", " 3M ", "1Y6M", "1y6m", "3M 2d", "P3M"] {
            assert!(parse_seconds(text).unwrap_err().message.contains("ambiguous"), "{text}");
        }
    }

    #[test]
    fn ages_follow_the_calendar() {
        let ms = |date: &str| format!("{date}T06:00Z").parse::<Timestamp>().unwrap().as_millisecond() as u64;
        for (age, now, then) in [
            ("3 months", "2026-09-30", "2026-06-30"),
            ("1 month", "2026-03-31", "2026-02-28"),
            ("10 years", "2026-01-01", "2016-01-01"),
            ("2 weeks", "2026-01-01", "2025-12-18"),
        ] {
            assert_eq!(before_ms(age, ms(now)), Some(ms(then)), "{age}");
        }
        assert_eq!(before_ms("100 years", ms("2026-01-01")), None);
    }
}
