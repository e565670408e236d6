//! Stores one part of a resumable upload: writes its bytes to disk, then records it in the state. The last part creates the file.
//!
//! Each part is stored by its own task, so the received bytes are kept even if the client disconnects.

use std::cell::Cell;
use std::future::pending;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{self, Poll, ready};
use std::time::Duration;

use actix_web::web::Payload;
use bytes::Bytes;
use flotilla_files::{UploadError, UploadRequest};
use flotilla_model::{BlobId, LENGTH_UNKNOWN, NoSuchUpload, NodeId, PartialUpload, Rejection, UploadId, UploadOffset};
use futures::future::LocalBoxFuture;
use futures::{FutureExt, Stream};
use tokio::time::sleep;

use crate::context::{Context, new_id, now_ms};
use crate::files::slot_for;
use crate::request::body::Body;
use crate::resumable::active_parts::ActivePart;
use crate::resumable::checksum::{Checksum, Sha1Body};
use crate::resumable::finish::finish;
use flotilla_file_space::BodyError;
use flotilla_file_space::Problem;
use flotilla_file_space::add;
use flotilla_file_space::admission::{ReplicaPlan, SizeLimit, check_size};
use flotilla_file_space::codes;
use flotilla_file_space::storage::Sender;
use flotilla_file_space::{Direction, Permit};

pub(super) struct Part {
    pub(super) context: Arc<Context>,
    pub(super) sender: Sender,
    pub(super) permit: Permit,
    pub(super) id: UploadId,
    pub(super) upload: PartialUpload,
    /// The length and checksum from the request headers.
    pub(super) length: Option<u64>,
    pub(super) checksum: Option<Checksum>,
}

pub(super) struct Progress {
    pub(super) offset: u64,
    pub(super) expires_ms: u64,
}

impl Part {
    /// Runs the checks that do not need the body.
    pub(super) fn check(&self) -> Result<(), Problem> {
        let (offset, length) = (self.upload.offset(), self.upload.length);
        if self.length.is_some_and(|part| part > length - offset) {
            let detail = format!("only {} of the {length} bytes remain to be sent", length - offset);
            return Err(Problem::new(&codes::UPLOAD_LENGTH, detail).field("content-length"));
        }
        if offset < length {
            self.permit.state().check_target(self.permit.account(), &self.upload.path, self.length.unwrap_or(0))?;
        }
        Ok(())
    }

    pub(super) async fn take(self, payload: Payload, active_part: ActivePart) -> Result<Progress, Problem> {
        let task = actix_web::rt::spawn(self.taken(payload, active_part));
        task.await.unwrap_or_else(|error| Err(Problem::new(&codes::INTERNAL, error)))
    }

    async fn taken(mut self, payload: Payload, active_part: ActivePart) -> Result<Progress, Problem> {
        let mut progress = Progress { offset: self.upload.offset(), expires_ms: self.upload.expires_ms };
        let slot = slot_for(&self.permit)?;
        if progress.offset < self.upload.length && self.length != Some(0) {
            self.store(payload, &active_part, &mut progress).await?;
        }
        // From now on, other requests for the upload are told that the file is being assembled.
        drop(active_part);
        if progress.offset == self.upload.length && !self.upload.is_piece() {
            finish(&self.context, &self.sender, self.permit.caller(), self.id).await?;
        }
        drop(slot);
        Ok(progress)
    }

    async fn store(
        &mut self,
        payload: Payload,
        active_part: &ActivePart,
        progress: &mut Progress,
    ) -> Result<(), Problem> {
        let context = &*self.context;
        let blob = BlobId(new_id());
        let offset = progress.offset;
        let account = self.permit.account();
        let path = &self.upload.path;
        let replaced_bytes = self.permit.state().file(account, path).map_or(0, |file| file.length);
        let size_limit = SizeLimit::check(context, self.permit.state(), account, path, None, replaced_bytes)?;
        let is_known = self.upload.length != LENGTH_UNKNOWN;
        let size_max = check_size(context, self.permit.state(), None)?;
        let rest = if is_known { self.upload.length - offset } else { size_max.saturating_sub(offset) };
        let copies = ReplicaPlan::plan(self.permit.state(), context.node, blob)?;
        let request = UploadRequest {
            blob,
            // The body may end earlier than announced.
            length: None,
            sha256: self.checksum.and_then(Checksum::sha256),
            limit_bytes: rest.min(size_limit.bytes),
            replicas: copies.replicas,
            candidates: copies.candidates,
            gathered_max: 0,
        };
        self.permit.release_state();
        let config = &context.config;
        let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
        let body = Sha1Body::new(body, self.checksum);
        let (body, broken) = InterruptibleBody::new(body, self.checksum.is_none(), self.due(active_part).boxed_local());
        let stored = tokio::select! {
            stored = context.files.upload(request, self.permit.metered(Direction::Upload, body)) => stored,
            problem = self.overtaken() => return Err(problem),
        };
        let mut stored = stored.map_err(|error| match error {
            UploadError::Source(_) if broken.is_broken() => {
                Problem::new(&codes::UPLOAD_INTERRUPTED, "none of the part was kept")
            }
            UploadError::TooLarge { .. } if rest <= size_limit.bytes => self.too_long(rest, size_max),
            UploadError::TooLarge { limit_bytes } => {
                Problem::new(&codes::QUOTA_EXCEEDED, format!("the account has room for {limit_bytes} more bytes"))
            }
            error => error.into(),
        })?;
        if stored.length == 0 {
            self.discard_empty(blob, &stored.nodes).await;
            return Ok(());
        }
        let expires_ms = self.permit.add_part(self.id, offset, blob, &mut stored).await?;
        add(&context.metrics.upload_parts, 1);
        *progress = Progress { offset: offset + stored.length, expires_ms };
        if broken.is_broken() {
            add(&context.metrics.upload_parts_interrupted, 1);
            if progress.offset < self.upload.length {
                let detail = format!("{} bytes of the part were received", stored.length);
                return Err(Problem::new(&codes::UPLOAD_INTERRUPTED, detail));
            }
        }
        Ok(())
    }

    /// Removes the blob of an empty body that had no announced length.
    async fn discard_empty(&self, blob: BlobId, nodes: &[NodeId]) {
        if let Err(error) = self.context.files.remove(blob, nodes).await {
            tracing::debug!(%blob, %error, "leaving an empty blob to the sweep");
        }
    }

    fn too_long(&self, rest: u64, size_max: u64) -> Problem {
        if self.upload.length == LENGTH_UNKNOWN {
            return Problem::new(&codes::TOO_LARGE, format!("a file may have at most {size_max} bytes"));
        }
        Problem::new(
            &codes::UPLOAD_LENGTH,
            format!("only {rest} of the {} bytes remained to be sent", self.upload.length),
        )
    }

    /// Completes when reading must stop: the client has reconnected, or the upload is about to expire (only stored parts keep it alive). A
    /// part with a checksum is not stopped, because it is useless unless complete.
    async fn due(&self, active_part: &ActivePart) {
        let left_ms = self.upload.expires_ms.saturating_sub(self.context.state().clock_ms().max(now_ms()));
        tokio::select! {
            () = active_part.stopped() => {}
            () = sleep(Duration::from_millis(left_ms / 2)), if self.checksum.is_none() => {}
        }
    }

    /// Waits until the part is obsolete because the upload has continued on another node or no longer exists.
    async fn overtaken(&self) -> Problem {
        let mut uploads = self.context.observed.uploads.clone();
        uploads.mark_changed();
        while uploads.changed().await.is_ok() {
            match self.context.state().uploads.upload(self.permit.account(), self.id).map(PartialUpload::offset) {
                Some(offset) if offset == self.upload.offset() => {}
                Some(offset) => return Rejection::Uploads(UploadOffset { offset }).into(),
                None => return Rejection::Uploads(NoSuchUpload { id: self.id }).into(),
            }
        }
        // The gateway is stopping and lets parts finish.
        pending().await
    }
}

/// Wraps a body so that an interruption or a stop ends it without an error, which keeps the bytes received so far.
struct InterruptibleBody<'a, S> {
    body: S,
    /// Reading stops when this future completes.
    stop: LocalBoxFuture<'a, ()>,
    is_kept: bool,
    received: u64,
    broken: InterruptionFlag,
}

/// Whether the body was stopped or interrupted and its bytes were kept. Valid once the body has ended.
#[derive(Clone, Default)]
struct InterruptionFlag(Rc<Cell<bool>>);

impl InterruptionFlag {
    fn is_broken(&self) -> bool {
        self.0.get()
    }
}

impl<'a, S> InterruptibleBody<'a, S> {
    /// Without `is_kept`, the body is stored completely or not at all, because its checksum covers the whole body.
    fn new(body: S, is_kept: bool, stop: LocalBoxFuture<'a, ()>) -> (Self, InterruptionFlag) {
        let broken = InterruptionFlag::default();
        (Self { body, stop, is_kept, received: 0, broken: broken.clone() }, broken)
    }
}

impl<S: Stream<Item = Result<Bytes, BodyError>> + Unpin> Stream for InterruptibleBody<'_, S> {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut task::Context<'_>) -> Poll<Option<Self::Item>> {
        if self.broken.is_broken() {
            return Poll::Ready(None);
        }
        let is_stopped = self.stop.as_mut().poll(context).is_ready();
        let next = if is_stopped {
            Some(Err(BodyError::CutOff { received: self.received }))
        } else {
            ready!(Pin::new(&mut self.body).poll_next(context))
        };
        Poll::Ready(match next {
            Some(Ok(piece)) => {
                self.received += piece.len() as u64;
                Some(Ok(piece))
            }
            Some(Err(error)) => {
                let is_kept = self.is_kept && self.received > 0;
                self.broken.0.set(is_kept || is_stopped);
                if is_kept { None } else { Some(Err(error)) }
            }
            None => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, StreamExt, future, stream};

    use super::*;

    fn cut(count: usize) -> impl Stream<Item = Result<Bytes, BodyError>> + Unpin {
        let pieces = (0..count).map(|_| Ok(Bytes::from_static(b"ab")));
        stream::iter(pieces.chain([Err(BodyError::CutOff { received: 7 })]))
    }

    #[tokio::test]
    async fn bytes_received_before_an_interruption_are_kept() {
        let (kept, broken) = InterruptibleBody::new(cut(2), true, future::pending().boxed_local());
        let pieces: Vec<_> = kept.collect().await;
        assert!(pieces.len() == 2 && pieces.iter().all(Result::is_ok) && broken.is_broken());
    }

    #[tokio::test]
    async fn an_interrupted_body_is_discarded_if_empty_or_checksummed() {
        for (count, is_kept) in [(0, true), (2, false)] {
            let (kept, broken) = InterruptibleBody::new(cut(count), is_kept, future::pending().boxed_local());
            let pieces: Vec<_> = kept.collect().await;
            assert!(pieces.last().is_some_and(Result::is_err) && !broken.is_broken());
        }
    }

    #[tokio::test]
    async fn a_stopped_body_reports_whether_its_bytes_were_kept() {
        for (is_kept, count) in [(true, 1), (false, 2)] {
            let endless = cut(1).take(1).chain(stream::pending());
            let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
            let (mut kept, broken) = InterruptibleBody::new(endless, is_kept, stopped.map(drop).boxed_local());
            assert!(kept.next().await.is_some_and(|piece| piece.is_ok()));
            assert!(kept.next().now_or_never().is_none(), "it waits for more");
            drop(stop);
            assert_eq!((1 + kept.count().await, broken.is_broken()), (count, true));
        }
    }
}
