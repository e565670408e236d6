//! Makes copies on this node: from the nearest holder, within the rate limits, and never while the same blob is being removed.
//!
//! The small blobs of a batch arrive in one stream from each holder, share their syncs, and are recorded together.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use flotilla_config::parameters::RebalanceMode;
use flotilla_consensus::Consensus;
use flotilla_files::{BATCHED_BYTES_MAX, BlobDigest, FileService, RateLimiter, RepairError, StoreError};
use flotilla_model::{BlobId, Command, NodeId, ReplicaAdded, State, contents};
use futures::future::join_all;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::layout::Layout;
use super::{BatchResult, Replication, layout_of, parameters};

/// The copies that are fetched at the same time, each in a stream of its own.
const SMALL_AT_ONCE: usize = 16;
const LARGE_AT_ONCE: usize = 4;
/// After a failure, no further copy of a batch begins later than this. A holder that hangs would otherwise cost a timeout for each.
const PATIENCE: Duration = Duration::from_secs(15);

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

/// Blobs on which no other work begins until this value is dropped.
pub(super) struct ClaimedBlobs<'a> {
    all: &'a BusyBlobs,
    pub(super) blobs: BTreeSet<BlobId>,
}

impl BusyBlobs {
    /// Leaves out the blobs on which other work is in progress.
    pub(super) fn claim_all(&self, blobs: &[BlobId]) -> ClaimedBlobs<'_> {
        let mut busy = self.0.lock();
        ClaimedBlobs { all: self, blobs: blobs.iter().copied().filter(|blob| busy.insert(*blob)).collect() }
    }

    /// The blobs that were deleted while they were being worked on.
    pub(super) fn deleted(&self, state: &State) -> BTreeSet<BlobId> {
        self.0.lock().iter().copied().filter(|blob| !state.contents.contains(blob)).collect()
    }
}

impl Drop for ClaimedBlobs<'_> {
    fn drop(&mut self) {
        let mut busy = self.all.0.lock();
        for blob in &self.blobs {
            busy.remove(blob);
        }
    }
}

/// Why this node copies a blob.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyPurpose {
    Repair,
    Move,
}

/// A copy that is still necessary.
struct PlannedCopy {
    blob: BlobId,
    digest: BlobDigest,
    /// The nearest holder comes first.
    sources: Vec<NodeId>,
}

/// The blobs that this node has copied, or why it could not.
type CopyOutcome = Result<Vec<BlobId>, (BlobId, Box<RepairError>)>;

/// One batch of copies.
struct CopyBatch {
    purpose: CopyPurpose,
    layout: Layout,
    started: Instant,
    has_failed: AtomicBool,
}

impl Replication {
    /// Copies those of these blobs for which that is still necessary.
    pub(super) async fn copy_all(&self, blobs: &[BlobId], purpose: CopyPurpose) -> BatchResult {
        let state = Arc::clone(&self.consensus.view().state);
        let is_small = |blob: &BlobId| state.contents.get(blob).is_none_or(|row| row.length <= BATCHED_BYTES_MAX);
        let (small, large): (Vec<BlobId>, Vec<BlobId>) = blobs.iter().copied().partition(is_small);
        let batch =
            &CopyBatch { purpose, layout: layout_of(&state), started: Instant::now(), has_failed: false.into() };
        drop(state);
        let mut outcomes = self.copy_together(small, batch).await;
        // A large blob is recorded alone, so that it does not wait for a larger one.
        let large =
            stream::iter(large).map(|blob| self.copy_together(vec![blob], batch)).buffer_unordered(LARGE_AT_ONCE);
        outcomes.extend(large.collect::<Vec<_>>().await.into_iter().flatten());
        let has_advanced = outcomes.iter().flatten().any(|recorded| !recorded.is_empty());
        let failures: Vec<_> = outcomes.into_iter().filter_map(Result::err).collect();
        self.counters.failed.fetch_add(failures.len() as u64, Ordering::Relaxed);
        if let Some((blob, error)) = failures.first() {
            tracing::warn!(%blob, %error, copies = failures.len(), "a copy could not be made and will be retried");
        }
        BatchResult { has_advanced, obstacle: failures.first().map(|(_, error)| error.to_string()) }
    }

    /// Makes the copies and records them together. Returns the failures, and then the blobs that were recorded.
    async fn copy_together(&self, blobs: Vec<BlobId>, batch: &CopyBatch) -> Vec<CopyOutcome> {
        let busy = self.counters.busy.claim_all(&blobs);
        let mut copies = self.plan_copies(&busy.blobs, batch.purpose);
        let lengths: BTreeMap<BlobId, u64> = copies.iter().map(|copy| (copy.blob, copy.digest.length)).collect();
        let sources = copies.iter().map(|copy| copy.sources.len()).max().unwrap_or(0);
        let mut made: BTreeSet<BlobId> = BTreeSet::new();
        // A holder that hangs then costs one timeout, and not one for each blob.
        for rank in 0..sources {
            made.extend(self.fetch_in_batches(&copies, rank, batch.purpose).await);
            copies.retain(|copy| !made.contains(&copy.blob));
        }
        let fetches = stream::iter(copies).map(|copy| self.fetch_alone(copy, batch)).buffer_unordered(SMALL_AT_ONCE);
        let mut outcomes: Vec<CopyOutcome> = fetches.collect().await;
        made.extend(outcomes.iter().flatten().flatten());
        outcomes.retain(Result::is_err);
        let made = Vec::from_iter(made);
        let (recorded, failure) =
            self.record(&made, |blob| Command::Contents(ReplicaAdded { blob, node: self.node })).await;
        if let Some(error) = failure {
            tracing::debug!(%error, "copies are not recorded yet");
        }
        let bytes: u64 = recorded.iter().filter_map(|blob| lengths.get(blob)).sum();
        match batch.purpose {
            CopyPurpose::Repair => self.counters.repaired.fetch_add(recorded.len() as u64, Ordering::Relaxed),
            CopyPurpose::Move => self.counters.moved_bytes.fetch_add(bytes, Ordering::Relaxed),
        };
        outcomes.push(Ok(recorded));
        outcomes
    }

    /// Earlier copies may have taken a long time, during which a node may have returned or a file may have been deleted.
    fn plan_copies(&self, blobs: &BTreeSet<BlobId>, purpose: CopyPurpose) -> Vec<PlannedCopy> {
        let state = Arc::clone(&self.consensus.view().state);
        let layout = layout_of(&state);
        let plan = |blob: BlobId| {
            let row =
                state.contents.get(&blob).filter(|row| !row.holders.is_empty() && !row.holders.contains(&self.node))?;
            if purpose == CopyPurpose::Repair {
                layout.need_of(self.node, blob, &row.holders)?;
            }
            let mut sources: Vec<NodeId> =
                row.holders.iter().copied().filter(|node| layout.is_present(*node)).collect();
            contents::sort_for_reading(&state, self.node, &mut sources);
            Some(PlannedCopy { blob, digest: BlobDigest::of(row), sources })
        };
        blobs.iter().copied().filter_map(plan).collect()
    }

    /// Asks each small blob's source of this rank, and returns the blobs that have arrived.
    async fn fetch_in_batches(&self, copies: &[PlannedCopy], rank: usize, purpose: CopyPurpose) -> Vec<BlobId> {
        let state = Arc::clone(&self.consensus.view().state);
        let mut by_source: BTreeMap<NodeId, Vec<(BlobId, BlobDigest)>> = BTreeMap::new();
        for copy in copies {
            let is_batched = copy.digest.length <= BATCHED_BYTES_MAX && !self.files.store().contains(copy.blob);
            if let Some(source) = copy.sources.get(rank).filter(|_| is_batched) {
                by_source.entry(*source).or_default().push((copy.blob, copy.digest));
            }
        }
        let mut fetches = Vec::new();
        for (source, copies) in by_source {
            let limits = self.limits(&state, source, purpose);
            fetches.push(async move { self.files.repair_many(source, &copies, &limits).await });
        }
        drop(state);
        join_all(fetches).await.into_iter().flatten().collect()
    }

    /// Tries each holder in turn.
    async fn fetch_alone(&self, copy: PlannedCopy, batch: &CopyBatch) -> CopyOutcome {
        if batch.has_failed.load(Ordering::Relaxed) && batch.started.elapsed() > PATIENCE {
            return Ok(Vec::new());
        }
        let blob = copy.blob;
        let store = self.files.store();
        // A copy may already be here, from an earlier attempt whose command was lost or from before this node was down.
        if !store.is_damaged(blob) && store.contains(blob) && store.verify(blob).await.ok() == Some(copy.digest) {
            return Ok(vec![blob]);
        }
        let state = Arc::clone(&self.consensus.view().state);
        let sources: Vec<_> =
            copy.sources.into_iter().map(|node| (node, self.limits(&state, node, batch.purpose))).collect();
        drop(state);
        let is_wanted = || self.is_wanted(blob, batch.purpose, &batch.layout);
        match self.files.repair_within(blob, copy.digest, &sources, &is_wanted).await {
            Ok(_) => Ok(vec![blob]),
            Err(RepairError::Unwanted) => Ok(Vec::new()),
            Err(error) => {
                batch.has_failed.store(true, Ordering::Relaxed);
                Err((blob, Box::new(error)))
            }
        }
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
        let busy = self.counters.busy.claim_all(&[blob]);
        if busy.blobs.is_empty() {
            return Ok(());
        }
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
