//! The `fetch` step. The command that stores a file also records its version at the site, so no failure lets it come in twice.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use flotilla_client::api::FetchStep;
use flotilla_clock::now_ms;
use flotilla_model::{
    Command, EncodedCommand, FetchedFile, FileStored, Protocol, PutCondition, RemoteFate, RunChange, Sha256,
};
use flotilla_remote::{RemoteFile, Session};
use flotilla_routes::{Naming, matches_any};
use ring::digest::{SHA256, digest};

use super::{Report, StepFailure, StepRun, listed};

const STABLE_FOR: Duration = Duration::from_secs(5);
/// Rows that one command changes.
const NOTED_MAX: usize = 2000;

fn hash(text: &str) -> Sha256 {
    let mut hash = Sha256([0; 32]);
    hash.0.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
    hash
}

/// The ETag of S3 stays the same when equal contents are uploaded again.
fn version_of(file: &RemoteFile) -> Sha256 {
    hash(&format!("{} {}", file.version, file.modified_ms.unwrap_or(0)))
}

fn is_of(row: &FetchedFile, file: &RemoteFile) -> bool {
    row.version == version_of(file) && row.fate != RemoteFate::Deleted
}

struct Fetching<'a> {
    run: &'a StepRun<'a>,
    step: &'a FetchStep,
    naming: Naming<'a>,
    folder: String,
    source: Sha256,
    /// Read before the listing, so that a file that another run fetches meanwhile is not taken for gone.
    known: BTreeMap<Sha256, FetchedFile>,
}

impl StepRun<'_> {
    pub(super) async fn fetch(&self, step: &FetchStep, naming: Naming<'_>) -> Report {
        let folder =
            self.values().folder(step.folder.as_deref().unwrap_or_default(), 0).map_err(StepFailure::permanent)?;
        if self.state().objects.values().any(|object| object.site.as_str() == step.site) {
            return Err(StepFailure::permanent(format!(
                "{} is the bucket of an object store: fetch from another site",
                step.site
            )));
        }
        let event = &self.work.event;
        let created_ms = self.state().accounts.get(&event.account).map_or(0, |row| row.created_ms);
        let source = hash(&format!("{} {created_ms} {} {} {folder}", event.account, step.site, step.recursive));
        let known = self.state().fetched_from(source).collect();
        let fetched = Fetching { run: self, step, naming, folder, source, known }.all().await?;
        // Earlier attempts count too.
        if self.noted().done == 0 {
            if step.required {
                return Err(StepFailure::permanent(format!("{} has no new file", step.site)));
            }
            if self.files.is_empty() && event.route.steps.len() > self.index as usize + 1 {
                self.take(Vec::new(), false).await?;
            }
        }
        Ok(format!("fetched {} from {}", listed(fetched.iter()), step.site))
    }
}

impl Fetching<'_> {
    async fn all(&self) -> Result<Vec<String>, StepFailure> {
        let mut session = self.run.connect(&self.step.site).await?;
        let files = self.run.answer_of(&self.step.site, session.list(&self.folder, self.step.recursive).await)?;
        self.note_listing(&files).await?;
        let files = self.wanted(files)?;
        let stable_for = self.step.stable_for.as_ref().map_or(STABLE_FOR, |time| time.duration());
        if !stable_for.is_zero() && files.iter().any(|file| !self.is_known(file)) {
            // Other steps may use the connection's slot meanwhile.
            drop(session);
            tokio::time::sleep(stable_for).await;
            session = self.run.connect(&self.step.site).await?;
        }
        let (mut fetched, mut failure) = (Vec::new(), None);
        for file in files {
            if session.stat(&file.path).await?.is_none_or(|now| now.version != file.version) {
                continue;
            }
            match self.one(&session, &file).await {
                Ok(()) => fetched.push(file.path),
                // One unreadable file must not hold up the others.
                Err(StepFailure::Failed { message, .. }) => {
                    _ = failure.get_or_insert(format!("{:?}: {message}", file.path))
                }
                Err(other) => return Err(other),
            }
        }
        failure.map_or(Ok(fetched), |message| Err(StepFailure::retryable(message)))
    }

    fn is_known(&self, file: &RemoteFile) -> bool {
        self.known.get(&hash(&file.path)).is_some_and(|row| is_of(row, file))
    }

    /// Files to fetch or still to delete, oldest first.
    fn wanted(&self, mut files: Vec<RemoteFile>) -> Result<Vec<RemoteFile>, StepFailure> {
        let (names, state) =
            (self.run.values().patterns(&self.step.names).map_err(StepFailure::permanent)?, self.run.state());
        files.retain(|file| {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            matches_any(&names, name)
                && !state.temporary_names().contain(name)
                && (self.step.deletes || !self.is_known(file))
        });
        files.sort_by(|a, b| (a.modified_ms, &a.path).cmp(&(b.modified_ms, &b.path)));
        Ok(files)
    }

    async fn note_listing(&self, files: &[RemoteFile]) -> Result<(), StepFailure> {
        let (there, now_ms) = (files.iter().map(|file| hash(&file.path)).collect::<BTreeSet<_>>(), now_ms());
        let news = |name: &Sha256, row: &FetchedFile| match (there.contains(name), row.fate) {
            (true, RemoteFate::Missing) => Some(RemoteFate::Present),
            (false, fate) if fate == RemoteFate::Present || row.is_long_gone(now_ms) => Some(RemoteFate::Missing),
            _ => None,
        };
        for fate in [RemoteFate::Present, RemoteFate::Missing] {
            let changed: Vec<_> = self
                .known
                .iter()
                .filter(|(name, row)| news(name, row) == Some(fate))
                .map(|(name, row)| (*name, row.blob))
                .collect();
            for files in changed.chunks(NOTED_MAX) {
                self.run.change(RunChange::SeenAtSite { source: self.source, files: files.to_vec(), fate }).await?;
            }
        }
        Ok(())
    }

    async fn one(&self, session: &Session, file: &RemoteFile) -> Result<(), StepFailure> {
        if !self.is_known(file) {
            self.download(session, file).await?;
        }
        let (source, name) = (self.source, hash(&file.path));
        let stored =
            self.run.state().fetched.get(&(source, name)).copied().filter(|row| self.step.deletes && is_of(row, file));
        // A newer file of the same name stays for the next run.
        if let Some(row) = stored
            && session.stat(&file.path).await?.is_some_and(|now| now.version == file.version)
        {
            session.remove(&file.path).await?;
            self.run
                .change(RunChange::SeenAtSite { source, files: vec![(name, row.blob)], fate: RemoteFate::Deleted })
                .await?;
        }
        Ok(())
    }

    async fn download(&self, session: &Session, file: &RemoteFile) -> Result<(), StepFailure> {
        let (run, started_ms, account) = (self.run, now_ms(), self.run.work.event.account.clone());
        let name = file.path.strip_prefix(&self.folder).unwrap_or(&file.path).trim_start_matches('/');
        let path = run.spelled(&account, self.naming.path_of(name, &run.values(), 0).map_err(StepFailure::permanent)?);
        run.state().check_target(&account, &path, file.length).map_err(StepFailure::retryable)?;
        let (blob, stored) = run.store(Some(file.length), u64::MAX, session.read(file, 0..file.length)).await?;
        let command = Command::FileStored(FileStored {
            account,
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
        let (source, name, version, modified_ms) = (self.source, hash(&file.path), version_of(file), file.modified_ms);
        run.change(RunChange::Fetched { source, name, version, modified_ms, file: EncodedCommand::new(&command) }).await
    }
}
