//! Reads the lines of a stream as they arrive.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::web::Payload;
use bytes::Bytes;
use futures::Stream;

use crate::events::batch::Batch;
use crate::events::event::EventReader;
use crate::events::lines::{LINE_BYTES_MAX, LineSplitter, is_blank};
use crate::metrics::Metrics;
use flotilla_file_space::Problem;
use flotilla_file_space::add;
use flotilla_file_space::codes;

/// The request body, kept alive until the response body is dropped. If a stream ends before its request does, the connection reads and
/// discards the remaining input, so that the client receives all responses. The connection only does so while the request body exists.
pub(crate) type SharedPayload = Rc<RefCell<Payload>>;

pub(crate) struct StreamInput {
    payload: SharedPayload,
    lines: LineSplitter,
    reader: EventReader,
    metrics: Arc<Metrics>,
    /// The events that have been read but not yet proposed.
    pub(crate) batch: Batch,
}

/// The outcome of a call to [`StreamInput::read`].
pub(crate) enum Read {
    /// Events were read, or the batch is full.
    More,
    /// The input has ended, either normally or with a problem.
    End(Option<Problem>),
}

impl StreamInput {
    pub(crate) fn new(payload: Payload, reader: EventReader, metrics: Arc<Metrics>) -> Self {
        let payload = Rc::new(RefCell::new(payload));
        Self { payload, lines: LineSplitter::default(), reader, metrics, batch: Batch::default() }
    }

    pub(crate) fn payload(&self) -> SharedPayload {
        Rc::clone(&self.payload)
    }

    /// Waits for the next line, then reads all available lines until the batch is full. Cancel-safe.
    pub(crate) async fn read(&mut self) -> Read {
        poll_fn(|context| self.poll_read(context)).await
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Read> {
        let mut has_read = false;
        loop {
            while !self.batch.is_full() {
                match self.lines.next_line() {
                    Ok(Some(line)) => has_read |= self.take(&line),
                    Ok(None) => break,
                    Err(_) => return Poll::Ready(Read::End(Some(too_long()))),
                }
            }
            if self.batch.is_full() {
                return Poll::Ready(Read::More);
            }
            let piece = Pin::new(&mut *self.payload.borrow_mut()).poll_next(context);
            match piece {
                Poll::Ready(Some(Ok(piece))) => {
                    add(&self.metrics.shared.bytes_in, piece.len() as u64);
                    self.lines.push(piece);
                }
                Poll::Ready(Some(Err(error))) => {
                    let problem = Problem::new(&codes::BODY_CUT_OFF, format!("the stream was interrupted: {error}"));
                    return Poll::Ready(Read::End(Some(problem)));
                }
                Poll::Ready(None) => {
                    if let Some(line) = self.lines.last_line() {
                        self.take(&line);
                    }
                    return Poll::Ready(Read::End(None));
                }
                Poll::Pending if has_read => return Poll::Ready(Read::More),
                Poll::Pending => return Poll::Pending,
            }
        }
    }

    /// Returns whether the line had any content.
    fn take(&mut self, line: &Bytes) -> bool {
        if is_blank(line) {
            return false;
        }
        self.batch.add(self.reader.read(line));
        true
    }
}

fn too_long() -> Problem {
    let detail = format!("a line is longer than {LINE_BYTES_MAX} bytes; it and all later lines were not published");
    Problem::new(&codes::LINE_TOO_LONG, detail)
}
