//! Stores one run (an uninterrupted stretch) of an upload's bytes. Each run is stored together with all earlier bytes of the file.

use std::time::Duration;

use bytes::Bytes;
use flotilla_files::ChunkStream;
use flotilla_model::{BlobId, FileHeld, PartialUpload, PutCondition, Rejection, UploadId, partners, uploads};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{Received, Upload};
use crate::admission::{ReplicaPlan, SizeLimit, over_quota};
use crate::authority::{BoxError, check_released};
use crate::limits::Direction;
use crate::partner::attempt::row_ids;
use crate::partner::upload_mode::Start;
use crate::problem::Problem;
use crate::space::download::open_even_if_held;
use crate::space::storage::{IncomingFile, NewFile, Sender, receive};
use crate::{codes, pressure};

/// An upload to a new name gets its row after this time, so that another node can rescue it.
const NOTED_AFTER: Duration = Duration::from_secs(1);

impl Upload {
    /// Stores the bytes that the cluster already has, followed by a run from the client.
    pub async fn receive<E: Into<BoxError>>(
        &mut self,
        bytes: impl Stream<Item = Result<Bytes, E>>,
    ) -> Result<Received, Problem> {
        pressure::check_upload(&self.partner.partners.state(), &self.partner.account)?;
        pressure::slow_upload(&self.partner.partners, &self.partner.account).await;
        let _slot = self.take_slot().await?;
        let (file, mut incoming) = self.new_file(self.blob)?;
        let before = self.beginning().await?.map_err(BoxError::from);
        let bytes = before.chain(self.permit.metered(Direction::Upload, bytes));
        self.permit.release_state();
        let ended = CancellationToken::new();
        let storing = async {
            let stored = receive(&file, &mut incoming, bytes).await;
            ended.cancel();
            stored
        };
        // Wait for any row that is being written, so that it cannot appear after the file.
        match tokio::join!(storing, self.keep_noted(&ended)).0 {
            Ok(stored) => Ok(Received { incoming, stored }),
            Err(problem) => {
                incoming.span.end_with(&Err::<(), _>(problem.clone()));
                // The limit applies to the whole file.
                let before = self.start.as_ref().map_or(0, Start::length);
                let is_quota = problem.is_of(&codes::QUOTA_EXCEEDED) && file.size_limit.is_quota;
                Err(if is_quota { over_quota(file.size_limit.bytes.saturating_sub(before)) } else { problem })
            }
        }
    }

    pub(super) fn new_file(&self, blob: BlobId) -> Result<(NewFile, IncomingFile), Problem> {
        let partners = &self.partner.partners;
        ReplicaPlan::check(&partners.state(), partners.node)?;
        let file = NewFile { length: None, sha256: None, size_limit: self.size_limit(None)? };
        let sender = Sender { peer: Some(self.partner.peer), traceparent: None };
        Ok((file, IncomingFile::new(&self.permit, &sender, self.condition(), self.started_ms, Some(blob))?))
    }

    /// The old file and any parts under the name are removed when the new file appears, so they do not count.
    pub(super) fn size_limit(&self, length: Option<u64>) -> Result<SizeLimit, Problem> {
        let partners = &self.partner.partners;
        let account = self.permit.account();
        let path = self.permit.target()?;
        let state = partners.state();
        let rows = row_ids(&state, &self.permit).into_iter().chain(self.scratch_row());
        let parts_bytes: u64 =
            rows.filter_map(|id| state.uploads.upload(account, id)).map(PartialUpload::parts_bytes).sum();
        let replaced_bytes = parts_bytes + state.file(account, path).map_or(0, |file| file.length);
        SizeLimit::check(partners, &state, account, path, length, replaced_bytes)
    }

    /// The condition under which the log accepts the file.
    fn condition(&self) -> PutCondition {
        let is_block = self.mode.is_block;
        match &self.start {
            _ if self.mode.is_exclusive => PutCondition::MustNotExist,
            Some(Start::Replace) if is_block => PutCondition::Block(None),
            Some(Start::Append(Some((file, _)))) if is_block => PutCondition::Block(Some(file.sha256)),
            Some(Start::Append(base)) => match base.as_ref().map(|(file, _)| file.sha256) {
                base if !self.is_edit => PutCondition::Extends(base),
                base => base.map_or(PutCondition::MustNotExist, PutCondition::MustMatch),
            },
            Some(Start::Resume(part, _)) => PutCondition::Continues(part.created_ms),
            _ => PutCondition::Any,
        }
    }

    pub(super) async fn beginning(&self) -> Result<ChunkStream, Problem> {
        let permit = &self.permit;
        let partners = &self.partner.partners;
        match (&self.paused, &self.start) {
            (Some((id, _)), _) if partners.state().uploads.upload(permit.account(), *id).is_none() => {
                let detail = "the upload expired while paused, or another upload has taken the name: send it again";
                Err(Problem::new(&codes::UPLOAD_BUSY, detail))
            }
            (Some((_, part)), _) => permit.open_parts(part, part.parts_bytes()),
            (_, Some(Start::Resume(part, length))) => permit.open_parts(part, *length),
            (_, Some(Start::Append(Some((file, length))))) if *length > 0 => {
                let state = partners.state();
                // The extended file would belong to this account, which could then read it.
                check_released(&state, permit.account(), permit.path())?;
                // With a scanner, the extended file will be held too.
                if state.contents.is_held(file.blob) && partners::scanner_of(&state, permit.account()).is_none() {
                    return Err(Rejection::Files(FileHeld { path: permit.target()?.clone() }).into());
                }
                Ok(open_even_if_held(partners, permit.state(), file, 0..*length).await?.chunks)
            }
            (_, Some(_)) => Ok(stream::empty().boxed()),
            (_, None) => Err(permit.misused("write before the start")),
        }
    }

    /// Writes a row for a long run, and renews the row until the run has `ended`.
    async fn keep_noted(&self, ended: &CancellationToken) {
        let Some(attempt) = &self.attempt else { return };
        let partners = &self.partner.partners;
        let own = UploadId(self.blob.0);
        let mut wait = NOTED_AFTER;
        while ended.run_until_cancelled(sleep(wait)).await.is_some() {
            let state = partners.state();
            let rows = attempt.rows();
            let is_fresh = wait == NOTED_AFTER && rows.contains(&own);
            let has_room = rows.contains(&own) || uploads::has_spare_uploads(&state, self.permit.account());
            wait = (partners.parameters(&state).files_upload_lifetime() / 2).max(2 * NOTED_AFTER);
            if let Some(id) = if has_room { Some(own) } else { rows.last().copied() }.filter(|_| !is_fresh)
                && let Err(problem) = attempt.note(&self.permit, id).await
            {
                tracing::debug!(%problem, "cannot record an upload in the log");
            }
        }
    }
}
