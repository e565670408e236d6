//! Handles a connection to the admin port from the time it is accepted until its first request.
//!
//! actix's `HttpServer` exposes a connection only after its TLS handshake, which is too late to limit the connections per address.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use actix_http::Protocol;
use actix_web::HttpRequest;
use actix_web::dev::Extensions;
use flotilla_credentials::{PreLoginSlot, WaitingRoom};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::client_certificate;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(super) struct Acceptor {
    tls: TlsAcceptor,
    room: WaitingRoom,
    connections_max: usize,
}

impl Acceptor {
    pub(super) fn new(mut tls: rustls::ServerConfig, connections_max: usize) -> Self {
        // actix is built without HTTP/2, whose library lets any client exhaust the memory (RUSTSEC-2026-0258).
        tls.alpn_protocols.insert(0, b"http/1.1".to_vec());
        Self { tls: TlsAcceptor::from(Arc::new(tls)), room: WaitingRoom::default(), connections_max }
    }

    /// If this returns an error, the connection is closed.
    pub(super) async fn accept(self, stream: TcpStream) -> Result<(Connection, Protocol, Option<SocketAddr>), ()> {
        let peer = stream.peer_addr().map_err(drop)?;
        let Some(login_slot) = self.room.enter_https(peer.ip(), self.connections_max) else {
            tracing::debug!(%peer, "too many unauthenticated connections to the admin port");
            return Err(());
        };
        // Without this, the last segment of a response waits 40 ms for the client to acknowledge the previous one.
        stream.set_nodelay(true).map_err(drop)?;
        let stream = timeout(HANDSHAKE_TIMEOUT, self.tls.accept(stream)).await.map_err(drop)?.map_err(drop)?;
        Ok((Connection { stream, login_slot: Arc::new(login_slot) }, Protocol::Http1, Some(peer)))
    }
}

pub(super) struct Connection {
    stream: TlsStream<TcpStream>,
    login_slot: Arc<PreLoginSlot>,
}

impl Connection {
    /// Stores the connection data that request handlers need.
    pub(super) fn note(&self, extensions: &mut Extensions) {
        client_certificate::note(self.stream.get_ref().1, extensions);
        extensions.insert(Arc::clone(&self.login_slot));
        if let Ok(address) = self.stream.get_ref().0.local_addr() {
            extensions.insert(OwnAddress(address.ip()));
        }
    }
}

/// The address of this host that the client has connected to.
struct OwnAddress(IpAddr);

pub(super) fn is_from_own_host(request: &HttpRequest) -> bool {
    let own = request.conn_data::<OwnAddress>();
    let peer = request.peer_addr().map(|peer| peer.ip().to_canonical());
    peer.is_some_and(|peer| peer.is_loopback() || own.is_some_and(|own| own.0.to_canonical() == peer))
}

/// Stops counting the request's connection as unauthenticated.
pub(super) fn note_login(request: &HttpRequest) {
    if let Some(login_slot) = request.conn_data::<Arc<PreLoginSlot>>() {
        login_slot.leave();
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
