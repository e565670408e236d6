//! Classifies the HTTP status of a response: whether the receiver has acted, and whether a retry makes sense.
//!
//! Proxies may respond on the receiver's behalf even after they have forwarded the request. Envoy returns 503 if the connection broke while
//! it waited, and 408 if the receiver was silent for too long. Heroku returns 503 after 30 seconds while the application keeps running.
//! Cloudflare returns 520 to 524. A status therefore counts as a refusal only if it guarantees that nothing has happened.

use reqwest::StatusCode;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Accepted,
    /// The receiver has not acted, and will not act on a retry either.
    Refused,
    /// The receiver has not acted, but may on a later retry.
    RefusedForNow,
    /// The receiver may have acted.
    Unknown,
}

/// `names_time` is true if the response specifies when to retry.
pub(super) fn judge(status: StatusCode, names_time: bool) -> Verdict {
    match status.as_u16() {
        200..=299 => Verdict::Accepted,
        _ if flotilla_http_client::is_inconclusive(status) => Verdict::Unknown,
        // 407 comes from a proxy that has not forwarded anything. 425 and 429 are temporary by definition.
        407 | 425 | 429 => Verdict::RefusedForNow,
        // RFC 9110, 15.5.14: with a retry time, the limit is temporary.
        413 if names_time => Verdict::RefusedForNow,
        // Redirects are not followed, so the route must have the right address.
        300..=498 => Verdict::Refused,
        _ => Verdict::Unknown,
    }
}

/// Formats a status for display. Not every status has a name.
pub(super) fn shown(status: StatusCode) -> String {
    match status.canonical_reason() {
        Some(reason) => format!("answered {} {reason}", status.as_str()),
        None => format!("answered {}", status.as_str()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_refusal_proves_that_nothing_has_happened() {
        let judge = |code: u16, names_time| judge(StatusCode::from_u16(code).unwrap(), names_time);
        for code in 100..1000 {
            let expected = match code {
                200..=299 => Verdict::Accepted,
                407 | 425 | 429 => Verdict::RefusedForNow,
                302 | 303 | 408 | 409 | 499 => Verdict::Unknown,
                300..=498 => Verdict::Refused,
                _ => Verdict::Unknown,
            };
            assert_eq!(judge(code, false), expected, "{code}");
        }
        assert_eq!(judge(413, true), Verdict::RefusedForNow);
        assert_eq!(judge(404, true), Verdict::Refused);
        assert_eq!(shown(StatusCode::SERVICE_UNAVAILABLE), "answered 503 Service Unavailable");
        assert_eq!(shown(StatusCode::from_u16(520).unwrap()), "answered 520");
    }
}
