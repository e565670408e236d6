//! Fetches one file: downloads it, stores it, and only then deletes or moves it at the site.

use std::sync::{Arc, OnceLock};

use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_model::{
    BlobId, Command, EncodedCommand, Feature, FilePath, FileStored, Protocol, PutCondition, Rejection, RemoteFate,
    RunChange,
};
use flotilla_sites::{Presence, RemoteFile, Session, SiteError, readable};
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
    /// The size is unchanged, but the time is new. Some servers update the time at each download, so only the contents identify the file.
    Touched(RemoteFile),
    Gone,
    Other,
}

impl After {
    async fn download(session: &Session, listed: &RemoteFile, seen: Option<&RemoteFile>) -> Self {
        let Some(seen) = seen else { return Self::Other };
        match session.stat(&listed.path).await {
            Ok(None) => Self::Gone,
            Ok(Some(now))
                if listed.modified_ms.is_some() && now.length == seen.length && now.modified_ms != seen.modified_ms =>
            {
                Self::Touched(now)
            }
            _ => Self::Other,
        }
    }
}

/// A file that the cluster has stored.
pub(super) struct Taken {
    pub blob: BlobId,
    /// The state that the file must still have at the site to be deleted. `None` if only a later run can confirm its contents.
    pub removable: Option<RemoteFile>,
}

impl Fetching<'_> {
    /// Returns `None` if the file was not stored; the tally then has the reason.
    pub(super) async fn take(
        &self,
        session: &Session,
        file: &RemoteFile,
        tally: &mut Tally,
    ) -> Result<Option<Taken>, Setback> {
        if let Some(row) = self.known.stored(file) {
            return Ok(Some(Taken { blob: row.blob, removable: Some(file.clone()) }));
        }
        let path = self.target(file)?;
        let seen = match session.presence(file).await? {
            Presence::Unchanged(seen) => seen,
            Presence::Changed => {
                tally.note(&file.path, "it is still being written");
                return Ok(None);
            }
            Presence::Gone => {
                tally.not_found.push(file.path.clone());
                return Ok(None);
            }
        };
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
    fn below<'p>(&self, path: &'p str) -> &'p str {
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
        let chunks = session.download(file, seen.clone()).inspect_err(move |error| {
            if let Some(cause) = error.get_ref().and_then(|cause| cause.downcast_ref::<SiteError>()) {
                noted.get_or_init(|| cause.clone());
            }
        });
        let stored = run.store(None, u64::MAX, chunks.boxed()).await;
        let (blob, stored) = stored
            .map_err(|error| site_error.get().cloned().map_or_else(|| Setback::Step(error.into()), Setback::Site))?;
        let after = After::download(session, file, seen.as_ref()).await;
        let version = if matches!(after, After::Touched(_)) { stored.sha256 } else { version_of(file, stored.sha256) };
        let (source, name) = (self.known.source, hash(&file.path));
        let command = Command::FileStored(FileStored {
            account: run.work.event.account.clone(),
            path,
            blob,
            length: stored.length,
            sha256: stored.sha256,
            holders: stored.nodes,
            node: run.steps.node,
            protocol: Protocol::Fetch,
            remote: self.step.site.clone(),
            condition: PutCondition::Any,
            started_ms,
            now_ms: now_ms(),
        });
        let row_with = |version| {
            let row = run.state().fetched.get(&(source, name)).copied();
            row.filter(|row| row.version == version && row.fate != RemoteFate::Deleted)
        };
        let same_contents = row_with(stored.sha256);
        if same_contents.is_some() {
            tally.unchanged += 1;
        } else {
            let (modified_ms, encoded) = (file.modified_ms, EncodedCommand::new(&command));
            run.change(RunChange::Fetched { source, name, version, modified_ms, file: encoded }).await?;
            tally.fetched.push(file.path.clone());
            if stored.length < file.length {
                tally.remark(&file.path, "shorter than listed");
            }
        }
        let Some(row) = same_contents.or_else(|| row_with(version)) else { return Ok(None) };
        let removable = match after {
            After::Touched(now) => same_contents.map(|_| now),
            // In a mailbox, the next message may have the same name, size and time.
            After::Gone => self.note_deleted(file, row.blob).await.map(|()| Some(file.clone()))?,
            After::Other => Some(file.clone()),
        };
        Ok(Some(Taken { blob: row.blob, removable }))
    }

    /// Deletes or moves a stored file. A newer file of the same name stays for the next run.
    pub(super) async fn dispose(
        &self,
        session: &Session,
        file: &RemoteFile,
        blob: BlobId,
        tally: &mut Tally,
    ) -> Result<(), Setback> {
        match session.presence(file).await? {
            Presence::Changed => {
                tally.remark(&file.path, "changed after the download, so it stays at the site");
                return Ok(());
            }
            Presence::Unchanged(_) => {
                self.clear_away(session, &file.path).await?;
                // If the file were recorded as deleted, every run would fetch it again.
                if matches!(session.presence(file).await, Ok(Presence::Unchanged(_))) {
                    return Err(SiteError::Failed("the site has confirmed its removal, but still has it".into()).into());
                }
            }
            Presence::Gone => {}
        }
        Ok(self.note_deleted(file, blob).await?)
    }

    async fn note_deleted(&self, file: &RemoteFile, blob: BlobId) -> Result<(), StepFailure> {
        let (source, name) = (self.known.source, hash(&file.path));
        if self.run.state().fetched.get(&(source, name)).is_some_and(|row| row.fate == RemoteFate::Deleted) {
            return Ok(());
        }
        self.run.change(RunChange::SeenAtSite { source, files: vec![(name, blob)], fate: RemoteFate::Deleted }).await
    }

    pub(super) async fn clear_away(&self, session: &Session, path: &str) -> Result<(), SiteError> {
        let Some(folder) = &self.move_to else { return session.remove(path).await };
        let target = format!("{folder}/{}", self.below(path));
        match session.move_file(path, &target).await {
            // An earlier file had the same name. A server without `stat` reports only a general failure.
            Err(SiteError::Exists(_) | SiteError::Failed(_)) => {
                session.move_file(path, &format!("{target}.{}", now_ms())).await
            }
            moved => moved,
        }
    }
}
