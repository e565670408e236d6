//! The buffer in which an appender lays out a batch's records. It is reused for every batch.

use bytes::BytesMut;
use flotilla_disk_memory::{BLOCK_BYTES, blocks, huge_pages};

pub(crate) struct BatchBuffer {
    storage: BytesMut,
    length: usize,
}

impl BatchBuffer {
    pub(crate) fn new(capacity: usize) -> Self {
        let storage = if capacity > BLOCK_BYTES { huge_pages(capacity) } else { blocks(capacity) };
        Self { storage, length: 0 }
    }

    pub(crate) fn clear(&mut self) {
        self.length = 0;
    }

    pub(crate) fn len(&self) -> usize {
        self.length
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        let end = self.length + bytes.len();
        assert!(end <= self.storage.len(), "a batch must end before its buffer is full");
        self.storage[self.length..end].copy_from_slice(bytes);
        self.length = end;
    }

    /// Pads with zeros to a multiple of `alignment`.
    pub(crate) fn pad_to(&mut self, alignment: usize) {
        let padded = self.length.next_multiple_of(alignment);
        self.storage[self.length..padded].fill(0);
        self.length = padded;
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.storage[..self.length]
    }
}
