//! The way to an AS2 partner's server: directly, through its proxy, or through its Edges. The environment's proxy variables have no effect.
//!
//! A proxy is always asked for a tunnel, even for `http://`. If it forwarded the request instead, its own errors could not be told from the
//! partner's, and a message that never left the proxy would be in doubt.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::EdgeDestination;
use flotilla_sites::{HttpProxy, ProxyError};
use flotilla_tcp::{Dialler, EdgeDialler};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

/// Why no connection was made. Nothing has been sent to the partner.
#[derive(Debug, thiserror::Error)]
pub enum As2ConnectError {
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    #[error("cannot connect to {destination}")]
    Unreachable { destination: String, source: io::Error },
}

pub(crate) trait As2Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> As2Stream for S {}

pub(crate) enum As2Path {
    Direct,
    Proxy(HttpProxy),
    Edges { dialler: Arc<dyn EdgeDialler>, names: Vec<String> },
}

pub(crate) struct As2Route {
    pub(crate) path: As2Path,
    pub(crate) server: EdgeDestination,
    /// `None` for `http://`.
    pub(crate) tls: Option<Arc<ClientConfig>>,
}

impl As2Route {
    /// `limit` includes the TLS handshake.
    pub(crate) async fn connect(&self, limit: Duration) -> Result<Box<dyn As2Stream>, As2ConnectError> {
        let late = |_| self.unreachable(io::Error::other(format!("no response within {} s", limit.as_secs())));
        tokio::time::timeout(limit, self.open(limit / 2)).await.map_err(late)?
    }

    /// `limit` applies to each address or Edge.
    async fn open(&self, limit: Duration) -> Result<Box<dyn As2Stream>, As2ConnectError> {
        let host = self.server.host.as_str();
        let port = self.server.port;
        let unreachable = |error| self.unreachable(error);
        let stream = match &self.path {
            As2Path::Direct => Dialler::default().dial(host, port, limit).await.map_err(unreachable)?,
            As2Path::Proxy(proxy) => proxy.tunnel(&Dialler::default(), host, port, limit).await?,
            As2Path::Edges { dialler, names } => dialler.dial(names, host, port, limit).await.map_err(unreachable)?.0,
        };
        // Keep-alives stop firewalls from forgetting the connection while the partner prepares its receipt.
        flotilla_tcp::prepare(&stream).map_err(unreachable)?;
        let Some(tls) = &self.tls else { return Ok(Box::new(stream)) };
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other).map_err(unreachable)?;
        Ok(Box::new(TlsConnector::from(Arc::clone(tls)).connect(name, stream).await.map_err(unreachable)?))
    }

    fn unreachable(&self, source: io::Error) -> As2ConnectError {
        let through = if let As2Path::Proxy(proxy) = &self.path { format!(" through {proxy}") } else { String::new() };
        let destination = format!("{} port {}{through}", self.server.host, self.server.port);
        As2ConnectError::Unreachable { destination, source }
    }
}
