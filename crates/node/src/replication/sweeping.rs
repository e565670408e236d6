//! Deletes the local blobs that the state does not refer to, and frees their space.
//!
//! The search uses this node's own view, which may be stale. Each batch is judged again in a view that is known to be current.

use std::mem;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use flotilla_clock::now_ms;
use flotilla_files::{BlobStat, SweepReport};
use flotilla_model::recovery::{self, RecoveryReport, Way};
use flotilla_model::{BlobId, Holding, State, contents};
use tokio::time::sleep;

use super::{HOUSEKEEPING_INTERVAL, PAGE_PAUSE, Replication, rebalancing};
use crate::passes::{BatchLimit, BlobScan, PassKind, Pick};
use crate::reserve::RANDOM_BITS;

pub(super) const SWEEP: PassKind =
    PassKind { name: "sweep", rest_per_blob: Duration::from_micros(200), ..PassKind::ON_DEMAND };
const BATCH: BatchLimit = BatchLimit { blobs: 1024, bytes: u64::MAX };
/// Contents younger than this may belong to an upload whose command is still in flight.
const GRACE_MS: u64 = 600_000;
/// The maximum number of unlisted copies that one pass hands over for deletion. The next pass finds the rest.
const STRAYS_MAX: usize = 262_144;
const SEGMENTS_REWRITTEN_MAX: usize = 256;
/// After a start from copied disks, a node with a newer log has this long to return and have its files restored.
const LATE_CONTENTS_MS: u64 = 7 * 86_400_000;

/// The ids of contents that may belong to files which the cluster lost when it continued from copies.
fn late_contents(report: Option<RecoveryReport>, now_ms: u64) -> Range<BlobId> {
    let id_at = |ms: u64| BlobId(u128::from(ms) << RANDOM_BITS);
    match report {
        Some(report) if report.way == Way::CopiedDisks && now_ms < report.continued_ms + LATE_CONTENTS_MS => {
            id_at(report.left_ms.saturating_sub(GRACE_MS))..id_at(report.continued_ms)
        }
        _ => id_at(0)..id_at(0),
    }
}

impl Replication {
    /// Runs as a separate loop, so that disk space is freed even while copying takes hours.
    pub(crate) async fn keep_house(&self) {
        let mut scan = self.passes.resume(SWEEP);
        loop {
            self.passes.publish(&scan, self.unlisted_blobs_estimate());
            sleep(HOUSEKEEPING_INTERVAL).await;
            self.sweep(&mut scan, GRACE_MS).await;
            if let Err(error) = self.files.store().compact(SEGMENTS_REWRITTEN_MAX).await {
                tracing::warn!(%error, "compaction was interrupted");
            }
        }
    }

    /// Continues the pass to its end, unless it rests or fails.
    pub(super) async fn sweep(&self, scan: &mut BlobScan, grace_ms: u64) {
        if !self.may_have_unlisted_blobs(scan) {
            scan.idle(now_ms());
            self.counters.strays.lock().clear();
            return;
        }
        let mut strays = Vec::new();
        let mut total = SweepReport::default();
        while let Some(batch) = self.search_unreferenced(scan, grace_ms, &mut strays) {
            match self.sweep_batch(&batch, grace_ms).await {
                Ok(report) => {
                    total.removed_blobs += report.removed_blobs;
                    total.removed_bytes += report.removed_bytes;
                    scan.note(false, None);
                }
                Err(error) => {
                    tracing::warn!(%error, "the sweep was interrupted");
                    scan.note(false, Some(format!("the sweep was interrupted: {error}")));
                    scan.wake();
                    break;
                }
            }
            if scan.end_pass_if_done(now_ms()) {
                *self.counters.strays.lock() = mem::take(&mut strays);
                break;
            }
            self.passes.publish(scan, self.unlisted_blobs_estimate());
            sleep(PAGE_PAUSE).await;
        }
        if total.removed_blobs > 0 {
            let blobs = total.removed_blobs;
            let bytes = total.removed_bytes;
            tracing::info!(blobs, bytes, "swept contents that are no longer referenced");
        }
    }

    /// The blobs that this node has to keep.
    fn kept(&self, state: &State) -> Holding {
        let is_reserve = state.members.is_reserve(self.node);
        state.contents.holding(|holders| is_reserve || holders.contains(&self.node))
    }

    fn unlisted_blobs_estimate(&self) -> u64 {
        (self.files.store().len() as u64).saturating_sub(self.kept(&self.consensus.view().state).contents)
    }

    /// A store that has exactly as many blobs as the state lists on it needs no search, unless some of the listed ones are absent. Also
    /// hurries the next pass if an erasure waits for it, or if the space matters, as during a conversion.
    fn may_have_unlisted_blobs(&self, scan: &mut BlobScan) -> bool {
        let view = self.consensus.view();
        let state = &*view.state;
        let erasure = view.state.encryption.erasure();
        let is_erasing = erasure.nodes.get(&self.node).map_or(0, |own| own.finished) < erasure.number
            && !state.encryption.is_erased(erasure.number);
        let store = self.files.store();
        let listed = state.contents.holding(|holders| holders.contains(&self.node));
        let unlisted_bytes = store.bytes().saturating_sub(self.kept(state).bytes);
        let is_space_short = store.free_bytes().is_ok_and(|free_bytes| unlisted_bytes > free_bytes / 4);
        if is_erasing || is_space_short || contents::store_fault(state, self.node).is_some() {
            scan.wake();
        }
        is_erasing
            || store.len() as u64 != listed.contents
            || self.counters.unusable.load(Ordering::Relaxed) > 0
            || !state.contents.carried().is_empty()
    }

    /// A reserve also keeps the contents that the other nodes have moved to an object store.
    fn is_referenced(&self, state: &State, blob: BlobId) -> bool {
        state.contents.get(&blob).is_some_and(|row| !row.holders.is_empty() || state.members.is_reserve(self.node))
    }

    fn search_unreferenced(&self, scan: &mut BlobScan, grace_ms: u64, strays: &mut Vec<BlobId>) -> Option<Vec<BlobId>> {
        let state = Arc::clone(&self.consensus.view().state);
        let store = self.files.store();
        let now_ms = now_ms();
        let removes_surplus = rebalancing::removes_surplus(&state, self.node);
        let pick = |blob: BlobId, stat: BlobStat| {
            if removes_surplus && strays.len() < STRAYS_MAX && rebalancing::is_stray(&state, self.node, blob) {
                strays.push(blob);
            }
            let is_due = !self.is_referenced(&state, blob) && store.has_outlived_grace(blob, stat, grace_ms, now_ms);
            if is_due { Pick::Take { bytes: stat.length } } else { Pick::Skip }
        };
        scan.search(now_ms, BATCH, |after| store.iter_after(after), pick)
    }

    pub(super) async fn sweep_batch(&self, blobs: &[BlobId], grace_ms: u64) -> Result<SweepReport> {
        if blobs.is_empty() {
            return Ok(SweepReport::default());
        }
        // In this order: a blob that is committed after the view must be young at `now_ms`, and no repair may adopt one meanwhile.
        let busy = self.counters.busy.claim_all(blobs);
        let now_ms = now_ms();
        let view = self.consensus.linearizable_view().await?;
        let late = late_contents(recovery::latest_report(&view.state), now_ms);
        let awaits_recovery = recovery::is_postponed(&view.state);
        let is_kept = |blob: BlobId| awaits_recovery || self.is_referenced(&view.state, blob) || late.contains(&blob);
        let unreferenced = busy.blobs.iter().copied().filter(|blob| !is_kept(*blob)).collect();
        drop(view);
        Ok(self.files.sweep(unreferenced, grace_ms, now_ms).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_of_the_lost_period_are_kept_for_a_week() {
        const DAY_MS: u64 = 86_400_000;
        for (written_day, today, is_kept) in [(1, 5, false), (3, 5, true), (5, 5, false), (3, 11, false)] {
            let report = RecoveryReport::new(Way::CopiedDisks, 2 * DAY_MS, 4 * DAY_MS);
            let blob = BlobId(u128::from(written_day * DAY_MS) << RANDOM_BITS);
            assert_eq!(late_contents(Some(report), today * DAY_MS).contains(&blob), is_kept);
        }
    }
}
