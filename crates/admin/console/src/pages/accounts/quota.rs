//! Quotas in forms. An empty field means no quota, and sizes are displayed without rounding. A number without a unit is in megabytes, as
//! the form states.

use flotilla_config::parse_size;

use crate::error::ApiError;

const MEGABYTE: u64 = 1_000_000;
/// The number of decimal places; more would represent fractions of a byte.
const DIGITS: usize = 6;

/// Formats bytes as megabytes, such as `1500` or `0.25`.
pub(in crate::pages) fn megabytes(bytes: u64) -> String {
    let whole = bytes / MEGABYTE;
    let rest = bytes % MEGABYTE;
    if rest == 0 { whole.to_string() } else { format!("{whole}.{rest:06}").trim_end_matches('0').to_owned() }
}

pub(in crate::pages) fn read_megabytes(field: &str, text: &str) -> Result<Option<u64>, ApiError> {
    read(field, text, |text| {
        if text.contains(|character: char| character.is_alphabetic()) {
            return parse_size(text).ok();
        }
        let (whole, rest) = text.split_once('.').unwrap_or((text, "0"));
        let rest = Some(rest).filter(|rest| (1..=DIGITS).contains(&rest.len()))?;
        count(whole)?.checked_mul(MEGABYTE)?.checked_add(count(&format!("{rest:0<DIGITS$}"))?)
    })
}

pub(in crate::pages) fn read_count(field: &str, text: &str) -> Result<Option<u64>, ApiError> {
    read(field, text, count)
}

fn read(field: &str, text: &str, number: impl Fn(&str) -> Option<u64>) -> Result<Option<u64>, ApiError> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    let found = number(text).ok_or_else(|| ApiError::invalid(field, format!("'{text}' is not a valid number")));
    found
        .map(Some)
        .map_err(|error| error.remedy("enter a number like 1500 or a size like 10 GB; leave it empty for no limit"))
}

fn count(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotas_round_trip_through_a_form_exactly() {
        for (bytes, text) in
            [(0, "0"), (1_500_000_000, "1500"), (250_000, "0.25"), (1, "0.000001"), (u64::MAX, "18446744073709.551615")]
        {
            assert_eq!(megabytes(bytes), text);
            assert_eq!(read_megabytes("", text), Ok(Some(bytes)));
        }
        assert_eq!((read_megabytes("", " "), read_count("", "")), (Ok(None), Ok(None)));
        assert_eq!(
            (read_megabytes("", "10 GB"), read_megabytes("", "1GiB")),
            (Ok(Some(10_000_000_000)), Ok(Some(1 << 30)))
        );
        assert_eq!(read_count("", " 12 "), Ok(Some(12)));
    }

    #[test]
    fn invalid_numbers_are_rejected() {
        for text in ["-1", "+1", "1.", ".5", "1.2.3", "1,5", "0.0000001", "many", "18446744073709.551616"] {
            assert!(read_megabytes("", text).is_err(), "{text}");
        }
        assert!(read_count("", "1.5").is_err());
    }
}
