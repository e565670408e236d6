//! Streams files from an archive or a surviving node into the node's store.

use std::collections::VecDeque;
use std::io::{self, Read};

use bytes::{Bytes, BytesMut};
use flotilla_backup::{ArchiveError, ContentName, ContentSink};
use flotilla_files::{BlobDigest, BlobStore, BlobStoreConfig, StoreError};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::RestoreError;
use crate::data_dir::DataDir;

/// Contents up to this size are stored concurrently, so that they share syncs.
const SMALL_BYTES: u64 = 256 << 10;
const SMALL_MAX: usize = 64;
const CHUNK_BYTES: usize = 256 << 10;

/// Used from a blocking thread; the store itself runs on `runtime`.
pub(in crate::setup) struct ContentWriter {
    store: BlobStore,
    runtime: Handle,
    waiting: VecDeque<JoinHandle<Result<BlobDigest, StoreError>>>,
}

impl ContentWriter {
    pub(in crate::setup) fn open(dir: &DataDir, runtime: Handle) -> Result<Self, RestoreError> {
        let store = BlobStore::open(BlobStoreConfig::new(dir.blobs()), runtime.clone())?;
        Ok(Self { store, runtime, waiting: VecDeque::new() })
    }

    fn settle(&mut self, waiting_max: usize) -> Result<(), StoreError> {
        while self.waiting.len() > waiting_max {
            if let Some(oldest) = self.waiting.pop_front() {
                self.runtime.block_on(oldest).map_err(|_| StoreError::Closed)??;
            }
        }
        Ok(())
    }

    /// Waits until everything is durable.
    pub(in crate::setup) fn finish(mut self) -> Result<(), RestoreError> {
        self.settle(0)?;
        self.runtime.block_on(self.store.close());
        Ok(())
    }
}

fn failed(error: StoreError) -> ArchiveError {
    io::Error::other(format!("a file cannot be stored: {error}")).into()
}

impl ContentSink for ContentWriter {
    fn take(&mut self, name: &ContentName, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        let expected = Some(BlobDigest { hash: name.hash, length });
        let mut writer = self.store.writer(name.id, Some(length)).map_err(failed)?.hashing_with(name.hash.algorithm());
        if length <= SMALL_BYTES {
            let mut whole = Vec::new();
            bytes.read_to_end(&mut whole)?;
            self.waiting.push_back(self.runtime.spawn(async move {
                writer.write(Bytes::from(whole)).await?;
                writer.finish(expected).await
            }));
            return self.settle(SMALL_MAX).map_err(failed);
        }
        loop {
            let mut chunk = BytesMut::zeroed(CHUNK_BYTES);
            let count = bytes.read(&mut chunk)?;
            if count == 0 {
                break;
            }
            chunk.truncate(count);
            self.runtime.block_on(writer.write(chunk.freeze())).map_err(failed)?;
        }
        self.runtime.block_on(writer.finish(expected)).map(drop).map_err(failed)
    }
}
