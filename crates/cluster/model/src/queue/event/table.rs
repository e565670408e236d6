//! A table of per-event rows, keyed by event id.
//!
//! Ids are assigned sequentially and most events end soon, so rows are stored in blocks of neighbouring ids. Events that arrive together,
//! or are claimed or finished together, then share one lookup. A block that an older view still references is copied only once for all of
//! them.

use std::collections::VecDeque;
use std::hash::Hash;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use super::run::Run;
use crate::ids::EventId;
use crate::ordered_map::OrderedMap;
use crate::table::row_digest;

/// The number of ids per block. Changing a block copies it if a view shares it, so a block must be small relative to what one command
/// changes.
const BLOCK_IDS: u64 = 32;

/// A block shrinks when its capacity is this many times its length, so that a few long-waiting events do not pin the memory of all the
/// others.
const SPARSE_FACTOR: usize = 4;

/// A row that belongs to one event. Each event has at most one such row.
pub trait KeyedByEvent: Clone + Hash {
    fn event(&self) -> EventId;
}

/// Rows in id order; never empty.
type Block<V> = VecDeque<V>;

/// As with [`crate::Table`], cloning is cheap and gives a consistent view.
#[derive(Clone)]
pub struct EventTable<V> {
    blocks: OrderedMap<u64, Arc<Block<V>>>,
    length: usize,
    digest: u64,
}

impl<V> Default for EventTable<V> {
    fn default() -> Self {
        Self { blocks: OrderedMap::default(), length: 0, digest: 0 }
    }
}

/// The position of the event's row in its block, or where it would be inserted.
fn position<V: KeyedByEvent>(block: &Block<V>, id: EventId) -> Result<usize, usize> {
    let first = block.front().map_or(id, V::event).0;
    // If the block has no gaps, the position is the offset from the first id.
    let near = id.0.saturating_sub(first) as usize;
    match block.get(near) {
        Some(row) if row.event() == id => Ok(near),
        _ => block.binary_search_by_key(&id, V::event),
    }
}

/// The numbers of the blocks that a run overlaps, each with its part of the run.
fn parts(run: Run) -> impl Iterator<Item = (u64, Run)> {
    let mut rest = run;
    std::iter::from_fn(move || {
        let number = rest.first.0 / BLOCK_IDS;
        let part = Run { count: rest.count.min((number + 1) * BLOCK_IDS - rest.first.0), ..rest };
        rest = Run { first: part.end(), count: rest.count - part.count };
        (part.count > 0).then_some((number, part))
    })
}

/// The positions of a run's rows in a block.
fn rows_of<V: KeyedByEvent>(block: &Block<V>, part: Run) -> Range<usize> {
    let place = |id| position(block, id).unwrap_or_else(|at| at);
    place(part.first)..place(part.end())
}

impl<V: KeyedByEvent> EventTable<V> {
    pub fn get(&self, id: &EventId) -> Option<&V> {
        let block = self.blocks.get(&(id.0 / BLOCK_IDS))?;
        block.get(position(block, *id).ok()?)
    }

    pub fn contains(&self, id: &EventId) -> bool {
        self.get(id).is_some()
    }

    pub fn len(&self) -> usize {
        self.length
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// All rows in id order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> {
        self.blocks.values().flat_map(|block| block.iter())
    }

    pub fn first(&self) -> Option<&V> {
        self.blocks.first().and_then(|(_, block)| block.front())
    }

    pub fn last(&self) -> Option<&V> {
        self.blocks.last().and_then(|(_, block)| block.back())
    }

    /// The rows in a range of ids.
    pub fn range(&self, range: impl RangeBounds<EventId>) -> impl Iterator<Item = &V> {
        let block_of = |bound: Bound<&EventId>| match bound {
            Bound::Included(id) | Bound::Excluded(id) => Bound::Included(id.0 / BLOCK_IDS),
            Bound::Unbounded => Bound::Unbounded,
        };
        let blocks = self.blocks.range((block_of(range.start_bound()), block_of(range.end_bound())));
        blocks.flat_map(|(_, block)| block.iter()).filter(move |row| range.contains(&row.event()))
    }

    /// Adds a row to the digest without keeping it.
    pub(crate) fn count_in(&mut self, row: &V) {
        self.digest = self.digest.wrapping_add(row_digest(&row.event(), row));
    }

    /// Inserts a new row.
    pub(crate) fn insert(&mut self, row: V) {
        self.extend([row]);
    }

    /// Inserts new rows. This is fastest if they are in id order.
    pub(crate) fn extend(&mut self, rows: impl IntoIterator<Item = V>) {
        let mut rows = rows.into_iter().peekable();
        while let Some(number) = rows.peek().map(|row| row.event().0 / BLOCK_IDS) {
            let block = Arc::make_mut(self.blocks.get_or_default(&number));
            block.reserve(rows.size_hint().0.min(BLOCK_IDS as usize - block.len()));
            while let Some(row) = rows.next_if(|row| row.event().0 / BLOCK_IDS == number) {
                self.digest = self.digest.wrapping_add(row_digest(&row.event(), &row));
                match position(block, row.event()) {
                    Ok(at) => {
                        self.digest = self.digest.wrapping_sub(row_digest(&row.event(), &block[at]));
                        block[at] = row;
                    }
                    Err(at) => {
                        self.length += 1;
                        block.insert(at, row);
                    }
                }
            }
        }
    }

    pub(crate) fn remove(&mut self, id: &EventId) -> Option<V> {
        let mut removed = None;
        self.remove_run(Run::one(*id), |row| removed = Some(row.clone()));
        removed
    }

    /// Removes the run's existing rows and passes each to `removed`. The rows are not copied, even if a view shares them.
    pub(crate) fn remove_run(&mut self, run: Run, mut removed: impl FnMut(&V)) {
        for (number, part) in parts(run) {
            let Some(block) = self.blocks.get_mut(&number) else { continue };
            let rows = rows_of(block, part);
            if rows.is_empty() {
                continue;
            }
            for row in block.range(rows.clone()) {
                self.digest = self.digest.wrapping_sub(row_digest(&row.event(), row));
                removed(row);
            }
            self.length -= rows.len();
            if rows.len() == block.len() {
                self.blocks.remove(&number);
            } else if let Some(own) = Arc::get_mut(block) {
                own.drain(rows);
                if own.capacity() >= SPARSE_FACTOR * own.len() {
                    own.shrink_to_fit();
                }
            } else {
                *block = Arc::new(block.range(..rows.start).chain(block.range(rows.end..)).cloned().collect());
            }
        }
    }

    /// Removes the first `count` rows, however far apart their ids are.
    pub(crate) fn remove_first(&mut self, count: usize, mut removed: impl FnMut(&V)) {
        let mut left = count;
        while let Some((_, block)) = self.blocks.first().filter(|_| left > 0) {
            let Some((first, last)) = block.front().zip(block.get(left.min(block.len()) - 1)) else { return };
            let run = Run { first: first.event(), count: last.event().0 - first.event().0 + 1 };
            left -= left.min(block.len());
            self.remove_run(run, &mut removed);
        }
    }

    /// Updates a row in place. Returns `None` if it does not exist.
    pub(crate) fn update<R>(&mut self, id: &EventId, change: impl FnOnce(&mut V) -> R) -> Option<R> {
        let mut change = Some(change);
        let mut answer = None;
        self.update_run(Run::one(*id), |row| answer = change.take().map(|change| change(row)));
        answer
    }

    /// Updates the run's existing rows.
    pub(crate) fn update_run(&mut self, run: Run, mut change: impl FnMut(&mut V)) {
        for (number, part) in parts(run) {
            let Some(block) = self.blocks.get_mut(&number) else { continue };
            let rows = rows_of(block, part);
            if rows.is_empty() {
                continue;
            }
            for row in Arc::make_mut(block).range_mut(rows) {
                let id = row.event();
                self.digest = self.digest.wrapping_sub(row_digest(&id, row));
                change(row);
                self.digest = self.digest.wrapping_add(row_digest(&id, row));
            }
        }
    }

    /// Computes from scratch the value that [`EventTable::digest`] must have.
    pub(crate) fn recomputed_digest(&self) -> u64 {
        self.values().fold(0, |sum, row| sum.wrapping_add(row_digest(&row.event(), row)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Row(EventId, u64);

    impl KeyedByEvent for Row {
        fn event(&self) -> EventId {
            self.0
        }
    }

    #[derive(Clone, Debug)]
    enum Change {
        Extend(Run),
        Remove(Run),
        Update(Run),
    }

    fn changes() -> impl Strategy<Value = Vec<(Change, u64)>> {
        let run = (0..200_u64, 0..90_u64).prop_map(|(first, count)| Run { first: EventId(first), count });
        let change = (run, 0..3).prop_map(|(run, kind)| match kind {
            0 => Change::Extend(run),
            1 => Change::Remove(run),
            _ => Change::Update(run),
        });
        prop::collection::vec((change, any::<u64>()), 0..30)
    }

    proptest! {
        /// Compares the table with a plain map, and checks that earlier views stay unchanged.
        #[test]
        fn the_table_behaves_like_a_map(changes in changes(), from in 0..200_u64, length in 0..200_u64) {
            let mut table = EventTable::default();
            let mut map = BTreeMap::new();
            for (change, value) in changes {
                let view = table.clone();
                let before = map.clone();
                match change {
                    Change::Extend(run) => {
                        table.extend(run.ids().map(|id| Row(id, value)));
                        map.extend(run.ids().map(|id| (id, value)));
                    }
                    Change::Remove(run) => {
                        let mut removed = Vec::new();
                        table.remove_run(run, |row| removed.push((row.0, row.1)));
                        let there: Vec<_> = run.ids().filter_map(|id| map.remove_entry(&id)).collect();
                        prop_assert_eq!(removed, there);
                    }
                    Change::Update(run) => {
                        table.update_run(run, |row| row.1 = value);
                        map.range_mut(run.first..run.end()).for_each(|(_, known)| *known = value);
                    }
                }
                for (table, map) in [(&table, &map), (&view, &before)] {
                    let rows: Vec<_> = map.iter().map(|(id, value)| Row(*id, *value)).collect();
                    prop_assert_eq!(table.values().cloned().collect::<Vec<_>>(), rows);
                    prop_assert_eq!((table.len(), table.digest()), (map.len(), table.recomputed_digest()));
                    prop_assert_eq!((table.first(), table.last()), (table.values().next(), table.values().next_back()));
                }
                let range = (Bound::Excluded(EventId(from)), Bound::Included(EventId(from + length)));
                let found: Vec<_> = table.range(range).map(|row| row.0).collect();
                let expected: Vec<_> = map.keys().copied().filter(|id| range.contains(id)).collect();
                prop_assert_eq!(found, expected);
                for id in (0..300).map(EventId) {
                    prop_assert_eq!(table.get(&id).map(|row| row.1), map.get(&id).copied());
                }
            }
        }
    }

    #[test]
    fn a_sparse_block_releases_its_unused_capacity() {
        let mut table = EventTable::default();
        table.extend((0..BLOCK_IDS).map(|id| Row(EventId(id), 0)));
        table.remove_run(Run { first: EventId(1), count: BLOCK_IDS - 2 }, |_| {});
        let block = table.blocks.get(&0).unwrap();
        assert_eq!(block.len(), 2);
        assert!(block.capacity() < 2 * SPARSE_FACTOR, "{}", block.capacity());
    }
}
