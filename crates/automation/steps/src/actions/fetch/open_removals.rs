//! Removals that a lost node may have requested. A file that is still there afterwards may be an identical next message.
//!
//! A mark exists from before the request until its outcome is in the log. Known mailboxes have [lasting marks](super::identical_messages).

use flotilla_actors::ports::ProposalError;
use flotilla_model::{BlobId, EventId, EventState, Feature, FetchedFile, RemoteFate, RunChange, Sha256};
use flotilla_sites::Session;

use super::super::StepFailure;
use super::Fetching;
use super::known::hash;

pub(super) const REMOVED_ELSEWHERE: &str = "another run has removed it, or found it gone";

fn mark_name(blob: BlobId) -> Sha256 {
    hash(&blob.to_string())
}

/// The value of a mark begins with its event, so that any run can look up whether that attempt still works.
fn mark_value(event: EventId, attempt: u32) -> Sha256 {
    let mut value = hash(&format!("{event} {attempt}"));
    value.0[..8].copy_from_slice(&event.0.to_le_bytes());
    value
}

impl Fetching<'_> {
    pub(super) async fn open_removals(&self, session: &Session, files: &[(&str, BlobId)]) -> Result<(), StepFailure> {
        if !self.can_hold_files() || !self.run.state().formats().has(Feature::BalancedDays) {
            return Ok(());
        }
        let needs_mark = |path: &str| self.tests_downloads(session, path) && !self.is_in_mailbox(path);
        let blobs: Vec<_> = files.iter().filter(|(path, _)| needs_mark(path)).map(|(_, blob)| *blob).collect();
        self.mark_removals(&blobs, self.own_value()).await
    }

    /// Call this once the outcomes are in the log. It also takes the marks that a lost node has left for these files.
    pub(super) async fn close_removals(&self, files: &[(&str, BlobId)]) -> Result<(), StepFailure> {
        let blobs: Vec<_> =
            files.iter().map(|(_, blob)| *blob).filter(|blob| self.removal_value(*blob).is_some()).collect();
        self.mark_removals(&blobs, FetchedFile::FREE_NAME).await
    }

    async fn mark_removals(&self, blobs: &[BlobId], value: Sha256) -> Result<(), StepFailure> {
        if blobs.is_empty() {
            return Ok(());
        }
        let source = FetchedFile::OPEN_REMOVALS;
        let marking = |blob: &BlobId| self.run.command(RunChange::MarkAtSite { source, name: mark_name(*blob), value });
        let answers = self.run.propose_together(&blobs.iter().map(marking).collect::<Vec<_>>()).await?;
        answers.into_iter().try_for_each(|answer| answer.map_err(|rejection| ProposalError::Rejected(rejection).into()))
    }

    fn removal_value(&self, blob: BlobId) -> Option<Sha256> {
        self.run.state().runs.fetched().get(&(FetchedFile::OPEN_REMOVALS, mark_name(blob))).map(|mark| mark.version)
    }

    /// Whether an attempt has ended while it was removing the stored file.
    pub(super) fn has_abandoned_removal(&self, blob: BlobId) -> bool {
        self.removal_value(blob).is_some_and(|value| !self.is_of_running_attempt(value))
    }

    /// Whether another run is removing the stored file. Its request may already have exposed a next message.
    pub(super) fn is_removed_elsewhere(&self, blob: BlobId) -> bool {
        self.removal_value(blob).is_some_and(|value| value != self.own_value() && self.is_of_running_attempt(value))
    }

    /// Whether another run explains why the stored file of this row has disappeared during a download. In a known mailbox, the download
    /// may have consumed a further message all the same.
    pub(super) async fn was_removed_elsewhere(&self, path: &str, row: FetchedFile) -> Result<bool, StepFailure> {
        if self.is_in_mailbox(path) {
            return Ok(false);
        }
        // The other run's mark precedes its request, but this node may not have applied it yet.
        self.run.steps.log.latest().await?;
        let is_deleted = |now: FetchedFile| now.blob == row.blob && now.fate == RemoteFate::Deleted;
        Ok(self.is_removed_elsewhere(row.blob) || self.latest_row(path).is_some_and(is_deleted))
    }

    fn own_value(&self) -> Sha256 {
        mark_value(self.run.work.event.id, self.run.work.lease.attempt)
    }

    fn is_of_running_attempt(&self, value: Sha256) -> bool {
        let id = EventId(u64::from_le_bytes(std::array::from_fn(|index| value.0[index])));
        self.run
            .state()
            .queue
            .events()
            .get(&id)
            .is_some_and(|event| matches!(event.state, EventState::Leased(_)) && value == mark_value(id, event.attempt))
    }
}
