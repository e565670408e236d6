//! Startup and graceful shutdown of the gateway.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_server::ServerHandle;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::context::Context;
use crate::server::connections::Connections;
use crate::server::listener;
use crate::{Dependencies, GatewayConfig};
use flotilla_file_space::activity::Recorder;

/// How long aborted connections may take to release their resources once the grace period is over.
const CUT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot listen on {address}")]
    Listen { address: SocketAddr, source: io::Error },
    #[error("cannot start the workers")]
    Workers(#[source] io::Error),
}

/// A running gateway. If dropped without [`Gateway::stop`], it keeps running until the process exits.
pub struct Gateway {
    local_address: SocketAddr,
    connections: Connections,
    activity: Arc<Recorder>,
    handle: ServerHandle,
    /// Completes when the server has stopped.
    server: JoinHandle<io::Result<()>>,
}

impl Gateway {
    /// Binds and starts serving. `tls` supplies the certificate and key; HTTP is prepended to its ALPN protocols. Must be called on a tokio
    /// runtime.
    pub async fn start(
        config: GatewayConfig,
        mut tls: rustls::ServerConfig,
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        let address = config.listen;
        let failed = |source| StartError::Listen { address, source };
        let listener = listener::bind(address).map_err(failed)?;
        let local_address = listener.local_addr().map_err(failed)?;
        tls.alpn_protocols.insert(0, b"http/1.1".to_vec());
        let connections = Connections::new(dependencies.metrics.clone(), config.connections_max);
        let context = Arc::new(Context::new(config, dependencies, &connections));
        let activity = Arc::clone(&context.activity);
        let server = listener::server(listener, TlsAcceptor::from(Arc::new(tls)), context, connections.clone())
            .map_err(StartError::Workers)?;
        let handle = server.handle();
        let server = tokio::spawn(server);
        tracing::info!(%local_address, "the HTTPS gateway is listening");
        Ok(Self { local_address, connections, activity, handle, server })
    }

    /// The listening address, with the actual port if port 0 was requested.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_address
    }

    /// Keeps serving, but makes clients reconnect for each request, so that load balancers send them to other nodes.
    pub fn announce_stop(&self) {
        self.connections.leave();
    }

    /// Stops accepting work, gives running requests `graceful` to finish, and aborts the rest. Returns whether all of them finished.
    pub async fn stop(self, graceful: Duration) -> bool {
        // Close the listener immediately: a refused client tries another address, but one that is accepted and then dropped might not.
        drop(self.handle.stop(true));
        self.connections.drain();
        let finished = timeout(graceful, self.connections.all_ended()).await.is_ok();
        // Aborting the server also stops the workers and their remaining connections.
        self.server.abort();
        if let Ok(Err(error)) = self.server.await {
            tracing::warn!(%error, "the HTTPS gateway ended with an error");
        }
        let _ = timeout(CUT_TIMEOUT, self.connections.all_ended()).await;
        let _ = timeout(CUT_TIMEOUT, self.activity.flush()).await;
        tracing::info!(finished, "the HTTPS gateway has stopped");
        finished
    }
}
