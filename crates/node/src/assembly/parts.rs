//! The components between the log and the ports (files, actors, integrations and status), and the loops and services that use them.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Result, anyhow};
use flotilla_actor_ports::Links;
use flotilla_actors::supervision::Supervisor;
use flotilla_config::parameters::Parameters;
use flotilla_consensus::Consensus;
use flotilla_credentials::{Limits, Passwords};
use flotilla_edge::{Edges, OwnPorts};
use flotilla_file_space::{Partners, PartnersConfig, Services};
use flotilla_files::{BlobStore, BlobStoreConfig, DiskProbe, FileService, Files, FilesConfig, Keyring};
use flotilla_ldap::Directories;
use flotilla_model::{Member, NodeId, Protocol};
use flotilla_oidc::SignOns;
use flotilla_replicated_log::Freshness;
use flotilla_supervised_tasks::Loops;
use flotilla_tcp::Dialler;
use flotilla_telemetry::{ProcessLog, RecentLines, Telemetry};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::actors::{Actors, start_actors};
use super::ground::{Core, Ground};
use crate::automation::{Automation, ObjectReader};
use crate::background::Background;
use crate::facts::Facts;
use crate::fitness::Health;
use crate::history::History;
use crate::metrics::{IntegrationMetrics, Measured};
use crate::operations::{ContentCheck, Keys, Operations};
use crate::partner_ports::{PartnerPorts, PortParts};
use crate::readiness::{has_certified_substitute, lacks_partner_certificate};
use crate::removal::Removal;
use crate::replication::small_files::carried;
use crate::replication::{Replication, ReplicationCounters};
use crate::rescue::Rescues;
use crate::reserve::{self, Reserve};
use crate::standby::standby;
use crate::wiring::{As2Partners, Replicas};
use crate::{directories, upgrade};
use flotilla_steps::Watch;

/// The moment of the node's start, on the monotonic clock and on the cluster's.
#[derive(Clone, Copy)]
pub(super) struct StartTime {
    pub(super) instant: Instant,
    pub(super) unix_ms: u64,
}

/// A node that has opened only its mesh port so far.
pub(super) struct Parts {
    pub(super) actors: Actors,
    pub(super) facts: Arc<Facts>,
    pub(super) removal: Arc<Removal>,
    pub(super) rescues: Rescues,
    pub(super) logins: Logins,
    pub(super) files: Files,
    pub(super) edges: Arc<Edges>,
    history: History,
    recent_lines: RecentLines,
    dialler: Dialler,
    pub(super) core: Core,
    /// Declared last, so that the folder stays locked until all other parts are dropped.
    pub(super) ground: Ground,
}

/// The authentication methods for partners and administrators.
pub(super) struct Logins {
    pub(super) passwords: Passwords,
    pub(super) directories: Arc<Directories>,
    pub(super) sign_ons: Arc<SignOns>,
}

impl Logins {
    fn new(ground: &Ground, core: &Core, dialler: &Dialler) -> Result<Self> {
        let log = &core.log;
        let secrets = &ground.secrets;
        let trust = &ground.receivers;
        let directories = Directories::new(Arc::clone(log), secrets.clone(), trust.clone(), dialler.clone());
        Ok(Self {
            passwords: Passwords::new(Limits::default())?,
            directories: Arc::new(directories.map_err(|_| anyhow!("the system's random number generator failed"))?),
            sign_ons: Arc::new(SignOns::new(Arc::clone(log), secrets.clone(), trust.clone())),
        })
    }
}

impl Parts {
    /// Opens the blob store and starts the actors.
    pub(super) fn new(
        ground: Ground,
        core: Core,
        dialler: Dialler,
        telemetry: &Telemetry,
        process_log: ProcessLog,
        started: StartTime,
        loops: &Loops,
    ) -> Result<Self> {
        let node = ground.identity.node;
        let (store, files, rescues) = open_files(&ground, &core, loops)?;
        let replication = Arc::new(ReplicationCounters::default());
        let passes = crate::passes::Passes::open(ground.dir.clone());
        let supervisor = Supervisor::new(Handle::current());
        let health = Health::new(node, core.consensus.clone());
        let cluster_id = ground.cluster_id;
        let tracer = telemetry.tracer();
        let watch = Watch { cluster_id, tracer, metrics: Default::default(), log_output: process_log.output };
        let links = Arc::new(Links { mesh: core.mesh.clone(), runtime: Handle::current() });
        let actors = start_actors(&ground, &core, &supervisor, &files, &health, &links, &watch)?;
        health.watch(actors.gmp.status().clone());
        let logins = Logins::new(&ground, &core, &dialler)?;
        let partner_ports = Arc::new(PartnerPorts::new(&ground.config));
        let edges = Arc::new(edges(&ground, &core, &dialler, &partner_ports, &actors, Arc::clone(&health)));
        core.services.use_edges(edges.clone());

        let integrations = integration_metrics(&core, &logins, &edges);
        let facts = Arc::new(Facts {
            node,
            session: ground.session,
            name: ground.config.node.name.clone(),
            started: started.instant,
            started_ms: started.unix_ms,
            consensus: core.consensus.clone(),
            links,
            supervisor,
            loops: loops.clone(),
            pool: actors.gmp.status().clone(),
            failover: actors.failover.status().clone(),
            heartbeats: actors.heartbeats.clone(),
            store,
            records: records_of(&ground, &files)?,
            reserve: Arc::new(reserve_of(&ground, &core, &files, &replication, passes.clone())),
            rivals: Arc::clone(&core.succession.rivals),
            passes,
            replication,
            conversion_failure: Default::default(),
            has_outside_root_key: has_outside_root_key(&ground),
            diverged_log: ground.dir.diverged_raft(),
            measured: Measured::new(
                watch.metrics,
                Arc::clone(&partner_ports),
                core.consensus.clone(),
                core.mesh.clone(),
                telemetry,
                integrations,
            ),
            partner_ports,
            ports: ground.ports.clone(),
            certificates: actors.certificates.status().clone(),
            health,
            config_sync: actors.config_sync.status().clone(),
            ticker: actors.ticker.status().clone(),
        });
        let removal = Arc::new(Removal::new(node, core.consensus.clone(), core.mesh.clone()));
        let history = History::open(ground.dir.clone());
        let recent_lines = process_log.recent_lines;
        Ok(Self { actors, facts, removal, rescues, logins, files, edges, history, recent_lines, dialler, core, ground })
    }

    /// Starts the supervised loops that can run before the node is a member.
    pub(super) fn start_loops(&self) -> Vec<JoinHandle<()>> {
        let Self { core, facts, files, .. } = self;
        let node = facts.node;
        let loops = &facts.loops;
        let counters = Arc::clone(&facts.replication);
        let peers = Arc::new(Replicas(core.mesh.clone()));
        let replication = Arc::new(Replication::new(
            node,
            files.clone(),
            core.consensus.clone(),
            peers,
            counters,
            facts.passes.clone(),
        ));
        let _ = core.handler.replication.set(Arc::clone(&replication));
        let background = Background {
            replication,
            health: Arc::clone(&facts.health),
            disk: DiskProbe::new(&facts.store),
            history: self.history.clone(),
            facts: Arc::clone(facts),
            dir: self.ground.dir.clone(),
            dialler: self.dialler.clone(),
        };
        let mut tasks = background.start(loops);
        tasks.extend(facts.reserve.start(loops));
        let consensus = core.consensus.clone();
        let log = Arc::clone(&core.log);
        let services = Arc::clone(&core.services);
        let conversion_failure = facts.conversion_failure.clone();
        let secrets = self.ground.secrets.clone();
        let files = files.clone();
        let schedule_metrics = facts.measured.schedules.clone();
        let automation = Automation {
            dir: self.ground.dir.clone(),
            running_copies: facts.replication.fetching.clone(),
            passes: facts.passes.clone(),
            node,
            consensus,
            log,
            conversion_failure,
            files,
            services,
            secrets,
            schedule_metrics,
            due_approval_mails: super::administration::due_approval_mails,
        };
        tasks.extend(automation.start(loops));
        tasks.push(super::administration::start_alerts(self));
        let services = Arc::clone(&core.services);
        let session = self.ground.session;
        tasks.push(tokio::spawn(loops.keep("site-connections", move || {
            let services = Arc::clone(&services);
            async move { services.keep_site_connections(session).await }
        })));
        let asked = Arc::clone(&self.logins.directories);
        let providers = Arc::clone(&self.logins.sign_ons);
        let consensus = core.consensus.clone();
        tasks.push(tokio::spawn(loops.keep("directories", move || {
            directories::keep(Arc::clone(&asked), Arc::clone(&providers), consensus.clone(), node)
        })));
        let succession = Arc::clone(&core.succession);
        tasks.push(tokio::spawn(loops.keep("old-site", move || Arc::clone(&succession).send_notices())));
        let succession = Arc::clone(&core.succession);
        tasks.push(tokio::spawn(loops.keep("original", move || Arc::clone(&succession).announce())));
        let edges = Arc::clone(&self.edges);
        tasks.push(tokio::spawn(loops.keep("edges", move || Arc::clone(&edges).keep())));
        let consensus = core.consensus.clone();
        let mesh = core.mesh.clone();
        tasks.push(tokio::spawn(loops.keep("upgrade", move || upgrade::follow(consensus.clone(), mesh.clone()))));
        tasks
    }

    /// Builds this node's operations. From then on, other nodes can also request them over the mesh.
    pub(super) fn operations(&self) -> Arc<Operations> {
        let Self { ground, core, logins, facts, .. } = self;
        let operations = Arc::new(Operations {
            node: facts.node,
            dir: ground.dir.clone(),
            consensus: core.consensus.clone(),
            pool: facts.pool.clone(),
            sync: facts.config_sync.clone(),
            removal: Arc::clone(&self.removal),
            mesh: core.mesh.clone(),
            probe: DiskProbe::new(&facts.store),
            secrets: ground.secrets.clone(),
            keys: Keys {
                store: ground.pki.clone(),
                name: ground.config.node.name.clone(),
                admin_url: ground.config.admin.url.clone(),
                root_key: crate::root_key_facts(ground.config.node.root_key.as_ref(), ground.dir.root()),
                node_file: ground.node_file.clone(),
                ports: ground.ports.clone(),
                store_changed: self.actors.store_changed.clone(),
            },
            http: Arc::clone(&core.http),
            recent_lines: self.recent_lines.clone(),
            history: self.history.clone(),
            facts: Arc::clone(facts),
            directories: Arc::clone(&logins.directories),
            sign_ons: Arc::clone(&logins.sign_ons),
            edges: Arc::clone(&self.edges),
            services: Arc::clone(&core.services),
            content_check: ContentCheck::default(),
            rebuilding: Arc::default(),
        });
        let _ = core.handler.operations.set(Arc::clone(&operations));
        operations
    }

    /// Builds the layer that all partner protocols share.
    pub(super) fn partners(&self, telemetry: &Telemetry) -> Arc<Partners> {
        let services = Services {
            node: self.facts.node,
            log: self.actors.gmp.log_for_uploads(),
            standby: standby(&self.core.consensus),
            files: self.files.clone(),
            passwords: self.logins.passwords.clone(),
            directories: Some(Arc::clone(&self.logins.directories)),
            old_servers: Some(Arc::new(crate::wiring::OldServerSites(Arc::clone(&self.core.services)))),
            secrets: self.ground.secrets.clone(),
            tracer: telemetry.tracer(),
        };
        Partners::new(PartnersConfig::default(), services, self.facts.partner_ports.counters())
    }

    /// Starts serving partners, unless this node is a witness or a reserve.
    pub(super) async fn start_partner_ports(&self, partners: Arc<Partners>) -> Result<()> {
        let Self { ground, core, logins, facts, .. } = self;
        if !core.consensus.view().state.members.get(&facts.node).is_none_or(Member::is_full) {
            return Ok(());
        }
        let port_of = |protocol| facts.partner_ports.address(protocol).map(|address| address.port());
        let sftp_port = port_of(flotilla_model::Protocol::Sftp);
        let ftps_port = port_of(flotilla_model::Protocol::Ftps);
        let parts = PortParts {
            history: facts.records.clone(),
            node_addresses: flotilla_sheets::NodeAddresses { sftp_port, ftps_port },
            cluster_id: ground.cluster_id,
            consensus: core.consensus.clone(),
            partners,
            sign_ons: Arc::clone(&logins.sign_ons),
            as2: Arc::new(As2Partners(Arc::clone(&core.services))),
            credentials: ground.ports.partners.clone(),
            connections_max: ground.config.limits.gateway_connections_max,
            loops: facts.loops.clone(),
        };
        facts.partner_ports.start(&parts).await
    }
}

/// Opens the blob store, and lets other nodes store and fetch copies.
fn open_files(ground: &Ground, core: &Core, loops: &Loops) -> Result<(BlobStore, Files, Rescues)> {
    let node = ground.identity.node;
    let store_config = BlobStoreConfig { loops: loops.clone(), ..BlobStoreConfig::new(ground.dir.blobs()) };
    let store = BlobStore::open(store_config, Handle::current())?;
    let consensus = core.consensus.clone();
    let log = Arc::clone(&core.log);
    let config = FilesConfig {
        keyring: Keyring::new(ground.secrets.clone(), move || Arc::clone(&consensus.view().state)),
        background_bytes_per_second: repair_rate(core.consensus.clone(), node),
        carried: carried(core.consensus.clone()),
        state: Arc::new(move || Some(log.view().state)),
        log_copies: log_copies(core.consensus.clone()),
        objects: Some(Arc::new(ObjectReader { log: Arc::clone(&core.log), services: Arc::clone(&core.services) })),
        ..FilesConfig::default()
    };
    let files = Files::new(node, store.clone(), Arc::new(Replicas(core.mesh.clone())), config, Handle::current());
    let (remains, rescues) = Rescues::new();
    let _ = core.handler.files.set(FileService::new(store.clone()).with_remains(remains));
    Ok((store, files, rescues))
}

fn records_of(ground: &Ground, files: &Files) -> Result<flotilla_history::History> {
    let segments = Arc::new(crate::segment_store::BlobSegments::new(files.clone(), Handle::current()));
    Ok(flotilla_history::History::new(segments, ground.dir.history_index(), ground.secrets.clone())?)
}

fn reserve_of(
    ground: &Ground,
    core: &Core,
    files: &Files,
    replication: &ReplicationCounters,
    passes: crate::passes::Passes,
) -> Reserve {
    let files = files.with_stall_timeout(reserve::STALL_TIMEOUT);
    Reserve::new(
        ground.identity.node,
        core.consensus.clone(),
        files,
        ground.dir.clone(),
        replication.fetching.clone(),
        passes,
    )
}

fn has_outside_root_key(ground: &Ground) -> bool {
    let node = &ground.config.node;
    let facts = crate::root_key::root_key_facts(node.root_key.as_ref(), &node.data_dir);
    matches!(facts, flotilla_api::nodes::RootKeyFacts::Outside { .. })
}

fn edges(
    ground: &Ground,
    core: &Core,
    dialler: &Dialler,
    ports: &PartnerPorts,
    actors: &Actors,
    health: Arc<Health>,
) -> Edges {
    let ftps = ports.address(Protocol::Ftps);
    let ftps_implicit = ftps.and(ground.config.ftps.implicit_listen);
    let own_ports =
        OwnPorts { https: ports.address(Protocol::Https), sftp: ports.address(Protocol::Sftp), ftps, ftps_implicit };
    let node = ground.identity.node;
    let name = ground.config.node.name.clone();
    let stands_by = standby(&core.consensus);
    let consensus = core.consensus.clone();
    let failover = actors.failover.status().clone();
    let certificates = actors.certificates.status().clone();
    let credentials = ground.ports.clone();
    let is_serving = move || {
        let state = &consensus.view().state;
        let yields_to_others = lacks_partner_certificate(state, node, &credentials, &certificates.get())
            && has_certified_substitute(state, node);
        stands_by().is_none()
            && !failover.get().is_cut_off
            && Freshness::of(&consensus) != Freshness::Expired
            && !health.sends_partners_away()
            && !yields_to_others
            && state.members.get(&node).is_none_or(Member::is_full)
    };
    let log = core.log.clone();
    let secrets = ground.secrets.clone();
    Edges::new(
        log,
        secrets,
        dialler.clone(),
        name,
        own_ports,
        Arc::new(is_serving),
        flotilla_integrations::edge_destinations,
    )
}

/// Returns a function that gives the size of a majority. While the voters change, a commit also needs a majority of the new ones.
fn log_copies(consensus: Consensus) -> Arc<dyn Fn() -> usize + Send + Sync> {
    Arc::new(move || {
        let status = consensus.status();
        status.next_voters.as_ref().map_or(status.voters.len(), Vec::len) / 2 + 1
    })
}

/// Returns a function that reads the current `Files.repairRate`.
fn repair_rate(consensus: Consensus, node: NodeId) -> Arc<dyn Fn() -> u64 + Send + Sync> {
    Arc::new(move || {
        let state = &consensus.view().state;
        Parameters(|name: &str| state.parameters.effective(name, Some(node)).map(|row| row.value.clone()))
            .files_repair_rate()
    })
}

fn integration_metrics(core: &Core, logins: &Logins, edges: &Arc<Edges>) -> IntegrationMetrics {
    IntegrationMetrics {
        log: Arc::clone(&core.log),
        directories: Arc::clone(&logins.directories),
        sign_ons: Arc::clone(&logins.sign_ons),
        edges: Arc::clone(edges),
        services: Arc::clone(&core.services),
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{Command, ParameterChange};

    use super::*;
    use crate::testing::{Cluster, wait_until};

    #[tokio::test]
    async fn a_new_repair_rate_applies_immediately() {
        let cluster = Cluster::of(1).await;
        let rate = repair_rate(cluster.nodes[0].clone(), NodeId(1));
        assert_eq!(rate(), 50 << 20);
        let set = Command::set_parameter(
            ParameterChange {
                name: "Files.repairRate".to_owned(),
                node: None,
                value: Some("65536".to_owned()),
                expected_version: None,
            },
            "test".to_owned(),
            2,
        );
        cluster.nodes[0].propose(set).await.unwrap().outcome.unwrap();
        wait_until("the new rate holds", || rate() == 65_536).await;
    }
}
