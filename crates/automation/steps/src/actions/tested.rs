//! Runs a step in a test on a copy, as its kind declares.

use flotilla_model::{FilePath, Step};
use flotilla_routes::{
    FetchStep, InTest, Naming, NextFiles, SendStep, StepChange, StepEffects, StepKind, TestedFile, TestedFiles,
    TestedStepOutcome,
};
use flotilla_sites::{Session, SiteError, TransferOptions};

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
            StepChange::Fetch(fetch) => return self.test_fetch(fetch).await,
            StepChange::Share(share) => self.check_share(share)?,
            StepChange::Notify(notify) => {
                self.steps.services.mailer(&notify.mail).map_err(StepFailure::permanent)?;
                notify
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
        let (session, login) = self.log_in(&step.site).await?;
        let commands = [plan.before.concat(), plan.after.concat()].concat();
        session.check_options(&TransferOptions { commands, as_text: step.as_text, ..TransferOptions::default() })?;
        let remark = if step.replaces { None } else { self.taken_names(&step.site, &session, &paths).await? };
        let at_site = self.files.iter().zip(&paths).map(|(one, path)| TestedFile {
            account: None,
            path: path.to_string(),
            size_bytes: one.file.length,
        });
        let detail = format!("{login}; a real run would deliver {names}{}", plan.in_words());
        Ok(Tested { outcome: TestedStepOutcome::LoggedIn, detail, at_site: Some(at_site.collect()), remark })
    }

    /// A taken name does not fail the test, because the file under test has often been delivered before.
    async fn taken_names(
        &self,
        site: &str,
        session: &Session,
        paths: &[FilePath],
    ) -> Result<Option<String>, StepFailure> {
        let mut taken = Vec::new();
        for path in paths.iter().take(TestedFiles::ITEMS_MAX).map(ToString::to_string) {
            match Box::pin(session.stat(&path)).await {
                Ok(Some(_)) => taken.push(path),
                // A real run also continues if the server refuses this request.
                Ok(None) | Err(SiteError::Refused(_)) => {}
                Err(error) => return self.answer_of(site, Err(error)).await,
            }
        }
        let names = listed(taken.iter());
        Ok((!taken.is_empty()).then(|| {
            format!("The site {site} already has {names}. A real run fails if a name is taken, unless the step replaces files.")
        }))
    }

    async fn test_fetch(&self, step: &FetchStep) -> Result<Tested, StepFailure> {
        let folder =
            self.values().folder(step.folder.as_deref().unwrap_or_default(), 0).map_err(StepFailure::permanent)?;
        if let Some(tested) = self.test_of_closed_site(&step.site) {
            return Ok(tested);
        }
        let options = self.fetch_options(step)?;
        let session = self.connect(&step.site).await?.downloading_with(options)?;
        self.answer_of(&step.site, Box::pin(session.listing(&folder, false)).await).await?;
        let detail = format!("logged in to {} and listed the folder; nothing was fetched", step.site);
        Ok(Tested::new(TestedStepOutcome::LoggedIn, detail))
    }

    /// The login counts like that of a real run, so that repeated tests cannot make the partner lock the account.
    async fn log_in(&self, site: &str) -> Result<(Session, String), StepFailure> {
        let session = self.connect(site).await?;
        // Over HTTP, only a request shows whether the login works.
        let report = match Box::pin(session.probe()).await {
            Err(error) if !error.concerns_site() => {
                format!("logged in to {site}, but its folder could not be checked: {error}")
            }
            answer => self.answer_of(site, answer).await.map(|()| format!("logged in to {site}"))?,
        };
        Ok((session, report))
    }
}
