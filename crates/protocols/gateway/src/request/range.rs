//! `Range` (RFC 9110, 14): a single byte range. A request for several ranges gets the whole file, as the RFC allows.

use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestedRange {
    Whole,
    Part(Range<u64>),
    /// The range is beyond the end of the file.
    Nothing,
}

/// The part of a file of `length` bytes that a `Range` header requests. An unparsable header is ignored.
pub(crate) fn wanted(header: &str, length: u64) -> RequestedRange {
    let Some(spec) = header.trim().strip_prefix("bytes=") else { return RequestedRange::Whole };
    let Some((first, last)) = spec.trim().split_once('-') else { return RequestedRange::Whole };
    match (number(first), number(last)) {
        (None, Some(0)) if first.is_empty() => RequestedRange::Nothing,
        (None, Some(_)) if first.is_empty() && length == 0 => RequestedRange::Nothing,
        (None, Some(suffix)) if first.is_empty() => part(length.saturating_sub(suffix), length, length),
        (Some(first), None) if last.is_empty() => part(first, length, length),
        (Some(first), Some(last)) if first <= last => part(first, last.saturating_add(1), length),
        _ => RequestedRange::Whole,
    }
}

fn part(start: u64, end: u64, length: u64) -> RequestedRange {
    if start < length { RequestedRange::Part(start..end.min(length)) } else { RequestedRange::Nothing }
}

/// A number too large for `u64` is past the end of any file.
fn number(text: &str) -> Option<u64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_headers_are_parsed() {
        for (header, length, expected) in [
            ("bytes=0-4", 10, RequestedRange::Part(0..5)),
            ("bytes=5-", 10, RequestedRange::Part(5..10)),
            ("bytes=-3", 10, RequestedRange::Part(7..10)),
            ("bytes=-30", 10, RequestedRange::Part(0..10)),
            ("bytes=9-99", 10, RequestedRange::Part(9..10)),
            ("bytes=0-99999999999999999999999", 10, RequestedRange::Part(0..10)),
            ("bytes=10-", 10, RequestedRange::Nothing),
            ("bytes=99999999999999999999999-", 10, RequestedRange::Nothing),
            ("bytes=-0", 10, RequestedRange::Nothing),
            ("bytes=0-0", 0, RequestedRange::Nothing),
            ("bytes=-5", 0, RequestedRange::Nothing),
            ("bytes=5-4", 10, RequestedRange::Whole),
            ("bytes=0-1,3-4", 10, RequestedRange::Whole),
            ("bytes=-", 10, RequestedRange::Whole),
            ("bytes=a-b", 10, RequestedRange::Whole),
            ("bytes=+1-2", 10, RequestedRange::Whole),
            ("lines=1-2", 10, RequestedRange::Whole),
            ("", 10, RequestedRange::Whole),
        ] {
            assert_eq!(wanted(header, length), expected, "{header} of {length}");
        }
    }
}
