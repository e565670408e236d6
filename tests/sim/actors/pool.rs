//! Drives the worker pool.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::gmp::{Effect, PoolConfig, PoolCore};
use flotilla_actors::ports::{Applied, Clock, ProposalError, View, closes_after_ms};
use flotilla_model::{Command, Complete, Outcome, WorkEnd, WorkItem, WorkResult};
use futures::StreamExt;
use tokio::time::{Instant, sleep_until, timeout};

use super::steps::Run;
use super::{CONNECTION_TIMEOUT_MS, Pending, Process, TICK};
use crate::setup::LEASE_TIMEOUT_MS;

const WORKERS: u32 = 2;
/// How long other nodes wait before claiming an event that this node accepted, as in a real node.
const STEAL_AFTER_MS: u64 = 200;

enum Answer {
    /// The response to one of the core's proposals.
    Round(u64, Result<Applied, ProposalError>),
    /// The result of checking that a majority recognises this process, and when the check began.
    Contact(Option<View>, u64),
}

/// The workers and their queue.
#[derive(Default)]
struct Workers {
    queued: VecDeque<Arc<WorkItem>>,
    busy: Vec<Run>,
    running: Pending<(Run, Option<WorkResult>)>,
}

impl Workers {
    fn begin(&mut self, process: &Arc<Process>) {
        while self.busy.len() < WORKERS as usize
            && let Some(work) = self.queued.pop_front()
        {
            let run = Run::of(&work);
            self.busy.push(run.clone());
            let process = Arc::clone(process);
            self.running.push(Box::pin(async move {
                let result = run.carry_out(process, work).await;
                (run, result)
            }));
        }
    }

    fn revoke(&mut self, lease: (flotilla_model::EventId, u32)) {
        self.queued.retain(|work| (work.event.id, work.lease.attempt) != lease);
        self.busy.iter().filter(|run| run.lease == lease).for_each(Run::revoke);
    }
}

pub(super) async fn run(process: Arc<Process>) {
    let config = PoolConfig { node: process.node, session: process.session, steal_after_ms: STEAL_AFTER_MS };
    let mut core = PoolCore::new(config, WORKERS);
    let mut workers = Workers::default();
    let mut pending: Pending<Answer> = Pending::new();
    let mut alarm = Instant::now();
    loop {
        tokio::select! {
            biased;
            Some(answer) = pending.next() => match answer {
                Answer::Round(id, answer) => core.on_answer(id, answer, process.clock.now()),
                Answer::Contact(latest, asked_ms) => core.on_contact(latest.as_ref(), asked_ms),
            },
            Some((run, result)) = workers.running.next() => {
                workers.busy.retain(|other| other.lease != run.lease);
                if let Some(result) = result {
                    core.on_result(result, run.duration_us());
                }
            }
            () = process.has_new_view.notified() => {}
            () = sleep_until(alarm) => {}
        }
        let view = process.log.view();
        let now = process.clock.now();
        alarm = Instant::now() + TICK;
        let claims = !view.state.members.is_leaving(process.node) && !process.world.layout.is_witness(process.node);
        core.on_settings(WORKERS, claims, LEASE_TIMEOUT_MS);
        for effect in core.decide(&view, now) {
            match effect {
                Effect::Hand(work) => workers.queued.push_back(work),
                Effect::Revoke(event, attempt) => workers.revoke((event, attempt)),
                Effect::Propose(id, commands) => {
                    let process = Arc::clone(&process);
                    pending.push(Box::pin(async move {
                        let answer = process.log.propose_many(&commands).await;
                        check_completions(&process, &commands, &answer);
                        Answer::Round(id, answer)
                    }));
                }
                Effect::DecideAfter(delay_ms) => alarm = alarm.min(Instant::now() + Duration::from_millis(delay_ms)),
            }
        }
        let fence_ms = closes_after_ms(CONNECTION_TIMEOUT_MS);
        let order = core.keep_contact(&view, fence_ms, now);
        process.fence.close_at(order.closes_ms);
        match order.closes_ms.saturating_sub(now.monotonic_ms) {
            0 => workers.busy.iter().for_each(Run::interrupt),
            left_ms => alarm = alarm.min(Instant::now() + Duration::from_millis(left_ms)),
        }
        if let Some(delay_ms) = order.asks_after_ms {
            alarm = alarm.min(Instant::now() + Duration::from_millis(delay_ms));
        }
        if order.asks {
            let log = process.log.clone();
            pending.push(Box::pin(async move {
                let latest = timeout(Duration::from_millis(fence_ms), log.probe_majority()).await;
                Answer::Contact(latest.ok().and_then(Result::ok), now.monotonic_ms)
            }));
        }
        workers.begin(&process);
    }
}

/// Checks that an accepted result completes its event exactly once.
fn check_completions(process: &Process, commands: &[Command], answer: &Result<Applied, ProposalError>) {
    let Some(Command::Queue(Complete { results, .. })) = commands.first() else { return };
    let Ok(applied) = answer else { return };
    let Some(Ok(Outcome::Completed { stale })) = applied.answers.first() else { return };
    for result in results.iter().filter(|result| result.end == WorkEnd::Done && !stale.contains(&result.event)) {
        process.world.check("completions", process.world.oracles.completions.counted(result.event));
    }
}
