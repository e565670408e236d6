//! The node side: each node keeps ready connections to every Edge, and forwards arriving partners to its own ports.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::{EdgeDestination, EdgeService, EdgeSettings, HostPort};
use flotilla_integration_core::{HealthOfAll, secret_context};
use flotilla_model::{Integration, IntegrationName, Isolated, State, recovery};
use flotilla_pki::{Fingerprint, Purpose, SecretHandle};
use flotilla_replicated_log::ReplicatedLog;
use flotilla_tcp::{Dialler, EdgeDataPorts, RelayedClient, dial_own_port};
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::sync::CancellationToken;

use crate::detours::Detours;
use crate::identity::{Identity, server_name};
use crate::passive::SessionPorts;
use crate::wire::{
    Assignment, EdgeReport, Hello, Intent, JOINED, NodeCluster, PARTNER, PING, TAKE_OVER, TAKEN, VERSION, Welcome,
    receive, receive_byte, send, send_byte,
};

/// The integration kind of an Edge.
pub const KIND: &str = Integration::EDGE;
/// The number of connections per Edge that wait for partners. If more partners arrive at the same time, the rest wait for one round trip.
const READY: usize = 8;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The Edge pings every two seconds.
pub(crate) const SILENCE: Duration = Duration::from_secs(10);
pub(crate) const RETRY_PAUSE: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EdgeError {
    #[error("there is no Edge with this name")]
    Unknown,
    #[error("{0}")]
    Settings(String),
    #[error("the Edge at {address} cannot be reached: {reason}")]
    Unreachable { address: String, reason: String },
    #[error("the Edge refuses this cluster: {0}")]
    Refused(String),
    /// The Edge is connected, but reports problems.
    #[error("{}", .0.join("; "))]
    Problems(Vec<String>),
    #[error(transparent)]
    Isolated(#[from] Isolated),
}

/// The ports on which this node serves partners.
#[derive(Debug, Clone, Copy, Default)]
pub struct OwnPorts {
    pub https: Option<SocketAddr>,
    pub sftp: Option<SocketAddr>,
    pub ftps: Option<SocketAddr>,
    pub ftps_implicit: Option<SocketAddr>,
}

impl OwnPorts {
    /// The FTPS services of this node, and its other services.
    fn services(&self) -> (Vec<EdgeService>, Vec<EdgeService>) {
        EdgeService::ALL
            .into_iter()
            .filter(|service| self.of(*service).is_some())
            .partition(|service| service.is_ftps())
    }

    pub(crate) fn of(&self, service: EdgeService) -> Option<SocketAddr> {
        match service {
            EdgeService::Https => self.https,
            EdgeService::Sftp => self.sftp,
            EdgeService::Ftps => self.ftps,
            EdgeService::FtpsImplicit => self.ftps_implicit,
        }
    }
}

/// Derives from the integrations the servers that the named Edge may dial.
pub type DestinationsOfEdge = fn(&State, &str) -> Vec<EdgeDestination>;

pub(crate) fn unusable(reason: impl std::fmt::Display) -> EdgeError {
    EdgeError::Settings(reason.to_string())
}

pub(crate) type Tunnel = TlsStream<TcpStream>;

/// The address of a relay, and the keys for it.
pub(crate) struct Endpoint {
    address: HostPort,
    tls: TlsConnector,
    name: ServerName<'static>,
    /// The keys predate the restore that created this cluster, so the original cluster has them too.
    is_inherited: bool,
}

impl Endpoint {
    pub(crate) fn new(address: HostPort, own: &Identity, relay: Fingerprint) -> Result<Self, EdgeError> {
        let tls = TlsConnector::from(Arc::new(own.client_config(relay).map_err(unusable)?));
        Ok(Self {
            address,
            tls,
            name: ServerName::try_from(server_name(relay)).map_err(unusable)?,
            is_inherited: false,
        })
    }

    pub(crate) fn unreachable(&self, reason: impl std::fmt::Display) -> EdgeError {
        EdgeError::Unreachable { address: self.address.to_string(), reason: reason.to_string() }
    }
}

/// This node's view of an Edge.
pub(crate) struct Edge {
    pub(crate) name: IntegrationName,
    pub(crate) endpoint: Endpoint,
    pub(crate) settings: EdgeSettings,
    pub(crate) version: u64,
}

/// The task that maintains the connections to an Edge.
struct TunnelTask {
    version: u64,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

/// This node's connections to all Edges. There is one instance per process.
pub struct Edges {
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) secrets: SecretHandle,
    dialler: Dialler,
    node: String,
    pub(crate) ports: OwnPorts,
    /// Whether this node serves partners now.
    is_serving: Arc<dyn Fn() -> bool + Send + Sync>,
    pub(crate) destinations: DestinationsOfEdge,
    running: Mutex<BTreeMap<IntegrationName, TunnelTask>>,
    pub(crate) health: HealthOfAll,
    pub(crate) reports: Mutex<BTreeMap<IntegrationName, EdgeReport>>,
    pub(crate) detours: Mutex<Detours>,
}

impl Edges {
    pub fn new(
        log: Arc<dyn ReplicatedLog>,
        secrets: SecretHandle,
        dialler: Dialler,
        node: String,
        ports: OwnPorts,
        is_serving: Arc<dyn Fn() -> bool + Send + Sync>,
        destinations: DestinationsOfEdge,
    ) -> Self {
        let (running, health) = (Mutex::default(), HealthOfAll::default());
        Self {
            log,
            secrets,
            dialler,
            node,
            ports,
            is_serving,
            destinations,
            running,
            health,
            reports: Mutex::default(),
            detours: Mutex::default(),
        }
    }

    /// The time of the restore that created this cluster.
    pub(crate) fn restored_ms(&self) -> Option<u64> {
        let points = recovery::restore_points(&self.log.view().state);
        points.iter().rfind(|point| !point.is_in_place).map(|point| point.restored_ms)
    }

    pub(crate) fn edge(&self, name: &IntegrationName, row: &Integration) -> Result<Edge, EdgeError> {
        let settings: EdgeSettings = serde_json::from_str(&row.settings).map_err(unusable)?;
        let address = row.urls.first().ok_or_else(|| unusable("it has no address"))?;
        let address = address.trim_start_matches("edge://").parse::<HostPort>().map_err(unusable)?;
        let sealed = row.secret.as_ref().ok_or_else(|| unusable("it has no key"))?;
        let keys = self.secrets.current().keys(Purpose::SealedValues);
        let opened = keys.iter().find_map(|key| key.open(&secret_context(name), &sealed.0).ok());
        let opened = opened.ok_or_else(|| unusable("its key cannot be decrypted: add the Edge again"))?;
        let fingerprint: Fingerprint = settings.fingerprint.parse().map_err(|_| unusable("it has no fingerprint"))?;
        let endpoint = Endpoint::new(address, &Identity::read(&opened).map_err(unusable)?, fingerprint)?;
        let is_inherited = self.restored_ms().is_some_and(|restored_ms| settings.renewed_at_ms <= restored_ms);
        let endpoint = Endpoint { is_inherited, ..endpoint };
        Ok(Edge { name: name.clone(), endpoint, settings, version: row.version })
    }

    /// Connects with the Edge's current address and keys.
    pub(crate) async fn connect_by_name(&self, name: &str, intent: Intent) -> Result<Tunnel, EdgeError> {
        let edge = {
            let (state, name) = (self.log.view().state, IntegrationName::parse(name).map_err(|_| EdgeError::Unknown)?);
            let row = state.integrations.get(&name).filter(|row| row.kind == KIND).ok_or(EdgeError::Unknown)?;
            self.edge(&name, row)?
        };
        Ok(self.connect(&edge.endpoint, intent).await?.0)
    }

    pub(crate) async fn connect(&self, to: &Endpoint, intent: Intent) -> Result<(Tunnel, Welcome), EdgeError> {
        let cluster = Some(self.own_cluster(to)?);
        let takes_over = matches!(intent, Intent::Renew { takes_over: true, .. });
        let connecting = async {
            let stream = self.dialler.dial(&to.address.host, to.address.port, CONNECT_TIMEOUT).await?;
            flotilla_tcp::prepare(&stream)?;
            let mut stream = to.tls.connect(to.name.clone(), stream).await?;
            send(&mut stream, &Hello { version: VERSION, node: self.node.clone(), cluster, intent }).await?;
            let welcome: Welcome = receive(&mut stream).await?;
            Ok::<_, io::Error>((stream, welcome))
        };
        let connected =
            timeout(CONNECT_TIMEOUT, connecting).await.map_err(|_| to.unreachable("no response in time"))?;
        let (stream, welcome) = connected.map_err(|error| to.unreachable(error))?;
        match welcome.refusal {
            Some(refusal) => Err(EdgeError::Refused(refusal)),
            // An Edge before release 0.9 accepts every node that has the key.
            None if to.is_inherited && !takes_over => {
                Err(EdgeError::Refused(format!("it serves the cluster from which the backup was taken; {TAKE_OVER}")))
            }
            None => Ok((stream, welcome)),
        }
    }

    fn own_cluster(&self, to: &Endpoint) -> Result<NodeCluster, Isolated> {
        let state = self.log.view().state;
        recovery::check_contact(&state)?;
        Ok(NodeCluster {
            id: format!("{:032x}", state.cluster().id),
            has_inherited_key: to.is_inherited,
            is_always_named: true,
        })
    }

    /// Maintains connections to all of the cluster's Edges. Never returns.
    pub async fn keep(self: Arc<Self>) {
        loop {
            self.follow();
            sleep(LOOK_EVERY).await;
        }
    }

    /// Starts and stops tasks to match the integrations in the state.
    fn follow(self: &Arc<Self>) {
        let state = self.log.view().state;
        let is_serving = (self.is_serving)() && !state.is_isolated();
        let rows = state.integrations.of_kind(KIND).filter(|_| is_serving);
        let rows: BTreeMap<&IntegrationName, &Integration> = rows.collect();
        self.health.keep(|name| rows.contains_key(name));
        self.reports.lock().retain(|name, _| rows.contains_key(name));
        let mut running = self.running.lock();
        running.retain(|name, one| {
            let is_up_to_date = rows.get(name).is_some_and(|row| row.version == one.version) && !one.task.is_finished();
            if !is_up_to_date {
                one.stop.cancel();
            }
            is_up_to_date
        });
        for (name, row) in rows {
            if running.contains_key(name) {
                continue;
            }
            match self.edge(name, row) {
                Ok(edge) => {
                    let stop = CancellationToken::new();
                    // The task ends when the Edge is removed or changed. After a panic, the next check restarts it.
                    let task = tokio::spawn(Arc::clone(self).serve(Arc::new(edge), stop.clone()));
                    running.insert(name.clone(), TunnelTask { version: row.version, stop, task });
                }
                Err(error) => self.health.note::<(), _>(name, &Err(error)),
            }
        }
    }

    async fn serve(self: Arc<Self>, edge: Arc<Edge>, stop: CancellationToken) {
        // With inherited keys, the control connection's only purpose is to notify both clusters of the refusal.
        let is_own = !edge.endpoint.is_inherited;
        let is_successor =
            !is_own && recovery::is_only_successor_since(&self.log.view().state, edge.settings.renewed_at_ms);
        tokio::select! {
            () = stop.cancelled() => {}
            () = self.control(&edge) => {}
            () = self.succeed(&edge), if is_successor => {}
            () = self.keep_keys_fresh(&edge), if is_own => {}
            () = self.keep_ready(&edge, &stop), if is_own => {}
        }
    }

    /// Keeps several connections to one Edge ready. Never returns.
    async fn keep_ready(self: &Arc<Self>, edge: &Arc<Edge>, stop: &CancellationToken) {
        let places = Arc::new(Semaphore::new(READY));
        while let Ok(place) = Arc::clone(&places).acquire_owned().await {
            let (edges, edge, stop) = (Arc::clone(self), Arc::clone(edge), stop.clone());
            // The task ends once the partner has been passed to one of this node's ports.
            tokio::spawn(async move {
                if let Err(error) = edges.take_partner(&edge, &stop).await {
                    tracing::debug!(edge = %edge.name, %error, "a connection to an Edge ended without a partner");
                    stop.run_until_cancelled(sleep(RETRY_PAUSE)).await;
                }
                drop(place);
            });
        }
    }

    /// Connects, waits for a partner, and hands the socket to this node's own port.
    async fn take_partner(self: &Arc<Self>, edge: &Edge, stop: &CancellationToken) -> io::Result<()> {
        let (ftps_services, services) = self.ports.services();
        let (mut stream, _) =
            self.connect(&edge.endpoint, Intent::Serve { services, ftps_services }).await.map_err(io::Error::other)?;
        let Some(assignment) = stop.run_until_cancelled(next_assignment(&mut stream)).await else { return Ok(()) };
        let Assignment { service, client, local } = assignment?;
        let data_ports: Option<Arc<dyn EdgeDataPorts>> = if service.is_ftps() {
            let (edges, local) = (Arc::clone(self), local.ok_or(io::ErrorKind::InvalidData)?);
            Some(Arc::new(SessionPorts { edges, edge: edge.name.clone(), client: client.ip(), local }))
        } else {
            None
        };
        let taking = async {
            // If the port is closed, the Edge gets no response and assigns the partner to another node.
            let own = dial_own_port(self.ports.of(service).ok_or(io::ErrorKind::Unsupported)?).await?;
            send_byte(&mut stream, TAKEN).await?;
            let (mut socket, _) = stream.into_inner();
            match receive_byte(&mut socket).await? {
                JOINED => own.hand_over(socket, RelayedClient { address: client, data_ports }).await,
                _ => Err(io::ErrorKind::InvalidData.into()),
            }
        };
        timeout(SILENCE, taking).await?
    }
}

async fn next_assignment(stream: &mut Tunnel) -> io::Result<Assignment> {
    loop {
        match timeout(SILENCE, receive_byte(stream)).await?? {
            PING => send_byte(stream, PING).await?,
            PARTNER => return timeout(SILENCE, receive(stream)).await?,
            _ => return Err(io::ErrorKind::InvalidData.into()),
        }
    }
}
