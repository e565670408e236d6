//! The index's entries by blob id, in about 35 bytes for a small blob and 75 for a large one. A B-tree of entries would take three times as
//! much, because ids arrive in ascending order and leave its nodes half empty.
//!
//! Entries are packed, and lie in sorted runs whose capacity stays close to their length.

use std::collections::BTreeMap;

use flotilla_model::{BlobHash, BlobId};

use super::appender::SMALL_LIMIT_BYTES_MAX;
use super::index::{BlobLocation, IndexEntry};
use super::layout::LargePlace;

/// A longer run is split. An insertion moves at most this many entries.
const RUN_MAX: usize = 256;
const RUN_GROWTH: usize = 16;
const LENGTH_BITS: u32 = 21;
const LENGTH_MAX: u64 = (1 << LENGTH_BITS) - 1;
const _: () = assert!(SMALL_LIMIT_BYTES_MAX <= LENGTH_MAX, "the length of a small blob must fit its bits");
/// The year 2248. Later times are stored as this one.
const CREATED_MS_MAX: u64 = u64::MAX >> LENGTH_BITS;
/// Numbers that no segment reaches, and that mark large blobs.
const IN_ONE_FOLDER: u32 = u32::MAX;
const IN_SUBFOLDER: u32 = u32::MAX - 1;

#[derive(Clone, Copy)]
struct PackedEntry {
    blob: BlobId,
    /// The time of creation, above the length of a small blob.
    created_and_length: u64,
    segment: u32,
    /// The offset in the segment, or the position in `EntryMap::large`.
    offset: u32,
}

#[derive(Default)]
pub(super) struct EntryMap {
    /// A run holds the ids from its key up to the next key. No run is empty.
    runs: BTreeMap<BlobId, Vec<PackedEntry>>,
    /// The lengths and checksums of large blobs, and the positions among them that are free.
    large: Vec<(u64, BlobHash)>,
    free: Vec<u32>,
    len: usize,
}

fn position(run: &[PackedEntry], blob: BlobId) -> Result<usize, usize> {
    run.binary_search_by_key(&blob, |packed| packed.blob)
}

impl EntryMap {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    fn find(&self, blob: BlobId) -> Option<&PackedEntry> {
        let (_, run) = self.runs.range(..=blob).next_back()?;
        run.get(position(run, blob).ok()?)
    }

    pub(super) fn contains(&self, blob: BlobId) -> bool {
        self.find(blob).is_some()
    }

    pub(super) fn get(&self, blob: BlobId) -> Option<IndexEntry> {
        self.find(blob).map(|packed| self.unpack(packed))
    }

    /// The entries after a blob, in the order of their ids.
    pub(super) fn after(&self, after: Option<BlobId>) -> impl Iterator<Item = (BlobId, IndexEntry)> {
        let first = after.and_then(|after| self.runs.range(..=after).next_back()).map_or(BlobId(0), |(key, _)| *key);
        let entries = self.runs.range(first..).flat_map(|(_, run)| run);
        entries.skip_while(move |packed| Some(packed.blob) <= after).map(|packed| (packed.blob, self.unpack(packed)))
    }

    /// Returns the previous entry.
    pub(super) fn insert(&mut self, blob: BlobId, entry: &IndexEntry) -> Option<IndexEntry> {
        let packed = self.pack(blob, entry);
        let is_in_last_run = self.runs.last_key_value().is_some_and(|(key, _)| *key <= blob);
        let Some((_, run)) = self.runs.range_mut(..=blob).next_back() else {
            self.runs.insert(BlobId(0), vec![packed]);
            self.len += 1;
            return None;
        };
        let at = match position(run, blob) {
            Ok(at) => {
                let old = std::mem::replace(&mut run[at], packed);
                return Some(self.release(&old));
            }
            Err(at) => at,
        };
        self.len += 1;
        if run.len() == RUN_MAX {
            // A new highest id begins a run of its own, so that the full one stays full.
            let middle = if at == RUN_MAX && is_in_last_run { RUN_MAX } else { RUN_MAX / 2 };
            let mut upper = run.split_off(middle);
            match at.checked_sub(middle) {
                Some(at) => upper.insert(at, packed),
                None => run.insert(at, packed),
            }
            run.shrink_to_fit();
            upper.shrink_to_fit();
            self.runs.insert(upper[0].blob, upper);
            return None;
        }
        if run.len() == run.capacity() {
            run.reserve_exact(RUN_GROWTH.min(RUN_MAX - run.len()));
        }
        run.insert(at, packed);
        None
    }

    pub(super) fn remove(&mut self, blob: BlobId) -> Option<IndexEntry> {
        let (key, run) = self.runs.range_mut(..=blob).next_back()?;
        let at = position(run, blob).ok()?;
        let key = *key;
        let old = run.remove(at);
        if run.is_empty() {
            self.runs.remove(&key);
        } else if run.capacity() - run.len() > RUN_GROWTH {
            run.shrink_to_fit();
        }
        self.len -= 1;
        Some(self.release(&old))
    }

    fn pack(&mut self, blob: BlobId, entry: &IndexEntry) -> PackedEntry {
        let created = entry.created_ms.min(CREATED_MS_MAX) << LENGTH_BITS;
        match &entry.location {
            BlobLocation::Segment { number, offset } => {
                let created_and_length = created | entry.length.min(LENGTH_MAX);
                PackedEntry { blob, created_and_length, segment: *number, offset: *offset }
            }
            BlobLocation::Large { hash, place } => {
                let offset = self.free.pop().unwrap_or(self.large.len() as u32);
                match self.large.get_mut(offset as usize) {
                    Some(row) => *row = (entry.length, **hash),
                    None => self.large.push((entry.length, **hash)),
                }
                let segment = if *place == LargePlace::Subfolder { IN_SUBFOLDER } else { IN_ONE_FOLDER };
                PackedEntry { blob, created_and_length: created, segment, offset }
            }
        }
    }

    fn unpack(&self, packed: &PackedEntry) -> IndexEntry {
        let created_ms = packed.created_and_length >> LENGTH_BITS;
        let offset = packed.offset;
        let place = match packed.segment {
            IN_SUBFOLDER => LargePlace::Subfolder,
            IN_ONE_FOLDER => LargePlace::OneFolder,
            number => {
                let location = BlobLocation::Segment { number, offset };
                return IndexEntry { length: packed.created_and_length & LENGTH_MAX, created_ms, location };
            }
        };
        let (length, hash) = self.large[offset as usize];
        IndexEntry { length, created_ms, location: BlobLocation::Large { hash: Box::new(hash), place } }
    }

    fn release(&mut self, packed: &PackedEntry) -> IndexEntry {
        if packed.segment >= IN_SUBFOLDER {
            self.free.push(packed.offset);
        }
        self.unpack(packed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(draw: u64) -> IndexEntry {
        let large = |place| BlobLocation::Large { hash: Box::new(BlobHash([draw as u8; 32])), place };
        let (length, location) = match draw % 5 {
            0 => (draw << 20, large(LargePlace::OneFolder)),
            1 => (draw, large(LargePlace::Subfolder)),
            _ => (SMALL_LIMIT_BYTES_MAX - draw % 3, BlobLocation::Segment { number: draw as u32 >> 1, offset: 8 }),
        };
        IndexEntry { length, created_ms: 1_800_000_000_000 + draw, location }
    }

    fn draws() -> impl Iterator<Item = u64> {
        std::iter::successors(Some(1_u64), |seed| Some(seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1)))
            .map(|seed| seed >> 33)
    }

    #[test]
    fn the_map_behaves_like_a_b_tree_while_it_grows_and_empties() {
        let mut map = EntryMap::default();
        let mut expected = BTreeMap::new();
        for (step, draw) in draws().take(40_000).enumerate() {
            let blob = BlobId(u128::from((draw >> 8) % 2_000));
            let is_removal = if step / 10_000 == 1 { !draw.is_multiple_of(1_000) } else { draw.is_multiple_of(4) };
            if is_removal {
                assert_eq!(map.remove(blob), expected.remove(&blob));
            } else {
                assert_eq!(map.insert(blob, &entry(draw)), expected.insert(blob, entry(draw)));
            }
            let next = expected.range(BlobId(blob.0 + 1)..).next().map(|(blob, entry)| (*blob, entry.clone()));
            assert_eq!((map.after(Some(blob)).next(), map.len()), (next, expected.len()));
            assert_eq!(map.get(blob).as_ref(), expected.get(&blob));
        }
        assert!(map.after(None).eq(expected));
    }

    #[test]
    fn a_small_blob_takes_at_most_forty_bytes_in_any_order() {
        const COUNT: u64 = 20_000;
        let orders: [Vec<u64>; 3] =
            [(0..COUNT).collect(), (0..COUNT).rev().collect(), draws().take(COUNT as usize).collect()];
        for ids in orders {
            let mut map = EntryMap::default();
            ids.iter().for_each(|id| drop(map.insert(BlobId(u128::from(*id)), &entry(2))));
            ids.iter().step_by(3).for_each(|id| drop(map.remove(BlobId(u128::from(*id)))));
            let bytes: usize = map.runs.values().map(|run| 80 + run.capacity() * size_of::<PackedEntry>()).sum();
            assert!(bytes <= 40 * map.len(), "{bytes} bytes for {} blobs", map.len());
        }
    }
}
