//! Copies blobs to a reserve as they are stored, so without decrypting them: from the log, from a holder, or from an object store.
//!
//! This loop finds new blobs by their ids, which begin with a time. The comparison in `reporting` finds all others, such as the blobs of
//! long uploads, and damaged ones.

use std::sync::Arc;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_files::{BlobDigest, ByteRange, ReadError, ReadRequest, StoreError, StreamError};
use flotilla_model::{BlobId, State};
use futures::stream::FuturesUnordered;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

use super::fetch_queue::{BlobKind, FetchQueue};
use super::inventory::RANDOM_BITS;
use super::{PAUSE_FACTOR, Reserve};

/// A source that sends nothing for this long is abandoned. Between the nodes of one site, the limit is much shorter.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Carried contents stay in the state for about 250 ms. Afterwards each of them costs a round trip.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Blobs whose upload began within this time count as new.
const NEW_MS: u64 = 3_000;
/// The limit on carried contents that are written at the same time. They share syncs.
const WRITES_MAX: usize = 1024;
/// A failed transfer keeps its place for this long, so that a full disk or a lost link does not occupy a processor.
const FAILURE_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("no node that holds it can be reached")]
    NoSource,
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The failure that the reserve's reports name until its blob is no longer missing.
pub(super) struct FetchFailure {
    pub(super) blob: BlobId,
    pub(super) reason: String,
}

/// The blobs that are being written to a reserve's store, or to an object store. An erasure waits for those that have been deleted in the meantime.
#[derive(Clone, Default)]
pub(crate) struct RunningFetches(Arc<Mutex<Vec<BlobId>>>);

pub(crate) struct RunningFetch<'a>(&'a RunningFetches, BlobId);

impl RunningFetches {
    pub(crate) fn add(&self, blob: BlobId) -> RunningFetch<'_> {
        self.0.lock().push(blob);
        RunningFetch(self, blob)
    }

    /// Returns when the running fetches of blobs that `state` does not list have ended. A reserve stops at the next chunk.
    pub(crate) async fn settle(&self, state: &State) {
        let mut deleted = self.0.lock().clone();
        deleted.retain(|blob| !state.contents.contains(blob));
        while deleted.iter().any(|blob| self.0.lock().contains(blob)) {
            sleep(LOOK_EVERY).await;
        }
    }
}

impl Drop for RunningFetch<'_> {
    fn drop(&mut self) {
        let mut blobs = self.0.0.lock();
        if let Some(position) = blobs.iter().position(|blob| *blob == self.1) {
            blobs.swap_remove(position);
        }
    }
}

impl Reserve {
    pub(super) async fn keep_fetching(self: Arc<Self>) {
        self.until_reserve().await;
        // After a panic, the queue still counts the transfers of the previous run.
        *self.queue.lock() = FetchQueue::default();
        tokio::join!(self.write_carried(), self.work_off_queue(), self.verify_for_hand_overs());
    }

    async fn write_carried(&self) {
        loop {
            sleep(LOOK_EVERY).await;
            let due: Vec<BlobId> = {
                let view = self.consensus.view();
                view.state.contents.carried().iter().map(|(blob, _)| *blob).filter(|blob| self.lacks(*blob)).collect()
            };
            let write = |blob| async move {
                self.try_to_fetch(blob).await;
            };
            stream::iter(due).for_each_concurrent(WRITES_MAX, write).await;
        }
    }

    async fn work_off_queue(&self) {
        let mut transfers = FuturesUnordered::new();
        let mut next_look = Instant::now();
        loop {
            if Instant::now() >= next_look {
                let started = Instant::now();
                self.offer_new_blobs();
                next_look = Instant::now() + LOOK_EVERY.max(started.elapsed() * PAUSE_FACTOR);
            }
            for (blob, kind) in std::iter::from_fn(|| self.queue.lock().start()) {
                transfers.push(async move { (blob, kind, self.try_to_fetch(blob).await) });
            }
            tokio::select! {
                Some((blob, kind, has_succeeded)) = transfers.next() => self.queue.lock().finish(blob, kind, has_succeeded),
                () = sleep_until(next_look) => {}
            }
            tokio::task::consume_budget().await;
        }
    }

    fn offer_new_blobs(&self) {
        let view = self.consensus.view();
        let first = BlobId(u128::from(now_ms().saturating_sub(NEW_MS)) << RANDOM_BITS);
        for (blob, row) in view.state.contents.range(first..) {
            if self.lacks(*blob) && !view.state.contents.carried().contains(blob) {
                self.queue.lock().offer(*blob, BlobKind::of(row));
            }
        }
    }

    /// Returns false after a failure.
    async fn try_to_fetch(&self, blob: BlobId) -> bool {
        let Err(error) = self.fetch(blob).await else { return true };
        self.note_failure(blob, &error);
        sleep(FAILURE_PAUSE).await;
        false
    }

    fn note_failure(&self, blob: BlobId, error: &FetchError) {
        tracing::debug!(%blob, %error, "the reserve cannot fetch a blob yet");
        let is_disk_full = matches!(error, FetchError::Store(error) if error.is_disk_full());
        let reason = match is_disk_full {
            true => "the reserve's disk is full".to_owned(),
            false => format!("blob {blob} cannot be fetched: {error}"),
        };
        let mut failure = self.failure.lock();
        if is_disk_full || failure.as_ref().is_none_or(|failure| failure.blob == blob) {
            *failure = Some(FetchFailure { blob, reason });
        }
    }

    /// Succeeds if the blob is now on the disk with the right checksum, or has been deleted.
    async fn fetch(&self, blob: BlobId) -> Result<(), FetchError> {
        let _running = self.running.add(blob);
        let Some((request, is_carried)) = self.request_for(blob)? else { return Ok(()) };
        let digest = request.digest;
        let mut writer = self.files.store().replacing_writer(blob, digest)?;
        // An empty blob needs no source.
        let mut chunks = match digest.length {
            0 => stream::empty().boxed(),
            _ => self.files.read(request).await?.chunks,
        };
        while let Some(chunk) = chunks.next().await {
            if !self.consensus.view().state.contents.contains(&blob) {
                return Ok(());
            }
            let chunk = chunk?;
            if !is_carried {
                self.files.background_rate().acquire(chunk.len() as u64).await;
            }
            writer.write(chunk).await?;
        }
        writer.finish(Some(digest)).await?;
        Ok(())
    }

    /// Where to read a blob, and whether the log carries it. `None` if the blob is no longer missing.
    fn request_for(&self, blob: BlobId) -> Result<Option<(ReadRequest, bool)>, FetchError> {
        let view = self.consensus.view();
        let Some(row) = view.state.contents.get(&blob).filter(|_| self.lacks(blob)) else { return Ok(None) };
        let is_carried = view.state.contents.carried().contains(&blob);
        let mut holders: Vec<_> = row.holders.iter().copied().filter(|node| self.files.reaches(*node)).collect();
        // The holders share the load.
        match blob.0.checked_rem(holders.len() as u128) {
            Some(first) => holders.rotate_left(first as usize),
            None if is_carried || row.length == 0 || view.state.contents.objects().contains(&blob) => {}
            None => return Err(FetchError::NoSource),
        }
        let digest = BlobDigest::of(row);
        Ok(Some((ReadRequest { blob, digest, range: ByteRange::ALL, holders }, is_carried)))
    }
}
