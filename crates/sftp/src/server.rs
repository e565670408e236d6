//! The port: connections, their limits, and the ordered stop.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_loops::Loops;
use flotilla_model::{Command, Feature, SshHostKeyChange};
use flotilla_partners::commit::{Repeat, commit};
use flotilla_partners::waiting_room::WaitingRoom;
use flotilla_partners::{OwnedGauge, Partners, add, now_ms};
use flotilla_ssh_keys::{begin_host_keys, open_host_key};
use ipnet::IpNet;
use parking_lot::Mutex;
use russh::Disconnect;
use russh::server::{Config, start_stream};
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::algorithms;
use crate::connection::{Connection, not_ready};

/// The connections that the kernel holds ready.
const BACKLOG: i32 = 1024;
/// The most bytes that one system call reads for a small packet. Large ones are read past this buffer.
const READ_BYTES: usize = 64 << 10;
/// After the budget of a stop is spent: how long what came may take to be stored.
const CUT_TIMEOUT: Duration = Duration::from_secs(5);
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);
/// While the system has no room for a new connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const HOST_KEYS_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct SftpConfig {
    pub listen: SocketAddr,
    /// Connections beyond this are closed as they come.
    pub connections_max: usize,
    /// Connections before their login, together and from one address.
    pub waiting_max: usize,
    pub waiting_by_address_max: usize,
    /// From the connection to the login: people type passwords.
    pub login_timeout: Duration,
    /// A connection on which nothing moves ends after this.
    pub idle_timeout: Duration,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
    pub loops: Loops,
}

impl SftpConfig {
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            connections_max: 4096,
            waiting_max: 512,
            waiting_by_address_max: 64,
            login_timeout: Duration::from_secs(60),
            idle_timeout: Duration::from_secs(1800),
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

/// Figures of SFTP alone.
#[derive(Debug, Default)]
pub struct Metrics {
    pub connections_open: AtomicU64,
    pub connections_accepted: AtomicU64,
    /// Closed immediately because there were too many.
    pub connections_refused: AtomicU64,
    /// Files that were opened.
    pub uploads: AtomicU64,
    pub downloads: AtomicU64,
    /// Requests by [`Metrics::OPERATIONS`].
    pub requests: [AtomicU64; Self::OPERATIONS.len()],
}

impl Metrics {
    pub const OPERATIONS: [&str; 8] = ["open", "close", "read", "write", "stat", "list", "change", "other"];

    pub(crate) fn count(&self, operation: &str) {
        let index = Self::OPERATIONS.iter().position(|name| *name == operation).unwrap_or(Self::OPERATIONS.len() - 1);
        add(&self.requests[index], 1);
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}")]
pub struct StartError {
    pub address: SocketAddr,
    pub source: io::Error,
}

/// Parts that the connections share.
pub(crate) struct Shared {
    pub(crate) partners: Arc<Partners>,
    pub(crate) metrics: Arc<Metrics>,
    /// Open files, which may outlive their connections.
    pub(crate) tasks: TaskTracker,
    /// The server stops: sessions end with their last open file.
    pub(crate) draining: CancellationToken,
    /// The time is up: all sessions end.
    pub(crate) cut: CancellationToken,
    config: SftpConfig,
    room: WaitingRoom,
    ssh: Mutex<Option<SshSettings>>,
}

/// For new connections, until what they were made of changes.
struct SshSettings {
    host_keys_digest: u64,
    with_nist_curves: bool,
    config: Arc<Config>,
}

/// A running server. Dropped without [`Sftp::stop`], it goes on until the process ends.
pub struct Sftp {
    local_address: SocketAddr,
    shared: Arc<Shared>,
    connections: TaskTracker,
}

impl Sftp {
    /// Binds and starts to serve. To be called on a tokio runtime.
    pub fn start(config: SftpConfig, dependencies: Dependencies) -> Result<Self, StartError> {
        let address = config.listen;
        let failed = |source| StartError { address, source };
        let listener = flotilla_tcp::listen(address, BACKLOG).map_err(failed)?;
        let listener = Arc::new(TcpListener::from_std(listener).map_err(failed)?);
        let local_address = listener.local_addr().map_err(failed)?;
        let Dependencies { partners, metrics } = dependencies;
        let loops = config.loops.clone();
        let shared = Arc::new(Shared {
            partners,
            metrics,
            tasks: TaskTracker::new(),
            draining: CancellationToken::new(),
            cut: CancellationToken::new(),
            config,
            room: WaitingRoom::default(),
            ssh: Mutex::default(),
        });
        let connections = TaskTracker::new();
        let (of_loop, tracker) = (Arc::clone(&shared), connections.clone());
        let accepting =
            loops.keep("sftp", move || accept(Arc::clone(&listener), Arc::clone(&of_loop), tracker.clone()));
        let stopped = shared.draining.clone();
        // Ends, and closes the port, when the server stops.
        tokio::spawn(async move {
            tokio::select! {
                () = accepting => {}
                () = stopped.cancelled() => {}
            }
        });
        // Ends when there are keys.
        tokio::spawn(make_host_keys(Arc::clone(&shared)));
        tracing::info!(%local_address, "the SFTP server listens");
        Ok(Self { local_address, shared, connections })
    }

    /// Where it listens; the port is the real one when 0 was asked for.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_address
    }

    /// Takes nothing new from now on, lets open files end within `graceful`, and stores what came of the rest. Says whether all could end.
    pub async fn stop(self, graceful: Duration) -> bool {
        self.shared.draining.cancel();
        self.connections.close();
        let finished = timeout(graceful, self.connections.wait()).await.is_ok();
        self.shared.cut.cancel();
        self.shared.tasks.close();
        let _ = timeout(CUT_TIMEOUT, async { tokio::join!(self.connections.wait(), self.shared.tasks.wait()) }).await;
        let _ = timeout(FAREWELL_TIMEOUT, self.shared.partners.activity.flush()).await;
        tracing::info!(finished, "the SFTP server has stopped");
        finished
    }
}

/// The first node that can makes the cluster's keys. Until an upgrade is finished there is no place for them.
async fn make_host_keys(shared: Arc<Shared>) {
    let partners = &*shared.partners;
    while partners.state().ssh_host_keys.is_empty() {
        let index = partners.log.view().index;
        if !partners.state().formats().has(Feature::Ssh) {
            partners.log.later_than(index).await;
            continue;
        }
        let keys = match begin_host_keys(&partners.secrets.current(), now_ms()) {
            Ok(keys) => keys,
            Err(error) => return tracing::error!(%error, "SFTP has no host keys"),
        };
        let command = Command::ChangeSshHostKeys { change: SshHostKeyChange::Begin(keys), now_ms: now_ms() };
        if let Err(error) = commit(partners, command, Repeat::Harmless).await {
            tracing::debug!(?error, "the host keys of SFTP are not stored yet");
            sleep(HOST_KEYS_PAUSE).await;
        }
    }
}

async fn accept(listener: Arc<TcpListener>, shared: Arc<Shared>, connections: TaskTracker) {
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
                let serving = serve(Arc::clone(&shared), stream, flotilla_tcp::canonical(peer));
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

impl Shared {
    /// The settings with the host keys that the cluster has now.
    fn ssh(&self) -> Option<Arc<Config>> {
        let state = self.partners.state();
        let with_nist_curves = self.partners.parameters(&state).sftp_nist_curves();
        let host_keys_digest = state.ssh_host_keys.digest();
        let mut known = self.ssh.lock();
        if let Some(known) = &*known
            && (known.host_keys_digest, known.with_nist_curves) == (host_keys_digest, with_nist_curves)
        {
            return Some(Arc::clone(&known.config));
        }
        let secrets = self.partners.secrets.current();
        let mut keys: Vec<_> =
            state.ssh_host_keys.values().filter_map(|key| Some((key, open_host_key(key, &secrets)?))).collect();
        // Ed25519 first, as clients that take any key should get it.
        keys.sort_by_key(|(key, _)| key.algorithm != "ssh-ed25519");
        if keys.is_empty() {
            return None;
        }
        let keys = keys.into_iter().map(|(_, key)| key).collect();
        let config = Arc::new(algorithms::config(keys, with_nist_curves, self.config.idle_timeout));
        *known = Some(SshSettings { host_keys_digest, with_nist_curves, config: Arc::clone(&config) });
        Some(config)
    }
}

async fn serve(shared: Arc<Shared>, stream: TcpStream, peer: SocketAddr) {
    let config = &shared.config;
    let Ok((stream, through_edge)) = flotilla_tcp::take_over(stream, Some(peer)).await else { return };
    let peer = through_edge.unwrap_or(peer);
    if let Err(error) = flotilla_tcp::prepare(&stream) {
        tracing::debug!(%peer, %error, "a connection keeps the system's defaults");
    }
    let is_balancer =
        through_edge.is_none() && config.proxy_protocol.iter().any(|network| network.contains(&peer.ip()));
    let mut stream = BufReader::with_capacity(READ_BYTES, stream);
    let client = if is_balancer {
        match timeout(config.login_timeout, flotilla_tcp::proxied_client(&mut stream)).await {
            Ok(Ok(client)) => client.unwrap_or(peer),
            _ => return tracing::debug!(%peer, "a load balancer did not name its client"),
        }
    } else {
        peer
    };
    let place = shared.room.enter(client.ip(), config.waiting_max, config.waiting_by_address_max);
    let Some(place) = place else {
        add(&shared.metrics.connections_refused, 1);
        return tracing::debug!(%client, "too many connections wait for their login");
    };
    let Some(ssh) = shared.ssh() else {
        return tracing::info!(%client, reason = not_ready().detail(), "a connection was refused");
    };
    let connection = Connection::new(Arc::clone(&shared), client, place);
    let (logged_in, sessions) = (connection.logged_in.clone(), connection.sessions.clone());
    let deadline = sleep(config.login_timeout);
    tokio::pin!(deadline);
    let starting = start_stream(ssh, stream, connection);
    let (handle, session) = tokio::select! {
        started = starting => match started {
            Ok(started) => started,
            Err(error) => return tracing::debug!(%client, %error, "a client did not speak SSH"),
        },
        () = &mut deadline => return,
    };
    tokio::pin!(session);
    let drained = async {
        shared.draining.cancelled().await;
        sessions.close();
        sessions.wait().await;
    };
    tokio::select! {
        result = &mut session => {
            if let Err(error) = result {
                tracing::debug!(%client, %error, "a connection ended with an error");
            }
        }
        () = async {
            deadline.await;
            // A client that has logged in stays.
            if logged_in.is_cancelled() {
                std::future::pending::<()>().await;
            }
        } => tracing::debug!(%client, "a client did not log in in time"),
        () = drained => {
            let farewell = async {
                let _ = handle.disconnect(Disconnect::ByApplication, "the server stops".to_owned(), String::new()).await;
                let _ = (&mut session).await;
            };
            let _ = timeout(FAREWELL_TIMEOUT, farewell).await;
        }
        () = shared.cut.cancelled() => {}
    }
}
