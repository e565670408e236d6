//! The real mesh over an in-memory network, including handshakes, admission, traffic classes, framing and back-off.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_actor_ports::Links;
use flotilla_actors::failover::Heartbeats;
use flotilla_consensus::random_u64;
use flotilla_consensus::sim::LinkFaults;
use flotilla_mesh::{Identity, MemoryFaults, MemoryNetwork, Mesh, MeshConfig, PeerRole};
use flotilla_model::NodeId;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::adapter::{MeshHandler, MeshTransport};
use super::{Plug, Wires, trust};
use crate::world::address;

pub(crate) struct MeshWires {
    nodes: Vec<NodeId>,
    network: MemoryNetwork,
    running: Mutex<BTreeMap<NodeId, Mesh>>,
    /// The handlers of all processes that ever ran.
    handlers: Mutex<Vec<MeshHandler>>,
}

fn name(node: NodeId) -> String {
    address(node).name
}

impl MeshWires {
    pub(crate) fn new(nodes: Vec<NodeId>, seed: u64) -> Self {
        Self { nodes, network: MemoryNetwork::seeded(seed), running: Mutex::default(), handlers: Mutex::default() }
    }
}

impl Drop for MeshWires {
    /// Breaks a reference cycle: the mesh holds its handler, the handler the consensus, and the consensus the mesh.
    fn drop(&mut self) {
        self.handlers.get_mut().iter().for_each(|handler| *handler.consensus.lock() = None);
    }
}

impl Wires for MeshWires {
    fn plug(&self, node: NodeId, beats: Heartbeats) -> BoxFuture<'_, Plug> {
        Box::pin(async move {
            let identity = Identity {
                node_id: node,
                role: PeerRole::Member,
                cluster_id: "simulation".to_owned(),
                software_version: "0.1.0".to_owned(),
            };
            let mut config = MeshConfig::new(identity, address(node).address);
            config.network = Arc::new(self.network.node(&name(node)));
            config.seed = Some(random_u64());
            let (credentials, secrets) = trust::of(node);
            let handler = MeshHandler { consensus: Arc::default(), beats };
            self.handlers.lock().push(handler.clone());
            let mesh = Mesh::bind(config, credentials, secrets, Arc::new(handler.clone())).await.unwrap();
            mesh.set_peers(self.nodes.iter().map(|peer| (*peer, address(*peer).address)).collect());
            self.running.lock().insert(node, mesh.clone());
            Plug {
                links: Arc::new(Links { mesh: mesh.clone(), runtime: Handle::current() }),
                transport: Arc::new(MeshTransport(mesh)),
                open: Box::new(move |consensus| *handler.consensus.lock() = Some(consensus)),
            }
        })
    }

    fn unplug(&self, node: NodeId) {
        self.network.crash(&name(node));
        if let Some(mesh) = self.running.lock().remove(&node) {
            // This task ends when the mesh's last task has stopped.
            tokio::spawn(async move { mesh.abort().await });
        }
    }

    fn cut(&self, from: NodeId, to: NodeId) {
        self.network.cut(&name(from), &name(to));
    }

    /// A connection loses nothing, so a stall is a cut that ends.
    fn stall(&self, from: NodeId, to: NodeId) {
        self.cut(from, to);
    }

    fn resume(&self, from: NodeId, to: NodeId) {
        self.network.end_cut(&name(from), &name(to));
    }

    fn reset(&self, first: NodeId, second: NodeId) {
        self.network.reset(&name(first), &name(second));
    }

    fn remedy(&self) {
        self.network.heal();
    }

    /// On a stream, a lost packet is retransmitted and delays everything after it.
    fn set_faults(&self, faults: LinkFaults) {
        let LinkFaults { delay_min, delay_max, losses_per_mille } = faults;
        self.network.set_faults(MemoryFaults { delay_min, delay_max, stalls_per_mille: losses_per_mille });
    }
}
