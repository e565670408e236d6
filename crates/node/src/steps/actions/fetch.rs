//! The `fetch` step. The command that stores a file also records its version at the site, so no failure lets it come in twice.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use flotilla_client::api::FetchStep;
use flotilla_clock::now_ms;
use flotilla_model::{BlobId, Command, EncodedCommand, FetchedFile, Protocol, PutCondition, RunChange, Sha256};
use flotilla_remote::{RemoteFile, Session};
use flotilla_routes::{Naming, matches_any};
use ring::digest::{SHA256, digest};

use super::{Report, StepFailure, StepRun, listed};

const STABLE_FOR: Duration = Duration::from_secs(5);
/// Rows that one command forgets.
const FORGOTTEN_MAX: usize = 2000;

fn hash(text: &str) -> Sha256 {
    let mut hash = Sha256([0; 32]);
    hash.0.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
    hash
}

/// The ETag of S3 stays the same when equal contents are uploaded again.
fn version_of(file: &RemoteFile) -> Sha256 {
    hash(&format!("{} {}", file.version, file.modified_ms.unwrap_or(0)))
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
            if event.route.steps.len() > self.index as usize + 1 {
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
        self.forget_missing(&files).await?;
        let files = self.wanted(files)?;
        let stable_for = self.step.stable_for.as_ref().map_or(STABLE_FOR, |time| time.duration());
        if !stable_for.is_zero() && files.iter().any(|file| self.earlier(file).is_none()) {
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

    /// The contents that this version of the file became.
    fn earlier(&self, file: &RemoteFile) -> Option<BlobId> {
        self.known.get(&hash(&file.path)).filter(|row| row.version == version_of(file)).map(|row| row.blob)
    }

    /// Files to fetch or still to delete, oldest first.
    fn wanted(&self, mut files: Vec<RemoteFile>) -> Result<Vec<RemoteFile>, StepFailure> {
        let (names, state) =
            (self.run.values().patterns(&self.step.names).map_err(StepFailure::permanent)?, self.run.state());
        files.retain(|file| {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            matches_any(&names, name)
                && !state.temporary_names().contain(name)
                && (self.step.deletes || self.earlier(file).is_none())
        });
        files.sort_by(|a, b| (a.modified_ms, &a.path).cmp(&(b.modified_ms, &b.path)));
        Ok(files)
    }

    async fn forget_missing(&self, files: &[RemoteFile]) -> Result<(), StepFailure> {
        let there: BTreeSet<_> = files.iter().map(|file| hash(&file.path)).collect();
        let gone: Vec<_> =
            self.known.iter().filter(|(name, _)| !there.contains(name)).map(|(name, row)| (*name, row.blob)).collect();
        for files in gone.chunks(FORGOTTEN_MAX) {
            self.run.change(RunChange::ForgetFetched { source: self.source, files: files.to_vec() }).await?;
        }
        Ok(())
    }

    async fn one(&self, session: &Session, file: &RemoteFile) -> Result<(), StepFailure> {
        let blob = match self.earlier(file) {
            Some(blob) => blob,
            None => self.download(session, file).await?,
        };
        // A newer file of the same name stays for the next run.
        if self.step.deletes && session.stat(&file.path).await?.is_some_and(|now| now.version == file.version) {
            session.remove(&file.path).await?;
            self.run
                .change(RunChange::ForgetFetched { source: self.source, files: vec![(hash(&file.path), blob)] })
                .await?;
        }
        Ok(())
    }

    async fn download(&self, session: &Session, file: &RemoteFile) -> Result<BlobId, StepFailure> {
        let (run, started_ms, account) = (self.run, now_ms(), self.run.work.event.account.clone());
        let name = file.path.strip_prefix(&self.folder).unwrap_or(&file.path).trim_start_matches('/');
        let path = run.spelled(&account, self.naming.path_of(name, &run.values(), 0).map_err(StepFailure::permanent)?);
        run.state().check_target(&account, &path, file.length).map_err(StepFailure::retryable)?;
        let (blob, stored) = run.store(Some(file.length), session.read(file, 0..file.length)).await?;
        let command = Command::FileStored {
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
        };
        let (source, name, version, modified_ms) = (self.source, hash(&file.path), version_of(file), file.modified_ms);
        run.change(RunChange::Fetched { source, name, version, modified_ms, file: EncodedCommand::new(&command) })
            .await?;
        Ok(blob)
    }
}
