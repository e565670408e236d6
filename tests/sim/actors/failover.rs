//! Drives the failure detector.

use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::failover::{DetectorSettings, Effect, FailoverConfig, FailoverCore, Observed};
use flotilla_actors::ports::{Clock, Fitness, RaftControl};
use flotilla_model::{Command, NodeLost};
use futures::StreamExt;
use tokio::time::{interval, sleep};

use super::{CONNECTION_TIMEOUT_MS, Pending, Process, TICK};

const PATIENCE: DetectorSettings = DetectorSettings { connection_timeout_ms: CONNECTION_TIMEOUT_MS, fails_back: true };

pub(super) async fn run(process: Arc<Process>) {
    let mut core = FailoverCore::new(FailoverConfig { node: process.node, session: process.session });
    let mut pending: Pending<()> = Pending::new();
    let mut raft_changes = process.raft.changes();
    let mut link_changes = process.links.changes();
    let mut ticks = interval(TICK);
    loop {
        let next_loss = core.next_loss_in_ms().map(Duration::from_millis);
        let is_tick = tokio::select! {
            biased;
            _ = ticks.tick() => true,
            // The result of a command appears in Raft's status.
            Some(()) = pending.next() => continue,
            Some(()) = raft_changes.next() => false,
            Some(()) = link_changes.next() => false,
            () = sleep(next_loss.unwrap_or_default()), if next_loss.is_some() => false,
        };
        let view = process.log.view();
        let raft = process.raft.status();
        let links = process.links.links();
        let observed = Observed {
            links: &links,
            beats: &process.beats.latest(),
            raft: &raft,
            state: &view.state,
            fitness: Fitness::default(),
            parameters_index: 0,
            machine_ms: process.clock.machine_ms(),
        };
        let effects = core.decide(&observed, PATIENCE, process.clock.monotonic_ms());
        if core.status().is_cut_off {
            process.world.cut_off.lock().insert(process.node);
        } else {
            process.world.cut_off.lock().remove(&process.node);
        }
        if core.takes_new_link() || is_tick {
            process.links.send_heartbeat(&core.heartbeat(&observed));
        }
        for effect in effects {
            process.note(&effect);
            let raft = Arc::clone(&process.raft);
            let log = process.log.clone();
            match effect {
                Effect::SuspectDead { primary, .. } => raft.suspect_primary(primary),
                Effect::Campaign => pending.push(Box::pin(async move { drop(raft.campaign().await) })),
                Effect::TransferLeadership { to, .. } => {
                    pending.push(Box::pin(async move { drop(raft.transfer_leadership(to).await) }));
                }
                Effect::ProposeLost { node, session, reason } => {
                    let now_ms = process.clock.unix_ms();
                    let lost = Command::Members(NodeLost { node, session, reason: reason.to_owned(), now_ms });
                    pending.push(Box::pin(async move { drop(log.propose_as_primary(&[lost]).await) }));
                }
            }
        }
    }
}
