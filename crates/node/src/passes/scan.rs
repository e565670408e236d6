//! The pure core of a pass: searches a table of blobs for one kind of work, a page at a time, and rests between passes.
//!
//! A pass is a circle: it begins after its origin, wraps around at the end of the table, and ends with the origin. A loop can therefore
//! ask for a whole new pass at any time without neglecting the rows ahead of its cursor.

use std::borrow::Borrow;
use std::ops::Bound;
use std::time::Duration;

use flotilla_model::BlobId;
use serde::{Deserialize, Serialize};

/// The rows that one search examines before it gives the thread back.
const PAGE_ROWS: usize = 8192;
/// The least rest after a pass whose work has all failed.
const REST_AFTER_FAILURE: Duration = Duration::from_secs(5);
pub(crate) const DAY: Duration = Duration::from_secs(24 * 3600);
/// The rest is this many times shorter if more work is likely.
const HURRY: u32 = 30;

/// One kind of work, and the pace of its passes.
#[derive(Clone, Copy)]
pub(crate) struct PassKind {
    /// The name in the status, in the metrics and in `passes.json`.
    pub(crate) name: &'static str,
    /// The rest after a pass without progress grows with the table, so that the cost of searching does not. It is at most a day.
    pub(crate) rest_per_blob: Duration,
    pub(crate) rest_min: Duration,
    /// The age of the last full pass at which operators are alerted.
    pub(crate) overdue_after: Duration,
}

impl PassKind {
    /// For passes that run only while counters show that there is work. The rest is a minute for a million blobs.
    pub(crate) const ON_DEMAND: Self = Self {
        name: "",
        rest_per_blob: Duration::from_micros(60),
        rest_min: Duration::from_secs(1),
        overdue_after: DAY,
    };
}

/// A search's decision on one blob.
pub(crate) enum Pick {
    Skip,
    Take {
        bytes: u64,
    },
    /// The blob has work, which cannot be done for this reason.
    Blocked(&'static str),
}

/// A batch ends with the blob that reaches either limit.
#[derive(Clone, Copy)]
pub(crate) struct BatchLimit {
    pub(crate) blobs: usize,
    pub(crate) bytes: u64,
}

/// How far a pass has come. Saved across restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PassCursor {
    origin: Option<BlobId>,
    after: Option<BlobId>,
    has_wrapped: bool,
    rows: u64,
}

impl PassCursor {
    fn at(origin: Option<BlobId>) -> Self {
        Self { origin, after: origin, has_wrapped: false, rows: 0 }
    }
}

/// The position and the recent results of the search for one kind of work.
pub(crate) struct BlobScan {
    pub(super) kind: PassKind,
    pub(super) cursor: PassCursor,
    /// When the last full pass ended, or the loop last knew that it had no work.
    pub(crate) finished_ms: u64,
    /// The number of passes that this value has finished.
    pub(crate) finished_passes: u64,
    is_at_end: bool,
    /// The rows of the pass that the current rest follows.
    rests_after_rows: Option<u64>,
    has_found: bool,
    /// This pass has advanced, or work may have appeared behind its cursor.
    expects_more: bool,
    /// The last whole pass found no work, and none has been found since.
    pub(crate) is_exhausted: bool,
    pub(crate) obstacle: Option<String>,
}

/// The range of a table that follows a blob, for [`BlobScan::search`].
pub(crate) fn ids_after(after: Option<BlobId>) -> (Bound<BlobId>, Bound<BlobId>) {
    (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)
}

impl BlobScan {
    pub(super) fn new(kind: PassKind, cursor: PassCursor, finished_ms: u64) -> Self {
        // The findings of an earlier process are unknown, so the rest of its pass cannot prove that there is no work.
        let is_resumed = cursor.rows > 0;
        Self {
            kind,
            cursor,
            finished_ms,
            finished_passes: 0,
            is_at_end: false,
            rests_after_rows: None,
            has_found: is_resumed,
            expects_more: is_resumed,
            is_exhausted: false,
            obstacle: None,
        }
    }

    /// Sets where passes begin, unless the scan has a position already.
    pub(crate) fn start_at(&mut self, origin: impl FnOnce() -> BlobId) {
        if self.cursor == PassCursor::default() {
            self.cursor = PassCursor::at(Some(origin()));
        }
    }

    /// Begins a whole pass at the cursor, without a rest, and forgets the results so far.
    pub(crate) fn begin_here(&mut self) {
        let fresh = Self::new(self.kind, PassCursor::at(self.cursor.after), self.finished_ms);
        *self = Self { finished_passes: self.finished_passes, ..fresh };
    }

    /// Like [`Self::begin_here`], but after this blob if there is one.
    pub(crate) fn begin_after(&mut self, blob: Option<BlobId>) {
        self.cursor.after = blob.or(self.cursor.after);
        self.begin_here();
    }

    /// Records that there is no work of this kind, which is as good as a full pass.
    pub(crate) fn idle(&mut self, now_ms: u64) {
        self.begin_here();
        self.finished_ms = now_ms;
    }

    /// Shortens the current or the next rest, because work may have appeared.
    pub(crate) fn wake(&mut self) {
        self.expects_more = true;
    }

    /// Records the result of a batch.
    pub(crate) fn note(&mut self, has_advanced: bool, obstacle: Option<String>) {
        self.expects_more |= has_advanced;
        self.obstacle = obstacle;
    }

    /// An estimate of the rows that the current pass has yet to examine in a table of this size.
    pub(crate) fn rows_left(&self, rows: usize) -> u64 {
        let has_ended = self.is_at_end || self.rests_after_rows.is_some();
        if has_ended { 0 } else { (rows as u64).saturating_sub(self.cursor.rows) }
    }

    /// Returns the blobs of the next page that `pick` takes; `None` during a rest. An empty batch means that the search continues.
    ///
    /// `rows` returns the rows after a blob, in the order of their ids. A pass ends in the call after its last batch, so that the work
    /// on that batch is part of it.
    pub(crate) fn search<K: Borrow<BlobId>, R, I: Iterator<Item = (K, R)>>(
        &mut self,
        now_ms: u64,
        limit: BatchLimit,
        rows: impl Fn(Option<BlobId>) -> I,
        mut pick: impl FnMut(BlobId, R) -> Pick,
    ) -> Option<Vec<BlobId>> {
        if !self.is_due(now_ms) {
            return None;
        }
        let PassCursor { origin, after, has_wrapped, .. } = self.cursor;
        let rows = |after: Option<BlobId>| rows(after).map(|(blob, row)| (*<K as Borrow<BlobId>>::borrow(&blob), row));
        let to_end = (!has_wrapped).then(|| rows(after)).into_iter().flatten();
        let to_origin = origin
            .into_iter()
            .flat_map(|origin| rows(after.filter(|_| has_wrapped)).take_while(move |(blob, _)| *blob <= origin));
        let mut batch = Vec::new();
        let mut batch_bytes = 0_u64;
        for (examined, (blob, row)) in to_end.chain(to_origin).enumerate() {
            let is_full = !batch.is_empty() && (batch.len() >= limit.blobs || batch_bytes >= limit.bytes);
            if is_full || examined == PAGE_ROWS {
                return Some(batch);
            }
            let has_wrapped = Some(blob) <= origin;
            self.cursor = PassCursor { origin, after: Some(blob), has_wrapped, rows: self.cursor.rows + 1 };
            match pick(blob, row) {
                Pick::Skip => continue,
                Pick::Blocked(reason) => self.obstacle = Some(reason.to_owned()),
                Pick::Take { bytes } => {
                    batch.push(blob);
                    batch_bytes = batch_bytes.saturating_add(bytes);
                }
            }
            self.has_found = true;
            self.is_exhausted = false;
        }
        self.is_at_end = true;
        Some(batch)
    }

    /// Ends a pass that has examined its last row, and returns whether it did. The next search would do the same.
    pub(crate) fn end_pass_if_done(&mut self, now_ms: u64) -> bool {
        if !std::mem::take(&mut self.is_at_end) {
            return false;
        }
        self.rests_after_rows = Some(self.cursor.rows);
        self.cursor = PassCursor::at(self.cursor.origin);
        self.finished_ms = now_ms;
        self.finished_passes += 1;
        self.is_exhausted = !self.has_found;
        self.obstacle.take_if(|_| !self.has_found);
        true
    }

    /// Begins the next pass if the rest is over. Returns whether a pass is running.
    fn is_due(&mut self, now_ms: u64) -> bool {
        self.end_pass_if_done(now_ms);
        let Some(rows) = self.rests_after_rows else { return true };
        // A clock that was set back ends the rest.
        if now_ms.checked_sub(self.finished_ms).is_some_and(|rested_ms| rested_ms < self.rest_ms(rows)) {
            return false;
        }
        self.rests_after_rows = None;
        self.has_found = false;
        self.expects_more = false;
        true
    }

    fn rest_ms(&self, rows: u64) -> u64 {
        let rest = self.kind.rest_per_blob.saturating_mul(u32::try_from(rows).unwrap_or(u32::MAX)).min(DAY);
        let least = if self.has_found { self.kind.rest_min.max(REST_AFTER_FAILURE) } else { self.kind.rest_min };
        let rest = if self.expects_more { rest / HURRY } else { rest.max(least) };
        rest.as_millis() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIND: PassKind = PassKind { rest_per_blob: Duration::from_secs(3), ..PassKind::ON_DEMAND };

    /// Searches the blobs from 1 to `count`, and takes up to four.
    fn search(scan: &mut BlobScan, count: u128, now_ms: u64, takes: bool) -> Option<Vec<u128>> {
        let rows = |after: Option<BlobId>| (after.map_or(1, |blob| blob.0 + 1)..=count).map(|id| (BlobId(id), ()));
        let pick = |_, ()| if takes { Pick::Take { bytes: 1 } } else { Pick::Skip };
        let batch = scan.search(now_ms, BatchLimit { blobs: 4, bytes: 100 }, rows, pick)?;
        Some(batch.into_iter().map(|blob| blob.0).collect())
    }

    #[test]
    fn a_pass_visits_each_blob_once_from_any_origin_and_across_restarts() {
        for origin in 0..=11 {
            let mut scan = BlobScan::new(KIND, PassCursor::default(), 0);
            let mut seen = Vec::new();
            scan.start_at(|| BlobId(origin));
            while !scan.is_at_end {
                scan = BlobScan::new(KIND, scan.cursor, 0);
                seen.extend(search(&mut scan, 10, 5, true).unwrap());
            }
            assert_eq!(seen, Vec::from_iter((origin + 1..=10).chain(1..=origin.min(10))));
            assert_eq!(scan.finished_ms, 0, "the last batch is not done yet");
            assert_eq!((search(&mut scan, 10, 7, true), scan.finished_ms), (None, 7));
        }
    }

    #[test]
    fn a_resting_scan_can_begin_again_after_any_blob() {
        let mut scan = BlobScan::new(KIND, PassCursor::default(), 0);
        assert_eq!([0, 0].map(|now_ms| search(&mut scan, 10, now_ms, false).is_some()), [true, false]);
        scan.begin_after(Some(BlobId(8)));
        assert_eq!(search(&mut scan, 10, 0, true), Some(vec![9, 10, 1, 2]));
    }

    #[test]
    fn a_search_reads_one_page_and_the_rest_of_an_earlier_pass_proves_nothing() {
        let mut scan = BlobScan::new(KIND, PassCursor::default(), 0);
        let count = PAGE_ROWS + 10;
        assert_eq!(search(&mut scan, count as u128, 0, false), Some(Vec::new()));
        assert_eq!(scan.rows_left(count), 10);
        let mut resumed = BlobScan::new(KIND, scan.cursor, 0);
        for (scan, is_exhausted) in [(&mut scan, true), (&mut resumed, false)] {
            assert_eq!([0, 0].map(|now_ms| search(scan, count as u128, now_ms, false).is_some()), [true, false]);
            assert_eq!((scan.is_exhausted, scan.rows_left(count)), (is_exhausted, 0));
        }
    }

    #[test]
    fn the_rest_grows_with_the_table_and_is_short_if_more_work_is_likely() {
        for (count, takes, has_advanced, is_woken, rest_ms) in [
            (0, false, false, false, 1_000),
            (1, true, false, false, 5_000),
            (3, false, false, false, 9_000),
            (3, true, true, false, 300),
            (3, false, false, true, 300),
        ] {
            let mut scan = BlobScan::new(KIND, PassCursor::default(), 0);
            search(&mut scan, count, 100, takes).unwrap();
            scan.note(has_advanced, None);
            assert_eq!(search(&mut scan, count, 100, takes), None);
            if is_woken {
                scan.wake();
            }
            let runs = [99 + rest_ms, 100 + rest_ms].map(|now_ms| search(&mut scan, count, now_ms, takes).is_some());
            assert_eq!(runs, [false, true], "{count} blobs, {rest_ms} ms");
            assert_eq!(search(&mut scan, count, 50_000, takes), None);
            assert!(search(&mut scan, count, 40_000, takes).is_some(), "the clock was set back");
        }
    }
}
