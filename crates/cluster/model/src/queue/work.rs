//! Work on events: what a worker gets, and what it reports.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Queue;
use super::event::{EventRecord, EventState, Lease};
use crate::ids::{EventId, WorkerId};
use crate::step_report::StepReport;

/// The event and lease that a worker needs for a run. The pool builds the item from the event's row, without copying the row.
#[derive(Clone, Debug)]
pub struct WorkItem {
    pub event: Arc<EventRecord>,
    pub lease: Lease,
}

/// How a worker's run of an event ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum WorkEnd {
    /// All steps succeeded.
    Done,
    /// A step failed. If `retryable` is set, it is retried up to `EventQueue.maxRetryCount` times.
    Failed { reason: String, retryable: bool },
    /// A step that is unsafe to repeat may or may not have happened.
    OutcomeUnknown { step: u32, reason: String },
    /// The worker returned the event, for example because of a shutdown. No failure is counted. If the last report is a failure, that
    /// step was interrupted.
    Returned,
    /// A step could not run because of a local problem, such as a disk failure, a missing copy or no quorum. It is retried after
    /// `EventQueue.internalRetryDelayInterval`.
    FailedInternally { reason: String },
    /// The receiver temporarily rejected a step and requested a delay. The step is retried after that delay, or after the usual one if that
    /// is longer. Earlier versions cannot read this variant, so it is only used once no node runs them.
    Postponed { reason: String, delay_ms: u64 },
    /// A step is waiting for a scanner or for other files. It runs again after the delay, and no failure is counted.
    Waiting { reason: String, delay_ms: u64 },
}

/// The result of one lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WorkResult {
    pub event: EventId,
    pub attempt: u32,
    pub worker: WorkerId,
    pub steps: Vec<StepReport>,
    pub end: WorkEnd,
}

impl Queue {
    /// Records that the steps before `next_step` have taken effect.
    pub(crate) fn continue_at_step(&mut self, id: EventId, next_step: u32) {
        self.events.update(&id, |row| {
            row.next_step = next_step;
            if let EventState::Leased(lease) = &mut row.state {
                lease.begun_step = lease.begun_step.filter(|begun| *begun >= next_step);
            }
        });
    }

    pub(crate) fn return_to_step(&mut self, id: EventId, step: u32) {
        self.events.update(&id, |event| event.next_step = step);
    }
}
