//! The mesh over TCP, with Nagle's algorithm disabled, keep-alive to detect half-open connections, and a long listen queue.

use std::io;
use std::time::Duration;

use flotilla_tcp::{BurstReader, Dialler, canonical, listen};
use futures::future::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};

use crate::network::{BoxedStream, Listener, Network};

/// rustls reads at most 4 KiB at a time, so the available data is fetched with one system call and buffered.
const READ_BYTES: usize = 64 << 10;
/// All nodes of a large cluster may dial at the same time after an outage.
const LISTEN_QUEUE_LENGTH: i32 = 1024;
/// The kernel detects a vanished host within 10 + 3 * 5 s.
const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(10);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_RETRIES: u32 = 3;

/// The operating system's TCP.
#[derive(Clone, Debug, Default)]
pub struct TcpNetwork {
    dialler: Dialler,
}

impl TcpNetwork {
    /// Creates a network that resolves and connects to peers with `dialler`.
    pub fn new(dialler: Dialler) -> Self {
        Self { dialler }
    }
}

impl Network for TcpNetwork {
    fn dial<'a>(&'a self, address: &'a str, limit: Duration) -> BoxFuture<'a, io::Result<BoxedStream>> {
        Box::pin(async move {
            let (host, port) = address.rsplit_once(':').ok_or(io::ErrorKind::InvalidInput)?;
            let port = port.parse().map_err(|_| io::ErrorKind::InvalidInput)?;
            // An IPv6 address is enclosed in brackets.
            prepared(self.dialler.dial(host.trim_matches(['[', ']']), port, limit).await?)
        })
    }

    fn bind<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
            for address in tokio::net::lookup_host(address).await? {
                match listen(address, LISTEN_QUEUE_LENGTH) {
                    Ok(listener) => {
                        return Ok(Box::new(TcpAcceptor(TcpListener::from_std(listener)?)) as Box<dyn Listener>);
                    }
                    Err(error) => failure = error,
                }
            }
            Err(failure)
        })
    }
}

struct TcpAcceptor(TcpListener);

impl Listener for TcpAcceptor {
    fn accept(&self) -> BoxFuture<'_, io::Result<(BoxedStream, String)>> {
        Box::pin(async move {
            let (stream, peer) = self.0.accept().await?;
            Ok((prepared(stream)?, canonical(peer).to_string()))
        })
    }

    fn local_address(&self) -> String {
        self.0.local_addr().map(|address| address.to_string()).unwrap_or_default()
    }
}

fn prepared(stream: TcpStream) -> io::Result<BoxedStream> {
    stream.set_nodelay(true)?;
    let keep_alive = TcpKeepalive::new()
        .with_time(KEEP_ALIVE_IDLE)
        .with_interval(KEEP_ALIVE_INTERVAL)
        .with_retries(KEEP_ALIVE_RETRIES);
    SockRef::from(&stream).set_tcp_keepalive(&keep_alive)?;
    Ok(Box::new(BurstReader::with_capacity(READ_BYTES, stream)))
}
