//! A map without values.

use std::ops::RangeBounds;

use super::OrderedMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OrderedSet<T> {
    items: OrderedMap<T, ()>,
}

impl<T> Default for OrderedSet<T> {
    fn default() -> Self {
        Self { items: OrderedMap::default() }
    }
}

impl<T: Ord + Clone> OrderedSet<T> {
    /// Returns whether the item was newly inserted.
    pub(crate) fn insert(&mut self, item: T) -> bool {
        self.items.insert(item, ()).is_none()
    }

    /// Returns whether the item was present.
    pub(crate) fn remove(&mut self, item: &T) -> bool {
        self.items.remove(item).is_some()
    }

    /// Removes and returns the lowest item.
    pub(crate) fn remove_first(&mut self) -> Option<T> {
        self.items.remove_first().map(|(item, ())| item)
    }
}

impl<T: Ord> OrderedSet<T> {
    pub(crate) fn contains(&self, item: &T) -> bool {
        self.items.contains(item)
    }

    pub(crate) fn range(&self, range: impl RangeBounds<T>) -> impl DoubleEndedIterator<Item = &T> {
        self.items.range(range).map(|(item, ())| item)
    }
}

impl<T> OrderedSet<T> {
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.items.iter().map(|(item, ())| item)
    }

    pub(crate) fn first(&self) -> Option<&T> {
        self.items.first().map(|(item, ())| item)
    }
}

impl<T: Ord + Clone> FromIterator<T> for OrderedSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self { items: items.into_iter().map(|item| (item, ())).collect() }
    }
}
