//! The ways an upload ends: the file is created, the received bytes are kept, or the upload fails.

use flotilla_model::{
    BlobId, FilePath, LENGTH_UNKNOWN, Outcome, PutCondition, QuotaBytes, Rejection, Replaces, UploadId, uploads,
};

use super::{Received, Upload};
use crate::authority::Operation;
use crate::codes;
use crate::partner::attempt::tidy_rows;
use crate::partner::upload_mode::{Start, changed};
use crate::partner::{Attributes, Partner, VisibleEntry};
use crate::partners::{new_id, now_ms};
use crate::problem::Problem;
use crate::space::NewUpload;
use crate::space::storage::{appear, discard};

impl Upload {
    /// Creates the file.
    pub async fn finish(&mut self, received: Received, modified_ms: Option<u64>) -> Result<(), Problem> {
        let length = received.length();
        // A part is always at least one byte shorter than the complete file.
        if let Some(Start::Resume(part, _)) = &self.start
            && length <= part.parts_bytes()
        {
            let detail = format!("the interrupted upload cannot be complete at {length} bytes: send the whole file");
            self.discard(received).await;
            return Err(Problem::new(&codes::PARTIAL_PUT, detail));
        }
        // An append of nothing must not start the route again. An empty block does, because it ends its file.
        let adds_nothing = matches!(&self.start, Some(Start::Append(Some((file, _)))) if file.length == length);
        if adds_nothing && !self.is_edit && !self.mode.is_block {
            self.discard(received).await;
            self.tidy_after_failure(false).await;
            return self.date(modified_ms).await;
        }
        if self.is_edit && self.is_being_replaced()? {
            self.discard(received).await;
            return Err(changed());
        }
        let Received { mut incoming, mut stored } = received;
        incoming.client_modified_ms = modified_ms;
        self.make_room(UploadId(self.blob.0), stored.length).await;
        let appeared = appear(&mut incoming, &mut stored).await.map_err(|problem| match problem {
            problem if !problem.is_of(&codes::PRECONDITION_FAILED) => problem,
            _ if self.mode.is_exclusive => Problem::new(&codes::FOLDER_EXISTS, "the name already exists"),
            _ => changed(),
        });
        incoming.span.end_with(&appeared);
        if let Outcome::FileStored { transfer, .. } = appeared?.outcome {
            let attributes = Attributes::file(stored.length, modified_ms.unwrap_or_else(now_ms));
            self.partner.stored(self.permit.target()?, transfer, attributes);
        }
        self.tidy_after_file().await;
        Ok(())
    }

    /// Whether another client has begun to replace the file, and could later resume on top of an edit.
    fn is_being_replaced(&self) -> Result<bool, Problem> {
        let (state, account, path) = (self.partner.partners.state(), self.permit.account(), self.permit.target()?);
        Ok(state.shown_part(account, path.as_str()).is_some() || uploads::is_being_replaced(&state, account, path))
    }

    /// Creates the file as a copy of another one, sharing its contents.
    pub async fn finish_as_copy(&mut self, from: FilePath) -> Result<(), Problem> {
        let to = self.permit.target()?.clone();
        let copy = Operation::Copy { from, to, replaces: Replaces::File, is_shallow: true };
        self.partner.permit(copy).await?.place().await?;
        self.tidy_after_file().await;
        Ok(())
    }

    async fn tidy_after_file(&self) {
        self.entry.end();
        // The log removes the attempts' rows itself, unless a copy has restored the old contents.
        let rows: Vec<_> = self.attempt.iter().flat_map(|attempt| attempt.rows()).chain(self.scratch_row()).collect();
        tidy_rows(&self.permit, rows).await;
    }

    pub async fn discard(&self, received: Received) {
        discard(&self.partner.partners, received.incoming.blob, &received.stored).await;
    }

    /// Keeps the bytes of this run as the start of the next run.
    pub async fn pause(&mut self, received: Received) -> Result<(), Problem> {
        self.keep(received, true).await.map(drop)
    }

    /// Handles a client disconnect. Returns the offset from which the client can resume. An append or a superseded attempt leaves nothing
    /// to resume.
    pub async fn break_off(&mut self, received: Option<Received>) -> Result<Option<u64>, Problem> {
        let (partner, came) = (self.partner.clone(), self.live_attributes().attributes().length);
        let kept = match received {
            Some(received) => self.keep(received, false).await?,
            None => self.paused.as_ref().filter(|_| self.scratch_row().is_none()).map(|(_, part)| part.parts_bytes()),
        };
        tracing::info!(account = %partner.account, path = self.permit.path(), came, "an upload was interrupted");
        partner.partners.activity.broke_off(&partner, self.permit.path(), came);
        self.tidy_after_failure(false).await;
        Ok(kept)
    }

    /// Records the run as the attempt's part, replacing its earlier ones. If there is no current attempt and the client `continues`, the
    /// run goes into a hidden row. Returns the length of the part if it is visible.
    async fn keep(&mut self, mut received: Received, continues: bool) -> Result<Option<u64>, Problem> {
        let (permit, length) = (self.permit.clone(), received.length());
        let (partners, account) = (&permit.caller().partners, permit.account());
        // A node that lost its link to this one may already have filled this blob's row.
        let is_filled =
            partners.state().uploads.upload(account, UploadId(self.blob.0)).is_some_and(|row| !row.parts.is_empty());
        let mut id = UploadId(if is_filled { new_id() } else { self.blob.0 });
        let is_shown = match &self.attempt {
            Some(attempt) if length > 0 => {
                partners.latest_in_time().await?;
                attempt.note(&permit, id).await?
            }
            _ => false,
        };
        if length == 0 || !(is_shown || continues) {
            self.discard(received).await;
            self.blob = BlobId(new_id());
            return Ok(None);
        }
        if !is_shown {
            id = UploadId(new_id());
            let (condition, created_ms) = (PutCondition::Never, now_ms());
            permit.open_upload(NewUpload { id, length: LENGTH_UNKNOWN, sha256: None, condition, created_ms }).await?;
        }
        self.make_room(id, length).await;
        if let Err(problem) = permit.add_part(id, 0, self.blob, &mut received.stored).await {
            tidy_rows(&permit, Vec::from_iter((!is_shown).then_some(id))).await;
            return Err(problem);
        }
        let part = partners.state().uploads.upload(account, id).cloned().ok_or_else(changed)?;
        tidy_rows(&permit, self.rows_besides(id)).await;
        (self.paused, self.blob) = (Some((id, part)), BlobId(new_id()));
        Ok(is_shown.then_some(length))
    }

    /// Earlier parts are normally removed after their replacement is recorded. If the quota has no room for both, they are removed first,
    /// and the row `kept` represents the attempt.
    async fn make_room(&self, kept: UploadId, length: u64) {
        let (state, permit) = (self.partner.partners.state(), &self.permit);
        let mut rows = self.rows_besides(kept);
        let Some(path) = permit.target().ok().filter(|_| !rows.is_empty()) else { return };
        if !matches!(state.check_target(permit.account(), path, length), Err(Rejection::Files(QuotaBytes { .. }))) {
            return;
        }
        let is_noted = match &self.attempt {
            Some(attempt) => matches!(attempt.note(permit, kept).await, Ok(true)),
            None => false,
        };
        rows.retain(|id| is_noted || Some(*id) == self.scratch_row());
        tidy_rows(permit, rows).await;
    }

    pub(super) fn rows_besides(&self, kept: UploadId) -> Vec<UploadId> {
        let rows = self.attempt.iter().flat_map(|attempt| attempt.rows()).chain(self.scratch_row());
        rows.filter(|id| *id != kept).collect()
    }

    pub(super) fn scratch_row(&self) -> Option<UploadId> {
        self.paused.as_ref().filter(|(_, row)| row.is_piece()).map(|(id, _)| *id)
    }

    /// Handles a refused upload. Its row stays, since the client may try to resume.
    pub async fn fail(&mut self, problem: &Problem) {
        tracing::info!(account = %self.partner.account, path = self.permit.path(), %problem, "an upload failed");
        let Partner { caller, .. } = &*self.partner;
        caller.partners.activity.upload_failed(caller, self.permit.path(), problem);
        // A client that tried to edit bytes in place did not mean to discard the file.
        let was_edit = !self.mode.is_truncate
            && self.start == Some(Start::Replace)
            && matches!(self.former, VisibleEntry::File(_))
            && problem.is_of(&codes::PARTIAL_PUT);
        self.tidy_after_failure(was_edit).await;
    }

    /// Removes the rows that neither hold resumable bytes nor hide an old file.
    async fn tidy_after_failure(&self, removes_all: bool) {
        self.entry.end();
        let (state, account) = (self.partner.partners.state(), self.permit.account());
        let hides_file = state.entry(account, self.permit.path()).is_some();
        let is_useless =
            |id: &UploadId| !hides_file && state.uploads.upload(account, *id).is_some_and(|row| row.parts.is_empty());
        let rows = self.attempt.iter().flat_map(|attempt| attempt.rows());
        let rows = rows.filter(|id| removes_all || is_useless(id)).chain(self.scratch_row());
        tidy_rows(&self.permit, rows.collect()).await;
    }
}
