//! One data connection: its start, its bytes, and the two signs of its end, which are TLS's `close_notify` and the server's final reply.

use std::io;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::Either;
use futures::{FutureExt, TryStreamExt};
use rustix::net::sockopt::set_socket_linger;
use rustls::{HandshakeKind, PeerMisbehaved, ProtocolVersion};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::client::TlsStream;

use super::control::FtpControl;
use super::reply::{FtpCommandLine, SiteReply};
use super::tls::cause_of;
use crate::error::{NO_PROGRESS, Result, printable};
use crate::throttle::{PIECE_BYTES_MAX, Pieces, within};

const BUFFER_BYTES: usize = PIECE_BYTES_MAX as usize;
/// The largest record of TLS.
const RECORD_BYTES: usize = 16 * 1024;
/// How long the client waits for a step that most servers take immediately and some never take.
const COURTESY_WAIT: Duration = Duration::from_secs(2);

/// rustls asks for only 4 KiB at a time, so a buffer saves most system calls.
type DataStream = TlsStream<BufReader<TcpStream>>;

/// How the bytes of a data connection have ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DataEnd {
    /// With `close_notify`, so nothing was cut on the way.
    Notified,
    /// Without it. Some servers always end like this.
    Closed,
    Broken(String),
}

impl DataEnd {
    fn of(error: &io::Error) -> Self {
        match (error.kind(), cause_of(error)) {
            (io::ErrorKind::UnexpectedEof, _) => Self::Closed,
            (_, Some(rustls::Error::PeerMisbehaved(PeerMisbehaved::TooManyRenegotiationRequests))) => Self::Broken(
                "the server renegotiates TLS (ask the partner to turn that off), so the data connection failed".into(),
            ),
            _ => Self::Broken(format!("the data connection failed: {}", printable(&error.to_string()))),
        }
    }
}

pub(super) struct SiteDataConnection {
    /// `None` after a failure, and if the server has skipped TLS because it has no bytes to send.
    stream: Option<DataStream>,
    /// `None` while bytes flow.
    pub end: Option<DataEnd>,
    /// The preliminary reply, or a final one that came instead.
    pub first_reply: SiteReply,
    is_resumed: bool,
    timeout: Duration,
    buffer: BytesMut,
}

/// Turns a timeout into an I/O error.
async fn limited<T>(limit: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, work).await.unwrap_or_else(|_| {
        let why = format!("{NO_PROGRESS} {limit:?}; if the site is slow, raise its `timeout`");
        Err(io::Error::new(io::ErrorKind::TimedOut, why))
    })
}

impl FtpControl {
    /// Sends a transfer command for a connected socket. The inner error is the server's refusal.
    pub(super) async fn begin_transfer(
        &mut self,
        socket: TcpStream,
        command: FtpCommandLine,
    ) -> Result<Result<SiteDataConnection, SiteReply>> {
        self.send(&[command]).await?;
        let (reply, handshake) = self.await_start(socket).await?;
        if reply.code >= 300 {
            drop(handshake);
            self.check_tickets();
            self.skip_stray_reply().await?;
            return Ok(Err(reply));
        }
        let (stream, end) = match handshake {
            Some(Ok(stream)) => (Some(stream), None),
            // A server that closes the connection without reading the start of the handshake resets it.
            Some(Err(error)) if error.kind() != io::ErrorKind::ConnectionReset => (None, Some(DataEnd::of(&error))),
            Some(Err(_)) | None => (None, Some(DataEnd::Closed)),
        };
        let kind = stream.as_ref().and_then(|stream| stream.get_ref().1.handshake_kind());
        Ok(Ok(SiteDataConnection {
            stream,
            end,
            first_reply: reply,
            is_resumed: kind == Some(HandshakeKind::Resumed),
            timeout: self.site.timeout,
            buffer: BytesMut::new(),
        }))
    }

    /// Most servers reply first. The handshake waits for that reply, so that a refused command does not cost a ticket.
    async fn await_start(&mut self, socket: TcpStream) -> Result<(SiteReply, Option<io::Result<DataStream>>)> {
        let tls = self.tls.clone();
        let limit = self.site.timeout;
        let delay = if self.dialect.needs_handshake_first { Duration::ZERO } else { COURTESY_WAIT.min(limit / 2) };
        let socket = BufReader::with_capacity(BUFFER_BYTES, socket);
        let mut handshake = pin!(async move { limited(limit, tls.connect(socket)).await });
        let delayed = async {
            sleep(delay).await;
            handshake.as_mut().await
        };
        let first = tokio::select! {
            biased;
            reply = self.receive() => Either::Left(reply),
            stream = delayed => Either::Right(stream),
        };
        match first {
            Either::Left(reply) => {
                let reply = reply?;
                let stream = if reply.is_preliminary() { Some(handshake.await) } else { None };
                Ok((reply, stream))
            }
            Either::Right(stream) => {
                self.dialect.needs_handshake_first = stream.is_ok();
                Ok((self.receive().await?, Some(stream)))
            }
        }
    }

    /// Returns the final reply of a transfer whose bytes have ended. A firewall may have forgotten the control connection by now.
    pub(super) async fn end_transfer(&mut self, data: &mut SiteDataConnection) -> Result<SiteReply> {
        let is_broken = matches!(data.end, Some(DataEnd::Broken(_)));
        let limit = if is_broken { COURTESY_WAIT } else { self.site.timeout };
        let reply = match data.first_reply.is_positive() {
            true => Ok(data.first_reply.clone()),
            false => within(limit, self.final_reply()).await.and_then(|reply| reply),
        };
        if let Some(mut stream) = data.stream.take() {
            let _ = discard(&mut stream).now_or_never();
        }
        if is_broken || !reply.as_ref().is_ok_and(SiteReply::is_positive) {
            // Some servers send a second reply after a failure, and OpenSSL forgets the session of a broken connection.
            self.is_retired = true;
            if !data.is_resumed && self.stream.get_ref().1.protocol_version() == Some(ProtocolVersion::TLSv1_3) {
                self.site.ftps.prefers_tls12.store(true, Relaxed);
            }
        }
        self.check_tickets();
        reply
    }

    /// A server that requires a ticket would refuse the next upload only after it has created the file.
    fn check_tickets(&mut self) {
        if self.tls.has_spent_tickets() {
            self.is_retired = true;
            self.site.ftps.prefers_tls12.store(true, Relaxed);
        }
    }
}

/// Reads to the end, which also stores the server's tickets.
async fn discard(stream: &mut DataStream) {
    let mut bytes = [0; 256];
    while let Ok(1..) = stream.read(&mut bytes).await {}
}

impl SiteDataConnection {
    /// Returns the bytes that have arrived, or `None` once `end` is set.
    pub(super) async fn next_piece(&mut self) -> Option<Bytes> {
        let stream = self.stream.as_mut()?;
        if self.buffer.capacity() < RECORD_BYTES {
            self.buffer = BytesMut::with_capacity(BUFFER_BYTES);
        }
        let mut read = None;
        if self.end.is_none() {
            read = Some(limited(self.timeout, stream.read_buf(&mut self.buffer)).await);
        }
        while let Some(result) = read.take() {
            match result {
                Ok(0) => self.end = Some(DataEnd::Notified),
                Ok(_) if self.buffer.len() == self.buffer.capacity() => {}
                Ok(_) => read = stream.read_buf(&mut self.buffer).now_or_never(),
                Err(error) => self.end = Some(DataEnd::of(&error)),
            }
        }
        if !self.buffer.is_empty() {
            return Some(self.buffer.split().freeze());
        }
        // vsftpd sends its final reply only after the client has closed too.
        let _ = timeout(COURTESY_WAIT, stream.shutdown()).await;
        self.stream = None;
        None
    }

    /// Sends the pieces, lets the connection close in order, and sets `end`. Fails only if the pieces do.
    pub(super) async fn send_all(&mut self, mut pieces: Pieces) -> Result<()> {
        let limit = self.timeout;
        let Some(mut stream) = self.stream.take() else { return Ok(()) };
        let mut written = Ok(());
        while written.is_ok()
            && let Some(piece) = pieces.try_next().await?
        {
            written = write_piece(&mut stream, &piece, limit).await;
        }
        if written.is_ok() {
            stream.get_mut().1.send_close_notify();
            written = limited(limit, stream.flush()).await;
        }
        if let Err(error) = written {
            self.end = Some(DataEnd::of(&error));
            return Ok(());
        }
        let _ = set_socket_linger(stream.get_ref().0.get_ref(), None);
        // Closing a socket with unread tickets would reset it and cut the file, and a proxy may close both directions when one ends. So the
        // server closes first if it will, and the socket stays open until the final reply.
        let _ = timeout(COURTESY_WAIT, discard(&mut stream)).await;
        let _ = stream.get_mut().0.shutdown().await;
        self.stream = Some(stream);
        self.end = Some(DataEnd::Notified);
        Ok(())
    }
}

/// The timeout restarts with each write, so that a slow link is not mistaken for a stalled one.
async fn write_piece(stream: &mut DataStream, mut bytes: &[u8], limit: Duration) -> io::Result<()> {
    while !bytes.is_empty() {
        match limited(limit, stream.write(bytes)).await? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            count => bytes = &bytes[count..],
        }
    }
    limited(limit, stream.flush()).await
}
