//! The `guard` step, and the check of its cut-off before later deliveries.

use std::sync::Arc;

use flotilla_actors::ports::Progress;
use flotilla_clock::now_ms;
use flotilla_model::{RunChange, WorkItem, guards};
use flotilla_routes::{GuardStep, SendWait, guard_check, wait_before_guard};

use super::{Report, StepFailure, StepRun, listed};
use crate::Steps;

impl StepRun<'_> {
    pub(super) async fn guard(&self, step: &GuardStep) -> Report {
        let (settings, event) = (step.clone(), Arc::clone(&self.work.event));
        let prepared = self.computed(move |state, values| {
            let check = guard_check(state, &settings, values, now_ms());
            Ok((wait_before_guard(state, &event, &check), guards::blind_spots(state, &event, &check), check))
        });
        let (wait, blind_spots, check) = prepared.await?;
        if let Some(SendWait { reason, delay_ms }) = wait {
            return Err(StepFailure::Waiting { message: reason, delay_ms });
        }
        if step.remembers() || !check.objections.is_empty() {
            self.change(RunChange::Guard(Box::new(check))).await?;
        }
        let verdict = match self.state().runs.hold(self.work.event.id) {
            Some(hold) => format!("held: {}", hold.reason),
            None => format!("passed {}", listed(self.files.iter().map(|one| &one.file.path))),
        };
        Ok([verdict].into_iter().chain(blind_spots).collect::<Vec<_>>().join("; "))
    }
}

impl Steps {
    /// Holds the run if this step would deliver after a guard's cut-off. The error ends the attempt.
    pub(crate) async fn keep_cut_off(
        &self,
        work: &WorkItem,
        index: u32,
        progress: &Progress,
    ) -> Result<(), StepFailure> {
        let now_ms = now_ms();
        if guards::missed_cut_off(&self.log.view().state, &work.event, index, now_ms).is_none() {
            return Ok(());
        }
        let run = StepRun::new(self, work, index, progress);
        run.change(RunChange::HoldAfterCutOff { now_ms }).await?;
        // The step has not run, so it gets no report. The hold decides the event's next state.
        Err(StepFailure::LeaseLost)
    }
}
