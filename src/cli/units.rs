//! Sizes, durations and lifetimes on the command line. A bare number is in the unit that the option specifies.

use std::str::FromStr;

use anyhow::{Result, bail, ensure};
use flotilla_config::{parse_duration, parse_milliseconds, parse_seconds, parse_size};

const DAY_S: u64 = 86_400;

fn within(number: u64, min: u64, max: u64, unit: &str) -> Result<u64> {
    ensure!((min..=max).contains(&number), "must be between {min} and {max} {unit}");
    Ok(number)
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

    use super::*;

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
