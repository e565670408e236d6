//! Uploads to several nodes, with every kind of node failure.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use crate::support::*;
use bytes::Bytes;
use flotilla_files::*;
use flotilla_model::Payload;
use futures::{StreamExt, stream};
use tokio::runtime::Handle;

fn ids(numbers: &[u64]) -> Vec<NodeId> {
    numbers.iter().map(|number| NodeId(*number)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_stores_identical_bytes_on_enough_nodes() {
    let fleet = fleet(3);
    for (blob, size) in [(1_u128, 0), (2, 70_000), (3, 5_000_000)] {
        let bytes = bytes_of(size, 4);
        let stored = fleet.files(1).upload(fleet.request(blob, 2, &[1, 2, 2, 3]), body(&bytes, 7_000)).await.unwrap();
        let digest = digest_of(&bytes);
        assert_eq!(stored, StoredBlob::plain(Sha256(digest.hash.0), digest.length, ids(&[1, 2])));
        for node in [1, 2] {
            assert_eq!(get(&fleet.node(node).store, BlobId(blob), ByteRange::ALL).await.unwrap(), bytes);
        }
        assert!(!fleet.node(3).store.contains(BlobId(blob)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_upload_stays_in_memory() {
    let fleet = fleet(3);
    for (blob, size, most, is_gathered) in [
        (1_u128, 0, 1_000, true),
        (2, 1_000, 1_000, true),
        (3, 1_001, 1_000, false),
        (4, GATHERED_MAX, GATHERED_MAX, true),
        (5, GATHERED_MAX + 1, GATHERED_MAX, false),
        (6, 0, 0, false),
    ] {
        let bytes = bytes_of(size, 4);
        let asked = fleet.node(2).asked.load(Ordering::SeqCst);
        let request = || UploadRequest { gathered_max: most, ..fleet.request(blob, 2, &[2, 3]) };
        let stored = fleet.files(1).upload(request(), body(&bytes, 700)).await.unwrap();
        assert_eq!((stored.sha256, stored.nodes), (sha256_of(&bytes), ids(&[1, 2])));
        assert_eq!(stored.gathered, is_gathered.then_some(bytes.clone()), "{size} of {most}");
        assert_eq!(fleet.node(1).store.contains(BlobId(blob)), !is_gathered, "{size} of {most}");
        assert_eq!(fleet.node(2).asked.load(Ordering::SeqCst) > asked, !is_gathered, "{size} of {most}");
        let wrong = UploadRequest { sha256: Some(Sha256([1; 32])), ..request() };
        let refused = fleet.files(1).upload(wrong, body(&bytes, 700)).await;
        assert!(matches!(refused, Err(UploadError::WrongChecksum { actual }) if actual == digest_of(&bytes)));
    }
    // Without a majority, the upload fails before a command is proposed.
    [2, 3].into_iter().for_each(|node| fleet.node(node).set(Mood::Unreachable));
    let request = UploadRequest { gathered_max: 1_000, ..fleet.request(7, 2, &[2, 3]) };
    let refused = fleet.files(1).upload(request, body(&bytes_of(10, 4), 700)).await;
    assert!(matches!(refused, Err(UploadError::TooFewNodes { .. })), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_is_verified_only_against_its_seal() {
    let fleet = fleet(1);
    let service = FileService::new(fleet.node(1).store.clone());
    for (blob, size) in [(1, 10_000), (2, 900_000)] {
        let bytes = bytes_of(size, 1);
        let right = crc32fast::hash(&bytes);
        let digest = digest_of(&bytes);
        let longer = BlobDigest { length: digest.length + 1, ..digest };
        let put = async |seal: Option<Seal>| {
            let (sealed, coming) = tokio::sync::oneshot::channel();
            match seal {
                Some(seal) => sealed.send(seal).unwrap(),
                None => drop(sealed),
            }
            service.handle_put(BlobId(blob), None, chunks(&bytes), Some(coming)).await
        };
        for (digest, checksum) in [(digest, right ^ 1), (longer, right)] {
            let refused = put(Some(Seal { digest, checksum })).await;
            assert!(matches!(refused, Err(StreamError::Store(StoreError::Unsealed { .. }))), "{refused:?}");
        }
        assert!(matches!(put(None).await, Err(StreamError::Aborted(_))));
        assert!(fleet.node(1).store.is_empty() || blob == 2);
        assert_eq!(put(Some(Seal { digest, checksum: right })).await.unwrap(), digest);
        assert_eq!(fleet.node(1).store.verify(BlobId(blob)).await.unwrap(), digest);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_copy_keeps_its_verified_bytes_but_leaves_no_file() {
    const PIECE: usize = 256 << 10;
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let (queue, mut remains) = tokio::sync::mpsc::channel(1);
    let service = FileService::new(store.clone()).with_remains(queue);
    // At least one byte must be missing, even if the client has sent everything.
    for (came, kept) in [(PIECE, 0), (4 * PIECE, 3 * PIECE), (4 * PIECE + 5, 3 * PIECE), (5 * PIECE + 9, 4 * PIECE)] {
        let bytes = bytes_of(came, 1);
        let broken = chunks(&bytes).chain(stream::iter([Err(StreamError::Aborted("cut".into()))]));
        assert!(service.handle_put(BlobId(1), None, broken, None).await.is_err());
        let found = match remains.try_recv() {
            Ok(remains) => collect(remains.chunks(), came).await.unwrap(),
            Err(_) => Bytes::new(),
        };
        assert!(found == bytes[..kept], "{} of {came} bytes are kept", found.len());
        assert!(store.is_empty() && files_in(&directory.path().join("incoming")).is_empty());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_files_can_be_read_directly_from_the_log() {
    let fleet = fleet(2);
    let bytes = bytes_of(5_000, 4);
    let carried = Payload::new(&bytes);
    let config = FilesConfig {
        carried: Arc::new(move |blob| (blob == BlobId(1)).then(|| carried.clone())),
        ..FilesConfig::default()
    };
    let files = fleet.files_with(1, config);
    for (range, expected) in [(ByteRange::ALL, 0..5_000), (ByteRange::new(7..7), 7..7), (ByteRange::new(9..99), 9..99)]
    {
        let request = ReadRequest { blob: BlobId(1), digest: digest_of(&bytes), range, holders: ids(&[1, 2]) };
        let download = files.read(request).await.unwrap();
        assert_eq!(download.length, expected.len() as u64);
        assert_eq!(collect(download.chunks, 9_999).await.unwrap(), bytes.slice(expected));
    }
}

/// The source sends nothing more until the other node has received all earlier bytes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bytes_from_a_slow_client_are_forwarded_before_the_chunk_is_full() {
    let fleet = fleet(2);
    let bytes = bytes_of(70_003, 4);
    let source = bytes.clone();
    let node = Arc::clone(fleet.node(2));
    // A new chunk starts within the second piece, and the third piece is shorter than a chunk.
    let pieces = [(0, 1_000), (1_000, 70_000), (70_000, 70_003)];
    let slow = stream::iter(pieces).then(move |(from, to)| {
        let source = source.clone();
        let node = Arc::clone(&node);
        async move {
            let came = || node.received.load(Ordering::SeqCst) == from as u64;
            wait_until("the other node has what came so far", came).await;
            Ok::<_, io::Error>(source.slice(from..to))
        }
    });
    let stored = fleet.files(1).upload(fleet.request(1, 2, &[2]), Box::pin(slow)).await.unwrap();
    assert_eq!(stored.nodes, ids(&[1, 2]));
    for node in [1, 2] {
        assert_eq!(get(&fleet.node(node).store, BlobId(1), ByteRange::ALL).await.unwrap(), bytes);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spare_node_takes_over_after_any_kind_of_replica_failure() {
    let bytes = bytes_of(3_000_000, 4);
    for mood in
        [Mood::Unreachable, Mood::FailsAfter(0), Mood::FailsAfter(1_000_000), Mood::HangsAfter(500_000), Mood::Garbles]
    {
        let fleet = fleet(3);
        fleet.node(2).set(mood);
        let stored = fleet.impatient_files(1).upload(fleet.request(1, 2, &[2, 3]), body(&bytes, 60_000)).await.unwrap();
        assert_eq!(stored.nodes, ids(&[1, 3]), "{mood:?}");
        assert_eq!(get(&fleet.node(3).store, BlobId(1), ByteRange::ALL).await.unwrap(), bytes);
        wait_until("the failed node holds nothing", || !fleet.node(2).store.contains(BlobId(1))).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_with_too_few_nodes_leaves_nothing_behind() {
    for (moods, wanted, reached) in [
        ([Mood::Unreachable, Mood::Unreachable], 2, 1),
        ([Mood::Healthy, Mood::Unreachable], 3, 2),
        ([Mood::FailsAfter(200_000), Mood::Healthy], 3, 2),
    ] {
        for size in [10_000, 2_000_000] {
            let fleet = fleet(3);
            fleet.node(2).set(moods[0]);
            fleet.node(3).set(moods[1]);
            let error =
                fleet.files(1).upload(fleet.request(1, wanted, &[2, 3]), body(&bytes_of(size, 1), 60_000)).await;
            match error {
                Err(UploadError::TooFewNodes { wanted: told, reached: got }) => {
                    assert!(told == wanted && got <= reached)
                }
                // A small upload completes before the link is cut.
                Ok(_) => assert!(size == 10_000 && moods[0] == Mood::FailsAfter(200_000)),
                other => panic!("{other:?}"),
            }
            if size > 10_000 {
                wait_until("nothing is left", || fleet.nodes.values().all(|node| node.store.is_empty())).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_with_too_few_candidates_fails_before_the_body_is_read() {
    let fleet = fleet(2);
    let never =
        stream::poll_fn(|_| -> std::task::Poll<Option<Result<Bytes, io::Error>>> { panic!("the body was read") });
    let result = fleet.files(1).upload(fleet.request(1, 3, &[2]), never).await;
    assert!(matches!(result, Err(UploadError::TooFewNodes { wanted: 3, reached: 2 })));
    assert_eq!(fleet.node(2).asked.load(Ordering::SeqCst), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_body_must_match_the_announced_length_and_checksum() {
    let fleet = fleet(2);
    let files = fleet.files(1);
    let bytes = bytes_of(500_000, 4);
    let with = |change: &dyn Fn(&mut UploadRequest)| {
        let mut request = fleet.request(1, 2, &[2]);
        change(&mut request);
        request
    };
    let wrong = files.upload(with(&|request| request.sha256 = Some(Sha256([1; 32]))), body(&bytes, 9_000)).await;
    assert!(matches!(wrong, Err(UploadError::WrongChecksum { actual }) if actual == digest_of(&bytes)));
    let wrong = files.upload(with(&|request| request.length = Some(500_001)), body(&bytes, 9_000)).await;
    assert!(matches!(wrong, Err(UploadError::WrongLength { announced: 500_001, actual: 500_000 })));
    for length in [None, Some(500_000)] {
        let limit = |request: &mut UploadRequest| (request.limit_bytes, request.length) = (499_999, length);
        let wrong = files.upload(with(&limit), body(&bytes, 9_000)).await;
        assert!(matches!(wrong, Err(UploadError::TooLarge { limit_bytes: 499_999 })));
    }
    wait_until("nothing is left", || fleet.nodes.values().all(|node| node.store.is_empty())).await;
    // Use a new id, since every upload has its own.
    let mut right = fleet.request(2, 2, &[2]);
    right.sha256 = Some(sha256_of(&bytes));
    right.length = Some(500_000);
    files.upload(right, body(&bytes, 9_000)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disconnecting_client_leaves_nothing_behind() {
    let fleet = fleet(2);
    let files = fleet.files(1);
    let broken = body(&bytes_of(900_000, 1), 50_000).chain(stream::iter([Err(io::ErrorKind::ConnectionReset.into())]));
    assert!(matches!(files.upload(fleet.request(1, 2, &[2]), broken).await, Err(UploadError::Source(_))));
    let request = fleet.request(2, 2, &[2]);
    let upload = tokio::spawn({
        let files = files.clone();
        async move { files.upload(request, body(&bytes_of(900_000, 1), 50_000).chain(stream::pending())).await }
    });
    wait_until("the replica is reached", || fleet.node(2).asked.load(Ordering::SeqCst) == 2).await;
    upload.abort();
    let folder = |node| fleet.node(node).store.directory().join("incoming");
    wait_until("nothing is left", || [1, 2].iter().all(|node| files_in(&folder(*node)).is_empty())).await;
    assert!(fleet.nodes.values().all(|node| node.store.is_empty()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_replica_slows_the_source_and_uses_little_memory() {
    let fleet = fleet(3);
    fleet.node(2).set(Mood::HangsAfter(1_000_000));
    let bytes = bytes_of(48 << 20, 2);
    let stored = fleet.impatient_files(1).upload(fleet.request(1, 2, &[2, 3]), body(&bytes, 16_384)).await.unwrap();
    assert_eq!(stored.nodes, ids(&[1, 3]));
    let peak = fleet.node(1).store.buffers().used_peak_bytes();
    assert!(peak <= 9 << 20, "{peak} bytes of buffers for one upload");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stalled_node_does_not_delay_uploads() {
    let fleet = fleet(3);
    fleet.node(2).set(Mood::HangsAfter(0));
    let bytes = bytes_of(20_000, 2);
    let hour = Duration::from_secs(3600);
    let config = FilesConfig { replica_stall_timeout: hour, replica_finish_timeout: hour, ..FilesConfig::default() };
    assert!(config.replica_patience < Duration::from_secs(2));
    let files = fleet.files_as_configured(1, config);
    let uploading = files.upload(fleet.request(1, 2, &[2, 3]), body(&bytes, 20_000));
    let stored = tokio::time::timeout(Duration::from_secs(60), uploading).await.unwrap().unwrap();
    assert_eq!(stored.nodes, ids(&[1, 3]));
    let counters = fleet.node(1).store.counters().snapshot();
    assert_eq!((counters.replica_replays, counters.replica_failures), (1, 0));
    fleet.node(2).set(Mood::Healthy);
    wait_until("the slow node holds nothing", || fleet.node(2).store.is_empty()).await;
}

fn chunks(bytes: &Bytes) -> ChunkStream {
    body(bytes, 60_000).map(|piece| piece.map_err(|error| StreamError::Aborted(error.to_string()))).boxed()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removal_that_overtakes_its_copy_still_takes_effect() {
    for size in [10_000, 2_000_000] {
        let directory = tempfile::tempdir().unwrap();
        let gate = Arc::new(FaultyDisk::default());
        let store =
            BlobStore::open(BlobStoreConfig { gate: gate.clone(), ..config(directory.path()) }, Handle::current());
        let store = store.unwrap();
        let service = FileService::new(store.clone());
        gate.hold_syncs.store(true, Ordering::SeqCst);
        let stored = tokio::spawn({
            let service = service.clone();
            async move { service.handle_put(BlobId(1), None, chunks(&bytes_of(size, 1)), None).await }
        });
        wait_until("the copy is being synced", || gate.syncs.load(Ordering::SeqCst) > 0).await;
        assert!(!service.handle_remove(BlobId(1)).await.unwrap());
        gate.hold_syncs.store(false, Ordering::SeqCst);
        assert!(matches!(stored.await.unwrap(), Err(StreamError::Store(StoreError::Removed(BlobId(1))))), "{size}");
        assert!(store.is_empty());
        assert!(files_below(&directory.path().join("large")).is_empty());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_abandoned_large_copy_leaves_no_file() {
    let directory = tempfile::tempdir().unwrap();
    let gate = Arc::new(FaultyDisk::default());
    let config = BlobStoreConfig { gate: gate.clone(), ..config(directory.path()) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    let mut writer = store.writer(BlobId(1), None).unwrap();
    writer.write(bytes_of(2_000_000, 1)).await.unwrap();
    gate.hold_syncs.store(true, Ordering::SeqCst);
    let finishing = tokio::spawn(writer.finish(None));
    wait_until("the blob is being synced", || gate.syncs.load(Ordering::SeqCst) > 0).await;
    finishing.abort();
    assert!(finishing.await.unwrap_err().is_cancelled());
    gate.hold_syncs.store(false, Ordering::SeqCst);
    let folder = |name| files_below(&directory.path().join(name));
    wait_until("nothing is left", || folder("incoming").is_empty() && folder("large").is_empty()).await;
    assert!(store.is_empty());
}
