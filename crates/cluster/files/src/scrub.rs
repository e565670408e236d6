//! Background maintenance of the local disk: re-reads stored blobs and deletes unreferenced ones.

use flotilla_model::BlobId;
use futures::{StreamExt, stream};

use crate::{BlobDigest, BlobStat, BlobStore, Files, RateLimiter, StoreError};

/// The blobs that are read or deleted at the same time. Each takes a thread, and a large one also its buffers.
const BLOBS_AT_ONCE: usize = 8;

#[derive(Clone, Debug, Default)]
pub struct ScrubReport {
    /// Blobs to be repaired from other nodes.
    pub corrupt: Vec<BlobId>,
    /// Why a blob could not be checked, although it is not known to be damaged.
    pub failure: Option<(BlobId, StoreError)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SweepReport {
    pub removed_blobs: u64,
    pub removed_bytes: u64,
}

/// Verifies blobs at the background rate, and returns the results in their order.
pub(crate) async fn verify_all(files: &Files, blobs: Vec<BlobId>) -> Vec<Result<BlobDigest, StoreError>> {
    stream::iter(blobs).map(|blob| verify(files, blob)).buffered(BLOBS_AT_ONCE).collect().await
}

pub(crate) async fn scrub(files: &Files, blobs: &[BlobId]) -> ScrubReport {
    let results = verify_all(files, blobs.to_vec()).await;
    let mut report = ScrubReport::default();
    for (blob, result) in blobs.iter().zip(results) {
        match result {
            // Deleted since it was listed.
            Ok(_) | Err(StoreError::NotFound(_)) => {}
            Err(StoreError::Corrupt { .. }) => report.corrupt.push(*blob),
            Err(error) => report.failure = Some((*blob, error)),
        }
    }
    report
}

/// Verifies a blob. It counts as lost only if a second read fails too, as it would with a bad sector. Other failures, such as too many open
/// files, do not indicate damage to the blob.
async fn verify(files: &Files, blob: BlobId) -> Result<BlobDigest, StoreError> {
    verify_at(files, blob, Some(&*files.background)).await
}

pub(crate) async fn verify_at(
    files: &Files,
    blob: BlobId,
    pace: Option<&RateLimiter>,
) -> Result<BlobDigest, StoreError> {
    match files.store.verify_at(blob, pace).await {
        Err(error) if error.is_loss() => match files.store.verify_at(blob, pace).await {
            Err(error) if error.is_loss() => {
                tracing::error!(%blob, %error, "the disk has lost a stored blob");
                files.store.found_lost(blob);
                Err(StoreError::Corrupt { blob })
            }
            result => result,
        },
        result => result,
    }
}

/// The grace period allows an upload this slow to finish and propose its command, because its first copy can be complete long before the
/// last one.
const SLOWEST_BYTES_PER_MS: u64 = 1_000;

impl BlobStore {
    /// Whether a blob is too old to belong to an upload in progress. One that is known to have been committed needs no extra time.
    pub fn has_outlived_grace(&self, blob: BlobId, stat: BlobStat, grace_ms: u64, now_ms: u64) -> bool {
        let upload_ms = if self.is_confirmed(blob) { 0 } else { stat.length / SLOWEST_BYTES_PER_MS };
        stat.created_ms.saturating_add(grace_ms).saturating_add(upload_ms) <= now_ms
    }
}

pub(crate) async fn sweep(
    store: &BlobStore,
    unreferenced: Vec<BlobId>,
    grace_ms: u64,
    now_ms: u64,
) -> Result<SweepReport, StoreError> {
    let delete = |blob: BlobId| async move {
        let stat = store.stat(blob).filter(|stat| store.has_outlived_grace(blob, *stat, grace_ms, now_ms));
        let Some(stat) = stat else { return Ok(None) };
        store.delete(blob).await.map(|was_here| was_here.then_some(stat.length))
    };
    let results: Vec<Result<Option<u64>, StoreError>> =
        stream::iter(unreferenced).map(delete).buffer_unordered(BLOBS_AT_ONCE).collect().await;
    let mut report = SweepReport::default();
    for result in results {
        if let Some(length) = result? {
            report.removed_blobs += 1;
            report.removed_bytes += length;
        }
    }
    Ok(report)
}
