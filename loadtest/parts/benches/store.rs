//! Measures a store with many small blobs: its start, the memory of its index, and batches of copies from it. `STORE_BLOBS` sets their
//! number.
//!
//! The copies travel in memory and are recorded in no log, so their rate is an upper bound for repair.

#![allow(clippy::print_stdout, reason = "the figures are the benchmark's output")]

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use flotilla_files::{
    BATCH_BLOBS_MAX, BlobDigest, BlobId, BlobStore, BlobStoreConfig, ByteRange, ChunkStream, Files, FilesConfig,
    NodeId, ReplicaError, Replicator, Seal, Sha256,
};
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use crate::memory::resident_bytes;
use crate::runtime;

const BLOBS_VARIABLE: &str = "STORE_BLOBS";
/// Set for the second process, which opens the store in this folder. The first process would reuse freed memory.
const FOLDER_VARIABLE: &str = "STORE_FOLDER";
/// Enough to show that the benchmark works, and too few for a figure.
const BLOBS_DEFAULT: u64 = 512;
const COPIES_MAX: usize = 32 * BATCH_BLOBS_MAX;
const WRITERS: u64 = 512;
const CONTENTS: &[u8] = &[7; 100];

/// Returns whether this process was meant for this benchmark alone.
pub(crate) fn measure_alone() -> bool {
    if let Some(folder) = std::env::var_os(FOLDER_VARIABLE) {
        runtime().block_on(start_and_copy(Path::new(&folder)));
        return true;
    }
    let blobs = std::env::var(BLOBS_VARIABLE).ok().map(|text| text.parse().expect("STORE_BLOBS must be a number"));
    blobs.map(measure).is_some()
}

pub(crate) fn measure(blobs: u64) {
    let folder = tempfile::tempdir().unwrap();
    runtime().block_on(fill(folder.path(), blobs.max(BLOBS_DEFAULT)));
    let mut second = std::process::Command::new(std::env::current_exe().unwrap());
    assert!(second.env(FOLDER_VARIABLE, folder.path()).status().unwrap().success());
}

fn open(folder: &Path, name: &str) -> BlobStore {
    BlobStore::open(BlobStoreConfig::new(folder.join(name)), Handle::current()).unwrap()
}

fn digest() -> BlobDigest {
    let sha256 = ring::digest::digest(&ring::digest::SHA256, CONTENTS);
    BlobDigest::clear(Sha256(sha256.as_ref().try_into().unwrap()), CONTENTS.len() as u64)
}

async fn fill(folder: &Path, blobs: u64) {
    let store = open(folder, "holder");
    let digest = digest();
    let mut writers = JoinSet::new();
    for first in 0..WRITERS {
        let store = store.clone();
        writers.spawn(async move {
            for number in (first..blobs).step_by(WRITERS as usize) {
                store.put(BlobId(number.into()), digest, Bytes::from_static(CONTENTS)).await.unwrap();
            }
        });
    }
    writers.join_all().await;
    store.close().await;
}

async fn start_and_copy(folder: &Path) {
    let before = resident_bytes();
    let started = Instant::now();
    let holder = open(folder, "holder");
    // In a store that is an hour old, no blob waits for its confirmation.
    let opened = started.elapsed();
    let last = holder.iter_after(None).last().unwrap().0;
    while !holder.is_confirmed(last) {
        holder.confirm(|_| true);
    }
    // The allocator returns memory once it has been free for a second.
    if holder.len() as u64 > BLOBS_DEFAULT {
        tokio::time::sleep(Duration::from_secs(2)).await;
        flotilla_allocator::breathe();
    }
    let blobs = holder.len();
    let bytes = resident_bytes().saturating_sub(before);
    println!("store: {blobs} small blobs opened in {opened:.2?}, {} bytes for each blob", bytes / blobs as u64);

    let digest = digest();
    let copies: Vec<_> = holder.iter_after(None).take(COPIES_MAX).map(|(blob, _)| (blob, digest)).collect();
    let config = FilesConfig { background_bytes_per_second: Arc::new(|| u64::MAX), ..FilesConfig::default() };
    let files = Files::new(NodeId(2), open(folder, "receiver"), Arc::new(Holder(holder)), config, Handle::current());
    let started = Instant::now();
    for batch in copies.chunks(BATCH_BLOBS_MAX) {
        assert_eq!(files.repair_many(NodeId(1), batch, &[]).await.len(), batch.len());
    }
    let rate = copies.len() as f64 / started.elapsed().as_secs_f64();
    let syncs = files.store().counters().snapshot().segment_syncs;
    println!("store: {} blobs copied with {syncs} syncs, {rate:.0} a second", copies.len());
}

/// A node that only sends batches.
struct Holder(BlobStore);

impl Replicator for Holder {
    fn reaches(&self, _: NodeId) -> bool {
        true
    }

    fn put(
        &self,
        _: NodeId,
        _: BlobId,
        _: Option<u64>,
        _: ChunkStream,
        _: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::NotFound) })
    }

    fn get(&self, _: NodeId, _: BlobId, _: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::NotFound) })
    }

    fn get_many<'a>(&'a self, _: NodeId, blobs: &'a [BlobId]) -> BoxFuture<'a, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move { Ok(self.0.read_batch(blobs.to_vec())) })
    }

    fn remove(&self, _: NodeId, _: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move { Ok(()) })
    }
}
