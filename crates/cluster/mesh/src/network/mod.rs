//! The mesh's pluggable transport: TCP in production, and memory in tests and the simulation.

mod memory;
mod tcp;

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};

pub use memory::{MemoryFaults, MemoryNetwork};
pub use tcp::TcpNetwork;

/// A bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// A connection of any transport.
pub type BoxedStream = Box<dyn Stream>;

/// Dials and listens.
#[async_trait]
pub trait Network: Send + Sync + 'static {
    /// Connects to `host:port`. `limit` applies to each address of the host; name resolution has its own timeout. `ConnectionRefused` must
    /// mean that the host is up and the process is not, because failover acts on it.
    async fn dial(&self, address: &str, limit: Duration) -> io::Result<BoxedStream>;

    /// Listens on an address. Port 0 picks a free port.
    async fn bind(&self, address: &str) -> io::Result<Box<dyn Listener>>;
}

/// Accepts connections. Dropping the listener releases the address.
#[async_trait]
pub trait Listener: Send + Sync + 'static {
    /// The next connection and its remote address.
    async fn accept(&self) -> io::Result<(BoxedStream, String)>;

    /// The listening address, with the actual port.
    fn local_address(&self) -> String;
}
