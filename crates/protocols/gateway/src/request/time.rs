//! Parses and formats times for partners. Earlier releases stored times past [`TIME_MAX_MS`]; these are clamped for display.

use std::time::{Duration, SystemTime};

use flotilla_model::TIME_MAX_MS;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TimeError {
    #[error("expected seconds since 1970")]
    Unreadable,
    #[error("the time is after {}; a number must be in seconds since 1970, not in milliseconds", date(TIME_MAX_MS))]
    TooLate,
}

/// Reads seconds since 1970, ignoring a fraction, and returns milliseconds.
pub(crate) fn read_seconds(text: &str) -> Result<u64, TimeError> {
    let whole = text.trim().split('.').next().unwrap_or_default();
    match whole.parse::<u64>() {
        Ok(seconds) => checked(seconds),
        Err(_) if is_number(whole) => Err(TimeError::TooLate),
        Err(_) => Err(TimeError::Unreadable),
    }
}

/// Parses an HTTP date and returns milliseconds since 1970.
pub(crate) fn read_http_date(text: &str) -> Result<u64, TimeError> {
    match httpdate::parse_http_date(text).ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok()) {
        Some(since) => checked(since.as_secs()),
        // The format does not allow five-digit years.
        None if text.split(' ').any(|word| word.len() > 4 && is_number(word)) => Err(TimeError::TooLate),
        None => Err(TimeError::Unreadable),
    }
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn checked(seconds: u64) -> Result<u64, TimeError> {
    seconds.checked_mul(1000).filter(|time_ms| *time_ms <= TIME_MAX_MS).ok_or(TimeError::TooLate)
}

/// RFC 3339, UTC.
pub(crate) fn rfc3339(time_ms: u64) -> String {
    jiff::Timestamp::from_millisecond(time_ms.min(TIME_MAX_MS) as i64).unwrap_or_default().to_string()
}

/// The date without the time, in UTC.
pub(crate) fn date(time_ms: u64) -> String {
    rfc3339(time_ms).chars().take(10).collect()
}

/// For headers such as `Last-Modified` (RFC 9110, 5.6.7).
pub(crate) fn http_date(time_ms: u64) -> String {
    httpdate::fmt_http_date(SystemTime::UNIX_EPOCH + Duration::from_secs(time_ms.min(TIME_MAX_MS) / 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_accepted_up_to_the_limit() {
        assert_eq!(read_seconds(" 253402128000.9"), Ok(TIME_MAX_MS));
        assert_eq!(read_http_date("Thu, 30 Dec 9999 00:00:00 GMT"), Ok(TIME_MAX_MS));
        for text in ["253402128001", "1798283489000", "18446744073709552", "99999999999999999999999"] {
            assert_eq!(read_seconds(text), Err(TimeError::TooLate), "{text}");
        }
        for text in ["Thu, 30 Dec 9999 00:00:01 GMT", "Sat, 01 Jan 10000 00:00:00 GMT"] {
            assert_eq!(read_http_date(text), Err(TimeError::TooLate), "{text}");
        }
        for text in ["", "-1", "soon"] {
            assert_eq!(read_seconds(text), Err(TimeError::Unreadable), "{text}");
            assert_eq!(read_http_date(text), Err(TimeError::Unreadable), "{text}");
        }
    }

    #[test]
    fn any_stored_time_can_be_formatted() {
        assert_eq!(http_date(u64::MAX), "Thu, 30 Dec 9999 00:00:00 GMT");
        assert_eq!(rfc3339(u64::MAX), "9999-12-30T00:00:00Z");
    }
}
