//! Ties the requests that make files visible to the log entry in which the gate has admitted them.

use std::ops::Deref;

use flotilla_model::DeliveryState;
use flotilla_sites::{CommitError, Session, Source, Staged};

use super::{Outgoing, Sending};
use crate::actions::StepFailure;

/// Allows one commit. Only [`Sending::mark_in_doubt`] creates a permit.
#[must_use]
pub(super) struct CommitPermit(());

impl Sending<'_> {
    /// Logs that the files may reach the partner. Fails if the gate stops one of them, or another run has taken its name.
    pub(super) async fn mark_in_doubt(&self, files: &[Outgoing]) -> Result<CommitPermit, StepFailure> {
        let known = self.run.deliveries();
        let states = files.iter().map(|file| (file.position, DeliveryState::InDoubt)).collect();
        self.record(states).await?;
        if let Some(failure) = Box::pin(self.keep_unseen_names(files)).await? {
            let mut untried: Vec<_> = files.iter().map(|file| (file.position, known.state_of(file.position))).collect();
            untried.retain(|(_, state)| *state == DeliveryState::NotDelivered);
            self.record(untried).await?;
            Box::pin(self.free_unseen_names(files)).await?;
            return Err(failure);
        }
        Ok(CommitPermit(()))
    }
}

/// A session whose commits require a permit. Its methods hide those of [`Session`] with the same names.
pub(super) struct GatedSession(Session);

impl GatedSession {
    pub(super) fn new(session: Session) -> Self {
        Self(session)
    }

    pub(super) async fn commit(
        &self,
        _permit: CommitPermit,
        staged: Staged,
        source: &dyn Source,
    ) -> Result<String, CommitError> {
        self.0.commit(staged, source).await
    }

    pub(super) async fn commit_in_order(
        &self,
        _permit: CommitPermit,
        files: Vec<(Staged, &dyn Source)>,
    ) -> Vec<Result<String, CommitError>> {
        self.0.commit_in_order(files).await
    }
}

impl Deref for GatedSession {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.0
    }
}
