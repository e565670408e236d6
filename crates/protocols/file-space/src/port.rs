//! The listening side of SFTP and FTPS: connection limits, load balancers and graceful shutdown.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_credentials::{PreLoginSlot, WAITING_BY_ADDRESS_MAX, WaitingRoom};
use flotilla_supervised_tasks::Loops;
use ipnet::IpNet;
use tokio::io::AsyncRead;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::{OwnedGauge, Partners, add};

/// The time allowed between connecting and logging in, long enough to type a password.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit for final messages to a client and to the log.
pub const FAREWELL_TIMEOUT: Duration = Duration::from_secs(1);
/// The length of the kernel's accept queue.
const BACKLOG: i32 = 1024;
/// The maximum number of unauthenticated connections, across all addresses.
const WAITING_MAX: usize = 512;
/// The time allowed for storing received bytes once the grace period is over.
const CUT_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause while the system lacks the resources for a new connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
pub struct PortConfig {
    /// Connections beyond this limit are closed immediately.
    pub connections_max: usize,
    /// Load balancers whose connections begin with the PROXY protocol.
    pub proxy_protocol: Vec<IpNet>,
    pub loops: Loops,
}

#[derive(Debug, Default)]
pub struct ConnectionCounters {
    pub open: AtomicU64,
    pub accepted: AtomicU64,
    /// Connections closed immediately because the limit was reached.
    pub refused: AtomicU64,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}")]
pub struct ListenError {
    pub address: SocketAddr,
    pub source: io::Error,
}

/// Opens a socket for [`Port::serve`].
pub fn listen(address: SocketAddr) -> Result<TcpListener, ListenError> {
    flotilla_tcp::listen(address, BACKLOG)
        .and_then(TcpListener::from_std)
        .map_err(|source| ListenError { address, source })
}

/// The connections of one protocol, from one listener or several.
#[derive(Clone)]
pub struct Port {
    /// Transfers, which may outlive their connections.
    pub tasks: TaskTracker,
    /// Cancelled when the server starts to stop. Sessions then end after their last transfer.
    pub draining: CancellationToken,
    /// Cancelled when the grace period is over. All sessions then end.
    pub cut: CancellationToken,
    connections: TaskTracker,
    room: WaitingRoom,
    config: Arc<PortConfig>,
    counters: Arc<ConnectionCounters>,
}

impl Port {
    pub fn new(config: PortConfig, counters: Arc<ConnectionCounters>) -> Self {
        let tasks = TaskTracker::new();
        let connections = TaskTracker::new();
        let draining = CancellationToken::new();
        let cut = CancellationToken::new();
        Self { tasks, draining, cut, connections, room: WaitingRoom::default(), config: Arc::new(config), counters }
    }

    /// Runs `serve` in a separate task for each connection, so that a panic affects no other connection. Stopping closes the listener.
    pub fn serve<S, F>(&self, name: &'static str, listener: TcpListener, serve: S)
    where
        S: Fn(TcpStream, SocketAddr) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let port = self.clone();
        let listener = Arc::new(listener);
        let accepting = self.config.loops.keep(name, move || port.clone().accept(Arc::clone(&listener), serve.clone()));
        tokio::spawn(self.draining.clone().run_until_cancelled_owned(accepting));
    }

    async fn accept<F>(self, listener: Arc<TcpListener>, serve: impl Fn(TcpStream, SocketAddr) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        loop {
            match listener.accept().await {
                Ok(_) if self.counters.open.load(Ordering::Relaxed) >= self.config.connections_max as u64 => {
                    add(&self.counters.refused, 1);
                }
                Ok((stream, peer)) => {
                    add(&self.counters.accepted, 1);
                    let open = OwnedGauge::enter(&self.counters, |counters| &counters.open);
                    let serving = serve(stream, flotilla_tcp::canonical(peer));
                    self.connections.spawn(async move {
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

    /// The client's address. Returns `None` if the peer is a load balancer that did not send it.
    pub async fn client(&self, stream: &mut (impl AsyncRead + Unpin), peer: SocketAddr) -> Option<SocketAddr> {
        if !self.config.proxy_protocol.iter().any(|network| network.contains(&peer.ip())) {
            return Some(peer);
        }
        let Ok(Ok(client)) = timeout(LOGIN_TIMEOUT, flotilla_tcp::proxied_client(stream)).await else {
            tracing::debug!(%peer, "a load balancer did not send its client's address");
            return None;
        };
        Some(client.unwrap_or(peer))
    }

    /// Reserves a slot for an unauthenticated connection, if one is free.
    pub fn admit(&self, client: SocketAddr) -> Option<PreLoginSlot> {
        let login_slot = self.room.enter(client.ip(), WAITING_MAX, WAITING_BY_ADDRESS_MAX);
        if login_slot.is_none() {
            add(&self.counters.refused, 1);
            tracing::debug!(%client, "too many unauthenticated connections");
        }
        login_slot
    }

    /// Stops accepting work and waits up to `graceful` for transfers to finish, then stores the bytes that unfinished transfers have
    /// received. Returns whether all transfers finished.
    pub async fn stop(&self, graceful: Duration, partners: &Partners) -> bool {
        self.draining.cancel();
        self.connections.close();
        let finished = timeout(graceful, self.connections.wait()).await.is_ok();
        self.cut.cancel();
        self.tasks.close();
        let _ = timeout(CUT_TIMEOUT, async { tokio::join!(self.connections.wait(), self.tasks.wait()) }).await;
        let _ = timeout(FAREWELL_TIMEOUT, partners.activity.flush()).await;
        finished
    }
}
