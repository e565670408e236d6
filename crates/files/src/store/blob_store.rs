//! The handle of the store.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use flotilla_model::BlobId;
use futures::StreamExt;
use tokio::runtime::Handle;

use super::{
    appender::{Appenders, Entering},
    compaction,
    compaction::CompactionReport,
    directory_sync::DirectorySync,
    index::Place,
    large_reader::Purpose,
    open,
    reader::BlobReader,
    shared::Shared,
    writer::BlobWriter,
};
use crate::{
    BlobDigest, BlobStoreConfig, BufferPool, ByteRange, Counters, DiskGate, OpenError, RateLimiter, Seal, StoreError,
    StreamError, stream::Hasher,
};

/// Shared, threads and the runtime on which blocking jobs run (not that of a caller, whose own runtime may be one thread).
pub(crate) struct StoreParts {
    pub(crate) shared: Arc<Shared>,
    pub(crate) appenders: Appenders,
    pub(crate) directory_sync: DirectorySync,
    pub(crate) runtime: Handle,
    /// Held during a compaction: two would replace the same index.
    pub(crate) compacting: tokio::sync::Mutex<()>,
}

impl StoreParts {
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.runtime.spawn_blocking(job).await.map_err(|_| StoreError::Closed)?
    }
}

/// Blob metadata that is available without disk access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlobStat {
    pub length: u64,
    /// When it was finished here; after a restart, for large blobs, the time of the start.
    pub created_ms: u64,
}

/// Blobs on one disk. Cheap to clone.
#[derive(Clone)]
pub struct BlobStore {
    parts: Arc<StoreParts>,
}

impl BlobStore {
    /// Opens a directory, which must not be in use. Blocks for the time of the start; blocking jobs run on `runtime`.
    pub fn open(config: BlobStoreConfig, runtime: Handle) -> Result<Self, OpenError> {
        let (shared, next_generation) = open::open(config)?;
        let shared = Arc::new(shared);
        let failed = |step| move |source| OpenError::Io { step, source };
        let large = std::fs::File::open(shared.layout.large()).map_err(failed("open a folder"))?;
        let (gate, counters) = (Arc::clone(&shared.config.gate), Arc::clone(&shared.counters));
        let loops = shared.config.loops.clone();
        let directory_sync = DirectorySync::start(large, gate, counters, loops).map_err(failed("start a thread"))?;
        let appenders = Appenders::start(&shared, next_generation).map_err(failed("start a thread"))?;
        Ok(Self {
            parts: Arc::new(StoreParts {
                shared,
                appenders,
                directory_sync,
                runtime,
                compacting: tokio::sync::Mutex::default(),
            }),
        })
    }

    /// Begins a new blob. With `announced`, one that does not fit on the disk is refused now instead of in the middle.
    pub fn writer(&self, blob: BlobId, announced: Option<u64>) -> Result<BlobWriter, StoreError> {
        self.writer_entering(blob, announced, Entering::New)
    }

    /// Begins a copy whose sender has hashed it: see [`BlobWriter::finish_sealed`].
    pub fn copy_writer(&self, blob: BlobId, announced: Option<u64>) -> Result<BlobWriter, StoreError> {
        Ok(self.writer(blob, announced)?.of_copy())
    }

    /// Stores small contents with a known digest.
    pub async fn put(&self, blob: BlobId, digest: BlobDigest, bytes: Bytes) -> Result<(), StoreError> {
        let mut writer = self.copy_writer(blob, Some(digest.length))?;
        let seal = Seal { digest, checksum: crc32fast::hash(&bytes) };
        writer.write(bytes).await?;
        writer.finish_sealed(seal).await.map(drop)
    }

    /// Begins a copy that takes the place of the one that is here, if any: for repair.
    pub fn replacing_writer(&self, blob: BlobId, announced: Option<u64>) -> Result<BlobWriter, StoreError> {
        self.writer_entering(blob, announced, Entering::Replacing)
    }

    fn writer_entering(
        &self,
        blob: BlobId,
        announced: Option<u64>,
        entering: Entering,
    ) -> Result<BlobWriter, StoreError> {
        self.parts.shared.space.check(announced.unwrap_or(0))?;
        Ok(BlobWriter::new(Arc::clone(&self.parts), blob, announced, entering))
    }

    /// Not of a blob that was found damaged.
    pub async fn reader(&self, blob: BlobId) -> Result<BlobReader, StoreError> {
        if self.is_damaged(blob) {
            return Err(StoreError::Corrupt { blob });
        }
        self.reader_of_any(blob, Purpose::Use).await
    }

    async fn reader_of_any(&self, blob: BlobId, purpose: Purpose) -> Result<BlobReader, StoreError> {
        if !self.contains(blob) {
            return Err(StoreError::NotFound(blob));
        }
        let parts = Arc::clone(&self.parts);
        self.parts.blocking(move || BlobReader::open(parts, blob, purpose)).await
    }

    pub fn contains(&self, blob: BlobId) -> bool {
        self.parts.shared.index.contains(blob)
    }

    /// Whether a blob was found damaged, and waits for [`Files::repair`](crate::Files::repair).
    pub fn is_damaged(&self, blob: BlobId) -> bool {
        self.parts.shared.damaged.contains(blob)
    }

    /// All of these.
    pub fn damaged(&self) -> BTreeSet<BlobId> {
        self.parts.shared.damaged.all()
    }

    pub fn stat(&self, blob: BlobId) -> Option<BlobStat> {
        let entry = self.parts.shared.index.get(blob)?;
        Some(BlobStat { length: entry.length, created_ms: entry.created_ms })
    }

    /// Blobs after the given one in the order of ids, at most `limit`.
    pub fn list(&self, after: Option<BlobId>, limit: usize) -> Vec<(BlobId, BlobStat)> {
        let entries = self.parts.shared.index.list(after, limit);
        entries
            .into_iter()
            .map(|(blob, entry)| (blob, BlobStat { length: entry.length, created_ms: entry.created_ms }))
            .collect()
    }

    pub fn len(&self) -> usize {
        self.parts.shared.index.len()
    }

    /// Lengths of all blobs together.
    pub fn bytes(&self) -> u64 {
        self.parts.shared.index.bytes()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads the whole blob and compares it with its checksum.
    pub async fn verify(&self, blob: BlobId) -> Result<BlobDigest, StoreError> {
        self.verify_at(blob, None).await
    }

    /// The same, no faster than the limiter allows.
    pub(crate) async fn verify_at(&self, blob: BlobId, pace: Option<&RateLimiter>) -> Result<BlobDigest, StoreError> {
        let reader = self.reader_of_any(blob, Purpose::Check).await?;
        let expected = reader.digest();
        let mut chunks = reader.stream(ByteRange::ALL)?;
        let mut hasher = Hasher::default();
        while let Some(chunk) = chunks.next().await {
            match chunk {
                Ok(chunk) => {
                    if let Some(pace) = pace {
                        pace.acquire(chunk.len() as u64).await;
                    }
                    hasher.update(&chunk);
                }
                Err(StreamError::Store(error)) => return Err(error),
                Err(_) => return Err(StoreError::Closed),
            }
        }
        if hasher.finish() == expected {
            self.parts.shared.damaged.forget(blob);
            return Ok(expected);
        }
        self.parts.shared.found_damaged(blob);
        Err(StoreError::Corrupt { blob })
    }

    /// Removes a blob; says whether it was here. The removal of a small one is durable only when its segment is compacted: after
    /// a crash it may be back, until the sweep.
    pub async fn delete(&self, blob: BlobId) -> Result<bool, StoreError> {
        let Some(entry) = self.parts.shared.index.remove(blob, None) else { return Ok(false) };
        self.parts.shared.damaged.forget(blob);
        Counters::add(&self.parts.shared.counters.blobs_deleted, 1);
        if matches!(entry.place, Place::Segment { .. }) {
            return Ok(true);
        }
        let shared = Arc::clone(&self.parts.shared);
        self.parts
            .blocking(move || {
                shared.discard(blob, &entry);
                Ok(true)
            })
            .await
    }

    /// The disk has lost a blob, and says so.
    pub(crate) fn found_lost(&self, blob: BlobId) {
        self.parts.shared.found_damaged(blob);
    }

    /// The same for a blob that may be on its way to the disk: then it is refused there.
    pub(crate) async fn delete_for_good(&self, blob: BlobId) -> Result<bool, StoreError> {
        self.parts.shared.removed.remember(blob);
        self.delete(blob).await
    }

    /// Frees the space of deleted small blobs. Rewrites at most `limit` segments for it.
    pub async fn compact(&self, limit: usize) -> Result<CompactionReport, StoreError> {
        compaction::compact(&self.parts, limit).await
    }

    /// Bytes free on the disk, the reserve included.
    pub fn free_bytes(&self) -> Result<u64, StoreError> {
        self.parts.shared.space.measure()
    }

    pub fn counters(&self) -> &Arc<Counters> {
        &self.parts.shared.counters
    }

    pub fn buffers(&self) -> &Arc<BufferPool> {
        &self.parts.shared.pool
    }

    pub(crate) fn gate(&self) -> Arc<dyn DiskGate> {
        Arc::clone(&self.parts.shared.config.gate)
    }

    pub(crate) fn runtime(&self) -> Handle {
        self.parts.runtime.clone()
    }

    pub fn directory(&self) -> &std::path::Path {
        &self.parts.shared.config.directory
    }

    /// Finishes what waits and seals the segments, so that the next start needs no scan. Later appends fail.
    pub async fn close(&self) {
        let parts = Arc::clone(&self.parts);
        // The only failure is a runtime that shuts down, and then a scan does what the seal would have saved.
        let _ = self.parts.runtime.spawn_blocking(move || parts.appenders.close()).await;
    }
}
