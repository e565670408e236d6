//! The `guard` step.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_model::{EventRecord, FileSubject, GuardCheck, RunChange, Sha256, State, guards};
use flotilla_routes::{GuardStep, Placeholders, SendWait, guard_check, wait_before_guard};
use flotilla_sites::Source;
use futures::StreamExt;
use ring::digest::{Context, SHA256};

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
        let (mut check, wait, blind_spots) = if self.files.len() == 1 && step.sequence.is_none() {
            prepared(&self.state(), &self.work.event, step, &self.values())
        } else {
            let (step, event) = (step.clone(), Arc::clone(&self.work.event));
            self.computed(move |state, values| Ok(prepared(state, &event, &step, values))).await?
        };
        if let Some(SendWait { reason, delay_ms }) = wait {
            return Err(StepFailure::Waiting { message: reason, delay_ms });
        }
        let wanted = guards::beginnings_to_hash(&self.state(), &self.work.event, &check, &self.files);
        for (position, length) in wanted {
            let digest = self.digest_of_beginning(&self.files[position as usize].file, length).await?;
            check.beginnings.push((position, digest));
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

    async fn digest_of_beginning(&self, file: &FileSubject, length: u64) -> Result<Sha256, StepFailure> {
        let mut chunks = self.source(file).read_from(0).await.map_err(StepFailure::internal)?;
        let mut context = Context::new(&SHA256);
        let mut left = length;
        while left > 0 {
            let chunk =
                chunks.next().await.ok_or_else(|| StepFailure::internal("the file is shorter than recorded"))?;
            let chunk = chunk.map_err(StepFailure::internal)?;
            let taken = left.min(chunk.len() as u64);
            left -= taken;
            let update = move || {
                context.update(&chunk[..taken as usize]);
                context
            };
            context = self.steps.cpu.run(update).await;
        }
        Ok(Sha256(context.finish().as_ref().first_chunk().copied().unwrap_or_default()))
    }
}
