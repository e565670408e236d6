//! Reads a large blob with read-ahead. Corrupted bytes are never returned.

use std::{collections::VecDeque, fs::File, io, ops::Range, os::unix::fs::FileExt, path::Path, sync::Arc};

use bytes::Bytes;
use flotilla_disk_memory::BLOCK_BYTES;
use flotilla_model::BlobId;
use futures::{Stream, stream};
use tokio::task::JoinHandle;

use super::{
    blob_store::StoreParts,
    checksums::{Checksums, PIECE_BYTES, checksums_length, pieces_around, read_checksums},
    direct::open_existing,
    index::IndexEntry,
    shared::Shared,
};
use crate::{BufferPool, StoreError, StreamError};

/// The size of one read. It is large to minimize thread hand-offs.
const READ_BYTES: u64 = 512 << 10;
const _: () = assert!(READ_BYTES.is_multiple_of(PIECE_BYTES), "a read must cover whole pieces");
/// Concurrent reads per download: while one chunk is sent, the disk reads the next ones. This also bounds a download's memory.
const READS_AHEAD: usize = 2;
/// The first reads of a blob bypass the page cache; further reads use it. Most files are read only by one step and one partner, and would
/// just evict other data.
const READS_OF_FEW: u32 = 2;

pub(crate) struct LargeReader {
    blob: BlobId,
    entry: IndexEntry,
    file: File,
    direct: bool,
    /// A second handle that reads the checksums through the page cache, where one page covers 256 MiB of contents. `None` if an older build
    /// wrote the file.
    checksums: Option<File>,
}

/// The reason for reading a blob.
#[derive(Clone, Copy)]
pub(crate) enum ReadPurpose {
    Use,
    /// Verification, which must read the disk rather than the page cache.
    Check,
}

/// Data read from the disk and not yet verified.
struct Unchecked {
    bytes: Bytes,
    /// The stored checksums of the whole pieces that make up `bytes`.
    checksums: Option<Vec<u8>>,
    wanted: Range<usize>,
}

impl LargeReader {
    pub(crate) fn open(
        shared: &Shared,
        blob: BlobId,
        entry: &IndexEntry,
        path: &Path,
        purpose: ReadPurpose,
    ) -> Result<Self, StoreError> {
        let failed = || StoreError::io("open a blob");
        let length = entry.length;
        let goes_to_many = matches!(purpose, ReadPurpose::Use) && shared.read_lately.count(blob) >= READS_OF_FEW;
        let wants_direct = shared.config.direct_io && !goes_to_many;
        let (file, direct) = open_existing(path, wants_direct).map_err(failed())?;
        let checksums = match file.metadata().map_err(failed())?.len() {
            there if there == length + checksums_length(length) => Some(File::open(path).map_err(failed())?),
            there if there == length => None,
            _ => return Err(StoreError::Corrupt { blob }),
        };
        Ok(Self { blob, entry: entry.clone(), file, direct, checksums })
    }

    /// This call blocks.
    fn read(&self, pool: &Arc<BufferPool>, part: Range<u64>) -> io::Result<Unchecked> {
        let length = self.entry.length;
        let (read, checksums) = match &self.checksums {
            Some(file) => {
                let pieces = pieces_around(&part, length);
                let checksums = read_checksums(file, length, &pieces)?;
                (pieces, Some(checksums))
            }
            None => (part.clone(), None),
        };
        let wanted = (part.start - read.start) as usize..(part.end - read.start) as usize;
        Ok(Unchecked { bytes: self.read_range(pool, read)?, checksums, wanted })
    }

    fn check(&self, shared: &Shared, read: Unchecked) -> Result<Bytes, StoreError> {
        if read.checksums.is_some_and(|checksums| checksums != Checksums::of(&read.bytes)) {
            shared.read_damaged(self.blob, &self.entry);
            return Err(StoreError::Corrupt { blob: self.blob });
        }
        Ok(read.bytes.slice(read.wanted))
    }

    /// Direct reads must start and end on aligned offsets; the excess is trimmed.
    fn read_range(&self, pool: &Arc<BufferPool>, range: Range<u64>) -> io::Result<Bytes> {
        let alignment = if self.direct { BLOCK_BYTES as u64 } else { 1 };
        let start = range.start - range.start % alignment;
        let length = (range.end.next_multiple_of(alignment) - start) as usize;
        let wanted = (range.end - start) as usize;
        let mut buffer = pool.take(length);
        let space = buffer.for_reading(length);
        let mut read = 0;
        // A direct read is only short at the end of the file.
        while read < wanted {
            match self.file.read_at(&mut space[read..], start + read as u64) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(count) => read += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(buffer.freeze().slice((range.start - start) as usize..wanted))
    }
}

type PendingRead = JoinHandle<io::Result<Unchecked>>;

struct ReadAhead {
    parts: Arc<StoreParts>,
    reader: Arc<LargeReader>,
    position: u64,
    end: u64,
    reads: VecDeque<PendingRead>,
}

impl ReadAhead {
    fn keep_reading(&mut self) {
        while self.reads.len() < READS_AHEAD && self.position < self.end {
            // Reads end at multiples of their size, so that all but the first are aligned.
            let next = (self.position / READ_BYTES + 1) * READ_BYTES;
            let part = self.position..next.min(self.end);
            self.position = part.end;
            let reader = Arc::clone(&self.reader);
            let pool = Arc::clone(&self.parts.shared.pool);
            self.reads.push_back(self.parts.runtime.spawn_blocking(move || reader.read(&pool, part)));
        }
    }

    /// Verifies a chunk here rather than on the reading thread. The disk can read the next chunks in the meantime, and the bytes are in the
    /// CPU cache when they are encrypted.
    async fn take(&mut self, reading: PendingRead) -> Result<Bytes, StoreError> {
        let read = reading.await.map_err(|_| StoreError::Closed)?.map_err(StoreError::io("read a blob"))?;
        self.keep_reading();
        self.reader.check(&self.parts.shared, read)
    }
}

pub(crate) fn read_ahead(
    parts: Arc<StoreParts>,
    reader: LargeReader,
    range: Range<u64>,
) -> impl Stream<Item = Result<Bytes, StreamError>> + Send {
    let reader = Arc::new(reader);
    let position = range.start;
    let end = range.end;
    let mut state = ReadAhead { parts, reader, position, end, reads: VecDeque::new() };
    state.keep_reading();
    stream::unfold(state, |mut state| async move {
        let reading = state.reads.pop_front()?;
        let result = state.take(reading).await;
        if result.is_err() {
            state.reads.clear();
            state.position = state.end;
        }
        Some((result.map_err(StreamError::from), state))
    })
}
