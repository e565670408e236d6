//! The next entries for a reader, and the gaps between them.

use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;

use flotilla_history::segment::SegmentStore;
use flotilla_model::{FeedEntry, State};
use serde_json::Value;

use crate::event::gap_event;
use crate::{FeedError, Lineage, cloud_event};

pub(crate) const BATCH_MAX_ENTRIES: usize = 500;

pub type NextBatch<'a> = Pin<Box<dyn Future<Output = Result<FeedBatch, FeedError>> + Send + 'a>>;

/// One consistent view of the feed and the state.
pub trait Feed: Send + Sync {
    fn last_position(&self) -> u64;
    /// Up to `limit` entries. The batch is empty only at the end of the feed.
    fn after(&self, position: u64, limit: usize) -> NextBatch<'_>;
    /// Transfers, activity and audit as of `last_position`, for the back-fill.
    fn state(&self) -> &State;
    /// The source of the records that have left the state, if there is one.
    fn segments(&self) -> Option<Arc<dyn SegmentStore>> {
        None
    }
}

/// Why entries cannot be delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapReason {
    /// A retention has ended, or a limit on entries applied while the cluster had no history.
    Expired,
    Erased,
    Damaged,
    /// Too many entries waited for a segment.
    Overflow,
}

impl GapReason {
    /// The name that readers see.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Expired => "expired",
            Self::Erased => "erased",
            Self::Damaged => "damaged",
            Self::Overflow => "overflow",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FeedItem {
    Entry(u64, Arc<FeedEntry>),
    Gap(RangeInclusive<u64>, GapReason),
}

impl FeedItem {
    /// A reader's position after this item.
    pub fn position(&self) -> u64 {
        match self {
            Self::Entry(position, _) => *position,
            Self::Gap(lost, _) => *lost.end(),
        }
    }

    /// `now_ms` is the time of a gap.
    pub fn event(&self, lineage: &Lineage<'_>, now_ms: u64) -> Value {
        let cluster = lineage.of_position(self.position());
        match self {
            Self::Entry(position, entry) => cloud_event(cluster, *position, entry),
            Self::Gap(lost, reason) => gap_event(cluster, lost, *reason, now_ms),
        }
    }
}

/// Consecutive positions, each in exactly one item.
#[derive(Debug)]
pub struct FeedBatch {
    items: Vec<FeedItem>,
    entries: usize,
    end: u64,
}

impl FeedBatch {
    pub fn after(position: u64) -> Self {
        Self { items: Vec::new(), entries: 0, end: position }
    }

    pub fn items(&self) -> &[FeedItem] {
        &self.items
    }

    /// The reader's position after this batch.
    pub fn end(&self) -> u64 {
        self.end
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.entries
    }

    /// Adds the entry that follows [`Self::end`].
    pub fn push(&mut self, entry: Arc<FeedEntry>) {
        self.end += 1;
        self.entries += 1;
        self.items.push(FeedItem::Entry(self.end, entry));
    }

    /// Makes all positions up to `last` a gap, unless the batch has them already.
    pub fn skip_to(&mut self, last: u64, reason: GapReason) {
        if last <= self.end {
            return;
        }
        match self.items.last_mut() {
            Some(FeedItem::Gap(lost, former)) if *former == reason => *lost = *lost.start()..=last,
            _ => self.items.push(FeedItem::Gap(self.end + 1..=last, reason)),
        }
        self.end = last;
    }
}
