//! A step's commands to the log.

use std::time::{Duration, Instant};

use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_model::{ChangeRun, Command, Rejection, RunChange};

use super::StepRun;
use crate::failure::past_gate;
use crate::{SPARE_TIMEOUT, StepFailure};

/// The pause between two proposals of a change during an election.
const PROPOSAL_PAUSE: Duration = Duration::from_millis(100);

impl StepRun<'_> {
    /// Retries the proposal until it gets a response, so that an election does not waste the work of the attempt.
    pub(super) async fn change(&self, change: RunChange) -> Result<(), StepFailure> {
        self.propose(self.command(change)).await
    }

    pub(super) fn command(&self, change: RunChange) -> Command {
        let event = self.work.event.id;
        let lease = self.work.lease;
        Command::Runs(ChangeRun(ChangeRun {
            event,
            attempt: lease.attempt,
            node: lease.node,
            session: lease.session,
            step: self.index,
            change,
            now_ms: now_ms(),
        }))
    }

    pub(super) async fn propose(&self, command: Command) -> Result<(), StepFailure> {
        let answers = self.propose_together(&[command]).await?;
        answers.into_iter().try_for_each(|answer| answer.map_err(|rejection| ProposalError::Rejected(rejection).into()))
    }

    /// Proposes commands as one log entry. They are applied in order, and each has its own answer.
    pub(super) async fn propose_together(
        &self,
        commands: &[Command],
    ) -> Result<Vec<Result<(), Rejection>>, StepFailure> {
        let started = Instant::now();
        // Check the size here: the log would reject an oversized command with the same error as during an election, and the step would be
        // retried.
        let bytes: usize = commands.iter().map(Command::encoded_bytes).sum();
        if bytes > Command::BYTES_MAX {
            return Err(StepFailure::permanent(format!(
                "the step's change is {bytes} bytes long, but the limit is {}: use shorter names, or fewer files in one run",
                Command::BYTES_MAX
            )));
        }
        self.progress.advanced();
        loop {
            match self.steps.log.propose_many(commands).await {
                Err(ProposalError::NotDone { .. } | ProposalError::Unknown { .. })
                    if started.elapsed() < SPARE_TIMEOUT =>
                {
                    tokio::time::sleep(PROPOSAL_PAUSE).await;
                }
                applied => {
                    let checked = |answer| match answer {
                        Ok(outcome) => past_gate(self.work, outcome).map(|_| Ok(())),
                        Err(rejection) => Ok(Err(rejection)),
                    };
                    return applied?.answers.into_iter().map(checked).collect();
                }
            }
        }
    }
}
