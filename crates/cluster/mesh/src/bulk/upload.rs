//! The sending end of an upload. A small upload is sent in a single write, so it wakes the receiver only once.

use bytes::Bytes;

use crate::bulk::connection::{BulkConnection, KEPT, application};
use crate::bulk::error::StreamError;
use crate::bulk::pool::Lease;
use crate::error::{CallError, UnknownReason};
use crate::wire::frame::{Frame, FrameKind};
use crate::wire::refusal::RefusedBody;

/// Data is buffered until this much can be sent in one write.
const TOGETHER_BYTES: usize = 128 << 10;

/// Sends the chunks of an upload. Dropping it before [`UploadStream::finish`] cuts the stream, which its reader sees
/// as an error.
pub struct UploadStream {
    connection: BulkConnection,
    lease: Lease,
    /// Frames that are not written yet, starting with the header.
    waiting: Vec<Frame>,
    waiting_bytes: usize,
    sent_bytes: u64,
}

impl UploadStream {
    pub(super) fn new(connection: BulkConnection, lease: Lease, header: Frame) -> Self {
        Self { connection, lease, waiting_bytes: header.body.len(), waiting: vec![header], sent_bytes: 0 }
    }

    /// Sends data, split into chunks if necessary. Small amounts are buffered. Waits if the receiver is not keeping up. An error is final,
    /// and carries the receiver's refusal if that was the cause.
    pub async fn send(&mut self, mut piece: Bytes) -> Result<(), StreamError> {
        while !piece.is_empty() {
            let chunk = piece.split_to(piece.len().min(self.connection.limits().chunk_max_bytes));
            let length = chunk.len() as u64;
            self.sent_bytes += length;
            self.waiting_bytes += length as usize;
            self.waiting.push(Frame::new(FrameKind::Chunk, 0, chunk));
            if self.waiting_bytes >= TOGETHER_BYTES {
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// Sends an empty chunk, so that the receiver keeps waiting for a sender that has nothing to send yet.
    pub async fn keep_alive(&mut self) -> Result<(), StreamError> {
        self.waiting.push(Frame::new(FrameKind::Chunk, 0, Bytes::new()));
        self.flush().await
    }

    /// Writes the buffered data. Call this if it is unknown when more data will follow.
    pub async fn flush(&mut self) -> Result<(), StreamError> {
        self.connection.write_watching(&self.waiting).await?;
        self.waiting.clear();
        self.waiting_bytes = 0;
        Ok(())
    }

    /// Ends the stream and waits for the receiver's response. The receiver can read `trailer` after the last chunk.
    pub async fn finish(mut self, trailer: Bytes) -> Result<Bytes, CallError> {
        self.waiting.push(Frame::new(FrameKind::End, self.sent_bytes, trailer));
        self.flush().await?;
        let frame = self.connection.read().await?;
        match frame.kind {
            FrameKind::Response => {
                self.lease.give_back(self.connection);
                Ok(frame.body)
            }
            FrameKind::Refused => {
                if frame.id == KEPT {
                    self.lease.give_back(self.connection);
                }
                Err(RefusedBody::decode(frame.body).into())
            }
            _ => Err(CallError::Unknown(UnknownReason::Malformed)),
        }
    }

    /// Aborts the upload and sends the reason to the receiver.
    pub async fn abort(mut self, refusal: crate::Refusal) {
        // The receiver can only interpret a refusal after the opening frame.
        if self.flush().await.is_err() {
            return;
        }
        self.connection.refuse(application(refusal)).await;
    }

    /// The number of bytes accepted so far.
    pub fn sent_bytes(&self) -> u64 {
        self.sent_bytes
    }
}

impl std::fmt::Debug for UploadStream {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("UploadStream").field("sent_bytes", &self.sent_bytes).finish_non_exhaustive()
    }
}
