//! Encrypts clear contents, and contents under a retiring key, into new blobs.
//!
//! One of a blob's holders converts it, and offers the copies to the other holders first. So the work is spread over the cluster, and the
//! contents stay where they are.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_file_space::admission::ReplicaPlan;
use flotilla_file_space::new_id;
use flotilla_files::{ByteRange, Location, StoredBlob, UploadRequest};
use flotilla_model::{
    BlobId, BlobRecord, CONVERSIONS_MAX, Conversion, EncryptionChange, NodeId, State, contents, encryption, members,
};
use futures::{StreamExt, stream};

use super::super::{Automation, LOOK_EVERY};
use crate::automation::workers::BlobWorkers;
use crate::passes::{BatchLimit, BlobScan, PassKind, Pick, ids_after};

const CONVERSION: PassKind = PassKind { name: "conversion", ..PassKind::ON_DEMAND };
const BATCH: BatchLimit = BatchLimit { blobs: CONVERSIONS_MAX, bytes: 64 << 20 };
/// Blobs up to this size are converted in batches. A larger one is committed alone, so that no finished blob waits for it.
const SMALL_BYTES: u64 = 1 << 20;
const SMALL_AT_A_TIME: usize = 32;
/// No further conversion joins a command after this time.
const BATCH_TIME: Duration = Duration::from_secs(2);
/// The rate limit counts this much for each blob, because syncs and commands cost more than the bytes of a small file.
const OVERHEAD_BYTES: u64 = 64 << 10;
/// The conversion leaves this much space for uploads. It continues when the sweep has removed the old blobs.
const FREE_BYTES_MIN: u64 = 1 << 30;

/// This node's small and large blobs on the next page. `None` during a rest.
fn next_batch(scan: &mut BlobScan, state: &State, node: NodeId) -> Option<(Vec<BlobId>, Vec<BlobId>)> {
    let workers = BlobWorkers::of(state);
    let pick = |blob: BlobId, row: &BlobRecord| {
        let is_due = state.encryption.is_to_be_converted(row.key()) && workers.choose(blob, &row.holders) == Some(node);
        if is_due { Pick::Take { bytes: row.length } } else { Pick::Skip }
    };
    let batch = scan.search(now_ms(), BATCH, |after| state.contents.range(ids_after(after)), pick)?;
    Some(batch.into_iter().partition(|blob| state.contents.get(blob).is_some_and(|row| row.length <= SMALL_BYTES)))
}

/// A new blob that waits for its command.
struct Converted {
    conversion: Conversion,
    stored_ms: u64,
    /// Keeps the key from being retired.
    _stored: StoredBlob,
}

/// The blobs that a pass could not convert.
#[derive(Default)]
struct Failures {
    count: u64,
    first: Option<(BlobId, anyhow::Error)>,
}

impl Automation {
    pub(in crate::automation) async fn convert_contents(self) {
        let mut scan = self.passes.resume(CONVERSION);
        let mut failures = Failures::default();
        let mut keys = None;
        loop {
            let state = self.log.view().state;
            let passes = scan.finished_passes;
            let left = encryption::left_to_convert(&state).contents;
            let is_idle = left == 0 || state.members.is_handed_over() || !BlobWorkers::of(&state).contains(self.node);
            let digest = state.encryption.data_keys().digest();
            if is_idle {
                scan.idle(now_ms());
            } else if keys.replace(digest).is_some_and(|former| former != digest) {
                scan.begin_here();
            }
            let may_search = !is_idle && members::reserve_delaying_conversion(&state, now_ms()).is_none();
            let batch = may_search.then(|| next_batch(&mut scan, &state, self.node)).flatten();
            drop(state);
            if is_idle || scan.finished_passes != passes {
                self.end_conversion_pass(std::mem::take(&mut failures));
            }
            match batch {
                Some((small, large)) => {
                    self.passes.publish_backlog(&scan, left);
                    let has_advanced = self.convert_blobs(&small, &large, &mut failures).await;
                    scan.note(has_advanced, self.conversion_failure.contents.lock().clone());
                    tokio::task::yield_now().await;
                }
                None => tokio::time::sleep(LOOK_EVERY).await,
            }
            self.passes.publish(&scan, if is_idle { 0 } else { left });
        }
    }

    fn end_conversion_pass(&self, Failures { count, first }: Failures) {
        let Some((blob, error)) = first else {
            *self.conversion_failure.contents.lock() = None;
            return;
        };
        let error = format!("{error:#}");
        tracing::warn!(count, first = %blob, error, "contents could not be encrypted under the current key and will be retried");
    }

    /// Returns whether any of the blobs has been replaced.
    async fn convert_blobs(&self, small: &[BlobId], large: &[BlobId], failures: &mut Failures) -> bool {
        let mut tried = 0;
        while tried < small.len() {
            tried += self.convert_batch(small[tried..].to_vec(), failures).await;
        }
        for blob in large {
            self.convert_batch(vec![*blob], failures).await;
        }
        let state = self.log.view().state;
        small.iter().chain(large).any(|blob| !state.contents.contains(blob))
    }

    /// Converts the first blobs with one command, and returns how many it has tried.
    async fn convert_batch(&self, batch: Vec<BlobId>, failures: &mut Failures) -> usize {
        let started = Instant::now();
        let mut tried = 0;
        let mut done = Vec::new();
        let blobs = stream::iter(batch).take_while(|_| std::future::ready(started.elapsed() < BATCH_TIME));
        let mut results = blobs.map(|blob| async move { (blob, self.convert(blob).await) }).buffered(SMALL_AT_A_TIME);
        while let Some((blob, result)) = results.next().await {
            tried += 1;
            match result {
                Ok(converted) => done.extend(converted),
                Err(error) => self.note_failure(failures, blob, error),
            }
        }
        if let Some(stored_ms) = done.iter().map(|one| one.stored_ms).min() {
            let change = EncryptionChange::Convert(done.iter().map(|one| one.conversion.clone()).collect());
            // The next pass finds whatever this command does not convert.
            match self.change_encryption(change, stored_ms).await {
                Ok(()) => {}
                Err(ProposalError::Rejected(rejection)) => {
                    let error = anyhow::Error::from(rejection)
                        .context("the cluster refused the new blob: compare the nodes' clocks");
                    self.note_failure(failures, done[0].conversion.from, error);
                }
                Err(error) => tracing::debug!(%error, "converted contents are not recorded yet"),
            }
        }
        for Converted { conversion, .. } in &done {
            self.remove_if_needless(conversion).await;
        }
        tried
    }

    fn note_failure(&self, failures: &mut Failures, blob: BlobId, error: anyhow::Error) {
        *self.conversion_failure.contents.lock() =
            Some(format!("the contents {blob} could not be encrypted: {error:#}"));
        failures.count += 1;
        failures.first.get_or_insert((blob, error));
    }

    /// Removes a new blob whose contents were deleted, or converted by another node. It would delay erasures until the sweep removes it.
    async fn remove_if_needless(&self, Conversion { from, to, holders, .. }: &Conversion) {
        let state = self.log.view().state;
        // Without the old blob, the command has no effect even if it is applied later.
        let is_needless = !state.contents.contains(from) && !state.contents.contains(to);
        drop(state);
        if is_needless && let Err(error) = self.files.remove(*to, holders).await {
            tracing::debug!(blob = %to, %error, "leaving an unreferenced blob to the sweep");
        }
    }

    /// Returns `None` if the blob no longer exists.
    async fn convert(&self, from: BlobId) -> Result<Option<Converted>> {
        self.files.background_rate().acquire(OVERHEAD_BYTES).await;
        let Some((location, request)) = self.plan_conversion(from)? else { return Ok(None) };
        let to = request.blob;
        let download = self.files.read_contents(location, ByteRange::ALL).await?;
        let paced = download.chunks.then(|chunk| async move {
            self.files.background_rate().acquire(chunk.as_ref().map_or(0, |chunk| chunk.len() as u64)).await;
            chunk
        });
        let stored = self.files.upload(request, paced).await?;
        let ciphertext = stored.encryption.as_ref().context("this node has no data key")?.ciphertext;
        let conversion = Conversion { from, to, ciphertext, holders: stored.nodes.clone() };
        Ok(Some(Converted { conversion, stored_ms: now_ms(), _stored: stored }))
    }

    fn plan_conversion(&self, from: BlobId) -> Result<Option<(Location, UploadRequest)>> {
        let state = self.log.view().state;
        let contents = state.contents.contents_of(from);
        let (Some(row), Some(location), Some((length, sha256))) =
            (state.contents.get(&from), Location::of(&state, contents), state.contents.clear_digest(contents))
        else {
            return Ok(None);
        };
        let free_bytes = self.files.store().free_bytes()?;
        let needed_bytes = length.saturating_add(FREE_BYTES_MIN);
        ensure!(free_bytes >= needed_bytes, "the disk has {free_bytes} free bytes, but {needed_bytes} are needed");
        let blob = BlobId(new_id());
        let ReplicaPlan { replicas, mut candidates } = ReplicaPlan::plan(&state, self.node, blob)?;
        candidates.retain(|node| !state.steps_aside(*node));
        ensure!(
            !contents::would_lose_zone(&state, from, &[&[self.node], candidates.as_slice()].concat()),
            "only one zone is running, so the conversion waits for a second one"
        );
        // The new blob stays on the old holders, but one in this node's zone must not displace another zone.
        let is_near = |node: NodeId| {
            state.members.spans_zones() && state.members.zone_of(node) == state.members.zone_of(self.node)
        };
        candidates.sort_by_key(|node| !row.holders.contains(node) || is_near(*node));
        // The upload verifies the checksum, so damaged bytes never replace the contents.
        let sha256 = Some(sha256);
        let request = UploadRequest {
            blob,
            length: Some(length),
            sha256,
            limit_bytes: length,
            replicas,
            candidates,
            gathered_max: 0,
        };
        Ok(Some((location, request)))
    }
}
