//! An upload over SFTP or FTPS, from the client's request until it completes, is interrupted or fails.
//!
//! A protocol calls [`Partner::begin_upload`] and [`Upload::start_at`], then [`Upload::receive`] for each run of bytes. It ends a run with
//! [`Upload::finish`], [`Upload::pause`] or [`Upload::break_off`], and reports any error to [`Upload::fail`].
//!
//! | file | subject |
//! |---|---|
//! | `mod` | the start: authorisation, and deciding where the first byte goes |
//! | `receiving` | storing a run of bytes |
//! | `rewriting` | random access, for a client that goes back in the file |
//! | `ending` | completion, interruption and failure |

mod ending;
mod receiving;
mod rewriting;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_files::StoredBlob;
use flotilla_model::{BlobId, FileRecord, PartialUpload, UploadId, uploads};
use tokio_util::sync::CancellationToken;

use super::active_uploads::UploadRegistration;
use super::attempt::{UploadAttempt, drop_rows, row_ids};
use super::upload_mode::{ReportedSize, Start};
use super::{Attributes, LiveAttributes, Mode, Partner, VisibleEntry, below_the_top};
use crate::admission::{UploadSlot, check_folder_above, check_zones, free_slot, over_quota, slot_in_turn};
use crate::authority::{Operation, Permit};
use crate::codes;
use crate::partners::{new_id, now_ms};
use crate::problem::Problem;
use crate::space::storage::IncomingFile;

pub use rewriting::Rewrite;

/// Other nodes treat 30 s of silence as a dead connection. After this much silence, a protocol ends the run and calls [`Upload::pause`].
pub const PAUSE: Duration = Duration::from_secs(20);

pub struct Upload {
    partner: Arc<Partner>,
    permit: Permit,
    mode: Mode,
    reported: Option<ReportedSize>,
    /// The entry that the client found under the name.
    former: VisibleEntry,
    /// `None` until it is known where the first byte goes.
    start: Option<Start>,
    /// Whether bytes of the stored file were changed or cut off, so that the result replaces that file rather than extends it.
    is_edit: bool,
    /// `None` for an append, which is invisible until it is complete.
    attempt: Option<Arc<UploadAttempt>>,
    /// The bytes up to the last pause.
    paused: Option<(UploadId, PartialUpload)>,
    /// The id of the next run's blob, and of the row that another node uses to find that blob.
    blob: BlobId,
    entry: UploadRegistration,
    /// The slot for the first run. Some clients ignore errors of writes and of CLOSE, so a full node refuses the request that opens the file.
    slot: Option<UploadSlot>,
    started_ms: u64,
}

/// The file up to the end of a run, synced on its nodes.
pub struct Received {
    incoming: IncomingFile,
    stored: StoredBlob,
}

impl Received {
    pub fn length(&self) -> u64 {
        self.stored.length
    }
}

impl Partner {
    /// Once this returns for a truncating upload, no client can resume on top of the old file.
    pub async fn begin_upload(self: &Arc<Self>, path: &str, mode: Mode) -> Result<Upload, Problem> {
        // These two refusals are not failures: clients use them to test whether a file exists.
        let is_failure =
            |problem: &&Problem| !problem.is_of(&codes::NOT_FOUND) && !problem.is_of(&codes::FOLDER_EXISTS);
        let opened = self.open_upload(path, mode).await;
        if let Some(problem) = opened.as_ref().err().filter(is_failure) {
            self.partners.activity.upload_failed(self, path, problem);
        }
        opened
    }

    async fn open_upload(self: &Arc<Self>, path: &str, mode: Mode) -> Result<Upload, Problem> {
        let partners = &self.partners;
        let write = Operation::Write { path: below_the_top(path)?, length: 0 };
        let mut permit = self.authorise(partners.latest_in_time().await?, write.clone())?;
        let reported = self.memory.lock().reported_for_upload(permit.path());
        let may_resume = !mode.is_truncate && (!mode.is_append || mode.offset > 0 || reported.is_some());
        // The client may have lost its old connection without this node noticing yet.
        let mut has_waited = may_resume && partners.active_uploads.end_others(&permit, self.connection).await;
        // A client may open many files before it writes. Their idle handles must not hold the slots that its first writes need.
        let mut slot = if mode.has_other_uploads { None } else { free_slot(partners, &self.account) };
        if slot.is_none() && !mode.has_other_uploads {
            slot = Some(slot_in_turn(partners, &self.account).await?);
            has_waited = true;
        }
        if has_waited {
            permit = self.authorise(partners.latest_in_time().await?, write)?;
        }
        let state = permit.state();
        let path = permit.target()?;
        if mode.is_append && !mode.is_truncate && partners.active_uploads.is_attempted(&permit) {
            return Err(Problem::new(&codes::UPLOAD_BUSY, format!("/{path} is being uploaded: try again later")));
        }
        let former = VisibleEntry::in_log(&permit);
        if mode.must_exist && matches!(former, VisibleEntry::Nothing) {
            return Err(Problem::new(&codes::NOT_FOUND, format!("there is no /{path}")));
        }
        if mode.is_exclusive && permit.exists() {
            return Err(Problem::new(&codes::FOLDER_EXISTS, format!("/{path} exists")));
        }
        check_folder_above(partners, state, &self.account, path)?;
        check_zones(state)?;
        let entry = partners.active_uploads.begin(&permit, self.connection);
        let partner = Arc::clone(self);
        let blob = BlobId(new_id());
        let started_ms = now_ms();
        let before = former.attributes().filter(|_| !mode.is_truncate);
        entry.live_attributes().set(before.unwrap_or(Attributes::file(0, started_ms)));
        let start = None;
        let attempt = None;
        let paused = None;
        let mut upload = Upload {
            partner,
            permit,
            mode,
            reported,
            former,
            start,
            is_edit: false,
            attempt,
            paused,
            blob,
            entry,
            slot,
            started_ms,
        };
        if let Some(length) = mode.length {
            let limit = upload.size_limit(Some(length))?;
            if length > limit.bytes {
                return Err(over_quota(limit.bytes));
            }
        }
        if mode.is_truncate {
            upload.start_at(0).await?;
        }
        Ok(upload)
    }
}

impl Upload {
    pub fn permit(&self) -> &Permit {
        &self.permit
    }

    pub fn former(&self) -> &VisibleEntry {
        &self.former
    }

    /// The file as its client sees it during the upload. The protocol counts the bytes.
    pub fn live_attributes(&self) -> Arc<LiveAttributes> {
        self.entry.live_attributes()
    }

    /// Frees the slot of a client that has opened the file, but sends nothing.
    pub fn release_slot(&mut self) {
        self.slot = None;
        // The start is decided against the state in which the file was opened.
        if self.start.is_some() {
            self.permit.release_state();
        }
    }

    async fn take_slot(&mut self) -> Result<UploadSlot, Problem> {
        match self.slot.take() {
            Some(slot) => Ok(slot),
            None => slot_in_turn(&self.partner.partners, &self.partner.account).await,
        }
    }

    /// Cancelled when the client has reconnected.
    pub fn stop(&self) -> CancellationToken {
        self.entry.stop()
    }

    /// Uses the offset of the first byte to decide how the upload starts, before that write is acknowledged. Returns the number of bytes
    /// that precede the offset.
    pub async fn start_at(&mut self, offset: u64) -> Result<u64, Problem> {
        if let Some(start) = &self.start {
            return Ok(start.length());
        }
        let permit = &self.permit;
        let start = Start::decide(self.mode, self.reported, &self.former, offset)?;
        let attempt = match &start {
            Start::Replace => Some(UploadAttempt::new(permit)),
            Start::Resume(..) if self.may_be_plain_append() => {
                let detail = "an upload with this name was interrupted, and an append could mix two files: \
                              send the whole file, or resume it without append mode ('r+' and a seek)";
                return Err(Problem::new(&codes::PARTIAL_PUT, detail));
            }
            Start::Resume(part, _) => Some(UploadAttempt::resumed(permit, part)),
            Start::Append(_) if uploads::is_being_replaced(permit.state(), permit.account(), permit.target()?) => {
                let detail = "an earlier upload to replace this file has not finished: send the whole file";
                return Err(Problem::new(&codes::PARTIAL_PUT, detail));
            }
            Start::Append(_) => None,
        };
        self.attempt = attempt.map(Arc::new);
        if let Some(attempt) = &self.attempt {
            if start == Start::Replace {
                self.partner.memory.lock().take_reported(permit.path());
                // If a newer attempt or file has appeared in the meantime, the old file is unreachable even without a row that hides it.
                if self.old_file().is_some_and(|file| file.length > 0) {
                    attempt.note(permit, UploadId(self.blob.0)).await?;
                }
                drop_rows(permit, row_ids(permit.state(), permit)).await?;
            }
            self.entry.claim(attempt);
        }
        Ok(self.start.insert(start).length())
    }

    /// Whether the offset may come from a library that finds the end of each file in append mode, as paramiko does. An earlier request
    /// for the size suggests a resumption, but may only have tested whether the file exists.
    fn may_be_plain_append(&self) -> bool {
        self.mode.is_append
            && self.live_attributes().was_asked.load(Ordering::Relaxed)
            && (self.reported.is_none() || self.permit.state().parameters.asks_when_in_doubt())
    }

    /// Truncates the current file to `length` bytes, for a client that writes no data.
    pub fn shorten_to(&mut self, length: u64) {
        self.is_edit = true;
        self.start = Some(Start::Append(self.old_file().cloned().map(|file| (file, length))));
    }

    /// Sets the current file's modification time, for a client that writes no data.
    pub async fn date(&self, modified_ms: Option<u64>) -> Result<(), Problem> {
        if modified_ms.is_none() {
            return Ok(());
        }
        let permit = self.partner.permit(Operation::Annotate(self.permit.path().to_owned())).await?;
        permit.annotate(modified_ms, Vec::new()).await
    }

    fn old_file(&self) -> Option<&FileRecord> {
        self.permit.entry().ok()?.file()
    }
}
