//! Parses times as people type them: `2026-12-28`, `2026-12-28 14:30`, `yesterday`, `1d`, `2 hours ago`, or RFC 3339.
//!
//! The caller passes the present with its time zone, which applies to every text without an offset. When the clocks change, a repeated time
//! means its first occurrence, and a skipped time moves forward by the length of the gap.

use jiff::civil::{Date, Time};
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};

use crate::Mismatch;
use crate::duration::{check_unambiguous, read};

const REMEDY: &str = "write a date such as 2026-12-28, '2026-12-28 14:30', yesterday, a duration such as 1d, \
    or RFC 3339 such as 2026-12-28T14:30:00Z";

/// The purpose of a time. It determines which end of a day a date means, and in which direction a duration counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeRole {
    /// The start of a period: a date means the start of that day, and a duration counts back.
    Since,
    /// The exclusive end of a period: a date includes that day, and a duration counts back.
    Until,
    /// A date includes that day, and a duration counts forward.
    Expiry,
}

/// The result of [`parse_time`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TypedTime {
    pub at: Timestamp,
    /// Whether the same text means another time tomorrow.
    pub is_relative: bool,
}

/// Parses a time. The zone of `now` applies if the text has no offset and names no zone.
pub fn parse_time(text: &str, role: TimeRole, now: &ZonedDateTime) -> Result<TypedTime, Mismatch> {
    let text = text.trim();
    if let Ok(at) = text.parse() {
        return Ok(TypedTime { at, is_relative: false });
    }
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (words, now) = match words.strip_suffix(" UTC").or_else(|| words.strip_suffix(" utc")) {
        Some(words) => (words, now.with_time_zone(TimeZone::UTC)),
        None => (words.as_str(), now.clone()),
    };
    if let Some(at) = of_date(words, role, now.time_zone()) {
        return Ok(TypedTime { at, is_relative: false });
    }
    let words = words.to_lowercase();
    let at = match of_named_day(&words, role, &now) {
        Some(at) => at,
        None => of_duration(text, &words, role, now.timestamp())?,
    };
    Ok(TypedTime { at, is_relative: true })
}

fn of_date(text: &str, role: TimeRole, zone: &TimeZone) -> Option<Timestamp> {
    if let Some((day, clock)) = text.split_once(' ')
        && day.len() == "2026-12-28".len()
        && let (Ok(date), Some(time)) = (day.parse(), clock_time(clock))
    {
        return instant(date, Some(time), role, zone);
    }
    let pieces = Pieces::parse(text).ok().filter(|pieces| pieces.offset().is_none())?;
    let named = pieces.to_time_zone().ok()?;
    instant(pieces.date(), pieces.time(), role, named.as_ref().unwrap_or(zone))
}

fn of_named_day(text: &str, role: TimeRole, now: &ZonedDateTime) -> Option<Timestamp> {
    let (day, time) = match text.split_once(' ') {
        Some((day, clock)) => (day, Some(clock_time(clock)?)),
        None => (text, None),
    };
    let date = match day {
        "yesterday" => now.date().yesterday().ok()?,
        "today" => now.date(),
        "tomorrow" => now.date().tomorrow().ok()?,
        _ => return None,
    };
    instant(date, time, role, now.time_zone())
}

/// Reads `9:30`, `14:30` or `14:30:15`.
fn clock_time(text: &str) -> Option<Time> {
    // The library's parser would ignore an offset.
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b':');
    let padding = if text.find(':')? == 1 { "0" } else { "" };
    format!("{padding}{text}").parse().ok().filter(|_| is_plain)
}

fn instant(date: Date, time: Option<Time>, role: TimeRole, zone: &TimeZone) -> Option<Timestamp> {
    let includes_day = match role {
        TimeRole::Since => false,
        TimeRole::Until => time.is_none(),
        // Spreadsheets write a date as midnight of that day.
        TimeRole::Expiry => time.is_none_or(|time| time == Time::midnight()),
    };
    let date = if includes_day { date.tomorrow().ok()? } else { date };
    zone.to_timestamp(date.to_datetime(time.unwrap_or_default())).ok()
}

/// `words` is `text` in lower case. A day has 24 hours, and months follow the calendar in UTC.
fn of_duration(text: &str, words: &str, role: TimeRole, now: Timestamp) -> Result<Timestamp, Mismatch> {
    if words == "now" {
        return Ok(now);
    }
    let back = words.strip_suffix(" ago").or_else(|| words.strip_prefix('-'));
    let forward = words.strip_prefix("in ").or_else(|| words.strip_prefix('+'));
    let length = back.or(forward).unwrap_or(words);
    // The library reads `14:30:00` as a duration, but here it is more likely a clock time.
    let span = read(length).filter(|_| !length.contains(':')).ok_or_else(|| refusal(text))?;
    check_unambiguous(text)?;
    // An expiry after six minutes instead of six months would lock the partner out.
    if role == TimeRole::Expiry && length.trim_matches(|letter: char| !letter.is_alphabetic()) == "m" {
        let message = format!("\"{text}\" is ambiguous, because its m can mean minutes or months");
        return Err(Mismatch::new(message, "write the unit as \"min\" or \"months\""));
    }
    let is_back = back.is_some() || (forward.is_none() && role != TimeRole::Expiry);
    let moved = now.to_zoned_datetime(TimeZone::UTC).checked_add(if is_back { span.negate() } else { span });
    moved.map(|moved| moved.timestamp()).map_err(|_| Mismatch::new(format!("\"{text}\" is too far away"), REMEDY))
}

fn refusal(text: &str) -> Mismatch {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let first_word = text.split([' ', 'T']).next().unwrap_or_default();
    let problem = match first_word.split(['-', '/', '.']).collect::<Vec<_>>()[..] {
        [only] if only == text && is_number(only) => "has no unit",
        [first, second, third] if [first, second, third].into_iter().all(is_number) => {
            if first.len() != 4 {
                "is ambiguous, because countries differ in the order of day and month"
            } else if first_word == format!("{first}-{second:0>2}-{third:0>2}") && first_word.parse::<Date>().is_err() {
                "is not a day of the calendar"
            } else {
                "is not a time"
            }
        }
        _ => "is not a time",
    };
    Mismatch::new(format!("\"{text}\" {problem}"), REMEDY)
}

#[cfg(test)]
mod tests {
    use super::TimeRole::{Expiry, Since, Until};
    use super::*;

    /// Half past midnight in Berlin, where the 29th has begun, while it is still the 28th in UTC.
    fn parsed(text: &str, role: TimeRole) -> Result<TypedTime, Mismatch> {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        parse_time(text, role, &"2026-12-28T23:30:00Z".parse::<Timestamp>().unwrap().to_zoned_datetime(berlin))
    }

    fn check(is_relative: bool, cases: &[(&str, TimeRole, &str)]) {
        for (text, role, utc) in cases {
            let at = format!("{utc}Z").parse().unwrap();
            assert_eq!(parsed(text, *role), Ok(TypedTime { at, is_relative }), "{text} as {role:?}");
        }
    }

    #[test]
    fn a_date_is_local_and_an_end_includes_its_day() {
        let cases = [
            ("2026-12-28", Since, "2026-12-27T23:00"),
            ("2026-12-28", Until, "2026-12-28T23:00"),
            (" 2026-12-28 ", Expiry, "2026-12-28T23:00"),
            ("20261228", Expiry, "2026-12-28T23:00"),
            ("2026-12-28 UTC", Until, "2026-12-29T00:00"),
            ("2026-12-28 14:30", Since, "2026-12-28T13:30"),
            ("2026-12-28\u{a0} 9:30", Until, "2026-12-28T08:30"),
            ("2026-12-28T14:30:15", Expiry, "2026-12-28T13:30:15"),
            ("2026-12-28 14:30:15 UTC", Since, "2026-12-28T14:30:15"),
            ("2026-12-28T14:30[+05:00]", Since, "2026-12-28T09:30"),
            ("2026-12-28 00:00", Until, "2026-12-27T23:00"),
            ("2026-12-28 00:00:00", Expiry, "2026-12-28T23:00"),
            ("2026-12-28T00:00:00Z", Expiry, "2026-12-28T00:00"),
            ("2026-12-28 14:30+02:00", Until, "2026-12-28T12:30"),
            // The clocks change on these days.
            ("2026-03-29", Until, "2026-03-29T22:00"),
            ("2026-03-29 02:30", Since, "2026-03-29T01:30"),
            ("2026-10-25 02:30", Since, "2026-10-25T00:30"),
        ];
        check(false, &cases);
    }

    #[test]
    fn a_duration_counts_back_in_a_search_and_forward_in_an_expiry() {
        let cases = [
            ("now", Until, "2026-12-28T23:30"),
            ("today", Since, "2026-12-28T23:00"),
            ("today utc", Since, "2026-12-28T00:00"),
            ("Yesterday", Since, "2026-12-27T23:00"),
            ("yesterday", Until, "2026-12-28T23:00"),
            ("yesterday 14:30", Until, "2026-12-28T13:30"),
            ("tomorrow", Expiry, "2026-12-30T23:00"),
            ("1d", Since, "2026-12-27T23:30"),
            ("1d", Until, "2026-12-27T23:30"),
            ("1d", Expiry, "2026-12-29T23:30"),
            ("1m", Since, "2026-12-28T23:29"),
            ("1h30m", Expiry, "2026-12-29T01:00"),
            ("6min", Expiry, "2026-12-28T23:36"),
            ("6 months", Expiry, "2027-06-28T23:30"),
            ("2 hours ago", Expiry, "2026-12-28T21:30"),
            ("-2h", Since, "2026-12-28T21:30"),
            ("in 2 days", Until, "2026-12-30T23:30"),
            ("+2d", Since, "2026-12-30T23:30"),
        ];
        check(true, &cases);
    }

    #[test]
    fn a_refusal_names_the_mistake() {
        for (text, role, problem) in [
            ("01/02/2026", Since, "order of day and month"),
            ("31.12.2027 18:00", Expiry, "order of day and month"),
            ("26-12-28", Since, "order of day and month"),
            ("2026-02-30", Since, "not a day of the calendar"),
            ("2026-13-01T10:00:00Z", Since, "not a day of the calendar"),
            ("2026-1-5", Since, "not a time"),
            ("2026/12/28", Since, "not a time"),
            ("2026-12-28 25:00", Since, "not a time"),
            ("2026-12-28 14:30 CET", Since, "not a time"),
            ("2026-12-28T14:30[Nowhere/Land]", Since, "not a time"),
            ("today 14:30+02:00", Since, "not a time"),
            ("2026-12", Since, "not a time"),
            ("14:30", Since, "not a time"),
            ("14:30:00", Since, "not a time"),
            ("7", Since, "has no unit"),
            ("1766000000", Since, "has no unit"),
            ("3M", Since, "minutes or months"),
            ("6m", Expiry, "minutes or months"),
            ("in 6 m", Expiry, "minutes or months"),
            ("1,5 h", Since, "not a time"),
            ("in 2h ago", Since, "not a time"),
            ("19000 years", Expiry, "too far away"),
            ("soon", Expiry, "not a time"),
            ("ä", Since, "not a time"),
            ("", Since, "not a time"),
        ] {
            let refused = parsed(text, role).unwrap_err();
            assert!(refused.message.contains(problem), "{text}: {refused}");
        }
    }
}
