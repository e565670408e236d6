//! The server-sent events (WHATWG HTML, "server-sent events") that followers receive.

use crate::problem::write_short;
use flotilla_model::{EventId, JournalEntry, KindName};
use serde::Serialize;
use serde_json::value::RawValue;

use crate::request::time::rfc3339;
use flotilla_file_space::Problem;

/// How long a disconnected client waits before reconnecting.
const RECONNECT_MS: u64 = 1000;

#[derive(Serialize)]
struct Event<'a> {
    id: EventId,
    kind: &'a KindName,
    published_at: String,
    data: &'a RawValue,
}

#[derive(Serialize)]
struct Lost {
    after: EventId,
    continues_from: EventId,
}

/// The first frame. Sets the client's position without delivering an event.
pub(crate) fn begin(position: EventId) -> Vec<u8> {
    format!("retry: {RECONNECT_MS}\nid: {position}\n\n").into_bytes()
}

/// A comment that keeps the connection alive. Also advances the position of a client that had no matching events.
pub(crate) fn heartbeat(position: EventId) -> Vec<u8> {
    format!(": heartbeat\nid: {position}\n\n").into_bytes()
}

pub(crate) fn event(entry: &JournalEntry, data: &[u8], out: &mut Vec<u8>) {
    let published_at = rfc3339(entry.published_ms);
    let event = Event { id: entry.id, kind: &entry.kind, published_at, data: raw(data) };
    frame(None, entry.id, &event, out);
}

/// Reports that some or all of the events in this range are no longer retained.
pub(crate) fn lost(after: EventId, lost: EventId, out: &mut Vec<u8>) {
    frame(Some("lost"), lost, &Lost { after, continues_from: EventId(lost.0 + 1) }, out);
}

/// The last frame of a stream that the server ends with an error.
pub(crate) fn error(problem: &Problem) -> Vec<u8> {
    let mut out = b"event: error\ndata: ".to_vec();
    write_short(problem, &mut out);
    out.extend_from_slice(b"\n\n");
    out
}

fn frame(name: Option<&str>, id: EventId, data: &impl Serialize, out: &mut Vec<u8>) {
    if let Some(name) = name {
        out.extend_from_slice(format!("event: {name}\n").as_bytes());
    }
    out.extend_from_slice(format!("id: {id}\ndata: ").as_bytes());
    let start = out.len();
    // The data was parsed from JSON, so serialising it cannot fail.
    let _ = serde_json::to_writer(&mut *out, data);
    // In JSON a line break can only occur between tokens, where it is equivalent to a space.
    out[start..].iter_mut().filter(|byte| matches!(byte, b'\n' | b'\r')).for_each(|byte| *byte = b' ');
    out.extend_from_slice(b"\n\n");
}

/// The data of an event. Data that is not JSON cannot have come through a gateway, and is sent as null.
pub(crate) fn raw(data: &[u8]) -> &RawValue {
    serde_json::from_slice(data).unwrap_or(RawValue::NULL)
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, JournalHeader, Payload};

    use super::*;

    fn entry(data: &[u8]) -> JournalEntry {
        let kind = KindName::parse("order.created").unwrap();
        let header = JournalHeader { kind, account: AccountName::parse("ann").unwrap() };
        JournalEntry::new(EventId(7), header, Payload::new(data), 1_769_842_801_500)
    }

    #[test]
    fn a_frame_has_a_single_data_line() {
        for (data, expected) in [
            (&b"{\"a\": \"\xc3\xa4\"}"[..], r#"{"a": "ä"}"#),
            (b"[1,\r\n 2]", "[1,   2]"),
            (b"\xff", "null"),
            (b"not JSON", "null"),
        ] {
            let mut out = Vec::new();
            event(&entry(data), data, &mut out);
            let start = r#"{"id":7,"kind":"order.created","published_at":"2026-01-31T07:00:01.5Z","data":"#;
            assert_eq!(String::from_utf8(out).unwrap(), format!("id: 7\ndata: {start}{expected}}}\n\n"));
        }
    }

    #[test]
    fn lost_events_are_reported() {
        let mut out = Vec::new();
        lost(EventId(3), EventId(9), &mut out);
        let expected = "event: lost\nid: 9\ndata: {\"after\":3,\"continues_from\":10}\n\n";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
