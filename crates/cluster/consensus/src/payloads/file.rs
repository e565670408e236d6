//! Files that hold event data: log segments, snapshots, and unlinked files for data received from other nodes.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_model::{Payload, PayloadFile, WeakPayload};
use parking_lot::Mutex;

use crate::disk::{Aligned, BLOCK_BYTES, Disk, DiskFile, fill_at};

/// Read-ahead size. Snapshots and claims read events sequentially.
const AHEAD_BYTES: u64 = 256 << 10;
const BLOCK: u64 = BLOCK_BYTES as u64;

pub(super) struct DataFile {
    file: Arc<dyn DiskFile>,
    /// The length of the prefix of whole blocks that no longer change. The log's last block is rewritten with each frame.
    fixed: AtomicU64,
    ahead: Mutex<ReadAheadBuffer>,
    /// Total bytes of event data that are served from files.
    total: Arc<AtomicU64>,
}

impl DataFile {
    /// Wraps a file whose first `length` bytes are available.
    pub(super) fn new(file: Arc<dyn DiskFile>, length: u64, total: &Arc<AtomicU64>) -> Self {
        let data_file = Self { file, fixed: AtomicU64::new(0), ahead: Mutex::default(), total: Arc::clone(total) };
        data_file.grow_to(length);
        data_file
    }

    /// Records that at least `length` bytes are available.
    pub(super) fn grow_to(&self, length: u64) {
        self.fixed.fetch_max(length - length % BLOCK, Ordering::Release);
    }

    pub(super) fn is(&self, file: &Arc<dyn DiskFile>) -> bool {
        Arc::ptr_eq(&self.file, file)
    }
}

impl PayloadFile for DataFile {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let fixed = self.fixed.load(Ordering::Acquire);
        let is_fixed = offset + buffer.len() as u64 <= fixed;
        match self.ahead.try_lock().filter(|_| is_fixed) {
            Some(mut ahead) => ahead.read(self.file.as_ref(), fixed, offset, buffer),
            // Another reader is using the buffer, most likely at a different offset.
            None => fill_at(self.file.as_ref(), offset, buffer),
        }
    }

    fn hold(&self, bytes: u32) {
        self.total.fetch_add(bytes.into(), Ordering::Relaxed);
    }

    fn release(&self, bytes: u32) {
        self.total.fetch_sub(bytes.into(), Ordering::Relaxed);
    }
}

/// A read-ahead buffer that holds whole blocks of the file.
#[derive(Default)]
struct ReadAheadBuffer {
    offset: u64,
    length: u64,
    bytes: Aligned,
}

impl ReadAheadBuffer {
    /// The offset at which a sequential reader would continue.
    fn end(&self) -> u64 {
        self.offset + self.length
    }

    /// Reads from `offset`. Only the first `fixed` bytes of the file may be read.
    fn read(&mut self, file: &dyn DiskFile, fixed: u64, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let end = offset + buffer.len() as u64;
        if offset < self.offset || end > self.end() {
            // Allow for gaps: some events in between may be gone.
            let is_in_order = (self.offset..self.end() + AHEAD_BYTES).contains(&offset);
            let until = if is_in_order { fixed.min(offset + AHEAD_BYTES).max(end) } else { end };
            let start = offset - offset % BLOCK;
            let length = until.next_multiple_of(BLOCK) - start;
            self.length = 0;
            fill_at(file, start, self.bytes.piece(length as usize))?;
            self.offset = start;
            self.length = length;
        }
        let start = (offset - self.offset) as usize;
        buffer.copy_from_slice(&self.bytes.held(self.length as usize)[start..start + buffer.len()]);
        if end + BLOCK > fixed {
            // A sequential reader continues in another file, so release the buffer.
            *self = Self { offset: self.end(), ..Self::default() };
        }
        Ok(())
    }
}

/// The file's temporary name, until it is unlinked.
const NAME: &str = "payloads.spool";

/// A file for data that is read from another source. It is unlinked, so that a crash leaves nothing behind.
pub(super) struct Spool<'a> {
    reader: &'a mut dyn Read,
    file: Arc<dyn DiskFile>,
    kept: Arc<DataFile>,
    length: u64,
}

impl<'a> Spool<'a> {
    /// `total` counts the bytes that are served from files.
    pub(super) fn new(disk: &dyn Disk, reader: &'a mut dyn Read, total: &Arc<AtomicU64>) -> io::Result<Self> {
        drop(disk.create(NAME)?);
        let opened = disk.open_direct(NAME);
        disk.remove(NAME)?;
        let file = opened?;
        Ok(Self { reader, kept: Arc::new(DataFile::new(Arc::clone(&file), 0, total)), file, length: 0 })
    }

    /// The spool file, which holds each byte read so far at its offset in the stream.
    pub(super) fn kept(&self) -> Arc<dyn PayloadFile> {
        Arc::clone(&self.kept) as Arc<dyn PayloadFile>
    }
}

impl Read for Spool<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        self.file.write_at(self.length, &buffer[..count])?;
        self.length += count as u64;
        self.kept.grow_to(self.length);
        Ok(count)
    }
}

/// Payloads that will move to a new file, each with its offset there.
#[derive(Default)]
pub(crate) struct Moves(Vec<(WeakPayload, u64)>);

impl Moves {
    pub(crate) fn note(&mut self, payload: &Payload, offset: u64) {
        self.0.push((payload.downgrade(), offset));
    }

    /// Points the payloads to `file`, which must be complete and must not change.
    pub(crate) fn carry_out(self, file: &Arc<dyn PayloadFile>) {
        self.0.iter().for_each(|(payload, offset)| payload.move_to(file, *offset));
    }
}

/// Counts the bytes that pass through.
pub(crate) struct ByteCounter<'a, T> {
    pub(crate) inner: T,
    pub(crate) bytes: &'a Cell<u64>,
}

impl<T: Read> Read for ByteCounter<'_, T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.bytes.update(|bytes| bytes + count as u64);
        Ok(count)
    }
}

impl<T: Write> Write for ByteCounter<'_, T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(bytes)?;
        self.bytes.update(|before| before + count as u64);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
