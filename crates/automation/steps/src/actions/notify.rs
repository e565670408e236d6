//! The `notify` step. A repeated mail has the same `Message-ID`, so mail programs show it once.

use flotilla_api::NotifyStep;
use flotilla_model::RunChange;
use flotilla_routes::Placeholders;

use super::{Report, StepFailure, StepRun};

/// Subject and body.
const USUAL: [&str; 2] = ["Flotilla: files of {account}", "Account: {account}\nEvent: {event}\n\n{files}\n"];
const OF_FAILURE: [&str; 2] =
    ["Flotilla: a route of {account} has failed", "Account: {account}\nEvent: {event}\nReason: {reason}\n\n{files}\n"];

impl StepRun<'_> {
    pub(super) async fn notify(&self, step: &NotifyStep) -> Report {
        let mailer = self.steps.services.mailer(&step.mail).map_err(StepFailure::permanent)?;
        let failure = self.state().run_failure(self.work.event.id).cloned();
        let values = Placeholders { reason: failure.as_ref().map_or("", |failure| &failure.reason), ..self.values() };
        let [subject, body] = if failure.is_some() { OF_FAILURE } else { USUAL };
        let subject = values.fill(step.subject.as_deref().unwrap_or(subject), 0).map_err(StepFailure::permanent)?;
        let body = values
            .fill(&step.body.as_deref().unwrap_or(body).replace("\\n", "\n"), 0)
            .map_err(StepFailure::permanent)?;
        // A run that fails again after a retry gets a new message id.
        let id = format!(
            "{}-{}",
            self.steps.idempotency_key(&self.work.event, self.index),
            failure.as_ref().map_or(0, |failure| failure.attempt)
        );
        let mut refusal = None;
        for (done, to) in (1..).zip(&step.to).skip(self.noted().done as usize) {
            match mailer.send(to, &subject, &body, &id).await {
                Ok(()) if refusal.is_none() => self.change(RunChange::Progress { done, is_in_doubt: false }).await?,
                Ok(()) => {}
                Err(error) if error.is_retryable() => return Err(StepFailure::retryable(error)),
                // The other recipients still get their mail.
                Err(error) => refusal = Some(StepFailure::permanent(error)),
            }
        }
        refusal.map_or_else(|| Ok(format!("sent a mail to {}", step.to.join(", "))), Err)
    }
}
