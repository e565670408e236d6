//! The `send` step. The log records a doubt just before the one act that the partner can see, and the delivery just after it.
//!
//! An attempt that finds a doubt asks the site. Only if the site cannot tell either does an operator have to decide.

use std::collections::BTreeSet;

use flotilla_client::api::SendStep;
use flotilla_model::{FilePath, RunChange};
use flotilla_remote::{CommitError, Delivery, Finding, Session, SiteError, Source};

use super::{Report, StepFailure, StepRun, listed};

impl From<SiteError> for StepFailure {
    fn from(error: SiteError) -> Self {
        Self::Failed { retryable: error.is_retryable(), message: error.to_string() }
    }
}

impl StepRun<'_> {
    pub(super) async fn connect(&self, site: &str) -> Result<Session, StepFailure> {
        let session = self.steps.services.site(site).map_err(StepFailure::permanent)?.connect().await;
        self.answer_of(site, session)
    }

    /// Notes whether the site has let this node in. Over HTTPS only the first request shows that.
    pub(super) fn answer_of<T>(&self, site: &str, answer: Result<T, SiteError>) -> Result<T, StepFailure> {
        if matches!(
            answer,
            Ok(_)
                | Err(SiteError::Unreachable { .. }
                    | SiteError::Interrupted { .. }
                    | SiteError::Refused { .. }
                    | SiteError::Invalid { .. })
        ) {
            self.steps.services.note(site, &answer);
        }
        Ok(answer?)
    }

    pub(super) async fn send(&self, step: &SendStep, paths: Vec<FilePath>) -> Report {
        let mut names = BTreeSet::new();
        if let Some(path) = paths.iter().find(|path| !names.insert(*path)) {
            return Err(StepFailure::permanent(format!(
                "several files would be named {path}: use {{folder}} or {{counter}}"
            )));
        }
        let (noted, key) = (self.noted(), self.steps.idempotency_key(&self.work.event, self.index));
        let sent = format!("sent {} to {}", listed(paths.iter()), step.site);
        if noted.done as usize >= paths.len() {
            return Ok(sent);
        }
        let (session, mut proof) = (self.connect(&step.site).await?, String::new());
        for (position, (one, path)) in (0..).zip(self.files.iter().zip(&paths)).skip(noted.done as usize) {
            let (length, sha256, id) = (one.file.length, one.file.sha256.0, format!("{key}-{position}"));
            let delivery = Delivery { path: path.to_string(), id, length, sha256, replaces: step.replaces };
            let is_in_doubt = noted.is_in_doubt && position == noted.done;
            proof = match if is_in_doubt { session.find_out(&delivery).await? } else { Finding::NotDelivered } {
                Finding::Delivered => "found at the site after an interruption".to_owned(),
                Finding::NotDelivered => {
                    self.deliver(&step.site, &session, &delivery, &self.source(&one.file), position).await?
                }
                Finding::Unknown => {
                    let message = format!(
                        "the delivery of {path} to {} was interrupted, and the file is not there: ask the partner whether they have taken it",
                        step.site
                    );
                    return Err(StepFailure::OutcomeUnknown { message });
                }
            };
            self.change(RunChange::Progress { done: position + 1, is_in_doubt: false }).await?;
        }
        Ok(format!("{sent}: {proof}"))
    }

    async fn deliver(
        &self,
        site: &str,
        session: &Session,
        delivery: &Delivery,
        source: &dyn Source,
        position: u32,
    ) -> Report {
        let staged = self.answer_of(site, session.stage(delivery, source).await)?;
        self.change(RunChange::Progress { done: position, is_in_doubt: true }).await?;
        match session.commit(staged, source).await {
            Ok(proof) => Ok(proof),
            Err(CommitError::NotDone(error)) => {
                self.change(RunChange::NotDelivered).await?;
                Err(error.into())
            }
            // The doubt stays for the next attempt.
            Err(CommitError::Unknown(error)) => {
                Err(StepFailure::retryable(format!("{} may have been delivered: {error}", delivery.path)))
            }
        }
    }
}
