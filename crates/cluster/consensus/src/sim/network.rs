//! An in-memory network with delays, stalls, message loss, partitions and dead nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::consensus::Consensus;
use crate::runtime::random_below;
use crate::transport::{TrafficClass, Transport, TransportError};

/// The faults on the link between any two nodes.
#[derive(Clone, Copy, Debug, Default)]
pub struct LinkFaults {
    /// The minimum delay of a message.
    pub delay_min: Duration,
    /// The maximum delay of a message.
    pub delay_max: Duration,
    /// Messages lost per thousand.
    pub losses_per_mille: u64,
}

#[derive(Default)]
struct NetworkState {
    /// The running nodes, each with its incarnation number.
    nodes: BTreeMap<NodeId, (u64, Consensus)>,
    starts: u64,
    cut: BTreeSet<(NodeId, NodeId)>,
    stalled: BTreeSet<(NodeId, NodeId)>,
    faults: LinkFaults,
    /// The last request on each route. The next one is not delivered before it, as on a single connection.
    last: BTreeMap<(NodeId, NodeId, TrafficClass), oneshot::Receiver<()>>,
}

/// The links between all nodes. Clones share the same network.
#[derive(Clone, Default)]
pub struct SimNetwork {
    wires: Arc<Mutex<NetworkState>>,
    resumed: Arc<Notify>,
}

impl SimNetwork {
    /// A network with no faults and no nodes.
    pub fn new() -> Self {
        Self::default()
    }

    /// The transport for a node that is about to start. Transports of its earlier incarnations stop working.
    pub fn transport(&self, node: NodeId) -> SimTransport {
        let mut wires = self.wires.lock();
        wires.starts += 1;
        wires.nodes.remove(&node);
        SimTransport { network: self.clone(), node, start: wires.starts }
    }

    /// Attaches a node, which answers calls from now on.
    pub fn attach(&self, transport: &SimTransport, consensus: Consensus) {
        self.wires.lock().nodes.insert(transport.node, (transport.start, consensus));
    }

    /// Detaches a node: new calls to it are refused, and calls in progress are lost.
    pub fn detach(&self, node: NodeId) {
        self.wires.lock().nodes.remove(&node);
    }

    /// Sets the delay and loss rate of all links.
    pub fn set_faults(&self, faults: LinkFaults) {
        self.wires.lock().faults = faults;
    }

    /// Cuts the link from one node to another, in that direction only.
    pub fn cut(&self, from: NodeId, to: NodeId) {
        self.wires.lock().cut.insert((from, to));
    }

    /// Cuts all links between a node and the others.
    pub fn isolate(&self, node: NodeId, others: impl IntoIterator<Item = NodeId>) {
        for other in others {
            if other != node {
                self.cut(node, other);
                self.cut(other, node);
            }
        }
    }

    /// Holds back the requests and responses from one node to another, until [`Self::resume`]. A later cut does not affect them.
    pub fn stall(&self, from: NodeId, to: NodeId) {
        self.wires.lock().stalled.insert((from, to));
    }

    /// Ends a stall, and delivers the messages whose calls are still waiting.
    pub fn resume(&self, from: NodeId, to: NodeId) {
        self.wires.lock().stalled.remove(&(from, to));
        self.resumed.notify_waiters();
    }

    /// Ends all cuts.
    pub fn heal(&self) {
        self.wires.lock().cut.clear();
    }

    /// Whether the link from one node to another is cut.
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.wires.lock().cut.contains(&(from, to))
    }

    /// Simulates a one-way message, and returns whether it reaches a running node.
    pub async fn carry(&self, from: NodeId, to: NodeId) -> bool {
        let passes = self.passes(from, to);
        sleep(self.delay()).await;
        passes && self.running(to).is_some()
    }

    fn passes(&self, from: NodeId, to: NodeId) -> bool {
        let wires = self.wires.lock();
        let lost = random_below(1000) < wires.faults.losses_per_mille;
        !lost && !wires.cut.contains(&(from, to))
    }

    /// Waits while the link is stalled.
    async fn flowing(&self, from: NodeId, to: NodeId) {
        loop {
            let resumed = self.resumed.notified();
            if !self.wires.lock().stalled.contains(&(from, to)) {
                return;
            }
            resumed.await;
        }
    }

    fn delay(&self) -> Duration {
        let faults = self.wires.lock().faults;
        let spread = faults.delay_max.saturating_sub(faults.delay_min).as_micros() as u64;
        faults.delay_min + Duration::from_micros(random_below(spread + 1))
    }

    /// Queues a request after those already sent on this route.
    fn queue(&self, way: (NodeId, NodeId, TrafficClass)) -> QueuePosition {
        let (handed_over, next) = oneshot::channel();
        let before = self.wires.lock().last.insert(way, next);
        QueuePosition { before, _handed_over: handed_over }
    }

    fn running(&self, node: NodeId) -> Option<(u64, Consensus)> {
        self.wires.lock().nodes.get(&node).cloned()
    }

    /// Whether this incarnation of the node is still running. A node may make calls before it is attached.
    fn is_current(&self, node: NodeId, start: u64) -> bool {
        self.wires.lock().nodes.get(&node).is_some_and(|(current, _)| *current == start)
    }
}

/// A request's position in the queue of its route. Dropping it releases the next request.
struct QueuePosition {
    before: Option<oneshot::Receiver<()>>,
    _handed_over: oneshot::Sender<()>,
}

impl QueuePosition {
    async fn turn(&mut self) {
        if let Some(before) = self.before.take() {
            // The previous request was either delivered or lost.
            let _ = before.await;
        }
    }
}

/// One node's end of the network.
pub struct SimTransport {
    network: SimNetwork,
    node: NodeId,
    start: u64,
}

fn unreachable(reason: &str) -> TransportError {
    TransportError::Unreachable { reason: reason.to_owned() }
}

fn unknown(reason: &str) -> TransportError {
    TransportError::Unknown { reason: reason.to_owned() }
}

impl Transport for SimTransport {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let deadline = Instant::now() + deadline;
            let silence = async |reason| {
                sleep_until(deadline).await;
                Err(unknown(reason))
            };
            if !self.network.is_current(self.node, self.start) {
                return Err(unreachable("this node is gone"));
            }
            if !self.network.passes(self.node, to) {
                return silence("the request was lost").await;
            }
            let mut position = self.network.queue((self.node, to, class));
            timeout_at(deadline, self.network.flowing(self.node, to))
                .await
                .map_err(|_| unknown("the request stalled"))?;
            sleep(self.network.delay()).await;
            position.turn().await;
            let Some((start, peer)) = self.network.running(to) else {
                return Err(unreachable("connection refused"));
            };
            let from = self.node;
            // The peer keeps handling a request even if the caller has stopped waiting.
            let mut handling = Box::pin(async move { peer.handle(from, class, request.concat().into()).await });
            let first = handling.as_mut().now_or_never();
            drop(position);
            let mut handled = tokio::spawn(async move {
                match first {
                    Some(answer) => answer,
                    None => handling.await,
                }
            });
            let answer = tokio::select! {
                biased;
                answer = &mut handled => answer.map_err(|_| unknown("the peer failed"))?,
                () = sleep_until(deadline) => return Err(unknown("no response in time")),
            };
            if !self.network.is_current(to, start) {
                return Err(unknown("connection reset"));
            }
            if !self.network.passes(to, self.node) {
                return silence("the response was lost").await;
            }
            timeout_at(deadline, self.network.flowing(to, self.node))
                .await
                .map_err(|_| unknown("the response stalled"))?;
            sleep(self.network.delay()).await;
            Ok(answer)
        })
    }
}
