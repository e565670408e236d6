//! The accepting side of the handshake. An unauthenticated peer can use up at most a few kilobytes and a few seconds.

use std::time::Duration;

use flotilla_pki::PeerSide;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio_rustls::TlsStream;

use crate::handshake::SEND_BYTES;
use crate::handshake::admission::{Admission, Admitted};
use crate::handshake::error::{HandshakeError, HandshakeStep};
use crate::handshake::hello::Direction;
use crate::handshake::message::{Message, receive, send};
use crate::identity::PeerIdentity;
use crate::network::BoxedStream;

/// How long a refused peer has to read the reason before the socket is closed.
const LINGER_TIMEOUT: Duration = Duration::from_millis(500);
/// How much a refused peer may send in that time.
const LINGER_MAX_BYTES: u64 = 64 * 1024;

impl Admission {
    /// Performs the handshake on an accepted transport connection. `admit` makes the final decision once the peer is authenticated.
    pub(crate) async fn accept(
        &self,
        stream: BoxedStream,
        admit: impl FnOnce(&PeerIdentity) -> Result<(), HandshakeError>,
    ) -> Result<Admitted, HandshakeError> {
        let timeout = self.limits.handshake_step_timeout;
        let own = self.shown();
        let mut stream = TlsStream::Server(self.accept_tls(stream).await?);
        let judged = async {
            let channel = self.examine(&stream, PeerSide::Client, own)?;
            let hello = match receive(&mut stream, HandshakeStep::ReceiveHello, timeout).await? {
                Message::Hello(hello) => *hello,
                _ => return Err(HandshakeError::Malformed),
            };
            let (peer, previous_cut) = self.judge(hello, &channel, Direction::FromDialler, None)?;
            admit(&peer)?;
            Ok((channel, peer, previous_cut))
        };
        let (channel, peer, previous_cut) = match judged.await {
            Ok(judged) => judged,
            Err(error) => {
                if let Some(refusal) = self.refusal(&error) {
                    // The peer is refused even if the refusal cannot be sent.
                    let _ = send(&mut stream, &refusal, HandshakeStep::Decision, timeout).await;
                    linger(&mut stream).await;
                }
                return Err(error);
            }
        };
        let hello = self.hello(peer.node_id, peer.class, &channel.binding, Direction::FromAcceptor);
        send(&mut stream, &Message::Hello(Box::new(hello)), HandshakeStep::SendHello, timeout).await?;
        match receive(&mut stream, HandshakeStep::Decision, timeout).await? {
            Message::Accept => Ok(Admitted { stream, peer, chain: channel.chain, previous_cut }),
            Message::Refusal(code, theirs) => Err(HandshakeError::refused_by_peer(code, theirs)),
            Message::Hello(_) => Err(HandshakeError::Malformed),
        }
    }

    async fn accept_tls(
        &self,
        stream: BoxedStream,
    ) -> Result<tokio_rustls::server::TlsStream<BoxedStream>, HandshakeError> {
        let accepting = self.acceptor.accept_with(stream, |tls| tls.set_buffer_limit(Some(SEND_BYTES))).into_fallible();
        match tokio::time::timeout(self.limits.handshake_step_timeout, accepting).await {
            Err(_) => Err(HandshakeError::Deadline { step: HandshakeStep::Tls }),
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err((source, mut stream))) => {
                linger(&mut stream).await;
                Err(HandshakeError::from_stream(HandshakeStep::Tls, source))
            }
        }
    }
}

/// Lets the peer read the last message. Closing a socket with unread bytes resets the connection, which would lose that message.
async fn linger<S: AsyncRead + AsyncWrite + Unpin>(stream: &mut S) {
    let lingering = async {
        stream.shutdown().await?;
        tokio::io::copy(&mut stream.take(LINGER_MAX_BYTES), &mut tokio::io::sink()).await
    };
    // The connection ends regardless of the result.
    let _ = tokio::time::timeout(LINGER_TIMEOUT, lingering).await;
}
