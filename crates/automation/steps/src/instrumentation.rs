//! Records spans and metrics for running events: how long they waited, how long each step took, and how it ended.

use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_model::{EventKind, EventRecord, WorkEnd, WorkItem, WorkerId};
use flotilla_telemetry::{EventRun, EventSpan, LogOutput, RunEnd, StepEnd, StepSpan, Trace, Tracer};

use super::StepFailure;
use crate::metrics::WorkMetrics;

/// The tracer, metrics and log settings used to observe runs.
#[derive(Clone, Default)]
pub struct Watch {
    pub cluster_id: u128,
    pub tracer: Tracer,
    pub metrics: WorkMetrics,
    pub log_output: LogOutput,
}

/// An observed run. If it is dropped, it counts as cut off.
pub(super) struct RunWatch<'a> {
    span: EventSpan,
    time: WorkerTime<'a>,
}

/// Measures a worker's time on a run, even if the run is cut off.
struct WorkerTime<'a> {
    worker: WorkerId,
    started: Instant,
    metrics: &'a WorkMetrics,
}

impl Drop for WorkerTime<'_> {
    fn drop(&mut self) {
        self.metrics.worked(self.worker, self.started.elapsed());
    }
}

/// An observed step. If it is dropped, it counts as cut off.
pub(super) struct StepWatch<'a> {
    kind: &'static str,
    started: Instant,
    metrics: &'a WorkMetrics,
    span: Option<StepSpan>,
}

impl Watch {
    pub(super) fn run(&self, work: &WorkItem, worker: WorkerId) -> RunWatch<'_> {
        let event = &work.event;
        // Measure only the first attempt. A later attempt's wait includes the earlier attempts, so it does not reflect the time in the
        // queue.
        let wait = (work.lease.attempt == 1).then(|| Duration::from_millis(now_ms().saturating_sub(event.created_ms)));
        if let Some(wait) = wait {
            self.metrics.waited(wait);
        }
        // The lease's number does not show a first start, because a busy pool returns events that it has not started.
        if let EventKind::Scheduled { due_ms, .. } = &event.kind
            && (event.next_step, event.failures, event.lost_leases) == (0, 0, 0)
        {
            self.metrics.started_scheduled_run(Duration::from_millis(now_ms().saturating_sub(*due_ms)));
        }
        let span = self.tracer.event(&EventRun {
            trace: self.trace_of(event),
            event: event.id,
            kind: event.kind.name(),
            account: event.account.as_str(),
            origin: event.origin,
            worker,
            attempt: work.lease.attempt,
            wait,
        });
        RunWatch { span, time: WorkerTime { worker, started: Instant::now(), metrics: &self.metrics } }
    }

    /// A file's trace starts at its upload, and an event's trace starts at its publication.
    fn trace_of(&self, event: &EventRecord) -> Trace {
        match (event.file(), event.options.as_ref().and_then(|options| options.trace_id)) {
            (Some(file), _) => Trace::of_file(file.blob),
            (None, Some(trace)) => Trace::given(trace, event.id),
            (None, None) => Trace::of_event(self.cluster_id, event.id),
        }
    }
}

impl RunWatch<'_> {
    pub(super) fn step(&self, index: u32, kind: &'static str) -> StepWatch<'_> {
        let span = Some(self.span.step(index, kind));
        StepWatch { kind, started: Instant::now(), metrics: self.time.metrics, span }
    }

    pub(super) fn end(self, end: &WorkEnd) {
        self.span.end(match end {
            WorkEnd::Done => RunEnd::Done,
            WorkEnd::Failed { reason, .. }
            | WorkEnd::FailedInternally { reason }
            | WorkEnd::Postponed { reason, .. } => RunEnd::Failed { reason },
            WorkEnd::OutcomeUnknown { reason, .. } => RunEnd::OutcomeUnknown { reason },
            WorkEnd::Returned | WorkEnd::Waiting { .. } => RunEnd::Returned,
        });
    }
}

impl StepWatch<'_> {
    pub(super) fn traceparent(&self) -> Option<String> {
        self.span.as_ref().and_then(StepSpan::traceparent)
    }

    pub(super) fn end(mut self, result: &Result<String, StepFailure>) {
        let end = match result {
            Ok(_) => StepEnd::Succeeded,
            Err(
                StepFailure::Failed { message, .. }
                | StepFailure::Postponed { message, .. }
                | StepFailure::Internal { message },
            ) => StepEnd::Failed { reason: message },
            Err(StepFailure::OutcomeUnknown { message }) => StepEnd::OutcomeUnknown { reason: message },
            Err(StepFailure::Waiting { .. } | StepFailure::Stopped) => StepEnd::Waiting,
            Err(StepFailure::LeaseLost) => StepEnd::LeaseLost,
        };
        if let Some(span) = self.span.take() {
            self.metrics.took(self.kind, end.name(), self.started.elapsed());
            span.end(end);
        }
    }
}

impl Drop for StepWatch<'_> {
    fn drop(&mut self) {
        if self.span.is_some() {
            self.metrics.took(self.kind, "cut-off", self.started.elapsed());
        }
    }
}
