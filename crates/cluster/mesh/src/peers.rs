//! The peers that this node dials, with their links and pools. These are replaced when an address changes, and closed when a peer is
//! removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_model::NodeId;
use flotilla_supervised_tasks::Loops;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::bulk::Pool;
use crate::error::{CallError, NotSentReason};
use crate::handshake::Admission;
use crate::link::{Link, LinkEvent, LinkStatus, PeerReachability, Tracker};
use crate::listener::ShutdownSignals;
use crate::network::Network;
use crate::stats::{ClassTotals, wall_clock_ms};
use crate::tasks::Tasks;
use crate::traffic_class::TrafficClass;

/// The reachability of every peer.
pub type Reachability = BTreeMap<NodeId, PeerReachability>;

pub(crate) struct Peers {
    network: Arc<dyn Network>,
    admission: Arc<Admission>,
    table: Mutex<BTreeMap<NodeId, Arc<Peer>>>,
    levels: watch::Sender<Arc<Reachability>>,
    pub(crate) totals: ClassTotals,
    tasks: Tasks,
    signals: ShutdownSignals,
    /// The seed for the jitter of redial pauses; fixed in simulations.
    seed: u64,
    loops: Loops,
}

pub(crate) struct Peer {
    address: String,
    links: Vec<(TrafficClass, Link)>,
    pub(crate) pool: Pool,
    stop: CancellationToken,
}

impl Peer {
    pub(crate) fn link(&self, class: TrafficClass) -> Result<&Link, CallError> {
        let found = self.links.iter().find(|(of, _)| *of == class);
        found.map(|(_, link)| link).ok_or(CallError::NotSent(NotSentReason::WrongClass))
    }
}

impl Peers {
    pub(crate) fn new(
        network: Arc<dyn Network>,
        admission: Arc<Admission>,
        tasks: Tasks,
        signals: ShutdownSignals,
        seed: u64,
        loops: Loops,
    ) -> Self {
        let (levels, _) = watch::channel(Arc::default());
        let totals = ClassTotals::default();
        Self { network, admission, table: Mutex::default(), levels, totals, tasks, signals, seed, loops }
    }

    pub(crate) fn get(&self, node: NodeId) -> Result<Arc<Peer>, CallError> {
        let peer = self.table.lock().get(&node).cloned();
        peer.ok_or(CallError::NotSent(NotSentReason::NoSuchPeer(node)))
    }

    pub(crate) fn levels(&self) -> watch::Receiver<Arc<Reachability>> {
        self.levels.subscribe()
    }

    pub(crate) fn status(&self) -> Vec<LinkStatus> {
        let table = self.table.lock();
        table.values().flat_map(|peer| peer.links.iter().map(|(_, link)| link.status())).collect()
    }

    pub(crate) fn all(&self) -> Vec<(NodeId, Arc<Peer>)> {
        self.table.lock().iter().map(|(node, peer)| (*node, peer.clone())).collect()
    }

    pub(crate) fn close_pools(&self) {
        self.table.lock().values().for_each(|peer| peer.pool.close());
    }

    /// Updates the table to match `wanted`. Unchanged peers keep their connections.
    pub(crate) fn set(self: &Arc<Self>, mut wanted: BTreeMap<NodeId, String>) {
        wanted.remove(&self.admission.identity.node_id);
        let mut table = self.table.lock();
        table.retain(|node, peer| {
            let keep = wanted.get(node) == Some(&peer.address);
            if !keep {
                peer.stop.cancel();
                peer.pool.close();
            }
            keep
        });
        wanted.retain(|node, _| !self.signals.stop.is_cancelled() && !table.contains_key(node));
        // Publish before the links start, so that their first updates are not overwritten.
        self.levels.send_modify(|levels| {
            let levels = Arc::make_mut(levels);
            levels.retain(|node, _| table.contains_key(node));
            let unknown = Tracker::new(wall_clock_ms()).level();
            levels.extend(wanted.keys().map(|node| (*node, unknown)));
        });
        for (node, address) in wanted {
            table.insert(node, self.start(node, address));
        }
    }

    fn start(self: &Arc<Self>, node: NodeId, address: String) -> Arc<Peer> {
        let stop = self.signals.stop.child_token();
        let traffic = |class| self.totals.of(class).clone();
        let link = |class| (class, Link::new(node, address.clone(), class, traffic(class)));
        let links = TrafficClass::REQUEST_CLASSES.map(link).into();
        let network = self.network.clone();
        let admission = self.admission.clone();
        let pool = Pool::new(node, address.clone(), network, admission, traffic(TrafficClass::Bulk), stop.clone());
        let peer = Arc::new(Peer { address, links, pool, stop });
        for class in TrafficClass::REQUEST_CLASSES {
            let peers = self.clone();
            let peer = peer.clone();
            // The task ends when the peer is removed or the mesh stops.
            self.tasks.spawn(self.loops.keep(&format!("mesh-link-{node}"), move || {
                let peers = peers.clone();
                let peer = peer.clone();
                async move { peers.run_link(node, &peer, class).await }
            }));
        }
        peer
    }

    async fn run_link(&self, node: NodeId, peer: &Peer, class: TrafficClass) {
        let Ok(link) = peer.link(class) else { return };
        let seed = self.seed ^ (node.0 << 8) ^ u64::from(class.code());
        let mut tracker = (class == TrafficClass::Liveness).then(|| Tracker::new(wall_clock_ms()));
        let on_event = |event: LinkEvent<'_>| {
            let Some(tracker) = &mut tracker else { return };
            let now_ms = wall_clock_ms();
            match event {
                LinkEvent::Connected => {
                    tracker.on_connected(now_ms);
                    // The peer is reachable, so the other links need not wait for their redial pause to end.
                    peer.links.iter().for_each(|(_, link)| link.redial.notify_waiters());
                }
                LinkEvent::Ended(end) => tracker.on_ended(end, now_ms),
                LinkEvent::DialFailed(failure) => tracker.on_dial_failed(failure, now_ms),
            }
            self.publish(node, peer, tracker.level());
        };
        tokio::select! {
            biased;
            () = self.signals.cut.cancelled() => {}
            () = link.run(&*self.network, &self.admission, &peer.stop, seed, on_event) => {}
        }
    }

    fn publish(&self, node: NodeId, peer: &Peer, level: PeerReachability) {
        self.levels.send_if_modified(|levels| {
            // A late event must not bring back a removed or replaced peer.
            if peer.stop.is_cancelled() || levels.get(&node) == Some(&level) {
                return false;
            }
            Arc::make_mut(levels).insert(node, level);
            true
        });
    }
}
