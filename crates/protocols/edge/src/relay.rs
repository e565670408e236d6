//! The process in the DMZ. Nodes connect to it and wait, and each partner is assigned one of their connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::EdgeSettings;
use flotilla_pki::Fingerprint;
use flotilla_supervised_tasks::Loops;
use parking_lot::Mutex;
use rustls::server::Acceptor;
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout};
use tokio_rustls::LazyConfigAcceptor;

use crate::admission::Admissions;
use crate::folder::Folder;
use crate::idle_connections::{NodeStream, ReadyConnections, SILENCE};
use crate::outgoing::{self, Outgoing};
use crate::refused_clusters::SecondClusters;
use crate::splice::{PIPES_MAX, Pipes};
use crate::wire::{
    EdgeReport, Hello, Intent, NodeCluster, PING, REVISION, TAKE_OVER, VERSION, Welcome, receive, receive_byte, send,
};
use crate::{passive, ports};

const BACKLOG: i32 = 1024;
/// The time limit for a node's handshake and hello.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of connections that have not yet authenticated as nodes.
const STRANGERS_MAX: usize = 256;
/// If no node has confirmed the settings for this long, a lower version can replace them, such as that of a restored cluster.
const SETTINGS_LIFETIME: Duration = Duration::from_secs(60);

/// The remedy for a replaced site, its copies and its other reserves.
const REPLACED: &str = "a reserve was promoted and has replaced this cluster: stop this cluster; only if the promoted cluster is gone for good, run \
                        'flotilla edge init' on the Edge, and add it with the new code";

#[derive(Debug, thiserror::Error)]
pub enum RelayError {
    #[error("cannot listen on {address}: {error}")]
    Listen { address: SocketAddr, error: io::Error },
}

pub(crate) struct Shared {
    folder: Mutex<Folder>,
    pub(crate) ready: ReadyConnections,
    pub(crate) admissions: Admissions,
    pub(crate) outgoing: Outgoing,
    pub(crate) pipes: Pipes,
    /// The newest settings that a node has sent. Ports and bans arrive together, so no port is ever open without its bans.
    pub(crate) settings: watch::Sender<EdgeSettings>,
    /// Version of the settings, and when a node last confirmed it.
    confirmed: Mutex<(u64, Instant)>,
    pub(crate) problems: Mutex<Vec<String>>,
    second_clusters: SecondClusters,
    /// Signals that another cluster has taken over. The partners' connections to the previous cluster then end.
    pub(crate) taken_over: watch::Sender<()>,
}

/// The reason sent to a refused node.
enum NodeRefusal {
    SecondCluster(String),
    Other(String),
}

fn other(reason: impl std::fmt::Display) -> NodeRefusal {
    NodeRefusal::Other(reason.to_string())
}

/// A connection from one of the owner's nodes.
struct NodeConnection {
    stream: NodeStream,
    certificate: Fingerprint,
    node: String,
    intent: Intent,
}

pub struct Relay {
    shared: Arc<Shared>,
    listener: TcpListener,
}

impl Relay {
    /// Opens the port for the nodes.
    pub fn bind(folder: Folder) -> Result<Self, RelayError> {
        let address = folder.listen();
        let listener = flotilla_tcp::listen(address, BACKLOG).and_then(TcpListener::from_std);
        let listener = listener.map_err(|error| RelayError::Listen { address, error })?;
        Ok(Self { shared: Arc::new(Shared::new(folder)), listener })
    }

    /// Never returns.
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
            let shared = Arc::clone(&self.shared);
            // The task ends with the connection.
            tokio::spawn(async move {
                let _ = flotilla_tcp::prepare(&stream);
                let met = timeout(HELLO_TIMEOUT, shared.meet(stream, peer)).await;
                drop(stranger);
                match met {
                    Ok(Ok(Some(connection))) => shared.serve(connection).await,
                    Ok(Ok(None)) => {}
                    Ok(Err(error)) => tracing::info!(%peer, %error, "a connection did not come from a node"),
                    Err(_) => tracing::info!(%peer, "a connection timed out before its hello"),
                }
            });
        }
    }
}

impl Shared {
    fn new(folder: Folder) -> Self {
        Self {
            folder: Mutex::new(folder),
            ready: ReadyConnections::default(),
            admissions: Admissions::default(),
            outgoing: Outgoing::default(),
            pipes: Pipes::new(PIPES_MAX),
            settings: watch::Sender::default(),
            confirmed: Mutex::new((0, Instant::now())),
            problems: Mutex::default(),
            second_clusters: SecondClusters::default(),
            taken_over: watch::Sender::default(),
        }
    }

    /// Returns `None` if the node belongs to a second cluster.
    async fn meet(&self, stream: TcpStream, peer: SocketAddr) -> io::Result<Option<NodeConnection>> {
        let handshake = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let identity = self.folder.lock().identity(handshake.client_hello().server_name().unwrap_or_default());
        let config = identity.map_err(io::Error::other)?.server_config().map_err(io::Error::other)?;
        let mut stream = handshake.into_stream(Arc::new(config)).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let certificate = certificate.map(|certificate| Fingerprint::of(certificate));
        let certificate = certificate.ok_or_else(|| io::Error::other("it has no certificate"))?;
        let Hello::<Value> { version, node, cluster, intent } = receive(&mut stream).await?;
        match self.admit(certificate, version, cluster.as_ref(), intent) {
            Ok((intent, renewed)) => {
                send(&mut stream, &Welcome { refusal: None, renewed, revision: REVISION }).await?;
                Ok(Some(NodeConnection { stream, certificate, node, intent }))
            }
            Err(NodeRefusal::SecondCluster(refusal)) => {
                let id = cluster.as_ref().map(|cluster| cluster.id.as_str());
                self.second_clusters.note(id, &node, flotilla_tcp::canonical(peer).ip(), Instant::now());
                send(&mut stream, &Welcome { refusal: Some(refusal), renewed: None, revision: REVISION }).await?;
                Ok(None)
            }
            Err(NodeRefusal::Other(refusal)) => {
                send(&mut stream, &Welcome { refusal: Some(refusal.clone()), renewed: None, revision: REVISION })
                    .await?;
                Err(io::Error::other(refusal))
            }
        }
    }

    /// Returns the node's intent and, for a renewal, the relay's next certificate.
    fn admit(
        &self,
        certificate: Fingerprint,
        version: u32,
        cluster: Option<&NodeCluster>,
        intent: Value,
    ) -> Result<(Intent, Option<Fingerprint>), NodeRefusal> {
        if version != VERSION {
            return Err(other(format!(
                "the node uses protocol version {version}, but this Edge uses {VERSION}: upgrade the older one"
            )));
        }
        let intent: Intent =
            serde_json::from_value(intent).map_err(|_| other("the request is unknown: upgrade the Edge"))?;
        let mut folder = self.folder.lock();
        if folder.is_of_second_cluster(certificate, cluster) {
            let served =
                folder.cluster().map_or_else(|| "another cluster".to_owned(), |id| format!("the cluster {id}"));
            let remedy = match (&intent, cluster) {
                _ if folder.is_replaced_owner(certificate) => REPLACED,
                // Another cluster has taken the Edge from the old cluster first.
                (Intent::Renew { is_successor: true, .. }, _) if folder.is_former_owner(certificate) => TAKE_OVER,
                (Intent::Renew { owner, takes_over: true, is_successor }, _)
                    if *is_successor || !*self.ready.is_served.borrow() =>
                {
                    let renewed = folder.begin_take_over(*owner, *is_successor).map_err(other)?;
                    return Ok((intent, Some(renewed)));
                }
                (Intent::Renew { takes_over: true, .. }, _) => "its nodes are connected: stop them first",
                (_, Some(_)) => TAKE_OVER,
                (_, None) => "if that cluster is gone, run 'flotilla edge init' there, and add it with the new code",
            };
            return Err(NodeRefusal::SecondCluster(format!("it serves {served}; {remedy}")));
        }
        let pairing = if let Intent::Pair { secret } = &intent { Some(secret.as_str()) } else { None };
        let completes_take_over = folder.is_taking_over(certificate);
        folder.admit(certificate, pairing).map_err(other)?;
        if completes_take_over {
            self.ready.drop_all();
            self.outgoing.forget_destinations();
            self.second_clusters.forget_all();
            self.taken_over.send_replace(());
        }
        cluster.map_or(Ok(()), |cluster| folder.note_cluster(cluster)).map_err(other)?;
        let renewed = if let Intent::Renew { owner, .. } = &intent { Some(folder.begin_renewal(*owner)) } else { None };
        drop(folder);
        Ok((intent, renewed.transpose().map_err(other)?))
    }

    fn report(&self) -> EdgeReport {
        let refused_clusters = self.second_clusters.recent(self.folder.lock().cluster(), Instant::now());
        EdgeReport {
            problems: self.problems.lock().clone(),
            counts: self.admissions.counts(),
            refused_clusters,
            outgoing: self.outgoing.counts(),
            revision: REVISION,
        }
    }

    async fn serve(&self, connection: NodeConnection) {
        let NodeConnection { mut stream, certificate, node, intent } = connection;
        let is_owner = || self.folder.lock().is_owner(certificate);
        match intent {
            Intent::Pair { .. } => tracing::info!(node, "a cluster has added this Edge"),
            Intent::Renew { takes_over: true, .. } => tracing::warn!(node, "a cluster is taking over this Edge"),
            Intent::Renew { .. } => tracing::info!(node, "a node has asked for new keys"),
            Intent::Serve { services, ftps_services } => {
                self.ready.keep(stream, node, [services, ftps_services].concat(), is_owner).await;
            }
            Intent::Dial => {
                if let Err(error) = outgoing::serve(self, stream).await {
                    tracing::debug!(node, %error, "a node did not use its outgoing connection");
                }
            }
            Intent::Passive { client, local } => {
                if let Err(error) = passive::serve(self, stream, client, local).await {
                    tracing::debug!(node, %client, %error, "a port for a data connection was not used");
                }
            }
            Intent::Control { version, settings } => {
                while matches!(timeout(SILENCE, receive_byte(&mut stream)).await, Ok(Ok(PING))) && is_owner() {
                    self.confirm(version, &settings, Instant::now());
                    let report = self.report();
                    if send(&mut stream, &report).await.is_err() {
                        break;
                    }
                }
            }
        }
    }

    fn confirm(&self, version: u64, settings: &EdgeSettings, now: Instant) {
        let mut confirmed = self.confirmed.lock();
        if version < confirmed.0 && now.duration_since(confirmed.1) < SETTINGS_LIFETIME {
            return;
        }
        if *self.settings.borrow() != *settings {
            self.settings.send_replace(settings.clone());
        }
        *confirmed = (version, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_owner_can_take_the_edge_back_unless_its_reserve_has_replaced_it() {
        for is_successor in [false, true] {
            let path = tempfile::tempdir().unwrap();
            let code = Folder::init(path.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
            let [old, new, next] = [b"1", b"2", b"3"].map(|der| Fingerprint::of(der));
            let mut folder = Folder::open(path.path()).unwrap();
            folder.admit(old, Some(&code.secret_text())).unwrap();
            folder.begin_take_over(new, is_successor).unwrap();
            folder.admit(new, None).unwrap();

            // The Edge has restarted, and no node of the new owner is connected.
            let shared = Shared::new(Folder::open(path.path()).unwrap());
            let intent = Intent::Renew { owner: next, takes_over: true, is_successor: false };
            match shared.admit(old, VERSION, None, serde_json::to_value(intent).unwrap()) {
                Ok(_) => assert!(!is_successor),
                Err(NodeRefusal::SecondCluster(reason) | NodeRefusal::Other(reason)) => {
                    assert!(is_successor && reason.contains("a reserve was promoted"), "{reason}");
                }
            }
        }
    }

    #[test]
    fn older_settings_apply_only_when_no_node_has_newer_ones() {
        let folder = tempfile::tempdir().unwrap();
        Folder::init(folder.path(), "127.0.0.1:1".parse().unwrap()).unwrap();
        let shared = Shared::new(Folder::open(folder.path()).unwrap());
        let start = Instant::now();
        for (second, version, in_force) in [(0, 5, 5), (1, 7, 7), (2, 5, 7), (50, 7, 7), (100, 5, 7), (111, 5, 5)] {
            let settings = EdgeSettings { connections_max: version, ..EdgeSettings::default() };
            shared.confirm(version.into(), &settings, start + Duration::from_secs(second));
            assert_eq!(shared.settings.borrow().connections_max, in_force, "at {second} s");
        }
    }
}
