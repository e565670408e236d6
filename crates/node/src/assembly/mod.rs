//! Building a node, part by part, from the disk up to the ports.
//!
//! | file | subject |
//! |---|---|
//! | `ground` | the node's folder, its mesh and its log |
//! | `actors` | the actors, joined with their ports |
//! | `partner_ports` | HTTPS, SFTP and FTPS |

mod actors;
mod ground;
mod partner_ports;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use flotilla_acme::HttpAnswers;
use flotilla_actors::certificates::{CertificatesStatus, alias_in_force};
use flotilla_actors::ports::ReplicatedLog;
use flotilla_actors::supervision::{Observer, Supervisor};
use flotilla_adapters::Links;
use flotilla_admin::{Admin, AdminParts, AdminServer};
use flotilla_client::LocalToken;
use flotilla_clock::now_ms;
use flotilla_config::NodeConfig;
use flotilla_config::parameters::Parameters;
use flotilla_consensus::{Consensus, PeerAddress, Role};
use flotilla_credentials::{Limits, Passwords};
use flotilla_directory::Directories;
use flotilla_edge::{Edges, OwnPorts};
use flotilla_files::{BlobStore, BlobStoreConfig, DiskProbe, FileService, Files, FilesConfig};
use flotilla_ftp::Ftp;
use flotilla_gateway::{Gateway, Metrics};
use flotilla_loops::Loops;
use flotilla_mesh::Mesh;
use flotilla_model::{Member, NodeId, SessionId};
use flotilla_partners::{Partners, PartnersConfig, Services};
use flotilla_sftp::Sftp;
use flotilla_sign_on::SignOns;
use flotilla_telemetry::{ProcessLog, Telemetry};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use self::actors::{Actors, start_actors};
use self::ground::{Core, Ground};
use self::partner_ports::PartnerPorts;
use crate::addresses;
use crate::automation::{Automation, ObjectReader};
use crate::background::Background;
use crate::bootstrap::make_cluster;
use crate::credentials::follow_clock;
use crate::directories;
use crate::facts::Facts;
use crate::fitness::Health;
use crate::history::History;
use crate::metrics::{IntegrationMetrics, Measured};
use crate::operations::{Keys, Operations};
use crate::removal::Removal;
use crate::replication::carried::carried;
use crate::replication::{Replication, ReplicationCounters};
use crate::rescue::Rescues;
use crate::standby::standby;
use crate::steps::Watch;
use crate::wiring::{AnyNode, Contents, Replicas, http_answers, traces};
use crate::{dead_letters, upgrade};

/// Connections to administration that wait until they are accepted.
const ADMIN_QUEUE: i32 = 1024;
/// A few small files are read and written for it.
const CERTIFICATE_PATIENCE: Duration = Duration::from_secs(5);

/// A running node.
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) session: SessionId,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) mesh: Mesh,
    pub(crate) consensus: Consensus,
    pub(crate) supervisor: Supervisor,
    pub(crate) actors: Actors,
    pub(crate) store: BlobStore,
    pub(crate) health: Arc<Health>,
    pub(crate) facts: Arc<Facts>,
    pub(crate) admin: AdminServer,
    /// A witness has none.
    pub(crate) gateway: Option<Gateway>,
    pub(crate) sftp: Option<Sftp>,
    pub(crate) ftps: Option<Ftp>,
    /// Only where the node file names a port for it.
    pub(crate) http_answers: Option<HttpAnswers>,
    pub(crate) telemetry: Telemetry,
    pub(crate) removal: Arc<Removal>,
    pub(crate) background: Vec<JoinHandle<()>>,
    /// Held as long as the node lives.
    _lock: std::fs::File,
}

/// The node is a member no more.
#[derive(Debug, thiserror::Error)]
#[error("node {0} was removed from the cluster: to use the host again, join it with an empty folder")]
pub(crate) struct Removed(pub(crate) NodeId);

impl Node {
    /// Builds a node and waits until it is a member that serves. Administration answers from early on.
    pub(crate) async fn start(config: NodeConfig, process_log: ProcessLog, loops: Loops) -> Result<Self> {
        let (started, started_ms) = (Instant::now(), now_ms());
        let ground = Ground::read(config)?;
        let id = ground.identity.node;
        let telemetry = traces(&ground.config, id, ground.cluster_id, &ground.receivers, &Handle::current(), &loops)?;
        let admin_listener = listen(ground.config.admin.listen, "admin.listen")?;
        let acme_listener =
            ground.config.gateway.acme_listen.map(|address| listen(address, "gateway.acme_listen")).transpose()?;
        let dialler = addresses::dialler(&ground.dir);
        let core = Core::start(&ground, &dialler, &loops).await?;
        let runtime = Handle::current();

        let store_config = BlobStoreConfig { loops: loops.clone(), ..BlobStoreConfig::new(ground.dir.blobs()) };
        let store = BlobStore::open(store_config, runtime.clone())?;
        let replicas = Arc::new(Replicas(core.mesh.clone()));
        let background_bytes_per_second = repair_rate(core.consensus.clone(), id);
        let carried = carried(core.consensus.clone());
        let objects = Arc::new(ObjectReader { log: Arc::clone(&core.log), services: Arc::clone(&core.services) });
        let files_config =
            FilesConfig { background_bytes_per_second, carried, objects: Some(objects), ..FilesConfig::default() };
        let files = Files::new(id, store.clone(), replicas, files_config, runtime.clone());
        let (remains, rescues) = Rescues::new();
        let _ = core.handler.files.set(FileService::new(store.clone()).with_remains(remains));

        let supervisor = Supervisor::new(runtime.clone());
        let health = Health::new(core.consensus.clone());
        let watch = Watch {
            cluster_id: ground.cluster_id,
            tracer: telemetry.tracer(),
            metrics: Default::default(),
            log_output: process_log.output,
        };
        let links = Arc::new(Links { mesh: core.mesh.clone(), runtime: runtime.clone() });
        let actors = start_actors(&ground, &core, &supervisor, &files, &health, &links, &watch)?;
        health.watch(actors.gmp.status().clone());
        let replication_counters = Arc::new(ReplicationCounters::default());
        let replication = Replication {
            node: id,
            files: files.clone(),
            consensus: core.consensus.clone(),
            counters: Arc::clone(&replication_counters),
        };
        let passwords = Passwords::new(Limits::default())?;
        let log: Arc<dyn ReplicatedLog> = core.log.clone();
        let directories = Directories::new(log, ground.secrets.clone(), ground.receivers.clone(), dialler.clone());
        let sign_ons = Arc::new(SignOns::new(core.log.clone(), ground.secrets.clone(), ground.receivers.clone()));
        let directories = Arc::new(directories.map_err(|_| anyhow!("the system gives no random bytes"))?);
        let own_ports = OwnPorts { https: Some(ground.config.gateway.listen), sftp: ground.config.sftp.listen };
        let node_name = ground.config.node.name.clone();
        let (log, secrets) = (core.log.clone(), ground.secrets.clone());
        let (stands_by, consensus) = (standby(&core.consensus), core.consensus.clone());
        let is_serving = move || {
            let state = &consensus.view().state;
            stands_by().is_none() && state.members.get(&id).is_none_or(Member::is_full)
        };
        let edges = Edges::new(log, secrets, dialler.clone(), node_name, own_ports, Arc::new(is_serving));
        let edges = Arc::new(edges);
        let (metrics, sftp_metrics) = (Arc::new(Metrics::default()), Arc::new(flotilla_sftp::Metrics::default()));
        let ftps_metrics = Arc::new(flotilla_ftp::Metrics::default());
        let facts = Arc::new(Facts {
            node: id,
            session: ground.session,
            name: ground.config.node.name.clone(),
            started,
            started_ms,
            consensus: core.consensus.clone(),
            links,
            supervisor: supervisor.clone(),
            loops: loops.clone(),
            pool: actors.gmp.status().clone(),
            failover: actors.failover.status().clone(),
            store: store.clone(),
            replication: replication_counters,
            gateway: Arc::clone(&metrics),
            sftp: Arc::clone(&sftp_metrics),
            ftps: Arc::clone(&ftps_metrics),
            gateway_open: AtomicBool::new(false),
            ports: ground.ports.clone(),
            certificates: actors.certificates.status().clone(),
            health: Arc::clone(&health),
            config_sync: actors.config_sync.status().clone(),
            ticker: actors.ticker.status().clone(),
            measured: Measured::new(
                watch.metrics,
                (&metrics, &sftp_metrics, &ftps_metrics),
                core.mesh.clone(),
                &telemetry,
                IntegrationMetrics {
                    log: Arc::clone(&core.log),
                    directories: Arc::clone(&directories),
                    sign_ons: Arc::clone(&sign_ons),
                    edges: Arc::clone(&edges),
                    services: Arc::clone(&core.services),
                },
            ),
        });
        let history = History::open(ground.dir.clone());
        let background = Background {
            replication,
            health: Arc::clone(&health),
            disk: DiskProbe::new(&store),
            history: history.clone(),
            facts: Arc::clone(&facts),
            dir: ground.dir.clone(),
            dialler,
        };
        let mut background = background.start(&loops);
        let (consensus, log, services) = (core.consensus.clone(), Arc::clone(&core.log), Arc::clone(&core.services));
        background.extend(Automation { node: id, consensus, log, files: files.clone(), services }.start(&loops));
        let consensus = core.consensus.clone();
        let mesh = core.mesh.clone();
        let (asked, providers, of) = (Arc::clone(&directories), Arc::clone(&sign_ons), core.consensus.clone());
        background.push(tokio::spawn(loops.keep("directories", move || {
            directories::keep(Arc::clone(&asked), Arc::clone(&providers), of.clone(), id)
        })));
        let of_loop = Arc::clone(&edges);
        background.push(tokio::spawn(loops.keep("edges", move || Arc::clone(&of_loop).keep())));
        background.push(tokio::spawn(loops.keep("upgrade", move || upgrade::follow(consensus.clone(), mesh.clone()))));
        let removal = Arc::new(Removal::new(id, core.consensus.clone(), core.mesh.clone()));
        let operations = Arc::new(Operations {
            node: id,
            consensus: core.consensus.clone(),
            pool: actors.gmp.status().clone(),
            sync: actors.config_sync.status().clone(),
            removal: Arc::clone(&removal),
            mesh: core.mesh.clone(),
            probe: DiskProbe::new(&store),
            secrets: ground.secrets.clone(),
            keys: Keys {
                store: ground.pki.clone(),
                name: ground.config.node.name.clone(),
                admin_url: ground.config.admin.url.clone(),
                ports: ground.ports.clone(),
                store_changed: actors.store_changed.clone(),
            },
            http: Arc::clone(&core.http),
            recent_lines: process_log.recent_lines,
            history,
            facts: Arc::clone(&facts),
            directories: Arc::clone(&directories),
            sign_ons: Arc::clone(&sign_ons),
            edges: Arc::clone(&edges),
            services: Arc::clone(&core.services),
            partner_ports: {
                let (sftp, ftps) = (&ground.config.sftp, &ground.config.ftps);
                let ports = [sftp.listen, ftps.listen, ftps.implicit_listen.filter(|_| ftps.listen.is_some())];
                ports.into_iter().flatten().map(|address| address.port()).collect()
            },
        });
        let _ = core.handler.operations.set(Arc::clone(&operations));
        let admin = Admin::new(AdminParts {
            log: core.log.clone(),
            facts: facts.clone(),
            nodes: Arc::new(AnyNode { own: operations, mesh: core.mesh.clone() }),
            contents: Arc::new(Contents(files.clone())),
            passwords: passwords.clone(),
            directories: Some(Arc::clone(&directories)),
            sign_ons: Some(Arc::clone(&sign_ons)),
            edges: Some(edges),
            credentials: ground.ports.administration.clone(),
            secrets: ground.secrets.clone(),
            local_token: LocalToken::load_or_create(ground.dir.root())?,
            admin_url: ground.config.admin.url.clone(),
            sftp_port: ground.config.sftp.listen.map(|address| address.port()),
            ftps_port: ground.config.ftps.listen.map(|address| address.port()),
        });
        // Operators get in before the log tells what is in force: by what this node knows of it.
        let alias_of = |port| alias_in_force(&core.consensus.view().state, id, port);
        for reason in ground.ports.change().follow(&ground.pki, alias_of) {
            tracing::warn!(reason, "a port starts with another certificate than its own");
        }
        let admin = AdminServer::start(admin_listener, ground.config.limits.admin_connections_max, admin)?;

        let address =
            PeerAddress { name: ground.config.node.name.clone(), address: ground.config.cluster.advertise.to_string() };
        let taking_part = async {
            make_cluster(&ground.dir, &core.consensus, address).await?;
            wait_announced(&core.consensus, id, ground.session).await
        };
        tokio::select! {
            took_part = unless_failed(&core.consensus, &supervisor, taking_part) => took_part?,
            () = removal.happened() => return Err(Removed(id).into()),
            reason = core.consensus.diverged() => {
                // Its files are about to be moved.
                core.consensus.shutdown().await;
                return Err(Diverged(reason).into());
            }
            never = follow_clock(&ground.pki, &ground.ports) => match never {},
        }

        let consensus = core.consensus.clone();
        background.push(tokio::spawn(loops.keep("dead-letters", move || dead_letters::report(consensus.clone(), id))));
        wait_certificate(actors.certificates.status()).await;

        let services = Services {
            node: id,
            log: Arc::clone(&core.log),
            standby: standby(&core.consensus),
            files,
            passwords,
            directories: Some(Arc::clone(&directories)),
            secrets: ground.secrets.clone(),
            tracer: telemetry.tracer(),
        };
        let partners = Partners::new(PartnersConfig::default(), services, Arc::clone(&metrics.shared));
        let of_loop = Arc::clone(&partners);
        background.push(tokio::spawn(loops.keep("rescues", move || rescues.clone().run(Arc::clone(&of_loop)))));
        let is_full = core.consensus.view().state.members.get(&id).is_none_or(Member::is_full);
        let (gateway, sftp, ftps) = if is_full {
            let ports = PartnerPorts { ground: &ground, facts: &facts, partners };
            (Some(ports.https(sign_ons).await?), ports.sftp()?, ports.ftps()?)
        } else {
            (None, None, None)
        };
        let http_answers = acme_listener
            .map(|listener| HttpAnswers::start(listener, http_answers(core.consensus.clone())))
            .transpose()?;
        tracing::info!(node = %id, after_ms = started.elapsed().as_millis() as u64, "the node serves");
        Ok(Self {
            id,
            session: ground.session,
            log: core.log,
            mesh: core.mesh,
            consensus: core.consensus,
            supervisor,
            actors,
            store,
            health,
            facts,
            admin,
            gateway,
            sftp,
            ftps,
            http_answers,
            telemetry,
            removal,
            background,
            _lock: ground.lock,
        })
    }

    /// What it is and does, in a few words.
    pub(crate) fn in_short(&self) -> String {
        let role = match self.consensus.status().role {
            Role::Primary => "primary",
            Role::Secondary | Role::Learner => "follows the primary",
            Role::Candidate => "looks for a primary",
            Role::Stopped => "its log has stopped",
        };
        format!("node {} serves: {role}", self.id)
    }

    /// Waits until a part has failed that the node cannot do without.
    pub(crate) async fn failed(&self) -> String {
        failed(&self.consensus, &self.supervisor).await
    }
}

/// A part has failed that the node cannot do without.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Failed(pub(crate) String);

/// The state of this node is not that of its cluster.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Diverged(pub(crate) String);

async fn failed(consensus: &Consensus, supervisor: &Supervisor) -> String {
    let log_failed = async {
        // Not of the whole status: it changes several times with every entry of the log.
        let mut changes = consensus.watch_standing();
        let mut has_ended = false;
        loop {
            if let Some(error) = consensus.status().fatal_error {
                return format!("the log has failed: {error}");
            }
            if has_ended {
                return "the log has stopped".to_owned();
            }
            has_ended = !changes.changed().await;
        }
    };
    tokio::select! {
        reason = supervisor.fatal() => reason,
        reason = log_failed => reason,
    }
}

/// Work that waits for the log would wait for ever if that, or an actor that announces this node, has failed.
async fn unless_failed(
    consensus: &Consensus,
    supervisor: &Supervisor,
    work: impl Future<Output = Result<()>>,
) -> Result<()> {
    tokio::select! {
        // What the work says of it afterwards is less to the point.
        biased;
        reason = failed(consensus, supervisor) => Err(Failed(reason).into()),
        done = work => done,
    }
}

fn listen(address: SocketAddr, key: &str) -> Result<TcpListener> {
    flotilla_tcp::listen(address, ADMIN_QUEUE).with_context(|| format!("{key}: cannot listen on {address}"))
}

/// Waits until the log says that this process runs: then it may serve and claim.
async fn wait_announced(consensus: &Consensus, node: NodeId, session: SessionId) -> Result<()> {
    let mut views = consensus.watch();
    let announced = |view: &Arc<flotilla_consensus::View>| {
        view.state.members.get(&node).is_some_and(|member| member.session == Some(session))
    };
    views.wait_for(announced).await.context("the log ended while the node was starting")?;
    Ok(())
}

/// Waits until the certificate is in force that the parameters name, if this node can show it: partners must not see another one meanwhile.
async fn wait_certificate(certificates: &Observer<CertificatesStatus>) {
    let is_published = |status: &CertificatesStatus| status.published > 0;
    // A failure may pass. After a while, partners are better served with another certificate than not at all.
    if tokio::time::timeout(CERTIFICATE_PATIENCE, certificates.wait_for(is_published)).await.is_err() {
        tracing::warn!("the partners' port opens before the certificate of the cluster is in force");
    }
}

/// `Files.repairRate` as it is at each use.
fn repair_rate(consensus: Consensus, node: NodeId) -> Arc<dyn Fn() -> u64 + Send + Sync> {
    Arc::new(move || {
        let state = &consensus.view().state;
        Parameters(|name: &str| state.parameter(name, Some(node)).map(|row| row.value.clone())).files_repair_rate()
    })
}

#[cfg(test)]
mod tests {
    use flotilla_consensus::sim::DiskFaults;
    use flotilla_model::Command;

    use super::*;
    use crate::testing::{Cluster, wait_until};

    #[tokio::test]
    async fn a_new_repair_rate_holds_immediately() {
        let cluster = Cluster::of(1).await;
        let rate = repair_rate(cluster.nodes[0].clone(), NodeId(1));
        assert_eq!(rate(), 50 << 20);
        let set = Command::SetParameter {
            name: "Files.repairRate".to_owned(),
            node: None,
            value: Some("65536".to_owned()),
            expected_version: None,
            changed_by: "test".to_owned(),
            now_ms: 2,
        };
        cluster.nodes[0].propose(set).await.unwrap().outcome.unwrap();
        wait_until("the new rate holds", || rate() == 65_536).await;
    }

    #[tokio::test]
    async fn a_node_whose_log_fails_while_it_starts_does_not_wait_for_it() {
        let cluster = Cluster::of(1).await;
        let (consensus, supervisor) = (&cluster.nodes[0], Supervisor::new(Handle::current()));
        cluster.disks[0].set_faults(DiskFaults { fail_syncs: true, ..DiskFaults::default() });
        for is_new in [true, false] {
            let waiting = async {
                // Nobody waits for its answer here: it is the announcement that never gets there.
                let proposal = consensus.propose(Command::Tick { now_ms: 1 });
                drop(tokio::time::timeout(Duration::from_millis(100), proposal).await);
                wait_announced(consensus, NodeId(1), SessionId(1)).await
            };
            let ended = tokio::time::timeout(Duration::from_secs(10), unless_failed(consensus, &supervisor, waiting));
            let error = ended.await.expect("it hangs").unwrap_err();
            assert!(error.is::<Failed>(), "new: {is_new}: {error:?}");
        }
    }
}
