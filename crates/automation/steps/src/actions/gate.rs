//! Asks the gate before a step begins, and reports the files that the gate has left out.

use flotilla_actors::ports::Progress;
use flotilla_clock::now_ms;
use flotilla_model::{FilePath, RunChange, Step, WorkItem, gate};

use super::{Report, StepFailure, StepRun, listed};
use crate::Steps;
use crate::instrumentation::StepWatch;

impl Steps {
    /// Lets the log stop the run if this node's state shows a closed gate. An error ends the attempt.
    pub(crate) async fn ask_gate(&self, work: &WorkItem, index: u32, progress: &Progress) -> Result<(), StepFailure> {
        // This node can doubt the time before the log does, and until its own time has followed a correction.
        if flotilla_clock::is_in_doubt() {
            let state = self.log.view().state;
            if state.clock_doubt().is_none() && gate::has_cut_off(&state, &work.event) {
                return Err(StepFailure::waiting_for_clock());
            }
        }
        let now_ms = now_ms();
        if !gate::is_closed(&self.log.view().state, &work.event, index, now_ms) {
            return Ok(());
        }
        let run = StepRun::new(self, work, index, progress);
        Box::pin(run.change(RunChange::AskGate { now_ms })).await?;
        // During an upgrade, a missed cut-off holds the run without such an answer.
        Err(StepFailure::Stopped)
    }
}

impl StepRun<'_> {
    pub(crate) async fn run_unless_finished(self, step: &Step, seen: &StepWatch<'_>) -> Report {
        if gate::is_finished_fallback(&self.state(), &self.work.event, self.index) {
            return Ok("skipped: this step has passed the file on after an earlier failure".to_owned());
        }
        self.run(step, seen).await
    }

    /// Lists the paths of the files that the step itself delivers.
    pub(super) fn delivered_paths(&self, paths: &[FilePath]) -> String {
        let left_out = gate::left_out(&self.state(), self.work.event.id, self.index);
        let own = (0..).zip(paths).filter(|(position, _)| !left_out.contains_key(position));
        listed(own.map(|(_, path)| path).collect::<Vec<_>>().into_iter())
    }

    /// The exceptions come first, because long reports are truncated.
    pub(super) fn with_left_out(&self, report: String) -> String {
        let left_out = gate::left_out(&self.state(), self.work.event.id, self.index);
        if left_out.is_empty() {
            return report;
        }
        let files = left_out
            .iter()
            .map(|(position, reason)| format!("{} ({reason})", self.files[*position as usize].file.path));
        format!("left out {}; {report}", listed(files))
    }
}
