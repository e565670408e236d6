//! Searches the table of blobs for one kind of work, a page at a time, and rests after a pass that has achieved nothing.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use flotilla_model::{BlobId, BlobRecord, NodeId, State};

use crate::replication::layout::rank;

/// The rows that one search examines before it gives the thread back.
pub(super) const PAGE_ROWS: usize = 8192;
const BATCH_BLOBS: usize = 1024;
/// The rest after a pass without progress: a minute for a million blobs, and at least one of the following.
const REST_PER_BLOB: Duration = Duration::from_micros(60);
const REST_MIN: Duration = Duration::from_secs(1);
const REST_AFTER_FAILURE: Duration = Duration::from_secs(5);

const NO_ROOM: &str = "the disk has no room for more copies above Files.diskHeadroom: free some space, or add a node";

/// A search's decision on one blob.
pub(super) enum Pick {
    Skip,
    Take,
    NoRoom,
}

/// The position and the recent results of the search for one kind of work.
#[derive(Default)]
pub(super) struct BlobScan {
    after: Option<BlobId>,
    /// The rows examined since the last progress, and whether any of them had work.
    idle_rows: usize,
    has_found: bool,
    rests_until: Duration,
    /// The last whole pass found no work, and none has been found since.
    pub(super) is_exhausted: bool,
    pub(super) obstacle: Option<String>,
}

impl BlobScan {
    /// Forgets the results, because there is no work of this kind.
    pub(super) fn end(&mut self) {
        *self = Self { after: self.after, ..Self::default() };
    }

    /// Records the result of a batch.
    pub(super) fn note(&mut self, has_advanced: bool, obstacle: Option<String>) {
        if has_advanced {
            (self.idle_rows, self.has_found) = (0, false);
        }
        self.obstacle = obstacle;
    }

    /// Returns the blobs of the next page that `pick` takes, up to about `batch_bytes`; `None` during a rest.
    pub(super) fn search(
        &mut self,
        state: &State,
        node: NodeId,
        (now, batch_bytes): (Duration, u64),
        mut pick: impl FnMut(BlobId, &BlobRecord) -> Pick,
    ) -> Option<Vec<BlobId>> {
        if self.idle_rows >= state.contents.len() {
            self.end_pass(now, state.contents.len());
        }
        if now < self.rests_until {
            return None;
        }
        let after = self.after.unwrap_or_else(|| starting_point(state, node));
        let rows = state.contents.range((Excluded(after), Unbounded)).chain(state.contents.range(..=after));
        let (mut batch, mut bytes) = (Vec::new(), 0_u64);
        for (blob, record) in rows.take(PAGE_ROWS) {
            (self.after, self.idle_rows) = (Some(*blob), self.idle_rows + 1);
            // The loop `carried-contents` handles the contents that the state carries. Blobs without holders are in an object store.
            if record.holders.is_empty() || state.contents.carried().contains(blob) {
                continue;
            }
            match pick(*blob, record) {
                Pick::Skip => continue,
                Pick::NoRoom => self.obstacle = Some(NO_ROOM.to_owned()),
                Pick::Take => {
                    batch.push(*blob);
                    bytes = bytes.saturating_add(record.length);
                }
            }
            (self.has_found, self.is_exhausted) = (true, false);
            if batch.len() == BATCH_BLOBS || bytes >= batch_bytes {
                break;
            }
        }
        Some(batch)
    }

    fn end_pass(&mut self, now: Duration, blobs: usize) {
        let least = if self.has_found { REST_AFTER_FAILURE } else { REST_MIN };
        self.rests_until = now + least.max(REST_PER_BLOB.mul_f64(blobs as f64));
        self.is_exhausted = !self.has_found;
        if self.is_exhausted {
            self.obstacle = None;
        }
        (self.idle_rows, self.has_found) = (0, false);
    }
}

/// Each node begins somewhere else in the table, so that two new nodes rarely take the same blobs.
fn starting_point(state: &State, node: NodeId) -> BlobId {
    let Some(((first, _), (last, _))) = state.contents.first().zip(state.contents.last()) else { return BlobId(0) };
    let part = rank(BlobId(0), node) as f64 / u64::MAX as f64;
    BlobId(first.0.saturating_add(((last.0 - first.0) as f64 * part) as u128))
}
