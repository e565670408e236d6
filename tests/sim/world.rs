//! The nodes, their disks and wires, and the records kept about them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use flotilla_actor_ports::RaftLevers;
use flotilla_actors::failover::Heartbeats;
use flotilla_actors::ports::{Clock, Fence};
use flotilla_consensus::disk::Disk;
use flotilla_consensus::sim::{DiskFaults, LinkFaults, SimDisk};
use flotilla_consensus::{Config, Consensus, PeerAddress, Role, random_below, random_u64};
use flotilla_model::{NodeId, SessionId, WorkItem};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::Instant;

use crate::actors::{Process, SimClock};
use crate::copies::Copies;
use crate::layout::Layout;
use crate::oracles::{Oracles, check_leases};
use crate::small_files::BlobDisks;
use crate::trace::Trace;
use crate::wires::Wires;

/// The start of the simulated clock used for commands.
const EPOCH_MS: u64 = 1_700_000_000_000;
/// The maximum difference between the machines' clocks.
const CLOCK_SPREAD_MS: u64 = 300;

#[derive(Clone)]
pub(crate) struct Running {
    pub(crate) consensus: Consensus,
    pub(crate) session: SessionId,
    pub(crate) is_changing: Arc<AtomicBool>,
    actors: Arc<[AbortHandle]>,
}

pub(crate) struct World {
    pub(crate) layout: Layout,
    pub(crate) wires: Box<dyn Wires>,
    pub(crate) disks: BTreeMap<NodeId, Arc<SimDisk>>,
    pub(crate) oracles: Oracles,
    pub(crate) copies: Copies,
    pub(crate) blob_disks: BlobDisks,
    /// The number of membership commands from the administrator that are awaiting a response.
    pub(crate) member_commands: AtomicUsize,
    /// The running nodes that consider themselves cut off, and would take no partners.
    pub(crate) cut_off: Mutex<BTreeSet<NodeId>>,
    running: Mutex<BTreeMap<NodeId, Running>>,
    trace: Mutex<Trace>,
    violation: Mutex<Option<String>>,
    start: Instant,
}

pub(crate) fn address(node: NodeId) -> PeerAddress {
    PeerAddress { name: format!("node-{node}"), address: format!("node-{node}:44431") }
}

impl World {
    pub(crate) fn new(layout: Layout, wires: Box<dyn Wires>) -> Arc<Self> {
        let world = Self {
            layout,
            wires,
            disks: layout.nodes().into_iter().map(|node| (node, Arc::new(SimDisk::new()))).collect(),
            oracles: Oracles::default(),
            copies: Copies::default(),
            blob_disks: BlobDisks::default(),
            member_commands: AtomicUsize::new(0),
            cut_off: Mutex::default(),
            running: Mutex::default(),
            trace: Mutex::default(),
            violation: Mutex::default(),
            start: Instant::now(),
        };
        world.note(format!("{layout:?}"));
        world.calm();
        Arc::new(world)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        EPOCH_MS + self.start.elapsed().as_millis() as u64
    }

    pub(crate) fn note(&self, event: impl AsRef<str>) {
        self.trace.lock().push(self.start.elapsed().as_micros(), event.as_ref());
    }

    pub(crate) fn trace(&self) -> Trace {
        self.trace.lock().clone()
    }

    /// Records the first violation of the run. `context` describes where it occurred.
    pub(crate) fn check(&self, context: &str, result: Result<(), String>) {
        if let Err(reason) = result {
            self.note(format!("VIOLATION {context}: {reason}"));
            self.violation.lock().get_or_insert_with(|| format!("{context}: {reason}"));
        }
    }

    pub(crate) fn violation(&self) -> Option<String> {
        self.violation.lock().clone()
    }

    pub(crate) fn running(&self) -> BTreeMap<NodeId, Running> {
        self.running.lock().clone()
    }

    /// Picks any running node.
    pub(crate) fn any_running(&self) -> Option<(NodeId, Running)> {
        let running = self.running();
        running.into_iter().nth(random_below(self.running.lock().len() as u64) as usize)
    }

    pub(crate) fn primary(&self) -> Option<NodeId> {
        let statuses = self.running().into_values().map(|node| node.consensus.status());
        let leaders = statuses.filter(|status| status.role == Role::Primary);
        leaders.max_by_key(|status| status.term).map(|status| status.node)
    }

    /// Starts a node from its disk. It must start, whatever a crash left there.
    pub(crate) async fn start_node(self: &Arc<Self>, node: NodeId) {
        let mut config = Config::new(node);
        config.rank = node.0 as u32 - 1;
        config.propose_timeout_ms = 1200;
        config.segment_bytes = 32 << 10;
        config.cache_bytes = 4 << 10;
        config.snapshot_entries = 60;
        config.snapshot_pause = Duration::ZERO;
        config.kept_entries = 10;
        // After a short outage a node catches up from the kept entries, after a long one from a snapshot.
        config.kept_bytes = 4 << 10;
        config.snapshot_piece_bytes = 4 << 10;
        let machine_start_ms = EPOCH_MS + node.0 * CLOCK_SPREAD_MS / self.disks.len() as u64;
        let clock = Arc::new(SimClock::new(machine_start_ms, self.start));
        let beats = Heartbeats::new(Arc::clone(&clock) as Arc<dyn Clock>);
        let plug = self.wires.plug(node, beats.clone()).await;
        let disk = Arc::clone(&self.disks[&node]) as Arc<dyn Disk>;
        let started = Consensus::start(config, disk, plug.transport).await;
        let consensus = match started {
            Ok(consensus) => consensus,
            Err(error) if error.is_damage() && self.copies.is_damaged(node) => {
                self.wires.unplug(node);
                return self.note(format!("node {node} refuses to start: {error}"));
            }
            Err(error) => {
                self.wires.unplug(node);
                return self.check(&format!("start of node {node}"), Err(error.to_string()));
            }
        };
        self.copies.has_started(node);
        (plug.open)(consensus.clone());
        let session = SessionId(random_u64());
        self.note(format!("node {node} starts"));
        let has_new_view = Arc::new(Notify::new());
        let process = Process {
            world: Arc::clone(self),
            node,
            session,
            log: Arc::new(consensus.clone()),
            raft: Arc::new(RaftLevers { node, consensus: consensus.clone(), runtime: Handle::current() }),
            links: plug.links,
            beats,
            fence: Fence::new(Arc::clone(&clock) as Arc<dyn Clock>),
            clock,
            has_new_view: Arc::clone(&has_new_view),
            is_changing: Arc::default(),
        };
        let is_changing = Arc::clone(&process.is_changing);
        let running = Running { consensus: consensus.clone(), session, is_changing, actors: process.start().into() };
        self.running.lock().insert(node, running);
        tokio::spawn(Arc::clone(self).observe(node, consensus, session, has_new_view));
    }

    /// Kills a node. Its unsynced data may be lost.
    pub(crate) fn crash_node(&self, node: NodeId) {
        let Some(gone) = self.running.lock().remove(&node) else { return };
        gone.actors.iter().for_each(AbortHandle::abort);
        self.cut_off.lock().remove(&node);
        self.oracles.work.process_dies(gone.session);
        self.wires.unplug(node);
        self.disks[&node].crash();
        self.note(format!("node {node} is killed"));
        // The remainder of the process has neither disk nor network, and stops on its own.
        tokio::spawn(async move { gone.consensus.shutdown().await });
    }

    /// Starts a worker's step, which ends when the returned value is dropped.
    pub(crate) fn begin_effect(self: &Arc<Self>, process: &Process, work: &WorkItem, step: u32) -> RunningEffect {
        let event = work.event.id;
        let attempt = work.lease.attempt;
        self.note(format!("node {} begins step {step} of event {event}, attempt {attempt}", process.node));
        let (number, result) = self.oracles.work.begins(process.node, process.session, work);
        self.check("work", result);
        RunningEffect { world: Arc::clone(self), number }
    }

    /// Restores normal delays, no losses, and healthy disks.
    pub(crate) fn calm(&self) {
        let delays = (Duration::from_micros(100), Duration::from_millis(2));
        self.wires.remedy();
        self.wires.set_faults(LinkFaults { delay_min: delays.0, delay_max: delays.1, losses_per_mille: 0 });
        let faults = DiskFaults { latency_max: Duration::from_millis(5), ..DiskFaults::default() };
        self.disks.values().for_each(|disk| disk.set_faults(faults.clone()));
    }

    /// Reports every view and every role change of one process to the oracles. Ends with the process.
    async fn observe(
        self: Arc<Self>,
        node: NodeId,
        consensus: Consensus,
        session: SessionId,
        has_new_view: Arc<Notify>,
    ) {
        let mut views = consensus.watch();
        let mut statuses = consensus.watch_status();
        let mut is_new_view = true;
        loop {
            if is_new_view {
                let view = Arc::clone(&views.borrow_and_update());
                self.check("digests", self.oracles.digests.view(node, &view));
                self.oracles.zones.view(&self.layout, &view);
                self.check("leases", check_leases(&view.state));
                self.note(format!("node {node} is at {} {} {:016x}", view.index, view.term, view.digest));
                has_new_view.notify_one();
            }
            let status = consensus.status();
            self.check("leaders", self.oracles.leaders.status(&status));
            if status.role == Role::Stopped || status.fatal_error.is_some() {
                // A process exits when its log has failed.
                if self.running.lock().get(&node).is_some_and(|running| running.session == session) {
                    self.crash_node(node);
                }
                return;
            }
            let goes_on;
            (goes_on, is_new_view) = tokio::select! {
                biased;
                changed = views.changed() => (changed.is_ok(), true),
                changed = statuses.changed() => (changed, false),
            };
            if !goes_on {
                return;
            }
        }
    }
}

/// A worker's step in progress.
pub(crate) struct RunningEffect {
    world: Arc<World>,
    number: u64,
}

impl Drop for RunningEffect {
    fn drop(&mut self) {
        self.world.oracles.work.ends(self.number);
    }
}
