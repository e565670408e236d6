//! A range of events with consecutive ids.

use crate::ids::EventId;

/// `count` consecutive events, starting at `first`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) first: EventId,
    pub(crate) count: u64,
}

impl Run {
    pub(crate) fn one(id: EventId) -> Self {
        Self { first: id, count: 1 }
    }

    /// The id after the last one.
    pub(crate) fn end(self) -> EventId {
        EventId(self.first.0 + self.count)
    }

    pub(crate) fn ids(self) -> impl Iterator<Item = EventId> {
        (self.first.0..self.end().0).map(EventId)
    }
}
