//! Streams the fields of a multipart form one after the other.
//!
//! The multipart parser buffers input until it finds the start of a field, and rescans the whole buffer for each new piece. This module
//! bounds that buffer. It does not limit the length of files.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use multer::{Field, Multipart};
use tokio::sync::mpsc;

use crate::page::form::bad;
use flotilla_file_space::BodyError;
use flotilla_file_space::Problem;

/// The maximum input between the end of one field and the contents of the next. A field's headers are a few hundred bytes, but the pieces
/// that contain them may also contain a lot of file data.
const BEGIN_BYTES_MAX: u64 = 1 << 20;
/// The number of body pieces buffered for the parser. Beyond that, the client has to wait.
const PIECES_MAX: usize = 4;

#[derive(Debug, thiserror::Error)]
enum FieldError {
    #[error(transparent)]
    Body(#[from] BodyError),
    #[error("no field begins within {BEGIN_BYTES_MAX} bytes")]
    NoBegin,
}

pub(crate) struct Fields {
    form: Multipart<'static>,
    /// The number of bytes that may still be read.
    left_bytes: Arc<AtomicU64>,
}

impl Fields {
    pub(crate) fn new(
        body: impl Stream<Item = Result<Bytes, BodyError>> + Unpin + 'static,
        boundary: impl Into<String>,
    ) -> Self {
        let left_bytes = Arc::new(AtomicU64::new(BEGIN_BYTES_MAX));
        let form = Multipart::new(bounded(forwarded(body), Arc::clone(&left_bytes)), boundary);
        Self { form, left_bytes }
    }

    /// The previous field must have been dropped.
    pub(crate) async fn next(&mut self) -> Result<Option<Field<'static>>, Problem> {
        self.left_bytes.store(BEGIN_BYTES_MAX, Ordering::Relaxed);
        let field = self.form.next_field().await.map_err(unreadable)?;
        // The field's reader consumes its bytes as they arrive.
        self.left_bytes.store(u64::MAX, Ordering::Relaxed);
        Ok(field)
    }
}

pub(crate) fn unreadable(error: multer::Error) -> Problem {
    match error {
        multer::Error::StreamReadFailed(cause) => bad(cause),
        error => bad(error),
    }
}

fn bounded(
    body: impl Stream<Item = Result<Bytes, BodyError>> + Send,
    left_bytes: Arc<AtomicU64>,
) -> impl Stream<Item = Result<Bytes, FieldError>> + Send {
    body.map(move |piece| {
        let piece = piece?;
        let left = left_bytes.load(Ordering::Relaxed).checked_sub(piece.len() as u64).ok_or(FieldError::NoBegin)?;
        left_bytes.store(left, Ordering::Relaxed);
        Ok(piece)
    })
}

/// Forwards the body through a channel, because the multipart parser requires a `Send` stream. Stops when either end closes.
fn forwarded(
    mut body: impl Stream<Item = Result<Bytes, BodyError>> + Unpin + 'static,
) -> impl Stream<Item = Result<Bytes, BodyError>> + Send {
    let (sender, receiver) = mpsc::channel(PIECES_MAX);
    actix_web::rt::spawn(async move {
        while let Some(piece) = body.next().await {
            if sender.send(piece).await.is_err() {
                return;
            }
        }
    });
    stream::unfold(receiver, |mut receiver| async move { receiver.recv().await.map(|piece| (piece, receiver)) })
}
