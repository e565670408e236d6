//! Memory for direct disk I/O, which bypasses the page cache.
//!
//! The memory is block-aligned, as direct I/O requires, and backed by huge pages. A device is given the address of each page, and small
//! pages are scattered in physical memory. A virtual disk processes pages one by one, so a 256 KiB request takes twice as long with small
//! pages.

use std::ffi::c_void;

use bytes::BytesMut;
use rustix::mm::{Advice, madvise};

/// Direct I/O requires offset, length and address to be multiples of the device's block size. This value suits all current disks.
pub const BLOCK_BYTES: usize = 4096;

/// The huge page size on x86-64, and on ARM with 4 KiB base pages.
pub const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Allocates zeroed memory in whole blocks, for small buffers.
pub fn blocks(length: usize) -> BytesMut {
    at_border(length.next_multiple_of(BLOCK_BYTES), BLOCK_BYTES)
}

/// Allocates zeroed memory in whole huge pages, or in small pages if the system has none. Pages use memory only once they are touched.
#[expect(unsafe_code, reason = "no library offers such memory in a form that can be split among several writers")]
pub fn huge_pages(length: usize) -> BytesMut {
    let mut pages = at_border(length.next_multiple_of(HUGE_PAGE_BYTES), HUGE_PAGE_BYTES);
    // SAFETY: this only advises the kernel about the pages backing this memory; the contents do not change.
    let advised = unsafe { madvise(pages.as_mut_ptr().cast::<c_void>(), pages.len(), Advice::LinuxHugepage) };
    // A kernel without huge pages rejects the advice. That is harmless, because small pages work too.
    advised.unwrap_or_default();
    pages
}

fn at_border(length: usize, border: usize) -> BytesMut {
    let mut memory = BytesMut::zeroed(length + border);
    let mut found = memory.split_off(memory.as_ptr().align_offset(border));
    found.truncate(length);
    found
}
