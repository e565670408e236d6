//! An upload whose client goes back in the file, as writers of ZIP files do. Its bytes move to a draft on this node, and are stored like
//! any other upload when the file is closed. An interrupted draft leaves nothing to resume.

use bytes::Bytes;
use flotilla_files::{Draft, StoreError, UploadError};
use flotilla_model::{BlobId, UploadId};
use futures::{StreamExt, TryStreamExt};

use super::{Received, Upload};
use crate::admission::{SizeLimit, UploadSlot, over_quota};
use crate::authority::Permit;
use crate::limits::Direction;
use crate::partner::attempt::drop_rows;
use crate::partner::upload_mode::Start;
use crate::partners::new_id;
use crate::problem::Problem;
use crate::space::storage::receive;
use crate::{codes, pressure};

/// The limit on the separate ranges of a draft, each of which takes memory. Parallel writers have a few dozen.
const RANGES_MAX: usize = 10_000;

/// The whole file of an upload, with random access. It counts towards `Gateway.maxUploads` until it is dropped.
pub struct Rewrite {
    draft: Draft,
    permit: Permit,
    size_limit: SizeLimit,
    /// The lowest offset that was written or cut off.
    changed_from: u64,
    _slot: UploadSlot,
}

fn not_stored(error: StoreError) -> Problem {
    UploadError::Store(error).into()
}

impl Rewrite {
    pub fn length(&self) -> u64 {
        self.draft.length()
    }

    pub async fn write(&mut self, mut offset: u64, pieces: &[Bytes]) -> Result<(), Problem> {
        let length = pieces.iter().map(Bytes::len).sum::<usize>();
        let limit_bytes = self.size_limit.bytes;
        if offset.checked_add(length as u64).is_none_or(|end| end > limit_bytes) {
            let is_quota = self.size_limit.is_quota;
            return Err(if is_quota { over_quota(limit_bytes) } else { UploadError::TooLarge { limit_bytes }.into() });
        }
        self.permit.keep_pace(Direction::Upload, length).await?;
        for piece in pieces {
            self.changed_from = self.changed_from.min(offset);
            self.draft.write(offset, piece).await.map_err(not_stored)?;
            offset += piece.len() as u64;
        }
        if self.draft.range_count() > RANGES_MAX {
            let detail = format!("the file has more than {RANGES_MAX} gaps: write it in order");
            return Err(Problem::new(&codes::PARTIAL_PUT, detail));
        }
        Ok(())
    }

    pub async fn read(&mut self, offset: u64, length: usize) -> Result<Bytes, Problem> {
        self.permit.keep_pace(Direction::Download, length).await?;
        self.draft.read(offset, length).await.map_err(not_stored)
    }

    pub async fn truncate(&mut self, length: u64) -> Result<(), Problem> {
        self.changed_from = self.changed_from.min(length);
        self.draft.truncate(length).await.map_err(not_stored)
    }
}

impl Upload {
    /// Copies the file so far into a draft. `run` is the run that has just ended, if any.
    pub async fn begin_rewrite(&mut self, run: Option<Received>) -> Result<Rewrite, Problem> {
        let copied = self.copy_to_draft(run.as_ref()).await;
        if let Some(run) = run {
            self.discard(run).await;
            self.blob = BlobId(new_id());
        }
        let rewrite = copied?;
        self.drop_parts().await?;
        Ok(rewrite)
    }

    async fn copy_to_draft(&mut self, run: Option<&Received>) -> Result<Rewrite, Problem> {
        pressure::check_upload(&self.partner.partners.state(), &self.partner.account)?;
        let _slot = self.take_slot().await?;
        let size_limit = self.size_limit(None)?;
        let partners = &*self.partner.partners;
        let mut chunks = match run {
            Some(run) if run.length() == 0 => futures::stream::empty().boxed(),
            Some(run) => partners.files.read_upload(self.blob, &run.stored, run.length()).await?,
            None => self.beginning().await?,
        };
        let mut draft = partners.files.store().draft();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|error| Problem::new(&codes::NO_HOLDER, error))?;
            draft.write(draft.length(), &chunk).await.map_err(not_stored)?;
        }
        self.permit.release_state();
        Ok(Rewrite { draft, permit: self.permit.clone(), size_limit, changed_from: u64::MAX, _slot })
    }

    /// Removes the bytes that were kept for a resumption, because the client is about to change them. An empty row still hides the old file.
    async fn drop_parts(&mut self) -> Result<(), Problem> {
        let state = self.partner.partners.state();
        let own = UploadId(self.blob.0);
        let mut rows = self.rows_besides(own);
        rows.retain(|id| state.uploads.upload(self.permit.account(), *id).is_some_and(|row| !row.parts.is_empty()));
        if let Some(attempt) = &self.attempt
            && !rows.is_empty()
        {
            attempt.note(&self.permit, own).await?;
        }
        drop_rows(&self.permit, rows).await?;
        self.paused = None;
        Ok(())
    }

    /// Stores the draft as the upload's last run. A gap fails it, because a write may have been lost.
    pub async fn end_rewrite(&mut self, rewrite: Rewrite) -> Result<Received, Problem> {
        let Rewrite { draft, changed_from, _slot, .. } = rewrite;
        self.is_edit = matches!(&self.start, Some(Start::Append(Some((file, _)))) if changed_from < file.length);
        if let Some(offset) = draft.first_gap() {
            let detail = format!("the file is incomplete: bytes from offset {offset} are missing");
            return Err(Problem::new(&codes::BODY_CUT_OFF, detail));
        }
        let (file, mut incoming) = self.new_file(self.blob)?;
        match receive(&file, &mut incoming, draft.into_chunks().map_err(not_stored).boxed()).await {
            Ok(stored) => Ok(Received { incoming, stored }),
            Err(problem) => {
                incoming.span.end_with(&Err::<(), _>(problem.clone()));
                Err(problem)
            }
        }
    }
}
