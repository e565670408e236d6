//! Removes the last bytes of deleted blobs, which compaction leaves behind because they are not worth freeing.
//!
//! They are overwritten with zeros in place. Unlike rewriting the segment, this needs no free space, writes only the affected blocks, and
//! works beside a damaged blob. A block that is shared with a live record is written again with that record's bytes unchanged, so a torn
//! write leaves them intact. Record headers stay, without their checksums of the contents, because a scan needs them.

use std::{fs::File, io, ops::Range, os::unix::fs::FileExt, sync::Arc};

use flotilla_disk_memory::BLOCK_BYTES;
use flotilla_model::BlobHash;

use super::{
    blob_store::StoreParts,
    holes,
    index::{BlobLocation, IndexEntry},
    open::remove_segment,
    record::{RECORD_HEADER_BYTES, RecordHeader, SEGMENT_HEADER_BYTES, record_span},
    segment::{read_index, read_salt},
    shared::Shared,
};
use crate::{DiskOperation, StoreError};

const BLOCK: u64 = BLOCK_BYTES as u64;
const HEADER: u64 = RECORD_HEADER_BYTES as u64;

/// A failure in one segment does not stop the work on the others. The first error is returned at the end.
pub(crate) async fn wipe(parts: &Arc<StoreParts>) -> Result<(), StoreError> {
    let _alone = parts.compacting.lock().await;
    let mut result = Ok(());
    for number in parts.shared.index.segments(|segment| segment.has_remains) {
        let own = Arc::clone(parts);
        let work = move || {
            own.appenders.seal(&own.shared, &[number]);
            // Clear the mark first, so that a deletion during the work sets it again.
            own.shared.index.set_remains(number, false);
            let wiped = wipe_segment(&own.shared, number).inspect_err(|_| own.shared.index.set_remains(number, true));
            wiped.map_err(StoreError::io("wipe a segment"))
        };
        result = result.and(parts.blocking(work).await);
    }
    let shared = Arc::clone(&parts.shared);
    let removed = parts.blocking(move || finish_removals(&shared).map_err(StoreError::io("remove a blob"))).await;
    result.and(removed)
}

/// Repeats the removals that have failed, and makes all removals durable.
fn finish_removals(shared: &Shared) -> io::Result<()> {
    let mut unremoved = shared.unremoved.lock();
    while let Some((path, &(blob, place))) = unremoved.first_key_value() {
        let is_here =
            |entry: IndexEntry| matches!(entry.location, BlobLocation::Large { place: now, .. } if now == place);
        if !shared.index.get(blob).is_some_and(is_here) && path.try_exists()? {
            std::fs::remove_file(path)?;
            shared.large_folders.note_removal(blob, place);
        }
        unremoved.pop_first();
    }
    drop(unremoved);
    shared.large_folders.sync_removals(&shared.layout)?;
    File::open(shared.layout.segments())?.sync_all()
}

fn wipe_segment(shared: &Shared, number: u32) -> io::Result<()> {
    let Some(usage) = shared.index.segment(number) else { return Ok(()) };
    if usage.live_blobs == 0 {
        remove_segment(&shared.layout, number)?;
        shared.index.segment_removed(number);
        return Ok(());
    }
    if holes::is_linked(shared, number) {
        return Err(io::Error::other("it has a hard link, for example in raft.diverged"));
    }
    // Afterwards, the index on the disk lists only live records.
    holes::punch(shared, number)?;
    let index = read_index(&shared.layout, number).ok_or_else(|| io::Error::other("its new index cannot be read"))?;
    shared.config.gate.before(DiskOperation::Write, 0)?;
    let file = File::options().read(true).write(true).open(shared.layout.segment(number))?;
    let salt = read_salt(&file, number)?;
    let length = file.metadata()?.len();
    let mut end = SEGMENT_HEADER_BYTES as u64;
    for row in &index.rows {
        wipe_gap(&file, salt, end..u64::from(row.offset).min(length))?;
        end = row.end();
    }
    wipe_gap(&file, salt, end..length)?;
    file.sync_data()
}

/// Wipes the dead records and the padding between two live records.
fn wipe_gap(file: &File, salt: Option<u64>, gap: Range<u64>) -> io::Result<()> {
    let mut position = gap.start;
    while position < gap.end {
        let mut bytes = [0; RECORD_HEADER_BYTES];
        if position + HEADER <= gap.end {
            file.read_exact_at(&mut bytes, position)?;
        }
        let dead = match salt.and_then(|salt| Some((RecordHeader::decode(&bytes, salt)?, salt))) {
            Some((header, salt)) => {
                let blank = RecordHeader { hash: BlobHash([0; 32]), ..header };
                if blank != header {
                    file.write_all_at(&blank.encode(salt), position)?;
                }
                position + HEADER..position + record_span(header.length.into())
            }
            None => position..(position + 1).next_multiple_of(BLOCK),
        };
        position = dead.end.min(gap.end);
        write_zeros(file, dead.start..position)?;
    }
    Ok(())
}

/// Skips the blocks that hold only zeros, so that holes stay holes.
fn write_zeros(file: &File, mut range: Range<u64>) -> io::Result<()> {
    let mut block = [0; BLOCK_BYTES];
    while !range.is_empty() {
        let end = (range.start + 1).next_multiple_of(BLOCK).min(range.end);
        let piece = &mut block[..(end - range.start) as usize];
        file.read_exact_at(piece, range.start)?;
        if piece.iter().any(|byte| *byte != 0) {
            piece.fill(0);
            file.write_all_at(piece, range.start)?;
        }
        range.start = end;
    }
    Ok(())
}
