//! Times, durations and sizes on the command line. A bare number is in the unit that the option specifies, and a time without an offset is
//! in this computer's time zone.

use std::str::FromStr;
use std::sync::Once;

use anyhow::{Result, bail, ensure};
use flotilla_clock::{from_ms, now_ms};
use flotilla_config::{TimeRole, parse_duration, parse_milliseconds, parse_seconds, parse_size, parse_time};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::output::remark;

const DAY_S: u64 = 86_400;

fn within(number: u64, min: u64, max: u64, unit: &str) -> Result<u64> {
    ensure!((min..=max).contains(&number), "must be between {min} and {max} {unit}");
    Ok(number)
}

/// An unknown zone counts as UTC, as in other programs.
pub(crate) fn warn_of_unknown_zone() {
    static WARNING: Once = Once::new();
    if let Some(zone) = std::env::var_os("TZ").filter(|_| TimeZone::try_system().is_err()) {
        WARNING.call_once(|| remark(&format!("warning: TZ={} is no known time zone, so UTC applies", zone.display())));
    }
}

fn time(given: &str, role: TimeRole) -> Result<Timestamp> {
    warn_of_unknown_zone();
    // An expiry is shown later, and its milliseconds would be noise. The end of a search must include the last moment.
    let now_ms = if role == TimeRole::Expiry { now_ms() / 1000 * 1000 } else { now_ms() };
    Ok(parse_time(given, role, &from_ms(now_ms).to_zoned_datetime(TimeZone::system()))?.at)
}

pub(crate) fn since(given: &str) -> Result<Timestamp> {
    time(given, TimeRole::Since)
}

pub(crate) fn until(given: &str) -> Result<Timestamp> {
    time(given, TimeRole::Until)
}

pub(crate) fn expiry(given: &str) -> Result<Timestamp> {
    time(given, TimeRole::Expiry)
}

/// `--since 1d --until 2d` is an easy mistake, and an empty list would not reveal it.
pub(crate) fn warn_of_empty_period(since: Option<Timestamp>, until: Option<Timestamp>) {
    if let Some((since, until)) = since.zip(until).filter(|(since, until)| since >= until) {
        remark(&format!("warning: the period is empty, because --since is {since:.0} and --until is {until:.0}"));
    }
}

/// A calendar month in UTC as `2026-11`. Any time stands for its month.
pub(crate) fn month(given: &str) -> Result<String> {
    match parse_time(given, TimeRole::Since, &from_ms(now_ms()).to_zoned_datetime(TimeZone::UTC)) {
        Ok(time) => Ok(time.at.strftime("%Y-%m").to_string()),
        // The node checks the numbers.
        Err(_) if given.trim().split('-').count() == 2 => Ok(given.to_owned()),
        Err(error) => bail!("{}; write a month such as 2026-11, a date, or '1 month ago'", error.message),
    }
}

/// A duration that is stored as it was typed.
pub(crate) fn duration_text(given: &str) -> Result<String> {
    parse_duration(given)?;
    Ok(given.to_owned())
}

/// A duration with a unit, in seconds. The node checks the range.
pub(crate) fn duration_s_u32(given: &str) -> Result<u32> {
    Ok(parse_duration(given)?.as_secs().try_into().unwrap_or(u32::MAX))
}

/// Like [`days`]. The node checks the range.
pub(crate) fn days_u32(given: &str) -> Result<u32> {
    Ok(days::<0, { u32::MAX as u64 }>(given)?.try_into()?)
}

pub(crate) fn bytes(given: &str) -> Result<u64> {
    Ok(parse_size(given)?)
}

pub(crate) fn seconds<const MIN: u64, const MAX: u64>(given: &str) -> Result<u64> {
    within(parse_seconds(given)?, MIN, MAX, "seconds")
}

pub(crate) fn milliseconds<const MIN: u64, const MAX: u64>(given: &str) -> Result<u64> {
    within(parse_milliseconds(given)?, MIN, MAX, "milliseconds")
}

pub(crate) fn days<const MIN: u64, const MAX: u64>(given: &str) -> Result<u64> {
    let count = parse_seconds(given)?;
    let is_alone = given.trim().bytes().all(|byte| byte.is_ascii_digit());
    match (is_alone, count % DAY_S) {
        (true, _) => within(count, MIN, MAX, "days"),
        (false, 0) => within(count / DAY_S, MIN, MAX, "days"),
        _ => bail!("\"{given}\" is not a whole number of days"),
    }
}

/// A duration in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lifetime(pub(crate) u64);

impl FromStr for Lifetime {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let lifetime = parse_duration(text)?;
        ensure!(lifetime.as_secs() > 0, "\"{text}\" is shorter than a second: write 397d, 12h, 30m or 90s");
        Ok(Self(lifetime.as_secs()))
    }
}

#[cfg(test)]
mod tests {
    use clap::{Arg, Command, CommandFactory};

    use super::*;
    use crate::cli::Cli;

    /// For each kind of value: words in the names of its options, phrases in their help, and texts that they must accept.
    const KINDS: [(&[&str], &[&str], &[&str]); 3] = [
        (
            &["since", "until", "expires", "at", "date", "month", "time"],
            &["this time"],
            &["2026-12-28", "2026-12-28 14:30", "yesterday", "1d", "2026-12-28T14:30:00Z"],
        ),
        (
            &[
                "lifetime", "timeout", "wait", "watch", "every", "days", "seconds", "ms", "last", "older", "interval",
                "delay",
            ],
            &["how long", "this long", "seconds"],
            &["24 hours"],
        ),
        (&["bytes", "size", "rate"], &["a size"], &["10 GB", "1.5GiB"]),
    ];
    /// Weekdays, time zones and the name of a scanner have such words too.
    const OTHER_OPTIONS: [(&str, &str); 3] = [("expect", "days"), ("", "time-zone"), ("", "hold-until-scanned")];

    fn mistakes(command: &Command, path: &str) -> Vec<String> {
        let mut found = Vec::new();
        for argument in command.get_arguments().filter(|argument| argument.get_action().takes_values()) {
            let name = argument.get_long().unwrap_or(argument.get_id().as_str());
            let help = argument.get_help().map(|help| help.to_string().to_lowercase()).unwrap_or_default();
            let by_name = KINDS.iter().find(|(words, ..)| name.split(['-', '_']).any(|word| words.contains(&word)));
            let by_help = || KINDS.iter().find(|(_, phrases, _)| phrases.iter().any(|phrase| help.contains(phrase)));
            let Some((.., samples)) = by_name.or_else(by_help) else { continue };
            if OTHER_OPTIONS.iter().any(|(noun, option)| path.contains(noun) && name == *option) {
                continue;
            }
            // An error that names the range of the option shows that the text was understood.
            let is_understood = |text: &str| {
                let alone =
                    Command::new("test").arg(Arg::new("value").value_parser(argument.get_value_parser().clone()));
                alone
                    .try_get_matches_from(["test", text])
                    .err()
                    .is_none_or(|error| error.to_string().contains("must be between"))
            };
            if is_understood("soon") || !samples.iter().all(|text| is_understood(text)) {
                found.push(format!("{path} {name}"));
            }
        }
        for child in command.get_subcommands() {
            found.extend(mistakes(child, &format!("{path} {}", child.get_name())));
        }
        found
    }

    #[test]
    fn every_option_for_a_time_a_duration_or_a_size_uses_the_shared_parser() {
        assert_eq!(mistakes(&Cli::command(), "flotilla"), [""; 0], "these need a value_parser from this file");
        let plain = |name: &'static str| Arg::new(name).long(name).action(clap::ArgAction::Set);
        let until = plain("until").value_parser(clap::value_parser!(Timestamp));
        assert_eq!(
            mistakes(&Command::new("new").args([plain("max-size"), until]), "new"),
            ["new max-size", "new until"]
        );
    }

    #[test]
    fn a_time_stands_for_its_month_in_utc() {
        for given in ["2026-11", "2026-11-01", "2026-12-01T00:30:00+01:00"] {
            assert_eq!(month(given).unwrap(), "2026-11", "{given}");
        }
        assert!(month("November").unwrap_err().to_string().contains("write a month"));
    }

    #[test]
    fn a_bare_number_uses_the_default_unit() {
        for given in ["3600", "3600 s", "60m", "1h"] {
            assert_eq!(seconds::<60, 604_800>(given).unwrap(), 3600, "{given}");
        }
        for given in ["10000", "10s", "10000ms"] {
            assert_eq!(milliseconds::<1, 300_000>(given).unwrap(), 10_000, "{given}");
        }
        for given in ["14", "14d", "2w", "14 days"] {
            assert_eq!(days::<1, 3650>(given).unwrap(), 14, "{given}");
        }
        assert_eq!(bytes("10GB").unwrap(), 10_000_000_000);
        for refused in
            [seconds::<60, 604_800>("5"), seconds::<60, 604_800>("soon"), days::<1, 3650>("36h"), bytes("ten")]
        {
            assert!(refused.is_err());
        }
    }

    #[test]
    fn a_lifetime_requires_a_unit() {
        for (text, seconds) in [("397d", 34_300_800), ("12h", 43_200), ("30m", 1_800), ("90s", 90), ("1.5h", 5_400)] {
            assert_eq!(text.parse::<Lifetime>().unwrap(), Lifetime(seconds));
        }
        for bad in ["", "d", "10", "-1d", "0s", "0.5s", "99999999999999999999d", "18446744073709551615d", "7ä"] {
            assert!(bad.parse::<Lifetime>().is_err(), "{bad}");
        }
    }
}
