//! Stages and commits deliveries, and resolves unknown outcomes.

use futures::future::join3;

use crate::comparison::ComparisonDepth;
use crate::error::{CommitError, Result, SiteError};
use crate::names::{check_path, temporary};
use crate::protocol::{FileTree, SiteLink, StagedParts, WriteMode};
use crate::replacement::replace_in_steps;
use crate::session::FileExistence;
use crate::transfer_options::check_encoding;
use crate::{BlobHash, RemoteFile, Session, Source, TransferOptions};

const RENAMING_ADVICE: &str = "if the site does not allow renames, set `skip_temporary_name`";

/// A file to deliver to a site.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub path: String,
    /// The same for every attempt. Determines the name of the temporary file.
    pub id: String,
    /// A further part of the temporary name. Raise it before an upload is repeated, so that no delayed request of the earlier upload can
    /// truncate, rename or delete the new file. Keep it while the outcome of a commit is unknown.
    pub generation: u32,
    pub length: u64,
    /// A SHA-256, except for the ciphertext in an object store.
    pub hash: BlobHash,
    pub replaces: bool,
    pub options: TransferOptions,
}

/// A delivery that only needs to be made visible.
#[derive(Debug)]
pub struct Staged {
    pub(crate) delivery: Delivery,
    parts: StagedParts,
    /// How the temporary file was compared.
    proof: ComparisonDepth,
    /// The requests of an earlier commit may still arrive.
    is_repeated: bool,
    /// A temporary file was written, and none of an earlier attempt was taken over.
    pub is_new_upload: bool,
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
        self.check_options(&delivery.options)?;
        if delivery.options.as_text {
            Box::pin(check_encoding(delivery, source)).await?;
        }
        Box::pin(self.check_links(&delivery.path)).await?;
        Box::pin(self.check_partner_writes(&delivery.path)).await?;
        let mut staged = Staged {
            delivery: delivery.clone(),
            parts: StagedParts::Nothing,
            proof: ComparisonDepth::Nothing,
            is_repeated: false,
            is_new_upload: false,
        };
        match self.link().await? {
            SiteLink::Bucket(bucket) => {
                self.check_free(delivery).await?;
                source.advanced();
                staged.parts = bucket.stage_parts(delivery, source).await?;
            }
            SiteLink::Tree(tree) => {
                self.site.ftps.check_name(&delivery.path)?;
                let left = self.prepare(&*tree, delivery, source).await?;
                source.advanced();
                if !self.writes_in_place() {
                    staged.is_new_upload = left.is_none();
                    staged.proof = self.write_temporary(&*tree, left, delivery, source).await?;
                }
            }
        }
        Ok(staged)
    }

    /// Checks that the name is free, creates the folders, and returns the temporary file of an earlier attempt.
    async fn prepare(
        &self,
        tree: &dyn FileTree,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<Option<RemoteFile>> {
        // This check only saves an upload. The commit makes the one that protects the partner's file.
        let free = async {
            if delivery.replaces {
                return Ok(FileExistence::Absent);
            }
            match self.glance(&delivery.path).await? {
                FileExistence::File(_) => Err(SiteError::Exists(delivery.path.clone())),
                existence => Ok(existence),
            }
        };
        let folders = self.folders.make(tree, &delivery.path);
        let left = self.left_over(tree, delivery, source);
        if tree.is_pipelined() {
            let (free, folders, left) = join3(free, folders, left).await;
            return free.and(folders).and(left);
        }
        let is_hidden = matches!(free.await?, FileExistence::Hidden);
        folders.await?;
        // The first listing may have been refused because the folder was missing.
        if is_hidden && delivery.options.needs_visible_name {
            Box::pin(self.check_visible_name(&delivery.path)).await?;
        }
        left.await
    }

    /// Prepares another commit while the outcome of the first is unknown. The temporary file is never rewritten, because the first rename
    /// may still complete.
    pub async fn stage_again(&self, delivery: &Delivery, source: &dyn Source) -> Result<Staged> {
        match self.link().await? {
            SiteLink::Tree(tree) if !self.writes_in_place() => {
                let path = temporary(delivery, tree.temporary_suffix());
                let proof = self.compare_temporary(&path, delivery, source).await?;
                Ok(Staged {
                    delivery: delivery.clone(),
                    parts: StagedParts::Nothing,
                    proof,
                    is_repeated: true,
                    is_new_upload: false,
                })
            }
            _ => self.stage(delivery, source).await,
        }
    }

    /// Makes the file visible, and returns how it was verified.
    pub async fn commit(&self, staged: Staged, source: &dyn Source) -> Result<String, CommitError> {
        // Some servers replace a file even though the request forbids it.
        self.check_target(&staged.delivery).await.map_err(CommitError::NotDone)?;
        let link = self.link().await.map_err(CommitError::NotDone)?;
        self.make_visible(&link, staged, source).await
    }

    pub(crate) async fn make_visible(
        &self,
        link: &SiteLink,
        staged: Staged,
        source: &dyn Source,
    ) -> Result<String, CommitError> {
        let delivery = &staged.delivery;
        let settings = self.settings();
        match link {
            SiteLink::Bucket(bucket) => {
                if let Some(confirmation) =
                    bucket.commit_parts(delivery, staged.parts, source).await.map_err(of_atomic_act)?
                {
                    return Ok(confirmation);
                }
            }
            SiteLink::Tree(tree) if settings.data_sets => return self.store_data_set(&**tree, delivery, source).await,
            SiteLink::Tree(tree) if settings.skip_temporary_name => {
                let mode = if delivery.replaces { WriteMode::Replace } else { WriteMode::Create };
                self.write(&**tree, &delivery.path, mode, delivery, source).await.map_err(of_visible_write)?;
                if let Err(error @ SiteError::Refused(_)) = Box::pin(self.check_links(&delivery.path)).await {
                    return Err(CommitError::Unknown(error));
                }
            }
            SiteLink::Tree(tree) => {
                let aside = self.rename(&**tree, delivery, staged.is_repeated).await?;
                let remark = aside.map(|path| format!("; the replaced file stays at the site as {path:?}"));
                return Ok(format!("{}{}", staged.proof.in_words(), remark.unwrap_or_default()));
            }
        }
        match self.compare(&delivery.path, delivery, self.reads_final_name(link), Some(source)).await {
            Ok(proof) => Ok(proof.in_words().into()),
            Err(error @ (SiteError::Damaged(_) | SiteError::WrongSize { .. })) => Err(CommitError::Unknown(error)),
            // The partner may collect a visible file immediately.
            Err(SiteError::Missing(_)) => Ok("confirmed by the server, but no longer there to be compared".into()),
            Err(error) => Ok(format!("confirmed by the server, but not compared: {error}")),
        }
    }

    /// A data set has no size, and its records are padded, so only the server's reply shows that it is complete. Without that reply, no
    /// later look at the site can decide.
    async fn store_data_set(
        &self,
        tree: &dyn FileTree,
        delivery: &Delivery,
        source: &dyn Source,
    ) -> Result<String, CommitError> {
        let written = self.write(tree, &delivery.path, WriteMode::Replace, delivery, source).await;
        let stored = delivery.options.report.data_set().map(|name| format!(" as {name}")).unwrap_or_default();
        let warning = delivery.options.report.encoding_warning();
        match written.map_err(of_visible_write) {
            Ok(()) => Ok(format!("stored{stored}, as the server has confirmed{warning}")),
            Err(CommitError::Unknown(error)) => {
                let why = if let SiteError::Incomplete(why) = error { why } else { error.to_string() };
                let advice = format!("ask the partner whether the file is stored{stored}, and is complete");
                Err(CommitError::Unknown(SiteError::Incomplete(format!("{why}; {advice}"))))
            }
            Err(not_done) => Err(not_done),
        }
    }

    /// Determines the outcome after a crash or a lost response between a successful `stage` and the end of `commit`.
    pub async fn find_out(&self, delivery: &Delivery) -> Result<CommitOutcome> {
        check_path(&delivery.path)?;
        if self.settings().data_sets {
            return Ok(CommitOutcome::Unknown);
        }
        match Box::pin(self.check_links(&delivery.path)).await {
            Err(SiteError::Refused(_)) => return Ok(CommitOutcome::Unknown),
            checked => checked?,
        }
        let link = self.link().await?;
        let reads = self.reads_final_name(&link);
        let proof = async || match self.compare(&delivery.path, delivery, reads, None).await {
            Err(error) if error.is_mismatch() || matches!(error, SiteError::Missing(_) | SiteError::Refused(_)) => {
                Ok(ComparisonDepth::Nothing)
            }
            compared => compared,
        };
        let is_delivered = match &link {
            SiteLink::Bucket(bucket) => match bucket.outcome_of(delivery).await? {
                CommitOutcome::Delivered => proof().await? != ComparisonDepth::Nothing,
                other => return Ok(other),
            },
            // Another file may have the same name and size, and so may an upload that lacks some of its blocks.
            SiteLink::Tree(_) if self.writes_in_place() => proof().await? == ComparisonDepth::Checksum,
            SiteLink::Tree(tree) => {
                let path = temporary(delivery, tree.temporary_suffix());
                match self.look(&path).await? {
                    FileExistence::Absent => proof().await? != ComparisonDepth::Nothing,
                    FileExistence::File(_) if !delivery.replaces && proof().await? != ComparisonDepth::Nothing => {
                        // If a server renames by link and unlink and was interrupted, both names exist.
                        matches!(self.look(&path).await?, FileExistence::Absent)
                    }
                    // The server describes existing files, and is vague only about other names.
                    FileExistence::Hidden
                        if !delivery.replaces
                            && matches!(self.look(&delivery.path).await?, FileExistence::File(_))
                            && proof().await? != ComparisonDepth::Nothing =>
                    {
                        true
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

    /// The last checks before a commit.
    pub(crate) async fn check_target(&self, delivery: &Delivery) -> Result<()> {
        Box::pin(self.check_links(&delivery.path)).await?;
        if delivery.replaces && self.settings().skip_temporary_name {
            Box::pin(self.check_hard_link(&delivery.path)).await?;
        }
        if delivery.options.needs_visible_name {
            Box::pin(self.check_vague_name(delivery)).await?;
        }
        self.check_free(delivery).await
    }

    /// If the server neither reports nor lists whether the name exists, the request that creates the file must prevent overwriting.
    pub(crate) async fn check_free(&self, delivery: &Delivery) -> Result<()> {
        if !delivery.replaces && self.is_taken(&delivery.path).await? {
            return Err(SiteError::Exists(delivery.path.clone()));
        }
        Ok(())
    }

    /// Returns the path of a replaced file that stays at the site.
    pub(crate) async fn rename(
        &self,
        tree: &dyn FileTree,
        delivery: &Delivery,
        is_repeated: bool,
    ) -> Result<Option<String>, CommitError> {
        let path = temporary(delivery, tree.temporary_suffix());
        let renamed = match tree.rename(&path, &delivery.path, delivery.replaces).await {
            Err(SiteError::Exists(_))
                if delivery.replaces && matches!(self.look(&delivery.path).await, Ok(FileExistence::File(_))) =>
            {
                replace_in_steps(tree, &path, &delivery.path, is_repeated).await
            }
            renamed => renamed.map(|()| None),
        };
        let error = match renamed.map_err(|error| of_atomic_act(error.advising(RENAMING_ADVICE))) {
            Ok(aside) => return self.check_renamed(&path, delivery).await.map(|()| aside),
            Err(CommitError::NotDone(error)) => error,
            Err(unknown @ CommitError::Unknown(_)) => return Err(unknown),
        };
        // Servers also report a generic failure for a file that the partner has collected.
        Err(match self.look(&path).await {
            // A gateway that has timed out waiting for its back end may still perform the rename.
            Ok(FileExistence::File(_)) if matches!(error, SiteError::Failed(_)) && !error.is_in_use() => {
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
        if matches!(self.glance(temporary).await, Ok(FileExistence::File(_)))
            && matches!(self.look(&delivery.path).await, Ok(FileExistence::Absent))
        {
            let why = format!("the site confirmed the rename, but the file is still named {temporary:?}");
            return Err(CommitError::Unknown(SiteError::Failed(why)));
        }
        Ok(())
    }
}

fn of_atomic_act(error: SiteError) -> CommitError {
    match error {
        // A missing temporary file may have been renamed by another attempt, or collected by the partner.
        SiteError::Interrupted(_) | SiteError::Missing(_) | SiteError::Unconfirmed(_) => CommitError::Unknown(error),
        _ => CommitError::NotDone(error),
    }
}

pub(crate) fn of_visible_write(error: SiteError) -> CommitError {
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
