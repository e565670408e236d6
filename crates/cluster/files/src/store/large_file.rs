//! A large blob that is being written. The file stays in `incoming/` until its bytes are durable, and is then renamed to its final name.
//! All functions block, and run on the runtime's blocking threads.

use std::{
    fs::{File, OpenOptions},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use flotilla_clock::now_ms;
use flotilla_disk_memory::BLOCK_BYTES;
use flotilla_model::BlobId;
use rustix::{
    fs::{FallocateFlags, OFlags, fcntl_getfl},
    io::Errno,
};
use tokio::runtime::Handle;

use super::{
    appender::IndexInsertion,
    checksums::{Checksums, PIECE_BYTES, checksums_length},
    direct::create_new,
    index::{BlobLocation, IndexEntry},
    partial_copy::PartialCopy,
    shared::Shared,
};
use crate::{
    BlobDigest, Counters, DiskOperation, StoreError,
    buffer::{Buffer, is_aligned},
};

/// The size of the buffer that collects unaligned chunks.
const TAIL_BYTES: usize = 256 << 10;
/// The most disk space that is reserved at a time.
const RESERVE_BYTES: u64 = 64 << 20;
/// A reservation is at most this multiple of the bytes written since the last rest, so that thousands of uploads do not fill the disk.
const RESERVE_FACTOR: u64 = 16;
/// After a rest, nothing is reserved until this many bytes have followed.
const RESUMED_BYTES: u64 = 1 << 20;

pub(crate) struct LargeFile {
    shared: Arc<Shared>,
    blob: BlobId,
    /// `None` while the source rests.
    file: Option<File>,
    /// The temporary path, for as long as it needs cleaning up.
    part: Option<PathBuf>,
    /// The bytes that follow the written ones, if they were not aligned.
    tail: Option<Buffer>,
    written_bytes: u64,
    /// The written bytes at the last rest.
    rested_bytes: u64,
    announced: u64,
    reserved_bytes: u64,
}

impl LargeFile {
    pub(crate) fn create(shared: Arc<Shared>, blob: BlobId, announced: Option<u64>) -> Result<Self, StoreError> {
        shared.config.gate.before(DiskOperation::Create, 0).map_err(shared.space.naming_failure("create a blob"))?;
        let path = shared.layout.part(blob, shared.next_part.fetch_add(1, Ordering::Relaxed));
        let file = create_new(&path, shared.config.direct_io).map_err(shared.space.naming_failure("create a blob"))?;
        Ok(Self {
            shared,
            blob,
            file: Some(file),
            part: Some(path),
            tail: None,
            written_bytes: 0,
            rested_bytes: 0,
            announced: announced.map_or(0, |length| length + checksums_length(length)),
            reserved_bytes: 0,
        })
    }

    /// Opens the file again after a rest.
    fn file(&mut self) -> Result<&File, StoreError> {
        let file = match self.file.take() {
            Some(file) => file,
            None => {
                let path = self.part.as_ref().ok_or(StoreError::Closed)?;
                let flags = OFlags::DIRECT.bits() as i32;
                OpenOptions::new().write(true).custom_flags(flags).open(path).map_err(StoreError::io("open a blob"))?
            }
        };
        Ok(self.file.insert(file))
    }

    /// Returns the reserved space and closes the file, until more bytes arrive.
    pub(crate) fn rest(&mut self) -> Result<(), StoreError> {
        let Some(file) = &self.file else { return Ok(()) };
        if self.reserved_bytes > self.written_bytes {
            file.set_len(self.written_bytes).map_err(StoreError::io("truncate a blob to its length"))?;
        }
        self.reserved_bytes = self.written_bytes;
        self.rested_bytes = self.written_bytes;
        // Without direct I/O, the kernel may forget a failed write-back of a closed file before the sync reports it.
        if fcntl_getfl(file).is_ok_and(|flags| flags.contains(OFlags::DIRECT)) {
            self.file = None;
        }
        Ok(())
    }

    /// Reserves space for the next writes to limit fragmentation. It does not reserve the whole announced length, or a client could claim
    /// the entire disk without sending any data.
    fn reserve(&mut self, end: u64) -> Result<(), StoreError> {
        let start = self.reserved_bytes.max(self.written_bytes);
        let recent_bytes = end - self.rested_bytes;
        if end <= start || start >= self.announced || self.rested_bytes > 0 && recent_bytes < RESUMED_BYTES {
            return Ok(());
        }
        let length = RESERVE_BYTES.min(RESERVE_FACTOR * recent_bytes).min(self.announced - start);
        let _room = self.shared.space.take(length)?;
        match rustix::fs::fallocate(self.file()?, FallocateFlags::KEEP_SIZE, start, length) {
            Ok(()) => self.reserved_bytes = start + length,
            Err(errno @ (Errno::NOSPC | Errno::DQUOT)) => return Err(StoreError::io("write a blob")(errno.into())),
            // If the file system cannot preallocate, space is reserved for each write instead.
            Err(_) => self.announced = 0,
        }
        Ok(())
    }

    pub(crate) fn append(&mut self, chunks: &[Bytes]) -> Result<(), StoreError> {
        chunks.iter().try_for_each(|chunk| self.push(chunk))
    }

    fn push(&mut self, mut rest: &[u8]) -> Result<(), StoreError> {
        if self.tail.is_none() {
            let whole = rest.len() - rest.len() % BLOCK_BYTES;
            if whole > 0 && is_aligned(&rest[..whole]) {
                self.write(&rest[..whole])?;
                rest = &rest[whole..];
            }
        }
        while !rest.is_empty() {
            let copied = self.tail.get_or_insert_with(|| self.shared.pool.take(TAIL_BYTES)).fill_from(rest);
            rest = &rest[copied..];
            if let Some(block) = self.tail.take_if(|tail| tail.is_full()) {
                self.write(block.filled())?;
            }
        }
        Ok(())
    }

    fn write(&mut self, block: &[u8]) -> Result<(), StoreError> {
        let end = self.written_bytes + block.len() as u64;
        self.reserve(end)?;
        let there_bytes = self.reserved_bytes.next_multiple_of(BLOCK_BYTES as u64).max(self.written_bytes);
        let _room = self.shared.space.take(end.saturating_sub(there_bytes))?;
        let gate = Arc::clone(&self.shared.config.gate);
        let offset = self.written_bytes;
        let file = self.file()?;
        gate.before(DiskOperation::Write, block.len() as u64)
            .and_then(|()| file.write_all_at(block, offset))
            .map_err(StoreError::io("write a blob"))?;
        self.written_bytes = end;
        Ok(())
    }

    /// Makes the bytes and the final name durable. The caller then adds the blob to the index.
    pub(crate) fn finish(
        mut self,
        actual: BlobDigest,
        checksums: Checksums,
        entering: &IndexInsertion,
    ) -> Result<FinishedLarge, StoreError> {
        if matches!(entering, IndexInsertion::New) {
            self.shared.is_stored(self.blob, &actual)?;
        }
        let checksums = checksums.finish();
        self.push(&checksums)?;
        self.write_tail()?;
        let file_length = actual.length + checksums.len() as u64;
        let gate = Arc::clone(&self.shared.config.gate);
        let file = self.file()?;
        file.set_len(file_length).map_err(StoreError::io("truncate a blob to its length"))?;
        gate.before(DiskOperation::Sync, 0).and_then(|()| file.sync_data()).map_err(StoreError::io("sync a blob"))?;
        let place = self.shared.name_large(self.part.as_ref().ok_or(StoreError::Closed)?, self.blob, &actual)?;
        self.part = None;
        let location = BlobLocation::Large { hash: Box::new(actual.hash), place };
        let entry = IndexEntry { length: actual.length, created_ms: now_ms(), location };
        let finished = FinishedLarge { shared: Arc::clone(&self.shared), blob: self.blob, digest: actual, entry };
        self.shared.sync_large_name(self.blob, place)?;
        Ok(finished)
    }

    /// Abandons the file, but keeps its bytes readable.
    pub(crate) fn into_remains(self, checksums: Checksums, runtime: Handle) -> Option<PartialCopy> {
        let length = self.written_bytes.checked_sub(1)? / PIECE_BYTES * PIECE_BYTES;
        // Reopen the file, because the write handle may use direct I/O.
        let file = Arc::new(File::open(self.part.as_ref().filter(|_| length > 0)?).ok()?);
        Some(PartialCopy { blob: self.blob, length, file, checksums: checksums.finish(), runtime })
    }

    fn write_tail(&mut self) -> Result<(), StoreError> {
        self.tail.take().map_or(Ok(()), |mut tail| self.write(tail.padded()))
    }
}

impl Drop for LargeFile {
    fn drop(&mut self) {
        if let Some(part) = &self.part
            && let Err(error) = std::fs::remove_file(part)
        {
            tracing::warn!(%error, blob = %self.blob, "could not remove an unfinished blob");
        }
    }
}

/// A large blob whose bytes and name are durable. If the caller stops waiting and drops it
/// before it is indexed, it leaves nothing behind.
pub(crate) struct FinishedLarge {
    shared: Arc<Shared>,
    blob: BlobId,
    digest: BlobDigest,
    entry: IndexEntry,
}

impl FinishedLarge {
    pub(crate) fn enter(self, entering: &IndexInsertion) -> Result<(), StoreError> {
        match entering {
            IndexInsertion::Replacing => self.shared.enter_replacing(self.blob, self.entry.clone()),
            IndexInsertion::New | IndexInsertion::Moved(_) => {
                self.shared.enter_new(self.blob, self.entry.clone(), &self.digest)?
            }
        };
        Counters::add(&self.shared.counters.blobs_written, 1);
        Counters::add(&self.shared.counters.large_finishes, 1);
        Counters::add(&self.shared.counters.bytes_written, self.digest.length);
        Ok(())
    }
}

impl Drop for FinishedLarge {
    fn drop(&mut self) {
        // A repeated request shares its file with the first one, which is already indexed.
        if self.shared.index.get(self.blob).is_none_or(|present| present.location != self.entry.location) {
            self.shared.discard(self.blob, &self.entry);
        }
    }
}
