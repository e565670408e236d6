//! The global allocator, configured to return memory to the system after a burst.
//!
//! Depending on this crate installs the allocator.

#[cfg(debug_assertions)]
mod counting;

use std::hint::black_box;

/// With many small allocations on many threads, the system allocator would retain more memory after a burst.
#[cfg_attr(not(debug_assertions), global_allocator)]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Larger allocations get their own mapping, which is unmapped on free. Otherwise the 19 MiB used to hash a password would stay resident.
const ARENA_MAX_OBJECT_KIB: std::ffi::c_long = 4096;
/// Just large enough to get dedicated pages, which are released on free. The pages are never touched.
const BREATH_BYTES: usize = 640 << 10;

/// Sets the allocator's options. Call this before any large allocation.
#[expect(unsafe_code, reason = "allocator options can only be set through a C call")]
pub fn set_up() {
    // SAFETY: the function only stores a number in a table, and ignores unknown options.
    unsafe { libmimalloc_sys::mi_option_set(libmimalloc_sys::mi_option_arena_max_object_size, ARENA_MAX_OBJECT_KIB) }
}

/// The allocations of this process so far. Only debug builds count them, because all threads share the counter.
pub fn allocations() -> Option<u64> {
    #[cfg(debug_assertions)]
    {
        Some(counting::allocations())
    }
    #[cfg(not(debug_assertions))]
    {
        None
    }
}

/// Gives memory back to the system once it has been free for a second. Call this periodically: mimalloc only looks for such memory when
/// whole pages are released, which never happens in an idle process.
pub fn breathe() {
    drop(black_box(Vec::<u8>::with_capacity(BREATH_BYTES)));
}
