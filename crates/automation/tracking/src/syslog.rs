//! Syslog (RFC 5424) over TLS (RFC 5425).
//!
//! Syslog has no acknowledgements, and a write to a dead connection succeeds. So each batch has its own connection, and
//! counts as delivered only when the server closes it in response to `close_notify` (RFC 5425, 4.4), which follows the last
//! message. A server that closes with unread messages causes a reset instead.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::event::{TYPE_PREFIX, ascii_json};
use crate::settings::ReaderAddress;
use crate::tracker::ReaderAccess;
use crate::{Cause, within};

const FACILITY_LOCAL0: u8 = 16;

pub(crate) async fn send(access: &ReaderAccess, address: &ReaderAddress, events: &[Value]) -> Result<(), Cause> {
    let timeout = access.timeout;
    let started = Instant::now();
    let name = ServerName::try_from(address.host().to_owned())?;
    let stream = within(timeout, TcpStream::connect((address.host(), address.url.port().unwrap_or(6514)))).await?;
    stream.set_nodelay(true)?;
    let mut stream = within(timeout, TlsConnector::from(Arc::new(access.tls.clone())).connect(name, stream)).await?;
    let round_trips = started.elapsed().clamp(Duration::from_millis(50), Duration::from_secs(1));
    for events in events.chunks(50) {
        let frames: String = events.iter().map(|event| frame(&access.cluster, event)).collect();
        within(timeout, stream.write_all(frames.as_bytes())).await?;
    }
    within(timeout, stream.flush()).await?;
    // The server may already be closing the connection, for example to reject this client. That must not be mistaken for the
    // acknowledgement.
    if let Ok(early) = tokio::time::timeout(round_trips, stream.read(&mut [0])).await {
        let detail = early.err().filter(|error| error.kind() != ErrorKind::UnexpectedEof);
        let detail = detail.map(|error| format!(" ({error})")).unwrap_or_default();
        return Err(format!("the server ended the connection early{detail}; see its log").into());
    }
    within(timeout, stream.shutdown()).await?;
    within(timeout, async {
        match stream.read(&mut [0]).await {
            Ok(0) => Ok(()),
            Ok(_) => Err(Cause::from("the server does not speak syslog; check the port")),
            // Many servers close without a `close_notify` of their own.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
            Err(error) => Err(error.into()),
        }
    })
    .await
}

fn frame(cluster: &str, event: &Value) -> String {
    let short_type = event["type"].as_str().unwrap_or("-").trim_start_matches(TYPE_PREFIX);
    let severity = match short_type {
        "transfer.failed" | "transfer.unknown" | "transfer.quarantined" | "deadline.missing" | "gap" => 3,
        "transfer.retrying" | "transfer.held" | "transfer.undelivered" | "deadline.at-risk" | "deadline.late" => 4,
        _ if short_type.starts_with("activity.") && event["data"]["failure"].is_string() => 4,
        "transfer.processed" if event["data"]["undelivered"].is_string() => 4,
        "audit" => 5,
        _ => 6,
    };
    let host: String = cluster.chars().filter(char::is_ascii_graphic).take(255).collect();
    let host = if host.is_empty() { "-" } else { &host };
    let priority = FACILITY_LOCAL0 * 8 + severity;
    let time = event["time"].as_str().unwrap_or("-");
    // UTF-8 would require a byte order mark, which JSON parsers refuse.
    let message = format!("<{priority}>1 {time} {host} flotilla - {short_type} - {}", ascii_json(event));
    format!("{} {message}", message.len())
}
