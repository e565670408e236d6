//! Assembles and starts the consensus layer.

use std::future::Future;
use std::sync::Arc;

use flotilla_model::NodeId;
use futures::future::{BoxFuture, join};
use openraft::ConfigError;
use openraft::errors::{Fatal, RaftError};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::commit_waiters::CommitWaiters;
use crate::compaction::snapshot_when_due;
use crate::config::Config;
use crate::consensus::{Consensus, Inner};
use crate::contact_times::ContactTimes;
use crate::disk::{Disk, ExecutionMode, run_blocking};
use crate::election::{LeaderContact, Timeouts, stand_in_order};
use crate::heartbeat::beat;
use crate::log::{LogError, LogSettings, LogStore};
use crate::machine::Machine;
use crate::network::{PeerClients, RaftServer, TermGuard};
use crate::payloads::PayloadStore;
use crate::propose::{Dispatcher, ForwardServer, Proposer};
use crate::purge::purge_behind_snapshots;
use crate::restored::{
    self, Completeness, Divergence, DivergenceDetector, RecoveryGate, Rejoin, VotingRight, confirm_divergence,
};
use crate::role_watch::RoleWatch;
use crate::snapshot::{SnapshotError, SnapshotStore};
use crate::state_machine::StateMachine;
use crate::transport::Transport;
use crate::types::{Raft, TypeConfig, term_of};

/// Why a node could not start. Nothing was changed on disk, except that a torn write may have been discarded.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A configuration value is out of range.
    #[error("the consensus configuration is invalid: {reason}")]
    Config {
        /// The invalid value and its allowed range.
        reason: String,
    },
    /// The log is damaged, incomplete or unreadable.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The snapshot is damaged or unreadable.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// There is a gap between the snapshot and the log.
    #[error(
        "entries up to {purged} were dropped from the log, but the snapshot ends at {snapshot:?}; restore the data \
         folder from a backup, or remove it and let the node join again"
    )]
    SnapshotMissing {
        /// Last entry dropped.
        purged: u64,
        /// Last entry in the snapshot, if there is one.
        snapshot: Option<u64>,
    },
    /// The log is gone, and the snapshot names no other voter that could have it.
    #[error(
        "the files raft/log-* are missing, and with them all changes since the last snapshot; put them back, let the \
         node join again if its cluster has other nodes, or use 'flotilla recover' or a backup"
    )]
    LogMissing,
    /// The data directory cannot be used.
    #[error("the data folder cannot be used")]
    Io(#[from] std::io::Error),
    /// Raft rejected the stored data.
    #[error("Raft cannot start: {reason}")]
    Raft {
        /// Raft's own message.
        reason: String,
    },
}

impl StartError {
    /// Whether this node's data is damaged or unreadable, in which case restarting will not help.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Log(error) => !matches!(error, LogError::Io { .. }),
            Self::Snapshot(error) => error.is_damage(),
            // Raft reads the log and the snapshot, and checks them against each other.
            Self::SnapshotMissing { .. } | Self::LogMissing | Self::Raft { .. } => true,
            Self::Config { .. } | Self::Io(_) => false,
        }
    }
}

struct Storage {
    log: LogStore,
    snapshots: SnapshotStore,
    machine: Machine,
    /// Whether this is the original directory rather than a copy.
    is_in_place: bool,
    /// Whether there is an entry or a snapshot.
    had_log: bool,
}

impl Storage {
    fn voting_right(&self) -> VotingRight {
        if self.is_in_place { VotingRight::full() } else { VotingRight::suspended(!self.had_log) }
    }
}

fn open_storage(
    node: NodeId,
    disk: Arc<dyn Disk>,
    settings: LogSettings,
    payloads: &PayloadStore,
) -> Result<Storage, StartError> {
    let open_log = || LogStore::open(Arc::clone(&disk), settings);
    let open_snapshots = || SnapshotStore::open(Arc::clone(&disk), payloads);
    let (opened_log, opened_snapshots) = match disk.pace() {
        // Reading the log and reading the snapshot can both be slow.
        ExecutionMode::Threads => std::thread::scope(|scope| {
            let log = scope.spawn(open_log);
            let snapshots = open_snapshots();
            (log.join(), snapshots)
        }),
        ExecutionMode::Inline { .. } => (Ok(open_log()), open_snapshots()),
    };
    let (snapshots, found) = opened_snapshots?;
    let machine = found.map(|(meta, state)| Machine::from_snapshot(&meta, state)).unwrap_or_default();
    let (log, cut_bytes) = opened_log.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    if cut_bytes > 0 {
        tracing::warn!(cut_bytes, "dropped the remains of a torn write; it was never acknowledged");
    }
    let snapshot = machine.applied().map(|id| id.index);
    if let Some(purged) = log.purged_index().filter(|purged| Some(*purged) > snapshot) {
        return Err(StartError::SnapshotMissing { purged, snapshot });
    }
    let is_in_place = check_origin(node, disk.as_ref(), &log, &machine)?;
    let had_log = log.reader().last_log_id().is_some() || snapshot.is_some();
    Ok(Storage { log, snapshots, machine, is_in_place, had_log })
}

/// Returns whether the directory holds all that the node has acknowledged, and stores the result for the next start.
fn check_origin(node: NodeId, disk: &dyn Disk, log: &LogStore, machine: &Machine) -> Result<bool, StartError> {
    let snapshot_term = machine.applied().map(|id| term_of(&id));
    match restored::inspect(disk, log.found, snapshot_term, log.progress())? {
        Completeness::Complete => {
            // If there is no room for new files, the existing ones remain valid.
            if let Err(error) = restored::record(disk, log.progress()) {
                tracing::warn!(%error, "cannot renew the marker of the data folder");
            }
            return Ok(true);
        }
        Completeness::LogMissing if machine.membership().voter_ids().eq([node.0]) => {
            return Err(StartError::LogMissing);
        }
        Completeness::LogMissing => tracing::error!(
            "the files raft/log-* are missing: the node waits for a primary; if it is the only node, restore a backup"
        ),
        Completeness::Unknown => {}
    }
    restored::revoke(disk)?;
    Ok(false)
}

async fn load_storage(config: &Config, disk: &Arc<dyn Disk>, payloads: PayloadStore) -> Result<Storage, StartError> {
    let settings = LogSettings { segment_bytes: config.segment_bytes, cache_bytes: config.cache_bytes };
    let node = config.node;
    let opened_disk = Arc::clone(disk);
    run_blocking(disk.as_ref(), move || Ok(open_storage(node, opened_disk, settings, &payloads))).await?
}

impl Consensus {
    /// Recovers this node from its disk and starts Raft. The node belongs to no cluster until [`Consensus::initialize`] is called or a
    /// primary sends it the log.
    pub async fn start(config: Config, disk: Arc<dyn Disk>, transport: Arc<dyn Transport>) -> Result<Self, StartError> {
        let raft_config = config.raft().map_err(|error| StartError::Config { reason: error.to_string() })?;
        let payloads = PayloadStore::new(Arc::clone(&disk));
        let storage = load_storage(&config, &disk, payloads.clone()).await?;
        let right = Arc::new(storage.voting_right());
        let state_machine =
            StateMachine::new(storage.machine, storage.log.reader(), storage.snapshots, payloads.clone());
        let published = state_machine.published();
        let awaited = Arc::new(CommitWaiters::default());
        let reader = storage.log.reader();
        let terms = TermGuard(reader.clone());
        let gate =
            RecoveryGate { is_enabled: config.needs_recovery, log: reader.clone(), published: Arc::clone(&published) };
        let times = Arc::new(ContactTimes::new());
        let closed = CancellationToken::new();
        let clients = PeerClients {
            node: config.node,
            transport: Arc::clone(&transport),
            snapshot_piece_bytes: config.snapshot_piece_bytes,
            awaited: Arc::clone(&awaited),
            terms: terms.clone(),
            published: Arc::clone(&published),
            times: Arc::clone(&times),
            trailing: Arc::default(),
            closed: closed.clone(),
        };
        let raft = Raft::new(config.node.0, raft_config, clients, storage.log.clone(), state_machine).await;
        let raft = until_running(raft, &storage.log, storage.is_in_place).await?;

        let stop = CancellationToken::new();
        let tasks = TaskTracker::new();
        let contact = Arc::new(LeaderContact::new(config.rank, times));
        let divergence = Arc::new(Divergence::default());
        let history =
            DivergenceDetector { log: reader, published: Arc::clone(&published), divergence: Arc::clone(&divergence) };
        let dispatcher = Dispatcher {
            node: config.node,
            gate: gate.clone(),
            raft: raft.clone(),
            transport: Arc::clone(&transport),
            published: Arc::clone(&published),
        };
        let proposer = Proposer::start(dispatcher, config.propose_timeout(), stop.clone(), &tasks, &config.loops);
        let heard = Arc::clone(&contact);
        let votes = Arc::clone(&right);
        let inner = Inner {
            raft_server: RaftServer::new(raft.clone(), disk.clone(), payloads.clone(), heard, terms, votes, history),
            forward_server: ForwardServer::new(raft.clone(), config.propose_timeout(), awaited.clone(), gate.clone()),
            gate,
            awaited,
            log: storage.log,
            payloads,
            config,
            roles: RoleWatch::start(&raft),
            raft,
            transport,
            contact,
            losses: Default::default(),
            reads: Default::default(),
            confirmed_at: Default::default(),
            right,
            divergence,
            published,
            proposer,
            stop,
            closed,
            tasks,
        };
        start_loops(&inner);
        if !storage.is_in_place {
            start_rejoin(&inner, disk, storage.had_log);
        }
        Ok(Self { inner: Arc::new(inner) })
    }
}

/// Waits until Raft's task is running. From then on, the status reflects the recovered data.
async fn until_running(
    raft: Result<Raft, RaftError<TypeConfig, ConfigError>>,
    log: &LogStore,
    may_stand: bool,
) -> Result<Raft, StartError> {
    let refused = |error: Fatal<TypeConfig>| match log.failure() {
        Some(failure) => StartError::Io(std::io::Error::other(failure)),
        None => StartError::Raft { reason: error.to_string() },
    };
    let raft = raft.map_err(|error| match error {
        RaftError::APIError(invalid) => StartError::Config { reason: invalid.to_string() },
        RaftError::Fatal(error) => refused(error),
    })?;
    raft.runtime_config().elect(may_stand);
    raft.with_raft_state(|_| ()).await.map_err(refused)?;
    Ok(raft)
}

fn start_loops(inner: &Inner) {
    let loops = &inner.config.loops;
    let timeouts = Timeouts::new(&inner.config);
    let raft = inner.raft.clone();
    let contact = Arc::clone(&inner.contact);
    let right = Arc::clone(&inner.right);
    let log = inner.log.reader();
    let stand = move || stand_in_order(raft.clone(), Arc::clone(&contact), timeouts, Arc::clone(&right), log.clone());
    spawn_until_stop(inner, loops.keep("elections", stand));

    let divergence = Arc::clone(&inner.divergence);
    let right = Arc::clone(&inner.right);
    let transport = Arc::clone(&inner.transport);
    let confirm = move || confirm_divergence(Arc::clone(&divergence), Arc::clone(&right), Arc::clone(&transport));
    spawn_until_stop(inner, loops.keep("divergence", confirm));

    let raft = inner.raft.clone();
    let roles = inner.roles.clone();
    let period = inner.config.heartbeat_interval();
    spawn_until_stop(inner, loops.keep("heartbeats", move || beat(raft.clone(), roles.subscribe(), period)));

    let raft = inner.raft.clone();
    let published = Arc::clone(&inner.published);
    let config = inner.config.clone();
    let log = inner.log.reader();
    let snapshot = move || {
        let raft = raft.clone();
        let published = Arc::clone(&published);
        let log = log.clone();
        let config = config.clone();
        async move {
            let purging = purge_behind_snapshots(&raft, &published, &log, &config);
            join(snapshot_when_due(&raft, &published, &config), purging).await;
        }
    };
    spawn_until_stop(inner, loops.keep("snapshots", snapshot));
}

fn start_rejoin(inner: &Inner, disk: Arc<dyn Disk>, had_log: bool) {
    let rejoin = Rejoin {
        node: inner.config.node,
        raft: inner.raft.clone(),
        log: inner.log.reader(),
        store: inner.log.clone(),
        wall_clock: inner.config.wall_clock,
        published: Arc::clone(&inner.published),
        transport: Arc::clone(&inner.transport),
        disk,
        contact: Arc::clone(&inner.contact),
        right: Arc::clone(&inner.right),
        had_log,
    };
    spawn_until_stop(inner, rejoin.run());
}

fn spawn_until_stop(inner: &Inner, task: impl Future<Output = ()> + Send + 'static) {
    let stop = inner.stop.clone();
    // Boxed, because tokio's task code is compiled once per future type.
    let task: BoxFuture<'static, ()> = Box::pin(async move {
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = task => {}
        }
    });
    inner.tasks.spawn(task);
}
