//! The `guard` step.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_model::{EventRecord, GuardCheck, RunChange, State, guards};
use flotilla_routes::{GuardStep, Placeholders, SendWait, guard_check, wait_before_guard};

use super::{Report, StepFailure, StepRun, listed};

/// The question to the log, a reason to ask it later, and the remarks for the report.
fn prepared(
    state: &State,
    event: &EventRecord,
    step: &GuardStep,
    values: &Placeholders<'_>,
) -> (GuardCheck, Option<SendWait>, Vec<String>) {
    let check = guard_check(state, step, values, now_ms());
    let (wait, blind_spots) = (wait_before_guard(state, event, &check), guards::blind_spots(state, event, &check));
    (check, wait, blind_spots)
}

impl StepRun<'_> {
    pub(super) async fn guard(&self, step: &GuardStep) -> Report {
        // A change of threads would cost more than the check of one file. Only a sequence may have to read the queue.
        let (check, wait, blind_spots) = if self.files.len() == 1 && step.sequence.is_none() {
            prepared(&self.state(), &self.work.event, step, &self.values())
        } else {
            let (step, event) = (step.clone(), Arc::clone(&self.work.event));
            self.computed(move |state, values| Ok(prepared(state, &event, &step, values))).await?
        };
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
