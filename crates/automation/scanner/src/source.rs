//! The contents of a file. The stream can be read only once, so its beginning is kept for the next server.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;

use crate::Chunks;
use crate::exchange::within;

/// If a server fails after receiving more than this, the scan fails. The caller's retry then starts with another server.
const KEPT_MAX_BYTES: u64 = 1 << 20;
const PIECE_MAX_BYTES: usize = 64 << 10;

pub(crate) struct Source {
    pub(crate) length: u64,
    chunks: Chunks,
    pending: Bytes,
    read_bytes: u64,
    kept: Vec<Bytes>,
    next_piece: usize,
}

impl Source {
    pub(crate) fn new(length: u64, chunks: Chunks) -> Self {
        let chunks = chunks.fuse().boxed();
        Self { length, chunks, pending: Bytes::new(), read_bytes: 0, kept: Vec::new(), next_piece: 0 }
    }

    /// Returns false if the beginning is no longer available.
    pub(crate) fn rewind(&mut self) -> bool {
        self.next_piece = 0;
        self.read_bytes <= KEPT_MAX_BYTES
    }

    /// Never returns an empty piece, which would end the file in both protocols. Returns `None` only after exactly `length` bytes.
    pub(crate) async fn next(&mut self, timeout: Duration) -> io::Result<Option<Bytes>> {
        if let Some(piece) = self.kept.get(self.next_piece) {
            self.next_piece += 1;
            return Ok(Some(piece.clone()));
        }
        while self.pending.is_empty() {
            match within(timeout, async { self.chunks.next().await.transpose() }).await? {
                Some(chunk) if chunk.len() as u64 <= self.length - self.read_bytes => self.pending = chunk,
                None if self.read_bytes == self.length => return Ok(None),
                _ => return Err(io::Error::other(format!("the contents are not {} bytes long", self.length))),
            }
        }
        let piece = self.pending.split_to(self.pending.len().min(PIECE_MAX_BYTES));
        self.read_bytes += piece.len() as u64;
        if self.read_bytes <= KEPT_MAX_BYTES {
            self.kept.push(piece.clone());
            self.next_piece += 1;
        }
        Ok(Some(piece))
    }
}
