//! A pool of reusable buffers for direct I/O.
//!
//! Touching memory for the first time costs as much as the write itself. A buffer becomes a shared `Bytes` without a copy, and returns to
//! the pool when its last holder (disk or replica) drops it.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::{Bytes, BytesMut};
use flotilla_disk_memory::{BLOCK_BYTES, HUGE_PAGE_BYTES, blocks, huge_pages};
use parking_lot::Mutex;

use crate::{MemoryCharge, UploadMemory};

pub(crate) const SMALLEST_BUFFER: usize = 64 << 10;
pub(crate) const LARGEST_BUFFER: usize = 1 << 20;
const CLASSES: usize = 5;
/// Buffers of at least this size share a huge page, which stays allocated while any of them is in use. Smaller buffers belong to slow
/// uploads, and a thousand of those could each pin a page.
const HUGE_PAGE_BUFFER: usize = 256 << 10;

/// Idle buffers by size class: 64 KiB, 128, 256, 512, 1 MiB.
pub struct BufferPool {
    idle: Mutex<[Vec<BytesMut>; CLASSES]>,
    idle_bytes: AtomicUsize,
    idle_limit_bytes: usize,
    used_bytes: AtomicUsize,
    used_peak_bytes: AtomicUsize,
    uploads: Arc<UploadMemory>,
}

impl BufferPool {
    pub fn new(idle_limit_bytes: usize, upload_limit_bytes: usize) -> Arc<Self> {
        Arc::new(Self {
            idle: Mutex::new(Default::default()),
            idle_bytes: AtomicUsize::new(0),
            idle_limit_bytes,
            used_bytes: AtomicUsize::new(0),
            used_peak_bytes: AtomicUsize::new(0),
            uploads: UploadMemory::new(upload_limit_bytes),
        })
    }

    /// The account of the bytes that uploads and copies buffer.
    pub fn uploads(&self) -> &Arc<UploadMemory> {
        &self.uploads
    }

    /// The total size of the buffers currently in use.
    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Ordering::Relaxed)
    }

    /// The peak of [`BufferPool::used_bytes`].
    pub fn used_peak_bytes(&self) -> usize {
        self.used_peak_bytes.load(Ordering::Relaxed)
    }

    /// Returns a buffer of at least `wanted` bytes, capped at [`LARGEST_BUFFER`].
    pub(crate) fn take(self: &Arc<Self>, wanted: usize) -> Buffer {
        let class = class_of(wanted);
        let capacity = SMALLEST_BUFFER << class;
        let reused = self.idle.lock()[class].pop();
        let storage = match reused {
            Some(storage) => {
                self.idle_bytes.fetch_sub(capacity, Ordering::Relaxed);
                storage
            }
            None if capacity < HUGE_PAGE_BUFFER => blocks(capacity),
            None => self.split_page(class),
        };
        let used = self.used_bytes.fetch_add(capacity, Ordering::Relaxed) + capacity;
        self.used_peak_bytes.fetch_max(used, Ordering::Relaxed);
        Buffer { storage, length: 0, pool: Arc::clone(self), charge: None }
    }

    /// Splits a new huge page into buffers and returns one of them. The rest join the pool even if that exceeds its limit, since the page
    /// is allocated anyway.
    fn split_page(&self, class: usize) -> BytesMut {
        let capacity = SMALLEST_BUFFER << class;
        let mut page = huge_pages(HUGE_PAGE_BYTES);
        let first = page.split_to(capacity);
        self.idle_bytes.fetch_add(page.len(), Ordering::Relaxed);
        let mut idle = self.idle.lock();
        while !page.is_empty() {
            idle[class].push(page.split_to(capacity));
        }
        first
    }

    /// Keeps a buffer for reuse unless the pool is full. A huge page can only be freed whole, so its buffers are kept until all are idle.
    fn keep(&self, storage: BytesMut) {
        let capacity = storage.len();
        let page = page_of(&storage);
        let class = class_of(capacity);
        let too_many = self.idle_bytes.fetch_add(capacity, Ordering::Relaxed) + capacity > self.idle_limit_bytes;
        if too_many && capacity < HUGE_PAGE_BUFFER {
            self.idle_bytes.fetch_sub(capacity, Ordering::Relaxed);
            return;
        }
        let mut idle = self.idle.lock();
        idle[class].push(storage);
        let is_of_page = |buffer: &BytesMut| page_of(buffer) == page;
        if too_many && idle[class].iter().filter(|buffer| is_of_page(buffer)).count() * capacity == HUGE_PAGE_BYTES {
            let whole: Vec<_> = idle[class].extract_if(.., |buffer| is_of_page(buffer)).collect();
            drop(idle);
            self.idle_bytes.fetch_sub(HUGE_PAGE_BYTES, Ordering::Relaxed);
            drop(whole);
        }
    }
}

/// The start address of the huge page that contains a buffer.
fn page_of(storage: &BytesMut) -> usize {
    let address = storage.as_ptr() as usize;
    address - address % HUGE_PAGE_BYTES
}

fn class_of(wanted: usize) -> usize {
    let capacity = wanted.clamp(SMALLEST_BUFFER, LARGEST_BUFFER).next_power_of_two();
    (capacity / SMALLEST_BUFFER).trailing_zeros() as usize
}

/// One buffer, filled from its start.
pub(crate) struct Buffer {
    storage: BytesMut,
    length: usize,
    pool: Arc<BufferPool>,
    charge: Option<MemoryCharge>,
}

impl Buffer {
    pub(crate) fn capacity(&self) -> usize {
        self.storage.len()
    }

    /// Counts the buffer as memory of uploads from now on.
    pub(crate) fn charge(&mut self) {
        self.charge.get_or_insert_with(|| self.pool.uploads.charge(self.storage.len()));
    }

    pub(crate) fn is_full(&self) -> bool {
        self.length == self.storage.len()
    }

    pub(crate) fn filled(&self) -> &[u8] {
        &self.storage[..self.length]
    }

    /// Copies as much of `source` as fits, and returns the number of bytes copied.
    pub(crate) fn fill_from(&mut self, source: &[u8]) -> usize {
        let count = source.len().min(self.storage.len() - self.length);
        self.storage[self.length..self.length + count].copy_from_slice(&source[..count]);
        self.length += count;
        count
    }

    /// The filled part, padded with zeros to a whole block.
    pub(crate) fn padded(&mut self) -> &[u8] {
        let padded = self.length.next_multiple_of(BLOCK_BYTES);
        self.storage[self.length..padded].fill(0);
        &self.storage[..padded]
    }

    /// Returns the first `length` bytes as the target of a read, and marks them as filled.
    pub(crate) fn for_reading(&mut self, length: usize) -> &mut [u8] {
        self.length = length.min(self.storage.len());
        &mut self.storage[..self.length]
    }

    pub(crate) fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self.filled()
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.pool.used_bytes.fetch_sub(self.storage.len(), Ordering::Relaxed);
        self.pool.keep(std::mem::take(&mut self.storage));
    }
}

/// Whether a slice can be used for direct I/O without copying.
pub(crate) fn is_aligned(slice: &[u8]) -> bool {
    slice.len().is_multiple_of(BLOCK_BYTES) && slice.as_ptr().align_offset(BLOCK_BYTES) == 0
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn buffers_are_aligned_and_reused() {
        let pool = BufferPool::new(1 << 20, 0);
        let mut buffer = pool.take(100_000);
        let first_address = buffer.for_reading(131_072).as_ptr() as usize;
        assert!(is_aligned(buffer.filled()));
        assert_eq!(pool.used_bytes(), 131_072);
        let shared = buffer.freeze();
        let second = shared.slice(5..);
        drop(shared);
        assert_eq!(pool.used_bytes(), 131_072, "still held by the second handle");
        drop(second);
        assert_eq!(pool.used_bytes(), 0);
        let mut again = pool.take(131_072);
        assert_eq!(again.for_reading(1).as_ptr() as usize, first_address);
    }

    #[test]
    fn large_buffers_share_a_page() {
        let pool = BufferPool::new(0, 0);
        let buffers: Vec<_> = (0..4).map(|_| pool.take(512 << 10)).collect();
        let mut places: Vec<_> = buffers.iter().map(|buffer| buffer.storage.as_ptr() as usize).collect();
        places.sort_unstable();
        let page = places[0];
        assert!(page.is_multiple_of(HUGE_PAGE_BYTES));
        assert_eq!(places, [page, page + (512 << 10), page + (1 << 20), page + (1536 << 10)]);
        assert_eq!(pool.idle_bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn pages_are_freed_after_a_burst_regardless_of_release_order() {
        let pool = BufferPool::new(2 * HUGE_PAGE_BYTES, 0);
        let mut buffers: Vec<_> = (0..80).map(|_| pool.take(256 << 10)).collect();
        // Release the first buffer of each page, then the second of each, and so on.
        buffers.sort_by_key(|buffer| buffer.storage.as_ptr() as usize % HUGE_PAGE_BYTES);
        drop(buffers);
        let idle = pool.idle.lock();
        let pages: BTreeSet<_> = idle.iter().flatten().map(page_of).collect();
        assert_eq!(pages.len(), 2, "of ten");
        assert_eq!(pool.idle_bytes.load(Ordering::Relaxed), 2 * HUGE_PAGE_BYTES);
    }

    #[test]
    fn idle_memory_is_bounded() {
        let pool = BufferPool::new(128 << 10, 0);
        let held: Vec<_> = (0..10).map(|_| pool.take(64 << 10)).collect();
        drop(held);
        assert_eq!(pool.idle_bytes.load(Ordering::Relaxed), 128 << 10);
    }

    #[test]
    fn a_buffer_is_filled_to_capacity_and_padded_with_zeros() {
        let pool = BufferPool::new(0, 0);
        let mut buffer = pool.take(1);
        assert_eq!(buffer.fill_from(&vec![7; 70_000]), 65_536);
        assert!(buffer.is_full());
        let mut buffer = pool.take(1);
        buffer.fill_from(b"abc");
        let padded = buffer.padded();
        assert_eq!(padded.len(), 4096);
        assert_eq!(&padded[..4], b"abc\0");
        assert!(padded[3..].iter().all(|byte| *byte == 0));
    }
}
