//! Staging, committing, and finding out what happened.

use futures::TryStreamExt;
use ring::digest::{Context, SHA256};

use crate::error::{CommitError, Result, SiteError};
use crate::flow::{contents, reporting, signalling};
use crate::names::{check_path, temporary};
use crate::protocol::{FileTree, SiteLink, WriteMode};
use crate::s3::MultipartUpload;
use crate::{Session, Source};

/// A file that is to appear on a site.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub path: String,
    /// The same for each try; names the temporary file.
    pub id: String,
    pub length: u64,
    pub sha256: [u8; 32],
    pub replaces: bool,
}

/// A delivery that lacks only its visible act.
#[derive(Debug)]
pub struct Staged {
    delivery: Delivery,
    upload: Option<MultipartUpload>,
}

/// The outcome of a commit whose answer was lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    Delivered,
    /// The temporary file is still there.
    NotDelivered,
    /// The partner may have taken the file away.
    Unknown,
}

impl Session {
    /// Does all that the partner cannot see, resuming an earlier try where possible.
    pub async fn stage(&self, delivery: &Delivery, source: &dyn Source) -> Result<Staged> {
        check_path(&delivery.path)?;
        self.check_free(delivery).await?;
        source.advanced();
        let upload = match self.link().await? {
            SiteLink::Bucket(bucket) => bucket.stage(delivery, source).await?,
            SiteLink::Tree(tree) => {
                for (end, _) in delivery.path.match_indices('/') {
                    tree.make_folder(&delivery.path[..end]).await?;
                }
                if !self.site.config.settings.skip_temporary_name {
                    self.write_temporary(&*tree, delivery, source).await?;
                }
                None
            }
        };
        Ok(Staged { delivery: delivery.clone(), upload })
    }

    /// Makes the file visible, and returns how it was verified.
    pub async fn commit(&self, staged: Staged, source: &dyn Source) -> Result<String, CommitError> {
        let (delivery, settings) = (&staged.delivery, &self.site.config.settings);
        // Some servers replace a file although the request forbids it.
        self.check_free(delivery).await.map_err(CommitError::NotDone)?;
        let verified = if settings.skip_checksum { "size compared" } else { "size and SHA-256 compared" };
        match self.link().await.map_err(CommitError::NotDone)? {
            SiteLink::Bucket(bucket) => bucket.commit(delivery, staged.upload, source).await.map_err(of_atomic_act)?,
            SiteLink::Tree(tree) if settings.skip_temporary_name => {
                let mode = if delivery.replaces { WriteMode::Replace } else { WriteMode::Create };
                self.write(&*tree, &delivery.path, mode, delivery, source).await.map_err(of_visible_write)?;
            }
            SiteLink::Tree(tree) => {
                let renamed = tree.rename(&temporary(delivery), &delivery.path, delivery.replaces).await;
                let advice = "if the site allows no renaming, set `skip_temporary_name`";
                renamed.map_err(|error| of_atomic_act(error.advising(advice)))?;
                return Ok(verified.into());
            }
        }
        match self.verify(&delivery.path, delivery, Some(source)).await {
            Ok(()) => Ok(verified.into()),
            Err(error @ SiteError::Damaged(_)) => Err(CommitError::Unknown(error)),
            // The partner may collect a visible file immediately.
            Err(error) => Ok(format!("confirmed by the server, but not compared: {error}")),
        }
    }

    /// Finds the outcome after a crash or a lost answer between a successful `stage` and the end of `commit`.
    pub async fn find_out(&self, delivery: &Delivery) -> Result<Finding> {
        check_path(&delivery.path)?;
        let settings = &self.site.config.settings;
        let mut is_staged = false;
        let may_be_ours = match self.link().await? {
            SiteLink::Bucket(bucket) => bucket.holds(delivery).await?,
            // The size alone cannot tell a file from the one that it was to replace.
            SiteLink::Tree(_) if settings.skip_temporary_name => !(delivery.replaces && settings.skip_checksum),
            SiteLink::Tree(_) => {
                is_staged = self.stat(&temporary(delivery)).await?.is_some();
                !(is_staged && delivery.replaces)
            }
        };
        let is_there = may_be_ours && passes(self.verify(&delivery.path, delivery, None).await)?;
        Ok(match (is_staged, is_there) {
            (false, true) => Finding::Delivered,
            (true, false) => Finding::NotDelivered,
            // Both names exist if a server that renames by link and unlink stopped halfway.
            _ => Finding::Unknown,
        })
    }

    async fn check_free(&self, delivery: &Delivery) -> Result<()> {
        if !delivery.replaces && self.stat(&delivery.path).await?.is_some() {
            return Err(SiteError::Exists(delivery.path.clone()));
        }
        Ok(())
    }

    async fn write_temporary(&self, tree: &dyn FileTree, delivery: &Delivery, source: &dyn Source) -> Result<()> {
        let path = temporary(delivery);
        // Only the checksum can show that an earlier try left the right bytes.
        if !self.site.config.settings.skip_checksum
            && let Some(left) = self.stat(&path).await?
        {
            if left.length < delivery.length && tree.can_resume() {
                match self.write(tree, &path, WriteMode::ResumeAt(left.length), delivery, source).await {
                    // Some servers cannot append; the comparison then fails.
                    Err(SiteError::Refused(_) | SiteError::Failed(_) | SiteError::Missing(_)) => {}
                    result => result?,
                }
            }
            if passes(self.verify(&path, delivery, Some(source)).await)? {
                return Ok(());
            }
            self.remove(&path).await?;
        }
        self.write(tree, &path, WriteMode::Replace, delivery, source).await?;
        self.verify(&path, delivery, Some(source)).await
    }

    async fn write(
        &self,
        tree: &dyn FileTree,
        path: &str,
        mode: WriteMode,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<()> {
        let offset = if let WriteMode::ResumeAt(offset) = mode { offset } else { 0 };
        let (pieces, signal) = signalling(self.site.pacer.pace(contents(source, delivery, offset).await?));
        reporting(source, &signal, tree.write(path, mode, delivery.length, pieces)).await
    }

    async fn verify(&self, path: &str, delivery: &Delivery, source: Option<&dyn Source>) -> Result<()> {
        let file = self.stat(path).await?.ok_or_else(|| SiteError::Missing(path.into()))?;
        if file.length != delivery.length {
            return Err(SiteError::Damaged(path.into()));
        }
        if self.site.config.settings.skip_checksum {
            return Ok(());
        }
        let advice = "if the site allows no downloads, set `skip_checksum`";
        let mut pieces = self.pieces(&file, 0..file.length).map_err(|error| error.advising(advice));
        let mut hash = Context::new(&SHA256);
        while let Some(piece) = pieces.try_next().await? {
            hash.update(&piece);
            if let Some(source) = source {
                source.advanced();
            }
        }
        if hash.finish().as_ref() == delivery.sha256 { Ok(()) } else { Err(SiteError::Damaged(path.into())) }
    }
}

/// Separates the verdict of a comparison from a failure to compare.
fn passes(comparison: Result<()>) -> Result<bool> {
    match comparison {
        Err(SiteError::Damaged(_) | SiteError::Missing(_) | SiteError::Changed(_)) => Ok(false),
        other => other.map(|()| true),
    }
}

fn of_atomic_act(error: SiteError) -> CommitError {
    match error {
        // A missing temporary file may have been renamed by another try, or collected by the partner.
        SiteError::Interrupted(_) | SiteError::Missing(_) => CommitError::Unknown(error),
        _ => CommitError::NotDone(error),
    }
}

fn of_visible_write(error: SiteError) -> CommitError {
    match error {
        SiteError::Refused(_) | SiteError::Missing(_) | SiteError::Exists(_) | SiteError::Unreachable(_) => {
            CommitError::NotDone(error)
        }
        _ => CommitError::Unknown(error),
    }
}
