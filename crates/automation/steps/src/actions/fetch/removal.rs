//! Deletes or moves stored files at the site.
//!
//! In a mailbox, a removal can expose a message with the same name, size and time. So no removal is repeated without reading the file again.

use flotilla_clock::now_ms;
use flotilla_model::BlobId;
use flotilla_sites::{Presence, RemoteFile, Session, SiteError};

use super::Fetching;
use super::one_file::{Removal, Setback, Taken};
use super::tally::Tally;

/// The name that a moved file gets.
#[derive(Clone, Copy, PartialEq)]
enum MovedName {
    OwnIfFree,
    WithTime,
}

impl Fetching<'_> {
    pub(super) fn removes(&self) -> bool {
        self.step.deletes || self.move_to.is_some()
    }

    /// Deletes or moves a file that has just been read. A newer file of the same name stays for the next run.
    pub(super) async fn remove_file(
        &self,
        session: &Session,
        file: &RemoteFile,
        blob: BlobId,
        tally: &mut Tally,
    ) -> Result<(), Setback> {
        match session.presence(file).await? {
            Presence::Unchanged(_) => {}
            Presence::Changed => {
                tally.remark(&file.path, "changed after the download, so it stays at the site");
                return Ok(());
            }
            Presence::Gone => return Ok(self.note_deleted(file, blob).await?),
        }
        match self.clear_away(session, &file.path, MovedName::OwnIfFree).await {
            Err(error) if self.may_need_other_name(&error) => {
                if !self.remains(session, file, blob, session.presence(file).await?, tally).await? {
                    return Ok(());
                }
                self.clear_away(session, &file.path, MovedName::WithTime).await?;
            }
            removed => removed?,
        }
        let presence = session.presence(file).await.unwrap_or(Presence::Gone);
        // If the file were recorded as deleted, every run would fetch it again.
        if self.remains(session, file, blob, presence, tally).await? {
            return Err(SiteError::Failed("the site has confirmed its removal, but still has it".into()).into());
        }
        Ok(())
    }

    pub(super) async fn remove_marker(&self, session: &Session, path: &str) -> Result<(), SiteError> {
        match self.clear_away(session, path, MovedName::OwnIfFree).await {
            Err(error) if self.may_need_other_name(&error) => self.clear_away(session, path, MovedName::WithTime).await,
            removed => removed,
        }
    }

    /// Whether the site still has the stored contents after an attempt to remove them.
    ///
    /// Other contents are stored, because the site may allow only one download. The next run removes them, so that a run always ends.
    async fn remains(
        &self,
        session: &Session,
        file: &RemoteFile,
        blob: BlobId,
        presence: Presence,
        tally: &mut Tally,
    ) -> Result<bool, Setback> {
        let Presence::Unchanged(seen) = presence else {
            self.note_deleted(file, blob).await?;
            return Ok(false);
        };
        match self.read(session, file, seen, tally).await? {
            None | Some(Taken { removal: Removal::Needless, .. }) => Ok(false),
            Some(taken) if taken.blob == blob => Ok(true),
            Some(_) => {
                tally.remark(&file.path, "a second file of this name was fetched, and stays until the next run");
                Ok(false)
            }
        }
    }

    /// A server without `stat` reports a taken name only as a general failure.
    fn may_need_other_name(&self, error: &SiteError) -> bool {
        self.move_to.is_some() && matches!(error, SiteError::Exists(_) | SiteError::Failed(_))
    }

    async fn clear_away(&self, session: &Session, path: &str, name: MovedName) -> Result<(), SiteError> {
        let Some(folder) = &self.move_to else { return session.remove(path).await };
        let mut target = format!("{folder}/{}", self.below(path));
        if name == MovedName::WithTime || matches!(session.stat(&target).await, Ok(Some(_))) {
            target += &format!(".{}", now_ms());
        }
        session.move_file(path, &target).await
    }
}
