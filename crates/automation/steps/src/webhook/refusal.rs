//! The details of a receiver's refusal: the reason in the response body, and when to retry.

use std::time::{Duration, SystemTime};

use reqwest::Response;
use reqwest::header::{CONTENT_ENCODING, DATE, HeaderMap, HeaderName, LOCATION, RETRY_AFTER};

use crate::plain_text::beginning;

/// How much of the body is kept. This is enough for the reason, and small because every node stores it in its state.
const TEXT_BYTES_MAX: usize = 1024;
/// The timeout for reading the body. It normally follows the status immediately, and a slow receiver must not tie up a worker.
const TEXT_DEADLINE: Duration = Duration::from_secs(3);

/// The delay that the receiver requests in `Retry-After`, given in seconds or as a date (RFC 9110, 10.2.3).
pub(super) fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = text_of(headers, &RETRY_AFTER)?;
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        // Parsing can only fail here if the number is too large.
        return Some(Duration::from_secs(text.parse().unwrap_or(u64::MAX)));
    }
    let date = |text| httpdate::parse_http_date(text).ok();
    // The date is relative to the receiver's clock, which may differ from ours.
    let its_now = text_of(headers, &DATE).and_then(date).unwrap_or(now);
    date(text)?.duration_since(its_now).ok()
}

fn text_of<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().map(str::trim)
}

/// The start of the response body, or the target of a redirect; empty if there is neither.
pub(super) async fn text(mut answer: Response) -> String {
    if answer.status().is_redirection()
        && let Some(location) = answer.headers().get(LOCATION)
    {
        return format!("to {}", beginning(location.as_bytes(), TEXT_BYTES_MAX));
    }
    // Compression was not requested, and a compressed body would be unreadable.
    if answer.headers().contains_key(CONTENT_ENCODING) {
        return String::new();
    }
    let mut kept = Vec::new();
    let reading = async {
        while kept.len() < TEXT_BYTES_MAX
            && let Ok(Some(chunk)) = answer.chunk().await
        {
            kept.extend_from_slice(&chunk[..chunk.len().min(TEXT_BYTES_MAX - kept.len())]);
        }
    };
    // On a timeout, the bytes received so far are kept.
    let _ = tokio::time::timeout(TEXT_DEADLINE, reading).await;
    beginning(&kept, TEXT_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_parsed_as_seconds_or_a_date() {
        let now = httpdate::parse_http_date("Mon, 21 Dec 2026 10:00:00 GMT").unwrap();
        let after = |text: &str, date: Option<&str>| {
            let mut headers = HeaderMap::new();
            headers.insert(RETRY_AFTER, text.parse().unwrap());
            date.map(|date| headers.insert(DATE, date.parse().unwrap()));
            retry_after(&headers, now).map(|time| time.as_secs())
        };
        for (text, expected) in [
            ("120", Some(120)),
            (" 0 ", Some(0)),
            ("99999999999999999999999", Some(u64::MAX)),
            ("Mon, 21 Dec 2026 12:00:00 GMT", Some(7200)),
            ("Monday, 21-Dec-26 12:00:00 GMT", Some(7200)),
            ("Mon Dec 21 12:00:00 2026", Some(7200)),
            ("Mon, 21 Dec 2026 09:00:00 GMT", None),
            ("-5", None),
            ("1.5", None),
            ("soon", None),
            ("", None),
        ] {
            assert_eq!(after(text, None), expected, "{text:?}");
        }
        let behind = Some("Mon, 21 Dec 2026 11:59:00 GMT");
        assert_eq!(after("Mon, 21 Dec 2026 12:00:00 GMT", behind), Some(60), "by the receiver's clock");
        assert_eq!(retry_after(&HeaderMap::new(), now), None);
    }
}
