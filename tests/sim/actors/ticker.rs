//! Drives the ticker, which advances the log's time.

use std::sync::Arc;

use flotilla_actors::ports::{Clock, ProposalError, RaftControl};
use flotilla_actors::ticker::{Observed, TickerCore};
use futures::StreamExt;
use tokio::time::interval;

use super::{Pending, Process, TICK};

pub(super) async fn run(process: Arc<Process>) {
    let mut core = TickerCore::default();
    let mut pending: Pending<Result<(), ProposalError>> = Pending::new();
    let mut raft_changes = process.raft.changes();
    let mut ticks = interval(TICK);
    loop {
        tokio::select! {
            biased;
            Some(answer) = pending.next() => {
                core.on_answer(answer, process.clock.now());
                continue;
            }
            Some(()) = raft_changes.next() => {}
            _ = ticks.tick() => {}
        }
        let state = process.log.view().state;
        let raft = process.raft.status();
        let observed = Observed::of(&state, &raft, &process.beats);
        let tick_ms = core.on_look(&observed, process.clock.machine_now());
        process.clock.set_unix_ms(core.cluster_ms());
        if let Some(now_ms) = tick_ms {
            let log = process.log.clone();
            let command = core.command(now_ms);
            pending.push(Box::pin(async move { log.propose_many(&[command]).await.map(drop) }));
        }
    }
}
