//! Carries out the work of an import. Every request can be repeated, so the loss of a node only delays it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::{IsTerminal, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{
    EntryProblem, FileSaved, ImportChanges, ImportedFile, ImportedFolder, SiteCopy, SiteCopyRequest, SiteCopyResult,
    from_ms,
};
use flotilla_client::{Client, ClientError};
use flotilla_model::migration::IMPORT_CHANGES_MAX;
use futures::{StreamExt, stream};

use super::report::AccountImport;
use super::source::{self, SourceEntry, SourceTree};
use crate::commands::call;
use crate::commands::file_handling::{read_in_pieces, sha256_of};
use crate::output::bytes;
use crate::progress::Progress;

/// Larger files are streamed.
const SMALL_BYTES_MAX: u64 = 256 << 10;
/// Small files wait for the log, which commits many at a time. Large ones keep the disks and the network busy.
const SMALL_IN_FLIGHT: usize = 64;
const LARGE_IN_FLIGHT: usize = 4;
/// The bounds of one request: its paths must fit into its body, and its files into an interval of the progress line.
const BATCH_PATH_BYTES_MAX: usize = 48 << 10;
const BATCH_BYTES_MAX: u64 = 256 << 20;
/// Outlasts the election of a new primary, and a restart of the only node.
const RETRY_FOR: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

fn may_pass(error: &ClientError) -> bool {
    error.is_retryable()
        || matches!(error, ClientError::Unanswered { .. })
        || error.problem().is_some_and(|problem| matches!(problem.status, 503 | 504))
}

/// Repeats a request while the cluster cannot answer.
pub(super) async fn patiently<T>(request: impl AsyncFn() -> Result<T, ClientError>) -> Result<T, ClientError> {
    let mut first_failure = None;
    loop {
        match request().await {
            Err(error) if may_pass(&error) && first_failure.get_or_insert_with(Instant::now).elapsed() < RETRY_FOR => {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            result => return result,
        }
    }
}

/// Why one file or folder was not imported.
enum Failure {
    OfEntry(String),
    /// The other entries would fail too.
    OfImport(anyhow::Error),
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        let is_of_entry = |status| matches!(status, 400 | 409 | 413 | 422);
        match error
            .problem()
            .filter(|problem| is_of_entry(problem.status) && !problem.detail.starts_with("no import into"))
        {
            Some(problem) => Self::OfEntry(problem.detail.clone()),
            None => Self::OfImport(crate::exit::of_call(&error)),
        }
    }
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Self {
        Self::OfEntry(format!("{error:#}"))
    }
}

impl AccountImport {
    /// Returns whether the entry has succeeded.
    fn settle(&mut self, path: &str, outcome: Result<(), Failure>) -> Result<bool> {
        match outcome {
            Ok(()) => return Ok(true),
            Err(Failure::OfEntry(problem)) => self.left.push(EntryProblem { path: path.to_owned(), problem }),
            Err(Failure::OfImport(error)) => return Err(error),
        }
        Ok(false)
    }
}

/// Splits entries into requests. `size` gives the bytes of an entry's paths and of its contents.
pub(super) fn batches<T>(entries: impl IntoIterator<Item = T>, size: impl Fn(&T) -> (usize, u64)) -> Vec<Vec<T>> {
    let (mut batches, mut path_bytes, mut content_bytes) = (Vec::<Vec<T>>::new(), 0, 0);
    for entry in entries {
        let is_full = path_bytes > BATCH_PATH_BYTES_MAX || content_bytes > BATCH_BYTES_MAX;
        if batches.last().is_none_or(|last| is_full || last.len() == IMPORT_CHANGES_MAX) {
            batches.push(Vec::new());
            (path_bytes, content_bytes) = (0, 0);
        }
        let (paths, contents) = size(&entry);
        (path_bytes, content_bytes) = (path_bytes + paths, content_bytes + contents);
        batches.last_mut().into_iter().zip([entry]).for_each(|(last, entry)| last.push(entry));
    }
    batches
}

pub(super) struct Copier<'a> {
    client: &'a Client,
    progress: Progress,
    /// The accounts that were begun, and all.
    accounts: Cell<(usize, usize)>,
    account: RefCell<String>,
    shown_at: Cell<Instant>,
}

impl<'a> Copier<'a> {
    pub(super) fn new(client: &'a Client, accounts: usize) -> Self {
        let (accounts, shown_at) = (Cell::new((0, accounts)), Cell::new(Instant::now()));
        Self { client, progress: Progress::with_lines(), accounts, account: RefCell::default(), shown_at }
    }

    pub(super) fn begin(&self, account: &str) {
        let (begun, all) = self.accounts.get();
        self.accounts.set((begun + 1, all));
        self.account.replace(account.to_owned());
        self.show(|| "comparing".to_owned());
    }

    fn show(&self, what: impl FnOnce() -> String) {
        let every = Duration::from_millis(if std::io::stderr().is_terminal() { 100 } else { 5000 });
        if self.shown_at.get().elapsed() >= every {
            self.shown_at.set(Instant::now());
            let (begun, all) = self.accounts.get();
            self.progress.say(&format!("{} ({begun} of {all}): {}", self.account.borrow(), what()));
        }
    }

    /// A batch is refused as a whole, so its entries are then tried one by one. Returns the number of those that succeeded.
    async fn change<T>(
        &self,
        account: &str,
        entries: Vec<(&str, T)>,
        changes: impl Fn(&[(&str, T)]) -> ImportChanges,
        result: &mut AccountImport,
    ) -> Result<u64> {
        let send = async |entries: &[(&str, T)]| {
            let changes = changes(entries);
            patiently(async || self.client.change_imported(account, &changes).await)
                .await
                .map(drop)
                .map_err(Failure::from)
        };
        let mut done = 0;
        for batch in batches(entries, |(path, _)| (path.len(), 0)) {
            match send(&batch).await {
                Ok(()) => done += batch.len() as u64,
                Err(Failure::OfImport(error)) => return Err(error),
                Err(Failure::OfEntry(_)) => {
                    for entry in &batch {
                        done += u64::from(result.settle(entry.0, send(std::slice::from_ref(entry)).await)?);
                    }
                }
            }
        }
        Ok(done)
    }

    pub(super) async fn remove(&self, account: &str, paths: &[String], result: &mut AccountImport) -> Result<()> {
        let changes = |batch: &[(&str, ())]| ImportChanges {
            remove: batch.iter().map(|(path, ())| (*path).to_owned()).collect(),
            ..ImportChanges::default()
        };
        result.removed +=
            self.change(account, paths.iter().map(|path| (path.as_str(), ())).collect(), changes, result).await?;
        Ok(())
    }

    pub(super) async fn make_folders<'e>(
        &self,
        account: &str,
        folders: impl DoubleEndedIterator<Item = &'e SourceEntry>,
        result: &mut AccountImport,
    ) -> Result<()> {
        // A new subfolder changes the time of its parent.
        let entries = folders.rev().map(|folder| (folder.path.as_str(), folder.modified_ms)).collect();
        let folder = |&(path, time_ms): &(&str, Option<u64>)| ImportedFolder {
            path: path.to_owned(),
            modified_at: time_ms.map(from_ms),
        };
        let changes = |batch: &[(&str, Option<u64>)]| ImportChanges {
            folders: batch.iter().map(folder).collect(),
            ..ImportChanges::default()
        };
        self.change(account, entries, changes, result).await.map(drop)
    }

    pub(super) async fn copy(
        &self,
        account: &str,
        tree: &SourceTree,
        paths: &[String],
        result: &mut AccountImport,
    ) -> Result<()> {
        let entries = || paths.iter().map(|path| &tree.files[path]);
        let total_bytes = bytes(entries().map(|entry| entry.length).sum());
        let mut note = |entry: &SourceEntry, outcome| {
            if result.settle(&entry.path, outcome)? {
                (result.copied, result.copied_bytes) = (result.copied + 1, result.copied_bytes + entry.length);
            }
            self.show(|| {
                format!("{} of {} files, {} of {total_bytes}", result.copied, paths.len(), bytes(result.copied_bytes))
            });
            Ok::<_, anyhow::Error>(())
        };
        let Some(root) = &tree.root else {
            for batch in batches(entries(), |entry| (2 * entry.origin.len(), entry.length)) {
                let mut failed = self.copy_from_site(account, &batch).await?;
                for entry in batch {
                    note(entry, failed.remove(&entry.path).map(Failure::OfEntry).map_or(Ok(()), Err))?;
                }
            }
            return Ok(());
        };
        for (is_small, in_flight) in [(true, SMALL_IN_FLIGHT), (false, LARGE_IN_FLIGHT)] {
            let entries = entries().filter(|entry| (entry.length <= SMALL_BYTES_MAX) == is_small);
            let sent = stream::iter(entries).map(async |entry| (entry, self.send(account, root, entry).await));
            let mut sent = sent.buffer_unordered(in_flight);
            while let Some((entry, outcome)) = sent.next().await {
                note(entry, outcome)?;
            }
        }
        Ok(())
    }

    /// Returns the SHA-256 of these files by their path, and the files that cannot be read.
    pub(super) async fn hashes(
        &self,
        account: &str,
        tree: &SourceTree,
        paths: &[String],
    ) -> Result<(BTreeMap<String, String>, Vec<EntryProblem>)> {
        let mut hashes = BTreeMap::new();
        let mut unreadable = Vec::new();
        for batch in batches(paths.iter().map(|path| &tree.files[path]), |entry| (2 * entry.origin.len(), entry.length))
        {
            self.show(|| format!("hashed {} of {} files", hashes.len(), paths.len()));
            let Some(root) = &tree.root else {
                let read =
                    self.ask_site(account, SiteCopyRequest { check_only: true, ..Self::request_for(&batch) }).await?;
                hashes.extend(read.sha256.into_iter().map(|(path, sha256)| (source::composed(&path), sha256)));
                unreadable.extend(read.failed);
                continue;
            };
            for entry in batch {
                let path = entry.path.clone();
                let opened = source::open(root, entry);
                match tokio::task::spawn_blocking(move || sha256_of(opened?)).await? {
                    Ok(sha256) => {
                        hashes.insert(path, sha256);
                    }
                    Err(error) => unreadable.push(EntryProblem { path, problem: error.to_string() }),
                }
            }
        }
        Ok((hashes, unreadable))
    }

    fn request_for(entries: &[&SourceEntry]) -> SiteCopyRequest {
        let copy = |entry: &&SourceEntry| SiteCopy {
            from: entry.origin.clone(),
            path: entry.path.clone(),
            modified_at: entry.modified_ms.map(from_ms),
        };
        SiteCopyRequest { files: entries.iter().map(copy).collect(), check_only: false }
    }

    async fn ask_site(&self, account: &str, request: SiteCopyRequest) -> Result<SiteCopyResult> {
        call(patiently(async || self.client.import_from_site(account, &request).await).await)
    }

    /// Returns the problem of each file that was not copied.
    async fn copy_from_site(&self, account: &str, entries: &[&SourceEntry]) -> Result<BTreeMap<String, String>> {
        let failed = self.ask_site(account, Self::request_for(entries)).await?.failed;
        Ok(failed.into_iter().map(|entry| (source::composed(&entry.path), entry.problem)).collect())
    }

    /// A file that was stored with other bytes than the source has now is removed again, so that the next run cannot take it for complete.
    async fn send(&self, account: &str, root: &Path, entry: &SourceEntry) -> Result<(), Failure> {
        let modified_at = entry.modified_ms.map(from_ms);
        let file = ImportedFile { path: entry.path.clone(), size_bytes: entry.length, modified_at, check_only: false };
        let is_small = entry.length <= SMALL_BYTES_MAX;
        let sent = if is_small {
            self.send_small(account, root, entry, &file).await
        } else {
            self.send_large(account, root, entry, &file).await
        };
        let (saved, read) = sent?;
        let verified = read.and_then(|sha256| {
            ensure!(saved.sha256 == Some(sha256), "the node has stored other bytes than were read");
            Ok(())
        });
        if verified.is_err() {
            let changes = ImportChanges { remove: vec![entry.path.clone()], ..ImportChanges::default() };
            patiently(async || self.client.change_imported(account, &changes).await).await?;
        }
        Ok(verified?)
    }

    /// Returns the node's answer, and the SHA-256 of the source.
    async fn send_small(
        &self,
        account: &str,
        root: &Path,
        entry: &SourceEntry,
        file: &ImportedFile,
    ) -> Result<(FileSaved, Result<String>), Failure> {
        let (root, entry) = (root.to_owned(), entry.clone());
        let read = tokio::task::spawn_blocking(move || {
            let (opened, mut contents) = (source::open(&root, &entry)?, Vec::with_capacity(entry.length as usize));
            (&opened).take(entry.length).read_to_end(&mut contents)?;
            source::check_unchanged(&opened.metadata()?, &entry)?;
            Ok::<_, std::io::Error>((sha256_of(contents.as_slice())?, ::bytes::Bytes::from(contents)))
        });
        let (sha256, contents) = read.await.context("cannot read it")?.context("cannot read it")?;
        Ok((patiently(async || self.client.import_bytes(account, file, contents.clone()).await).await?, Ok(sha256)))
    }

    async fn send_large(
        &self,
        account: &str,
        root: &Path,
        entry: &SourceEntry,
        file: &ImportedFile,
    ) -> Result<(FileSaved, Result<String>), Failure> {
        let check = ImportedFile { check_only: true, ..file.clone() };
        let attempt = async || {
            // The check finds a node that answers, and a refusal that a broken stream would hide.
            self.client.import_bytes(account, &check, ::bytes::Bytes::new()).await?;
            let opened = match source::open(root, entry) {
                Ok(opened) => opened,
                Err(error) => return Ok(Err(anyhow::Error::from(error).context("cannot read it"))),
            };
            let (pieces, reading) = read_in_pieces(opened, entry.length);
            let saved = self.client.import_stream(account, file, pieces).await;
            let read = reading.await.map_err(std::io::Error::other).flatten();
            let read =
                read.and_then(|(opened, sha256)| source::check_unchanged(&opened.metadata()?, entry).map(|()| sha256));
            match (saved, read) {
                (Err(_), Err(error)) if error.kind() != std::io::ErrorKind::BrokenPipe => Ok(Err(error.into())),
                (saved, read) => Ok(Ok((saved?, read.map_err(anyhow::Error::from)))),
            }
        };
        Ok(patiently(attempt).await??)
    }
}
