//! Writes one blob as a stream. The blob is treated as small until it turns out to be large. A writer that is dropped early leaves nothing
//! behind.
//!
//! Hashing is slower than the disk, so one thread hashes a large blob while another writes it. Copies are not hashed: their sender seals
//! the bytes with the digest and a cheap checksum.

use std::{mem, sync::Arc, time::Instant};

use bytes::Bytes;
use flotilla_clock::now_ms;
use flotilla_model::{BlobId, HashAlgorithm};

use super::{
    appender::{IndexInsertion, SMALL_LIMIT_BYTES_MAX},
    blob_store::StoreParts,
    blocking_worker::{BatchProcessor, BlockingWorker},
    checksums::Checksums,
    index::BlobLocation,
    large_file::LargeFile,
    partial_copy::PartialCopy,
    record::RecordHeader,
    shared::Shared,
};
use crate::{BlobDigest, Counters, Seal, StoreError, stream::Hasher};

/// Chunks are passed to a blocking thread once this many bytes have accumulated, to minimize thread hand-offs.
const HOP_BYTES: usize = 256 << 10;

pub struct BlobWriter {
    parts: Arc<StoreParts>,
    blob: BlobId,
    announced: Option<u64>,
    entering: IndexInsertion,
    /// The blob gets a file of its own if it grows beyond this.
    record_limit_bytes: u64,
    state: State,
    sums: DigestSource,
    algorithm: HashAlgorithm,
    /// Updated as the bytes arrive, while they are in the processor's cache. They serve both the file and the seal.
    checksums: Checksums,
    /// Whether the disk has been given bytes since the last rest.
    is_writing: bool,
}

enum State {
    Small {
        chunks: Vec<Bytes>,
        length: u64,
    },
    /// Without `disk`, the bytes are only hashed.
    Large {
        waiting: Vec<Bytes>,
        waiting_bytes: usize,
        disk: Option<BlockingWorker<Disk>>,
    },
}

/// Creates and writes the file of a large blob.
struct Disk {
    shared: Arc<Shared>,
    blob: BlobId,
    announced: Option<u64>,
    file: Option<LargeFile>,
}

impl Disk {
    fn take_file(&mut self) -> Result<LargeFile, StoreError> {
        self.file.take().map_or_else(|| LargeFile::create(Arc::clone(&self.shared), self.blob, self.announced), Ok)
    }
}

impl BatchProcessor for Disk {
    /// An empty batch means that the source rests.
    fn take(&mut self, batch: &[Bytes]) -> Result<(), StoreError> {
        let file = self.take_file()?;
        let file = self.file.insert(file);
        if batch.is_empty() { file.rest() } else { file.append(batch) }
    }
}

impl BatchProcessor for Hasher {
    fn take(&mut self, batch: &[Bytes]) -> Result<(), StoreError> {
        batch.iter().for_each(|chunk| self.update(chunk));
        Ok(())
    }
}

/// How the writer obtains the digest.
enum DigestSource {
    /// A large blob is hashed as it streams.
    Hash(BlockingWorker<Hasher>),
    /// A small blob is hashed once it is complete.
    Later,
    /// A copy gets its digest from its seal, if the checksum and the length match.
    Seal {
        received_bytes: u64,
    },
    Known(BlobDigest),
}

/// The length up to which a blob that begins now becomes a record in a segment.
fn record_limit(shared: &Shared, blob: BlobId, entering: &IndexInsertion) -> u64 {
    let allows_medium = match entering {
        IndexInsertion::New => shared.burst.lock().blobs(Instant::now()) >= shared.config.burst_blobs,
        IndexInsertion::Replacing | IndexInsertion::Moved(_) => {
            shared.index.get(blob).is_some_and(|entry| matches!(entry.location, BlobLocation::Segment { .. }))
        }
    };
    if allows_medium { SMALL_LIMIT_BYTES_MAX } else { shared.config.small_limit_bytes }
}

impl BlobWriter {
    pub(crate) fn new(parts: Arc<StoreParts>, blob: BlobId, announced: Option<u64>, entering: IndexInsertion) -> Self {
        let record_limit_bytes = record_limit(&parts.shared, blob, &entering);
        let is_small = announced.is_none_or(|length| length <= record_limit_bytes);
        let state = State::Small { chunks: Vec::new(), length: 0 };
        let sums = DigestSource::Later;
        let algorithm = HashAlgorithm::Sha256;
        let checksums = Checksums::default();
        let mut writer = Self {
            parts,
            blob,
            announced,
            entering,
            record_limit_bytes,
            state,
            sums,
            algorithm,
            checksums,
            is_writing: false,
        };
        if !is_small {
            writer.become_large();
        }
        writer
    }

    fn become_large(&mut self) {
        let State::Small { chunks, length } = &mut self.state else { return };
        let waiting = mem::take(chunks);
        let waiting_bytes = *length as usize;
        let shared = Arc::clone(&self.parts.shared);
        let disk = Disk { shared, blob: self.blob, announced: self.announced, file: None };
        let disk = Some(BlockingWorker::new(disk, &self.parts.runtime));
        self.state = State::Large { waiting, waiting_bytes, disk };
        if matches!(self.sums, DigestSource::Later) {
            self.start_hashing();
        }
    }

    /// Returns to the limit of small blobs, because the source is slow or gone.
    fn leave_burst(&mut self) {
        self.record_limit_bytes = self.parts.shared.config.small_limit_bytes;
        if matches!(self.state, State::Small { length, .. } if length > self.record_limit_bytes) {
            self.become_large();
        }
    }

    fn start_hashing(&mut self) {
        self.sums = DigestSource::Hash(BlockingWorker::new(Hasher::new(self.algorithm), &self.parts.runtime));
    }

    /// Replaces SHA-256 as the algorithm of the digest. Call this before the first write.
    pub fn hashing_with(mut self, algorithm: HashAlgorithm) -> Self {
        self.algorithm = algorithm;
        if matches!(self.sums, DigestSource::Hash(_)) {
            self.start_hashing();
        }
        self
    }

    /// Discards what was written, but continues to hash, also after an error of the disk. The blob can be sealed, but not finished.
    pub(crate) fn stop_storing(&mut self) {
        self.become_large();
        if let State::Large { disk, .. } = &mut self.state {
            *disk = None;
        }
    }

    /// Turns this into the writer of a copy, which must be completed with [`BlobWriter::finish_sealed`].
    pub(crate) fn of_copy(mut self) -> Self {
        self.sums = DigestSource::Seal { received_bytes: 0 };
        self
    }

    /// Writes the next bytes. Returns when the writer is ready for more; the bytes may not be on the disk yet.
    pub async fn write(&mut self, chunk: Bytes) -> Result<(), StoreError> {
        let result = self.take(chunk).await;
        self.count_failure(&result);
        result
    }

    async fn take(&mut self, chunk: Bytes) -> Result<(), StoreError> {
        self.checksums.update(&chunk);
        if let DigestSource::Seal { received_bytes } = &mut self.sums {
            *received_bytes += chunk.len() as u64;
        }
        let is_exhausted = self.parts.shared.pool.uploads().is_exhausted();
        // A small replacement stays a record. A file has no generation, so the damaged record could win over it at the next start.
        let spills = is_exhausted && matches!(self.entering, IndexInsertion::New);
        match &mut self.state {
            State::Small { chunks, length } => {
                *length += chunk.len() as u64;
                chunks.push(chunk);
                if *length > self.record_limit_bytes || spills && chunks.len() > 1 {
                    self.become_large();
                    self.flush().await?;
                }
            }
            State::Large { waiting, waiting_bytes, .. } => {
                *waiting_bytes += chunk.len();
                waiting.push(chunk);
                if *waiting_bytes >= HOP_BYTES || is_exhausted {
                    self.flush().await?;
                }
            }
        }
        if is_exhausted && let State::Large { disk: Some(disk), .. } = &self.state {
            disk.wait_until_idle().await;
        }
        Ok(())
    }

    /// Frees the memory, the open file and the reserved disk space of a blob whose source is slow. A small blob stays in memory while
    /// there is room, and otherwise gets a file of its own.
    pub(crate) async fn rest(&mut self) -> Result<(), StoreError> {
        self.leave_burst();
        if matches!(self.state, State::Small { length: 1.., .. })
            && !self.parts.shared.pool.uploads().has_room_for_idle_bytes()
        {
            self.become_large();
        }
        let mut result = self.flush().await;
        if mem::take(&mut self.is_writing)
            && result.is_ok()
            && let State::Large { disk: Some(disk), .. } = &self.state
        {
            result = disk.push(Vec::new().into()).await;
        }
        self.count_failure(&result);
        result
    }

    /// Passes the waiting chunks to the blocking threads.
    async fn flush(&mut self) -> Result<(), StoreError> {
        let State::Large { waiting, waiting_bytes, disk } = &mut self.state else { return Ok(()) };
        if waiting.is_empty() {
            return Ok(());
        }
        let chunks: Arc<[Bytes]> = mem::take(waiting).into();
        *waiting_bytes = 0;
        if let DigestSource::Hash(hashing) = &self.sums {
            hashing.push(Arc::clone(&chunks)).await?;
        }
        let Some(disk) = disk else { return Ok(()) };
        self.is_writing = true;
        disk.push(chunks).await
    }

    /// Returns the digest of all bytes, possibly before they are on the disk. No bytes may follow.
    async fn digest(&mut self) -> Result<BlobDigest, StoreError> {
        self.flush().await?;
        let digest = match (&mut self.sums, &self.state) {
            (DigestSource::Known(digest), _) => *digest,
            (DigestSource::Seal { .. }, _) => return Err(StoreError::Unsealed { blob: self.blob }),
            (DigestSource::Hash(hashing), _) => hashing.settle().await?.finish(),
            (DigestSource::Later, State::Small { chunks, .. }) => {
                let mut hasher = Hasher::new(self.algorithm);
                chunks.iter().for_each(|chunk| hasher.update(chunk));
                hasher.finish()
            }
            (DigestSource::Later, State::Large { .. }) => return Err(StoreError::Closed),
        };
        self.sums = DigestSource::Known(digest);
        Ok(digest)
    }

    /// Returns the seal for the copies of this blob. No bytes may follow.
    pub(crate) async fn seal(&mut self) -> Result<Seal, StoreError> {
        let digest = self.digest().await;
        self.count_failure(&digest);
        Ok(Seal { digest: digest?, checksum: self.checksums.whole() })
    }

    /// Returns the received bytes of a large blob whose source was interrupted.
    pub(crate) async fn into_remains(mut self) -> Option<PartialCopy> {
        self.leave_burst();
        self.flush().await.ok()?;
        let State::Large { disk: Some(disk), .. } = &self.state else { return None };
        let file = disk.settle().await.ok()?.file?;
        let runtime = self.parts.runtime.clone();
        let checksums = mem::take(&mut self.checksums);
        self.parts.blocking(move || Ok(file.into_remains(checksums, runtime))).await.ok()?
    }

    /// Makes a copy durable and visible if the bytes match the seal.
    pub async fn finish_sealed(mut self, seal: Seal) -> Result<BlobDigest, StoreError> {
        let DigestSource::Seal { received_bytes } = self.sums else {
            return Err(StoreError::Unsealed { blob: self.blob });
        };
        if (self.checksums.whole(), received_bytes) != (seal.checksum, seal.digest.length) {
            Counters::add(&self.parts.shared.counters.writes_failed, 1);
            return Err(StoreError::Unsealed { blob: self.blob });
        }
        self.sums = DigestSource::Known(seal.digest);
        self.finish(None).await
    }

    /// Makes the blob durable and visible if its contents match `expected`. An error leaves nothing behind.
    pub async fn finish(mut self, expected: Option<BlobDigest>) -> Result<BlobDigest, StoreError> {
        let result = self.end(expected).await;
        if result.is_ok() {
            *self.parts.shared.failed_writes.lock() = None;
        }
        self.count_failure(&result);
        result
    }

    async fn end(&mut self, expected: Option<BlobDigest>) -> Result<BlobDigest, StoreError> {
        let actual = self.digest().await?;
        if let Some(expected) = expected.filter(|expected| *expected != actual) {
            return Err(StoreError::Mismatch { blob: self.blob, expected, actual });
        }
        match &mut self.state {
            State::Small { chunks, .. } => {
                let chunks = mem::take(chunks);
                self.finish_small(chunks, actual).await?;
            }
            State::Large { .. } => self.finish_large(actual).await?,
        }
        let shared = &self.parts.shared;
        if actual.length > shared.config.small_limit_bytes && actual.length <= SMALL_LIMIT_BYTES_MAX {
            shared.burst.lock().note_stored(Instant::now());
        }
        Ok(actual)
    }

    fn count_failure<T>(&self, result: &Result<T, StoreError>) {
        if let Err(error) = result {
            Counters::add(&self.parts.shared.counters.writes_failed, 1);
            self.parts.shared.note_failed_write(error);
        }
    }

    async fn finish_small(&self, chunks: Vec<Bytes>, actual: BlobDigest) -> Result<(), StoreError> {
        let blob = self.blob;
        if matches!(self.entering, IndexInsertion::New) && self.parts.shared.index.get(blob).is_some() {
            let shared = Arc::clone(&self.parts.shared);
            if self.parts.blocking(move || shared.is_stored(blob, &actual)).await? {
                return Ok(());
            }
        }
        let length = actual.length as u32;
        let header = RecordHeader { blob, hash: actual.hash, length, created_ms: now_ms(), generation: 0 };
        self.parts.appenders.append(header, chunks, self.entering.clone()).await
    }

    async fn finish_large(&mut self, actual: BlobDigest) -> Result<(), StoreError> {
        let State::Large { disk: Some(disk), .. } = &mut self.state else { return Err(StoreError::Closed) };
        let mut disk = disk.settle().await?;
        let entering = self.entering.clone();
        let checksums = mem::take(&mut self.checksums);
        let finished = self.parts.blocking(move || {
            // The file does not exist yet if no bytes were written.
            disk.take_file()?.finish(actual, checksums, &entering)
        });
        let finished = finished.await?;
        let entering = self.entering.clone();
        self.parts.blocking(move || finished.enter(&entering)).await
    }
}
