//! Steps of events that are older than a restore. The cluster that the backup was taken of may have carried them out since.

use flotilla_clock::now_ms;
use flotilla_model::{ActionKind, Step, StepReport, StepResult, WorkItem, WorkerId};

use super::Steps;

pub(super) const REASON: &str =
    "the cluster was restored from a backup: the step may have been carried out after the backup was taken";

impl Steps {
    /// The report that replaces running a step that must not be repeated after a restore, until a person has decided about it.
    pub(super) fn held_back(&self, work: &WorkItem, index: u32, step: &Step, worker: WorkerId) -> Option<StepReport> {
        // The records of deliveries are as old as the backup.
        let is_send = matches!(step, Step::Action { kind: ActionKind::Send, .. });
        if (step.is_idempotent() && !is_send) || !self.log.view().state.may_have_happened_before(&work.event, index) {
            return None;
        }
        Some(StepReport {
            step: index,
            kind: step.kind().to_owned(),
            attempt: work.lease.attempt,
            node: self.node,
            worker,
            started_ms: now_ms(),
            duration_us: 0,
            result: StepResult::Failed { message: REASON.to_owned() },
        })
    }
}
