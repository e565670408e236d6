//! Steps that change only file names, not contents. Each is a single command.

use flotilla_clock::now_ms;
use flotilla_model::{AccountName, FileFault, FilePath, Rejection, RunChange, WorkFile};
use flotilla_routes::{PlaceStep, SelectStep, Selection, WaitForStep, awaited, selected};

use super::receivers::check_share_is_open;
use super::{Report, StepFailure, StepRun, listed};

const WAIT_MS: u64 = 86_400_000;

/// The remark comes first, because long reports are truncated.
pub(super) fn with_remark(remark: Option<&str>, report: String) -> String {
    remark.map(|remark| format!("{remark}; {report}")).unwrap_or(report)
}

/// The file as it would be at another place.
pub(super) fn at(one: &WorkFile, account: Option<&AccountName>, path: &FilePath) -> WorkFile {
    let mut placed = one.clone();
    placed.account = account.unwrap_or(&one.account).clone();
    placed.file.path = path.clone();
    placed
}

impl StepRun<'_> {
    pub(super) async fn select(&self, step: &SelectStep) -> Report {
        let (account, own, route) = (self.work.event.account.clone(), step.clone(), self.work.event.route.clone());
        let Selection { files, left_out, .. } =
            self.computed(move |state, values| selected(state, &account, &own, &route.steps, values, now_ms())).await?;
        if files.is_empty() && step.required {
            return Err(StepFailure::permanent(with_remark(left_out.as_deref(), "there is no file".to_owned())));
        }
        self.take(files, false).await?;
        Ok(with_remark(left_out.as_deref(), format!("selected {}", self.names_now())))
    }

    pub(super) async fn wait_for(&self, step: &WaitForStep) -> Report {
        let event = &self.work.event;
        let (account, own) = (event.account.clone(), step.clone());
        let Selection { files: found, missing, left_out, .. } =
            self.computed(move |state, values| awaited(state, &account, &own, values)).await?;
        let remarked = |report| with_remark(left_out.as_deref(), report);
        let wait = |names: String| {
            let timeout_ms = step.timeout.as_ref().map_or(WAIT_MS, |time| time.milliseconds());
            if now_ms() >= event.created_ms.saturating_add(timeout_ms) {
                return Err(StepFailure::permanent(remarked(format!("{names} did not arrive in time"))));
            }
            Err(self.waiting(remarked(format!("waiting for {names}"))))
        };
        if !missing.is_empty() {
            return match wait(listed(missing.iter())) {
                Err(StepFailure::Failed { message, .. }) => {
                    Err(self.failure_of_file(event.file().map(|_| FileFault::IncompleteSet), message).await)
                }
                waiting => waiting,
            };
        }
        let names = listed(found.iter().map(|one| &one.file.path));
        match if step.include { self.take(found, true).await } else { Ok(()) } {
            // Waiting does not resolve other rejections, such as too many files in the run.
            Err(failure) if failure == StepFailure::permanent(Rejection::ConditionFailed) => {
                wait(format!("a set of {names} that no other run has taken"))
            }
            taken => taken.map(|()| remarked(format!("found {names}"))),
        }
    }

    pub(super) async fn take(&self, files: Vec<WorkFile>, adds: bool) -> Result<(), StepFailure> {
        files.iter().try_for_each(|one| check_share_is_open(&self.state(), &one.account, &one.file.path))?;
        let files = files.into_iter().map(|one| (one.file.path, one.file.blob)).collect();
        self.change(RunChange::Select { files, adds }).await
    }

    pub(super) async fn place(&self, step: &PlaceStep, paths: Vec<FilePath>, moves: bool) -> Report {
        let account = step.account.as_deref().map(AccountName::parse).transpose().map_err(StepFailure::permanent)?;
        let wanted = self.delivered_paths(&paths);
        let owner = account.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
        let targets: Vec<_> =
            self.files.iter().zip(&paths).map(|(one, path)| at(one, account.as_ref(), path)).collect();
        let route = &self.work.event.route;
        let is_rename = route.steps.get(self.index as usize).is_some_and(|step| step.kind() == "rename");
        if !(is_rename && route.has_work_area()) {
            for (source, target) in self.files.iter().zip(&targets) {
                if let Some(report) = self.skipped_exposure(source, target) {
                    return Ok(report);
                }
                self.check_receiver(target).await?;
            }
        }
        let other = targets.iter().map(|one| &one.account).find(|name| **name != self.work.event.account);
        let change = RunChange::Place { account, paths, moves, replaces: step.replaces };
        self.change(change).await.map_err(|failure| failure.in_account(other))?;
        if moves {
            return Ok(format!("moved to {}{owner}", self.names_now()));
        }
        Ok(with_remark(self.numbered(&targets).as_deref(), format!("copied to {wanted}{owner}")))
    }

    /// Names the targets at which another file lies after the change.
    pub(super) fn numbered(&self, targets: &[WorkFile]) -> Option<String> {
        let state = self.state();
        let is_taken =
            |one: &&WorkFile| state.file(&one.account, &one.file.path).is_some_and(|row| row.blob != one.file.blob);
        let taken: Vec<_> = targets.iter().filter(is_taken).map(|one| &one.file.path).collect();
        (!taken.is_empty()).then(|| format!("added a number, because another file is at {}", listed(taken.into_iter())))
    }
}
