//! Steps of events that are older than a restore. The cluster that the backup was taken of may have carried them out since.

use flotilla_clock::now_ms;
use flotilla_model::{FormerCluster, Step, StepReport, StepResult, WorkItem, WorkerId};

use super::Steps;

pub(super) const REASON: &str = FormerCluster::DOUBT;

impl Steps {
    /// The report that replaces running a step that must not be repeated after a restore, until a person has decided about it.
    pub(super) fn held_back(&self, work: &WorkItem, index: u32, step: &Step, worker: WorkerId) -> Option<StepReport> {
        // The first test spares most steps a look at the state.
        let is_harmless = step.is_idempotent() && !step.is_automation();
        if is_harmless || !self.log.view().state.waits_after_restore(&work.event, index) {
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
