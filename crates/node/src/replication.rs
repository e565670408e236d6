//! Replication of file contents: this node creates missing copies, verifies its own copies, and sweeps unreferenced ones.
//!
//! When a node is lost, each blob with too few copies on running nodes is copied by one of the remaining nodes, at a limited background
//! rate. That node is chosen by rank, so that no two nodes do the same work. Checksums are verified before a copy counts.
//!
//! A copy that the state lists on this node may be missing or damaged after a restore from backups of different times, a file system
//! repair, or a bad sector. Such a copy is removed from the state so that nothing relies on it, and is then replaced like the copy of a
//! lost node.
//!
//! A damaged copy stays on disk until there are enough good ones. It may be the last reachable copy, and an operator may still salvage part
//! of it.

mod erasure;
mod round_robin;
pub(crate) mod small_files;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobDigest, Files};
use flotilla_model::{BlobId, BlobRecord, Command, NodeId, State};
use tokio::time::{Instant, MissedTickBehavior};

use self::round_robin::Turns;

/// A node that is merely restarting returns within this time, so its copies need not be replaced.
const LOSS_GRACE_MS: u64 = 3_000;
/// The interval between rounds when no change is signalled.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The number of rounds that do a full scan after a membership change. A returning node only gradually learns about the files that arrived
/// while it was away.
const LOOKS_AFTER_CHANGE: u32 = 15;
/// The interval between full scans while the membership is unchanged.
const FULL_LOOK_INTERVAL: Duration = Duration::from_secs(60);
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_secs(60);
/// The bytes verified in each housekeeping interval. One megabyte a second causes no noticeable load and covers a terabyte in eleven days.
const SCRUB_BYTES: u64 = 64 << 20;
/// Contents younger than this may belong to an upload whose command is still in flight.
const SWEEP_GRACE_MS: u64 = 600_000;
/// The retry interval when no copy could be made, because the holders are down or have lost their copies too.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// The number of copies to make before scanning again. Another node may have made the rest in the meantime.
const COPIES_A_ROUND: usize = 256;
/// The maximum number of lost copies that are reported in one proposal or between two scans.
const STRUCK_AT_ONCE: usize = 512;
const STRUCK_A_ROUND: usize = 16_384;

/// Replication counters for the node's status.
#[derive(Default)]
pub(crate) struct ReplicationCounters {
    /// Blobs whose copy on this node is missing or damaged although the state still counts it.
    unusable: AtomicU64,
    pub(crate) repaired: AtomicU64,
    pub(crate) failed: AtomicU64,
    /// Held while a blob is copied, or small files are written, so that an erasure can wait for the work in progress.
    copying: tokio::sync::Mutex<()>,
    writing: tokio::sync::Mutex<()>,
    pub(crate) fetching: crate::reserve::RunningFetches,
}

impl ReplicationCounters {
    /// The number of blobs with too few copies: those that the state counts, plus those that only this node has found unusable.
    pub(crate) fn under_replicated(&self, state: &State) -> u64 {
        state.contents_short_of_copies() + self.unusable.load(Ordering::Relaxed)
    }
}

/// The background work on this node's contents.
pub(crate) struct Replication {
    pub(crate) node: NodeId,
    pub(crate) files: Files,
    pub(crate) consensus: Consensus,
    pub(crate) counters: Arc<ReplicationCounters>,
}

/// The full members that are running, or were lost so recently that they may return. The log's time is used as well, because a node whose
/// clock is behind would otherwise wait for them until its clock catches up.
fn present(state: &State, now_ms: u64) -> BTreeSet<NodeId> {
    let now_ms = now_ms.max(state.clock_ms());
    let counts = |member: &flotilla_model::Member| {
        member.is_full() && (member.is_up() || member.changed_ms.saturating_add(LOSS_GRACE_MS) > now_ms)
    };
    state.members.values().filter(|member| counts(member)).map(|member| member.id).collect()
}

/// The nodes whose copies count towards the required number. A node that is about to be removed hands over its contents and receives no new
/// ones.
fn keepers(state: &State, present: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    present.iter().copied().filter(|node| state.keeps_contents(*node)).collect()
}

/// The nodes that should copy a blob: one per missing copy, chosen by the blob's id.
fn helpers(blob: BlobId, record: &BlobRecord, keepers: &BTreeSet<NodeId>, needed: usize) -> Vec<NodeId> {
    let copies = record.holders.iter().filter(|node| keepers.contains(node)).count();
    let mut others: Vec<NodeId> = keepers.iter().copied().filter(|node| !record.holders.contains(node)).collect();
    if !others.is_empty() {
        let first = (blob.0 % others.len() as u128) as usize;
        others.rotate_left(first);
    }
    others.truncate(needed.saturating_sub(copies));
    others
}

/// The pause after verifying a blob. Blobs are read whole, so a large one is followed by a longer pause.
fn pause_after(read_bytes: u64) -> Duration {
    HOUSEKEEPING_INTERVAL.mul_f64((read_bytes as f64 / SCRUB_BYTES as f64).max(1.0))
}

impl Replication {
    /// Creates missing copies. Never returns.
    pub(crate) async fn keep_copies(&self) {
        // A stale view may list blobs that have since been removed and swept here. These must not count as missing.
        while self.consensus.linearizable_view().await.is_err() {
            tokio::time::sleep(ROUND_INTERVAL).await;
        }
        let (mut turns, mut is_stuck) = (Turns::default(), false);
        let mut round = tokio::time::interval(ROUND_INTERVAL);
        round.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut last, mut damaged) = ((BTreeSet::new(), 0), BTreeSet::new());
        let mut looks_left = 0_u32;
        let mut looked: Option<Instant> = None;
        loop {
            round.tick().await;
            let view = self.consensus.view();
            // A reserve is no holder, and has its own loop.
            if view.state.is_reserve(self.node) {
                continue;
            }
            let present = present(&view.state, now_ms());
            let due = looked.is_none_or(|at| at.elapsed() >= FULL_LOOK_INTERVAL);
            let rests = is_stuck && looked.is_some_and(|at| at.elapsed() < RETRY_INTERVAL);
            let unfinished = self.counters.under_replicated(&view.state) > 0 && !rests;
            // The required number of copies may change without a membership change, through a parameter or a node's restart.
            let now = (keepers(&view.state, &present), view.state.needed_replicas());
            if now != last {
                last = now;
                looks_left = LOOKS_AFTER_CHANGE;
            }
            let found = self.files.store().damaged();
            if found != damaged {
                self.tell(found.difference(&damaged));
                damaged = found;
                looks_left = looks_left.max(1);
            }
            if looks_left > 0 || due || unfinished {
                looks_left = looks_left.saturating_sub(1);
                looked = Some(Instant::now());
                is_stuck = !self.replicate(&view.state, &present, &mut turns).await;
            }
        }
    }

    /// Runs as a separate loop, so that disk space is freed even while copying takes hours.
    pub(crate) async fn keep_house(&self) {
        loop {
            tokio::time::sleep(HOUSEKEEPING_INTERVAL).await;
            self.sweep().await;
        }
    }

    /// Runs as a separate loop, so that replacing a lost copy does not wait while a large blob is verified.
    pub(crate) async fn keep_reading(&self) {
        let (mut after, mut pause) = (None, HOUSEKEEPING_INTERVAL);
        loop {
            tokio::time::sleep(pause).await;
            let report = self.files.scrub(after, SCRUB_BYTES).await;
            (after, pause) = (report.next_after, pause_after(report.checked_bytes));
        }
    }

    fn tell<'a>(&self, damaged: impl Iterator<Item = &'a BlobId>) {
        let view = self.consensus.view();
        for blob in damaged {
            match view.state.blobs.get(blob) {
                Some(record) if record.holders.iter().any(|node| *node != self.node) => {
                    tracing::error!(%blob, "a copy on this node is damaged; it will be replaced from another node");
                }
                Some(_) => tracing::error!(%blob, "the only copy of a file's contents is damaged"),
                None => {}
            }
        }
    }

    /// Returns whether any progress was made.
    async fn replicate(&self, state: &State, present: &BTreeSet<NodeId>, turns: &mut Turns) -> bool {
        let keepers = keepers(state, present);
        let needed = state.needed_replicas().min(keepers.len());
        let (mut lost, mut surplus, mut is_hopeless) = (Vec::new(), Vec::new(), false);
        let (mut unusable, mut unusable_for_good) = (0, 0);
        for (blob, record) in state.blobs.iter() {
            // Yield regularly, because uploads share this thread and there may be millions of blobs.
            tokio::task::consume_budget().await;
            // The loop `carried-contents` handles the contents that the state carries. Blobs without holders are in an object store.
            if record.holders.is_empty() || state.blobs.carried().contains(blob) {
                continue;
            }
            let helpers = helpers(*blob, record, &keepers, needed);
            let is_lacking = self.lacks(*blob, record);
            if helpers.is_empty() && !is_lacking {
                if !record.holders.contains(&self.node) && self.files.store().is_damaged(*blob) {
                    surplus.push(*blob);
                }
                continue;
            }
            if is_lacking {
                let is_uncounted = u64::from(!state.is_short_of_copies(record));
                unusable += is_uncounted;
                // The last holder is never removed from the state.
                if record.holders.len() == 1 {
                    is_hopeless = true;
                    unusable_for_good += is_uncounted;
                }
                if record.holders.len() > 1 && lost.len() < STRUCK_A_ROUND {
                    lost.push(*blob);
                }
            } else if helpers.contains(&self.node) {
                turns.offer(*blob);
            }
        }
        self.counters.unusable.store(unusable, Ordering::Relaxed);
        for blob in surplus {
            if let Err(error) = self.files.store().delete(blob).await {
                tracing::warn!(%blob, %error, "a damaged copy that is no longer needed cannot be removed");
            }
        }
        let mine = turns.next();
        let has_told = self.strike(&lost).await;
        if has_told {
            // The state now counts the other unusable copies.
            self.counters.unusable.store(unusable_for_good, Ordering::Relaxed);
        }
        let mut has_advanced = has_told || (mine.is_empty() && !is_hopeless);
        for blob in mine {
            has_advanced |= self.copy_if_needed(blob).await;
        }
        has_advanced
    }

    /// Reports missing copies to the log. Returns whether any were recorded.
    async fn strike(&self, lost: &[BlobId]) -> bool {
        let mut has_told = false;
        for group in lost.chunks(STRUCK_AT_ONCE) {
            let commands: Vec<_> =
                group.iter().map(|blob| Command::ReplicaLost { blob: *blob, node: self.node }).collect();
            let applied = match self.consensus.propose_many(&commands).await {
                Ok(applied) => applied,
                Err(error) => {
                    tracing::warn!(%error, "the copies that are missing on this node are not recorded yet");
                    return has_told;
                }
            };
            // The command is rejected for a blob that was just deleted; that copy does not count as missing.
            let copies = applied.iter().filter(|one| one.outcome.is_ok()).count();
            if copies > 0 {
                tracing::warn!(copies, "copies that should be here are missing or damaged; replacing them");
            }
            has_told = true;
        }
        has_told
    }

    /// Whether the state lists a copy on this node that is missing or damaged. The state lists a node only once its copy is on disk, so a
    /// copy that is still arriving does not count as missing.
    fn lacks(&self, blob: BlobId, record: &BlobRecord) -> bool {
        let store = self.files.store();
        record.holders.contains(&self.node) && (!store.contains(blob) || store.is_damaged(blob))
    }

    /// Copies a blob if that is still necessary. Earlier copies may have taken a long time, during which a node may have returned or the
    /// file may have been deleted.
    async fn copy_if_needed(&self, blob: BlobId) -> bool {
        let _copying = self.counters.copying.lock().await;
        let view = self.consensus.view();
        let present = present(&view.state, now_ms());
        let keepers = keepers(&view.state, &present);
        let needed = view.state.needed_replicas().min(keepers.len());
        let Some(record) = view.state.blobs.get(&blob).filter(|row| !row.holders.is_empty()) else { return true };
        let is_needed = helpers(blob, record, &keepers, needed).contains(&self.node);
        !is_needed || self.copy(blob, record, &present).await
    }

    async fn copy(&self, blob: BlobId, record: &BlobRecord, present: &BTreeSet<NodeId>) -> bool {
        let expected = BlobDigest { sha256: record.sha256, length: record.length };
        let store = self.files.store();
        let holders: Vec<NodeId> = record.holders.iter().copied().filter(|node| present.contains(node)).collect();
        // A copy may already be here, from an earlier attempt whose command was lost or from before this node was down.
        let is_here = !store.is_damaged(blob)
            && store.contains(blob)
            && store.verify(blob).await.is_ok_and(|digest| digest == expected);
        let copied = if is_here { Ok(()) } else { self.files.repair(blob, expected, &holders).await.map(drop) };
        if let Err(error) = copied {
            self.counters.failed.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%blob, %error, "a copy could not be made and will be retried");
            return false;
        }
        match self.consensus.propose(Command::ReplicaAdded { blob, node: self.node }).await {
            Ok(_) => {
                self.counters.repaired.fetch_add(1, Ordering::Relaxed);
            }
            Err(error) => tracing::debug!(%blob, %error, "a copy is not recorded yet"),
        }
        true
    }

    async fn sweep(&self) {
        // Only a view that is known to be current can prove that a blob is unreferenced.
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        // A reserve also keeps the contents that the other nodes have moved to an object store.
        let is_reserve = view.state.is_reserve(self.node);
        let known = |blob: BlobId| view.state.blobs.get(&blob).is_some_and(|row| is_reserve || !row.holders.is_empty());
        match self.files.sweep(known, SWEEP_GRACE_MS, now_ms()).await {
            Ok(report) if report.removed_blobs > 0 => {
                tracing::info!(
                    blobs = report.removed_blobs,
                    bytes = report.removed_bytes,
                    "swept contents that are no longer referenced"
                );
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, "the sweep was interrupted"),
        }
        if let Err(error) = self.files.store().compact(COPIES_A_ROUND).await {
            tracing::warn!(%error, "compaction was interrupted");
        }
    }
}
