//! Reads this node's copies again and again, so that damage is found before a second copy fails too.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_files::BlobStat;
use flotilla_model::BlobId;
use tokio::time::sleep;

use super::{HOUSEKEEPING_INTERVAL, Replication};
use crate::passes::{BatchLimit, BlobScan, DAY, PassKind, Pick};
use crate::reserve::RANDOM_BITS;

/// A node with few files rests in proportion to their number, and one with more than 17,000 for a day.
pub(super) const SCRUB: PassKind = PassKind {
    name: "scrub",
    rest_per_blob: Duration::from_secs(5),
    overdue_after: DAY.saturating_mul(45),
    ..PassKind::ON_DEMAND
};
/// The bytes verified in each housekeeping interval. One megabyte a second causes no noticeable load and covers a terabyte in eleven days.
const BATCH_BYTES_MIN: u64 = 64 << 20;
/// A larger store is read faster, so that a pass takes no longer than this.
const PASS_TIME: Duration = DAY.saturating_mul(30);
/// Each blob counts this much more, for the read that finds it.
const BLOB_COST_BYTES: u64 = 16 << 10;
/// A pass takes the blobs that began up to this long after the previous pass, which is longer than any rest.
const INTAKE_TIME: Duration = DAY.saturating_mul(2);

/// The rows of the pass that follows the one of `finished_ms`. Newer blobs wait for the next pass: if they arrive faster than they are
/// read, this one would never end. Ids with a time in the future are in every pass.
fn rows_of_pass<R, I: Iterator<Item = (BlobId, R)>>(
    rows: impl Fn(Option<BlobId>) -> I,
    after: Option<BlobId>,
    finished_ms: u64,
    now_ms: u64,
) -> impl Iterator<Item = (BlobId, R)> {
    let id_at = |ms: u64| BlobId(u128::from(ms) << RANDOM_BITS);
    let last = id_at(finished_ms.saturating_add(INTAKE_TIME.as_millis() as u64));
    let future = rows(after.max(Some(last.max(id_at(now_ms)))));
    rows(after).take_while(move |(blob, _)| *blob <= last).chain(future)
}

fn batch_bytes(blobs: u64, bytes: u64) -> u64 {
    let batches = PASS_TIME.as_secs() / HOUSEKEEPING_INTERVAL.as_secs();
    BATCH_BYTES_MIN.max(bytes.saturating_add(blobs * BLOB_COST_BYTES) / batches)
}

/// The time from the start of a batch to the next. Blobs are read whole, so a large one is followed by a longer pause.
fn interval_after(read_bytes: u64, batch_bytes: u64) -> Duration {
    HOUSEKEEPING_INTERVAL.mul_f64((read_bytes as f64 / batch_bytes as f64).max(1.0))
}

impl Replication {
    /// Runs as a separate loop, so that replacing a lost copy does not wait while a large blob is verified.
    pub(crate) async fn keep_reading(&self) {
        let mut scan = self.passes.resume(SCRUB);
        let mut pause = HOUSEKEEPING_INTERVAL;
        loop {
            self.passes.publish(&scan, scan.rows_left(self.files.store().len()));
            sleep(pause).await;
            let started = tokio::time::Instant::now();
            pause = self.scrub_batch(&mut scan).await.saturating_sub(started.elapsed());
        }
    }

    /// Returns the time until the next batch.
    pub(super) async fn scrub_batch(&self, scan: &mut BlobScan) -> Duration {
        let store = self.files.store();
        let mut read_bytes = 0;
        let limit = BatchLimit { blobs: usize::MAX, bytes: batch_bytes(store.len() as u64, store.bytes()) };
        let pick = |_: BlobId, stat: BlobStat| {
            read_bytes += stat.length + BLOB_COST_BYTES;
            Pick::Take { bytes: stat.length + BLOB_COST_BYTES }
        };
        let is_new_pass = scan.rows_left(usize::MAX) == 0;
        let finished_ms = scan.finished_ms;
        let rows = |after| rows_of_pass(move |from| store.iter_after(from), after, finished_ms, now_ms());
        let batch = scan.search(now_ms(), limit, rows, pick);
        let Some(blobs) = batch else { return HOUSEKEEPING_INTERVAL };
        // A blob that cannot be checked stays named until the next pass, which tries it again.
        scan.obstacle.take_if(|_| is_new_pass);
        if let Some((blob, error)) = self.files.scrub(&blobs).await.failure {
            tracing::warn!(%blob, %error, "a stored blob cannot be checked at the moment");
            scan.note(false, Some(format!("blob {blob} cannot be checked: {error}")));
        }
        scan.end_pass_if_done(now_ms());
        interval_after(read_bytes, limit.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blobs_that_arrive_during_a_long_pass_wait_for_the_next() {
        let day_ms = DAY.as_millis() as u64;
        let id = |day: u64| BlobId(u128::from(day * day_ms) << RANDOM_BITS);
        let blobs = [1, 11, 15, 99].map(|day| (id(day), day));
        let rows = |after: Option<BlobId>| blobs.into_iter().filter(move |(blob, _)| Some(*blob) > after);
        for (after, finished_day, expected) in
            [(None, 10, vec![1, 11, 99]), (Some(id(11)), 10, vec![99]), (None, 20, vec![1, 11, 15, 99])]
        {
            let found = rows_of_pass(rows, after, finished_day * day_ms, 20 * day_ms);
            assert_eq!(found.map(|(_, day)| day).collect::<Vec<u64>>(), expected);
        }
    }

    #[test]
    fn a_pass_takes_at_most_thirty_days_and_a_large_blob_is_followed_by_a_longer_pause() {
        assert_eq!(batch_bytes(10_000_000, 40 << 30), BATCH_BYTES_MIN);
        assert_eq!(batch_bytes(0, 43_200 << 30), 1 << 30);
        assert_eq!([0, 5, 80].map(|bytes| interval_after(bytes, 5).as_secs()), [60, 60, 960]);
    }
}
