//! The work of a GMP worker: the runner of an event's steps, and the progress of a run.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use flotilla_model::{StepReport, WorkEnd, WorkItem, WorkerId};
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
#[async_trait]
pub trait StepRunner: Send + Sync + 'static {
    /// Runs the event's steps, starting at `next_step`. The start and end of each step are recorded in `progress`, so that a run that never
    /// returns is reported accurately. Runs on the shared runtime, and is cancelled when dropped.
    async fn run(&self, work: Arc<WorkItem>, worker: WorkerId, progress: Progress) -> WorkOutcome;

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
        noted.overdue_at = Instant::now() + timeout;
        Ok(())
    }

    /// Prevents further steps from starting. The run itself may notice a moment later.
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
        noted.overdue_at = Instant::now() + noted.timeout;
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
        now >= self.noted.lock().overdue_at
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
}
