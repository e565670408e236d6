//! Steps that work on names only: each is one command.

use flotilla_client::api::{PlaceStep, SelectStep, WaitForStep};
use flotilla_clock::now_ms;
use flotilla_model::{AccountName, FilePath, RunChange, WorkFile};
use flotilla_routes::{awaited, selected};

use super::{Report, StepFailure, StepRun, listed};

const WAIT_MS: u64 = 86_400_000;
/// An entry of the log has at most 512 KiB.
const NAMES_BYTES_MAX: usize = 450_000;

impl StepRun<'_> {
    pub(super) async fn select(&self, step: &SelectStep) -> Report {
        let files = selected(&self.state(), &self.work.event.account, step, &self.values(), now_ms());
        let files = files.map_err(StepFailure::permanent)?;
        if files.is_empty() && step.required {
            return Err(StepFailure::permanent("there is no file"));
        }
        self.take(files, false).await?;
        Ok(format!("selected {}", self.names_now()))
    }

    pub(super) async fn wait_for(&self, step: &WaitForStep) -> Report {
        let event = &self.work.event;
        let (found, missing) =
            awaited(&self.state(), &event.account, step, &self.values()).map_err(StepFailure::permanent)?;
        let wait = |names: String| {
            let timeout_ms = step.timeout.as_ref().map_or(WAIT_MS, |time| time.milliseconds());
            if now_ms() >= event.created_ms.saturating_add(timeout_ms) {
                return Err(StepFailure::permanent(format!("{names} did not arrive in time")));
            }
            Err(self.waiting(format!("waiting for {names}")))
        };
        if !missing.is_empty() {
            return wait(listed(missing.iter()));
        }
        let names = listed(found.iter().map(|one| &one.file.path));
        match if step.include { self.take(found, true).await } else { Ok(()) } {
            Err(StepFailure::Failed { .. }) => wait(format!("a set of {names} that no other run has taken")),
            taken => taken.map(|()| format!("found {names}")),
        }
    }

    pub(super) async fn take(&self, files: Vec<WorkFile>, adds: bool) -> Result<(), StepFailure> {
        let files = files.into_iter().map(|one| (one.file.path, one.file.blob)).collect();
        self.change(RunChange::Select { files, adds }).await
    }

    pub(super) async fn place(&self, step: &PlaceStep, paths: Vec<FilePath>, moves: bool) -> Report {
        if paths.iter().map(|path| path.as_str().len()).sum::<usize>() > NAMES_BYTES_MAX {
            return Err(StepFailure::permanent(format!(
                "the new names have more than {NAMES_BYTES_MAX} bytes together"
            )));
        }
        let account = step.account.as_deref().map(AccountName::parse).transpose().map_err(StepFailure::permanent)?;
        let (wanted, owner) =
            (listed(paths.iter()), account.as_ref().map(|name| format!(" of {name}")).unwrap_or_default());
        self.change(RunChange::Place { account, paths, moves, replaces: step.replaces }).await?;
        Ok(if moves { format!("moved to {}{owner}", self.names_now()) } else { format!("copied to {wanted}{owner}") })
    }
}
