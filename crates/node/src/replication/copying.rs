//! Makes one copy on this node: from the nearest holder, within the rate limits, and never while the same blob is being removed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_config::parameters::RebalanceMode;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobDigest, FileService, RateLimiter, RepairError, StoreError};
use flotilla_model::{BlobId, Command, NodeId, ReplicaAdded, State, contents};
use parking_lot::Mutex;

use super::layout::Layout;
use super::{Replication, layout_of, parameters};

/// The limits that apply in addition to `Files.repairRate`.
pub(super) struct CopyRates {
    between_zones: RateLimiter,
    moves: RateLimiter,
}

impl CopyRates {
    pub(super) fn new(consensus: &Consensus) -> Self {
        let limiter = |rate: fn(&State) -> u64| {
            let consensus = consensus.clone();
            RateLimiter::new(Arc::new(move || rate(&consensus.view().state)))
        };
        Self {
            between_zones: limiter(|state| parameters(state).files_zone_rate()),
            moves: limiter(|state| parameters(state).files_rebalance_rate()),
        }
    }
}

/// The blobs that this node is copying or dropping. Without this exclusion, a deletion could remove a copy that was just recorded.
#[derive(Default)]
pub(super) struct BusyBlobs(Mutex<BTreeSet<BlobId>>);

pub(super) struct BusyBlob<'a> {
    all: &'a BusyBlobs,
    pub(super) blob: BlobId,
}

impl BusyBlobs {
    /// `None` if other work on the blob is in progress.
    pub(super) fn claim(&self, blob: BlobId) -> Option<BusyBlob<'_>> {
        let is_free = self.0.lock().insert(blob);
        is_free.then(|| BusyBlob { all: self, blob })
    }

    /// The blobs that were deleted while they were being worked on.
    pub(super) fn deleted(&self, state: &State) -> BTreeSet<BlobId> {
        self.0.lock().iter().copied().filter(|blob| !state.contents.contains(blob)).collect()
    }
}

impl Drop for BusyBlob<'_> {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.blob);
    }
}

/// Why this node copies a blob.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyPurpose {
    Repair,
    Move,
}

impl Replication {
    /// Copies a blob if that is still necessary, and returns whether it did. Earlier copies may have taken a long time, during which a node
    /// may have returned or the file may have been deleted.
    pub(super) async fn copy_if_needed(&self, blob: BlobId, purpose: CopyPurpose) -> Result<bool, RepairError> {
        let Some(_busy) = self.counters.busy.claim(blob) else { return Ok(false) };
        let state = Arc::clone(&self.consensus.view().state);
        let layout = layout_of(&state);
        let Some(record) = state.contents.get(&blob).filter(|row| !row.holders.is_empty()) else { return Ok(false) };
        let need = layout.need_of(self.node, blob, &record.holders);
        if record.holders.contains(&self.node) || (purpose == CopyPurpose::Repair && need.is_none()) {
            return Ok(false);
        }
        let expected = BlobDigest { sha256: record.sha256, length: record.length };
        let mut holders: Vec<NodeId> = record.holders.iter().copied().filter(|node| layout.is_present(*node)).collect();
        contents::sort_for_reading(&state, self.node, &mut holders);
        let sources: Vec<_> = holders.into_iter().map(|node| (node, self.limits(&state, node, purpose))).collect();
        drop(state);
        let store = self.files.store();
        // A copy may already be here, from an earlier attempt whose command was lost or from before this node was down.
        let is_here = !store.is_damaged(blob)
            && store.contains(blob)
            && store.verify(blob).await.is_ok_and(|digest| digest == expected);
        let is_wanted = || self.is_wanted(blob, purpose, &layout);
        if !is_here && let Err(error) = self.files.repair_within(blob, expected, &sources, &is_wanted).await {
            if matches!(error, RepairError::Unwanted) {
                return Ok(false);
            }
            self.counters.failed.fetch_add(1, Ordering::Relaxed);
            return Err(error);
        }
        if let Err(error) = self.consensus.propose(Command::Contents(ReplicaAdded { blob, node: self.node })).await {
            tracing::debug!(%blob, %error, "a copy is not recorded yet");
            return Ok(false);
        }
        match purpose {
            CopyPurpose::Repair => self.counters.repaired.fetch_add(1, Ordering::Relaxed),
            CopyPurpose::Move => self.counters.moved_bytes.fetch_add(expected.length, Ordering::Relaxed),
        };
        Ok(true)
    }

    /// Whether a copy that began under `layout` should continue. The move of a large blob can take hours, so it gives way when a change
    /// of the nodes may have brought more urgent work.
    fn is_wanted(&self, blob: BlobId, purpose: CopyPurpose, layout: &Layout) -> bool {
        let view = self.consensus.view();
        let state: &State = &view.state;
        let may_move = || parameters(state).files_rebalance() != RebalanceMode::Off && layout_of(state) == *layout;
        state.contents.get(&blob).is_some_and(|row| !row.holders.is_empty())
            && (purpose == CopyPurpose::Repair || may_move())
    }

    /// Removes the copy of an upload that has failed, or has finished without this node.
    ///
    /// The request can arrive after this node has fetched the same blob for a repair or a move. That copy stays, because another holder
    /// may already have dropped its own.
    pub(crate) async fn remove_abandoned(&self, blob: BlobId) -> Result<(), StoreError> {
        let Some(_busy) = self.counters.busy.claim(blob) else { return Ok(()) };
        // This node fetches only blobs that its own view lists.
        let is_recorded = self.consensus.view().state.contents.contains(&blob);
        if is_recorded {
            let Ok(view) = self.consensus.linearizable_view().await else { return Ok(()) };
            if self.is_holder(&view.state, blob) {
                return Ok(());
            }
        }
        FileService::new(self.files.store().clone()).handle_remove(blob).await.map(drop)
    }

    fn limits(&self, state: &State, source: NodeId, purpose: CopyPurpose) -> Vec<&RateLimiter> {
        let is_far = state
            .members
            .zone_of(self.node)
            .zip(state.members.zone_of(source))
            .is_some_and(|(own, other)| own != other);
        let limits = [(is_far, &self.rates.between_zones), (purpose == CopyPurpose::Move, &self.rates.moves)];
        limits.into_iter().filter(|(applies, _)| *applies).map(|(_, limit)| limit).collect()
    }
}
