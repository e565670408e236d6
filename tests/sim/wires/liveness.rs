//! Emulates what the mesh's liveness connection would report to the actors, for wires that have no connections.
//!
//! A process that dies leaves evidence shortly afterwards: its connections are reset, and its host refuses new ones. Across a cut there is
//! no way to tell whether the other node is alive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::failover::Heartbeats;
use flotilla_actors::ports::{Changes, Heartbeat, LinkLevel, LinkView, MeshLinks, Peer, changes};
use flotilla_consensus::random_below;
use flotilla_consensus::sim::SimNetwork;
use flotilla_model::NodeId;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// The same limit as in the mesh.
const SILENCE: Duration = Duration::from_secs(1);
/// The maximum time for a connection reset followed by a refused dial.
const EVIDENCE_MS: u64 = 20;

/// A running process.
struct Process {
    beats: Heartbeats,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct Known {
    running: BTreeMap<NodeId, Process>,
    /// The time from which other nodes can detect that the process is gone.
    gone: BTreeMap<NodeId, Instant>,
    /// When each link went silent.
    cut: BTreeMap<(NodeId, NodeId), Instant>,
}

/// The liveness of all nodes.
pub(super) struct Liveness {
    nodes: Vec<NodeId>,
    network: SimNetwork,
    known: Mutex<Known>,
}

impl Liveness {
    pub(super) fn new(nodes: Vec<NodeId>, network: SimNetwork) -> Arc<Self> {
        Arc::new(Self { nodes, network, known: Mutex::default() })
    }

    pub(super) fn starts(self: &Arc<Self>, node: NodeId, beats: Heartbeats) -> Arc<dyn MeshLinks> {
        self.known.lock().running.insert(node, Process { beats, changed: watch::Sender::new(()) });
        Arc::new(NodeLinks { node, liveness: Arc::clone(self) })
    }

    /// Marks the node as reachable.
    pub(super) fn answers(&self, node: NodeId) {
        self.known.lock().gone.remove(&node);
        self.tell_changes();
    }

    pub(super) fn dies(self: &Arc<Self>, node: NodeId) {
        let evident_at = Instant::now() + Duration::from_millis(1 + random_below(EVIDENCE_MS));
        let mut known = self.known.lock();
        known.running.remove(&node);
        known.gone.insert(node, evident_at);
        drop(known);
        let liveness = Arc::clone(self);
        tokio::spawn(async move {
            sleep_until(evident_at).await;
            liveness.tell_changes();
        });
    }

    /// A cut in one direction is enough, because a connection without acknowledgements is silent at both ends.
    pub(super) fn note_cut(&self, first: NodeId, second: NodeId) {
        let mut known = self.known.lock();
        for line in [(first, second), (second, first)] {
            known.cut.entry(line).or_insert_with(Instant::now);
        }
    }

    pub(super) fn note_repaired(&self) {
        self.known.lock().cut.clear();
        self.tell_changes();
    }

    fn tell_changes(&self) {
        self.known.lock().running.values().for_each(|process| _ = process.changed.send(()));
    }
}

impl Known {
    fn level(&self, node: NodeId, peer: NodeId) -> LinkLevel {
        let now = Instant::now();
        let since_ms = 0;
        let cut = self.cut.get(&(node, peer));
        match self.gone.get(&peer) {
            Some(gone) if *gone <= now && cut.is_none_or(|cut| gone < cut) => LinkLevel::Gone { since_ms },
            _ if cut.is_some_and(|cut| now >= *cut + SILENCE) => LinkLevel::Silent { since_ms },
            _ => LinkLevel::Connected { since_ms },
        }
    }
}

/// The links of one node.
struct NodeLinks {
    node: NodeId,
    liveness: Arc<Liveness>,
}

impl MeshLinks for NodeLinks {
    /// All nodes are wired from the start.
    fn set_peers(&self, _peers: Vec<Peer>) {}

    fn set_barred(&self, _nodes: Vec<NodeId>) {}

    fn links(&self) -> Vec<LinkView> {
        let known = self.liveness.known.lock();
        let view = |peer: NodeId| LinkView {
            node: peer,
            level: known.level(self.node, peer),
            round_trip_us: None,
            connects: 1,
            last_error: None,
        };
        self.liveness.nodes.iter().copied().filter(|peer| *peer != self.node).map(view).collect()
    }

    fn changes(&self) -> Changes {
        match self.liveness.known.lock().running.get(&self.node) {
            Some(process) => changes(process.changed.subscribe()),
            None => Box::pin(futures::stream::pending()),
        }
    }

    fn send_heartbeat(&self, heartbeat: &Heartbeat) {
        for link in self.links().into_iter().filter(|link| link.level.is_connected()) {
            let liveness = Arc::clone(&self.liveness);
            let from = self.node;
            let heartbeat = heartbeat.clone();
            tokio::spawn(async move {
                if liveness.network.carry(from, link.node).await
                    && let Some(process) = liveness.known.lock().running.get(&link.node)
                {
                    process.beats.put(from, heartbeat);
                }
            });
        }
    }
}
