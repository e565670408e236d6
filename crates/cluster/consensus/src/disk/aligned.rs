//! An aligned I/O buffer that grows on demand.

use std::fmt;

use bytes::BytesMut;
use flotilla_disk_memory::{BLOCK_BYTES, HUGE_PAGE_BYTES, blocks, huge_pages};

/// Buffers up to this size use normal pages, so that a mostly idle node does not hold a huge page.
const SMALL_BYTES: usize = 16 << 10;

/// Empty until first used; grows to the largest size requested.
#[derive(Default)]
pub(crate) struct Aligned(BytesMut);

impl fmt::Debug for Aligned {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} bytes", self.0.len())
    }
}

impl Aligned {
    /// Returns `length` bytes. The previous contents are preserved unless the buffer has to grow.
    pub(crate) fn piece(&mut self, length: usize) -> &mut [u8] {
        if self.0.len() < length {
            self.0 = if length > SMALL_BYTES { huge_pages(length) } else { blocks(length) };
        }
        &mut self.0[..length]
    }

    /// The first `length` bytes of the most recent piece.
    pub(crate) fn held(&self, length: usize) -> &[u8] {
        self.0.get(..length).unwrap_or_default()
    }
}

/// Whether this memory spans so few pages that a device can write from it as fast as from a copy in an [`Aligned`] buffer.
pub(super) fn is_quick(bytes: &[u8]) -> bool {
    let border = if bytes.len() > SMALL_BYTES { HUGE_PAGE_BYTES } else { BLOCK_BYTES };
    bytes.as_ptr().align_offset(border) == 0
}

/// Whether the file offset and the memory are aligned for direct I/O.
pub(super) fn is_aligned(offset: u64, bytes: &[u8]) -> bool {
    is_whole(offset, bytes.len()) && bytes.as_ptr().align_offset(BLOCK_BYTES) == 0
}

/// Whether the range consists of whole blocks.
pub(super) fn is_whole(offset: u64, length: usize) -> bool {
    offset.is_multiple_of(BLOCK_BYTES as u64) && length.is_multiple_of(BLOCK_BYTES)
}
