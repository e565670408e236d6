//! Frees the space of deleted records in place, by punching holes in a sealed segment and truncating its dead tail.
//!
//! The index is replaced or removed first, so that a restart never finds a record whose bytes are gone. Record headers stay, because a scan
//! needs them to get from one record to the next. A scan skips any record whose contents do not match their checksum.

use std::{
    fs::{File, Metadata},
    io,
    os::unix::fs::MetadataExt,
};

use flotilla_disk_memory::BLOCK_BYTES;
use rustix::fs::{FallocateFlags, fallocate};

use super::{
    index::BlobLocation,
    record::{SEGMENT_HEADER_BYTES, content_blocks},
    segment::{IndexRow, SegmentContents, read_index, replace_index, scan},
    shared::Shared,
};
use crate::DiskOperation;

const BLOCK: u64 = BLOCK_BYTES as u64;
/// The unit of `st_blocks` (stat(2)).
const STAT_BLOCK_BYTES: u64 = 512;

/// The live and dead records of a sealed segment, each sorted by offset. A full disk may have left the segment without an index.
pub(super) fn live_and_dead(shared: &Shared, number: u32) -> io::Result<(Vec<IndexRow>, Vec<IndexRow>)> {
    let contents =
        read_index(&shared.layout, number).map_or_else(|| scan(&shared.layout.segment(number), number), Ok)?;
    Ok(contents.rows.into_iter().partition(|row| {
        let location = BlobLocation::Segment { number, offset: row.offset };
        shared.index.get(row.blob).is_some_and(|entry| entry.location == location)
    }))
}

/// Whether the segment has a hard link, as beside a diverged log. Its records must then stay as they are.
pub(super) fn is_linked(shared: &Shared, number: u32) -> bool {
    shared.layout.segment(number).metadata().is_ok_and(|file| file.nlink() > 1)
}

/// Frees as much of a sealed segment as possible without moving any records. This call blocks.
pub(super) fn punch(shared: &Shared, number: u32) -> io::Result<()> {
    let Some(before) = shared.index.segment(number) else { return Ok(()) };
    if is_linked(shared, number) {
        return Ok(());
    }
    let (live, dead) = live_and_dead(shared, number)?;
    if shared.index.segment(number).is_some_and(|now| now.live_blobs > live.len() as u64) {
        return Err(io::Error::other("the segment has no index, and a scan does not find all its blobs"));
    }
    let end = live.iter().map(IndexRow::end).max().unwrap_or(SEGMENT_HEADER_BYTES as u64).next_multiple_of(BLOCK);
    let contents = SegmentContents { rows: live, written_bytes: end };
    let is_indexed = replace_or_remove_index(shared, number, &contents)?;

    let file = File::options().write(true).open(shared.layout.segment(number))?;
    if file.metadata()?.len() > end {
        file.set_len(end)?;
    }
    shared.index.segment_written(number, end, true);
    let ranges = dead.iter().map(|row| content_blocks(row.offset, row.length.into()));
    let punched = ranges.filter(|range| !range.is_empty() && range.start < end).try_for_each(|range| {
        shared.config.gate.before(DiskOperation::Punch, range.end - range.start)?;
        let mode = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(&file, mode, range.start, range.end - range.start).map_err(io::Error::from)
    });
    // Any remaining bytes count as dead, so that compaction rewrites the segment on a file system that does not support holes.
    shared.index.segment_measured(number, &before, dead_bytes(&contents.rows, &file.metadata()?));
    match punched {
        Err(error) if error.kind() != io::ErrorKind::Unsupported => return Err(error),
        _ => file.sync_all()?,
    }
    if is_indexed { Ok(()) } else { replace_index(&shared.layout, number, &contents) }
}

/// Returns `false` if the disk has no room even for the new index. The segment then has no index until the holes have made room, and a
/// restart in the meantime scans it.
fn replace_or_remove_index(shared: &Shared, number: u32, contents: &SegmentContents) -> io::Result<bool> {
    let allowed = shared.config.gate.before(DiskOperation::Rename, 0);
    match allowed.and_then(|()| replace_index(&shared.layout, number, contents)) {
        Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {}
        replaced => return replaced.map(|()| true),
    }
    match std::fs::remove_file(shared.layout.segment_index(number)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => File::open(shared.layout.segments())?.sync_all().map(|()| false),
    }
}

/// The disk space that is still allocated between and after the live records, excluding batch padding.
pub(super) fn dead_bytes(live: &[IndexRow], file: &Metadata) -> u64 {
    let mut gap_bytes = 0;
    let mut end = SEGMENT_HEADER_BYTES as u64;
    let records = live.iter().map(|row| (u64::from(row.offset), row.end()));
    for (next_begin, next_end) in records.chain([(file.len(), file.len())]) {
        if next_begin != end.next_multiple_of(BLOCK) {
            gap_bytes += next_begin.saturating_sub(end);
        }
        end = next_end;
    }
    gap_bytes.saturating_sub(file.len().saturating_sub(file.blocks() * STAT_BLOCK_BYTES))
}
