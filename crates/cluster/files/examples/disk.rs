//! Benchmarks the blob store on the disk that holds FOLDER, to compare its options:
//! `cargo run --release -p flotilla-files --example disk -- FOLDER [large|small|read|start]…`
#![allow(clippy::print_stdout, clippy::unwrap_used, reason = "a tool for developers, at a terminal")]

use std::{
    fs::File,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use flotilla_files::*;
use futures::future::BoxFuture;
use futures::{StreamExt, future::join_all};
use tokio::{runtime::Handle, sync::oneshot};

const RUNS: usize = 3;
/// Enough runs of each kind to compare them to within a few per cent.
const READS: usize = 21;

#[tokio::main]
async fn main() {
    let mut arguments = std::env::args().skip(1);
    let folder = PathBuf::from(arguments.next().expect("a folder on the disk to measure"));
    let chosen: Vec<String> = arguments.collect();
    let wanted = |name: &str| chosen.is_empty() || chosen.iter().any(|choice| choice == name);
    if wanted("large") {
        for direct_io in [true, false] {
            for streams in [1, 4] {
                large(&folder, direct_io, streams).await;
            }
        }
    }
    if wanted("small") {
        for (direct_io, appenders) in [(true, 1), (true, 2), (true, 3), (false, 1), (false, 2)] {
            for (clients, size) in [(1, 64 << 10), (8, 64 << 10), (64, 64 << 10), (64, 1 << 10)] {
                small(&folder, direct_io, appenders, clients, size).await;
            }
        }
    }
    if wanted("read") {
        read(&folder).await;
    }
    if wanted("start") {
        start(&folder).await;
    }
}

fn open(folder: &Path, change: impl FnOnce(&mut BlobStoreConfig)) -> (tempfile::TempDir, BlobStore) {
    let directory = tempfile::tempdir_in(folder).unwrap();
    let mut config = BlobStoreConfig::new(directory.path());
    change(&mut config);
    let store = BlobStore::open(config, Handle::current()).unwrap();
    (directory, store)
}

fn random_bytes(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut bytes).unwrap();
    bytes.into()
}

/// User and system time of this process so far.
fn processor_time() -> Duration {
    let text = std::fs::read_to_string("/proc/self/stat").unwrap();
    // The process name is followed by the state, ten more fields, and then utime and stime in hundredths of a second.
    let fields: Vec<&str> = text.rsplit(')').next().unwrap().split_whitespace().collect();
    let ticks: u64 = fields[11..13].iter().map(|field| field.parse::<u64>().unwrap()).sum();
    Duration::from_millis(ticks * 10)
}

fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

async fn write_large(store: &BlobStore, blob: u128, source: &Bytes, total: usize, piece: usize) {
    let files = Files::new(NodeId(1), store.clone(), Arc::new(Nobody), FilesConfig::default(), Handle::current());
    let request = UploadRequest {
        blob: BlobId(blob),
        length: Some(total as u64),
        sha256: None,
        limit_bytes: u64::MAX,
        replicas: 1,
        candidates: vec![],
        gathered_max: 0,
    };
    let source = source.clone();
    let pieces = (0..total / piece).map(move |number| {
        let at = number * piece % source.len();
        Ok::<_, std::io::Error>(source.slice(at..at + piece))
    });
    files.upload(request, futures::stream::iter(pieces)).await.unwrap();
}

async fn large(folder: &Path, direct_io: bool, streams: usize) {
    let source = random_bytes(64 << 20);
    let total = (1 << 30) / streams;
    let mut speeds = Vec::new();
    let mut processor = Vec::new();
    for _ in 0..RUNS {
        let (_directory, store) = open(folder, |config| config.direct_io = direct_io);
        let begin = Instant::now();
        let used = processor_time();
        join_all((0..streams).map(|stream| write_large(&store, stream as u128, &source, total, 16 << 10))).await;
        speeds.push((1u64 << 30) as f64 / 1e6 / begin.elapsed().as_secs_f64());
        processor.push((processor_time() - used).as_secs_f64());
    }
    println!(
        "large: 1 GiB in {streams} uploads, direct {direct_io}: {:.0} MB/s, {:.2} s of processor",
        median(speeds),
        median(processor)
    );
}

async fn small(folder: &Path, direct_io: bool, appenders: usize, clients: usize, size: usize) {
    let bytes = random_bytes(size);
    let mut rates = Vec::new();
    let mut processor = Vec::new();
    let mut batch = 0.0;
    for _ in 0..RUNS {
        let (_directory, store) = open(folder, |config| (config.direct_io, config.appenders) = (direct_io, appenders));
        let next = Arc::new(AtomicU64::new(0));
        let begin = Instant::now();
        let used = processor_time();
        let workers = (0..clients).map(|_| {
            let store = store.clone();
            let next = Arc::clone(&next);
            let bytes = bytes.clone();
            tokio::spawn(async move {
                while begin.elapsed() < Duration::from_secs(2) {
                    let mut writer = store
                        .writer(BlobId(next.fetch_add(1, Ordering::Relaxed).into()), Some(bytes.len() as u64))
                        .unwrap();
                    writer.write(bytes.clone()).await.unwrap();
                    writer.finish(None).await.unwrap();
                }
            })
        });
        join_all(workers).await;
        let counters = store.counters().snapshot();
        rates.push(counters.blobs_written as f64 / begin.elapsed().as_secs_f64());
        processor.push((processor_time() - used).as_secs_f64() * 1e6 / counters.blobs_written as f64);
        batch = counters.segment_appends as f64 / counters.segment_syncs as f64;
        store.close().await;
    }
    println!(
        "small: {size} bytes, {clients} clients, direct {direct_io}, {appenders} appenders: {:.0}/s, {:.0} us of processor each, {batch:.1} a sync",
        median(rates),
        median(processor)
    );
}

/// Reads alternately with and without piece checksums; older builds wrote none.
async fn read(folder: &Path) {
    const BYTES: u64 = 1 << 30;
    const PART_BYTES: u64 = 64 << 20;
    let (directory, store) = open(folder, |_| {});
    write_large(&store, 1, &random_bytes(64 << 20), BYTES as usize, 16 << 10).await;
    let path = std::fs::read_dir(directory.path().join("large/by-id/001")).unwrap().next().unwrap().unwrap().path();
    let file = File::options().read(true).write(true).open(path).unwrap();
    let mut checksums = vec![0; (file.metadata().unwrap().len() - BYTES) as usize];
    file.read_exact_at(&mut checksums, BYTES).unwrap();

    let mut figures = [("checked", vec![], vec![]), ("unchecked", vec![], vec![])];
    for _ in 0..READS {
        let mut sums = [(Duration::ZERO, Duration::ZERO); 2];
        // Alternate part by part, so that other disk activity affects both kinds equally.
        for start in (0..BYTES).step_by(PART_BYTES as usize) {
            for (kind, (elapsed, processor)) in sums.iter_mut().enumerate() {
                if kind == 0 {
                    file.write_all_at(&checksums, BYTES).unwrap();
                } else {
                    file.set_len(BYTES).unwrap();
                }
                let begin = Instant::now();
                let used = processor_time();
                let range = ByteRange::new(start..start + PART_BYTES);
                let mut chunks = store.reader(BlobId(1)).await.unwrap().stream(range).unwrap();
                while let Some(chunk) = chunks.next().await {
                    chunk.unwrap();
                }
                *elapsed += begin.elapsed();
                *processor += processor_time() - used;
            }
        }
        for ((_, speeds, processors), (elapsed, processor)) in figures.iter_mut().zip(sums) {
            speeds.push(BYTES as f64 / 1e6 / elapsed.as_secs_f64());
            processors.push(processor.as_secs_f64());
        }
    }
    for (kind, speeds, processors) in figures {
        println!("read: 1 GiB, {kind}: {:.0} MB/s, {:.2} s of processor", median(speeds), median(processors));
    }
}

async fn start(folder: &Path) {
    const BLOBS: u64 = 1_000_000;
    let (directory, store) = open(folder, |_| {});
    let next = Arc::new(AtomicU64::new(0));
    let bytes = random_bytes(100);
    let begin = Instant::now();
    let workers = (0..256).map(|_| {
        let store = store.clone();
        let next = Arc::clone(&next);
        let bytes = bytes.clone();
        tokio::spawn(async move {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= BLOBS {
                    return;
                }
                let mut writer = store.writer(BlobId(number.into()), None).unwrap();
                writer.write(bytes.clone()).await.unwrap();
                writer.finish(None).await.unwrap();
            }
        })
    });
    join_all(workers).await;
    println!("start: {BLOBS} blobs of 100 bytes written at {:.0}/s", BLOBS as f64 / begin.elapsed().as_secs_f64());
    store.close().await;
    drop(store);
    let begin = Instant::now();
    let store = BlobStore::open(BlobStoreConfig::new(directory.path()), Handle::current()).unwrap();
    println!("start: opened with {} blobs in {:.2} s", store.len(), begin.elapsed().as_secs_f64());
    store.close().await;
    drop(store);
    for entry in std::fs::read_dir(directory.path().join("segments")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "index") {
            std::fs::remove_file(path).unwrap();
        }
    }
    let begin = Instant::now();
    let store = BlobStore::open(BlobStoreConfig::new(directory.path()), Handle::current()).unwrap();
    println!("start: opened with {} blobs and no index in {:.2} s", store.len(), begin.elapsed().as_secs_f64());
}

/// The replicator for a single-node cluster.
struct Nobody;

impl Replicator for Nobody {
    fn reaches(&self, _: NodeId) -> bool {
        false
    }

    fn put(
        &self,
        _: NodeId,
        _: BlobId,
        _: Option<u64>,
        _: ChunkStream,
        _: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::Unreachable("there is no other node".into())) })
    }

    fn get(&self, _: NodeId, _: BlobId, _: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::NotFound) })
    }

    fn remove(&self, _: NodeId, _: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move { Ok(()) })
    }
}
