//! The feed as every reader sees it: the newest entries in the state, and earlier ones in the history's segments.

use std::sync::Arc;

use flotilla_history::segment::{SegmentError, SegmentReader, SegmentStore};
use flotilla_model::{BlobId, FeedEntry, LossCause, Record, Segment, State, Stream, history};

use crate::batch::{Feed, FeedBatch, GapReason, NextBatch};

/// A batch ends after this many blocks, even if all their entries were erased.
const BLOCKS_MAX: usize = 64;

/// The entries still exist, or may. Ask for the same position again.
#[derive(Debug, thiserror::Error)]
pub enum FeedError {
    #[error(
        "segment {segment} of the history, with the feed's entries from {first} to {last}, cannot be read: {reason}; \
         if it is lost for good, `flotilla record discard {segment}` turns them into a gap"
    )]
    Segment { segment: BlobId, first: u64, last: u64, reason: String },
    #[error("the history could not be read")]
    Interrupted,
}

#[derive(Clone)]
pub struct FeedView {
    state: Arc<State>,
    store: Option<Arc<dyn SegmentStore>>,
}

impl Feed for FeedView {
    fn last_position(&self) -> u64 {
        self.state.tracking.feed_position()
    }

    fn after(&self, position: u64, limit: usize) -> NextBatch<'_> {
        Box::pin(async move {
            if position >= self.before_state() {
                return self.read(position, limit);
            }
            let view = self.clone();
            tokio::task::spawn_blocking(move || view.read(position, limit)).await.map_err(|_| FeedError::Interrupted)?
        })
    }

    fn state(&self) -> &State {
        &self.state
    }

    fn segments(&self) -> Option<Arc<dyn SegmentStore>> {
        self.store.clone()
    }
}

impl FeedView {
    /// A node without a history has no `store`.
    pub fn new(state: Arc<State>, store: Option<Arc<dyn SegmentStore>>) -> Self {
        Self { state, store }
    }

    /// The last position that has left the state.
    pub fn before_state(&self) -> u64 {
        self.state.tracking.feed().first().map_or(0, |(first, _)| first - 1)
    }

    /// Blocks if the position is before the state's entries.
    fn read(&self, position: u64, limit: usize) -> Result<FeedBatch, FeedError> {
        let mut reading = BatchReading { view: self, batch: FeedBatch::after(position), limit, blocks: 0 };
        let before_state = self.before_state();
        for segment in self.state.history.segments_after(Stream::Feed, position) {
            if reading.batch.end() >= before_state || reading.is_full() {
                break;
            }
            reading.skip_missing(segment.first.saturating_sub(1));
            match reading.read_segment(segment) {
                Ok(()) => {}
                // The next batch begins with the error.
                Err(_) if reading.batch.end() > position => return Ok(reading.batch),
                Err(error) => {
                    let first = segment.first;
                    let last = segment.last;
                    let reason = error.to_string();
                    return Err(FeedError::Segment { segment: segment.contents, first, last, reason });
                }
            }
        }
        if !reading.is_full() {
            reading.skip_missing(before_state);
            let feed = self.state.tracking.feed();
            let room = limit - reading.batch.entry_count();
            let positions = (reading.batch.end().saturating_add(1)..=self.last_position()).take(room);
            positions.map_while(|position| feed.shared(&position)).for_each(|entry| reading.add(Arc::clone(entry)));
        }
        Ok(reading.batch)
    }
}

struct BatchReading<'a> {
    view: &'a FeedView,
    batch: FeedBatch,
    limit: usize,
    blocks: usize,
}

impl BatchReading<'_> {
    fn is_full(&self) -> bool {
        self.batch.entry_count() >= self.limit || self.blocks >= BLOCKS_MAX
    }

    /// An erasure takes effect at its request, before the entry leaves the state or its segment.
    fn add(&mut self, entry: Arc<FeedEntry>) {
        let position = self.batch.end() + 1;
        if self.view.state.history.is_erased(&Record::Feed { position, entry: Arc::clone(&entry) }) {
            self.batch.skip_to(position, GapReason::Erased);
        } else {
            self.batch.push(entry);
        }
    }

    /// Names the positions up to `last` as gaps, except for those that the state still has. A recorded loss takes precedence over `reason`.
    fn skip_to(&mut self, last: u64, reason: GapReason) {
        let last = last.min(self.view.before_state());
        while self.batch.end() < last {
            let end = self.batch.end();
            let losses =
                self.view.state.history.losses(Stream::Feed).filter(|loss| loss.last > end && loss.first <= last);
            let Some(loss) = losses.min_by_key(|loss| loss.first) else { return self.batch.skip_to(last, reason) };
            self.batch.skip_to(loss.first.saturating_sub(1), reason);
            let cause = match loss.cause {
                LossCause::Overflow => GapReason::Overflow,
                LossCause::Discarded => GapReason::Damaged,
            };
            self.batch.skip_to(loss.last.min(last), cause);
        }
    }

    /// Skips positions that no segment has. Expiry removes the oldest entries, so any that are missing after those were erased.
    fn skip_missing(&mut self, last: u64) {
        if last <= self.batch.end() {
            return;
        }
        let state = &*self.view.state;
        let expires_entries = history::expired_before_ms(state, Stream::Feed) > state.cluster().created_ms;
        let oldest = state.history.segments(Stream::Feed).next();
        let kept_from = oldest.map(|segment| if expires_entries { segment.first_key } else { segment.first });
        let is_erased = state.history.last_erasure() > 0 && kept_from.is_some_and(|first| last >= first);
        self.skip_to(last, if is_erased { GapReason::Erased } else { GapReason::Expired });
    }

    /// Only damaged blocks are skipped. An error means that the entries may be readable later.
    fn read_segment(&mut self, segment: &Segment) -> Result<(), SegmentError> {
        let view = self.view;
        let state = &*view.state;
        let before_state = view.before_state();
        let no_store = || SegmentError::Unreachable(std::io::Error::other("this node does not read segments"));
        let store = view.store.as_deref().ok_or_else(no_store)?;
        let reader = match SegmentReader::open(store, state, segment) {
            Err(SegmentError::Damaged(_)) => {
                self.skip_to(segment.last, GapReason::Damaged);
                return Ok(());
            }
            opened => opened?,
        };
        let expired_ms = history::expired_before_ms(state, Stream::Feed);
        for index in reader.blocks_from(self.batch.end() + 1) {
            if self.is_full() || self.batch.end() >= before_state {
                return Ok(());
            }
            let block = &reader.blocks()[index];
            self.skip_missing(block.first_key.saturating_sub(1));
            let records = match reader.read_block(store, state, index) {
                Err(SegmentError::Damaged(_)) => {
                    self.skip_to(block.last_key, GapReason::Damaged);
                    Vec::new()
                }
                read => read?,
            };
            for record in records {
                let Record::Feed { position, entry } = record else { continue };
                if self.is_full() {
                    return Ok(());
                }
                self.skip_missing(position.saturating_sub(1));
                if entry.at_ms < expired_ms {
                    self.skip_to(position, GapReason::Expired);
                } else if position == self.batch.end() + 1 {
                    self.add(entry);
                }
            }
            self.blocks += 1;
        }
        self.skip_missing(segment.last);
        Ok(())
    }
}
