//! Downloads one file, and finds out what a failed download has done to it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_file_space::CARRIED_MAX_BYTES;
use flotilla_file_space::admission::may_be_carried;
use flotilla_files::StoredBlob;
use flotilla_model::{
    AccountDisabled, BlobId, ClockDoubt, FilePath, ParentIsFile, PathIsFolder, Rejection, Route, routes,
};
use flotilla_sites::{Download, Presence, RemoteFile, Session, SiteError, readable};
use futures::{StreamExt, TryStreamExt};
use parking_lot::Mutex;

use super::super::StepFailure;
use super::super::receivers::check_fetch_into_share;
use super::Fetching;
use super::broken_downloads::HEAD_BYTES;
use super::copies::may_have_amount;
use super::mailboxes::EMPTY_SECOND_READ;
use super::pace::Whereabouts;
use super::tally::Tally;

/// How long a download may wait for the other files of its round. The sweep removes contents that no command has named for ten minutes.
const WAITING_MAX: Duration = Duration::from_secs(120);

pub(super) const OTHER_CHECKSUM: &str = "the download differs from the server's checksum, and was not stored; \
                              if the site is a mailbox, set `skip_checksum` and ask the partner for the last two messages again";

const UNMARKED_END: &str = "the download may be incomplete, because the server has not marked its end: \
                            ask the partner to end TLS properly, or to report sizes";

/// Why a file could not be processed completely.
pub(super) enum Setback {
    Site(SiteError),
    Step(StepFailure),
    /// The site did not respond after a failed download, so the file may be lost. The next attempt looks for it.
    Unsettled(SiteError),
}

impl From<SiteError> for Setback {
    fn from(error: SiteError) -> Self {
        Self::Site(error)
    }
}

impl From<StepFailure> for Setback {
    fn from(failure: StepFailure) -> Self {
        Self::Step(failure)
    }
}

/// The effect of a download on the file at the site.
pub(super) enum After {
    /// Only the contents identify the file. Either its time is new, since some servers update it at each download, or the end of the
    /// download is in doubt.
    Unproven(RemoteFile),
    Gone,
    Kept,
    Other,
}

impl After {
    async fn download(session: &Session, listed: &RemoteFile, seen: Option<&RemoteFile>, is_end_assumed: bool) -> Self {
        if let Some(seen) = seen {
            match session.stat(&listed.path).await {
                Ok(None) => return Self::Gone,
                Ok(Some(now))
                    if listed.modified_ms.is_some()
                        && now.length == seen.length
                        && now.modified_ms != seen.modified_ms =>
                {
                    return Self::Unproven(now);
                }
                Ok(Some(now)) if !is_end_assumed && now.length == seen.length => return Self::Kept,
                _ => {}
            }
        }
        if !is_end_assumed {
            return Self::Other;
        }
        match session.presence(listed).await {
            Ok(Presence::Gone) => Self::Gone,
            _ => Self::Unproven(listed.clone()),
        }
    }
}

/// Contents that have arrived, and that no command names yet.
pub(super) struct Downloaded<'f> {
    pub file: &'f RemoteFile,
    /// The path in the account.
    pub path: FilePath,
    pub blob: BlobId,
    pub stored: StoredBlob,
    pub after: After,
    pub is_end_assumed: bool,
    /// The gate must hold the contents, whatever `Delivery.whenInDoubt` is.
    pub may_be_cut: bool,
    /// The test of an early end has opened the name again, which may have consumed a mailbox's next message.
    pub was_reopened: bool,
    pub may_have_amount: bool,
    pub started_ms: u64,
    /// The first bytes of an API's message. Empty for other sites.
    pub head: Vec<u8>,
    /// The next message of a mailbox, if it had to be read to explain a checksum.
    pub successor: Option<Box<Self>>,
    ended: Instant,
}

impl Downloaded<'_> {
    /// Whether the contents are certain to be still there when a command names them.
    pub(super) fn is_fresh(&self) -> bool {
        self.stored.gathered.is_some() || self.ended.elapsed() < WAITING_MAX
    }

    /// Whether fewer bytes have arrived than a site with true sizes has listed.
    pub(super) fn is_short(&self, session: &Session) -> bool {
        self.stored.length < self.file.length && !session.settings().skip_size
    }

    /// Whether a gateway may have sent its error in place of the file, which still has its listed size.
    pub(super) fn may_be_substitute(&self, session: &Session) -> bool {
        // A listing without sizes shows 0.
        (1..self.stored.length).contains(&self.file.length)
            && matches!(self.after, After::Kept)
            && session.is_webdav()
            && !session.settings().skip_size
    }
}

/// The failure of a file that the account cannot take.
pub(super) fn refusal(rejection: Rejection) -> StepFailure {
    match rejection {
        // The partner or an administrator may remove the obstacle.
        Rejection::Files(PathIsFolder { .. } | ParentIsFile { .. }) | Rejection::Partners(AccountDisabled { .. }) => {
            StepFailure::retryable(rejection)
        }
        rejection => ProposalError::Rejected(rejection).into(),
    }
}

/// A file that the cluster has stored.
pub(super) struct Taken {
    pub blob: BlobId,
    pub removal: Removal,
}

/// Whether a stored file may be deleted or moved at the site.
pub(super) enum Removal {
    /// Holds the state that the file must still have.
    Allowed(RemoteFile),
    /// Only a later run can confirm the contents.
    Postponed,
    /// The site may have the only whole copy. Holds the reason.
    Refused(&'static str),
    /// The site has dropped the file. Another file with its name, size and time would be the next message of a mailbox.
    Needless,
}

impl Fetching<'_> {
    /// Returns `None` if the file was not stored; the tally then has the reason.
    ///
    /// A stored file that is still to be removed is read again. An earlier removal may have worked, and exposed a file that looks the same.
    pub(super) async fn take(
        &self,
        session: &Session,
        file: &RemoteFile,
        tally: &mut Tally,
    ) -> Result<Option<Taken>, Setback> {
        match (session.presence(file).await?, self.known.stored(file)) {
            (Presence::Unchanged(seen), _) => return self.read(session, file, seen, tally).await,
            (Presence::Gone, Some(row)) => {
                self.note_deleted(&[(file, row.blob)]).await?;
                return Ok(Some(Taken { blob: row.blob, removal: Removal::Needless }));
            }
            (Presence::Gone, None) => tally.not_found.push(file.path.clone()),
            (Presence::Changed, _) => tally.note(&file.path, "it is still being written"),
        }
        Ok(None)
    }

    /// Like [`Self::take`], for a file that the site has just shown unchanged.
    pub(super) async fn read(
        &self,
        session: &Session,
        file: &RemoteFile,
        seen: Option<RemoteFile>,
        tally: &mut Tally,
    ) -> Result<Option<Taken>, Setback> {
        let path = self.target(file)?;
        self.begin_download(file, tally);
        self.note_downloads(tally).await?;
        let cause = match self.download(session, file, seen, path).await {
            // Some servers answer a second download with no bytes.
            Ok(download) if tally.is_second_read && download.stored.length == 0 && file.length > 0 => {
                SiteError::Refused(EMPTY_SECOND_READ.to_owned()).into()
            }
            Ok(download) => match self.record(session, &[download], tally).await?.pop().transpose() {
                Ok(taken) => return Ok(taken.flatten()),
                Err(failure) => failure.into(),
            },
            Err(cause) => cause,
        };
        self.explain(session, file, cause, tally).await.map(|()| None)
    }

    /// Adds a file to the tally if it is lost or has changed. Otherwise returns the reason why it was not stored.
    pub(super) async fn explain(
        &self,
        session: &Session,
        file: &RemoteFile,
        cause: Setback,
        tally: &mut Tally,
    ) -> Result<(), Setback> {
        let cause = match cause {
            Setback::Site(error) if error.concerns_site() => return Err(Setback::Unsettled(error)),
            cause @ (Setback::Site(_) | Setback::Step(StepFailure::Failed { .. })) => cause,
            other => return Err(other),
        };
        let presence = session.presence(file).await.map_err(Setback::Unsettled)?;
        let is_new = tally.end_download(&file.path);
        match (presence, cause) {
            (Presence::Gone, Setback::Site(error)) => {
                self.judge_disappearance(file, is_new, &error.to_string(), tally).await?;
            }
            (Presence::Gone, Setback::Step(failure)) => {
                self.judge_disappearance(file, is_new, failure.reported().unwrap_or_default(), tally).await?;
            }
            (Presence::Changed, Setback::Site(SiteError::Changed(_))) => {
                tally.note(&file.path, "it is still being written")
            }
            (_, Setback::Site(SiteError::NothingNew)) => {
                tally.note(&file.path, SiteError::NothingNew);
                self.judge_break(&file.path, &[], tally).await?;
            }
            (_, cause) => return Err(cause),
        }
        Ok(())
    }

    /// Checks as much as possible before the download, because the site may allow only one.
    pub(super) fn target(&self, file: &RemoteFile) -> Result<FilePath, StepFailure> {
        let run = self.run;
        let account = &self.run.work.event.account;
        let path = self.naming.path_of(&readable(self.below(&file.path)), &run.values(), 0);
        let path = run.spelled(account, path.map_err(StepFailure::permanent)?);
        let state = run.state();
        state.check_target(account, &path, file.length).map_err(refusal)?;
        check_fetch_into_share(&state, account, &path)?;
        // The cluster would refuse the file only after its download, when some sites have already dropped it.
        let has_window = |route: &Route| route.selector().is_some_and(|selector| selector.window.is_some());
        if state.clock_doubt().is_some() && routes::all_routes_of(&state, account).any(has_window) {
            return Err(run.waiting(format!("waiting to choose a route by the time, because {}", ClockDoubt::CAUSE)));
        }
        Ok(path)
    }

    /// The part of a path below the fetched folder.
    pub(super) fn below<'p>(&self, path: &'p str) -> &'p str {
        path.strip_prefix(&self.folder).unwrap_or(path).trim_start_matches('/')
    }

    /// In a mailbox, the server's checksum may already describe the next message. A second download tells that from damage.
    pub(super) async fn download<'f>(
        &self,
        session: &Session,
        file: &'f RemoteFile,
        seen: Option<RemoteFile>,
        path: FilePath,
    ) -> Result<Downloaded<'f>, Setback> {
        let first = self.receive(session, file, seen, path).await?;
        let offered = if matches!(first.after, After::Kept) { session.computed_sha256(file).await } else { None };
        let Some(offered) = offered.filter(|offered| *offered != first.stored.sha256.0) else { return Ok(first) };
        let Ok(Presence::Unchanged(seen)) = session.presence(file).await else {
            return Err(StepFailure::permanent(OTHER_CHECKSUM).into());
        };
        match Box::pin(self.next_message(session, file, seen, offered)).await {
            Some(next) if first.is_fresh() => {
                Ok(Downloaded { after: After::Gone, successor: Some(Box::new(next)), ..first })
            }
            _ => Err(StepFailure::permanent(OTHER_CHECKSUM).into()),
        }
    }

    /// Returns a download that has the offered checksum, if the site no longer has these contents afterwards.
    async fn next_message<'f>(
        &self,
        session: &Session,
        file: &'f RemoteFile,
        seen: Option<RemoteFile>,
        offered: [u8; 32],
    ) -> Option<Downloaded<'f>> {
        let path = self.target(file).ok()?;
        let next = self.receive(session, file, seen, path).await.ok().filter(|next| next.stored.sha256.0 == offered)?;
        if matches!(next.after, After::Gone) {
            return Some(next);
        }
        let is_replaced = session.computed_sha256(file).await? != offered;
        is_replaced.then(|| Downloaded { after: After::Unproven(file.clone()), ..next })
    }

    async fn receive<'f>(
        &self,
        session: &Session,
        file: &'f RemoteFile,
        seen: Option<RemoteFile>,
        path: FilePath,
    ) -> Result<Downloaded<'f>, Setback> {
        let run = self.run;
        let started_ms = now_ms();
        let site_error = Arc::new(OnceLock::new());
        let noted = Arc::clone(&site_error);
        let reopening = self.reopening(session, &file.path);
        let Download { chunks, is_end_assumed, is_end_unconfirmed, may_be_cut, is_opened, may_have_consumed } =
            session.download_with(file, seen.clone(), reopening);
        let chunks = chunks.inspect_err(move |error| {
            if let Some(cause) = error.get_ref().and_then(|cause| cause.downcast_ref::<SiteError>()) {
                noted.get_or_init(|| cause.clone());
            }
        });
        let has_amount = Arc::new(AtomicBool::new(false));
        let found = Arc::clone(&has_amount);
        let head = Arc::new(Mutex::new(Vec::new()));
        let first_bytes = Arc::clone(&head);
        let head_bytes = if session.has_stored_files() { 0 } else { HEAD_BYTES };
        let chunks = chunks.inspect_ok(move |chunk| {
            let mut first_bytes = first_bytes.lock();
            let room = head_bytes - first_bytes.len();
            first_bytes.extend_from_slice(&chunk[..chunk.len().min(room)]);
            if !found.load(Ordering::Relaxed) && may_have_amount(chunk) {
                found.store(true, Ordering::Relaxed);
            }
        });
        let gathered_max = if may_be_carried(&run.state()) { CARRIED_MAX_BYTES } else { 0 };
        let stored = Box::pin(run.store(u64::MAX, gathered_max, chunks.boxed())).await;
        let head = std::mem::take(&mut *head.lock());
        let may_have_consumed = may_have_consumed.load(Ordering::Relaxed);
        if !session.has_stored_files() {
            // A web page is not the beginning of a message.
            let is_refused = matches!(site_error.get(), Some(SiteError::Unexpected(_)));
            if stored.is_err() && is_opened.load(Ordering::Relaxed) && !is_refused {
                self.note_break(&file.path, &head).await?;
            } else if may_have_consumed {
                self.note_unanswered_request(&file.path).await?;
            }
        }
        let was_reopened = may_have_consumed && session.has_stored_files();
        let (blob, stored) = stored
            .map_err(|error| site_error.get().cloned().map_or_else(|| Setback::Step(error.into()), Setback::Site))?;
        let ended = Instant::now();
        let may_be_cut = may_be_cut.load(Ordering::Relaxed);
        // Some healthy servers never mark an end, so only a cluster that asks doubts their files.
        let is_end_assumed = may_be_cut
            || is_end_assumed.load(Ordering::Relaxed)
            || (is_end_unconfirmed.load(Ordering::Relaxed) && run.state().parameters.asks_when_in_doubt());
        let after = After::download(session, file, seen.as_ref(), is_end_assumed).await;
        // Until an upgrade is finished, no file can be held, and `skip_size` vouches for each end.
        let is_vouched = session.settings().skip_size && !run.work.event.route.passes_on();
        if may_be_cut && !self.can_hold_files() && !is_vouched && !matches!(after, After::Gone) {
            return Err(SiteError::Failed(UNMARKED_END.to_owned()).into());
        }
        let whereabouts = match after {
            After::Kept => Whereabouts::Kept,
            After::Gone => Whereabouts::Dropped,
            After::Unproven(_) | After::Other => Whereabouts::Unknown,
        };
        self.pace.lock().downloaded(file.length, stored.length, whereabouts);
        let may_have_amount = has_amount.load(Ordering::Relaxed);
        Ok(Downloaded {
            file,
            path,
            blob,
            stored,
            after,
            is_end_assumed,
            may_be_cut,
            was_reopened,
            may_have_amount,
            started_ms,
            head,
            successor: None,
            ended,
        })
    }
}
