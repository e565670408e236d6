//! The ports: connections, their limits, and the ordered stop.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_loops::Loops;
use flotilla_partners::waiting_room::WaitingRoom;
use flotilla_partners::{OwnedGauge, Partners, add};
use ipnet::IpNet;
use tokio::io::{AsyncRead, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::control::Duplex;
use crate::data::data_config;
use crate::session::Session;

const BACKLOG: i32 = 1024;
const READ_BYTES: usize = 8 << 10;
/// After the budget of a stop is spent: how long what came may take to be stored.
const CUT_TIMEOUT: Duration = Duration::from_secs(5);
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);
/// While the system has no room for a new connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub struct FtpConfig {
    /// Where connections begin in the clear, and go on with TLS.
    pub listen: SocketAddr,
    /// Where they begin with TLS.
    pub implicit_listen: Option<SocketAddr>,
    /// Ports of data connections; `None`: any.
    pub passive_ports: Option<RangeInclusive<u16>>,
    /// The address that clients are told, if they reach this node by another one than its own.
    pub public_address: Option<Ipv4Addr>,
    /// Connections beyond this are closed as they come.
    pub connections_max: usize,
    /// Connections before their login, together and from one address.
    pub waiting_max: usize,
    pub waiting_by_address_max: usize,
    /// From the connection to the login.
    pub login_timeout: Duration,
    /// A connection without commands and transfers ends after this.
    pub idle_timeout: Duration,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
    pub loops: Loops,
}

impl FtpConfig {
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            implicit_listen: None,
            passive_ports: None,
            public_address: None,
            connections_max: 4096,
            waiting_max: 512,
            waiting_by_address_max: 64,
            login_timeout: Duration::from_secs(60),
            idle_timeout: Duration::from_secs(900),
            proxy_protocol: Vec::new(),
            loops: Loops::default(),
        }
    }
}

/// The parts that the server works with.
#[derive(Clone)]
pub struct Dependencies {
    pub partners: Arc<Partners>,
    pub metrics: Arc<Metrics>,
}

/// Figures of FTPS alone.
#[derive(Debug, Default)]
pub struct Metrics {
    pub connections_open: AtomicU64,
    pub connections_accepted: AtomicU64,
    /// Closed immediately because there were too many.
    pub connections_refused: AtomicU64,
    pub uploads: AtomicU64,
    pub downloads: AtomicU64,
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot listen on {address}")]
    Listen { address: SocketAddr, source: io::Error },
    #[error("no key for TLS sessions can be made")]
    Tls(#[from] rustls::Error),
}

/// Parts that the connections share.
pub(crate) struct Shared {
    pub(crate) partners: Arc<Partners>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) config: FtpConfig,
    pub(crate) control_tls: TlsAcceptor,
    pub(crate) data_tls: TlsAcceptor,
    /// Transfers, which may outlive their connections.
    pub(crate) tasks: TaskTracker,
    /// The server stops: sessions end with their transfer.
    pub(crate) draining: CancellationToken,
    /// The time is up: all sessions end.
    pub(crate) cut: CancellationToken,
    room: WaitingRoom,
}

impl Shared {
    /// The client of a connection, which a load balancer may have to name.
    pub(crate) async fn client(&self, stream: &mut (impl AsyncRead + Unpin), peer: SocketAddr) -> Option<SocketAddr> {
        if !self.config.proxy_protocol.iter().any(|network| network.contains(&peer.ip())) {
            return Some(peer);
        }
        match timeout(self.config.login_timeout, flotilla_tcp::proxied_client(stream)).await {
            Ok(Ok(client)) => Some(client.unwrap_or(peer)),
            _ => None,
        }
    }
}

/// A running server. Dropped without [`Ftp::stop`], it goes on until the process ends.
pub struct Ftp {
    shared: Arc<Shared>,
    connections: TaskTracker,
}

impl Ftp {
    /// Binds and starts to serve. `tls` has the certificate. To be called on a tokio runtime.
    pub fn start(
        config: FtpConfig,
        mut tls: rustls::ServerConfig,
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        let bind = |address: SocketAddr| {
            let listener = flotilla_tcp::listen(address, BACKLOG).and_then(TcpListener::from_std);
            listener.map(Arc::new).map_err(|source| StartError::Listen { address, source })
        };
        let explicit = bind(config.listen)?;
        let implicit = config.implicit_listen.map(bind).transpose()?;
        // Clients show on data connections that they are the ones of the control connection, by its session.
        tls.ticketer = rustls::crypto::ring::Ticketer::new()?;
        let loops = config.loops.clone();
        let Dependencies { partners, metrics } = dependencies;
        let shared = Arc::new(Shared {
            partners,
            metrics,
            data_tls: TlsAcceptor::from(data_config(&tls)),
            control_tls: TlsAcceptor::from(Arc::new(tls)),
            tasks: TaskTracker::new(),
            draining: CancellationToken::new(),
            cut: CancellationToken::new(),
            room: WaitingRoom::default(),
            config,
        });
        let connections = TaskTracker::new();
        let listeners = [("ftps", Some(explicit), false), ("ftps implicit", implicit, true)];
        for (name, listener, is_implicit) in listeners {
            let Some(listener) = listener else { continue };
            let (of_loop, tracker) = (Arc::clone(&shared), connections.clone());
            let accepting = loops
                .keep(name, move || accept(Arc::clone(&listener), is_implicit, Arc::clone(&of_loop), tracker.clone()));
            let stopped = shared.draining.clone();
            // Ends, and closes the port, when the server stops.
            tokio::spawn(async move {
                tokio::select! {
                    () = accepting => {}
                    () = stopped.cancelled() => {}
                }
            });
        }
        tracing::info!(listen = %shared.config.listen, "the FTPS server listens");
        Ok(Self { shared, connections })
    }

    /// Takes nothing new from now on, lets transfers end within `graceful`, and stores what came of the rest. Says whether all could end.
    pub async fn stop(self, graceful: Duration) -> bool {
        self.shared.draining.cancel();
        self.connections.close();
        let finished = timeout(graceful, self.connections.wait()).await.is_ok();
        self.shared.cut.cancel();
        self.shared.tasks.close();
        let _ = timeout(CUT_TIMEOUT, async { tokio::join!(self.connections.wait(), self.shared.tasks.wait()) }).await;
        let _ = timeout(FAREWELL_TIMEOUT, self.shared.partners.activity.flush()).await;
        tracing::info!(finished, "the FTPS server has stopped");
        finished
    }
}

async fn accept(listener: Arc<TcpListener>, is_implicit: bool, shared: Arc<Shared>, connections: TaskTracker) {
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let metrics = &shared.metrics;
                if metrics.connections_open.load(Ordering::Relaxed) >= shared.config.connections_max as u64 {
                    add(&metrics.connections_refused, 1);
                    continue;
                }
                add(&metrics.connections_accepted, 1);
                let open = OwnedGauge::enter(metrics, |metrics| &metrics.connections_open);
                let serving = serve(Arc::clone(&shared), stream, flotilla_tcp::canonical(peer), is_implicit);
                // Ends with the connection. A panic in it costs no other one.
                connections.spawn(async move {
                    serving.await;
                    drop(open);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "a connection could not be accepted");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn serve(shared: Arc<Shared>, stream: TcpStream, peer: SocketAddr, is_implicit: bool) {
    let _ = flotilla_tcp::prepare(&stream);
    let Ok(local) = stream.local_addr() else { return };
    let mut stream = BufReader::with_capacity(READ_BYTES, stream);
    let Some(client) = shared.client(&mut stream, peer).await else {
        return tracing::debug!(%peer, "a load balancer did not name its client");
    };
    let config = &shared.config;
    let Some(place) = shared.room.enter(client.ip(), config.waiting_max, config.waiting_by_address_max) else {
        add(&shared.metrics.connections_refused, 1);
        return tracing::debug!(%client, "too many connections wait for their login");
    };
    let stream: Box<dyn Duplex> = if is_implicit {
        match timeout(config.login_timeout, shared.control_tls.accept(stream)).await {
            Ok(Ok(stream)) => Box::new(stream),
            _ => return tracing::debug!(%client, "a client did not begin TLS"),
        }
    } else {
        Box::new(stream)
    };
    let local = flotilla_tcp::canonical(local);
    if let Err(error) = Session::new(shared, stream, is_implicit, (client, local), place).run().await {
        tracing::debug!(%client, %error, "a connection ended with an error");
    }
}
