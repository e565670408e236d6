//! The SFTP listener, the host keys and the connection lifecycle.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::connected::{ENDED_BY_STAFF, ListedConnection};
use flotilla_file_space::port::{
    ConnectionCounters, FAREWELL_TIMEOUT, LOGIN_TIMEOUT, ListenError, Port, PortConfig, listen,
};
use flotilla_file_space::{Client, NO_COMMON_ALGORITHM, Partners, add, now_ms};
use flotilla_model::{ChangeSshHostKeys, Command, Protocol, SshHostKeyChange};
use flotilla_ssh_keys::{begin_host_keys, open_host_key};
use flotilla_tcp::BurstReader;
use jiff::civil::Date;
use parking_lot::Mutex;
use russh::Disconnect;
use russh::server::{Config, start_stream};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use crate::algorithms;
use crate::connection::Connection;
use crate::greeting::GreetingReader;
use crate::legacy::{self, Profile};
use crate::window;

/// The size of the read buffer for small packets. Large packets bypass it.
const READ_BYTES: usize = 64 << 10;
/// An idle connection is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1800);
const HOST_KEYS_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Dependencies {
    pub partners: Arc<Partners>,
    pub metrics: Arc<Metrics>,
}

/// Metrics specific to SFTP.
#[derive(Debug, Default)]
pub struct Metrics {
    pub connections: Arc<ConnectionCounters>,
    /// Files that were opened.
    pub uploads: AtomicU64,
    pub downloads: AtomicU64,
    /// Request counts, indexed like [`Metrics::OPERATIONS`].
    pub requests: [AtomicU64; Self::OPERATIONS.len()],
}

impl Metrics {
    pub const OPERATIONS: [&str; 8] = ["open", "close", "read", "write", "stat", "list", "change", "other"];

    pub(crate) fn count(&self, operation: &str) {
        let index = Self::OPERATIONS.iter().position(|name| *name == operation).unwrap_or(Self::OPERATIONS.len() - 1);
        add(&self.requests[index], 1);
    }
}

/// State shared by all connections.
pub(crate) struct Shared {
    pub(crate) partners: Arc<Partners>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) port: Port,
    /// The node's runtime, which also runs the sessions of the legacy port.
    pub(crate) runtime: Handle,
    ssh: Mutex<Option<SshSettings>>,
}

/// The configuration for new connections, cached until its inputs change.
struct SshSettings {
    host_keys_digest: u64,
    with_nist_curves: bool,
    disabled_algorithms: String,
    default: Arc<Config>,
    /// Like `default`, for connections that begin while many uploads run.
    narrow: Arc<Config>,
    legacy: Arc<Config>,
}

/// A running server. If dropped without [`Sftp::stop`], it keeps running until the process exits.
pub struct Sftp(Arc<Shared>);

impl Sftp {
    /// Binds and starts serving. Must be called on a tokio runtime.
    pub fn start(address: SocketAddr, config: PortConfig, dependencies: Dependencies) -> Result<Self, ListenError> {
        let listener = listen(address)?;
        let Dependencies { partners, metrics } = dependencies;
        let port = Port::new(config, Arc::clone(&metrics.connections));
        let shared = Arc::new(Shared { partners, metrics, port, runtime: Handle::current(), ssh: Mutex::default() });
        let of_loop = Arc::clone(&shared);
        shared
            .port
            .serve("sftp", listener, move |stream, peer| serve(Arc::clone(&of_loop), stream, peer, Profile::Default));
        // The task ends once host keys exist.
        tokio::spawn(make_host_keys(Arc::clone(&shared)));
        tracing::info!(local_address = %address, "the SFTP server is listening");
        Ok(Self(shared))
    }

    /// Opens the port for clients that need weak algorithms.
    pub fn open_legacy(&self, address: SocketAddr, last_day: Date) -> Result<(), ListenError> {
        legacy::open(&self.0, address, last_day)
    }

    /// Stops the server; see [`Port::stop`].
    pub async fn stop(self, graceful: Duration) -> bool {
        let finished = self.0.port.stop(graceful, &self.0.partners).await;
        tracing::info!(finished, "the SFTP server has stopped");
        finished
    }
}

/// Generates the cluster's host keys; the first node to succeed wins.
async fn make_host_keys(shared: Arc<Shared>) {
    let partners = &*shared.partners;
    while partners.state().trust.ssh_host_keys().is_empty() {
        let keys = match begin_host_keys(&partners.secrets.current(), now_ms()) {
            Ok(keys) => keys,
            Err(error) => return tracing::error!(%error, "SFTP has no host keys"),
        };
        let command = Command::Trust(ChangeSshHostKeys { change: SshHostKeyChange::Begin(keys), now_ms: now_ms() });
        if let Err(error) = commit(partners, command, Repeat::Harmless).await {
            tracing::debug!(?error, "the SFTP host keys are not stored yet");
            sleep(HOST_KEYS_PAUSE).await;
        }
    }
}

impl Shared {
    /// The configuration with the cluster's current host keys.
    fn ssh(&self, profile: Profile) -> Option<Arc<Config>> {
        let chosen = |known: &SshSettings| match profile {
            Profile::Legacy => Arc::clone(&known.legacy),
            Profile::Default if self.partners.counters.has_many_uploads() => Arc::clone(&known.narrow),
            Profile::Default => Arc::clone(&known.default),
        };
        let state = self.partners.state();
        let with_nist_curves = self.partners.parameters(&state).sftp_nist_curves();
        let disabled_algorithms = self.partners.parameters(&state).sftp_disabled_algorithms();
        let host_keys_digest = state.trust.ssh_host_keys().digest();
        let mut known = self.ssh.lock();
        if let Some(known) = &*known
            && (known.host_keys_digest, known.with_nist_curves) == (host_keys_digest, with_nist_curves)
            && known.disabled_algorithms == disabled_algorithms
        {
            return Some(chosen(known));
        }
        let secrets = self.partners.secrets.current();
        let mut keys: Vec<_> =
            state.trust.ssh_host_keys().values().filter_map(|key| Some((key, open_host_key(key, &secrets)?))).collect();
        // Ed25519 first, so that clients that accept any key type get it.
        keys.sort_by_key(|(key, _)| key.algorithm != "ssh-ed25519");
        if keys.is_empty() {
            return None;
        }
        let keys: Vec<_> = keys.into_iter().map(|(_, key)| key).collect();
        let mut default = algorithms::config(keys.clone(), with_nist_curves, IDLE_TIMEOUT);
        let mut narrow = algorithms::config(keys.clone(), with_nist_curves, IDLE_TIMEOUT);
        narrow.window_size = window::NARROW_BYTES;
        let mut legacy = algorithms::config(keys, true, IDLE_TIMEOUT);
        legacy::add_weak_algorithms(&mut legacy.preferred);
        for config in [&mut default, &mut narrow, &mut legacy] {
            algorithms::disable(&mut config.preferred, &disabled_algorithms);
        }
        Some(chosen(known.insert(SshSettings {
            host_keys_digest,
            with_nist_curves,
            disabled_algorithms,
            default: Arc::new(default),
            narrow: Arc::new(narrow),
            legacy: Arc::new(legacy),
        })))
    }
}

pub(crate) async fn serve(shared: Arc<Shared>, stream: TcpStream, peer: SocketAddr, profile: Profile) {
    let Ok((stream, through_edge)) = flotilla_tcp::take_over(stream, Some(peer)).await else { return };
    let peer = through_edge.unwrap_or(peer);
    if let Err(error) = flotilla_tcp::prepare(&stream) {
        tracing::debug!(%peer, %error, "cannot set socket options; keeping the system defaults");
    }
    let mut stream = BurstReader::with_capacity(READ_BYTES, stream);
    let client = if through_edge.is_some() { Some(peer) } else { shared.port.client(&mut stream, peer).await };
    let Some(client) = client else { return };
    let Some(login_slot) = shared.port.admit(client) else { return };
    let Some(ssh) = shared.ssh(profile) else {
        return tracing::info!(%client, reason = "the cluster has no SFTP host keys yet", "a connection was refused");
    };
    let listed = Arc::new(ListedConnection::new(&shared.partners.counters, through_edge.is_some()));
    let connection =
        Connection::new(Arc::clone(&shared), client, login_slot, Arc::clone(&listed), profile, Arc::clone(&ssh));
    let stream = GreetingReader::new(stream, Arc::clone(&connection.greeting));
    let (logged_in, sessions) = (connection.logged_in.clone(), connection.sessions.clone());
    let deadline = sleep(LOGIN_TIMEOUT);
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
        shared.port.draining.cancelled().await;
        sessions.close();
        sessions.wait().await;
    };
    let dismissed = async {
        tokio::select! {
            () = drained => "the server is stopping",
            () = listed.ended() => ENDED_BY_STAFF,
        }
    };
    tokio::select! {
        result = &mut session => {
            if let Err(error) = result {
                if matches!(error, russh::Error::NoCommonAlgo { .. }) {
                    let who = Client { address: client.ip(), protocol: Protocol::Sftp };
                    shared.partners.activity.refused_as(None, who, NO_COMMON_ALGORITHM, None);
                }
                tracing::debug!(%client, %error, "a connection ended with an error");
            }
        }
        () = async {
            deadline.await;
            // The login timeout no longer applies once the client has logged in.
            if logged_in.is_cancelled() {
                std::future::pending::<()>().await;
            }
        } => tracing::debug!(%client, "a client's login timed out"),
        reason = dismissed => {
            let farewell = async {
                let _ = handle.disconnect(Disconnect::ByApplication, reason.to_owned(), String::new()).await;
                let _ = (&mut session).await;
            };
            let _ = timeout(FAREWELL_TIMEOUT, farewell).await;
        }
        () = shared.port.cut.cancelled() => {}
    }
}
