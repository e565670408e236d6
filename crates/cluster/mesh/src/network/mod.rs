//! The mesh's pluggable transport: TCP in production, and memory in tests and the simulation.

mod memory;
mod tcp;

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

pub use memory::{MemoryFaults, MemoryNetwork};
pub use tcp::TcpNetwork;

/// A bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// A connection of any transport.
pub type BoxedStream = Box<dyn Stream>;

/// Dials and listens.
pub trait Network: Send + Sync + 'static {
    /// Connects to `host:port`. `limit` applies to each address of the host; name resolution has its own timeout. `ConnectionRefused` must
    /// mean that the host is up and the process is not, because failover acts on it.
    fn dial<'a>(&'a self, address: &'a str, limit: Duration) -> BoxFuture<'a, io::Result<BoxedStream>>;

    /// Listens on an address. Port 0 picks a free port.
    fn bind<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>>;
}

/// Accepts connections. Dropping the listener releases the address.
pub trait Listener: Send + Sync + 'static {
    /// The next connection and its remote address.
    fn accept(&self) -> BoxFuture<'_, io::Result<(BoxedStream, String)>>;

    /// The listening address, with the actual port.
    fn local_address(&self) -> String;
}
