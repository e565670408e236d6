//! A worker's run: the steps of one event, whose external effects are checked by the oracles.

use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::ports::Clock;
use flotilla_consensus::random_below;
use flotilla_model::{
    BeginStep, Command, Complete, EventId, Outcome, Rejection, StaleLease, Step, StepReport, StepResult, WorkEnd,
    WorkItem, WorkResult, WorkerId,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::Process;

/// The percentage of steps that are long enough to outlast the fence of a node that is cut off.
const LONG_STEPS_PERCENT: u64 = 8;
const WORKER: WorkerId = WorkerId(1);

/// The pool's handle to a run. Clones share the run.
#[derive(Clone)]
pub(super) struct Run {
    pub(super) lease: (EventId, u32),
    started: Instant,
    /// Cancelled when the lease is lost, so the result is no longer needed.
    revoked: CancellationToken,
    /// Cancelled to return repeatable work to the queue.
    interrupted: CancellationToken,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Default)]
struct Progress {
    is_repeatable: bool,
    ended: Vec<StepReport>,
}

impl Run {
    pub(super) fn of(work: &WorkItem) -> Self {
        Self {
            lease: (work.event.id, work.lease.attempt),
            started: Instant::now(),
            revoked: CancellationToken::new(),
            interrupted: CancellationToken::new(),
            progress: Arc::default(),
        }
    }

    pub(super) fn revoke(&self) {
        self.revoked.cancel();
    }

    /// Stops the running step, unless it must not be repeated.
    pub(super) fn interrupt(&self) {
        if self.progress.lock().is_repeatable {
            self.interrupted.cancel();
        }
    }

    pub(super) fn duration_us(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }

    pub(super) async fn carry_out(&self, process: Arc<Process>, work: Arc<WorkItem>) -> Option<WorkResult> {
        let (event, attempt) = self.lease;
        tokio::spawn(repeat_former_report(Arc::clone(&process), event, attempt));
        let end = tokio::select! {
            biased;
            () = self.revoked.cancelled() => return None,
            () = self.interrupted.cancelled() => WorkEnd::Returned,
            end = self.run_steps(&process, &work) => end,
        };
        let steps = std::mem::take(&mut self.progress.lock().ended);
        let (event, attempt) = self.lease;
        let now_ms = process.clock.unix_ms();
        let result = WorkResult { event, attempt, worker: WORKER, steps, end };
        let report = Command::Queue(Complete {
            node: process.node,
            session: process.session,
            results: vec![result.clone()],
            now_ms,
        });
        process.world.oracles.completions.reports.lock().insert(event, (attempt, report));
        Some(result)
    }

    async fn run_steps(&self, process: &Arc<Process>, work: &WorkItem) -> WorkEnd {
        for (index, step) in (0..).zip(&work.event.route.steps).skip(work.event.next_step as usize) {
            process.fence.opened().await;
            if !step.is_idempotent()
                && let Err(end) = begin(process, work, index).await
            {
                return end;
            }
            if process.fence.is_closed() {
                return WorkEnd::Returned;
            }
            self.progress.lock().is_repeatable = step.is_idempotent();
            let result = run_step(process, work, index, step).await;
            let mut progress = self.progress.lock();
            progress.is_repeatable = false;
            progress.ended.push(report(process, work, index, step, result.clone()));
            if let StepResult::Failed { message } = result {
                return WorkEnd::Failed { reason: message, retryable: true };
            }
        }
        WorkEnd::Done
    }
}

/// Delivers an earlier attempt's result to the log late, as a frozen process would, while another attempt holds the lease.
async fn repeat_former_report(process: Arc<Process>, event: EventId, attempt: u32) {
    let former = process.world.oracles.completions.reports.lock().remove(&event);
    let Some((former, report)) = former.filter(|(former, _)| *former < attempt) else { return };
    let Ok(applied) = process.log.propose_many(&[report]).await else { return };
    if matches!(applied.answers.first(), Some(Ok(Outcome::Completed { stale })) if stale.is_empty()) {
        let violation = format!("the result of attempt {former} of event {event} counts during attempt {attempt}");
        process.world.check("completions", Err(violation));
    }
}

/// Records in the log that a non-repeatable step is about to run.
async fn begin(process: &Process, work: &WorkItem, step: u32) -> Result<(), WorkEnd> {
    let command = Command::Queue(BeginStep {
        event: work.event.id,
        attempt: work.lease.attempt,
        node: work.lease.node,
        session: work.lease.session,
        step,
        now_ms: process.clock.unix_ms(),
    });
    let answer = process.log.propose_many(&[command]).await;
    match answer.map(|applied| applied.answers.into_iter().next()) {
        Ok(Some(Ok(_))) => Ok(()),
        Ok(Some(Err(Rejection::Queue(StaleLease { .. })))) => Err(WorkEnd::Returned),
        // Whether or not it was recorded, the step has not run.
        other => Err(WorkEnd::FailedInternally { reason: format!("{other:?}") }),
    }
}

async fn run_step(process: &Arc<Process>, work: &WorkItem, index: u32, step: &Step) -> StepResult {
    let _running = process.world.begin_effect(process, work, index);
    let fails = random_below(10) == 0;
    if !fails && !step.is_idempotent() {
        process.world.check("steps", process.world.oracles.work.takes_effect(work.event.id, index));
    }
    let longest_ms = if random_below(100) < LONG_STEPS_PERCENT { 3_000 } else { 60 };
    sleep(Duration::from_micros(random_below(longest_ms * 1000) + 1)).await;
    if fails {
        StepResult::Failed { message: "the receiver was busy".to_owned() }
    } else {
        StepResult::Succeeded { detail: String::new() }
    }
}

fn report(process: &Process, work: &WorkItem, step: u32, kind: &Step, result: StepResult) -> StepReport {
    StepReport {
        step,
        kind: kind.kind().to_owned(),
        attempt: work.lease.attempt,
        node: process.node,
        worker: WORKER,
        started_ms: process.clock.unix_ms(),
        duration_us: 0,
        result,
    }
}
