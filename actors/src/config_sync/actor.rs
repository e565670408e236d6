//! The shell of the config sync actor.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;

use super::drift::DriftDetector;
use super::status::{Agreement, ConfigSyncStatus, Drift};
use crate::failover::Heartbeats;
use crate::ports::{Changes, Clock, RaftControl, ReplicatedLog, calmed};
use crate::supervision::{ActorHandle, Cause, Ctx, Policy, SpawnError, Supervised, Supervisor};

/// Checkpoints are compared this often when nothing is written.
const TICK: Duration = Duration::from_secs(1);
/// The interval while the log is growing. It is short enough to catch nearly every checkpoint.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The dependencies of the config sync actor.
#[derive(Clone)]
pub struct ConfigSyncPorts {
    pub log: Arc<dyn ReplicatedLog>,
    /// Provides this node's checkpoints.
    pub raft: Arc<dyn RaftControl>,
    /// The peers' heartbeats, which carry their checkpoints.
    pub beats: Heartbeats,
    pub clock: Arc<dyn Clock>,
}

struct ConfigSyncActor {
    ports: ConfigSyncPorts,
    drift: DriftDetector,
    agreed: BTreeMap<NodeId, Agreement>,
}

impl Supervised for ConfigSyncActor {
    type Status = ConfigSyncStatus;

    fn turn(&mut self, _cause: Cause, _ctx: &mut Ctx<'_, Self>) {
        let state = self.ports.log.view().state;
        self.drift.retain(|node| state.members.contains(&node));
        let mut found = Vec::new();
        let raft = self.ports.raft.status();
        for own in raft.checkpoint.into_iter().chain(raft.current) {
            found.extend(self.drift.on_own(own));
        }
        for (node, (beat, _)) in self.ports.beats.latest() {
            let theirs = beat.checkpoint.into_iter().chain(beat.current);
            for theirs in theirs.filter(|_| state.members.contains(&node)) {
                found.extend(self.drift.on_other(node, theirs));
            }
        }
        let at_ms = self.ports.clock.unix_ms();
        let compared = self.drift.compared();
        self.agreed.retain(|node, _| compared.contains_key(node));
        for (node, index) in compared {
            if self.agreed.get(&node).is_none_or(|known| known.index != index) {
                self.agreed.insert(node, Agreement { index, at_ms });
            }
        }
        for Drift { node, index, own_digest, its_digest } in found {
            tracing::error!(%node, index, own_digest, its_digest, "two nodes have different states at the same log index");
        }
    }

    fn status(&self) -> ConfigSyncStatus {
        ConfigSyncStatus { drifts: self.drift.drifts(), agreed: self.agreed.clone() }
    }

    fn changes(&self) -> Vec<Changes> {
        vec![calmed(self.ports.log.changes(), LOOK_EVERY)]
    }
}

/// Starts the config sync actor.
pub fn start(supervisor: &Supervisor, ports: ConfigSyncPorts) -> Result<ActorHandle<ConfigSyncStatus>, SpawnError> {
    let factory = move || {
        let drift = DriftDetector::default();
        let agreed = BTreeMap::new();
        ConfigSyncActor { ports: ports.clone(), drift, agreed }
    };
    supervisor.spawn("config-sync", Policy::ordinary("control").with_tick(TICK), factory)
}
