//! Sends one file and reads the response concurrently. Servers respond while they read, so a client that reads only after writing would
//! deadlock.

use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ring::digest::{Context, Digest, SHA256};
use tokio::io::{AsyncWrite, AsyncWriteExt, BufReader};
use tokio_rustls::TlsConnector;

use crate::server::Server;
use crate::source::Source;
use crate::{ScanError, Verdict, clamd, icap};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// After a failed write, the server's error response may still arrive.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// The scanner's response, not yet checked against the bytes that were sent.
pub(crate) enum ScanReply {
    /// `returned` is the digest of the file, if the server sent it back.
    Passed {
        tag: Option<String>,
        returned: Option<Digest>,
    },
    Stopped(Verdict),
}

enum SendFailure {
    Contents(io::Error),
    Connection(io::Error),
}

pub(crate) async fn within<T>(timeout: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(timeout, work).await.unwrap_or_else(|_| Err(timed_out(timeout)))
}

fn timed_out(timeout: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no progress for {timeout:?}"))
}

pub(crate) async fn exchange(
    server: &Server,
    tls: &TlsConnector,
    timeout: Duration,
    name: &str,
    source: &mut Source,
) -> Result<Verdict, ScanError> {
    let failed = |cause| server.record_failure(cause);
    let stream = within(timeout.min(CONNECT_TIMEOUT), server.connect(tls)).await.map_err(failed)?;
    let (reader, writer) = tokio::io::split(stream);
    let length = source.length;
    let returned_bytes = AtomicU64::new(0);
    let mut receiving = pin!(async {
        let mut reader = BufReader::with_capacity(64 << 10, reader);
        if server.is_clamd() {
            clamd::read_reply(&mut reader).await
        } else {
            icap::read_reply(&mut reader, length, &returned_bytes).await
        }
    });
    let (reply, sent) = tokio::select! {
        // Poll the response first: if one is already waiting, it arrived before the last byte was sent.
        biased;
        reply = &mut receiving => (reply, None),
        sent = send(server, writer, timeout, name, source) => match sent {
            Ok(digest) => (while_progressing(timeout, &returned_bytes, receiving).await, Some(digest)),
            Err(SendFailure::Contents(error)) => return Err(ScanError::Contents(error)),
            Err(SendFailure::Connection(error)) => {
                (tokio::time::timeout(LAST_ANSWER_TIMEOUT, receiving).await.unwrap_or(Err(error)), None)
            }
        },
    };
    let reply = reply.map_err(failed)?;
    server.record_success();
    Ok(judge(server, length, reply, sent))
}

async fn while_progressing(
    timeout: Duration,
    progress: &AtomicU64,
    mut receiving: impl Future<Output = io::Result<ScanReply>> + Unpin,
) -> io::Result<ScanReply> {
    loop {
        let before = progress.load(Ordering::Relaxed);
        if let Ok(reply) = tokio::time::timeout(timeout, &mut receiving).await {
            return reply;
        }
        if progress.load(Ordering::Relaxed) == before {
            return Err(timed_out(timeout));
        }
    }
}

/// `sent` is `None` if the response arrived before the end of the file.
fn judge(server: &Server, length: u64, reply: ScanReply, sent: Option<Digest>) -> Verdict {
    match (reply, sent) {
        (ScanReply::Stopped(verdict), _) => verdict,
        (ScanReply::Passed { .. }, None) => {
            Verdict::NotScanned { reason: format!("{} responded before it had read the whole file", server.name()) }
        }
        (ScanReply::Passed { returned: Some(returned), .. }, Some(sent)) if returned.as_ref() != sent.as_ref() => {
            icap::changed()
        }
        (ScanReply::Passed { tag, .. }, Some(_)) => {
            let tag = tag.map(|tag| format!(" (ISTag {tag})")).unwrap_or_default();
            Verdict::Clean { detail: format!("{} found no threat in {length} bytes{tag}", server.name()) }
        }
    }
}

async fn send(
    server: &Server,
    mut writer: impl AsyncWrite + Unpin,
    timeout: Duration,
    name: &str,
    source: &mut Source,
) -> Result<Digest, SendFailure> {
    let mut buffer =
        if server.is_clamd() { clamd::REQUEST.to_vec() } else { icap::request(&server.url, name, source.length) };
    let frame = if server.is_clamd() { clamd::frame } else { icap::frame };
    let mut digest = Context::new(&SHA256);
    // Each piece is held until the next arrives, so that the last byte is sent together with the end marker.
    while let Some(piece) = source.next(timeout).await.map_err(SendFailure::Contents)? {
        within(timeout, writer.write_all(&buffer)).await.map_err(SendFailure::Connection)?;
        buffer.clear();
        frame(&mut buffer, &piece);
        // The digest is only for files that are sent back, which clamd never does.
        if !server.is_clamd() {
            digest.update(&piece);
        }
    }
    frame(&mut buffer, &[]);
    within(timeout, writer.write_all(&buffer)).await.map_err(SendFailure::Connection)?;
    within(timeout, writer.flush()).await.map_err(SendFailure::Connection)?;
    Ok(digest.finish())
}
