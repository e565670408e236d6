//! Deletes or moves stored files at the site.
//!
//! In a mailbox, a removal can expose a message with the same name, size and time. So no removal is repeated without reading the file again.

use std::collections::BTreeMap;

use flotilla_clock::now_ms;
use flotilla_model::BlobId;
use flotilla_sites::{Presence, RemoteFile, Session, SiteError};
use futures::future::join_all;

use super::super::StepFailure;
use super::Fetching;
use super::choice::Chosen;
use super::identical_messages::TOO_MANY_REPEATS;
use super::mailboxes::{UNCOMPARED, UNTESTED};
use super::one_file::{Removal, Setback, Taken};
use super::tally::Tally;

const NEXT_MESSAGE: &str = "another message followed its removal. If downloads remove messages too, one was removed unread: \
                            ask the partner, and set the site's `ignore_times` instead of `deletes` or `move_to`";
const STILL_THERE: &str = "fetched; the site has confirmed its removal, but still has it. In a mailbox, this may be a second message \
                           with the same contents, which later runs remove without storing it: ask the partner how many were sent";
const STILL_THERE_HELD: &str = "the site has confirmed its removal, but still has it. This may be a second message, so it is stored \
                                again, and its delivery is held: ask the partner how many were sent, then release or reject it";

/// The name that a moved file gets.
#[derive(Clone, Copy, PartialEq)]
enum MovedName {
    OwnIfFree,
    WithTime,
}

/// The removals that follow from one stored file.
struct RemovalTask<'c> {
    /// Set for the last file of a marker.
    marker: Option<&'c str>,
    file: Option<(RemoteFile, BlobId)>,
}

/// The result of one attempt to remove a file.
enum Tried {
    Gone,
    /// The file is gone, and another has its name.
    Replaced,
    Changed,
    MayNeedOtherName,
    /// An earlier request has failed, so the removal was not requested.
    Unrequested(SiteError),
    /// The site has confirmed the removal, but shows a file that looks the same.
    Remains,
}

impl Fetching<'_> {
    pub(super) fn removes(&self) -> bool {
        self.step.deletes || self.move_to.is_some()
    }

    /// Deletes or moves the stored files of a round and their markers, if the step asks for that. The first attempts run at the same time.
    pub(super) async fn remove_round(
        &self,
        session: &Session,
        taken: Vec<(&Chosen, Taken)>,
        waiting: &mut BTreeMap<String, usize>,
        tally: &mut Tally,
    ) -> Result<(), StepFailure> {
        let mut tasks = Vec::new();
        for (one, taken) in taken {
            if self.removes() && matches!(&taken.removal, Removal::Allowed(file) if self.has_last_repeat(file)) {
                tally.fail_without_retry(&one.file.path, TOO_MANY_REPEATS);
                continue;
            }
            let confirmed =
                if one.is_repeated { Ok(taken) } else { Box::pin(self.confirm_removal(session, taken, tally)).await };
            match confirmed {
                Ok(taken) => tasks.extend(self.task_for(one, taken, waiting, tally)),
                Err(setback) if self.removes() => self.count(setback, &one.file.path, UNCOMPARED, tally).await?,
                Err(setback) => self.count(setback, &one.file.path, UNTESTED, tally).await?,
            }
        }
        let files = tasks.iter().filter_map(|task| task.file.as_ref());
        let announced: Vec<_> = files.map(|(file, blob)| (file.path.as_str(), *blob)).collect();
        self.announce_removals(&announced).await?;
        self.open_removals(session, &announced).await?;
        let results = join_all(tasks.iter().map(|task| self.try_task(session, task))).await;
        let mut gone = Vec::new();
        for (task, result) in tasks.iter().zip(&results) {
            let Some((file, blob)) = &task.file else { continue };
            match &result.1 {
                Ok(Tried::Gone | Tried::Replaced) => gone.push((file, *blob)),
                Ok(Tried::Remains) => self.note_removal(session, &file.path, *blob).await?,
                Ok(Tried::Changed | Tried::MayNeedOtherName | Tried::Unrequested(_)) => {
                    self.withdraw_removal(&file.path, *blob).await?;
                }
                Err(error) => self.note_failed_removal(session, &file.path, *blob, error).await?,
            }
        }
        self.note_deleted(&gone).await?;
        self.close_removals(&announced).await?;
        for (task, (of_marker, of_file)) in tasks.iter().zip(results) {
            if let (Some(marker), Err(error)) = (task.marker, of_marker) {
                self.count(error.into(), marker, "the marker stays at the site: ", tally).await?;
            }
            let Some((file, blob)) = &task.file else { continue };
            if matches!(of_file, Ok(Tried::Remains | Tried::Replaced)) {
                self.set_passed_tests(&file.path, 0).await?;
            }
            if let Err(error) | Ok(Tried::Unrequested(error)) = &of_file
                && matches!(error, SiteError::Failed(_) | SiteError::Interrupted(_))
            {
                tally.may_be_overloaded = session.files_in_flight() > 1;
                self.pace.lock().narrow();
            }
            if let Err(setback) = self.follow_up(session, file, *blob, of_file, tally).await {
                self.count(setback, &file.path, "fetched, but it stays at the site: ", tally).await?;
            }
        }
        Ok(())
    }

    /// `waiting` has the number of files that each marker still covers.
    fn task_for<'c>(
        &self,
        one: &'c Chosen,
        taken: Taken,
        waiting: &mut BTreeMap<String, usize>,
        tally: &mut Tally,
    ) -> Option<RemovalTask<'c>> {
        if one.is_repeated {
            tally.note(&one.file.path, "other files have the same name; each run fetches one, and deletes none");
            return None;
        }
        let file = match taken.removal {
            _ if !self.removes() => return None,
            Removal::Postponed => {
                tally.remark(
                    &one.file.path,
                    "not removed by this run; if it is still there, the next run compares its contents",
                );
                return None;
            }
            Removal::Refused(why) => {
                tally.fail(&one.file.path, why, false);
                return None;
            }
            Removal::Allowed(file) => Some((file, taken.blob)),
            Removal::Needless => None,
        };
        let marker = one.marker.as_deref().filter(|marker| {
            waiting.get_mut(*marker).is_some_and(|count| {
                *count -= 1;
                *count == 0
            })
        });
        Some(RemovalTask { marker, file })
    }

    async fn try_task(
        &self,
        session: &Session,
        task: &RemovalTask<'_>,
    ) -> (Result<(), SiteError>, Result<Tried, SiteError>) {
        // Remove the marker first. If it were left behind, it would mark the next file with that name as complete.
        let of_marker = match task.marker {
            Some(marker) => self.remove_marker(session, marker).await,
            None => Ok(()),
        };
        let of_file = match (&of_marker, &task.file) {
            (Err(error), _) if error.concerns_site() => Err(error.clone()),
            // A retry finds the marker only through its file.
            (Err(error), Some(_)) if error.is_retryable() => Ok(Tried::Unrequested(error.clone())),
            (_, Some((file, _))) => self.try_file(session, file).await,
            (_, None) => Ok(Tried::Gone),
        };
        (of_marker, of_file)
    }

    /// Deletes or moves a file that has just been read. A newer file of the same name stays for the next run.
    async fn try_file(&self, session: &Session, file: &RemoteFile) -> Result<Tried, SiteError> {
        match session.presence(file).await {
            Ok(Presence::Unchanged(_)) => {}
            Ok(Presence::Changed) => return Ok(Tried::Changed),
            Ok(Presence::Gone) => return Ok(Tried::Gone),
            Err(error) => return Ok(Tried::Unrequested(error)),
        }
        match self.clear_away(session, &file.path, MovedName::OwnIfFree).await {
            Err(error) if self.may_need_other_name(&error) => return Ok(Tried::MayNeedOtherName),
            removed => removed?,
        }
        Ok(match session.presence_after_removal(file).await {
            Ok(Presence::Unchanged(_)) => Tried::Remains,
            Ok(Presence::Changed) => Tried::Replaced,
            _ => Tried::Gone,
        })
    }

    /// Handles a file that the first attempt has not removed.
    async fn follow_up(
        &self,
        session: &Session,
        file: &RemoteFile,
        blob: BlobId,
        tried: Result<Tried, SiteError>,
        tally: &mut Tally,
    ) -> Result<(), Setback> {
        let presence = match tried? {
            Tried::Gone | Tried::Replaced => return Ok(()),
            Tried::Unrequested(error) => return Err(error.into()),
            Tried::Changed => {
                tally.remark(&file.path, "changed after the download, so it stays at the site");
                return Ok(());
            }
            Tried::MayNeedOtherName => {
                if !self.remains(session, file, blob, session.presence(file).await?, tally).await? {
                    return Ok(());
                }
                let announced = [(file.path.as_str(), blob)];
                self.announce_removals(&announced).await?;
                self.open_removals(session, &announced).await?;
                if let Err(error) = self.clear_away(session, &file.path, MovedName::WithTime).await {
                    self.note_failed_removal(session, &file.path, blob, &error).await?;
                    self.close_removals(&announced).await?;
                    return Err(error.into());
                }
                let presence = session.presence_after_removal(file).await.unwrap_or(Presence::Gone);
                if matches!(presence, Presence::Unchanged(_)) {
                    self.note_removal(session, &file.path, blob).await?;
                } else {
                    self.note_deleted(&[(file, blob)]).await?;
                }
                self.close_removals(&announced).await?;
                presence
            }
            // Other files may have been read since the check.
            Tried::Remains => session.presence(file).await?,
        };
        // If the file were recorded as deleted, every run would fetch it again.
        if self.remains(session, file, blob, presence, tally).await? {
            tally.fail_without_retry(&file.path, STILL_THERE);
        }
        Ok(())
    }

    async fn remove_marker(&self, session: &Session, path: &str) -> Result<(), SiteError> {
        match self.clear_away(session, path, MovedName::OwnIfFree).await {
            Err(error) if self.may_need_other_name(&error) => self.clear_away(session, path, MovedName::WithTime).await,
            removed => removed,
        }
    }

    /// Whether the site still has the stored contents after an attempt to remove them.
    ///
    /// A further message is stored, because the site may allow only one download. The next run removes it, so that a run always ends.
    async fn remains(
        &self,
        session: &Session,
        file: &RemoteFile,
        blob: BlobId,
        presence: Presence,
        tally: &mut Tally,
    ) -> Result<bool, Setback> {
        let Presence::Unchanged(seen) = presence else {
            self.note_deleted(&[(file, blob)]).await?;
            return Ok(false);
        };
        let checksum = || self.latest_row(&file.path).and_then(|row| row.checksum);
        let removed = checksum();
        match self.read(session, file, seen, tally).await? {
            // This download has removed its message, so the first one probably did too.
            Some(Taken { blob: next, removal: Removal::Needless }) if next != blob => {
                tally.fail_without_retry(&file.path, NEXT_MESSAGE);
                Ok(false)
            }
            None | Some(Taken { removal: Removal::Needless, .. }) => Ok(false),
            Some(taken) if taken.blob == blob => Ok(true),
            Some(_) if removed.is_some() && removed == checksum() => {
                tally.fail_without_retry(&file.path, STILL_THERE_HELD);
                Ok(false)
            }
            Some(_) => {
                tally.doubt(&file.path, NEXT_MESSAGE);
                self.mark_mailbox(session, &file.path).await?;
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
