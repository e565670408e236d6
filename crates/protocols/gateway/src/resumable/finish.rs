//! Turns a complete upload into a file.
//!
//! A single part is used as the file directly. Several parts are read from the nodes that hold them and stored again as one blob, like any
//! upload. If the node dies in the process, nothing is lost: the next request for the upload restarts this step.

use flotilla_files::StoredBlob;
use flotilla_model::{BlobId, CancelUpload, Command, PartialUpload, UploadId};

use crate::context::Context;
use crate::files::record_failure;
use crate::resumable::requests::find;
use flotilla_file_space::add;
use flotilla_file_space::admission::SizeLimit;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::pressure;
use flotilla_file_space::storage::{IncomingFile, NewFile, Sender, store};
use flotilla_file_space::{Caller, Permit, Problem};

/// Creates the file unless it already exists.
pub(super) async fn finish(context: &Context, sender: &Sender, caller: &Caller, id: UploadId) -> Result<(), Problem> {
    let (upload, permit) = find(caller, id).await?;
    if upload.transfer.is_some() {
        return Ok(());
    }
    pressure::check_upload(permit.state(), &caller.account)?;
    let _finishing = FinishGuard::enter(context, id).ok_or_else(|| {
        Problem::new(&codes::UPLOAD_BUSY, "this node is already assembling the file").retry_after_s(1)
    })?;
    let whole = CompleteUpload { sender, permit: &permit, id, upload: &upload };
    let result = match whole.of_one_part().await {
        Ok(true) => Ok(()),
        Ok(false) => whole.of_all_parts().await,
        Err(problem) => Err(problem),
    };
    match result {
        Ok(()) => add(&context.metrics.uploads_resumable, 1),
        Err(problem) => {
            if problem.is_of(&codes::DIGEST_MISMATCH) || problem.is_of(&codes::NOT_ROUTED) {
                // Sending more bytes cannot fix the checksum or find a route, so cancel the upload.
                let cancel = Command::Uploads(CancelUpload { account: caller.account.clone(), id });
                let _ = commit(context, cancel, Repeat::Harmless).await;
                record_failure(caller, permit.path(), &problem);
            }
            return Err(problem);
        }
    }
    Ok(())
}

struct CompleteUpload<'a> {
    sender: &'a Sender,
    permit: &'a Permit,
    id: UploadId,
    upload: &'a PartialUpload,
}

impl CompleteUpload<'_> {
    fn incoming(&self, blob: Option<BlobId>) -> Result<IncomingFile, Problem> {
        let PartialUpload { condition, created_ms, .. } = *self.upload;
        let mut incoming = IncomingFile::new(self.permit, self.sender, condition, created_ms, blob)?;
        incoming.finishes = Some(self.id);
        Ok(incoming)
    }

    /// Returns `false` if there are several parts, or if too few nodes or zones still hold the only part.
    async fn of_one_part(&self) -> Result<bool, Problem> {
        let [part] = self.upload.parts.as_slice() else { return Ok(false) };
        let blobs = &self.permit.state().contents;
        let Some((row, (length, sha256))) = blobs.row_of(part.blob).zip(blobs.clear_digest(part.blob)) else {
            return Ok(false);
        };
        // The state already knows how the part is stored.
        let stored = StoredBlob::plain(sha256, length, row.holders.clone());
        let mut incoming = self.incoming(Some(part.blob))?;
        incoming.span.stored(stored.length, &stored.nodes);
        let committing = incoming.span.commit();
        let outcome = match incoming.appear_as_part(&stored).await {
            Err(error) if error.is_short_of_copies() => return Ok(false),
            other => other.map(|_| true).map_err(Problem::from),
        };
        committing.end_with(&outcome);
        incoming.span.end_with(&outcome);
        outcome
    }

    async fn of_all_parts(&self) -> Result<(), Problem> {
        let file = NewFile {
            length: Some(self.upload.length),
            sha256: self.upload.sha256,
            // The quota is checked when the command is applied, which also releases the parts.
            size_limit: SizeLimit { bytes: self.upload.length, is_quota: false },
        };
        let mut incoming = self.incoming(None)?;
        let contents = self.permit.open_parts(self.upload, self.upload.length)?;
        let result = store(&file, &mut incoming, contents).await.map(drop);
        incoming.span.end_with(&result);
        result
    }
}

/// Only one task at a time finishes an upload on a node. Two nodes may both do it; the log refuses the second file.
struct FinishGuard<'a> {
    context: &'a Context,
    id: UploadId,
}

impl<'a> FinishGuard<'a> {
    fn enter(context: &'a Context, id: UploadId) -> Option<Self> {
        let is_new = context.finishing.lock().insert(id);
        is_new.then_some(Self { context, id })
    }
}

impl Drop for FinishGuard<'_> {
    fn drop(&mut self) {
        self.context.finishing.lock().remove(&self.id);
    }
}
