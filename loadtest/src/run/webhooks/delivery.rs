//! One received webhook request.

use std::net::IpAddr;
use std::time::Instant;

use anyhow::{Context, Result};

/// The identifying fields of a webhook request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) event: u64,
    /// Number of the step in the route, starting at 1.
    pub(super) step: u32,
    /// The ordering key of the event, if it has one.
    pub(super) key: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Delivery {
    pub(super) request: Request,
    pub(super) node: IpAddr,
    pub(super) began: Instant,
    /// When the receiver finished handling the request.
    pub(super) ended: Option<Instant>,
}

impl Request {
    pub(super) fn read(bytes: &[u8]) -> Result<Self> {
        let end = bytes.windows(4).position(|window| window == b"\r\n\r\n").context("the request has no headers")?;
        let head = std::str::from_utf8(&bytes[..end])?;
        let mut lines = head.lines();
        let path = lines.next().and_then(|line| line.split(' ').nth(1)).context("the request has no path")?;
        let event = lines.filter_map(|line| line.split_once(':'));
        let event = event.into_iter().find(|(name, _)| name.eq_ignore_ascii_case("flotilla-event"));
        let body =
            serde_json::from_slice::<serde_json::Value>(&bytes[end + 4..]).context("the body is not valid JSON")?;
        Ok(Self {
            event: event.context("the webhook has no event id")?.1.trim().parse()?,
            step: path.trim_start_matches('/').parse()?,
            key: body.get("key").and_then(serde_json::Value::as_u64),
        })
    }
}

impl Delivery {
    /// One line for the report: seconds since `begun` (the first request), event, step, key and node.
    pub(super) fn line(&self, begun: Instant) -> String {
        let Request { event, step, key } = &self.request;
        let at = |time: Instant| time.saturating_duration_since(begun).as_secs_f64();
        let ended = self.ended.map_or_else(|| "-".to_owned(), |ended| format!("{:.3}", at(ended)));
        let key = key.map_or_else(|| "-".to_owned(), |key| key.to_string());
        format!("{:.3} {ended} event {event} step {step} key {key} from {}\n", at(self.began), self.node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_identifying_fields_are_parsed_from_a_request() {
        let read = |text: &str| Request::read(text.as_bytes());
        let request =
            read("POST /2 HTTP/1.1\r\nhost: a\r\nFlotilla-Event: 7\r\n\r\n{\"key\":3,\"text\":\"\"}").unwrap();
        assert_eq!(request, Request { event: 7, step: 2, key: Some(3) });
        assert_eq!(read("POST /1 HTTP/1.1\r\nflotilla-event: 7\r\n\r\n\"abc\"").unwrap().key, None);
        for bad in ["POST /1 HTTP/1.1\r\n\r\n1", "POST / HTTP/1.1\r\nflotilla-event: 7\r\n\r\n1", "x"] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }
}
