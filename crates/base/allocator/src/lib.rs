//! The global allocator, configured to return memory to the system after a burst.
//!
//! Depending on this crate installs the allocator.

#[cfg(debug_assertions)]
mod counting;

use libmimalloc_sys::{mi_option_arena_max_object_size, mi_option_arena_purge_mult};

/// With many small allocations on many threads, the system allocator would retain more memory after a burst.
#[cfg_attr(not(debug_assertions), global_allocator)]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Larger allocations get their own mapping, which is unmapped on free. Otherwise the 19 MiB used to hash a password would stay resident.
const ARENA_MAX_OBJECT_KIB: std::ffi::c_long = 4096;

/// Sets the allocator's options. Call this before any large allocation.
pub fn set_up() {
    mimalloc::option_set(mi_option_arena_max_object_size, ARENA_MAX_OBJECT_KIB);
    // Free memory would otherwise stay for four seconds instead of one.
    mimalloc::option_set(mi_option_arena_purge_mult, 1);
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
    mimalloc::collect(false);
}
