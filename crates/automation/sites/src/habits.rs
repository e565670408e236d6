//! Probes a server's quirks with a test file, so that operators do not have to know them.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use flotilla_cipher::{BlobHash, HashAlgorithm};
use futures::future::BoxFuture;
use futures::{StreamExt, stream};

use crate::error::{Result, SiteError};
use crate::names::{check_path, join, temporary};
use crate::protocol::{FileTree, SiteLink, WriteMode};
use crate::session::{FileExistence, make_folders};
use crate::{Chunks, CommitError, Delivery, Session, Source, TransferOptions};

const CONTENTS: &[u8] = b"This file tests a connection of Flotilla. It holds no data. Please ignore or delete it.\n";
/// Longer than the timestamp resolution of SFTP and HTTP.
const TIME_STEP: Duration = Duration::from_millis(1100);

/// The results of a probe.
#[derive(Debug, Default)]
pub struct Habits {
    /// Human-readable findings.
    pub observations: Vec<String>,
    pub skip_checksum: bool,
    pub skip_temporary_name: bool,
    pub read_back: bool,
    pub skip_size: bool,
    pub ignore_times: bool,
}

struct ProbeFile;

impl Source for ProbeFile {
    fn read_from(&self, offset: u64) -> BoxFuture<'_, io::Result<Chunks>> {
        Box::pin(async move { Ok(stream::iter([Ok(Bytes::from_static(&CONTENTS[offset as usize..]))]).boxed()) })
    }

    fn advanced(&self) {}
}

struct QuirkProbe<'a> {
    session: &'a Session,
    delivery: Delivery,
    habits: Habits,
    /// The path of the probe file, or `None` once it is gone.
    path: Option<String>,
    has_read: bool,
}

/// Distinguishes a refusal by the server from a failure that ends the probe.
fn verdict<T>(result: Result<T>) -> Result<Result<T>> {
    match result {
        Err(error) if error.concerns_site() || matches!(error, SiteError::Interrupted(_)) => Err(error),
        answer => Ok(answer),
    }
}

impl Session {
    /// Uploads a small file with this name to a folder, then examines, reads, renames, lists and deletes it. The partner may see and
    /// collect it.
    pub async fn learn_habits(&self, folder: &str, name: &str) -> Result<Habits> {
        if self.settings().data_sets {
            return Err(SiteError::Invalid("data sets need no probe, because no habit applies to them".into()));
        }
        if self.address.kind.has("method") {
            return Err(SiteError::Invalid(
                "an API is not probed: no habit applies to it, and it would process the test file".into(),
            ));
        }
        let path = join(folder, name);
        let hash = BlobHash::of(HashAlgorithm::Sha256, CONTENTS);
        check_path(&path)?;
        let length = CONTENTS.len() as u64;
        let options = TransferOptions::default();
        let delivery = Delivery { id: path.clone(), generation: 0, path, length, hash, replaces: false, options };
        let mut probing =
            QuirkProbe { session: self, delivery, habits: Habits::default(), path: None, has_read: false };
        let learned = probing.learn(folder).await;
        probing.tidy().await;
        match (learned, probing.path) {
            (Err(error), Some(path)) => {
                Err(SiteError::Failed(format!("{error}; the probe file {path:?} may have been left behind")))
            }
            (learned, _) => learned.map(|()| probing.habits),
        }
    }
}

impl QuirkProbe<'_> {
    fn observe(&mut self, sentence: impl Into<String>) {
        self.habits.observations.push(sentence.into());
    }

    async fn learn(&mut self, folder: &str) -> Result<()> {
        let link = self.session.link().await?;
        match &link {
            SiteLink::Tree(tree) => self.upload(&**tree).await?,
            SiteLink::Bucket(bucket) => {
                bucket.commit_parts(&self.delivery, crate::protocol::StagedParts::Nothing, &ProbeFile).await?;
                self.path = Some(self.delivery.path.clone());
            }
        }
        self.observe("uploading works");
        self.examine().await?;
        if let SiteLink::Tree(tree) = &link {
            self.rename(&**tree).await?;
        }
        self.list(folder).await?;
        self.read().await?;
        let habits = &mut self.habits;
        habits.read_back = habits.skip_temporary_name && !habits.skip_checksum;
        Ok(())
    }

    async fn upload(&mut self, tree: &dyn FileTree) -> Result<()> {
        let session = self.session;
        let delivery = self.delivery.clone();
        make_folders(tree, &delivery.path).await?;
        let mut path = temporary(&delivery, tree.temporary_suffix());
        if let Err(error) = verdict(session.write(tree, &path, WriteMode::Replace, &delivery, &ProbeFile).await)? {
            path.clone_from(&delivery.path);
            session.write(tree, &path, WriteMode::Create, &delivery, &ProbeFile).await?;
            self.habits.skip_temporary_name = true;
            self.observe(format!("the temporary name is refused: {error}"));
        }
        self.path = Some(path);
        Ok(())
    }

    async fn examine(&mut self) -> Result<()> {
        let Some(path) = self.path.clone() else { return Ok(()) };
        // Use `stat`, because `look` would hide the times that the site is configured to ignore.
        let first = verdict(self.session.stat(&path).await)?;
        tokio::time::sleep(TIME_STEP).await;
        match (first, verdict(self.session.stat(&path).await)?) {
            (Ok(Some(first)), Ok(Some(second))) => {
                self.habits.skip_size = second.length != self.delivery.length;
                if self.habits.skip_size {
                    self.observe(format!(
                        "sizes are wrong: {} bytes are reported for {}",
                        second.length,
                        CONTENTS.len()
                    ));
                }
                self.habits.ignore_times = first.modified_ms != second.modified_ms;
                if self.habits.ignore_times {
                    self.observe("a file's modification time changes even though its contents do not");
                } else if second.modified_ms.is_none() {
                    self.observe(
                        "files have no modification time, so `fetch` rereads each file in every run unless it deletes or moves the file",
                    );
                }
            }
            (_, Ok(None)) => self.collected(),
            _ => self.observe("`stat` is refused, so sizes cannot be compared"),
        }
        Ok(())
    }

    fn collected(&mut self) {
        self.observe("the file disappeared after it was written: the site collects or hides every file");
        self.habits.skip_temporary_name = true;
        self.habits.skip_checksum = true;
        self.path = None;
    }

    async fn rename(&mut self, tree: &dyn FileTree) -> Result<()> {
        if self.path.is_none() || self.habits.skip_temporary_name {
            return Ok(());
        }
        // Reading comes first, since a partner may collect the file as soon as it has its final name.
        self.read().await?;
        if self.path.is_none() && !self.habits.skip_temporary_name {
            let path = temporary(&self.delivery, tree.temporary_suffix());
            self.session.write(tree, &path, WriteMode::Replace, &self.delivery, &ProbeFile).await?;
            self.path = Some(path);
        }
        if self.path.is_none() {
            return Ok(());
        }
        match self.session.rename(tree, &self.delivery, false).await {
            Ok(_) => {
                self.path = Some(self.delivery.path.clone());
                self.observe("renaming works");
            }
            Err(CommitError::Unknown(SiteError::Missing(_))) => self.collected(),
            Err(CommitError::NotDone(error) | CommitError::Unknown(error)) => {
                verdict::<()>(Err(error.clone())).map(drop)?;
                self.habits.skip_temporary_name = true;
                self.observe(format!("renaming is refused: {error}"));
            }
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<()> {
        let Some(path) = self.path.clone().filter(|_| !self.has_read) else { return Ok(()) };
        self.has_read = true;
        let compare = async || verdict(self.session.compare(&path, &self.delivery, true, None).await);
        let first = compare().await?;
        let second = if first.is_ok() { compare().await? } else { first.clone() };
        self.habits.skip_checksum = second.is_err();
        match (first, second) {
            (Ok(_), Ok(_)) => self.observe("reading works"),
            (Ok(_), Err(error)) => {
                self.observe("the site hands each file out once");
                self.path = self.path.take().filter(|_| !matches!(error, SiteError::Missing(_)));
            }
            (Err(SiteError::Missing(_)), _) => self.collected(),
            (Err(error), _) if error.is_mismatch() => {
                return Err(SiteError::Refused(
                    "the file came back with different contents, so the site may corrupt files, for example in text mode. \
                     Ask the partner; set `skip_checksum` and `skip_size` only if the change is intended"
                        .into(),
                ));
            }
            (Err(error), _) => self.observe(format!("reading is refused: {error}")),
        }
        Ok(())
    }

    async fn list(&mut self, folder: &str) -> Result<()> {
        match verdict(self.session.listing(folder, false).await)? {
            Ok(_) => self.observe("listing works"),
            Err(error) => self.observe(format!("listing is refused, so `fetch` cannot use this folder: {error}")),
        }
        Ok(())
    }

    async fn tidy(&mut self) {
        let Some(path) = self.path.clone() else { return };
        if matches!(self.session.look(&path).await, Ok(FileExistence::Absent)) {
            self.path = None;
            return self.observe("the partner has collected the probe file");
        }
        match self.session.remove(&path).await {
            Ok(()) => {
                self.path = None;
                self.observe("deleting works");
            }
            Err(error) => {
                self.observe(format!("deleting is refused, so the probe file {path:?} was left behind: {error}"))
            }
        }
    }
}
