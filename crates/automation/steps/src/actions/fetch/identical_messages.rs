//! A mailbox's next message may have the name, size, time and contents of the stored one. It is stored again, and the gate holds it.
//!
//! A file that has stayed looks the same, for example at a server that only pretends to remove it. So the copies of one file are
//! limited, and the last one is never removed.

use flotilla_model::{BlobId, Feature, FetchedFile, RunChange, Sha256};
use flotilla_sites::{RemoteFile, Session, SiteError};

use super::super::StepFailure;
use super::Fetching;
use super::copies::SET;
use super::known::{REPEATS_MAX, hash, repeat_version, repeats_in};
use super::one_file::{After, Downloaded};
use super::other_steps::FetchPlace;
use super::tally::Tally;

pub(super) const TOO_MANY_REPEATS: &str = "left at the site, because the same contents have followed each removal. \
    Ask the partner how many were sent, release or reject the held copies, and remove the file at the site";
pub(super) const UNANSWERED: &str = "left at the site: its removal got no answer or was interrupted, so this may be a second message \
    with the same contents. If the server is no mailbox, set the step's `skip_second_read`. Otherwise ask the partner how many were sent, \
    upload the stored file again if it is due twice, and remove the file at the site";

impl Fetching<'_> {
    pub(super) fn can_hold_files(&self) -> bool {
        !self.run.work.event.route.passes_on() && self.run.state().formats().has(Feature::OutsideServers)
    }

    /// The mark's value stands for the stored file whose removal may have taken effect.
    fn removal_mark(&self, path: &str) -> Sha256 {
        hash(&format!("removal {} {path}", self.address()))
    }

    /// Makes the next download of this name count as a further message, also in a later run.
    pub(super) async fn note_removal(&self, session: &Session, path: &str, blob: BlobId) -> Result<(), StepFailure> {
        if !session.may_be_mailbox() || !self.can_hold_files() {
            return Ok(());
        }
        self.set_mark(self.removal_mark(path), hash(&blob.to_string())).await
    }

    /// Marks are never forgotten, so the names of a site share 65,536 of them.
    fn intent_mark(&self, path: &str) -> Sha256 {
        hash(&format!("removing {} {:?}", self.address(), &hash(path).0[..2]))
    }

    fn unanswered_mark(&self, path: &str) -> Sha256 {
        hash(&format!("unanswered {}", self.intent_mark(path)))
    }

    fn failure_mark(&self, path: &str) -> Sha256 {
        hash(&format!("failed {}", self.intent_mark(path)))
    }

    /// Announces the removals in known mailboxes, because the node may die before it can record their outcome.
    pub(super) async fn announce_removals(&self, files: &[(&str, BlobId)]) -> Result<(), StepFailure> {
        let source = self.known.sources.of_marks();
        let mut commands = Vec::new();
        for (path, blob) in files.iter().filter(|(path, _)| self.is_in_mailbox(path)) {
            let name = self.intent_mark(path);
            commands.push(self.run.command(RunChange::MarkAtSite { source, name, value: hash(&blob.to_string()) }));
        }
        if commands.is_empty() || !self.can_hold_files() {
            return Ok(());
        }
        self.run.propose_together(&commands).await.map(drop)
    }

    /// Withdraws the announcement of a removal that has not taken place.
    pub(super) async fn withdraw_removal(&self, path: &str, blob: BlobId) -> Result<(), StepFailure> {
        let name = self.intent_mark(path);
        if !self.marks_blob(name, blob) {
            return Ok(());
        }
        self.run.change(RunChange::MarkAtSite { source: self.known.sources.of_marks(), name, value: SET }).await
    }

    /// A removal that failed without a clear refusal may have exposed a next message.
    ///
    /// Outside known mailboxes, no copy is stored. One broken connection would otherwise double each file of its round in the account.
    pub(super) async fn note_failed_removal(
        &self,
        session: &Session,
        path: &str,
        blob: BlobId,
        error: &SiteError,
    ) -> Result<(), StepFailure> {
        if !matches!(error, SiteError::Failed(_) | SiteError::Interrupted(_)) {
            self.withdraw_removal(path, blob).await
        } else if self.is_in_mailbox(path) {
            self.note_removal(session, path, blob).await
        } else if !session.may_be_mailbox() {
            Ok(())
        } else if matches!(error, SiteError::Interrupted(_)) {
            self.set_mark(self.unanswered_mark(path), hash(&blob.to_string())).await
        } else {
            self.set_mark(self.failure_mark(path), hash(&blob.to_string())).await
        }
    }

    fn marks_blob(&self, name: Sha256, blob: BlobId) -> bool {
        let key = (self.known.sources.of_marks(), name);
        self.run.state().runs.fetched().get(&key).is_some_and(|mark| mark.version == hash(&blob.to_string()))
    }

    pub(super) fn follows_failed_removal(&self, path: &str, blob: BlobId) -> bool {
        self.marks_blob(self.unanswered_mark(path), blob) || self.marks_blob(self.failure_mark(path), blob)
    }

    /// Whether only a person can tell the stored file from an identical message behind a removal without an answer.
    pub(super) fn doubts_removal(&self, session: &Session, path: &str, blob: BlobId) -> bool {
        (self.marks_blob(self.unanswered_mark(path), blob) || self.has_abandoned_removal(blob))
            && self.can_hold_files()
            && self.tests_downloads(session, path)
    }

    fn follows_removal(&self, path: &str, row: FetchedFile) -> bool {
        self.marks_blob(self.removal_mark(path), row.blob) || self.marks_blob(self.intent_mark(path), row.blob)
    }

    /// Whether a message that followed this file's removal could not be stored.
    pub(super) fn has_last_repeat(&self, file: &RemoteFile) -> bool {
        self.latest_row(&file.path).is_some_and(|row| repeats_in(row, file) == Some(REPEATS_MAX))
    }

    /// The version for a download with the stored contents, if it may be a further message. The cluster would ignore the row's version.
    pub(super) fn version_of_repeat(
        &self,
        session: &Session,
        download: &Downloaded<'_>,
        row: FetchedFile,
        round: &[Downloaded<'_>],
        tally: &Tally,
    ) -> Option<Sha256> {
        if !self.can_hold_files() {
            return None;
        }
        let file = download.file;
        let may_be_message =
            self.follows_removal(&file.path, row) || self.may_have_consumed(session, download, round, tally);
        if matches!(download.after, After::Gone) {
            let is_kept = may_be_message || self.doubts_removal(session, &file.path, row.blob);
            return is_kept.then(|| hash(&format!("after {}", row.blob)));
        }
        let repeats = repeats_in(row, file).unwrap_or(0);
        (may_be_message && repeats < REPEATS_MAX).then(|| repeat_version(file, repeats + 1))
    }

    /// A disappearance proves nothing after a request to remove the file, or if another step or a partner may have removed it.
    fn may_have_consumed(
        &self,
        session: &Session,
        download: &Downloaded<'_>,
        round: &[Downloaded<'_>],
        tally: &Tally,
    ) -> bool {
        let path = &download.file.path;
        // These are the settings for a mailbox whose downloads consume its messages.
        let reads_each_time = !self.removes() && session.settings().ignore_times && session.may_be_mailbox();
        let has_sign = if matches!(download.after, After::Gone) {
            (tally.is_second_read && tally.fetched.contains(path))
                || reads_each_time
                || (!self.removes() && self.is_in_mailbox(path))
        } else {
            reads_each_time && self.is_in_mailbox(path)
        };
        let shares_mark =
            |other: &Downloaded<'_>| other.file.path != *path && other.stored.sha256 == download.stored.sha256;
        has_sign
            && download.stored.length > 0
            && FetchPlace::of(self.step).removers(&self.run.state(), &self.run.work.event)
                <= usize::from(self.removes())
            && !round.iter().any(shares_mark)
    }
}
