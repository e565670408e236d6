//! Runs a step in a test on a copy, as its kind declares.

use std::collections::BTreeSet;

use flotilla_model::Step;
use flotilla_routes::{
    InTest, Naming, NextFiles, SendStep, StepChange, StepEffects, StepKind, TestedFile, TestedFiles, TestedStepOutcome,
};
use flotilla_sites::{Session, SiteUse, TransferOptions};

use super::{StepFailure, StepRun, listed, settings_of};
use crate::instrumentation::StepWatch;

/// A step that has succeeded in a test.
pub(crate) struct Tested {
    pub(crate) outcome: TestedStepOutcome,
    pub(crate) detail: String,
    /// The files that a `send` step would deliver.
    pub(crate) at_site: Option<TestedFiles>,
    /// A reason why a real run could end differently.
    pub(crate) remark: Option<String>,
}

impl Tested {
    pub(crate) fn new(outcome: TestedStepOutcome, detail: String) -> Self {
        Self { outcome, detail, at_site: None, remark: None }
    }
}

/// Whether the step reads the contents of its files in a test.
pub(crate) fn reads_contents(step: &Step) -> bool {
    StepKind::of(step).in_test == InTest::Runs && StepEffects::of(step).reads_contents
}

impl StepRun<'_> {
    pub(crate) async fn test(&self, step: &Step, seen: &StepWatch<'_>) -> Result<Tested, StepFailure> {
        if let Some(report) = self.refuse_held_files(step) {
            return Ok(Tested::new(TestedStepOutcome::Skipped, report?));
        }
        self.check_partner_values(step)?;
        let change = self.with_partner_values(step, settings_of(step)?)?;
        // Some steps have checks that need the node's clients.
        match &change {
            StepChange::Send(send) if step.has_several_destinations() => return self.test_each(&change, send).await,
            StepChange::Send(send) => return self.test_send(&change, send).await,
            StepChange::Fetch(fetch) => {
                let naming = Naming::of(&change, self.files.len());
                return Box::pin(self.test_fetch(fetch, naming)).await;
            }
            StepChange::Share(share) => self.check_share(share)?,
            StepChange::Notify(notify) => {
                self.steps.services.mailer(&notify.mail).map_err(StepFailure::permanent)?;
                notify
                    .with_operators(&self.state())
                    .to
                    .iter()
                    .try_for_each(|to| flotilla_integrations::check_address(to))
                    .map_err(StepFailure::permanent)?;
            }
            _ => {}
        }
        let kind = StepKind::of(step);
        let stays_in_work_area = kind.effects.next == NextFiles::Renamed && self.work.event.route.has_work_area();
        match kind.in_test {
            InTest::Simulated if !stays_in_work_area => self.simulated(step, seen).await,
            InTest::Runs | InTest::Simulated => self.really(step, seen).await,
            InTest::NotRun => {
                Ok(Tested::new(TestedStepOutcome::NotRun, format!("a real run would {}", change.real_effect())))
            }
        }
    }

    async fn really(&self, step: &Step, seen: &StepWatch<'_>) -> Result<Tested, StepFailure> {
        Ok(Tested::new(TestedStepOutcome::Ran, Box::pin(self.run(step, seen)).await?))
    }

    /// The step runs as usual, but its commands reach only the copy of the state.
    async fn simulated(&self, step: &Step, seen: &StepWatch<'_>) -> Result<Tested, StepFailure> {
        let report = Box::pin(self.run(step, seen)).await?;
        Ok(Tested::new(TestedStepOutcome::Simulated, format!("only in the copy: {report}")))
    }

    pub(super) async fn test_send(&self, change: &StepChange, step: &SendStep) -> Result<Tested, StepFailure> {
        self.take_numbers(Naming::of(change, self.files.len())).await?;
        let paths = self.paths(change).await?;
        if let Some(tested) = self.test_of_closed_site(&step.site) {
            return Ok(tested);
        }
        if self.sends_as2(step) {
            return self.test_as2(step, &paths).await;
        }
        let plan = Box::pin(self.plan_send(step, &paths)).await?;
        let names = listed(paths.iter());
        let session = self.log_in(&step.site).await?;
        let commands = [plan.before.concat(), plan.after.concat()].concat();
        session.check_options(&TransferOptions { commands, as_text: step.as_text, ..TransferOptions::default() })?;
        let targets: Vec<_> =
            paths.iter().chain(plan.triggers.iter().map(|one| &one.path)).map(ToString::to_string).collect();
        let checked = &targets[..targets.len().min(TestedFiles::ITEMS_MAX)];
        let mut untested = self.check_folders(&step.site, &session, checked).await?;
        for path in checked {
            Box::pin(session.check_partner_writes(path)).await?;
        }
        if !step.replaces {
            self.check_free_names(&step.site, &session, checked).await?;
            if session.is_ftp_tree() {
                untested += "; FTP cannot reserve a name, so use names that no other program writes there";
            } else if !session.has_stored_files() {
                untested += "; an API may replace an earlier file of the same name, so use unique names";
            }
        }
        if self.needs_visible_names(step) {
            let without_triggers = &checked[..checked.len().min(paths.len())];
            untested += &self.check_visible_names(&step.site, &session, without_triggers).await?;
        }
        Box::pin(self.check_unseen_names(step, &session, checked, &[])).await?;
        let remark = (checked.len() < targets.len())
            .then(|| format!("Only the first {} names were checked at {}.", checked.len(), step.site));
        let at_site = self.files.iter().zip(&paths).map(|(one, path)| TestedFile {
            account: None,
            path: path.to_string(),
            size_bytes: one.file.length,
        });
        let detail =
            format!("logged in to {}; a real run would deliver {names}{}{untested}", step.site, plan.in_words());
        Ok(Tested { outcome: TestedStepOutcome::LoggedIn, detail, at_site: Some(at_site.collect()), remark })
    }

    /// Returns what the site does not reveal, as the end of a report.
    pub(super) async fn check_use(&self, site: &str, session: &Session, usage: SiteUse) -> Result<String, StepFailure> {
        let untested = self.answer_of(site, Box::pin(session.check_use(&usage)).await).await?;
        Ok(untested.map(|text| format!("; {text}")).unwrap_or_default())
    }

    async fn check_folders(&self, site: &str, session: &Session, paths: &[String]) -> Result<String, StepFailure> {
        let folders: BTreeSet<_> =
            paths.iter().map(|path| path.rsplit_once('/').unwrap_or_default().0.to_owned()).collect();
        let mut untested = BTreeSet::new();
        for folder in folders {
            untested.insert(self.check_use(site, session, SiteUse::Send(folder)).await?);
        }
        Ok(untested.into_iter().collect())
    }

    /// Returns what the site does not reveal, as the end of a report.
    async fn check_visible_names(
        &self,
        site: &str,
        session: &Session,
        paths: &[String],
    ) -> Result<String, StepFailure> {
        let mut folders = BTreeSet::new();
        let mut untested = None;
        for path in paths {
            if folders.insert(path.rsplit_once('/').unwrap_or_default().0) {
                untested = self.answer_of(site, Box::pin(session.test_visible_name(path)).await).await?.or(untested);
            }
        }
        Ok(untested.map(|text| format!("; {text}")).unwrap_or_default())
    }

    async fn check_free_names(&self, site: &str, session: &Session, paths: &[String]) -> Result<(), StepFailure> {
        let mut taken = Vec::new();
        for path in paths {
            if self.answer_of(site, Box::pin(session.refuses_name(path)).await).await? {
                taken.push(path);
            }
        }
        if taken.is_empty() {
            return Ok(());
        }
        let names = listed(taken.iter());
        Err(StepFailure::permanent(format!(
            "the site {site} already has {names}; test with another name, or set `replaces`"
        )))
    }

    /// The login counts like that of a real run, so that repeated tests cannot make the partner lock the account.
    async fn log_in(&self, site: &str) -> Result<Session, StepFailure> {
        let session = self.connect(site).await?;
        // Over HTTP, only a request shows whether the login works.
        self.answer_of(site, Box::pin(session.probe()).await).await?;
        Ok(session)
    }
}
