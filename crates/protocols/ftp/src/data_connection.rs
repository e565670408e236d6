//! Data connections, which carry a file or a listing. The client opens one per transfer, to a port that the server announces.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::os::fd::AsFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_tcp::{BurstReader, EdgeDataPort};
use futures::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::control::Duplex;
use crate::server::Shared;

/// The time allowed between announcing the port and receiving the connection. Some clients prompt their user in between.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// A client that reads nothing for this long is considered gone.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the client may take to close after the last byte.
const LINGER: Duration = Duration::from_secs(5);
const READ_BYTES: usize = 256 << 10;

/// A port that waits for one connection.
pub(crate) enum Passive {
    Own(TcpListener),
    /// The Edge checks the address of the connection.
    OnEdge(EdgeDataPort),
}

impl Passive {
    /// `address` is the local address that the client connected to.
    pub(crate) async fn open(address: IpAddr, ports: Option<&RangeInclusive<u16>>) -> io::Result<Self> {
        let Some(ports) = ports else { return TcpListener::bind((address, 0)).await.map(Self::Own) };
        // Start each search at a different port, so that a reconnecting client does not get its previous one.
        let count = ports.clone().count().max(1);
        let first =
            std::time::SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.subsec_nanos() as usize) % count;
        for port in ports.clone().cycle().skip(first).take(count) {
            if let Ok(listener) = TcpListener::bind((address, port)).await {
                return Ok(Self::Own(listener));
            }
        }
        Err(io::Error::new(io::ErrorKind::AddrInUse, "all ports for transfers are in use"))
    }

    pub(crate) fn port(&self) -> io::Result<u16> {
        match self {
            Self::Own(listener) => Ok(listener.local_addr()?.port()),
            Self::OnEdge(opened) => Ok(opened.port),
        }
    }

    /// Accepts the client's connection, and refuses connections from other addresses. `handshake` is dropped as soon as no TLS handshake
    /// is in progress: when it has ended, or if the client has not begun one.
    pub(crate) async fn accept(
        self,
        shared: &Shared,
        client: IpAddr,
        is_secure: bool,
        handshake: oneshot::Sender<()>,
    ) -> io::Result<DataConnection> {
        let mut handshake = is_secure.then_some(handshake);
        let coming = async {
            let listener = match self {
                Self::Own(listener) => listener,
                Self::OnEdge(opened) => {
                    drop(handshake.take());
                    return Ok(BurstReader::with_capacity(READ_BYTES, opened.accept().await?));
                }
            };
            loop {
                let waiting = listener.accept().now_or_never();
                let (stream, peer) = match waiting {
                    Some(accepted) => accepted?,
                    None => {
                        drop(handshake.take());
                        listener.accept().await?
                    }
                };
                if let Some(stream) = of_client(shared, stream, peer, client).await {
                    break Ok::<_, io::Error>(stream);
                }
                tracing::info!(%peer, %client, "refused a data connection from an address other than the client's");
            }
        };
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the client did not open the data connection");
        let stream = timeout(CONNECT_TIMEOUT, coming).await.map_err(late)??;
        let _handshake = handshake.filter(|_| has_input(&stream));
        let stream: Box<dyn Duplex> = if is_secure {
            let late =
                |_| io::Error::new(io::ErrorKind::TimedOut, "the client did not start TLS on the data connection");
            Box::new(timeout(CONNECT_TIMEOUT, shared.data_tls.accept(stream)).await.map_err(late)??)
        } else {
            Box::new(stream)
        };
        Ok(DataConnection { stream })
    }
}

/// Asks the operating system, because the runtime has not polled a new connection yet.
fn has_input(stream: &BurstReader<TcpStream>) -> bool {
    let socket = stream.get_ref().as_fd().try_clone_to_owned().map(std::net::TcpStream::from);
    !stream.buffer().is_empty() || socket.and_then(|socket| socket.peek(&mut [0])).is_ok_and(|bytes| bytes > 0)
}

async fn of_client(
    shared: &Shared,
    stream: TcpStream,
    peer: SocketAddr,
    client: IpAddr,
) -> Option<BurstReader<TcpStream>> {
    let _ = flotilla_tcp::prepare(&stream);
    let mut stream = BurstReader::with_capacity(READ_BYTES, stream);
    let peer = shared.port.client(&mut stream, flotilla_tcp::canonical(peer)).await?;
    (peer.ip() == client).then_some(stream)
}

pub(crate) struct DataConnection {
    stream: Box<dyn Duplex>,
}

/// How the client ended an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UploadEnd {
    /// The client shut down TLS, or closed a plain connection.
    Complete,
    /// The connection closed without a TLS shutdown, so bytes may be missing.
    Unclear,
    /// No data arrived in time.
    Silent,
    Broken,
}

impl DataConnection {
    /// Returns the next bytes, or how the upload ended.
    pub(crate) async fn read(&mut self, patience: Duration) -> Result<Bytes, UploadEnd> {
        // Each attempt has its own buffer, so that a connection holds none while it waits.
        let reading = poll_fn(|context| {
            let mut bytes = Vec::with_capacity(READ_BYTES);
            let read = pin!(self.stream.read_buf(&mut bytes)).poll(context);
            read.map_ok(|_| bytes)
        });
        let read = timeout(patience, reading).await;
        match read {
            Ok(Ok(bytes)) if bytes.is_empty() => {
                // Some clients wait for our TLS shutdown.
                let _ = timeout(LINGER, self.stream.shutdown()).await;
                Err(UploadEnd::Complete)
            }
            // A short piece must not keep the long buffer alive until the next one arrives.
            Ok(Ok(bytes)) if bytes.len() < READ_BYTES / 2 => Ok(Bytes::copy_from_slice(&bytes)),
            Ok(Ok(bytes)) => Ok(bytes.into()),
            Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Err(UploadEnd::Unclear),
            Ok(Err(_)) => Err(UploadEnd::Broken),
            Err(_) => Err(UploadEnd::Silent),
        }
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the client stopped reading");
        timeout(WRITE_TIMEOUT, self.stream.write_all(bytes)).await.map_err(late)?
    }

    /// Ends a download. Closing with unread input would reset the connection, which could discard data already sent.
    pub(crate) async fn finish(mut self) -> io::Result<()> {
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the client stopped reading");
        timeout(WRITE_TIMEOUT, self.stream.shutdown()).await.map_err(late)??;
        let draining = async { while self.read(LINGER).await.is_ok() {} };
        let _ = timeout(LINGER, draining).await;
        Ok(())
    }
}

/// The TLS configuration for data connections, without session tickets. An uploading client never reads tickets, so its operating system
/// would reset the connection on close and lose the data in flight.
pub(crate) fn data_config(control: &rustls::ServerConfig) -> Arc<rustls::ServerConfig> {
    let mut config = control.clone();
    config.send_tls13_tickets = 0;
    Arc::new(config)
}
