//! Classifies the HTTP status of a response: whether the receiver has acted, and whether a retry makes sense.
//!
//! Proxies answer in the receiver's place, also after they have forwarded the request. Envoy says 503 when the connection broke while
//! it waited, and 408 when the receiver was silent for too long; Heroku says 503 after 30 seconds while the application goes on;
//! Cloudflare says 520 to 524. So a status counts as a refusal only if nothing can have happened when it is sent.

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

/// `names_time`: the answer says when to come again.
pub(super) fn judge(status: StatusCode, names_time: bool) -> Verdict {
    match status.as_u16() {
        200..=299 => Verdict::Accepted,
        // 407 is a proxy that forwards nothing yet. 409: at odds with what the receiver has now, for example an earlier try that it is
        // still busy with. 425 and 429 say so by their definition.
        407 | 409 | 425 | 429 => Verdict::RefusedForNow,
        // RFC 9110, 15.5.14: with a time, the limit is a temporary one.
        413 if names_time => Verdict::RefusedForNow,
        // 499 is how nginx and others say that somebody hung up while the receiver was at work.
        408 | 499 => Verdict::Unknown,
        // Redirections are not followed: the route has to name the right address.
        300..=498 => Verdict::Refused,
        _ => Verdict::Unknown,
    }
}

/// For people. Not every status has a name.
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
    fn only_a_clear_refusal_says_that_nothing_has_happened() {
        let judge = |code: u16, names_time| judge(StatusCode::from_u16(code).unwrap(), names_time);
        for code in 100..1000 {
            let expected = match code {
                200..=299 => Verdict::Accepted,
                407 | 409 | 425 | 429 => Verdict::RefusedForNow,
                408 | 499 => Verdict::Unknown,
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
