//! Finds the copies that the state lists on this node, but that are missing or damaged, and removes them from the state.
//!
//! Reads and scrubbing report damage directly. A missing copy shows only in a pass that compares the state with the store's index. Copies
//! go missing while a node is stopped, so each start begins with a whole pass.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{BlobId, BlobRecord, Command, ReplicaAdded, ReplicaLost, State, contents};
use tokio::time::{Instant, sleep};

use super::layout::Layout;
use super::{PAGE_PAUSE, ROUND_INTERVAL, Replication, layout_of, search_copies};
use crate::passes::{BatchLimit, BlobScan, PassKind, Passes, Pick};

const INVENTORY: PassKind = PassKind {
    name: "inventory",
    rest_per_blob: Duration::from_millis(1),
    rest_min: Duration::from_secs(600),
    ..PassKind::ON_DEMAND
};
const BATCH: BatchLimit = BatchLimit { blobs: 4096, bytes: u64::MAX };
/// The most missing copies that are checked again in each round. Further ones are only counted, once in each pass.
const MISSING_MAX: usize = 8192;
/// The most copies that one round reads to see whether they are sound again.
const REREAD_MAX: usize = 16;

pub(super) struct StoreInventory {
    pub(super) scan: BlobScan,
    layout: Option<Layout>,
    damaged: BTreeSet<BlobId>,
    /// Missing copies that the state still lists: they are the last ones, or their loss is not recorded yet.
    missing: BTreeSet<BlobId>,
    /// The missing copies beyond those, in the last pass and in this one.
    uncounted: (u64, u64),
    /// The contents that the log carried when the node had caught up, which a pass skips. `None` until then.
    carried: Option<BTreeSet<BlobId>>,
}

impl StoreInventory {
    pub(super) fn new(passes: &Passes) -> Self {
        let mut scan = passes.resume(INVENTORY);
        scan.begin_here();
        Self {
            scan,
            layout: None,
            damaged: BTreeSet::new(),
            missing: BTreeSet::new(),
            uncounted: (0, 0),
            carried: None,
        }
    }
}

impl Replication {
    /// Never returns.
    pub(super) async fn keep_inventory(&self) {
        let mut inventory = StoreInventory::new(&self.passes);
        loop {
            let started = Instant::now();
            self.take_inventory(&mut inventory).await;
            self.cover_start(&mut inventory).await;
            sleep(ROUND_INTERVAL.saturating_sub(started.elapsed())).await;
        }
    }

    /// Covers the copies from just before the node stopped, which its first pass misses: the node applies its last entries only when it
    /// hears from the primary, and a small file counts only when the log has stopped carrying it.
    pub(super) async fn cover_start(&self, inventory: &mut StoreInventory) {
        if let Some(carried) = &mut inventory.carried {
            let view = self.consensus.view();
            inventory.missing.extend(carried.extract_if(.., |blob| !view.state.contents.carried().contains(blob)));
        } else if let Ok(view) = self.consensus.linearizable_view().await {
            inventory.carried = Some(view.state.contents.carried().iter().map(|(blob, _)| *blob).collect());
            inventory.scan.begin_here();
        }
    }

    /// Continues the pass for one round, and then deals with the copies that are known to be unusable.
    pub(super) async fn take_inventory(&self, inventory: &mut StoreInventory) {
        let started = Instant::now();
        let layout = layout_of(&self.consensus.view().state);
        if inventory.layout.replace(layout.clone()).is_some_and(|earlier| earlier != layout) {
            inventory.scan.wake();
        }
        while started.elapsed() < ROUND_INTERVAL && self.compare_page(inventory).await {
            sleep(PAGE_PAUSE).await;
        }
        let damaged = self.files.store().damaged();
        self.tell(damaged.difference(&inventory.damaged));
        let suspects: Vec<BlobId> = damaged.union(&inventory.missing).copied().collect();
        let listed = self.strike(&suspects).await;
        inventory.missing = listed.iter().copied().filter(|blob| !damaged.contains(blob)).collect();
        let (last_pass, this_pass) = inventory.uncounted;
        self.counters.unusable.store(self.count_unnoticed(&listed) + last_pass.max(this_pass), Ordering::Relaxed);
        self.delete_needless(&damaged).await;
        self.report_readable().await;
        inventory.damaged = damaged;
        let contents = &self.consensus.view().state.contents;
        let is_holder = contents.holding(|holders| holders.contains(&self.node)).contents > 0;
        let backlog = if is_holder { inventory.scan.rows_left(contents.len()) } else { 0 };
        self.passes.publish(&inventory.scan, backlog);
    }

    /// Returns whether the pass continues.
    async fn compare_page(&self, inventory: &mut StoreInventory) -> bool {
        let Some(batch) = self.search_lacking(inventory) else { return false };
        let mut beyond = Vec::new();
        for blob in self.strike(&batch).await {
            if inventory.missing.len() < MISSING_MAX {
                inventory.missing.insert(blob);
            } else if !inventory.missing.contains(&blob) {
                beyond.push(blob);
            }
        }
        if !beyond.is_empty() {
            inventory.uncounted.1 += self.count_unnoticed(&beyond);
            inventory.scan.wake();
        }
        true
    }

    fn search_lacking(&self, inventory: &mut StoreInventory) -> Option<Vec<BlobId>> {
        let state = Arc::clone(&self.consensus.view().state);
        // A reserve and a witness are no holders.
        if state.contents.holding(|holders| holders.contains(&self.node)).contents == 0 {
            inventory.scan.idle(now_ms());
            inventory.uncounted = (0, 0);
            return None;
        }
        if inventory.scan.end_pass_if_done(now_ms()) {
            inventory.uncounted = (inventory.uncounted.1, 0);
        }
        let pick = |blob: BlobId, record: &BlobRecord| {
            let is_missing = record.holders.contains(&self.node) && !self.files.store().contains(blob);
            if is_missing { Pick::Take { bytes: 0 } } else { Pick::Skip }
        };
        search_copies(&mut inventory.scan, &state, now_ms(), BATCH, pick)
    }

    fn tell<'a>(&self, damaged: impl Iterator<Item = &'a BlobId>) {
        let view = self.consensus.view();
        for blob in damaged {
            match view.state.contents.get(blob) {
                Some(record) if record.holders.iter().any(|node| *node != self.node) => {
                    tracing::error!(%blob, "a copy on this node is damaged; it will be replaced from another node");
                }
                Some(_) => tracing::error!(%blob, "the only copy of a file's contents is damaged"),
                None => {}
            }
        }
    }

    /// Reports those of these copies that this node lacks to the log. Returns the ones that the state still lists.
    async fn strike(&self, suspects: &[BlobId]) -> Vec<BlobId> {
        let mut lacking: Vec<BlobId> = suspects.iter().copied().filter(|blob| self.lacks(*blob)).collect();
        let state = Arc::clone(&self.consensus.view().state);
        // The last holder is never removed from the state, but its copy is marked as unreadable.
        let has_other = |blob: &BlobId| state.contents.get(blob).is_some_and(|row| row.holders.len() > 1);
        let is_news =
            |blob: &BlobId| has_other(blob) || contents::would_mark_unreadable(&state, *blob, Some(self.node));
        let lost: Vec<BlobId> = lacking.iter().copied().filter(is_news).collect();
        drop(state);
        if lost.is_empty() {
            return lacking;
        }
        let (struck, failure) =
            self.record(&lost, |blob| Command::Contents(ReplicaLost { blob, node: self.node })).await;
        if !struck.is_empty() {
            tracing::warn!(
                copies = struck.len(),
                "copies that should be here are missing or damaged; replacing them where possible"
            );
        }
        if let Some(error) = failure {
            tracing::warn!(%error, "the copies that are missing on this node are not recorded yet");
        }
        lacking.retain(|blob| self.lacks(*blob));
        lacking
    }

    /// Takes back the marks of last copies that are sound again. A restart forgets damage, so each copy is read first.
    async fn report_readable(&self) {
        let store = self.files.store();
        let present: Vec<BlobId> = {
            let view = self.consensus.view();
            let marks = view.state.contents.unreadable().iter();
            let own = marks.filter(|(_, node)| **node == Some(self.node)).map(|(blob, _)| *blob);
            own.filter(|blob| store.contains(*blob) && !store.is_damaged(*blob)).take(REREAD_MAX).collect()
        };
        let mut sound = Vec::new();
        for blob in present {
            if store.verify(blob).await.is_ok() {
                sound.push(blob);
            }
        }
        // After a failure, the next round tries again.
        self.record(&sound, |blob| Command::Contents(ReplicaAdded { blob, node: self.node })).await;
    }

    /// Whether the state lists a copy on this node that is missing or damaged. The state lists a node only once its copy is on disk, and
    /// stops before the copy is deleted. So a copy that arrives or is dropped during this call does not count as missing.
    pub(super) fn lacks(&self, blob: BlobId) -> bool {
        let store = self.files.store();
        let is_listed = || {
            let view = self.consensus.view();
            self.is_holder(&view.state, blob) && !view.state.contents.carried().contains(&blob)
        };
        is_listed() && (!store.contains(blob) || store.is_damaged(blob)) && is_listed()
    }

    /// Counts those of these blobs that the state believes to have enough copies.
    fn count_unnoticed(&self, blobs: &[BlobId]) -> u64 {
        let view = self.consensus.view();
        let rows = blobs.iter().filter_map(|blob| view.state.contents.get(blob));
        rows.filter(|row| !contents::is_short_of_copies(&view.state, row)).count() as u64
    }

    /// Deletes the damaged copies whose blobs have enough good ones.
    async fn delete_needless(&self, damaged: &BTreeSet<BlobId>) {
        let blobs = self.needless(&self.consensus.view().state, damaged);
        if blobs.is_empty() {
            return;
        }
        // A move may be replacing a damaged copy.
        let busy = self.counters.busy.claim_all(&blobs);
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        for blob in self.needless(&view.state, &busy.blobs) {
            if self.files.store().is_damaged(blob)
                && let Err(error) = self.files.store().delete(blob).await
            {
                tracing::warn!(%blob, %error, "a damaged copy that is no longer needed cannot be removed");
            }
        }
    }

    fn needless(&self, state: &State, damaged: &BTreeSet<BlobId>) -> Vec<BlobId> {
        // A reserve replaces its own copies.
        if damaged.is_empty() || state.members.is_reserve(self.node) {
            return Vec::new();
        }
        let layout = layout_of(state);
        let is_needless = |blob: &BlobId| {
            let Some(row) = state.contents.get(blob).filter(|_| !state.contents.carried().contains(blob)) else {
                return false;
            };
            !row.holders.contains(&self.node)
                && layout.has_source(&row.holders)
                && layout.needs(&row.holders).is_empty()
                && !layout.awaits_zone(&row.holders)
        };
        damaged.iter().copied().filter(is_needless).collect()
    }
}
