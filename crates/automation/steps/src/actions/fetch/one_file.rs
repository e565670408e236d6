//! Downloads one file, and stores it unless the cluster already has it.

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_files::StoredBlob;
use flotilla_model::{
    BlobId, Command, EncodedCommand, Feature, FetchedFile, FilePath, FileStored, Protocol, PutCondition, Rejection,
    RemoteFate, RunChange, Sha256,
};
use flotilla_sites::{Download, Presence, RemoteFile, Session, SiteError, readable};
use futures::{StreamExt, TryStreamExt};

use super::super::StepFailure;
use super::Fetching;
use super::known::{hash, version_of};
use super::tally::Tally;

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
enum After {
    /// Only the contents identify the file. Either its time is new, since some servers update it at each download, or the end of the
    /// download is in doubt.
    Unproven(RemoteFile),
    Gone,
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
            (Presence::Gone, Some(row)) => return Ok(Some(self.dropped(file, row.blob).await?)),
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
        self.note_download(Some(&file.path)).await?;
        let cause = match self.download(session, file, seen, path, tally).await {
            Ok(taken) => return Ok(taken),
            Err(Setback::Site(error)) if !error.concerns_site() => Setback::Site(error),
            Err(Setback::Step(failure @ StepFailure::Failed { .. })) => Setback::Step(failure),
            Err(Setback::Site(error)) => return Err(Setback::Unsettled(error)),
            Err(other) => return Err(other),
        };
        match (session.presence(file).await.map_err(Setback::Unsettled)?, cause) {
            (Presence::Gone, Setback::Site(error)) => tally.lose(&file.path, &error.to_string()),
            (Presence::Gone, Setback::Step(failure)) => tally.lose(&file.path, failure.reported().unwrap_or_default()),
            (Presence::Changed, Setback::Site(SiteError::Changed(_))) => {
                tally.note(&file.path, "it is still being written")
            }
            (_, cause) => return Err(cause),
        }
        Ok(None)
    }

    /// Checks as much as possible before the download, because the site may allow only one.
    fn target(&self, file: &RemoteFile) -> Result<FilePath, StepFailure> {
        let (run, account) = (self.run, &self.run.work.event.account);
        let path = self.naming.path_of(&readable(self.below(&file.path)), &run.values(), 0);
        let path = run.spelled(account, path.map_err(StepFailure::permanent)?);
        run.state().check_target(account, &path, file.length).map_err(|rejection| match rejection {
            // The partner or an administrator may remove the obstacle.
            Rejection::PathIsFolder { .. } | Rejection::ParentIsFile { .. } | Rejection::AccountDisabled { .. } => {
                StepFailure::retryable(rejection)
            }
            rejection => ProposalError::Rejected(rejection).into(),
        })?;
        Ok(path)
    }

    /// The part of a path below the fetched folder.
    pub(super) fn below<'p>(&self, path: &'p str) -> &'p str {
        path.strip_prefix(&self.folder).unwrap_or(path).trim_start_matches('/')
    }

    pub(super) async fn note_download(&self, path: Option<&str>) -> Result<(), StepFailure> {
        let state = self.run.state();
        let is_noted = state.downloads.get(&self.run.work.event.id).map(String::as_str) == path;
        if is_noted || !state.formats().has(Feature::SiteStates) {
            return Ok(());
        }
        self.run.change(RunChange::Downloading { path: path.map(str::to_owned) }).await
    }

    async fn download(
        &self,
        session: &Session,
        file: &RemoteFile,
        seen: Option<RemoteFile>,
        path: FilePath,
        tally: &mut Tally,
    ) -> Result<Option<Taken>, Setback> {
        let (run, started_ms, site_error) = (self.run, now_ms(), Arc::new(OnceLock::new()));
        let noted = Arc::clone(&site_error);
        let Download { chunks, is_end_assumed } = session.download(file, seen.clone());
        let chunks = chunks.inspect_err(move |error| {
            if let Some(cause) = error.get_ref().and_then(|cause| cause.downcast_ref::<SiteError>()) {
                noted.get_or_init(|| cause.clone());
            }
        });
        let stored = run.store(None, u64::MAX, chunks.boxed()).await;
        let (blob, stored) = stored
            .map_err(|error| site_error.get().cloned().map_or_else(|| Setback::Step(error.into()), Setback::Site))?;
        let is_end_assumed = is_end_assumed.load(Ordering::Relaxed);
        let after = After::download(session, file, seen.as_ref(), is_end_assumed).await;
        let version = if matches!(after, After::Unproven(_)) { stored.sha256 } else { version_of(file, stored.sha256) };
        let contents = FileStored {
            account: run.work.event.account.clone(),
            path,
            blob,
            length: stored.length,
            sha256: stored.sha256,
            holders: stored.nodes.clone(),
            node: run.steps.node,
            protocol: Protocol::Fetch,
            remote: self.step.site.clone(),
            condition: PutCondition::Any,
            started_ms,
            now_ms: now_ms(),
        };
        let Some(row) = self.record(file, version, (contents, &stored), tally).await? else {
            tally.note(&file.path, "another run has fetched it");
            return Ok(None);
        };
        let is_new = row.blob == blob;
        if is_new && is_end_assumed {
            tally.doubt(&file.path, "may be incomplete: it disappeared before the site reported its end");
        } else if is_new && stored.length < file.length {
            tally.remark(&file.path, "shorter than listed");
        }
        let removal = match after {
            After::Gone => return Ok(Some(self.dropped(file, row.blob).await?)),
            After::Unproven(_) if is_new => Removal::Postponed,
            After::Unproven(now) => Removal::Allowed(now),
            After::Other => Removal::Allowed(file.clone()),
        };
        Ok(Some(Taken { blob: row.blob, removal }))
    }

    /// Stores a download unless the file's row has the same contents. Returns the row, or `None` if another run was faster.
    async fn record(
        &self,
        file: &RemoteFile,
        mut version: Sha256,
        (contents, stored): (FileStored, &StoredBlob),
        tally: &mut Tally,
    ) -> Result<Option<FetchedFile>, StepFailure> {
        let (blob, sha256, mut may_be_duplicate) = (contents.blob, contents.sha256, false);
        if let Some(row) = self.row(file).filter(|row| [sha256, version_of(file, sha256)].contains(&row.version)) {
            let earlier = if row.version == sha256 { Some(sha256) } else { self.checksum_of(row.blob).await? };
            if earlier == Some(sha256) {
                if version == sha256 {
                    tally.unchanged += 1;
                } else {
                    tally.remark(&file.path, "its contents are already stored");
                }
                // Otherwise a retry would report the removed file as lost.
                if self.removes() {
                    self.note_download(None).await?;
                }
                return Ok(Some(row));
            }
            // The cluster would ignore a second file with the row's version.
            (version, may_be_duplicate) = (sha256, earlier.is_none());
        }
        let (source, name, modified_ms) = (self.known.source, hash(&file.path), file.modified_ms);
        let encoded = EncodedCommand::new(&Command::FileStored(contents));
        let change = RunChange::Fetched { source, name, version, modified_ms, file: encoded };
        self.run.propose(stored.wrap(self.run.command(change))).await?;
        let Some(row) = self.row(file).filter(|row| row.blob == blob) else { return Ok(None) };
        tally.fetched.push(file.path.clone());
        if may_be_duplicate {
            tally.doubt(&file.path, "may be a duplicate: the checksum of the earlier file is no longer known");
        }
        Ok(Some(row))
    }

    /// The current row of a file that is not known to be deleted.
    fn row(&self, file: &RemoteFile) -> Option<FetchedFile> {
        let row = self.run.state().fetched.get(&(self.known.source, hash(&file.path))).copied();
        row.filter(|row| row.fate != RemoteFate::Deleted)
    }

    /// A route may have deleted the stored file, but the transfer log keeps its checksum for a while.
    async fn checksum_of(&self, blob: BlobId) -> Result<Option<Sha256>, StepFailure> {
        let searching = self.run.computed(move |state, _| {
            let logged = || state.transfers.values().rev().find(|row| row.blob == blob).map(|row| row.sha256);
            Ok(state.blobs.clear_digest(blob).map(|(_, sha256)| sha256).or_else(logged))
        });
        searching.await
    }

    async fn dropped(&self, file: &RemoteFile, blob: BlobId) -> Result<Taken, StepFailure> {
        self.note_deleted(file, blob).await?;
        Ok(Taken { blob, removal: Removal::Needless })
    }

    pub(super) async fn note_deleted(&self, file: &RemoteFile, blob: BlobId) -> Result<(), StepFailure> {
        if self.row(file).is_none() {
            return Ok(());
        }
        let (source, files) = (self.known.source, vec![(hash(&file.path), blob)]);
        self.run.change(RunChange::SeenAtSite { source, files, fate: RemoteFate::Deleted }).await
    }
}
