//! The serving end of a download.

use bytes::Bytes;

use crate::bulk::connection::BulkConnection;
use crate::bulk::error::StreamError;
use crate::wire::frame::{Frame, FrameKind};

/// Sends the header and the chunks of a download. The mesh sends the end frame when the handler returns `Ok`.
pub struct ChunkWriter {
    connection: BulkConnection,
    started: bool,
    sent_bytes: u64,
    failed: bool,
}

impl ChunkWriter {
    pub(super) fn new(connection: BulkConnection) -> Self {
        Self { connection, started: false, sent_bytes: 0, failed: false }
    }

    /// Sends the header, which accepts the download.
    pub async fn start(&mut self, header: Bytes) -> Result<(), StreamError> {
        if self.started || header.len() > self.connection.limits().bulk_header_max_bytes {
            return Err(StreamError::Header);
        }
        self.started = true;
        self.write(Frame::new(FrameKind::Header, 0, header)).await
    }

    /// Sends data, split into chunks if necessary. Waits if the reader is not keeping up.
    pub async fn send(&mut self, mut piece: Bytes) -> Result<(), StreamError> {
        if !self.started {
            return Err(StreamError::Header);
        }
        while !piece.is_empty() {
            let chunk = piece.split_to(piece.len().min(self.connection.limits().chunk_max_bytes));
            let length = chunk.len() as u64;
            self.write(Frame::new(FrameKind::Chunk, 0, chunk)).await?;
            self.sent_bytes += length;
        }
        Ok(())
    }

    async fn write(&mut self, frame: Frame) -> Result<(), StreamError> {
        let written = self.connection.write_watching(&[frame]).await;
        self.failed |= written.is_err();
        written
    }

    pub(super) fn started(&self) -> bool {
        self.started
    }

    /// Marks the stream as complete, and returns the connection if it can be reused.
    pub(super) async fn finish(mut self) -> Option<BulkConnection> {
        // The stream must not be marked as complete if the handler ignored a failed write.
        if self.failed || !self.started {
            return None;
        }
        self.connection.write(&Frame::bare(FrameKind::End, self.sent_bytes)).await.ok()?;
        Some(self.connection)
    }

    pub(super) fn into_connection(self) -> BulkConnection {
        self.connection
    }
}

impl std::fmt::Debug for ChunkWriter {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("ChunkWriter").field("sent_bytes", &self.sent_bytes).finish_non_exhaustive()
    }
}
