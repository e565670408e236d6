//! The process in the DMZ: nodes connect to it and wait, and each partner takes one of their connections.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::{EdgePort, EdgeService};
use flotilla_loops::Loops;
use flotilla_pki::Fingerprint;
use parking_lot::Mutex;
use tokio::io::copy_bidirectional_with_sizes;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore, oneshot, watch};
use tokio::time::{Instant, interval, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::folder::Folder;
use crate::ports;
use crate::wire::{Assignment, Hello, PARTNER, PING, TAKEN, VERSION, Welcome, receive, receive_byte, send, send_byte};

const BACKLOG: i32 = 1024;
/// Handshake and first word of a node.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// Connections that have not shown yet that they are nodes.
const STRANGERS_MAX: usize = 64;
const PING_EVERY: Duration = Duration::from_secs(2);
/// A node that has said nothing for so long is gone.
const SILENCE: Duration = Duration::from_secs(6);
/// A living node takes a partner within a round trip. The partner goes to another node then.
const TAKING: Duration = Duration::from_secs(2);
/// A partner waits this long for a node.
const WAITING: Duration = Duration::from_secs(10);
pub(crate) const COPY_BYTES: usize = 64 << 10;

#[derive(Debug, thiserror::Error)]
pub enum RelayError {
    #[error("cannot listen on {address}: {error}")]
    Listen { address: SocketAddr, error: io::Error },
    #[error("the key cannot be used: {0}")]
    Tls(#[from] rustls::Error),
}

/// A partner's connection.
pub(crate) struct Partner {
    pub(crate) stream: TcpStream,
    pub(crate) service: EdgeService,
    pub(crate) client: SocketAddr,
    /// Counts among the partners of its address.
    pub(crate) _counted: Box<dyn Send>,
}

/// A node's connection that waits for a partner.
type Ready = oneshot::Sender<Partner>;

pub(crate) struct Shared {
    folder: Mutex<Folder>,
    ready: Mutex<VecDeque<Ready>>,
    came: Notify,
    /// Whether a node can take partners.
    pub(crate) is_served: watch::Sender<bool>,
    /// The newest ports that a node has named, with their version.
    pub(crate) ports: watch::Sender<(u64, Vec<EdgePort>)>,
    pub(crate) problems: Mutex<Vec<String>>,
}

pub struct Relay {
    shared: Arc<Shared>,
    listener: TcpListener,
    tls: TlsAcceptor,
}

impl Relay {
    /// Opens the port for the nodes.
    pub fn bind(folder: Folder) -> Result<Self, RelayError> {
        let address = folder.listen();
        let listener = flotilla_tcp::listen(address, BACKLOG).and_then(TcpListener::from_std);
        let listener = listener.map_err(|error| RelayError::Listen { address, error })?;
        let tls = TlsAcceptor::from(Arc::new(folder.identity.server_config()?));
        Ok(Self { shared: Arc::new(Shared::new(folder)), listener, tls })
    }

    /// Never ends.
    pub async fn run(self, loops: &Loops) {
        let shared = Arc::clone(&self.shared);
        tokio::spawn(loops.keep("ports", move || ports::keep(Arc::clone(&shared))));
        let strangers = Arc::new(Semaphore::new(STRANGERS_MAX));
        loop {
            let (stream, peer) = match self.listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            };
            let Ok(stranger) = Arc::clone(&strangers).try_acquire_owned() else { continue };
            let (shared, tls) = (Arc::clone(&self.shared), self.tls.clone());
            // Ends with the connection.
            tokio::spawn(async move {
                let _ = flotilla_tcp::prepare(&stream);
                let met = timeout(HELLO_TIMEOUT, shared.meet(&tls, stream)).await;
                drop(stranger);
                match met {
                    Ok(Ok(Some(stream))) => shared.wait(stream).await,
                    Ok(Ok(None)) => {}
                    Ok(Err(error)) => tracing::info!(%peer, %error, "a connection is not one of a node"),
                    Err(_) => tracing::info!(%peer, "a connection said nothing"),
                }
            });
        }
    }
}

impl Shared {
    fn new(folder: Folder) -> Self {
        Self {
            folder: Mutex::new(folder),
            ready: Mutex::default(),
            came: Notify::new(),
            is_served: watch::Sender::new(false),
            ports: watch::Sender::default(),
            problems: Mutex::default(),
        }
    }

    /// The connection, if it is one of the owner's nodes and waits for partners.
    async fn meet(&self, tls: &TlsAcceptor, stream: TcpStream) -> io::Result<Option<TlsStream<TcpStream>>> {
        let mut stream = tls.accept(stream).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let certificate = certificate.map(|certificate| Fingerprint::of(certificate));
        let certificate = certificate.ok_or_else(|| io::Error::other("it has no certificate"))?;
        let hello: Hello = receive(&mut stream).await?;
        let admitted = if hello.version == VERSION {
            self.folder.lock().admit(certificate, hello.pairing.as_deref())
        } else {
            Err(format!("the node speaks version {}, this Edge {VERSION}: upgrade the older one", hello.version))
        };
        if let Err(refusal) = admitted {
            send(&mut stream, &Welcome { refusal: Some(refusal.clone()), ..Welcome::default() }).await?;
            return Err(io::Error::other(refusal));
        }
        if hello.pairing.is_some() {
            // The ports of a former cluster.
            self.ports.send_replace((0, Vec::new()));
        }
        self.ports.send_if_modified(|(version, ports)| {
            let is_newer = hello.settings_version > *version;
            if is_newer {
                (*version, *ports) = (hello.settings_version, hello.ports);
            }
            is_newer
        });
        let problems = self.problems.lock().clone();
        send(&mut stream, &Welcome { refusal: None, problems }).await?;
        if hello.pairing.is_some() {
            tracing::info!(node = hello.node, "a cluster has added this Edge");
            return Ok(None);
        }
        Ok(Some(stream))
    }

    /// Keeps a node's connection until a partner takes it.
    async fn wait(self: Arc<Self>, mut stream: TlsStream<TcpStream>) {
        let (ready, mut coming) = oneshot::channel();
        self.join_ready(ready);
        self.came.notify_one();
        let (mut pings, mut heard) = (interval(PING_EVERY), Instant::now());
        let partner = loop {
            tokio::select! {
                partner = &mut coming => break partner.ok(),
                _ = pings.tick() => {
                    if heard.elapsed() > SILENCE || send_byte(&mut stream, PING).await.is_err() {
                        break None;
                    }
                }
                byte = receive_byte(&mut stream) => match byte {
                    Ok(PING) => heard = Instant::now(),
                    _ => break None,
                },
            }
        };
        // A partner may have been given to a connection that has just ended.
        coming.close();
        let partner = partner.or_else(|| coming.try_recv().ok());
        self.forget_gone();
        let Some(mut partner) = partner else { return };
        let assignment = Assignment { service: partner.service, client: partner.client };
        let taking = async {
            send_byte(&mut stream, PARTNER).await?;
            send(&mut stream, &assignment).await?;
            loop {
                match receive_byte(&mut stream).await? {
                    // An answer to the last ping.
                    PING => {}
                    TAKEN => return Ok(()),
                    _ => return Err(io::Error::other("the node does not take the partner")),
                }
            }
        };
        if !matches!(timeout(TAKING, taking).await, Ok(Ok::<(), io::Error>(()))) {
            drop(stream);
            return self.give(partner).await;
        }
        let _ = copy_bidirectional_with_sizes(&mut partner.stream, &mut stream, COPY_BYTES, COPY_BYTES).await;
    }

    /// `is_served` changes only under the lock of `ready`: otherwise an older value could overwrite a newer one, and the ports would stay closed.
    fn join_ready(&self, one: Ready) {
        let mut ready = self.ready.lock();
        ready.push_back(one);
        self.is_served.send_replace(true);
    }

    fn forget_gone(&self) {
        let mut ready = self.ready.lock();
        ready.retain(|ready| !ready.is_closed());
        let is_served = !ready.is_empty();
        self.is_served.send_if_modified(|served| std::mem::replace(served, is_served) != is_served);
    }

    fn take_ready(&self) -> Option<Ready> {
        self.ready.lock().pop_front()
    }

    /// Gives a partner to a node that waits. Without one, the partner waits for a while.
    pub(crate) async fn give(&self, mut partner: Partner) {
        let until = Instant::now() + WAITING;
        loop {
            let came = self.came.notified();
            while let Some(ready) = self.take_ready() {
                match ready.send(partner) {
                    Ok(()) => return,
                    Err(back) => partner = back,
                }
            }
            if tokio::time::timeout_at(until, came).await.is_err() {
                return tracing::info!(client = %partner.client, "no node took a partner");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    /// One connection ends while another comes, many times.
    #[test]
    fn a_ready_connection_is_never_overlooked() {
        let folder = tempfile::tempdir().unwrap();
        Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        let shared = Shared::new(Folder::open(folder.path()).unwrap());
        let (begin, end) = (Barrier::new(2), Barrier::new(2));
        let rounds = 0..50_000;
        let overlooked = std::thread::scope(|scope| {
            scope.spawn(|| {
                for _ in rounds.clone() {
                    begin.wait();
                    shared.forget_gone();
                    end.wait();
                }
            });
            let mut overlooked = 0;
            for _ in rounds.clone() {
                begin.wait();
                let (ready, coming) = oneshot::channel();
                shared.join_ready(ready);
                end.wait();
                overlooked += usize::from(!*shared.is_served.borrow());
                drop(coming);
            }
            overlooked
        });
        assert_eq!(overlooked, 0);
    }
}
