//! Starts the actors of a node and wires them to their ports.

use std::sync::Arc;

use anyhow::{Context, Result};
use flotilla_actor_ports::{Links, Listening, RaftLevers};
use flotilla_actors::acme::{self, AcmeConfig, AcmePorts, AcmeStatus};
use flotilla_actors::certificates::{self, CertificatesConfig, CertificatesPorts, CertificatesStatus};
use flotilla_actors::config_sync::{self, ConfigSyncPorts, ConfigSyncStatus};
use flotilla_actors::failover::{self, FailoverConfig, FailoverPorts, FailoverStatus, Heartbeats};
use flotilla_actors::gmp::{Gmp, GmpPorts, PoolConfig};
use flotilla_actors::membership::{self, Announcement, MembershipConfig, MembershipPorts, MembershipStatus};
use flotilla_actors::mesh_listener;
use flotilla_actors::ports::{Clock, SystemClock};
use flotilla_actors::secret_rotation::{self, RotationPorts, RotationStatus};
use flotilla_actors::supervision::{ActorHandle, Supervisor};
use flotilla_actors::ticker::{self, TickerPorts, TickerStatus};
use flotilla_files::Files;
use tokio::sync::watch;

use super::ground::{Core, Ground};
use crate::fitness::Health;
use crate::usage::ProcStat;
use crate::wiring::{AcmeProtocol, NodeCredentials, SecretSource, Secrets};
use flotilla_steps::{CpuPool, Guard, Steps, Watch};

/// How long events are reserved for the node that received the file. A claim takes a few milliseconds.
const STEAL_AFTER_MS: u64 = 200;
/// These threads only supervise workers; the work itself runs on the shared runtime.
const GMP_THREADS: u32 = 2;

pub(crate) struct Actors {
    pub(crate) gmp: Gmp,
    pub(crate) failover: ActorHandle<FailoverStatus>,
    pub(crate) heartbeats: Heartbeats,
    pub(crate) membership: ActorHandle<MembershipStatus>,
    pub(crate) ticker: ActorHandle<TickerStatus>,
    pub(crate) certificates: ActorHandle<CertificatesStatus>,
    pub(crate) acme: ActorHandle<AcmeStatus>,
    pub(crate) config_sync: ActorHandle<ConfigSyncStatus>,
    pub(crate) secret_rotation: ActorHandle<RotationStatus>,
    pub(crate) mesh_listener: ActorHandle<()>,
    /// Notifies the certificates actor that another component has written to the certificate store.
    pub(crate) store_changed: watch::Sender<()>,
    /// The steps that the workers run. Tests of routes share their clients and compute threads.
    pub(crate) steps: Arc<Steps>,
}

pub(super) fn start_actors(
    ground: &Ground,
    core: &Core,
    supervisor: &Supervisor,
    files: &Files,
    health: &Arc<Health>,
    links: &Arc<Links>,
    watch: &Watch,
) -> Result<Actors> {
    let node = ground.identity.node;
    let session = ground.session;
    let log = || Arc::clone(&core.log);
    let raft = Arc::new(RaftLevers { node, consensus: core.consensus.clone(), runtime: supervisor.runtime().clone() });
    let raft = || raft.clone();
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let clock = || Arc::clone(&clock);
    let beats = Heartbeats::new(clock());
    let beats = || beats.clone();
    let sink = beats();
    let _ = core.handler.heartbeats.set(Box::new(move |from, heartbeat| sink.put(from, heartbeat)));

    let fitness = health.clone();
    let failover =
        FailoverPorts { log: log(), raft: raft(), links: links.clone(), beats: beats(), fitness, clock: clock() };
    let membership = MembershipPorts { log: log(), raft: raft(), links: links.clone(), clock: clock() };
    let announcement = announcement(ground);
    let steps = Arc::new(steps(ground, core, files, watch)?);
    let runner = steps.clone();
    let pool = GmpPorts { log: log(), raft: raft(), runner, clock: clock(), cpu: Arc::new(ProcStat::default()) };
    let store = NodeCredentials {
        node,
        store: ground.pki.clone(),
        ports: ground.ports.clone(),
        mesh: core.mesh.clone(),
        checked: Arc::default(),
    };
    let store_changed = watch::Sender::new(());
    let certificates = CertificatesPorts {
        log: log(),
        store: Arc::new(store),
        store_changed: store_changed.subscribe(),
        clock: clock(),
        beats: beats(),
    };
    let orders = AcmeProtocol {
        node,
        log: log(),
        secrets: ground.secrets.clone(),
        store: ground.pki.clone(),
        store_changed: store_changed.clone(),
        beats: beats(),
        clock: clock(),
    };
    let acme = AcmePorts { log: log(), raft: raft(), orders: Arc::new(orders), clock: clock(), beats: beats() };
    let source = SecretSource { node, mesh: core.mesh.clone(), consensus: core.consensus.clone() };
    let secrets = Arc::new(Secrets { store: ground.pki.clone(), handle: ground.secrets.clone(), source });
    let rotation = RotationPorts { log: log(), raft: raft(), secrets, clock: clock() };
    let ticker = TickerPorts { log: log(), raft: raft(), clock: clock(), beats: beats() };
    let config_sync = ConfigSyncPorts { log: log(), raft: raft(), beats: beats(), clock: clock() };
    Ok(Actors {
        mesh_listener: mesh_listener::start(supervisor, Arc::new(Listening(core.mesh.clone())))?,
        failover: failover::start(supervisor, failover, FailoverConfig { node, session })?,
        heartbeats: beats(),
        membership: membership::start(supervisor, membership, MembershipConfig { node, session, announcement })?,
        gmp: Gmp::start(supervisor, pool, PoolConfig { node, session, steal_after_ms: STEAL_AFTER_MS }, GMP_THREADS)?,
        ticker: ticker::start(supervisor, ticker)?,
        certificates: certificates::start(supervisor, certificates, CertificatesConfig { node, session })?,
        acme: acme::start(supervisor, acme, AcmeConfig { node, session })?,
        secret_rotation: secret_rotation::start(supervisor, rotation, node)?,
        config_sync: config_sync::start(supervisor, config_sync)?,
        store_changed,
        steps,
    })
}

fn announcement(ground: &Ground) -> Announcement {
    Announcement {
        name: ground.config.node.name.clone(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        mesh_address: ground.config.cluster.advertise.to_string(),
        admin_url: ground.config.admin.url.clone(),
        transfer_url: ground.config.gateway.url.clone(),
    }
}

fn steps(ground: &Ground, core: &Core, files: &Files, watch: &Watch) -> Result<Steps> {
    let scratch_dir = ground.dir.scratch();
    // A killed process may have left files behind.
    flotilla_steps::remove_scratch(&scratch_dir);
    let segments = crate::segment_store::BlobSegments::new(files.clone(), tokio::runtime::Handle::current());
    Ok(Steps {
        node: ground.identity.node,
        log: Arc::clone(&core.log),
        files: files.clone(),
        history: flotilla_history::History::without_index(Arc::new(segments)),
        http: Arc::clone(&core.http),
        secrets: ground.secrets.clone(),
        watch: watch.clone(),
        cpu: CpuPool::for_this_machine().context("the compute threads cannot be started")?,
        commands_dir: ground.config.node.commands_dir.clone(),
        guard: Guard::default(),
        scratch_dir,
        services: Arc::clone(&core.services),
        test_store: None,
    })
}
