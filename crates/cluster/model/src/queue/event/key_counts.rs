//! Counts events by the key of their data, so that `apply` knows without a search whether a key is still needed.

use crate::ordered_map::OrderedMap;
use crate::payload::Payload;

/// `None` counts clear data. Zero counts have no entry.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct EventsByKey(OrderedMap<Option<u32>, u64>);

impl EventsByKey {
    pub(crate) fn add(&mut self, data: &Payload) {
        *self.0.get_or_default(&data.data_key()) += 1;
    }

    pub(crate) fn remove(&mut self, data: &Payload) {
        let key = data.data_key();
        match self.0.get_mut(&key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => {
                self.0.remove(&key);
            }
        }
    }

    pub(crate) fn count(&self, key: Option<u32>) -> u64 {
        self.0.get(&key).copied().unwrap_or(0)
    }

    /// The keys that events use.
    pub(crate) fn keys(&self) -> impl Iterator<Item = u32> {
        self.0.keys().flatten().copied()
    }
}
