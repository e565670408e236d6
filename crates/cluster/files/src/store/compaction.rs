//! Frees the space of deleted small blobs, trying the cheapest method first.
//!
//! 1. A segment without live blobs is removed.
//! 2. Punching holes frees the whole blocks of deleted contents without moving anything; see `holes`.
//! 3. A segment that still wastes a lot of space is rewritten: its live blobs move to the end of an open segment.

use std::{fs::File, sync::Arc};

use bytes::Bytes;
use flotilla_disk_memory::BLOCK_BYTES;
use flotilla_model::BlobId;
use futures::future::join_all;

use super::appender::IndexInsertion;
use super::blob_store::StoreParts;
use super::holes;
use super::index::{BlobLocation, SegmentUse};
use super::open::remove_segment;
use super::record::{RecordHeader, record_span};
use super::segment::{INDEX_ROW_BYTES, IndexRow, read_payload};
use super::shared::Shared;
use crate::{Counters, StoreError};

/// The maximum number of live bytes moved to free one dead byte. This bounds the writes that deletions cause.
const MOVED_PER_FREED: u64 = 4;
/// The same limit when free space is below twice the reserve, so that space matters more than writes.
const MOVED_PER_FREED_WHEN_FULL: u64 = 32;
/// Blobs are moved in groups that share a sync. An upload waits for at most one group.
const GROUP_BYTES: u64 = 1 << 20;
const GROUP_BLOBS: usize = 128;
/// A segment is shrunk each time this fraction of the reserve has been moved, so that compaction on a full disk does not need room for a
/// whole segment.
const STEPS_PER_RESERVE: u64 = 12;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompactionReport {
    pub segments_removed: usize,
    pub blobs_moved: usize,
    /// Segments that were kept because they contain a damaged blob. Repairing the blob frees them.
    pub segments_kept: usize,
}

/// Punching holes must free at least as many bytes as writing the new index costs.
fn is_worth_punching(segment: &SegmentUse) -> bool {
    segment.sealed && segment.punchable_bytes > segment.live_blobs * INDEX_ROW_BYTES as u64
}

fn is_worth_rewriting(segment: &SegmentUse, moved_per_freed: u64) -> bool {
    // A sparse segment consists mostly of holes or of the padding of small batches.
    let is_sparse = segment.live_bytes * 3 < segment.written_bytes;
    segment.sealed && (is_sparse || segment.dead_bytes * moved_per_freed >= segment.live_bytes)
}

/// A failure in one segment does not stop the compaction of the others, which may free the space that it needs. The first error is returned
/// at the end.
pub(crate) async fn compact(parts: &Arc<StoreParts>, limit: usize) -> Result<CompactionReport, StoreError> {
    let _alone = parts.compacting.lock().await;
    let shared = &parts.shared;
    let mut report = CompactionReport::default();
    let is_full = shared.space.measure()? < 2 * shared.config.reserve_bytes;
    let moved_per_freed = if is_full { MOVED_PER_FREED_WHEN_FULL } else { MOVED_PER_FREED };
    seal_wasteful(parts, moved_per_freed).await?;
    let mut result = Ok(());
    for number in shared.index.segments(|segment| segment.sealed && segment.live_blobs == 0) {
        result = result.and(remove(parts, number, &mut report).await);
    }
    for number in shared.index.segments(is_worth_punching) {
        result = result.and(punch(parts, number).await);
    }
    for number in shared.index.segments(|segment| is_worth_rewriting(segment, moved_per_freed)).into_iter().take(limit)
    {
        result = result.and(rewrite(parts, number, &mut report).await);
    }
    result.map(|()| report)
}

/// Seals open segments if that allows the space of their deleted blobs to be reclaimed.
async fn seal_wasteful(parts: &Arc<StoreParts>, moved_per_freed: u64) -> Result<(), StoreError> {
    let numbers = parts.shared.index.segments(|segment| {
        let sealed = SegmentUse { sealed: true, ..*segment };
        let is_wasteful = is_worth_punching(&sealed) || is_worth_rewriting(&sealed, moved_per_freed);
        !segment.sealed && segment.dead_bytes > 0 && is_wasteful
    });
    if numbers.is_empty() {
        return Ok(());
    }
    let own = Arc::clone(parts);
    let seal = move || {
        own.appenders.seal(&own.shared, &numbers);
        Ok(())
    };
    parts.blocking(seal).await
}

async fn remove(parts: &StoreParts, number: u32, report: &mut CompactionReport) -> Result<(), StoreError> {
    let shared = Arc::clone(&parts.shared);
    parts.blocking(move || remove_segment(&shared.layout, number).map_err(StoreError::io("remove a segment"))).await?;
    parts.shared.index.segment_removed(number);
    Counters::add(&parts.shared.counters.segments_compacted, 1);
    report.segments_removed += 1;
    Ok(())
}

async fn punch(parts: &StoreParts, number: u32) -> Result<(), StoreError> {
    let shared = Arc::clone(&parts.shared);
    parts.blocking(move || holes::punch(&shared, number).map_err(StoreError::io("free space in a segment"))).await
}

/// Moves the live blobs from last to first, so that the segment can shrink along the way.
async fn rewrite(parts: &StoreParts, number: u32, report: &mut CompactionReport) -> Result<(), StoreError> {
    let shared = Arc::clone(&parts.shared);
    let rows = move || holes::live_and_dead(&shared, number).map_err(StoreError::io("read a segment"));
    let (mut live, _) = parts.blocking(rows).await?;
    let step_bytes = GROUP_BYTES.max(parts.shared.config.reserve_bytes / STEPS_PER_RESERVE);
    let mut moved_bytes = 0;
    while !live.is_empty() {
        if moved_bytes >= step_bytes {
            punch(parts, number).await?;
            moved_bytes = 0;
        }
        let group = take_group(&mut live);
        moved_bytes += group.iter().map(|row| record_span(row.length.into())).sum::<u64>();
        report.blobs_moved += move_group(parts, number, group).await?;
    }
    if parts.shared.index.segment(number).is_some_and(|segment| segment.live_blobs > 0) {
        report.segments_kept += 1;
        return Ok(());
    }
    remove(parts, number, report).await
}

/// Removes a group of one or more rows from the end, and returns it.
fn take_group(rows: &mut Vec<IndexRow>) -> Vec<IndexRow> {
    let mut bytes = 0;
    let has_room = |row: &&IndexRow| {
        let has_room = bytes < GROUP_BYTES;
        bytes += u64::from(row.length);
        has_room
    };
    let count = rows.iter().rev().take(GROUP_BLOBS).take_while(has_room).count();
    rows.split_off(rows.len() - count)
}

/// Returns how many blobs were moved.
async fn move_group(parts: &StoreParts, number: u32, rows: Vec<IndexRow>) -> Result<usize, StoreError> {
    // At worst, each blob is alone in its batch and occupies whole blocks.
    let blocks = rows.iter().map(|row| record_span(row.length.into()).next_multiple_of(BLOCK_BYTES as u64));
    let _room = parts.shared.space.take_of_reserve(blocks.sum())?;
    let shared = Arc::clone(&parts.shared);
    let read = move || {
        let mut records = Vec::new();
        for IndexRow { blob, offset, .. } in rows {
            match read_live(&shared, number, offset, blob)? {
                Some(record) => records.push((offset, record)),
                None if shared.index.contains(blob) => {
                    tracing::warn!(segment = number, %blob, "cannot free a segment that contains a damaged blob")
                }
                None => {}
            }
        }
        Ok(records)
    };
    let appends = parts.blocking(read).await?.into_iter().map(|(offset, (header, payload))| {
        parts.appenders.append(header, vec![payload], IndexInsertion::Moved(BlobLocation::Segment { number, offset }))
    });
    join_all(appends).await.into_iter().try_fold(0, |moved, appended| appended.map(|()| moved + 1))
}

/// Reads a record and its contents; `None` if it is damaged.
fn read_live(
    shared: &Shared,
    number: u32,
    offset: u32,
    blob: BlobId,
) -> Result<Option<(RecordHeader, Bytes)>, StoreError> {
    let file = File::open(shared.layout.segment(number)).map_err(StoreError::io("open a segment"))?;
    let header = match shared.record_at(&file, number, offset, blob) {
        Err(StoreError::Corrupt { .. }) => return Ok(None),
        Err(error) if error.is_loss() => return Ok(None),
        result => result?,
    };
    match read_payload(&file, offset.into(), &header).map_err(StoreError::io("read a segment")) {
        Err(error) if error.is_loss() => Ok(None),
        payload => Ok(payload?.map(|payload| (header, payload))),
    }
}
