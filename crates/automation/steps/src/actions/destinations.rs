//! A `send` step with several destinations. The step runs twice: to start an event for each destination, and when all have delivered.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_model::{AccountName, BranchProgress, Destination, RunChange, Step};
use flotilla_routes::{
    Naming, SendStep, SendWait, StepChange, TestedFile, TestedFiles, TestedStepOutcome, wait_before_numbering,
};

use super::{Report, StepFailure, StepRun, Tested, listed, settings_of};

impl StepRun<'_> {
    pub(super) async fn send_to_each(&self, step: &Step) -> Report {
        let mut before = None;
        loop {
            match self.state().runs.branch_progress(self.work.event.id, self.index) {
                BranchProgress::Starting { started } if before == Some(started) => {
                    return Err(StepFailure::internal("the log has not started the deliveries"));
                }
                BranchProgress::Starting { started } => {
                    before = Some(started);
                    if started == 0 {
                        self.number_for_all(&self.with_partner_values(step, settings_of(step)?)?).await?;
                    }
                    self.change(RunChange::StartDeliveries).await?;
                }
                // The state blocks the event instead, and wakes it when the deliveries have ended.
                // The partner's page recognises these words, and then reports no delay.
                BranchProgress::Waiting => return Err(self.waiting("waiting for its deliveries".to_owned())),
                BranchProgress::Delivered(all) => {
                    let names: Vec<_> = all.iter().map(Destination::to_string).collect();
                    if names.len() < step.destinations().len() {
                        return Ok(format!("delivered to {}; the other deliveries were given up", names.join(", ")));
                    }
                    return Ok(format!("delivered to all destinations: {}", names.join(", ")));
                }
            }
        }
    }

    /// A file has the same `{counter}` everywhere, so no destination sees a gap. At a site with `in_order`, the numbers also rise.
    async fn number_for_all(&self, change: &StepChange) -> Result<(), StepFailure> {
        let naming = Naming::of(change, self.files.len());
        if let (StepChange::Send(step), Some(_)) = (change, naming.counter()) {
            for site in [&step.site].into_iter().chain(&step.sites).filter(|site| self.is_in_order(site)) {
                let event = Arc::clone(&self.work.event);
                let site = site.clone();
                let wait = self.computed(move |state, _| Ok(wait_before_numbering(state, &event, &site, now_ms())));
                if let Some(SendWait { reason, delay_ms }) = wait.await? {
                    return Err(StepFailure::Waiting { message: reason, delay_ms });
                }
            }
        }
        self.take_numbers(naming).await
    }

    /// Tests all destinations at the same time, so that the report covers each of them even if one does not answer.
    pub(super) async fn test_each(&self, change: &StepChange, step: &SendStep) -> Result<Tested, StepFailure> {
        self.take_numbers(Naming::of(change, self.files.len())).await?;
        let all = step.destinations();
        let tests =
            futures::future::join_all(all.iter().map(|(destination, single)| self.test_one(destination, single)));
        let mut details = Vec::new();
        let mut remarks = Vec::new();
        let mut files = TestedFiles::default();
        let mut has_failed = false;
        let mut outcome = TestedStepOutcome::NotRun;
        for ((destination, _), result) in all.iter().zip(tests.await) {
            match result {
                Ok(tested) => {
                    details.push(tested.detail);
                    remarks.extend(tested.remark);
                    let at_site = tested.at_site.unwrap_or_default();
                    files.total += at_site.total;
                    files.items.extend(at_site.items);
                    if tested.outcome == TestedStepOutcome::LoggedIn {
                        outcome = tested.outcome;
                    }
                }
                Err(failure) => {
                    let reason = match &failure {
                        StepFailure::Waiting { message, .. } => message.as_str(),
                        other => other.reported().unwrap_or_default(),
                    };
                    details.insert(0, format!("the delivery to {destination} would fail: {reason}"));
                    has_failed = true;
                }
            }
        }
        if has_failed {
            return Err(StepFailure::permanent(details.join(". ")));
        }
        let remark = (!remarks.is_empty()).then(|| remarks.join(" "));
        files.items.truncate(TestedFiles::ITEMS_MAX);
        Ok(Tested { at_site: Some(files), remark, ..Tested::new(outcome, details.join(". ")) })
    }

    async fn test_one(&self, destination: &Destination, single: &StepChange) -> Result<Tested, StepFailure> {
        if let StepChange::Send(step) = single {
            return Box::pin(self.test_send(single, step)).await;
        }
        let account = AccountName::parse(&destination.name).map_err(StepFailure::permanent)?;
        let paths = self.paths(single).await?;
        let mut files = Vec::new();
        for (one, path) in self.files.iter().zip(&paths) {
            self.state().check_target(&account, path, one.file.length).map_err(StepFailure::permanent)?;
            files.push(TestedFile {
                account: Some(account.to_string()),
                path: path.to_string(),
                size_bytes: one.file.length,
            });
        }
        let detail = format!("a real run would give {} to {destination}", listed(paths.iter()));
        Ok(Tested { at_site: Some(files.into_iter().collect()), ..Tested::new(TestedStepOutcome::NotRun, detail) })
    }
}
