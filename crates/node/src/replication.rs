//! Replication of contents: this node makes copies that are too few, re-reads those that it has, and sweeps what nothing names any more.
//!
//! When a node is lost, each content that has too few copies on running nodes is copied by one of the others, chosen by rank
//! so that two do not do the same work, at the bounded background rate. Checksums are verified before a copy counts.
//!
//! What the state says is here and is not, or is damaged, is struck from the state, so that nobody relies on it: after a restore from
//! backups of different moments, a repair of the file system, or a bad sector. Then copies are made as for a node that is lost.
//!
//! A damaged copy stays on the disk until there are enough good ones: it may be the last that can be reached, and a person may still save
//! something of it.

pub(crate) mod carried;
#[cfg(test)]
mod tests;
mod turns;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobDigest, Files};
use flotilla_model::{BlobId, BlobRecord, Command, NodeId, State};
use tokio::time::{Instant, MissedTickBehavior};

use self::turns::Turns;

/// A node that is only started again comes back sooner than this; its copies are then not made anew.
const LOSS_GRACE_MS: u64 = 3_000;
/// How often the whole is looked at when nothing tells of a change.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// Rounds with a full look after a change of members: a node that comes back learns only by and by of what came in meanwhile.
const LOOKS_AFTER_CHANGE: u32 = 15;
/// A full look at all contents without any change of members.
const FULL_LOOK_INTERVAL: Duration = Duration::from_secs(60);
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_secs(60);
/// Bytes re-read in each housekeeping interval: a megabyte a second is felt by nobody and goes through a terabyte in eleven days.
const SCRUB_BYTES: u64 = 64 << 20;
/// Contents younger than this may belong to an upload whose command is on its way.
const SWEEP_GRACE_MS: u64 = 600_000;
/// How often copies are tried again of which none could be made: what has them is away, or has lost them too.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// Copies made before the next look: another node may have done the rest meanwhile.
const COPIES_A_ROUND: usize = 256;
/// Lost copies told to the log in one proposal, and between two looks.
const STRUCK_AT_ONCE: usize = 512;
const STRUCK_A_ROUND: usize = 16_384;

/// Replication counters for the node's status.
#[derive(Default)]
pub(crate) struct ReplicationCounters {
    /// Contents of which the copy on this node is missing or damaged, though the state still counts it.
    unusable: AtomicU64,
    pub(crate) repaired: AtomicU64,
    pub(crate) failed: AtomicU64,
}

impl ReplicationCounters {
    /// Contents with too few copies: what the state counts, and what only this node knows of its own disk.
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

/// Which full members run, or were lost so recently that they may come back. Also by the log's time: a node whose clock is behind would wait
/// for them until it has caught up.
fn present(state: &State, now_ms: u64) -> BTreeSet<NodeId> {
    let now_ms = now_ms.max(state.clock_ms());
    let counts = |member: &flotilla_model::Member| {
        member.is_full() && (member.is_up() || member.changed_ms.saturating_add(LOSS_GRACE_MS) > now_ms)
    };
    state.members.values().filter(|member| counts(member)).map(|member| member.id).collect()
}

/// The nodes whose copies count. A node that is about to be removed hands over its contents and receives no new ones.
fn keepers(state: &State, present: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    present.iter().copied().filter(|node| state.keeps_contents(*node)).collect()
}

/// The nodes that should make copies of a content: as many as are missing, spread by its id.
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

/// A content is re-read as a whole; after a large one the disk has the longer rest.
fn pause_after(read_bytes: u64) -> Duration {
    HOUSEKEEPING_INTERVAL.mul_f64((read_bytes as f64 / SCRUB_BYTES as f64).max(1.0))
}

impl Replication {
    /// Makes copies that are too few. Never ends by itself, as the other two.
    pub(crate) async fn keep_copies(&self) {
        // An old view may name contents that were removed since, and swept here: these are not missing.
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
            let present = present(&view.state, now_ms());
            let due = looked.is_none_or(|at| at.elapsed() >= FULL_LOOK_INTERVAL);
            let rests = is_stuck && looked.is_some_and(|at| at.elapsed() < RETRY_INTERVAL);
            let unfinished = self.counters.under_replicated(&view.state) > 0 && !rests;
            // How many copies are needed may change while nobody comes or goes: by a parameter, or by who was only started again.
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

    /// By itself: the disk must get free also while copies are made for hours.
    pub(crate) async fn keep_house(&self) {
        loop {
            tokio::time::sleep(HOUSEKEEPING_INTERVAL).await;
            self.sweep().await;
        }
    }

    /// By itself: a lost copy is not to wait for a large content that is re-read.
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
                    tracing::error!(%blob, "a copy on this node is damaged; one from another node takes its place");
                }
                Some(_) => tracing::error!(%blob, "the only copy of a content is damaged"),
                None => {}
            }
        }
    }

    /// Says whether it got anywhere.
    async fn replicate(&self, state: &State, present: &BTreeSet<NodeId>, turns: &mut Turns) -> bool {
        let keepers = keepers(state, present);
        let needed = state.needed_replicas().min(keepers.len());
        let (mut lost, mut surplus, mut is_hopeless) = (Vec::new(), Vec::new(), false);
        let (mut unusable, mut unusable_for_good) = (0, 0);
        for (blob, record) in state.blobs.iter() {
            // Uploads share this thread, and there may be millions of contents.
            tokio::task::consume_budget().await;
            // The loop `carried-contents` takes care of the contents that the state carries. Those without holders are in an object store.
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
                // The last one that is named stays so.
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
                tracing::warn!(%blob, %error, "a damaged copy of which nobody has need cannot be removed");
            }
        }
        let mine = turns.next();
        let has_told = self.strike(&lost).await;
        if has_told {
            // The state counts the others now.
            self.counters.unusable.store(unusable_for_good, Ordering::Relaxed);
        }
        let mut has_advanced = has_told || (mine.is_empty() && !is_hopeless);
        for blob in mine {
            has_advanced |= self.copy_if_needed(blob).await;
        }
        has_advanced
    }

    /// Tells the log of copies that are not here. Says whether it has heard of any.
    async fn strike(&self, lost: &[BlobId]) -> bool {
        let mut has_told = false;
        for group in lost.chunks(STRUCK_AT_ONCE) {
            let commands: Vec<_> =
                group.iter().map(|blob| Command::ReplicaLost { blob: *blob, node: self.node }).collect();
            let applied = match self.consensus.propose_many(&commands).await {
                Ok(applied) => applied,
                Err(error) => {
                    tracing::warn!(%error, "it is not recorded yet that copies are missing here");
                    return has_told;
                }
            };
            // The command is refused for a content that was just deleted; that copy does not count as missing.
            let copies = applied.iter().filter(|one| one.outcome.is_ok()).count();
            if copies > 0 {
                tracing::warn!(copies, "copies that should be here are missing or damaged; others are made");
            }
            has_told = true;
        }
        has_told
    }

    /// Whether a content has no good copy here, though the state says so. The state names a node only when its copy is on the disk: what
    /// is coming in right now is not missing.
    fn lacks(&self, blob: BlobId, record: &BlobRecord) -> bool {
        let store = self.files.store();
        record.holders.contains(&self.node) && (!store.contains(blob) || store.is_damaged(blob))
    }

    /// Asks again, as the copies before it may have taken long: a node may be back, a file may be deleted.
    async fn copy_if_needed(&self, blob: BlobId) -> bool {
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
        // A copy may be here already: from an earlier try whose command was lost, or from before this node was away.
        let is_here = !store.is_damaged(blob)
            && store.contains(blob)
            && store.verify(blob).await.is_ok_and(|digest| digest == expected);
        let copied = if is_here { Ok(()) } else { self.files.repair(blob, expected, &holders).await.map(drop) };
        if let Err(error) = copied {
            self.counters.failed.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%blob, %error, "a copy could not be made; it is tried again");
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
        // Only a view that is known to be current may say that nothing names a content.
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        let known = |blob: BlobId| view.state.blobs.get(&blob).is_some_and(|row| !row.holders.is_empty());
        match self.files.sweep(known, SWEEP_GRACE_MS, now_ms()).await {
            Ok(report) if report.removed_blobs > 0 => {
                tracing::info!(
                    blobs = report.removed_blobs,
                    bytes = report.removed_bytes,
                    "swept contents that nothing names"
                );
            }
            Ok(_) => {}
            Err(error) => tracing::warn!(%error, "the sweep was cut short"),
        }
        if let Err(error) = self.files.store().compact(COPIES_A_ROUND).await {
            tracing::warn!(%error, "compaction was cut short");
        }
    }
}
