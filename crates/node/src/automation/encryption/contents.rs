//! Encrypts clear contents, and contents under a retiring key, into new blobs.
//!
//! One of a blob's holders converts it, and offers the copies to the other holders first. So the work is spread over the cluster, and the
//! contents stay where they are.

use std::ops::Bound;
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

/// Blobs up to this size are converted in batches. A larger one is committed alone, so that no finished blob waits for it.
const SMALL_BYTES: u64 = 1 << 20;
const SMALL_AT_A_TIME: usize = 8;
/// No further conversion joins a batch after this time.
const BATCH_TIME: Duration = Duration::from_secs(2);
/// The rate limit counts this much for each blob, because syncs and commands cost more than the bytes of a small file.
const OVERHEAD_BYTES: u64 = 64 << 10;
/// The conversion leaves this much space for uploads. It continues when the sweep has removed the old blobs.
const FREE_BYTES_MIN: u64 = 1 << 30;
/// The pause after a pass in which a conversion failed.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);
/// A pass scans all blobs. If it finds nothing, the pause limits its cost to 1 % of a processor.
const PAUSE_FACTOR: u32 = 100;

/// The node that converts a blob: one of its running holders, or any running node if only an object store has it.
fn converter(state: &State, blob: BlobId, row: &BlobRecord) -> Option<NodeId> {
    let running = state.members.values().filter(|member| member.is_full() && member.is_up()).map(|member| member.id);
    let able: Vec<NodeId> = running.filter(|node| row.holders.is_empty() || row.holders.contains(node)).collect();
    able.get(blob.0.checked_rem(able.len() as u128)? as usize).copied()
}

/// This node's next blobs after `after`: several small ones, or one large one.
fn next_batch(state: &State, node: NodeId, after: Option<BlobId>) -> Vec<BlobId> {
    let rows = state.contents.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    let is_due = |(blob, row): &(&BlobId, &BlobRecord)| {
        state.encryption.is_to_be_converted(state.contents.key_of(**blob))
            && converter(state, **blob, row) == Some(node)
    };
    let mut due = rows.filter(is_due).peekable();
    if let Some((blob, _)) = due.next_if(|(_, row)| row.length > SMALL_BYTES) {
        return vec![*blob];
    }
    due.take_while(|(_, row)| row.length <= SMALL_BYTES).take(CONVERSIONS_MAX).map(|(blob, _)| *blob).collect()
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
        let mut pause = LOOK_EVERY;
        loop {
            tokio::time::sleep(pause).await;
            pause = self.convert_all().await;
        }
    }

    /// Makes one pass over the blobs, and returns the pause before the next.
    async fn convert_all(&self) -> Duration {
        let (mut after, mut failures, mut pause) = (None, Failures::default(), LOOK_EVERY);
        loop {
            let (state, node, started) = (self.log.view().state, self.node, Instant::now());
            if encryption::left_to_convert(&state).contents == 0 || state.members.is_handed_over() {
                break;
            }
            if members::reserve_delaying_conversion(&state, now_ms()).is_some() {
                drop(state);
                tokio::time::sleep(LOOK_EVERY).await;
                continue;
            }
            let batch = tokio::task::spawn_blocking(move || next_batch(&state, node, after)).await.unwrap_or_default();
            if batch.is_empty() {
                pause += started.elapsed() * if after.is_none() { PAUSE_FACTOR } else { 0 };
                break;
            }
            after = self.convert_batch(batch, &mut failures).await;
        }
        let Some((blob, error)) = failures.first else {
            *self.conversion_failure.contents.lock() = None;
            return pause;
        };
        let (count, error) = (failures.count, format!("{error:#}"));
        tracing::warn!(count, first = %blob, error, "contents could not be encrypted under the current key and will be retried");
        FAILURE_PAUSE
    }

    /// Returns the last blob that was tried.
    async fn convert_batch(&self, batch: Vec<BlobId>, failures: &mut Failures) -> Option<BlobId> {
        let (started, mut last, mut done) = (Instant::now(), batch.first().copied(), Vec::new());
        let blobs = stream::iter(batch).take_while(|_| std::future::ready(started.elapsed() < BATCH_TIME));
        let mut results = blobs.map(|blob| async move { (blob, self.convert(blob).await) }).buffered(SMALL_AT_A_TIME);
        while let Some((blob, result)) = results.next().await {
            last = Some(blob);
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
        last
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
        let (to, download) = (request.blob, self.files.read_contents(location, ByteRange::ALL).await?);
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
        let (free_bytes, needed_bytes) = (self.files.store().free_bytes()?, length.saturating_add(FREE_BYTES_MIN));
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
