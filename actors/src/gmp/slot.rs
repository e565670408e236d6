//! A worker's slot, which holds its current event. The slot outlives the worker's incarnations, so that after a panic the next incarnation
//! reports the event and nothing is lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use flotilla_model::{EventId, StepReport, StepResult, WorkEnd, WorkItem, WorkResult, WorkerId};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use crate::ports::{Fence, Progress, WorkOutcome};

/// The event that the worker runs.
#[derive(Debug)]
struct Job {
    work: Arc<WorkItem>,
    progress: Progress,
    started: Instant,
    started_ms: u64,
    is_revoked: bool,
    /// The run was stopped so that its event can be returned. Repeatable steps continue on another node.
    is_recalled: bool,
    /// Why the run is ending. The next incarnation reports it.
    failure: Option<String>,
    /// The run has been abandoned, although it is still executing.
    is_given_up: bool,
}

impl Drop for Job {
    /// Threads and connections may outlive their run, and must not act for it.
    fn drop(&mut self) {
        self.progress.stop();
    }
}

impl Job {
    fn is(&self, work: &WorkItem) -> bool {
        self.is_lease(work.event.id, work.lease.attempt)
    }

    fn is_lease(&self, event: EventId, attempt: u32) -> bool {
        self.work.event.id == event && self.work.lease.attempt == attempt
    }

    fn result(self, worker: WorkerId, mut outcome: WorkOutcome) -> (WorkResult, u64) {
        shorten(&mut outcome);
        // Step reports are kept only for transfers and schedules. Other events leave no record once they are done.
        let has_files =
            self.work.event.file().is_some() || self.work.event.route.steps.iter().any(|step| step.is_automation());
        if outcome.end == WorkEnd::Done && !has_files {
            outcome.steps.clear();
        }
        let result = WorkResult {
            event: self.work.event.id,
            attempt: self.work.lease.attempt,
            worker,
            steps: outcome.steps,
            end: outcome.end,
        };
        (result, u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX))
    }
}

/// The number of a worker's incarnation, starting at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Incarnation(u64);

#[derive(Debug)]
pub(crate) struct Slot {
    pub(crate) worker: WorkerId,
    retired: watch::Sender<bool>,
    /// Changed only while `job` is locked.
    incarnation: AtomicU64,
    job: Mutex<Option<Job>>,
    /// Notified when the job is revoked.
    revoked: Notify,
    /// Notified when the job is abandoned.
    gave_up: Notify,
}

impl Slot {
    pub(crate) fn new(worker: WorkerId) -> Self {
        Self {
            worker,
            retired: watch::Sender::new(false),
            incarnation: AtomicU64::new(0),
            job: Mutex::new(None),
            revoked: Notify::new(),
            gave_up: Notify::new(),
        }
    }

    /// A retired worker leaves after its current event, unless the retirement is withdrawn first.
    pub(crate) fn set_retired(&self, retired: bool) {
        self.retired.send_replace(retired);
    }

    /// Waits until the worker is retired.
    pub(crate) async fn retirement(&self) {
        // The slot owns the sender, so this never fails.
        let _ = self.retired.subscribe().wait_for(|retired| *retired).await;
    }

    /// Starts a new incarnation of the worker. Also returns the result of any event that the previous incarnation left behind.
    pub(crate) fn take_over(&self) -> (Incarnation, Option<(WorkResult, u64)>) {
        let mut job = self.job.lock();
        let incarnation = Incarnation(self.incarnation.fetch_add(1, Ordering::Relaxed) + 1);
        (incarnation, job.take().map(|job| self.abandon(job)))
    }

    /// Whether the slot belongs to this incarnation. An earlier incarnation may briefly keep running on another thread.
    pub(crate) fn is_of(&self, incarnation: Incarnation) -> bool {
        let _changes = self.job.lock();
        self.incarnation.load(Ordering::Relaxed) == incarnation.0
    }

    /// Records that the worker is starting an event.
    pub(crate) fn take(&self, work: Arc<WorkItem>, fence: Fence, now_unix_ms: u64) -> Progress {
        let progress = Progress::behind(fence);
        let job = Job {
            work,
            progress: progress.clone(),
            started: Instant::now(),
            started_ms: now_unix_ms,
            is_revoked: false,
            is_recalled: false,
            failure: None,
            is_given_up: false,
        };
        *self.job.lock() = Some(job);
        progress
    }

    /// Records why the run is about to be abandoned. The next incarnation reports it.
    pub(crate) fn note_failure(&self, work: &WorkItem, reason: String) {
        if let Some(job) = self.job.lock().as_mut().filter(|job| job.is(work)) {
            job.failure = Some(reason);
        }
    }

    /// Stops the current run if it belongs to this event and attempt.
    pub(crate) fn revoke(&self, event: EventId, attempt: u32) {
        if let Some(job) = self.job.lock().as_mut().filter(|job| job.is_lease(event, attempt)) {
            job.is_revoked = true;
            job.progress.stop();
            self.revoked.notify_one();
        }
    }

    /// Stops the current run so that its event can be returned.
    pub(crate) fn recall(&self) {
        self.recall_if(|_| true, "processing was stopped on this node");
    }

    /// Handles a closed fence by stopping a step that other nodes may now be repeating. If the run is between steps, the next step does not
    /// start.
    pub(crate) fn interrupt(&self) {
        let is_repeatable = |job: &Job| job.progress.running().is_some_and(|running| running.is_idempotent);
        self.recall_if(is_repeatable, "this node lost contact with the majority");
    }

    fn recall_if(&self, is_meant: impl Fn(&Job) -> bool, reason: &str) {
        if let Some(job) = self.job.lock().as_mut().filter(|job| !job.is_recalled && is_meant(job)) {
            job.is_revoked = true;
            job.is_recalled = true;
            job.progress.stop();
            job.failure = Some(reason.to_owned());
            self.revoked.notify_one();
        }
    }

    /// The result to report for a run that was stopped so that its event can return to the queue.
    pub(crate) fn recalled(&self, work: &WorkItem) -> Option<(WorkResult, u64)> {
        let job = self.job.lock().take_if(|job| job.is(work) && job.is_recalled)?;
        Some(self.abandon(job))
    }

    /// Waits until the job is revoked.
    pub(crate) async fn revocation(&self, work: &WorkItem) {
        let is_revoked = || self.job.lock().as_ref().is_some_and(|job| job.is(work) && job.is_revoked);
        while !is_revoked() {
            // The notification may belong to an earlier job, hence the loop.
            self.revoked.notified().await;
        }
    }

    /// The lease of the current job, if the job has exceeded its timeout.
    pub(crate) fn overdue(&self, now: Instant) -> Option<(EventId, u32)> {
        let job = self.job.lock();
        let job = job.as_ref().filter(|job| job.progress.is_overdue(now))?;
        Some((job.work.event.id, job.work.lease.attempt))
    }

    /// Whether the worker has been delivering files to one of a step's destinations for at least this long.
    pub(crate) fn has_delivered_for(&self, time: Duration, now: Instant) -> bool {
        let is_slow = |job: &Job| job.work.event.delivery().is_some() && now.duration_since(job.started) >= time;
        self.job.lock().as_ref().is_some_and(is_slow)
    }

    /// Abandons the run if it is overdue.
    pub(crate) fn give_up_if_overdue(&self, now: Instant) {
        let mut job = self.job.lock();
        let Some(job) = job.as_mut().filter(|job| !job.is_given_up && job.progress.is_overdue(now)) else { return };
        job.is_given_up = true;
        job.progress.stop();
        job.failure = Some(match job.progress.running() {
            Some(running) => format!("step {} hung and was cancelled", running.step),
            None => "the run hung between its steps and was cancelled".to_owned(),
        });
        self.gave_up.notify_one();
    }

    /// Waits until the job is abandoned, and returns the reason.
    pub(crate) async fn given_up(&self) -> String {
        let reason = || self.job.lock().as_ref().filter(|job| job.is_given_up).and_then(|job| job.failure.clone());
        loop {
            if let Some(reason) = reason() {
                return reason;
            }
            // The notification may belong to a job that finished after all.
            self.gave_up.notified().await;
        }
    }

    /// Frees the slot without a result.
    pub(crate) fn clear(&self, work: &WorkItem) -> bool {
        self.job.lock().take_if(|job| job.is(work)).is_some()
    }

    /// Handles a run that has returned. Returns `None` if the slot was freed in the meantime, since an abandoned run may return late.
    pub(crate) fn finish(&self, work: &WorkItem, outcome: WorkOutcome) -> Option<(WorkResult, u64)> {
        let job = self.job.lock().take_if(|job| job.is(work))?;
        Some(job.result(self.worker, outcome))
    }

    /// Builds the result of a run that never returned.
    fn abandon(&self, mut job: Job) -> (WorkResult, u64) {
        let reason = job.failure.take().unwrap_or_else(|| "the worker was cut off".to_owned());
        let mut outcome = interrupted(&job.work, self.worker, &job.progress, reason, job.started_ms);
        if job.is_recalled && matches!(outcome.end, WorkEnd::Failed { .. }) {
            // A recall is not the event's fault, so it does not count as a failure.
            outcome.end = WorkEnd::Returned;
            if job.progress.running().is_some()
                && let Some(StepReport { step, result: StepResult::Failed { message }, .. }) = outcome.steps.last_mut()
            {
                let event = &job.work.event;
                tracing::warn!(event = %event.id, account = %event.account, step = *step, reason = message.as_str(), "a step was interrupted");
                message.insert_str(0, "interrupted: ");
            }
        }
        job.result(self.worker, outcome)
    }
}

/// Messages come from outside (a panic, a program, a server) and are stored in the log and in every node's state, so their size is limited.
const TEXT_BYTES_MAX: usize = 2048;

fn shorten(outcome: &mut WorkOutcome) {
    let cut = |text: &mut String| {
        if text.len() > TEXT_BYTES_MAX {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.push('…');
        }
    };
    for step in &mut outcome.steps {
        let (StepResult::Succeeded { detail: text } | StepResult::Failed { message: text }) = &mut step.result;
        cut(text);
    }
    if let WorkEnd::Failed { reason, .. }
    | WorkEnd::OutcomeUnknown { reason, .. }
    | WorkEnd::FailedInternally { reason }
    | WorkEnd::Waiting { reason, .. }
    | WorkEnd::Postponed { reason, .. } = &mut outcome.end
    {
        cut(reason);
    }
}

/// The outcome of an interrupted run. If the current step must not be repeated blindly, its outcome is unknown. Otherwise the run counts as
/// a failed attempt.
fn interrupted(work: &WorkItem, worker: WorkerId, progress: &Progress, reason: String, started_ms: u64) -> WorkOutcome {
    let mut steps = progress.ended();
    let Some(running) = progress.running() else {
        return WorkOutcome { steps, end: WorkEnd::Failed { reason, retryable: true } };
    };
    let kind = work.event.route.steps.get(running.step as usize).map_or("unknown", |step| step.kind());
    steps.push(StepReport {
        step: running.step,
        kind: kind.to_owned(),
        attempt: work.lease.attempt,
        node: work.lease.node,
        worker,
        started_ms,
        duration_us: 0,
        result: StepResult::Failed { message: reason.clone() },
    });
    let end = if running.is_idempotent {
        WorkEnd::Failed { reason, retryable: true }
    } else {
        WorkEnd::OutcomeUnknown { step: running.step, reason }
    };
    WorkOutcome { steps, end }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_truncated_at_a_character_boundary() {
        let long = "ä".repeat(3000);
        let step = StepReport {
            step: 0,
            kind: "command".to_owned(),
            attempt: 1,
            node: flotilla_model::NodeId(1),
            worker: WorkerId(1),
            started_ms: 0,
            duration_us: 0,
            result: StepResult::Failed { message: long.clone() },
        };
        let end = WorkEnd::Failed { reason: format!("x{long}"), retryable: true };
        let mut outcome = WorkOutcome { steps: vec![step], end };
        shorten(&mut outcome);
        let (StepResult::Failed { message }, WorkEnd::Failed { reason, .. }) = (&outcome.steps[0].result, &outcome.end)
        else {
            panic!("{outcome:?}");
        };
        assert_eq!((message.chars().count(), reason.chars().count()), (1025, 1025));
        assert!(message.ends_with("ä…") && reason.ends_with("ä…"));
    }
}
