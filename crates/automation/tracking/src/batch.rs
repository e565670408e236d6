//! The next entries for a reader, and the entries that left the feed before they were read.

use std::ops::RangeInclusive;
use std::sync::Arc;

use flotilla_model::{FeedEntry, State};

pub(crate) const BATCH_MAX_ENTRIES: usize = 500;

/// One consistent view of the feed and the state.
pub trait Feed: Send + Sync {
    fn last_position(&self) -> u64;
    /// If the first returned position is greater than `position + 1`, there is a gap.
    fn after(&self, position: u64, limit: usize) -> Vec<(u64, Arc<FeedEntry>)>;
    /// Transfers, activity and audit as of `last_position`, for the back-fill.
    fn state(&self) -> &State;
}

pub(crate) struct FeedBatch {
    pub(crate) lost: Option<RangeInclusive<u64>>,
    pub(crate) entries: Vec<(u64, Arc<FeedEntry>)>,
    /// The reader's position after this batch.
    pub(crate) end: u64,
}

impl FeedBatch {
    pub(crate) fn after(position: u64, feed: &dyn Feed) -> Self {
        let entries = feed.after(position, BATCH_MAX_ENTRIES);
        let lost_until = entries.first().map_or(feed.last_position(), |(first, _)| first.saturating_sub(1));
        let end = entries.last().map_or(lost_until.max(position), |(last, _)| *last);
        Self { lost: (lost_until > position).then(|| position + 1..=lost_until), entries, end }
    }
}
