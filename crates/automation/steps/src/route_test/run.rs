//! Takes a test through the steps of its route, within its limits.

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_actors::ports::{Progress, ReplicatedLog};
use flotilla_model::{BlobId, State, Step, WorkItem, WorkerId};
use flotilla_routes::{
    NextFiles, RouteTest, RouteTestOutcome, StepChange, StepEffects, TestedFiles, TestedStep, TestedStepOutcome,
    checked_for_partner, may_use_partner,
};
use tokio::time::{Instant, timeout_at};

use super::private_log::PrivateLog;
use super::remains::Remains;
use super::{BYTES_MAX, TestError, TestStore, failed, shown};
use crate::actions::{StepRun, Tested, reads_contents};
use crate::{StepFailure, Steps};

/// The outcome and the reason of a step that did not succeed.
type Setback = (TestedStepOutcome, String);

pub(super) struct TestRun<'a> {
    steps: &'a Steps,
    /// The node's own steps. Only they know the folder of programs, so that a test cannot start one.
    real: &'a Steps,
    log: &'a PrivateLog,
    store: &'a TestStore,
    work: WorkItem,
    before: Arc<State>,
    deadline: Instant,
    /// All contents that the run has worked on.
    blobs: BTreeSet<BlobId>,
    /// Why the next steps are skipped.
    skips_because: Option<&'static str>,
    /// The failed step's kind and reason, until the failure steps begin.
    failure: Option<String>,
    is_complete: bool,
    result: RouteTest,
}

fn stopped(reason: String) -> Setback {
    (TestedStepOutcome::Stopped, reason)
}

impl<'a> TestRun<'a> {
    pub(super) fn new(
        steps: &'a Steps,
        real: &'a Steps,
        log: &'a PrivateLog,
        store: &'a TestStore,
        work: WorkItem,
    ) -> Self {
        let (account, file) = (&work.event.account, work.event.file());
        let result = RouteTest {
            account: account.to_string(),
            file: file.map(|file| shown(account, account, &file.path, file.length)),
            outcome: RouteTestOutcome::Passed,
            ..RouteTest::default()
        };
        let (blobs, before) = (file.iter().map(|file| file.blob).collect(), log.view().state);
        let deadline = Instant::now() + RouteTest::DEADLINE;
        Self {
            steps,
            real,
            log,
            store,
            work,
            before,
            deadline,
            blobs,
            skips_because: None,
            failure: None,
            is_complete: true,
            result,
        }
    }

    pub(super) async fn finish(mut self) -> Result<RouteTest, TestError> {
        let route = Arc::clone(&self.work.event.route);
        for (step, index) in route.steps.iter().zip(0..) {
            let (outcome, detail, files) = match self.advance(step, index).await {
                Ok(Tested { outcome, detail, at_site, remark }) => {
                    self.result.remarks.extend(remark);
                    (outcome, detail, at_site.unwrap_or_else(|| self.files()))
                }
                Err((outcome, reason)) => (outcome, reason, TestedFiles::default()),
            };
            if let Some(reason) = self.log.release(&self.work) {
                let held = format!("A real run would be held at step {} until a person decides: {reason}", index + 1);
                self.result.remarks.push(format!("{held}. The test has continued as after a release."));
            }
            self.result.steps.push(TestedStep { step: index, kind: step.kind().to_owned(), outcome, detail, files });
        }
        if self.log.view().state.has_excluded_every_delivery(&self.work.event) {
            self.result
                .remarks
                .push("The conditions exclude every delivery, so a real run would deliver nothing.".to_owned());
        }
        self.check_skipped_failure_steps(&route.steps);
        let Self { log, work, before, blobs, is_complete, mut result, .. } = self;
        if is_complete {
            let remains = Remains { before, after: log.view().state, event: work.event, targets: log.targets(), blobs };
            let (stays, removed) = tokio::task::spawn_blocking(move || remains.compare()).await.map_err(failed)?;
            (result.stays, result.removed) = (Some(stays), Some(removed));
        } else if result.outcome == RouteTestOutcome::Passed {
            result.outcome = RouteTestOutcome::Incomplete;
        }
        Ok(result)
    }

    /// Otherwise a missing value would show only on the day on which the alarm is needed.
    fn check_skipped_failure_steps(&mut self, steps: &[Step]) {
        for (step, tested) in steps.iter().zip(&self.result.steps).skip_while(|(step, _)| **step != Step::OnFailure) {
            if tested.outcome == TestedStepOutcome::Skipped
                && may_use_partner(step)
                && let Some(change) = StepChange::of(step)
                && let Err(error) = checked_for_partner(&self.before, &self.work.event.account, &change)
            {
                let remark = format!("After a failure, the step {} would fail too: {}.", step.kind(), error.message);
                self.result.remarks.push(remark);
            }
        }
    }

    /// The files that the next step gets.
    fn files(&mut self) -> TestedFiles {
        let (files, account) = (self.log.view().state.runs.work_files(&self.work.event), &self.work.event.account);
        self.blobs.extend(files.iter().map(|one| one.file.blob));
        files.iter().map(|one| shown(account, &one.account, &one.file.path, one.file.length)).collect()
    }

    async fn advance(&mut self, step: &Step, index: u32) -> Result<Tested, Setback> {
        if *step == Step::OnFailure {
            return self.begin_failure_steps();
        }
        let has_no_files = self.steps.is_skipped(&self.work, step).then_some("there are no files");
        let is_excluded = self.log.view().state.runs.is_excluded(&self.work.event, index as usize);
        if let Some(reason) = self.skips_because.or(has_no_files).or(is_excluded.then_some("its condition is not met"))
        {
            return Err((TestedStepOutcome::Skipped, reason.to_owned()));
        }
        let tested = self.attempt(step, index).await;
        match &tested {
            Ok(_) if step.kind() == "reconcile" => self.stop("the step needs the report, which a test does not write"),
            Ok(_) if StepEffects::of(step).next == NextFiles::OfProgram => {
                self.stop("the step needs the results of a program, which a test does not run");
            }
            Ok(_) => {}
            Err((TestedStepOutcome::Failed, reason)) => {
                self.result.outcome = RouteTestOutcome::Failed;
                self.failure = Some(format!("{}: {reason}", step.kind()));
                self.skips_because = Some("an earlier step failed");
            }
            Err(_) => self.stop("the test stopped at an earlier step"),
        }
        tested
    }

    fn stop(&mut self, reason: &'static str) {
        (self.is_complete, self.skips_because) = (false, Some(reason));
    }

    fn begin_failure_steps(&mut self) -> Result<Tested, Setback> {
        let Some(work) = self.failure.take().and_then(|reason| self.log.fail(&self.work, &reason)) else {
            return Err((TestedStepOutcome::Skipped, (*self.skips_because.get_or_insert("no step failed")).to_owned()));
        };
        (self.work, self.skips_because) = (work, None);
        Ok(Tested::new(TestedStepOutcome::Ran, "a step failed, so the steps below follow".to_owned()))
    }

    async fn attempt(&self, step: &Step, index: u32) -> Result<Tested, Setback> {
        let files = self.log.view().state.runs.work_files(&self.work.event);
        let bytes: u64 = files.iter().map(|one| one.file.length).sum();
        if reads_contents(step) && bytes > BYTES_MAX {
            return Err(stopped(format!(
                "the files have {bytes} bytes, but a test reads at most {BYTES_MAX}: test with a smaller file"
            )));
        }
        if let Step::Command { program, .. } = step {
            self.real.check_program(program).map_err(|failure| self.setback(failure))?;
        }
        let (progress, watch) = (Progress::unwatched(), self.steps.watch.run(&self.work, WorkerId(0)));
        let (run, seen) = (StepRun::new(self.steps, &self.work, index, &progress), watch.step(index, step.kind()));
        let tested = timeout_at(self.deadline, Box::pin(run.test(step, &seen))).await;
        let seconds = RouteTest::DEADLINE.as_secs();
        let tested = tested.map_err(|_| stopped(format!("the test has reached its limit of {seconds} s")))?;
        tested.map_err(|failure| self.setback(failure))
    }

    fn setback(&self, failure: StepFailure) -> Setback {
        match failure {
            _ if self.store.is_full() => stopped(format!(
                "the results exceed {BYTES_MAX} bytes, which is the limit of a test: test with a smaller file"
            )),
            StepFailure::Failed { message, retryable: false } => (TestedStepOutcome::Failed, message),
            StepFailure::Failed { message, .. }
            | StepFailure::Postponed { message, .. }
            | StepFailure::OutcomeUnknown { message } => {
                (TestedStepOutcome::Failed, format!("{message} (a real run would try again before it fails)"))
            }
            StepFailure::Waiting { message, .. } => stopped(format!("a real run would wait here: {message}")),
            StepFailure::Internal { message } => stopped(format!("the cluster could not run the step: {message}")),
            StepFailure::LeaseLost | StepFailure::Stopped => stopped("the test has lost its run".to_owned()),
        }
    }
}
