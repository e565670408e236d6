//! The `send` step. A delivery is logged as in doubt just before the only action that is visible to the partner, and as done just after it.
//!
//! An attempt that finds a delivery in doubt checks the site. An operator has to decide only if that check is inconclusive.

use std::collections::BTreeSet;

use flotilla_api::SendStep;
use flotilla_clock::now_ms;
use flotilla_integrations::ConnectError;
use flotilla_model::{FilePath, RunChange};
use flotilla_sites::{CommitError, CommitOutcome, Delivery, Session, SiteError, Source};

use super::{Report, StepFailure, StepRun, listed};

/// A run waits this long for a site that is held back. It then fails, so that the failure-handling steps can notify an operator.
const HELD_BACK_MS_MAX: u64 = 3_600_000;

impl From<SiteError> for StepFailure {
    fn from(error: SiteError) -> Self {
        Self::Failed { retryable: error.is_retryable(), message: error.to_string() }
    }
}

pub(super) fn check_distinct(paths: &[FilePath]) -> Result<(), StepFailure> {
    let mut names = BTreeSet::new();
    paths.iter().find(|path| !names.insert(*path)).map_or(Ok(()), |path| {
        Err(StepFailure::permanent(format!("several files would be named {path}: use {{folder}} or {{counter}}")))
    })
}

impl StepRun<'_> {
    pub(super) async fn connect(&self, site: &str) -> Result<Session, StepFailure> {
        let has_waited_enough = now_ms().saturating_sub(self.work.event.created_ms) > HELD_BACK_MS_MAX;
        Box::pin(self.steps.services.connect(site)).await.map_err(|error| match error {
            ConnectError::HeldBack(reason) if !has_waited_enough => self.waiting(reason),
            ConnectError::Site(error) => error.into(),
            other => StepFailure::permanent(other),
        })
    }

    /// Records in the cluster whether the site has responded. Over HTTPS, only a request can show that.
    pub(super) async fn answer_of<T>(&self, site: &str, answer: Result<T, SiteError>) -> Result<T, StepFailure> {
        Box::pin(self.steps.services.note_site(site, answer.as_ref().err())).await;
        Ok(answer?)
    }

    pub(super) async fn send(&self, step: &SendStep, paths: Vec<FilePath>) -> Report {
        check_distinct(&paths)?;
        let mut report = self.send_rest(step, &paths).await;
        let delivered = paths.len().min(self.noted().done as usize);
        if let Err(StepFailure::Failed { message, .. } | StepFailure::OutcomeUnknown { message }) = &mut report
            && delivered > 0
        {
            *message += &format!(
                "; already delivered: {}. A retry skips these; after a discard, a new run can send them again",
                listed(self.files.iter().take(delivered).map(|one| &one.file.path))
            );
        }
        report
    }

    async fn send_rest(&self, step: &SendStep, paths: &[FilePath]) -> Report {
        let (noted, key) = (self.noted(), self.steps.idempotency_key(&self.work.event, self.index));
        let sent = format!("sent {} to {}", listed(paths.iter()), step.site);
        if noted.done as usize >= paths.len() {
            return Ok(sent);
        }
        let (session, mut proof) = (self.connect(&step.site).await?, String::new());
        for (position, (one, path)) in (0..).zip(self.files.iter().zip(paths)).skip(noted.done as usize) {
            let (length, sha256, id) = (one.file.length, one.file.sha256.0, format!("{key}-{position}"));
            let delivery = Delivery { path: path.to_string(), id, length, sha256, replaces: step.replaces };
            let source = self.source(&one.file);
            proof = if noted.is_in_doubt && position == noted.done {
                Box::pin(self.settle(&step.site, &session, &delivery, &source)).await?
            } else {
                Box::pin(self.deliver(&step.site, &session, &delivery, &source, position)).await?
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
        let doubt = RunChange::Progress { done: position, is_in_doubt: true };
        let staged = match session.stage(delivery, source).await {
            Err(error @ SiteError::Vanished(_)) => {
                self.change(doubt).await?;
                return Err(unknown(delivery, site, &error));
            }
            staged => self.answer_of(site, staged).await?,
        };
        self.change(doubt).await?;
        match session.commit(staged, source).await {
            Ok(proof) => Ok(proof),
            Err(CommitError::NotDone(error)) => {
                self.change(RunChange::NotDelivered).await?;
                self.answer_of(site, Err(error)).await
            }
            // The partner has received a file, and checking again cannot show whether it is correct.
            Err(CommitError::Unknown(
                error @ (SiteError::Damaged(_) | SiteError::WrongSize { .. } | SiteError::Incomplete(_)),
            )) => Err(unknown(delivery, site, &error)),
            // The delivery remains in doubt for the next attempt.
            Err(CommitError::Unknown(error)) => {
                Err(StepFailure::retryable(format!("{} may have been delivered: {error}", delivery.path)))
            }
        }
    }

    /// Resolves an in-doubt delivery. After a failure it stays in doubt, because the earlier attempt's request may still take effect.
    async fn settle(&self, site: &str, session: &Session, delivery: &Delivery, source: &dyn Source) -> Report {
        let mut finding = self.answer_of(site, session.find_out(delivery).await).await?;
        if finding == CommitOutcome::NotDelivered {
            let error = match session.stage_again(delivery, source).await {
                Ok(staged) => match session.commit(staged, source).await {
                    Ok(proof) => return Ok(proof),
                    Err(CommitError::NotDone(error) | CommitError::Unknown(error)) => error,
                },
                Err(error) => error,
            };
            finding = self.answer_of(site, session.find_out(delivery).await).await?;
            match finding {
                CommitOutcome::Delivered => {}
                _ if !error.is_retryable() => return Err(unknown(delivery, site, &error)),
                _ => return Err(StepFailure::retryable(format!("{} may have been delivered: {error}", delivery.path))),
            }
        }
        match finding {
            CommitOutcome::Delivered => Ok("found at the site after an interruption".to_owned()),
            _ => {
                let seen = session.describe_target(delivery).await;
                Err(unknown(delivery, site, &format!("it was interrupted, and {seen}")))
            }
        }
    }
}

fn unknown(delivery: &Delivery, site: &str, cause: &dyn std::fmt::Display) -> StepFailure {
    StepFailure::OutcomeUnknown { message: format!("the delivery of {} to {site} is in doubt: {cause}", delivery.path) }
}
