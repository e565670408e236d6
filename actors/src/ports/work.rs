//! The work of a GMP worker: who runs an event's steps, and how far a run has come.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use flotilla_model::{StepReport, WorkEnd, WorkItem, WorkerId};
use parking_lot::Mutex;

use super::fence::{Fence, Fenced};

/// A run that is in no step for this long hangs as well. Between steps there are only proposals to the log, and these
/// wait for a quorum at most this long.
const BETWEEN_STEPS: Duration = Duration::from_secs(60);

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkOutcome {
    /// Runs of steps, in order.
    pub steps: Vec<StepReport>,
    /// The end.
    pub end: WorkEnd,
}

/// Runs the steps of events. Panics, hangs and leaks are dealt with by the caller.
#[async_trait]
pub trait StepRunner: Send + Sync + 'static {
    /// Runs the event's steps from `next_step` on. Notes in `progress` each step before it begins and after it ended, so
    /// that a run that never returns is reported honestly. Runs on the shared runtime; cancelled by being dropped.
    async fn run(&self, work: Arc<WorkItem>, worker: WorkerId, progress: Progress) -> WorkOutcome;

    /// Lets go of what steps hold back to hand it on together. Called before their results are proposed.
    fn flush(&self) {}
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Running {
    pub(crate) step: u32,
    pub(crate) is_idempotent: bool,
}

#[derive(Debug)]
struct Noted {
    running: Option<Running>,
    /// The timeout of the running step, or of the gap between steps.
    timeout: Duration,
    overdue_at: Instant,
    ended: Vec<StepReport>,
    leaked: Option<String>,
    /// The event is not this run's any more.
    is_stopped: bool,
}

/// How far a run has come. Shared by the runner and the pool that watches it.
#[derive(Debug, Clone)]
pub struct Progress {
    noted: Arc<Mutex<Noted>>,
    fence: Fence,
}

impl Progress {
    /// Creates the progress of a run that starts no step while the fence is closed.
    pub(crate) fn behind(fence: Fence) -> Self {
        let overdue_at = Instant::now() + BETWEEN_STEPS;
        let noted = Noted {
            running: None,
            timeout: BETWEEN_STEPS,
            overdue_at,
            ended: Vec::new(),
            leaked: None,
            is_stopped: false,
        };
        Self { noted: Arc::new(Mutex::new(noted)), fence }
    }

    /// Waits until this node may begin a step. A run that waits is not taken for hung: when others have the event, it is stopped.
    pub async fn may_begin(&self) {
        while self.fence.is_closed() && tokio::time::timeout(BETWEEN_STEPS / 4, self.fence.opened()).await.is_err() {
            self.advanced();
        }
    }

    /// A step is about to begin, unless others may have the event by now; it is taken for hung, cancelled and reported when it runs
    /// longer than `timeout`.
    pub fn begin(&self, step: u32, is_idempotent: bool, timeout: Duration) -> Result<(), Fenced> {
        // Under the lock: if the fence closes now, the pool finds a step to interrupt.
        let mut noted = self.noted.lock();
        if noted.is_stopped || self.fence.is_closed() {
            return Err(Fenced);
        }
        noted.running = Some(Running { step, is_idempotent });
        noted.timeout = timeout;
        noted.overdue_at = Instant::now() + timeout;
        Ok(())
    }

    /// Nothing begins any more. The run itself may notice its end a moment later.
    pub(crate) fn stop(&self) {
        self.noted.lock().is_stopped = true;
    }

    /// The fence that stops the run when this node cannot reach a majority.
    pub fn fence(&self) -> &Fence {
        &self.fence
    }

    /// The step has come on: its time begins anew.
    pub fn advanced(&self) {
        let mut noted = self.noted.lock();
        noted.overdue_at = Instant::now() + noted.timeout;
    }

    /// The step has ended.
    pub fn end(&self, report: StepReport) {
        let mut noted = self.noted.lock();
        noted.running = None;
        noted.timeout = BETWEEN_STEPS;
        noted.overdue_at = Instant::now() + BETWEEN_STEPS;
        noted.ended.push(report);
    }

    /// A step has ended and left something running that it had started. What came of the step stands; the worker is
    /// replaced when its event has ended.
    pub fn leaked(&self, what: String) {
        self.noted.lock().leaked.get_or_insert(what);
    }

    /// Steps that have ended.
    pub fn ended(&self) -> Vec<StepReport> {
        self.noted.lock().ended.clone()
    }

    pub(crate) fn running(&self) -> Option<Running> {
        self.noted.lock().running
    }

    pub(crate) fn what_leaked(&self) -> Option<String> {
        self.noted.lock().leaked.clone()
    }

    /// Whether a step runs longer than it may, or none has begun for too long.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        now >= self.noted.lock().overdue_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::SystemClock;

    #[test]
    fn a_step_that_comes_on_is_not_taken_for_hung() {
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
