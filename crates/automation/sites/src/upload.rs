//! Writes a file to a site with folders, and verifies it under its temporary name.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::OnceCell;

use crate::comparison::ComparisonDepth;
use crate::delivery::of_visible_write;
use crate::download::Retries;
use crate::error::{CommitError, Result, SiteError};
use crate::names::{split, temporary, temporary_of_generation};
use crate::protocol::{FileTree, SiteLink, WriteMode};
use crate::session::{FileExistence, make_folders};
use crate::throttle::{authentic_contents, contents, reporting, signalling};
use crate::upload_journal::{UploadBarrier, unrecorded};
use crate::{Delivery, RemoteFile, Session, Source};

/// How far back an upload looks for a temporary file. An attempt can end after it has raised the generation, and before it renames the file.
const EARLIER_GENERATIONS_MAX: u32 = 4;

#[derive(Clone, Copy)]
enum UploadMode {
    Plain(WriteMode),
    /// See [`FileTree::write_and_verify`].
    Verifying,
}

/// The folders that a session has created or found, or is about to.
#[derive(Default)]
pub(crate) struct KnownFolders(parking_lot::Mutex<HashMap<String, Arc<OnceCell<()>>>>);

impl KnownFolders {
    /// Creates the parent folders of a path, unless another delivery has done so.
    pub(crate) async fn make(&self, tree: &dyn FileTree, path: &str) -> Result<()> {
        for (end, _) in path.match_indices('/') {
            let made = self.cell_of(&path[..end]);
            made.get_or_try_init(|| tree.make_folder(&path[..end])).await?;
        }
        Ok(())
    }

    fn cell_of(&self, folder: &str) -> Arc<OnceCell<()>> {
        Arc::clone(self.0.lock().entry(folder.to_owned()).or_default())
    }
}

impl Session {
    /// The temporary file of an earlier attempt, if it can be used. Only the checksum can show that it has the right bytes.
    pub(crate) async fn left_over(
        &self,
        tree: &dyn FileTree,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<Option<RemoteFile>> {
        if let Some(journal) = source.journal()
            && let Some(begun) = journal.begun()
        {
            let left = Box::pin(self.find_begun_upload(tree, delivery, begun)).await?;
            if left.is_none() {
                journal.note_unclaimed();
            }
            return Ok(left);
        }
        let settings = &self.site.config.settings;
        let own = delivery.generation;
        if self.writes_in_place() || (settings.skip_checksum && own == 0) {
            return Ok(None);
        }
        // Releases before 0.10 repeated generation 0. Every later one is used once.
        for generation in (own.saturating_sub(EARLIER_GENERATIONS_MAX)..own.max(1)).rev() {
            let path = temporary_of_generation(delivery, generation, tree.temporary_suffix());
            match self.glance(&path).await? {
                FileExistence::File(left) if !settings.skip_checksum => return Ok(Some(left)),
                // If the site forbids deletion, the file stays like that of an abandoned delivery.
                FileExistence::File(_) | FileExistence::Hidden if generation != own => drop(self.remove(&path).await),
                FileExistence::File(_) | FileExistence::Hidden | FileExistence::Absent => {}
            }
        }
        Ok(None)
    }

    /// Renames the file of an earlier generation to `path`. Late writes through an open handle then store the same bytes at the same
    /// offsets, and all other late requests miss the file. Returns `None` if the upload must start again.
    async fn take_over(&self, tree: &dyn FileTree, earlier: &str, path: &str) -> Result<Option<RemoteFile>> {
        match tree.rename(earlier, path, false).await {
            Err(error) if error.concerns_site() || matches!(error, SiteError::Interrupted(_)) => return Err(error),
            // The names show whether the rename has worked.
            _ => {}
        }
        if let FileExistence::File(own) = self.look(path).await? {
            return Ok(Some(own));
        }
        if matches!(self.look(earlier).await?, FileExistence::Absent) {
            return Err(SiteError::Vanished(earlier.into()));
        }
        // Windows neither renames nor deletes a file that the earlier connection still has open.
        drop(self.remove(earlier).await);
        Ok(None)
    }

    pub(crate) async fn write_temporary(
        &self,
        tree: &dyn FileTree,
        left: Option<RemoteFile>,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<ComparisonDepth> {
        let path = temporary(delivery, tree.temporary_suffix());
        let earlier = left.as_ref().map(|left| left.path.clone()).filter(|earlier| *earlier != path);
        // A partner who has seen one temporary name can predict the next.
        Box::pin(self.check_links(&path)).await?;
        if let Some(earlier) = &earlier {
            Box::pin(self.check_links(earlier)).await?;
        }
        let left = match &earlier {
            Some(earlier) => self.take_over(tree, earlier, &path).await?,
            None => left,
        };
        if let Some(left) = left {
            if let Some(journal) = source.journal()
                && !journal.note_begun().await
            {
                return Err(unrecorded());
            }
            match self.complete(tree, &path, left.length, delivery, source).await {
                // If the site forbids deletion, the upload replaces the file.
                Err(error) if error.is_mismatch() => drop(self.remove(&path).await),
                // vsftpd makes every transfer of a file wait for the connection that has begun to upload it.
                Err(error) if error.is_stall() && self.has_length(&path, left.length).await => {
                    source.advanced();
                    self.abandon(&path, earlier.as_deref()).await?;
                }
                completed => return completed,
            }
        }
        if let Some(journal) = source.journal() {
            journal.note_unclaimed();
        }
        let advice = "if the site refuses the temporary name, set `skip_temporary_name`";
        // A comparison may have re-established the connection.
        let SiteLink::Tree(tree) = self.link().await? else { return Err(SiteError::Missing(path)) };
        match self.upload(&*tree, &path, self.upload_mode(delivery), delivery, source).await {
            Ok(true) => Ok(ComparisonDepth::Checksum),
            Ok(false) | Err(SiteError::NotClosed(_)) => self.compare_temporary(&path, delivery, source).await,
            Err(error) => {
                // A server that reports a full disk or an incomplete request has not stored the file.
                let is_unwritten = matches!(error, SiteError::Failed(_))
                    || matches!(of_visible_write(error.clone()), CommitError::NotDone(_));
                if let Some(journal) = source.journal().filter(|_| tree.stores_whole_files() && is_unwritten) {
                    journal.note_unclaimed();
                }
                Err(error.advising(advice))
            }
        }
    }

    /// Adds the rest to a temporary file of `length` bytes, and verifies it.
    async fn complete(
        &self,
        tree: &dyn FileTree,
        path: &str,
        length: u64,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<ComparisonDepth> {
        if length < delivery.length && tree.can_resume() {
            match self.write(tree, path, WriteMode::ResumeAt(length), delivery, source).await {
                // Some servers cannot write at an offset; the comparison then fails.
                Err(SiteError::Refused(_) | SiteError::Failed(_) | SiteError::NotOpened(_)) => {}
                Err(SiteError::NotClosed(_)) => {}
                result => result?,
            }
        }
        self.compare_temporary(path, delivery, source).await
    }

    async fn has_length(&self, path: &str, length: u64) -> bool {
        matches!(self.look(path).await, Ok(FileExistence::File(file)) if file.length == length)
    }

    /// Frees the name of a locked file. An upload onto that file would wait at the server, and truncate it at an unknown time.
    async fn abandon(&self, path: &str, earlier: Option<&str>) -> Result<()> {
        match (self.remove(path).await, earlier) {
            (Err(error), Some(earlier)) if !error.concerns_site() => self.move_file(path, earlier).await,
            (removed, _) => removed,
        }
    }

    pub(crate) async fn compare_temporary(
        &self,
        path: &str,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<ComparisonDepth> {
        let reads = !self.site.config.settings.skip_checksum;
        let compared = self.compare(path, delivery, reads, Some(source)).await;
        let is_gone = match &compared {
            Err(SiteError::Missing(_)) if reads && matches!(self.look(path).await, Ok(FileExistence::File(_))) => {
                return Err(SiteError::NotOpened(format!("the site has {path:?}, but does not find it for reading")));
            }
            Err(SiteError::Missing(_)) => true,
            Err(error) if error.concerns_site() => false,
            // Reading may have consumed the file.
            _ if reads || compared.is_err() => match self.look_patiently(path).await? {
                FileExistence::Absent => true,
                FileExistence::Hidden => matches!(compared, Err(SiteError::Failed(_) | SiteError::NotOpened(_))),
                FileExistence::File(_) => false,
            },
            _ => false,
        };
        if is_gone { Err(SiteError::Vanished(path.into())) } else { compared }
    }

    /// Retries the lookup after a failure, because a later attempt could not distinguish a collected file from one that was never written.
    async fn look_patiently(&self, path: &str) -> Result<FileExistence> {
        let mut retries = Retries::at(0);
        loop {
            match self.look(path).await {
                Err(error) => retries.pause_or_give_up(error, 0).await?,
                sight => return sight,
            }
        }
    }

    /// Reading beside the upload needs true sizes and times, and random access. Under a rate limit it gains nothing. It sets
    /// the file's time back, which would reverse the order for a partner that takes the oldest file first.
    fn upload_mode(&self, delivery: &Delivery) -> UploadMode {
        let settings = &self.site.config.settings;
        let is_unusual = settings.skip_size
            || settings.ignore_times
            || settings.ordered_reads
            || !delivery.options.commands.is_empty();
        if settings.skip_checksum || is_unusual || settings.in_order || settings.max_rate.is_some() {
            UploadMode::Plain(WriteMode::Replace)
        } else {
            UploadMode::Verifying
        }
    }

    pub(crate) async fn write(
        &self,
        tree: &dyn FileTree,
        path: &str,
        mode: WriteMode,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<()> {
        self.upload(tree, path, UploadMode::Plain(mode), delivery, source).await.map(drop)
    }

    /// Returns whether the file is already verified.
    async fn upload(
        &self,
        tree: &dyn FileTree,
        path: &str,
        mode: UploadMode,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<bool> {
        let resumed_at = if let UploadMode::Plain(WriteMode::ResumeAt(offset)) = mode { Some(offset) } else { None };
        let mut has_made_folders = false;
        loop {
            let pieces = match mode {
                // The pieces end with an error unless they have the delivery's checksum, so a file that equals them has it too.
                UploadMode::Verifying if tree.can_verify_while_writing() => contents(source, delivery, 0).await?,
                _ => authentic_contents(source, delivery, resumed_at.unwrap_or(0)).await?,
            };
            let (pieces, barrier) = match source.journal() {
                Some(journal) => {
                    let free_bytes = if tree.stores_whole_files() { delivery.length.saturating_sub(1) } else { 0 };
                    let (pieces, barrier) = UploadBarrier::insert(pieces, free_bytes);
                    (pieces, Some((barrier, journal)))
                }
                None => (pieces, None),
            };
            let (pieces, signal) = signalling(self.site.pacer.pace(pieces));
            let writing = async {
                match mode {
                    UploadMode::Plain(mode) => {
                        tree.write_with(path, mode, delivery.length, pieces, &delivery.options).await.map(|()| false)
                    }
                    UploadMode::Verifying => tree.write_and_verify(path, delivery.length, pieces).await,
                }
            };
            let writing = reporting(source, &signal, writing);
            let written = match barrier {
                Some((barrier, journal)) => Box::pin(barrier.run(journal, writing)).await,
                None => writing.await,
            };
            match written {
                Err(SiteError::Missing(_)) if resumed_at.is_some() => return Err(SiteError::Vanished(path.into())),
                // The partner may have removed the folder since an earlier delivery of this session.
                Err(SiteError::Missing(_)) if path.contains('/') && !has_made_folders => {
                    make_folders(tree, path).await?;
                    has_made_folders = true;
                }
                Err(SiteError::Missing(_)) if path.contains('/') => {
                    return Err(SiteError::Invalid(format!(
                        "the folder {:?} does not exist on the site, and cannot be created",
                        split(path).0
                    )));
                }
                written => return written,
            }
        }
    }
}
