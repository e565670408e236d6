//! The mesh's links as the actors see them.

use std::time::Duration;

use flotilla_actors::ports::{
    Changes, Heartbeat, LinkLevel, LinkView, MeshLinks, MeshListener, Peer, PortError, changes,
};
use flotilla_mesh::{LinkStatus, Mesh, PeerReachability, TrafficClass};
use flotilla_model::NodeId;
use futures::future::BoxFuture;
use tokio::runtime::Handle;

use crate::heartbeat;

/// A heartbeat that is not delivered within this time is stale.
const HEARTBEAT_DEADLINE: Duration = Duration::from_millis(500);

/// Reports the state of the links and sends heartbeats.
pub struct Links {
    pub mesh: Mesh,
    /// The runtime that sends the heartbeats.
    pub runtime: Handle,
}

fn level(level: PeerReachability) -> LinkLevel {
    match level {
        PeerReachability::Connected { since_ms } => LinkLevel::Connected { since_ms },
        // A refused first connection means the same as a refused redial after a reset: no process is listening.
        PeerReachability::Reset { since_ms, refused_redial: true }
        | PeerReachability::Connecting { since_ms, refused: true } => LinkLevel::Gone { since_ms },
        PeerReachability::Farewell { since_ms } => LinkLevel::Left { since_ms },
        PeerReachability::Connecting { since_ms, refused: false } => LinkLevel::Connecting { since_ms },
        PeerReachability::Reset { since_ms, refused_redial: false }
        | PeerReachability::Silent { since_ms }
        | PeerReachability::Rejected { since_ms }
        | PeerReachability::Barred { since_ms } => LinkLevel::Silent { since_ms },
    }
}

impl MeshLinks for Links {
    fn set_peers(&self, peers: Vec<Peer>) {
        self.mesh.set_peers(peers.into_iter().map(|peer| (peer.node, peer.address)).collect());
    }

    fn set_barred(&self, nodes: Vec<NodeId>) {
        self.mesh.set_barred(nodes.into_iter().collect());
    }

    fn links(&self) -> Vec<LinkView> {
        let levels = self.mesh.watch_links().borrow().clone();
        let statuses = self.mesh.links();
        let liveness = |node: NodeId| -> Option<&LinkStatus> {
            statuses.iter().find(|status| status.peer == node && status.class == TrafficClass::Liveness)
        };
        let view = |(node, reachability): (&NodeId, &PeerReachability)| {
            let status = liveness(*node);
            LinkView {
                node: *node,
                level: level(*reachability),
                round_trip_us: status.and_then(|status| status.round_trip_us),
                connects: status.map_or(0, |status| status.connections),
                last_error: status.and_then(|status| status.last_error.clone()),
            }
        };
        levels.iter().map(view).collect()
    }

    fn changes(&self) -> Changes {
        changes(self.mesh.watch_links())
    }

    fn send_heartbeat(&self, heartbeat: &Heartbeat) {
        let Ok(body) = heartbeat::encode(heartbeat) else { return };
        let connected: Vec<NodeId> = {
            let levels = self.mesh.watch_links();
            let levels = levels.borrow();
            levels.iter().filter(|(_, level)| level.is_connected()).map(|(node, _)| *node).collect()
        };
        for node in connected {
            let mesh = self.mesh.clone();
            let body = body.clone();
            // The task ends no later than the deadline.
            self.runtime.spawn(async move {
                if let Err(error) = mesh.call(node, TrafficClass::Liveness, body, HEARTBEAT_DEADLINE).await {
                    tracing::trace!(%node, %error, "heartbeat was not delivered");
                }
            });
        }
    }
}

/// The cluster listener, monitored by its actor.
pub struct Listening(pub Mesh);

impl MeshListener for Listening {
    fn listen(&self) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            self.0.accept().await;
            Ok(())
        })
    }
}
