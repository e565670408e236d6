//! The in-memory index of blob locations, rebuilt at startup from file names and segment indexes. To keep it small, the checksums of small
//! blobs stay on disk with their records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use flotilla_model::{BlobHash, BlobId};
use parking_lot::RwLock;

use super::entry_map::EntryMap;
use super::layout::LargePlace;
use super::record::{content_blocks, record_span};

/// The new blobs that one search for committed ones examines. After a start or a restore, there can be millions.
const CONFIRMED_AT_ONCE: usize = 65_536;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BlobLocation {
    /// A record in a segment, identified by the offset of its header.
    Segment { number: u32, offset: u32 },
    /// A separate file, whose name contains the checksum.
    Large { hash: Box<BlobHash>, place: LargePlace },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IndexEntry {
    pub(crate) length: u64,
    pub(crate) created_ms: u64,
    pub(crate) location: BlobLocation,
}

/// How much of a segment is still in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SegmentUse {
    pub(crate) live_bytes: u64,
    pub(crate) live_blobs: u64,
    pub(crate) written_bytes: u64,
    pub(crate) sealed: bool,
    /// Bytes of deleted or moved records that still take space on the disk.
    pub(crate) dead_bytes: u64,
    /// The portion of the dead bytes that punching holes can free.
    pub(crate) punchable_bytes: u64,
    /// Whether the segment may hold bytes that belong to no live record.
    pub(crate) has_remains: bool,
}

#[derive(Default)]
struct Tables {
    blobs: EntryMap,
    /// The total size of all blobs.
    bytes: u64,
    segments: BTreeMap<u32, SegmentUse>,
    /// New blobs that may belong to uploads in progress.
    unconfirmed: BTreeSet<BlobId>,
    /// Where the next search among them continues.
    confirmed_up_to: Option<BlobId>,
}

impl Tables {
    fn count(&mut self, entry: &IndexEntry, added: bool) {
        if added {
            self.bytes += entry.length;
        } else {
            self.bytes -= entry.length;
        }
        if let BlobLocation::Segment { number, offset } = entry.location {
            let segment = self.segments.entry(number).or_default();
            let span = record_span(entry.length);
            if added {
                segment.live_bytes += span;
                segment.live_blobs += 1;
            } else {
                segment.live_bytes -= span;
                segment.live_blobs -= 1;
                segment.dead_bytes += span;
                segment.has_remains = true;
                let blocks = content_blocks(offset, entry.length);
                segment.punchable_bytes += blocks.end - blocks.start;
            }
        }
    }

    fn put(&mut self, blob: BlobId, entry: IndexEntry) -> Option<IndexEntry> {
        self.count(&entry, true);
        let old = self.blobs.insert(blob, &entry);
        if let Some(old) = &old {
            self.count(old, false);
        }
        old
    }
}

#[derive(Default)]
pub(crate) struct Index {
    tables: RwLock<Tables>,
}

impl Index {
    pub(crate) fn get(&self, blob: BlobId) -> Option<IndexEntry> {
        self.tables.read().blobs.get(blob)
    }

    pub(crate) fn contains(&self, blob: BlobId) -> bool {
        self.tables.read().blobs.contains(blob)
    }

    pub(crate) fn len(&self) -> usize {
        self.tables.read().blobs.len()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.tables.read().bytes
    }

    /// Lists the blobs after the given one, ordered by id.
    pub(crate) fn list(&self, after: Option<BlobId>, limit: usize) -> Vec<(BlobId, IndexEntry)> {
        self.tables.read().blobs.after(after).take(limit).collect()
    }

    /// Adds a blob or replaces its entry, and returns the previous entry.
    pub(crate) fn put(&self, blob: BlobId, entry: IndexEntry) -> Option<IndexEntry> {
        self.tables.write().put(blob, entry)
    }

    /// Adds a blob. If it already exists, returns the existing entry as the error.
    pub(crate) fn put_new(&self, blob: BlobId, entry: IndexEntry) -> Result<(), IndexEntry> {
        let mut tables = self.tables.write();
        match tables.blobs.get(blob) {
            Some(present) => Err(present),
            None => {
                tables.put(blob, entry);
                tables.unconfirmed.insert(blob);
                Ok(())
            }
        }
    }

    /// Moves a blob if it is still at `from`. A blob that was deleted or replaced is left alone.
    pub(crate) fn relocate(&self, blob: BlobId, from: &BlobLocation, to: BlobLocation) -> bool {
        let mut tables = self.tables.write();
        let Some(entry) = tables.blobs.get(blob).filter(|entry| entry.location == *from) else {
            return false;
        };
        tables.put(blob, IndexEntry { location: to, ..entry });
        true
    }

    /// Removes a blob if it is still at `location`, or unconditionally if `location` is `None`.
    pub(crate) fn remove(&self, blob: BlobId, location: Option<&BlobLocation>) -> Option<IndexEntry> {
        let mut tables = self.tables.write();
        if let Some(location) = location
            && tables.blobs.get(blob).is_none_or(|entry| entry.location != *location)
        {
            return None;
        }
        let removed = tables.blobs.remove(blob)?;
        tables.count(&removed, false);
        tables.unconfirmed.remove(&blob);
        Some(removed)
    }

    pub(crate) fn segment_written(&self, number: u32, written_bytes: u64, sealed: bool) {
        let mut tables = self.tables.write();
        let segment = tables.segments.entry(number).or_default();
        segment.written_bytes = written_bytes;
        segment.sealed = sealed;
    }

    /// Marks what an earlier process may have left: remains in any segment, and uploads among the blobs created since `since_ms`.
    pub(crate) fn note_restart(&self, since_ms: u64) {
        let mut tables = self.tables.write();
        let young = tables.blobs.after(None).filter(|(_, entry)| entry.created_ms >= since_ms);
        tables.unconfirmed = young.map(|(blob, _)| blob).collect();
        tables.segments.values_mut().for_each(|segment| segment.has_remains = true);
    }

    pub(crate) fn is_confirmed(&self, blob: BlobId) -> bool {
        let tables = self.tables.read();
        tables.blobs.contains(blob) && !tables.unconfirmed.contains(&blob)
    }

    pub(crate) fn confirm(&self, is_committed: impl Fn(BlobId) -> bool) {
        // The search runs without the lock, which uploads need.
        let mut blobs: Vec<BlobId> = {
            let tables = self.tables.read();
            let after = tables.confirmed_up_to.map_or(Unbounded, Excluded);
            tables.unconfirmed.range((after, Unbounded)).take(CONFIRMED_AT_ONCE).copied().collect()
        };
        self.tables.write().confirmed_up_to = blobs.get(CONFIRMED_AT_ONCE - 1).copied();
        blobs.retain(|blob| is_committed(*blob));
        for blob in blobs {
            self.confirm_blob(blob);
        }
    }

    pub(crate) fn confirm_blob(&self, blob: BlobId) {
        self.tables.write().unconfirmed.remove(&blob);
    }

    pub(crate) fn set_remains(&self, number: u32, has_remains: bool) {
        if let Some(segment) = self.tables.write().segments.get_mut(&number) {
            segment.has_remains = has_remains;
        }
    }

    pub(crate) fn segment_removed(&self, number: u32) {
        self.tables.write().segments.remove(&number);
    }

    pub(crate) fn segment(&self, number: u32) -> Option<SegmentUse> {
        self.tables.read().segments.get(&number).copied()
    }

    /// Sets the dead bytes of a segment as measured on the disk. Deletions since `before` still count.
    pub(crate) fn segment_measured(&self, number: u32, before: &SegmentUse, dead_bytes: u64) {
        if let Some(segment) = self.tables.write().segments.get_mut(&number) {
            segment.dead_bytes = segment.dead_bytes.saturating_sub(before.dead_bytes) + dead_bytes;
            segment.punchable_bytes = segment.punchable_bytes.saturating_sub(before.punchable_bytes);
        }
    }

    /// The segments that `is_meant` selects, emptiest first.
    pub(crate) fn segments(&self, is_meant: impl Fn(&SegmentUse) -> bool) -> Vec<u32> {
        let tables = self.tables.read();
        let meant = tables.segments.iter().filter(|(_, segment)| is_meant(segment));
        let mut found: Vec<_> = meant.map(|(number, segment)| (segment.live_bytes, *number)).collect();
        found.sort_unstable();
        found.into_iter().map(|(_, number)| number).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small(number: u32, offset: u32) -> IndexEntry {
        IndexEntry { length: 100, created_ms: 1, location: BlobLocation::Segment { number, offset } }
    }

    #[test]
    fn the_live_byte_count_tracks_every_change() {
        let index = Index::default();
        index.segment_written(1, 4 * record_span(100), true);
        for blob in 1..=4 {
            index.put_new(BlobId(blob), small(1, blob as u32 * 1000)).unwrap();
        }
        assert_eq!(index.segment(1).unwrap().dead_bytes, 0);
        assert_eq!(index.put_new(BlobId(1), small(2, 0)), Err(small(1, 1000)));
        index.remove(BlobId(1), None).unwrap();
        index.put(BlobId(2), small(2, 8));
        assert_eq!(index.segment(1).unwrap().live_blobs, 2);
        assert!(index.remove(BlobId(3), Some(&BlobLocation::Segment { number: 9, offset: 9 })).is_none());
        assert!(index.relocate(BlobId(3), &small(1, 3000).location, small(2, 16).location));
        assert!(!index.relocate(BlobId(3), &small(1, 3000).location, small(2, 24).location), "moved already");
        assert!(!index.relocate(BlobId(1), &small(1, 1000).location, small(2, 24).location), "deleted already");
        assert_eq!(index.segment(1).unwrap().dead_bytes, 3 * record_span(100));
        assert_eq!(index.segment(2).unwrap().live_bytes, 2 * record_span(100));
        assert_eq!(index.bytes(), 300);
    }

    #[test]
    fn listing_returns_pages_in_order() {
        let index = Index::default();
        for blob in [5, 1, 3] {
            index.put(BlobId(blob), small(1, blob as u32));
        }
        let ids = |after, limit| index.list(after, limit).into_iter().map(|(blob, _)| blob.0).collect::<Vec<_>>();
        assert_eq!(ids(None, 2), [1, 3]);
        assert_eq!(ids(Some(BlobId(3)), 2), [5]);
    }
}
