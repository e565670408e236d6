//! Steps of events that predate a restore. The original cluster may have run them after the backup was taken.

use flotilla_clock::now_ms;
use flotilla_model::{Step, StepReport, StepResult, WorkItem, WorkerId, recovery};

use super::Steps;

impl Steps {
    pub(super) fn reason_for_holding(&self, work: &WorkItem) -> String {
        recovery::reason_for_holding(&self.log.view().state, work.event.id).to_owned()
    }

    /// After a restore, a non-repeatable step does not run until an operator has decided. Returns the report for such a step.
    pub(super) fn held_back(&self, work: &WorkItem, index: u32, step: &Step, worker: WorkerId) -> Option<StepReport> {
        // The first check lets most steps skip reading the state.
        if !step.is_delivery() || !recovery::waits_after_restore(&self.log.view().state, &work.event, index) {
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
            result: StepResult::Failed { message: self.reason_for_holding(work) },
        })
    }
}
