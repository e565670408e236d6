//! Appends each change to the tracking feed, and trims the oldest entries once all readers have read them.

use crate::names::IntegrationName;
use std::sync::Arc;

use crate::feed::{FeedEntry, FeedFact, TransferChange};
use crate::ids::TransferId;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::state::State;

/// The feed is only trimmed after this many new entries, so that most uploads avoid the cost of looking up parameters and readers.
const TRIM_EVERY: u64 = 64;
/// The maximum number of entries trimmed at a time.
const TRIMMED_MAX: u64 = 4096;
/// Feed readers do not get a row's additional names. With more names than this, copying the row without them is cheaper than sharing it.
const SHARED_NAMES_MAX: usize = 8;

impl State {
    /// The position of the newest entry; 0 if there has been none yet.
    pub fn feed_position(&self) -> u64 {
        self.feed.last().map_or(0, |(position, _)| *position)
    }

    pub(super) fn track(&mut self, transfer: TransferId, change: TransferChange) {
        if let Some(mut row) = self.transfers.shared(&transfer).cloned() {
            if row.names().len() > SHARED_NAMES_MAX {
                Arc::make_mut(&mut row).notes.change(|notes| notes.names = Vec::new());
            }
            if change == TransferChange::Processed && row.marked_as().is_some() {
                self.add_to_feed(FeedFact::Transfer { change: TransferChange::Undelivered, row: Arc::clone(&row) });
            }
            self.add_to_feed(FeedFact::Transfer { change, row });
        }
    }

    pub(super) fn add_to_feed(&mut self, fact: FeedFact) {
        // Nodes running the previous release have no feed.
        if self.feed.is_empty() && !self.has_automation() {
            return;
        }
        let position = self.feed_position() + 1;
        self.feed.insert(position, FeedEntry { at_ms: self.header.clock_ms, fact });
        if position.is_multiple_of(TRIM_EVERY) {
            self.trim_feed();
        }
    }

    pub(super) fn feed_read(&mut self, reader: &IntegrationName, position: u64) -> Result<Outcome, Rejection> {
        let position = position.min(self.feed_position());
        let moved = self.feed_readers.update(reader, |read| *read = position.max(*read));
        moved.ok_or_else(|| Rejection::NoSuchIntegration { name: reader.clone() })?;
        self.trim_feed();
        Ok(Outcome::Done)
    }

    pub(super) fn trim_feed(&mut self) {
        let Some(first) = self.feed.first().map(|(position, _)| *position) else { return };
        let last = self.feed_position();
        let unread = self.feed_readers.values().map(|read| last - read).max().unwrap_or(0);
        let wanted = unread.max(self.number(parameter_names::FEED_KEPT, 10_000));
        // The newest entry is always kept, because positions continue from it.
        let kept = wanted.min(self.number(parameter_names::FEED_MAX, 1_000_000)).max(1);
        for position in first..=last.saturating_sub(kept).min(first + TRIMMED_MAX) {
            self.feed.remove(&position);
        }
    }
}
