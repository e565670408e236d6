//! Replaces missing copies. The sets of holders show whether there are any, so the table of blobs is searched only then.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_files::{BATCH_BLOBS_MAX, RepairError};
use flotilla_model::{BlobId, BlobRecord, NodeId, State};
use tokio::time::sleep;

use super::copying::CopyPurpose;
use super::layout::{Layout, Need};
use super::{BATCH_S, ROUND_INTERVAL, Replication, layout_of, parameters, search_copies};
use crate::passes::{BatchLimit, BlobScan, PassKind, Passes, Pick};

const REPAIR: PassKind = PassKind { name: "repair", ..PassKind::ON_DEMAND };

/// The search for the missing copies that this node has to make.
pub(super) struct RepairSearch {
    scan: BlobScan,
    layout: Option<Layout>,
    /// The number of blobs that lack a copy which this node could make, for each set of holders.
    sets: BTreeMap<Vec<NodeId>, u64>,
    /// The blobs that lack a copy, whichever node makes it.
    backlog: u64,
    /// Some of them have no holder that is running.
    lacks_source: bool,
}

impl RepairSearch {
    pub(super) fn new(passes: &Passes) -> Self {
        Self { scan: passes.resume(REPAIR), layout: None, sets: BTreeMap::new(), backlog: 0, lacks_source: false }
    }

    /// Returns `None` if there is nothing to search for now.
    fn next_batch(&mut self, node: NodeId, state: &State, layout: &Layout) -> Option<Vec<BlobId>> {
        self.count(node, state, layout);
        if self.sets.is_empty() {
            self.scan.idle(now_ms());
            return None;
        }
        let pick = |blob: BlobId, record: &BlobRecord| {
            let is_own = self.sets.contains_key(record.holders.as_slice())
                && layout.need_of(node, blob, &record.holders) == Some(Need::Missing);
            if is_own { Pick::Take { bytes: record.length } } else { Pick::Skip }
        };
        let bytes = parameters(state).files_repair_rate().saturating_mul(BATCH_S);
        search_copies(&mut self.scan, state, now_ms(), BatchLimit { blobs: BATCH_BLOBS_MAX, bytes }, pick)
    }

    /// Counts the missing copies. New ones may lie behind the cursor, so they ask for another pass.
    fn count(&mut self, node: NodeId, state: &State, layout: &Layout) {
        let mut sets = BTreeMap::new();
        self.backlog = 0;
        self.lacks_source = false;
        // The copies of a lost zone count as too few, but they are the work of rebalancing.
        for (holders, held) in state.contents.by_holders().filter(|(set, _)| layout.needs(set).contains(&Need::Missing))
        {
            self.backlog += held.contents;
            if holders.contains(&node) || !layout.makes_copies(node) {
                continue;
            }
            if layout.has_source(holders) {
                sets.insert(holders.to_vec(), held.contents);
            } else {
                self.lacks_source = true;
            }
        }
        if sets.iter().any(|(holders, count)| self.sets.get(holders).is_none_or(|earlier| count > earlier)) {
            self.scan.wake();
        }
        self.sets = sets;
        // Another layout gives this node other blobs. The first one does not interrupt the pass of an earlier process.
        if self.layout.replace(layout.clone()).is_some_and(|earlier| earlier != *layout) {
            self.scan.begin_here();
        }
    }
}

impl Replication {
    /// Never returns.
    pub(super) async fn keep_repairing(&self) {
        let mut search = RepairSearch::new(&self.passes);
        loop {
            if self.repair_batch(&mut search).await {
                tokio::task::yield_now().await;
            } else {
                sleep(ROUND_INTERVAL).await;
            }
        }
    }

    /// Searches one page and makes its copies. Returns whether the next one can follow immediately.
    pub(super) async fn repair_batch(&self, search: &mut RepairSearch) -> bool {
        let state = Arc::clone(&self.consensus.view().state);
        let batch = search.next_batch(self.node, &state, &layout_of(&state));
        drop(state);
        self.passes.publish_backlog(&search.scan, search.backlog);
        let mut continues = batch.is_some();
        if let Some(blobs) = batch.filter(|blobs| !blobs.is_empty()) {
            let result = self.copy_all(&blobs, CopyPurpose::Repair).await;
            continues = result.has_advanced;
            search.scan.note(result.has_advanced, result.obstacle);
        }
        if search.lacks_source {
            search.scan.obstacle.get_or_insert_with(|| RepairError::NoCandidate.to_string());
        }
        self.counters.repair_failure.lock().clone_from(&search.scan.obstacle);
        self.passes.publish(&search.scan, search.backlog);
        continues
    }
}
