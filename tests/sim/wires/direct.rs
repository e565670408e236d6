//! Connectionless calls: each request and each response is delayed or lost independently.

use std::sync::Arc;

use flotilla_actors::failover::Heartbeats;
use flotilla_consensus::Transport;
use flotilla_consensus::sim::{LinkFaults, SimNetwork};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

use super::liveness::Liveness;
use super::{Plug, Wires};

pub(crate) struct DirectWires {
    nodes: Vec<NodeId>,
    network: SimNetwork,
    liveness: Arc<Liveness>,
}

impl DirectWires {
    pub(crate) fn new(nodes: Vec<NodeId>) -> Self {
        let network = SimNetwork::new();
        Self { liveness: Liveness::new(nodes.clone(), network.clone()), nodes, network }
    }
}

impl Drop for DirectWires {
    /// Breaks the reference cycle between the network and each attached node.
    fn drop(&mut self) {
        self.nodes.iter().for_each(|node| self.network.detach(*node));
    }
}

impl Wires for DirectWires {
    fn plug(&self, node: NodeId, beats: Heartbeats) -> BoxFuture<'_, Plug> {
        Box::pin(async move {
            let transport = Arc::new(self.network.transport(node));
            let network = self.network.clone();
            let liveness = Arc::clone(&self.liveness);
            Plug {
                transport: Arc::clone(&transport) as Arc<dyn Transport>,
                links: self.liveness.starts(node, beats),
                open: Box::new(move |consensus| {
                    network.attach(&transport, consensus);
                    liveness.answers(node);
                }),
            }
        })
    }

    fn unplug(&self, node: NodeId) {
        self.network.detach(node);
        self.liveness.dies(node);
    }

    fn cut(&self, from: NodeId, to: NodeId) {
        self.network.cut(from, to);
        self.liveness.note_cut(from, to);
    }

    fn stall(&self, from: NodeId, to: NodeId) {
        self.network.stall(from, to);
    }

    fn resume(&self, from: NodeId, to: NodeId) {
        self.network.resume(from, to);
    }

    /// There are no connections that could break.
    fn reset(&self, _first: NodeId, _second: NodeId) {}

    fn remedy(&self) {
        self.network.heal();
        self.liveness.note_repaired();
    }

    fn set_faults(&self, faults: LinkFaults) {
        self.network.set_faults(faults);
    }
}
