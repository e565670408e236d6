//! The handle to a running mesh.

use std::collections::hash_map::RandomState;
use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, Hasher};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::{NodeId, Release};
use flotilla_pki::{CredentialsHandle, SecretHandle};
use flotilla_supervised_tasks::Loops;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::bulk::{ChunkReader, UploadStream};
use crate::error::{BindError, CallError, NotSentReason};
use crate::handler::{Body, Handler};
use crate::handshake::Admission;
use crate::identity::Identity;
use crate::limits::Limits;
use crate::link::LinkStatus;
use crate::listener::{Acceptor, ShutdownSignals};
use crate::network::{Listener, Network, TcpNetwork};
use crate::peers::{Peers, Reachability};
use crate::stats::ClassTraffic;
use crate::tasks::Tasks;
use crate::traffic_class::TrafficClass;

/// The settings and dependencies of a mesh.
pub struct MeshConfig {
    /// This node's identity.
    pub identity: Identity,
    /// The `host:port` to listen on. Port 0 picks a free port.
    pub listen: String,
    pub limits: Limits,
    /// The transport.
    pub network: Arc<dyn Network>,
    /// The seed for the jitter of redial pauses, for simulations. `None` uses a random seed.
    pub seed: Option<u64>,
    /// Restarts the links after a panic and reports the restarts.
    pub loops: Loops,
}

impl MeshConfig {
    /// A configuration with TCP and the default limits.
    pub fn new(identity: Identity, listen: impl Into<String>) -> Self {
        let network = Arc::new(TcpNetwork::default());
        Self {
            identity,
            listen: listen.into(),
            limits: Limits::default(),
            network,
            seed: None,
            loops: Loops::default(),
        }
    }
}

/// Bulk traffic to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct BulkStatus {
    pub peer: NodeId,
    /// Streams in use.
    pub streams: usize,
    /// Bytes sent so far.
    pub sent_bytes: u64,
    /// Bytes received so far.
    pub received_bytes: u64,
}

/// A running mesh; cheap to clone. Ends with [`Mesh::shutdown`], or abruptly when the last handle is dropped.
#[derive(Clone)]
pub struct Mesh {
    shared: Arc<Shared>,
}

struct Shared {
    local_address: String,
    admission: Arc<Admission>,
    acceptor: Arc<Acceptor>,
    /// Removed at shutdown, so that the port closes after the last connection has been accepted.
    door: Mutex<Option<Arc<dyn Listener>>>,
    peers: Arc<Peers>,
    tasks: Tasks,
    signals: ShutdownSignals,
}

impl Drop for Shared {
    fn drop(&mut self) {
        // Cancel `cut` first, so that tasks do not send a goodbye.
        self.signals.cut.cancel();
        self.signals.stop.cancel();
    }
}

impl Mesh {
    /// Listens and serves peers. No peer is dialled until [`Mesh::set_peers`] is called.
    pub async fn bind(
        config: MeshConfig,
        credentials: CredentialsHandle,
        secrets: impl Into<SecretHandle>,
        handler: Arc<dyn Handler>,
    ) -> Result<Self, BindError> {
        let mesh = Self::open(config, credentials, secrets, handler).await?;
        // The task ends when the mesh stops. It holds no mesh handle, so the last handle can still be dropped.
        mesh.shared.tasks.spawn(mesh.accepting());
        Ok(mesh)
    }

    /// Like [`Mesh::bind`], but the caller runs [`Mesh::accept`] and restarts it if it fails.
    pub async fn open(
        config: MeshConfig,
        credentials: CredentialsHandle,
        secrets: impl Into<SecretHandle>,
        handler: Arc<dyn Handler>,
    ) -> Result<Self, BindError> {
        let MeshConfig { identity, listen, limits, network, seed, loops } = config;
        let admission = Arc::new(Admission::new(identity, credentials, secrets.into(), limits)?);
        let listener = network.bind(&listen).await;
        let listener: Arc<dyn Listener> =
            Arc::from(listener.map_err(|source| BindError::Listen { address: listen, source })?);
        let local_address = listener.local_address();
        let tasks = Tasks::here();
        let signals = ShutdownSignals::default();
        let acceptor = Arc::new(Acceptor::new(admission.clone(), handler, tasks.clone(), signals.clone()));
        let seed = seed.unwrap_or_else(|| RandomState::new().build_hasher().finish());
        let peers = Peers::new(network, admission.clone(), tasks.clone(), signals.clone(), seed, loops);
        let door = Mutex::new(Some(listener));
        let shared = Shared { local_address, admission, acceptor, door, peers: Arc::new(peers), tasks, signals };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Accepts peers until the mesh stops. Only one call may run at a time.
    pub async fn accept(&self) {
        self.shared.tasks.run(self.accepting()).await;
    }

    fn accepting(&self) -> impl Future<Output = ()> + Send + use<> {
        let acceptor = self.shared.acceptor.clone();
        let listener = self.shared.door.lock().clone();
        async move {
            if let Some(listener) = listener {
                acceptor.run(listener).await;
            }
        }
    }

    /// The listening address, with the actual port.
    pub fn local_address(&self) -> &str {
        &self.shared.local_address
    }

    /// Sets the peers to dial, skipping this node. Unchanged peers keep their connections.
    pub fn set_peers(&self, peers: BTreeMap<NodeId, String>) {
        self.shared.peers.set(peers);
    }

    /// Sets the removed members, which are refused even with a valid certificate and proof. Their existing connections are closed.
    pub fn set_barred(&self, barred: HashSet<NodeId>) {
        self.shared.admission.barred.send_replace(barred);
    }

    /// From now on, refuses nodes that run a release older than `oldest`. Their existing connections are closed.
    pub fn set_oldest_release(&self, oldest: Release) {
        self.shared.admission.oldest.send_if_modified(|known| known.replace(oldest) != Some(oldest));
    }

    /// Sends a request to a peer and waits for the response. [`CallError`] shows whether a failed request may have been processed. Dropping
    /// the future cancels the request on the peer.
    pub async fn call(
        &self,
        node: NodeId,
        class: TrafficClass,
        body: impl Into<Body>,
        timeout: Duration,
    ) -> Result<Bytes, CallError> {
        let deadline = Instant::now() + timeout;
        let peer = self.shared.peers.get(node)?;
        let body = body.into();
        let link = peer.link(class)?;
        let connected = || link.client().map_err(CallError::NotSent);
        let mut client = connected()?;
        loop {
            let answer = client.call(body.clone(), deadline).await;
            if answer != Err(CallError::NotSent(NotSentReason::ConnectionEnded)) {
                return answer;
            }
            // The connection may have been replaced while this call waited for capacity. If so, continue on the new one.
            match connected() {
                Ok(next) if !next.is(&client) => client = next,
                _ => return answer,
            }
        }
    }

    /// Waits until a peer's link for `class` is connected.
    pub async fn connected(&self, node: NodeId, class: TrafficClass, timeout: Duration) -> Result<(), CallError> {
        let peer = self.shared.peers.get(node)?;
        let link = peer.link(class)?;
        let waited = tokio::time::timeout(timeout, link.connected()).await;
        waited.map_err(|_| CallError::NotSent(NotSentReason::Deadline))
    }

    /// Opens a stream to a peer.
    pub async fn upload(&self, node: NodeId, header: impl Into<Bytes>) -> Result<UploadStream, CallError> {
        self.shared.peers.get(node)?.pool.upload(header.into()).await
    }

    /// Requests a stream from a peer, and returns its header and a reader for its chunks.
    pub async fn download(&self, node: NodeId, header: impl Into<Bytes>) -> Result<(Bytes, ChunkReader), CallError> {
        self.shared.peers.get(node)?.pool.download(header.into()).await
    }

    /// The state of every link.
    pub fn links(&self) -> Vec<LinkStatus> {
        self.shared.peers.status()
    }

    /// The bulk traffic with every peer.
    pub fn bulk(&self) -> Vec<BulkStatus> {
        let status = |(peer, entry): (NodeId, Arc<crate::peers::Peer>)| BulkStatus {
            peer,
            streams: entry.pool.streams(),
            sent_bytes: entry.pool.stats().sent_bytes(),
            received_bytes: entry.pool.stats().received_bytes(),
        };
        self.shared.peers.all().into_iter().map(status).collect()
    }

    /// The bytes transferred in each traffic class since the start, including those of former peers.
    pub fn traffic(&self) -> Vec<ClassTraffic> {
        self.shared.peers.totals.status()
    }

    /// Watches the current reachability of every peer.
    pub fn watch_links(&self) -> watch::Receiver<Arc<Reachability>> {
        self.shared.peers.levels()
    }

    /// Shuts down gracefully: stops accepting, refuses new requests, gives running ones [`Limits::drain_timeout`] to finish, sends a
    /// goodbye to all peers, and cuts whatever is left. Returns whether everything finished in time.
    pub async fn shutdown(&self) -> bool {
        self.shared.signals.stop.cancel();
        self.shared.door.lock().take();
        self.shared.peers.close_pools();
        // Slightly longer than the connections need to drain and send their goodbye.
        let budget = self.shared.admission.limits.drain_timeout + Duration::from_secs(1);
        let in_order = tokio::time::timeout(budget, self.shared.tasks.ended()).await.is_ok();
        self.shared.signals.cut.cancel();
        self.shared.tasks.ended().await;
        in_order
    }

    /// Stops immediately without a goodbye, as if the process had died. For tests and simulations.
    pub async fn abort(&self) {
        self.shared.signals.cut.cancel();
        self.shared.signals.stop.cancel();
        self.shared.door.lock().take();
        self.shared.peers.close_pools();
        self.shared.tasks.ended().await;
    }
}
