//! Entry points for the fuzz targets in `tests/fuzz`: the private parsers of the mesh, with plain arguments and results.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::AsyncRead;

use super::HandshakeStep;
use super::message::{receive, send};
use crate::plain::{self, PlainAnswer, PlainRequest};
use crate::wire::frame::FrameKind;
use crate::wire::reader::FrameReader;
use crate::wire::refusal::RefusedBody;

/// Receives a handshake message and encodes it again. For tests.
pub async fn repeat_handshake_message(mut stream: impl AsyncRead + Unpin, timeout: Duration) -> Option<Vec<u8>> {
    let message = receive(&mut stream, HandshakeStep::ReceiveHello, timeout).await.ok()?;
    let mut sent = Vec::new();
    send(&mut sent, &message, HandshakeStep::SendHello, timeout).await.ok()?;
    Some(sent)
}

/// Receives a request or an answer that travels outside TLS, and encodes it again. For tests.
pub async fn repeat_plain_message(mut stream: impl AsyncRead + Unpin, is_request: bool) -> Option<Vec<u8>> {
    let mut sent = Vec::new();
    if is_request {
        plain::send(&mut sent, &plain::receive::<PlainRequest>(&mut stream).await.ok()?).await.ok()?;
    } else {
        plain::send(&mut sent, &plain::receive::<PlainAnswer>(&mut stream).await.ok()?).await.ok()?;
    }
    Some(sent)
}

/// Reads frames up to the first error. Returns the re-encoded frames and the refusal texts. For tests.
pub async fn repeat_frames(stream: impl AsyncRead + Unpin, body_max_bytes: usize) -> (Vec<Vec<u8>>, Vec<String>) {
    let mut reader = FrameReader::new(stream, body_max_bytes, Arc::default());
    let mut frames = Vec::new();
    let mut refusals = Vec::new();
    while let Ok(frame) = reader.next().await {
        let mut head = BytesMut::new();
        frame.put_head(&mut head);
        frames.push([&head[..], &frame.body[..]].concat());
        if frame.kind == FrameKind::Refused {
            refusals.push(RefusedBody::decode(RefusedBody::decode(frame.body).encode()).text);
        }
    }
    (frames, refusals)
}
