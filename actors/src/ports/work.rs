//! The work of a GMP worker: the runner of an event's steps, and the progress of a run.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_model::{StepReport, WorkEnd, WorkItem, WorkerId};
use flotilla_supervised_tasks::WorkPermit;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::fence::{Fence, Fenced};

/// A run also counts as hung if it spends this long between steps. Only proposals to the log happen between steps, and they wait for a
/// quorum no longer than this.
const BETWEEN_STEPS: Duration = Duration::from_secs(60);

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkOutcome {
    /// The reports of the steps that ran, in order.
    pub steps: Vec<StepReport>,
    pub end: WorkEnd,
}

/// Runs the steps of events. The caller handles panics, hangs and leaks.
pub trait StepRunner: Send + Sync + 'static {
    /// Runs the event's steps, starting at `next_step`. The start and end of each step are recorded in `progress`, so that a run that never
    /// returns is reported accurately. Runs on the shared runtime, and is cancelled when dropped.
    ///
    /// A step is polled only while its run may act. Work that it hands to another task or thread must check [`WorkPermit::current`].
    fn run(&self, work: Arc<WorkItem>, worker: WorkerId, progress: Progress) -> BoxFuture<'_, WorkOutcome>;

    /// Flushes output that steps have buffered. Called before their results are proposed.
    fn flush(&self) {}
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RunningStep {
    pub(crate) step: u32,
    pub(crate) is_idempotent: bool,
}

#[derive(Debug)]
struct ProgressState {
    running: Option<RunningStep>,
    /// The timeout of the running step, or of the gap between steps.
    timeout: Duration,
    overdue_at: Instant,
    /// The fence's [`Fence::time_closed`] when the running step last made progress.
    closed_before: Duration,
    ended: Vec<StepReport>,
    leaked: Option<String>,
    /// The event no longer belongs to this run.
    is_stopped: bool,
}

/// The progress of a run. Shared by the runner and the pool that monitors it.
#[derive(Debug, Clone)]
pub struct Progress {
    noted: Arc<Mutex<ProgressState>>,
    fence: Fence,
}

impl Progress {
    /// Creates a progress tracker that lets no step start while the fence is closed.
    pub(crate) fn behind(fence: Fence) -> Self {
        let overdue_at = Instant::now() + BETWEEN_STEPS;
        let noted = ProgressState {
            running: None,
            timeout: BETWEEN_STEPS,
            overdue_at,
            closed_before: Duration::ZERO,
            ended: Vec::new(),
            leaked: None,
            is_stopped: false,
        };
        Self { noted: Arc::new(Mutex::new(noted)), fence }
    }

    /// Creates a progress tracker for a run that no pool monitors, such as the test of a route.
    pub fn unwatched() -> Self {
        let fence = Fence::new(Arc::new(super::SystemClock::default()));
        fence.close_at(u64::MAX);
        Self::behind(fence)
    }

    /// Waits until this node may start a step. A waiting run does not count as hung; it is stopped if another node takes over the event.
    pub async fn may_begin(&self) {
        while self.fence.is_closed() && tokio::time::timeout(BETWEEN_STEPS / 4, self.fence.opened()).await.is_err() {
            self.advanced();
        }
    }

    /// Records the start of a step, or fails if other nodes may have the event by now. A step that exceeds `timeout` counts as hung, and is
    /// cancelled and reported.
    pub fn begin(&self, step: u32, is_idempotent: bool, timeout: Duration) -> Result<(), Fenced> {
        // Check under the lock, so that the pool finds a step to interrupt if the fence closes now.
        let mut noted = self.noted.lock();
        if noted.is_stopped || self.fence.is_closed() {
            return Err(Fenced);
        }
        noted.running = Some(RunningStep { step, is_idempotent });
        noted.timeout = timeout;
        (noted.overdue_at, noted.closed_before) = (Instant::now() + timeout, self.fence.time_closed());
        Ok(())
    }

    /// Polls a run only while it may act. This is the one check that every step passes, whatever system it contacts.
    ///
    /// A step waits behind a closed fence. A stopped run never continues, and the caller drops it.
    pub(crate) async fn guard<F: Future>(&self, run: F) -> F::Output {
        let progress = self.clone();
        let permit = WorkPermit::new(move || progress.may_continue());
        let mut run = pin!(run);
        loop {
            if let Some(outcome) = permit.run(run.as_mut()).await {
                return outcome;
            }
            self.fence.opened().await;
            if self.noted.lock().is_stopped {
                return std::future::pending().await;
            }
        }
    }

    fn may_continue(&self) -> bool {
        // Read the fence first: the pool stops the runs that have lost their lease before it opens the fence again.
        let is_closed = self.fence.is_closed();
        let noted = self.noted.lock();
        // Between its steps, a run contacts only the log.
        !(noted.is_stopped || (is_closed && noted.running.is_some()))
    }

    /// Ends the run's permit for good.
    pub(crate) fn stop(&self) {
        self.noted.lock().is_stopped = true;
    }

    /// The fence that stops the run when this node cannot reach a majority.
    pub fn fence(&self) -> &Fence {
        &self.fence
    }

    /// Records that the step has made progress, which restarts its timeout.
    pub fn advanced(&self) {
        let mut noted = self.noted.lock();
        (noted.overdue_at, noted.closed_before) = (Instant::now() + noted.timeout, self.fence.time_closed());
    }

    /// Records the end of the step.
    pub fn end(&self, report: StepReport) {
        let mut noted = self.noted.lock();
        noted.running = None;
        noted.timeout = BETWEEN_STEPS;
        noted.overdue_at = Instant::now() + BETWEEN_STEPS;
        noted.ended.push(report);
    }

    /// Records that a finished step left something running. The step's result remains valid, and the worker is replaced after its event.
    pub fn leaked(&self, what: String) {
        self.noted.lock().leaked.get_or_insert(what);
    }

    /// The reports of the finished steps.
    pub fn ended(&self) -> Vec<StepReport> {
        self.noted.lock().ended.clone()
    }

    pub(crate) fn running(&self) -> Option<RunningStep> {
        self.noted.lock().running
    }

    pub(crate) fn what_leaked(&self) -> Option<String> {
        self.noted.lock().leaked.clone()
    }

    /// Whether the current step has exceeded its timeout, or no step has started for too long.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        let noted = self.noted.lock();
        let suspended = noted.running.map(|_| self.fence.time_closed().saturating_sub(noted.closed_before));
        now >= noted.overdue_at + suspended.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::SystemClock;

    #[test]
    fn a_step_that_makes_progress_does_not_count_as_hung() {
        let timeout = Duration::from_secs(3600);
        let fence = Fence::new(Arc::new(SystemClock::default()));
        let progress = Progress::behind(fence.clone());
        assert_eq!(progress.begin(0, true, timeout), Err(Fenced), "nobody has said that this node may");
        assert!(progress.running().is_none());
        fence.close_at(u64::MAX);
        progress.begin(0, true, timeout).unwrap();
        let due = Instant::now() + timeout;
        assert!(progress.is_overdue(due));
        while Instant::now() + timeout <= due {}
        progress.advanced();
        assert!(!progress.is_overdue(due));
        assert!(progress.is_overdue(due + timeout), "it may hang later");
    }

    #[test]
    fn a_step_that_has_waited_behind_the_fence_gets_that_time_back() {
        let progress = Progress::unwatched();
        progress.begin(0, false, BETWEEN_STEPS).unwrap();
        let due = progress.noted.lock().overdue_at;
        let closed_before = progress.fence.time_closed();
        assert!(progress.is_overdue(due));
        progress.fence.close_at(0);
        while progress.fence.time_closed() == closed_before {}
        assert!(!progress.is_overdue(due));
        progress.fence.close_at(u64::MAX);
        assert!(!progress.is_overdue(due));
        assert!(progress.is_overdue(due + progress.fence.time_closed().saturating_sub(closed_before)));
    }

    #[tokio::test]
    async fn a_step_whose_answer_has_arrived_continues_only_behind_an_open_fence_and_with_its_lease() {
        for (is_idempotent, keeps_lease) in [(true, false), (false, false), (false, true)] {
            let progress = Progress::unwatched();
            let (answer, answered) = tokio::sync::oneshot::channel();
            let mut step = pin!(progress.guard(async {
                progress.begin(0, is_idempotent, BETWEEN_STEPS).unwrap();
                answered.await.unwrap()
            }));
            assert!(futures::poll!(&mut step).is_pending());
            progress.fence.close_at(0);
            answer.send(()).unwrap();
            assert!(futures::poll!(&mut step).is_pending());
            if !keeps_lease {
                progress.stop();
            }
            progress.fence.close_at(u64::MAX);
            assert_eq!(futures::poll!(&mut step).is_ready(), keeps_lease);
        }
    }
}
