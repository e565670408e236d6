//! Tests of the shell with heartbeats from nodes whose state differs.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{NodeId, SessionId};
use flotilla_replicated_log::MemoryLog;

use crate::config_sync::{self, ConfigSyncPorts};
use crate::failover::Heartbeats;
use crate::ports::{Checkpoint, Fitness, Heartbeat, RaftStatus, SystemClock};
use crate::supervision::Supervisor;
use crate::testing::{Cluster, FakeRaft, within};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_shell_reports_drift() {
    let supervisor = Supervisor::new(tokio::runtime::Handle::current());
    let clock = Arc::new(SystemClock::default());
    let log = Arc::new(MemoryLog::new(Cluster::new(3).view));
    let checkpoint = Some(Checkpoint { index: 1024, digest: 1 });
    let current = Some(Checkpoint { index: 1037, digest: 4 });
    let raft = Arc::new(FakeRaft::new(RaftStatus { checkpoint, current, ..RaftStatus::default() }));
    let beats = Heartbeats::new(clock.clone());
    let ports = ConfigSyncPorts { log, raft, beats: beats.clone(), clock };
    let sync = config_sync::start(&supervisor, ports).unwrap();
    let beat = Heartbeat {
        node: NodeId(2),
        session: SessionId(2000),
        term: 1,
        hears_primary: None,
        last_log_index: 0,
        applied_index: 0,
        fitness: Fitness::default(),
        checkpoint: Some(Checkpoint { index: 1024, digest: 2 }),
        parameters_index: 0,
        majority_round_trip_us: None,
        unix_ms: None,
        current: None,
        former_primary_age_ms: None,
        lacks_majority: false,
    };
    beats.put(NodeId(2), beat.clone());
    let status = within(sync.status().wait_for(|status| !status.drifts.is_empty())).await;
    assert_eq!((status.drifts[0].node, status.drifts[0].index), (NodeId(2), 1024));
    // The current states are compared too, so drift is detected even if little is written.
    beats.put(
        NodeId(3),
        Heartbeat { node: NodeId(3), checkpoint: None, current: Some(Checkpoint { index: 1037, digest: 5 }), ..beat },
    );
    let status = within(sync.status().wait_for(|status| status.drifts.len() == 2)).await;
    assert_eq!((status.drifts[1].node, status.drifts[1].index), (NodeId(3), 1037));
    within(sync.stop(Duration::from_secs(10))).await.unwrap();
    within(supervisor.shutdown()).await.unwrap();
}
