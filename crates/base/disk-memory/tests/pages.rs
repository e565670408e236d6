//! Alignment and page size of the memory for direct I/O.

#![allow(clippy::unwrap_used, reason = "test code")]

use flotilla_disk_memory::{BLOCK_BYTES, HUGE_PAGE_BYTES, blocks, huge_pages};

#[test]
fn memory_is_aligned_and_zeroed() {
    for length in [1, BLOCK_BYTES, 3 * BLOCK_BYTES + 1] {
        let memory = blocks(length);
        assert_eq!(memory.len(), length.next_multiple_of(BLOCK_BYTES));
        assert_eq!(memory.as_ptr().align_offset(BLOCK_BYTES), 0);
        assert!(memory.iter().all(|byte| *byte == 0));
    }
    for length in [1, HUGE_PAGE_BYTES, HUGE_PAGE_BYTES + 1] {
        let memory = huge_pages(length);
        assert_eq!(memory.len(), length.next_multiple_of(HUGE_PAGE_BYTES));
        assert_eq!(memory.as_ptr().align_offset(HUGE_PAGE_BYTES), 0);
        assert!(memory.iter().all(|byte| *byte == 0));
    }
}

/// The flags of the mapping that contains an address (proc(5), `VmFlags`).
fn flags_at(address: usize) -> String {
    let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
    let mut is_inside = false;
    for line in maps.lines() {
        let bounds = line.split_once(' ').and_then(|(range, _)| range.split_once('-'));
        if let Some((start, end)) = bounds {
            let bound = |text| usize::from_str_radix(text, 16).unwrap();
            is_inside = (bound(start)..bound(end)).contains(&address);
        } else if let Some(flags) = line.strip_prefix("VmFlags:").filter(|_| is_inside) {
            return flags.to_owned();
        }
    }
    panic!("no mapping has this address");
}

#[test]
fn the_kernel_is_advised_to_use_huge_pages() {
    let memory = huge_pages(1);
    assert!(flags_at(memory.as_ptr() as usize).split(' ').any(|flag| flag == "hg"));
}
