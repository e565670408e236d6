//! Listens on the FTPS ports and sets up a session for each connection.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use flotilla_file_space::Partners;
use flotilla_file_space::port::{ConnectionCounters, LOGIN_TIMEOUT, ListenError, Port, PortConfig, listen};
use flotilla_tcp::BurstReader;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::control::Duplex;
use crate::data_connection::data_config;
use crate::session::Session;

const READ_BYTES: usize = 8 << 10;

#[derive(Clone, Debug)]
pub struct FtpConfig {
    /// The address for explicit TLS, where connections start in plain text and then upgrade.
    pub listen: SocketAddr,
    /// The address for implicit TLS.
    pub implicit_listen: Option<SocketAddr>,
    /// The ports for data connections; `None` allows any.
    pub passive_ports: Option<RangeInclusive<u16>>,
    /// The address announced to clients, if it differs from this node's own.
    pub public_address: Option<Ipv4Addr>,
    pub port: PortConfig,
}

#[derive(Clone)]
pub struct Dependencies {
    pub partners: Arc<Partners>,
    pub metrics: Arc<Metrics>,
}

/// Metrics specific to FTPS.
#[derive(Debug, Default)]
pub struct Metrics {
    pub connections: Arc<ConnectionCounters>,
    pub uploads: AtomicU64,
    pub downloads: AtomicU64,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error("cannot generate a key for TLS session tickets")]
    Tls(#[from] rustls::Error),
}

/// State shared by all connections.
pub(crate) struct Shared {
    pub(crate) partners: Arc<Partners>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) config: FtpConfig,
    pub(crate) control_tls: TlsAcceptor,
    pub(crate) data_tls: TlsAcceptor,
    pub(crate) port: Port,
}

/// A running server. If dropped without [`Ftp::stop`], it keeps running until the process exits.
pub struct Ftp(Arc<Shared>);

impl Ftp {
    /// Binds and starts serving. `tls` supplies the certificate. Must be called on a tokio runtime.
    pub fn start(
        config: FtpConfig,
        mut tls: rustls::ServerConfig,
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        let (explicit, implicit) = (listen(config.listen)?, config.implicit_listen.map(listen).transpose()?);
        // Clients prove that a data connection is theirs by resuming the control connection's TLS session.
        tls.ticketer = rustls::crypto::ring::Ticketer::new()?;
        let Dependencies { partners, metrics } = dependencies;
        let port = Port::new(config.port.clone(), Arc::clone(&metrics.connections));
        let (data_tls, control_tls) = (TlsAcceptor::from(data_config(&tls)), TlsAcceptor::from(Arc::new(tls)));
        let shared = Arc::new(Shared { partners, metrics, config, control_tls, data_tls, port });
        for (name, listener, is_implicit) in [("ftps", Some(explicit), false), ("ftps implicit", implicit, true)] {
            let Some(listener) = listener else { continue };
            let of_loop = Arc::clone(&shared);
            shared
                .port
                .serve(name, listener, move |stream, peer| serve(Arc::clone(&of_loop), stream, peer, is_implicit));
        }
        tracing::info!(listen = %shared.config.listen, "the FTPS server is listening");
        Ok(Self(shared))
    }

    /// Stops the server; see [`Port::stop`].
    pub async fn stop(self, graceful: Duration) -> bool {
        let finished = self.0.port.stop(graceful, &self.0.partners).await;
        tracing::info!(finished, "the FTPS server has stopped");
        finished
    }
}

async fn serve(shared: Arc<Shared>, stream: TcpStream, peer: SocketAddr, is_implicit: bool) {
    let Ok((stream, relayed)) = flotilla_tcp::take_over_client(stream, Some(peer)).await else { return };
    let _ = flotilla_tcp::prepare(&stream);
    let Ok(local) = stream.local_addr() else { return };
    let mut stream = BurstReader::with_capacity(READ_BYTES, stream);
    let (client, edge) = match relayed {
        Some(relayed) => (Some(relayed.address), relayed.data_ports),
        None => (shared.port.client(&mut stream, peer).await, None),
    };
    let Some(client) = client else { return };
    let Some(login_slot) = shared.port.admit(client) else { return };
    let (tls, stream): (_, Box<dyn Duplex>) = if is_implicit {
        match timeout(LOGIN_TIMEOUT, shared.control_tls.accept(stream)).await {
            Ok(Ok(stream)) => (Some(flotilla_pki::tls_algorithms(stream.get_ref().1)), Box::new(stream)),
            _ => return tracing::debug!(%client, "a client did not start TLS"),
        }
    } else {
        (None, Box::new(stream))
    };
    let local = flotilla_tcp::canonical(local);
    if let Err(error) = Session::new(shared, stream, tls, client, local, edge, login_slot).run().await {
        tracing::debug!(%client, %error, "a connection ended with an error");
    }
}
