//! Stages and commits deliveries, and resolves unknown outcomes.

use crate::comparison::ComparisonDepth;
use crate::download::Retries;
use crate::error::{CommitError, Result, SiteError};
use crate::names::{check_path, split, temporary};
use crate::protocol::{FileTree, SiteLink, WriteMode};
use crate::s3::MultipartUpload;
use crate::session::{FileExistence, make_folders};
use crate::throttle::{contents, reporting, signalling};
use crate::{Session, Source};

const RENAMING_ADVICE: &str = "if the site does not allow renames, set `skip_temporary_name`";

/// A file to deliver to a site.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub path: String,
    /// The same for every attempt. Determines the name of the temporary file.
    pub id: String,
    pub length: u64,
    pub sha256: [u8; 32],
    pub replaces: bool,
}

/// A delivery that only needs to be made visible.
#[derive(Debug)]
pub struct Staged {
    delivery: Delivery,
    upload: Option<MultipartUpload>,
    /// How the temporary file was compared.
    proof: ComparisonDepth,
}

/// The outcome of a commit whose response was lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitOutcome {
    Delivered,
    /// The temporary file still exists, or only another commit can show whether it exists. Continue with [`Session::stage_again`].
    NotDelivered,
    /// The partner may have collected the file.
    Unknown,
}

impl Session {
    /// Performs the steps that are invisible to the partner, resuming an earlier attempt where possible. After `Vanished`, the outcome is
    /// unknown.
    pub async fn stage(&self, delivery: &Delivery, source: &dyn Source) -> Result<Staged> {
        check_path(&delivery.path)?;
        self.check_free(delivery).await?;
        source.advanced();
        let mut staged = Staged { delivery: delivery.clone(), upload: None, proof: ComparisonDepth::Nothing };
        match self.link().await? {
            SiteLink::Bucket(bucket) => staged.upload = bucket.stage(delivery, source).await?,
            SiteLink::Tree(tree) => {
                make_folders(&*tree, &delivery.path).await?;
                if !self.site.config.settings.skip_temporary_name {
                    staged.proof = self.write_temporary(&*tree, delivery, source).await?;
                }
            }
        }
        Ok(staged)
    }

    /// Prepares another commit while the outcome of the first is unknown. The temporary file is never rewritten, because the first rename
    /// may still complete.
    pub async fn stage_again(&self, delivery: &Delivery, source: &dyn Source) -> Result<Staged> {
        match self.link().await? {
            SiteLink::Tree(tree) if !self.site.config.settings.skip_temporary_name => {
                let path = temporary(delivery, tree.temporary_suffix());
                let proof = self.compare_temporary(&path, delivery, source).await?;
                Ok(Staged { delivery: delivery.clone(), upload: None, proof })
            }
            _ => self.stage(delivery, source).await,
        }
    }

    /// Makes the file visible, and returns how it was verified.
    pub async fn commit(&self, staged: Staged, source: &dyn Source) -> Result<String, CommitError> {
        let (delivery, settings) = (&staged.delivery, &self.site.config.settings);
        // Some servers replace a file even though the request forbids it.
        self.check_free(delivery).await.map_err(CommitError::NotDone)?;
        let link = self.link().await.map_err(CommitError::NotDone)?;
        match &link {
            SiteLink::Bucket(bucket) => bucket.commit(delivery, staged.upload, source).await.map_err(of_atomic_act)?,
            SiteLink::Tree(tree) if settings.skip_temporary_name => {
                let mode = if delivery.replaces { WriteMode::Replace } else { WriteMode::Create };
                self.write(&**tree, &delivery.path, mode, delivery, source).await.map_err(of_visible_write)?;
            }
            SiteLink::Tree(tree) => {
                self.rename(&**tree, delivery).await?;
                return Ok(staged.proof.in_words().into());
            }
        }
        match self.compare(&delivery.path, delivery, self.reads_final_name(&link), Some(source)).await {
            Ok(proof) => Ok(proof.in_words().into()),
            Err(error @ (SiteError::Damaged(_) | SiteError::WrongSize { .. })) => Err(CommitError::Unknown(error)),
            // The partner may collect a visible file immediately.
            Err(SiteError::Missing(_)) => Ok("confirmed by the server, but no longer there to be compared".into()),
            Err(error) => Ok(format!("confirmed by the server, but not compared: {error}")),
        }
    }

    /// Determines the outcome after a crash or a lost response between a successful `stage` and the end of `commit`.
    pub async fn find_out(&self, delivery: &Delivery) -> Result<CommitOutcome> {
        check_path(&delivery.path)?;
        let link = self.link().await?;
        let reads = self.reads_final_name(&link);
        let proof = async || match self.compare(&delivery.path, delivery, reads, None).await {
            Err(error) if error.is_mismatch() || matches!(error, SiteError::Missing(_) | SiteError::Refused(_)) => {
                Ok(ComparisonDepth::Nothing)
            }
            compared => compared,
        };
        let is_delivered = match &link {
            SiteLink::Bucket(bucket) if bucket.can_complete(delivery).await? => return Ok(CommitOutcome::NotDelivered),
            SiteLink::Bucket(bucket) => bucket.holds(delivery).await? && proof().await? != ComparisonDepth::Nothing,
            // The size alone cannot distinguish the file from the one it was to replace, and the name alone cannot rule out a partial
            // file.
            SiteLink::Tree(_) if self.site.config.settings.skip_temporary_name => match proof().await? {
                ComparisonDepth::Checksum => true,
                ComparisonDepth::Size => !delivery.replaces,
                ComparisonDepth::Name | ComparisonDepth::Nothing => false,
            },
            SiteLink::Tree(tree) => {
                let path = temporary(delivery, tree.temporary_suffix());
                match self.look(&path).await? {
                    FileExistence::Absent => proof().await? != ComparisonDepth::Nothing,
                    FileExistence::File(_) if !delivery.replaces && proof().await? != ComparisonDepth::Nothing => {
                        // If a server renames by link and unlink and was interrupted, both names exist.
                        matches!(self.look(&path).await?, FileExistence::Absent)
                    }
                    FileExistence::File(_) | FileExistence::Hidden => return Ok(CommitOutcome::NotDelivered),
                }
            }
        };
        Ok(if is_delivered { CommitOutcome::Delivered } else { CommitOutcome::Unknown })
    }

    /// A mailbox server allows one download per file, so a file that is visible to the partner is read back only where that is known to be
    /// safe.
    fn reads_final_name(&self, link: &SiteLink) -> bool {
        let settings = &self.site.config.settings;
        let is_harmless = matches!(link, SiteLink::Bucket(_)) || !settings.skip_temporary_name || settings.read_back;
        is_harmless && !settings.skip_checksum
    }

    /// If the server does not report whether the name exists, the request that creates the file must prevent overwriting.
    async fn check_free(&self, delivery: &Delivery) -> Result<()> {
        if !delivery.replaces && matches!(self.look(&delivery.path).await?, FileExistence::File(_)) {
            return Err(SiteError::Exists(delivery.path.clone()));
        }
        Ok(())
    }

    pub(crate) async fn rename(&self, tree: &dyn FileTree, delivery: &Delivery) -> Result<(), CommitError> {
        let path = temporary(delivery, tree.temporary_suffix());
        let Err(error) = tree.rename(&path, &delivery.path, delivery.replaces).await else {
            return self.check_renamed(&path, delivery).await;
        };
        let error = match of_atomic_act(error.advising(RENAMING_ADVICE)) {
            CommitError::NotDone(error) => error,
            unknown @ CommitError::Unknown(_) => return Err(unknown),
        };
        // Servers also report a generic failure for a file that the partner has collected.
        Err(match self.look(&path).await {
            // A gateway that has timed out waiting for its back end may still perform the rename.
            Ok(FileExistence::File(_)) if matches!(error, SiteError::Failed(_)) => {
                CommitError::Unknown(SiteError::Failed(format!("{error}; {RENAMING_ADVICE}")))
            }
            Ok(FileExistence::File(_)) => CommitError::NotDone(error),
            Ok(FileExistence::Absent) => CommitError::Unknown(SiteError::Missing(path)),
            _ if error.is_retryable() => CommitError::Unknown(error),
            _ => CommitError::NotDone(error),
        })
    }

    /// Some gateways confirm a rename that they have only queued, or that they never perform.
    async fn check_renamed(&self, temporary: &str, delivery: &Delivery) -> Result<(), CommitError> {
        if matches!(self.look(temporary).await, Ok(FileExistence::File(_)))
            && matches!(self.look(&delivery.path).await, Ok(FileExistence::Absent))
        {
            let why = format!("the site confirmed the rename, but the file is still named {temporary:?}");
            return Err(CommitError::Unknown(SiteError::Failed(why)));
        }
        Ok(())
    }

    async fn write_temporary(
        &self,
        tree: &dyn FileTree,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<ComparisonDepth> {
        let path = temporary(delivery, tree.temporary_suffix());
        // Only the checksum can show that an earlier attempt left the right bytes.
        if !self.site.config.settings.skip_checksum
            && let FileExistence::File(left) = self.look(&path).await?
        {
            if left.length < delivery.length && tree.can_resume() {
                match self.write(tree, &path, WriteMode::ResumeAt(left.length), delivery, source).await {
                    // Some servers cannot append; the comparison then fails.
                    Err(SiteError::Refused(_) | SiteError::Failed(_) | SiteError::NotOpened(_)) => {}
                    Err(SiteError::NotClosed(_)) => {}
                    result => result?,
                }
            }
            match self.compare_temporary(&path, delivery, source).await {
                // If the site forbids deletion, the upload replaces the file.
                Err(error) if error.is_mismatch() => drop(self.remove(&path).await),
                compared => return compared,
            }
        }
        let advice = "if the site refuses the temporary name, set `skip_temporary_name`";
        // A comparison may have re-established the connection.
        let SiteLink::Tree(tree) = self.link().await? else { return Err(SiteError::Missing(path)) };
        match self.write(&*tree, &path, WriteMode::Replace, delivery, source).await {
            Ok(()) | Err(SiteError::NotClosed(_)) => self.compare_temporary(&path, delivery, source).await,
            Err(error) => Err(error.advising(advice)),
        }
    }

    async fn compare_temporary(&self, path: &str, delivery: &Delivery, source: &dyn Source) -> Result<ComparisonDepth> {
        let reads = !self.site.config.settings.skip_checksum;
        let compared = self.compare(path, delivery, reads, Some(source)).await;
        let is_gone = match &compared {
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

    pub(crate) async fn write(
        &self,
        tree: &dyn FileTree,
        path: &str,
        mode: WriteMode,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<()> {
        let offset = if let WriteMode::ResumeAt(offset) = mode { offset } else { 0 };
        let (pieces, signal) = signalling(self.site.pacer.pace(contents(source, delivery, offset).await?));
        match reporting(source, &signal, tree.write(path, mode, delivery.length, pieces)).await {
            Err(SiteError::Missing(_)) if mode == WriteMode::ResumeAt(offset) => Err(SiteError::Vanished(path.into())),
            Err(SiteError::Missing(_)) if path.contains('/') => Err(SiteError::Invalid(format!(
                "the folder {:?} does not exist on the site, and cannot be created",
                split(path).0
            ))),
            written => written,
        }
    }
}

fn of_atomic_act(error: SiteError) -> CommitError {
    match error {
        // A missing temporary file may have been renamed by another attempt, or collected by the partner.
        SiteError::Interrupted(_) | SiteError::Missing(_) => CommitError::Unknown(error),
        _ => CommitError::NotDone(error),
    }
}

fn of_visible_write(error: SiteError) -> CommitError {
    match error {
        SiteError::Invalid(_)
        | SiteError::LoginRejected(_)
        | SiteError::Refused(_)
        | SiteError::NotOpened(_)
        | SiteError::Missing(_)
        | SiteError::Exists(_)
        | SiteError::Unreachable(_) => CommitError::NotDone(error),
        SiteError::Failed(why) => CommitError::Unknown(SiteError::Incomplete(why)),
        _ => CommitError::Unknown(error),
    }
}
