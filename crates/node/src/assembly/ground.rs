//! The foundation of a node: its folder, its mesh and its log.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use flotilla_actors::ports::ReplicatedLog;
use flotilla_api::join_token::Peers;
use flotilla_config::NodeConfig;
use flotilla_consensus::disk::DirectoryDisk;
use flotilla_consensus::{Config as ConsensusConfig, Consensus, find_outdated};
use flotilla_mesh::{Identity as MeshIdentity, Mesh, MeshConfig, PeerRole, TcpNetwork};
use flotilla_model::{NodeId, Release, SessionId};
use flotilla_pki::{ReceiverTrust, SecretHandle, Store};
use flotilla_supervised_tasks::Loops;
use flotilla_tcp::Dialler;

use super::Removed;
use crate::credentials::own_credentials;
use crate::damage::Damaged;
use crate::data_dir::{DataDir, Identity};
use crate::root_key::open_at_start;
use crate::setup::restore::check_finished;
use crate::setup::{finish_promotion, random_number};
use crate::succession::{Continuation, Continuations, Succession, Superseded};
use crate::tls_ports::PortCredentials;
use crate::upgrade::survey;
use crate::wiring::{MeshHandler, MeshTransport};
use flotilla_steps::HttpClients;

/// The node's settings, identity and keys, as read from disk before anything runs.
pub(super) struct Ground {
    pub(super) config: NodeConfig,
    /// The file from which `config` was read.
    pub(super) node_file: PathBuf,
    pub(super) dir: DataDir,
    pub(super) identity: Identity,
    pub(super) cluster_id: u128,
    pub(super) session: SessionId,
    pub(super) pki: Store,
    pub(super) secrets: SecretHandle,
    pub(super) ports: PortCredentials,
    pub(super) receivers: ReceiverTrust,
    pub(super) peers: Option<Peers>,
    pub(super) lock: std::fs::File,
}

impl Ground {
    pub(super) fn read(config: NodeConfig, node_file: PathBuf) -> Result<Self> {
        let dir = DataDir::new(&config.node.data_dir);
        let lock = dir.lock()?;
        check_finished(&dir)?;
        if let Some(superseded) = Superseded::read(&dir)? {
            return Err(superseded.into());
        }
        if let Some(continuation) = Continuation::read(&dir)? {
            return Err(continuation.into());
        }
        finish_promotion(&dir)?;
        let identity: Option<Identity> = dir.read_json(&dir.identity_file())?;
        if identity.is_none() && dir.raft().exists() {
            return Err(Damaged(format!("{:?} is missing, although the node's log exists", dir.identity_file())).into());
        }
        let identity = identity.with_context(|| {
            format!("{:?} is not the folder of a node: create it with 'flotilla init' or 'flotilla join', or empty it for 'flotilla start'", dir.root())
        })?;
        if dir.removed_file().exists() {
            return Err(Removed(identity.node).into());
        }
        let cluster_id = identity.cluster_number();
        let cluster_id = cluster_id.ok_or_else(|| Damaged("identity.json contains no cluster id".to_owned()))?;
        let pki = open_at_start(&dir, config.node.root_key.as_ref())?;
        let secrets = SecretHandle::new(pki.load_secrets()?);
        let ports = PortCredentials::new(own_credentials(&pki)?);
        let session = SessionId(random_number().context("the system's random number generator failed")? as u64);
        let receivers = ReceiverTrust::new(ports.cluster.clone());
        let read_peers = |settings| Peers::read(settings, &config.node.name, config.admin.listen.port());
        let peers = config.cluster.peers.as_ref().map(read_peers).transpose()?;
        Ok(Self { config, node_file, dir, identity, cluster_id, session, pki, secrets, ports, receivers, peers, lock })
    }

    /// Waits until the node may start its log, and returns whether its data is outdated. Changes nothing in the folder.
    pub(super) async fn check_peers(&self, dialler: &Dialler) -> Result<bool> {
        let raft = self.dir.raft();
        let Some(stored) = tokio::task::spawn_blocking(move || find_outdated(&raft)).await? else { return Ok(false) };
        let is_outdated = stored.state.is_outdated();
        // This mesh admits every release, so none of its connections may outlive the survey.
        let mesh = self.open_mesh(dialler, &Loops::default(), Arc::default()).await?;
        let surveyed = tokio::select! {
            surveyed = survey(&mesh, self.identity.node, &stored, self.seeds()) => surveyed,
            // Other nodes with outdated data count this one.
            () = mesh.accept(), if is_outdated => Err(anyhow!("the cluster port has closed")),
        };
        mesh.shutdown().await;
        surveyed.map(|()| is_outdated)
    }

    async fn open_mesh(&self, dialler: &Dialler, loops: &Loops, handler: Arc<MeshHandler>) -> Result<Mesh> {
        let identity = MeshIdentity {
            node_id: self.identity.node,
            role: PeerRole::Member,
            cluster_id: self.identity.cluster_id.clone(),
            software_version: env!("CARGO_PKG_VERSION").to_owned(),
        };
        let mut config = MeshConfig::new(identity, self.config.cluster.listen.to_string());
        config.limits.connections_max = self.config.limits.cluster_connections_max;
        config.network = Arc::new(TcpNetwork::new(dialler.clone()));
        config.loops = loops.clone();
        Ok(Mesh::open(config, self.ports.cluster.clone(), self.secrets.clone(), handler).await?)
    }

    fn seeds(&self) -> BTreeMap<NodeId, String> {
        self.identity.seeds.iter().map(|seed| (seed.node, seed.mesh_address.clone())).collect()
    }
}

/// The node's connections and its log.
pub(super) struct Core {
    pub(super) handler: Arc<MeshHandler>,
    pub(super) mesh: Mesh,
    pub(super) consensus: Consensus,
    pub(super) log: Arc<dyn ReplicatedLog>,
    /// The HTTP clients for webhooks.
    pub(super) http: Arc<HttpClients>,
    pub(super) services: Arc<flotilla_integrations::Services>,
    pub(super) succession: Arc<Succession>,
}

impl Core {
    pub(super) async fn start(ground: &Ground, dialler: &Dialler, loops: &Loops) -> Result<Self> {
        let handler = Arc::new(MeshHandler::default());
        let mesh = ground.open_mesh(dialler, loops, handler.clone()).await?;
        mesh.set_oldest_release(Release::PREVIOUS);
        mesh.set_peers(ground.seeds());
        let disk = Arc::new(DirectoryDisk::open(&ground.dir.raft()).context("the log's folder cannot be used")?);
        let transport = Arc::new(MeshTransport(mesh.clone()));
        let config = ConsensusConfig {
            needs_raised_formats: true,
            needs_recovery: true,
            wall_clock: Some(flotilla_clock::machine_ms),
            loops: loops.clone(),
            ..ConsensusConfig::new(ground.identity.node)
        };
        let consensus = Consensus::start(config, disk, transport).await?;
        let log = Arc::new(consensus.clone());
        let http = Arc::new(HttpClients::new(ground.receivers.clone()));
        let secrets = ground.secrets.clone();
        let trust = ground.receivers.clone();
        let sites_dir = ground.config.node.sites_dir.clone();
        let services = Arc::new(flotilla_integrations::Services::new(
            ground.identity.node,
            log.clone(),
            secrets,
            trust,
            sites_dir,
        ));
        let succession = Arc::new(Succession {
            node: ground.identity.node,
            cluster: ground.identity.cluster_id.clone(),
            dir: ground.dir.clone(),
            secrets: ground.secrets.clone(),
            consensus: consensus.clone(),
            dialler: dialler.clone(),
            superseded: Default::default(),
            continuations: Continuations::default(),
            rivals: Arc::default(),
        });
        // The handler was just created, so its cells are still empty.
        let _ = handler.succession.set(Arc::clone(&succession));
        succession.ask_reserves().await?;
        tokio::select! {
            biased;
            waited = succession.wait_for_announcement() => waited?,
            () = mesh.accept() => return Err(anyhow!("the cluster port has closed")),
        }
        // Until here, the requests of other members are refused.
        let _ = handler.consensus.set(consensus.clone());
        Ok(Self { handler, mesh, consensus, log, http, services, succession })
    }
}
