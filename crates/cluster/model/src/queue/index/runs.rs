//! Sets of events by key, stored as runs of consecutive ids.
//!
//! Events that are published together have consecutive ids, and are claimed and ended in nearly the same order. A run of hundreds of events
//! is a single entry, and costs no more to add or remove than one event.

use std::ops::RangeInclusive;

use crate::ids::EventId;
use crate::ordered_map::OrderedMap;
use crate::queue::event::Run;

/// Events by key. Adjacent runs are always merged, so equal sets have equal representations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EventSets<K: Ord> {
    /// The length of each run, by key and first id.
    counts: OrderedMap<(K, EventId), u64>,
    length: u64,
}

impl<K: Ord + Clone> Default for EventSets<K> {
    fn default() -> Self {
        Self { counts: OrderedMap::default(), length: 0 }
    }
}

impl<K: Ord + Copy> EventSets<K> {
    /// The number of events across all keys.
    pub(crate) fn len(&self) -> u64 {
        self.length
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// The runs for a range of keys, in order.
    pub(crate) fn range(&self, keys: RangeInclusive<K>) -> impl Iterator<Item = (K, Run)> {
        let bounds = (*keys.start(), EventId(0))..=(*keys.end(), EventId(u64::MAX));
        self.counts.range(bounds).map(|((key, first), count)| (*key, Run { first: *first, count: *count }))
    }

    /// All ids, by key.
    pub(crate) fn ids(&self) -> impl Iterator<Item = EventId> {
        self.counts.iter().flat_map(|((_, first), count)| Run { first: *first, count: *count }.ids())
    }

    /// The last run that starts at or before `id`.
    fn at(&self, key: K, id: EventId) -> Option<Run> {
        let ((_, first), count) = self.counts.range((key, EventId(0))..=(key, id)).next_back()?;
        Some(Run { first: *first, count: *count })
    }

    /// Adds a run. None of its ids may be present yet.
    pub(crate) fn insert(&mut self, key: K, run: Run) {
        self.length += run.count;
        let mut joined = run;
        if let Some(next) = self.counts.remove(&(key, run.end())) {
            joined.count += next;
        }
        match self.at(key, run.first) {
            Some(before) if before.end() == run.first => {
                joined = Run { first: before.first, count: before.count + joined.count };
            }
            _ => {}
        }
        self.counts.insert((key, joined.first), joined.count);
    }

    /// Removes a run. All of its ids must be present.
    pub(crate) fn remove(&mut self, key: K, run: Run) {
        let Some(whole) = self.at(key, run.first).filter(|whole| whole.end() >= run.end()) else {
            debug_assert!(false, "{run:?} is not in the index");
            return;
        };
        self.length -= run.count;
        let before = run.first.0 - whole.first.0;
        let behind = whole.end().0 - run.end().0;
        if before > 0 {
            self.counts.insert((key, whole.first), before);
        } else {
            self.counts.remove(&(key, whole.first));
        }
        if behind > 0 {
            self.counts.insert((key, run.end()), behind);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Compares the runs with a plain set of the same ids.
        #[test]
        fn runs_behave_like_a_set(changes in prop::collection::vec((0..3_u8, 0..40_u64, 1..9_u64, any::<bool>()), 0..60)) {
            let mut runs = EventSets::default();
            let mut set = BTreeSet::new();
            for (key, first, count, adds) in changes {
                let run = Run { first: EventId(first), count };
                let there = run.ids().filter(|id| set.contains(&(key, *id))).count() as u64;
                if adds && there == 0 {
                    runs.insert(key, run);
                    set.extend(run.ids().map(|id| (key, id)));
                } else if !adds && there == count {
                    runs.remove(key, run);
                    set.retain(|(known, id)| *known != key || run.ids().all(|gone| gone != *id));
                }
                let found: Vec<_> = runs.range(0..=2).flat_map(|(key, run)| run.ids().map(move |id| (key, id))).collect();
                prop_assert_eq!(&found, &set.iter().copied().collect::<Vec<_>>());
                prop_assert_eq!(runs.len(), set.len() as u64);
                prop_assert_eq!(runs.ids().collect::<Vec<_>>(), set.iter().map(|(_, id)| *id).collect::<Vec<_>>());
                let mut fresh = EventSets::default();
                set.iter().for_each(|(key, id)| fresh.insert(*key, Run::one(*id)));
                prop_assert_eq!(&fresh, &runs, "the same set is the same runs");
            }
        }
    }
}
