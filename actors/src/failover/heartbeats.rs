//! The latest heartbeat of each peer. A heartbeat describes the current state, so it replaces the previous one and no queue is needed.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_model::NodeId;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::ports::{Changes, Clock, Heartbeat, changes};

/// More than the maximum number of members. Heartbeats from further peers are dropped.
const PEERS_MAX: usize = 128;

/// The heartbeats, written by the mesh's handler and read by the actors.
#[derive(Clone)]
pub struct Heartbeats {
    inside: Arc<Inner>,
}

struct Inner {
    clock: Arc<dyn Clock>,
    latest: Mutex<BTreeMap<NodeId, (Heartbeat, u64)>>,
    changed: watch::Sender<()>,
}

impl Heartbeats {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        let (changed, _) = watch::channel(());
        Self { inside: Arc::new(Inner { clock, latest: Mutex::default(), changed }) }
    }

    /// Records a heartbeat from `peer`, which the mesh has authenticated. A heartbeat that names another node is dropped.
    pub fn put(&self, peer: NodeId, heartbeat: Heartbeat) {
        if heartbeat.node != peer {
            tracing::warn!(%peer, claimed = %heartbeat.node, "dropped a heartbeat that claims to be from another node");
            return;
        }
        let now_ms = self.inside.clock.monotonic_ms();
        let mut latest = self.inside.latest.lock();
        if latest.len() < PEERS_MAX || latest.contains_key(&peer) {
            latest.insert(peer, (heartbeat, now_ms));
        }
        drop(latest);
        self.inside.changed.send_replace(());
    }

    /// The latest heartbeat of each peer, with its monotonic arrival time.
    pub fn latest(&self) -> BTreeMap<NodeId, (Heartbeat, u64)> {
        self.inside.latest.lock().clone()
    }

    /// The estimated current time of each peer that has reported its clock. Values are capped, so arithmetic on them is safe.
    pub fn clocks_ms(&self) -> Vec<u64> {
        let now_ms = self.inside.clock.monotonic_ms();
        self.inside.latest.lock().values().filter_map(|(beat, came_ms)| clock_at(beat, *came_ms, now_ms)).collect()
    }

    /// Like [`Self::clocks_ms`], for one peer.
    pub fn clock_ms(&self, peer: NodeId) -> Option<u64> {
        let now_ms = self.inside.clock.monotonic_ms();
        self.inside.latest.lock().get(&peer).and_then(|(beat, came_ms)| clock_at(beat, *came_ms, now_ms))
    }

    /// Signals new heartbeats.
    pub fn changes(&self) -> Changes {
        changes(self.inside.changed.subscribe())
    }
}

fn clock_at(beat: &Heartbeat, came_ms: u64, now_ms: u64) -> Option<u64> {
    Some(beat.unix_ms?.saturating_add(now_ms.saturating_sub(came_ms)).min(i64::MAX as u64))
}
