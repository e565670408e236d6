//! The received part of a copy whose sender is gone. It exists only as an open file, so it disappears when this value is dropped or the
//! process exits.

use std::{fs::File, os::unix::fs::FileExt, sync::Arc};

use bytes::Bytes;
use flotilla_model::BlobId;
use futures::{StreamExt, stream};
use tokio::runtime::Handle;

use super::checksums::{Checksums, PIECE_BYTES, checksums_length};
use crate::{ChunkStream, StoreError, StreamError};

pub struct PartialCopy {
    pub blob: BlobId,
    /// Always a whole number of pieces, and at least one byte less than the amount received.
    pub length: u64,
    pub(super) file: Arc<File>,
    pub(super) checksums: Vec<u8>,
    pub(super) runtime: Handle,
}

impl PartialCopy {
    /// Streams the bytes, verifying them against the checksums computed on receipt.
    pub fn chunks(self) -> ChunkStream {
        let length = self.length;
        let remains = Arc::new(self);
        let read = move |offset: u64| {
            let runtime = remains.runtime.clone();
            let remains = Arc::clone(&remains);
            async move { runtime.spawn_blocking(move || remains.piece(offset)).await.map_err(|_| StoreError::Closed)? }
        };
        stream::iter((0..length).step_by(PIECE_BYTES as usize)).then(read).boxed()
    }

    fn piece(&self, offset: u64) -> Result<Bytes, StreamError> {
        let mut piece = vec![0; PIECE_BYTES as usize];
        self.file.read_exact_at(&mut piece, offset).map_err(StoreError::io("read an unfinished copy"))?;
        let is_intact = self.checksums[checksums_length(offset) as usize..].starts_with(&Checksums::of(&piece));
        if is_intact { Ok(piece.into()) } else { Err(StreamError::Damaged { blob: self.blob }) }
    }
}
