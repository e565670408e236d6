//! The interfaces for connections that an Edge opens or accepts on a node's request. Clients and servers use them without depending on the
//! Edge's crate.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

/// The way that a connection took to a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EdgePath {
    pub edge: String,
    pub host: String,
    /// The address of `host` to which the Edge has connected.
    pub address: IpAddr,
}

/// Connects to servers through Edges. The peer of each returned socket is the Edge. `limit` is the time for the whole call.
pub trait EdgeDialler: Send + Sync {
    /// Uses the first of `edges` that reaches the server. The error names each Edge with its reason.
    fn dial<'a>(
        &'a self,
        edges: &'a [String],
        host: &'a str,
        port: u16,
        limit: Duration,
    ) -> BoxFuture<'a, io::Result<(TcpStream, EdgePath)>>;

    /// Opens an FTPS data connection. The control connection that took `path` must still be open.
    fn dial_data<'a>(&'a self, path: &'a EdgePath, port: u16, limit: Duration) -> BoxFuture<'a, io::Result<TcpStream>>;
}

/// Opens ports for the data connections of one FTPS client, on the Edge that relays its control connection.
pub trait EdgeDataPorts: Send + Sync {
    fn open(&self) -> BoxFuture<'_, io::Result<EdgeDataPort>>;
}

/// A port of an Edge that waits for one connection from the client's address. Dropping this value closes the port.
pub struct EdgeDataPort {
    /// The address to announce to the client.
    pub address: IpAddr,
    pub port: u16,
    /// The Edge sends one byte when the client has connected. The client's bytes follow.
    pub socket: TcpStream,
}

impl EdgeDataPort {
    pub async fn accept(mut self) -> io::Result<TcpStream> {
        match self.socket.read(&mut [0]).await? {
            0 => Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the Edge has closed the port")),
            _ => Ok(self.socket),
        }
    }
}
