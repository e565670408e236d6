//! Damage, repair, sweep and compaction.

use std::{path::Path, sync::Arc};

use crate::support::*;
use flotilla_files::*;

fn all_blobs(files: &Files) -> Vec<BlobId> {
    files.store().iter_after(None).map(|(blob, _)| blob).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flipped_bit_is_detected_and_repaired_from_another_holder() {
    let fleet = fleet(3);
    let files = fleet.files(1);
    for (blob, size) in [(10_u128, 5_000), (11, 800_000)] {
        let bytes = bytes_of(size, blob as u64);
        files.upload(fleet.request(blob, 2, &[2]), body(&bytes, 9_000)).await.unwrap();
        damage(fleet.node(1).store.directory(), &bytes[1_000..1_032]);
        assert!(matches!(fleet.node(1).store.verify(BlobId(blob)).await, Err(StoreError::Corrupt { .. })));
        let report = files.scrub(&all_blobs(&files)).await;
        assert_eq!(report.corrupt, [BlobId(blob)]);
        assert!(fleet.node(1).store.is_damaged(BlobId(blob)));
        // Partners and other nodes get either the good copy or an error.
        let read =
            |holders| ReadRequest { blob: BlobId(blob), digest: digest_of(&bytes), range: ByteRange::ALL, holders };
        let download = files.read(read(vec![NodeId(2)])).await.unwrap();
        assert_eq!(collect(download.chunks, 1 << 30).await.unwrap(), bytes);
        assert!(matches!(files.read(read(vec![])).await.err(), Some(ReadError::NoHolder { .. })));

        let repaired = files.repair(BlobId(blob), digest_of(&bytes), &[NodeId(3), NodeId(1), NodeId(2)]).await.unwrap();
        assert_eq!(repaired, Repaired { from: NodeId(2), digest: digest_of(&bytes) });
        assert_eq!(get(&fleet.node(1).store, BlobId(blob), ByteRange::ALL).await.unwrap(), bytes);
        let report = files.scrub(&all_blobs(&files)).await;
        assert!(report.corrupt.is_empty());
        assert!(report.failure.is_none());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transient_error_does_not_count_as_damage() {
    let fleet = fleet(2);
    let files = fleet.files(1);
    let blob = BlobId(1);
    let bytes = bytes_of(800_000, 1);
    files.upload(fleet.request(1, 2, &[2]), body(&bytes, 9_000)).await.unwrap();
    let path = files_below(&fleet.node(1).store.directory().join("large")).remove(0);
    let aside = fleet.node(1).store.directory().join("aside");
    std::fs::rename(&path, &aside).unwrap();
    // A symlink loop simulates any temporary failure to open the file.
    std::os::unix::fs::symlink(&path, &path).unwrap();
    let report = files.scrub(&[blob]).await;
    assert!(report.corrupt.is_empty() && report.failure.is_some(), "{report:?}");
    std::fs::rename(&aside, &path).unwrap();
    assert_eq!(files.scrub(&all_blobs(&files)).await.corrupt, []);
    std::fs::remove_file(&path).unwrap();
    assert!(files.store().reader(blob).await.is_err() && files.store().is_damaged(blob));
    assert_eq!(files.scrub(&all_blobs(&files)).await.corrupt, [blob]);
    files.repair(blob, digest_of(&bytes), &[NodeId(2)]).await.unwrap();
    assert_eq!(get(&fleet.node(1).store, blob, ByteRange::ALL).await.unwrap(), bytes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_for_damage_marks_corrupt_and_vanished_copies() {
    let fleet = fleet(1);
    let files = fleet.files(1);
    let store = &fleet.node(1).store;
    for (blob, size) in [(1_u128, 800_000), (2, 800_000), (3, 5_000), (4, 800_000)] {
        let bytes = bytes_of(size, blob as u64);
        files.upload(fleet.request(blob, 1, &[]), body(&bytes, 9_000)).await.unwrap();
        match blob {
            1 => std::fs::remove_file(files_below(&store.directory().join("large")).remove(0)).unwrap(),
            2 | 3 => damage(store.directory(), &bytes[1_000..1_032]),
            _ => {}
        }
    }
    for blob in 1..=5 {
        files.find_damage(BlobId(blob)).await.unwrap();
    }
    assert_eq!(Vec::from_iter(store.damaged()), [1, 2, 3].map(BlobId));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repair_from_corrupted_data_is_rejected() {
    let fleet = fleet(3);
    let bytes = bytes_of(400_000, 1);
    fleet.files(2).upload(fleet.request(5, 2, &[3]), body(&bytes, 50_000)).await.unwrap();
    fleet.node(2).set(Mood::Garbles);
    fleet.node(3).set(Mood::FailsAfter(100_000));
    let files = fleet.files(1);
    let result = files.repair(BlobId(5), digest_of(&bytes), &[NodeId(2), NodeId(3)]).await;
    assert!(matches!(result, Err(RepairError::NoHolder { node: NodeId(3), .. })), "{result:?}");
    assert!(!fleet.node(1).store.contains(BlobId(5)));
    fleet.node(3).set(Mood::Healthy);
    files.repair(BlobId(5), digest_of(&bytes), &[NodeId(2), NodeId(3)]).await.unwrap();
    assert_eq!(get(&fleet.node(1).store, BlobId(5), ByteRange::ALL).await.unwrap(), bytes);
    assert!(matches!(files.repair(BlobId(5), digest_of(&bytes), &[NodeId(1)]).await, Err(RepairError::NoCandidate)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_brings_exactly_the_intact_blobs_in_one_stream() {
    let fleet = fleet(2);
    let files = fleet.files(1);
    let holder = fleet.node(2);
    let sizes = [0, 5_000, 5_000, 5_000, 5_000, BATCHED_BYTES_MAX as usize + 1, BATCHED_BYTES_MAX as usize, 1];
    let mut copies = Vec::new();
    for (blob, size) in (0_u128..).zip(sizes) {
        let bytes = bytes_of(size, blob as u64 + 1);
        copies.push((BlobId(blob), put(&holder.store, BlobId(blob), &bytes).await.unwrap()));
    }
    // The holder's copies are damaged, gone and different, and the next one is too large.
    damage(holder.store.directory(), &bytes_of(5_000, 3)[1_000..1_032]);
    holder.store.delete(BlobId(3)).await.unwrap();
    copies[4].1 = copies[1].1;
    for mood in [Mood::FailsAfter(0), Mood::HangsAfter(0)] {
        holder.set(mood);
        assert_eq!(fleet.impatient_files(1).repair_many(NodeId(2), &copies, &[]).await, []);
    }
    holder.set(Mood::Healthy);
    let mut arrived = files.repair_many(NodeId(2), &copies, &[]).await;
    arrived.sort_unstable();
    assert_eq!((&arrived, all_blobs(&files)), (&[0, 1, 6, 7].map(BlobId).to_vec(), arrived.clone()));
    assert_eq!(files.verify_copies(&copies).await, arrived);
    assert_eq!(holder.asked.load(std::sync::atomic::Ordering::SeqCst), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreferenced_blobs_are_swept_only_after_the_grace_period() {
    let fleet = fleet(1);
    let files = fleet.files(1);
    for (blob, size) in [(1, 100), (2, 100), (3, 900_000)] {
        files.upload(fleet.request(blob, 1, &[]), body(&bytes_of(size, 1), 10_000)).await.unwrap();
    }
    let store = &fleet.node(1).store;
    let newest = store.list(None, 9).iter().map(|(_, stat)| stat.created_ms).max().unwrap();
    let unreferenced = || vec![BlobId(1), BlobId(3)];
    let early = files.sweep(unreferenced(), 60_000, newest + 50_000).await.unwrap();
    assert_eq!(early.removed_blobs, 0);
    let late = files.sweep(unreferenced(), 60_000, newest + 60_000).await.unwrap();
    assert_eq!((late.removed_blobs, late.removed_bytes), (1, 100), "a large one may still be sent to other nodes");
    let later = files.sweep(unreferenced(), 60_000, newest + 60_900).await.unwrap();
    assert_eq!((later.removed_blobs, later.removed_bytes), (1, 900_000));
    assert_eq!(store.list(None, 9).iter().map(|(blob, _)| blob.0).collect::<Vec<_>>(), [2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_previously_referenced_large_blob_gets_no_extra_grace_period() {
    let fleet = fleet(1);
    let files = fleet.files(1);
    for blob in 1..=2 {
        files.upload(fleet.request(blob, 1, &[]), body(&bytes_of(9 << 20, 1), 1 << 20)).await.unwrap();
    }
    let store = &fleet.node(1).store;
    let newest = store.list(None, 9).iter().map(|(_, stat)| stat.created_ms).max().unwrap();
    store.confirm(|blob| blob == BlobId(1));
    let swept = files.sweep(all_blobs(&files), 60_000, newest + 60_000).await.unwrap();
    assert_eq!(swept.removed_blobs, 1);
    assert!(!store.contains(BlobId(1)) && store.contains(BlobId(2)), "the other may still be on its way");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compaction_frees_the_space_of_deleted_blobs_and_keeps_the_rest() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let size_of = |path: &Path| files_in(path).iter().map(|file| file.metadata().unwrap().len()).sum::<u64>();
    for blob in 0..100_u128 {
        put(&store, BlobId(blob), &bytes_of(60_000, blob as u64)).await.unwrap();
    }
    for blob in (0..100).filter(|blob| blob % 5 != 0) {
        store.delete(BlobId(blob)).await.unwrap();
    }
    let segments = directory.path().join("segments");
    let before = size_of(&segments);
    let open_reader = store.reader(BlobId(0)).await.unwrap();
    let report = store.compact(usize::MAX).await.unwrap();
    assert!(report.segments_removed >= 3 && report.blobs_moved > 0 && report.segments_kept == 0, "{report:?}");
    assert!(size_of(&segments) < before / 2, "{} of {before} bytes left", size_of(&segments));
    assert_eq!(collect(open_reader.stream(ByteRange::ALL).unwrap(), 1 << 20).await.unwrap(), bytes_of(60_000, 0));
    let check = async |store: &BlobStore| {
        for blob in (0..100_u128).step_by(5) {
            assert_eq!(get(store, BlobId(blob), ByteRange::ALL).await.unwrap(), bytes_of(60_000, blob as u64));
        }
    };
    check(&store).await;
    store.close().await;
    drop(store);
    check(&open(directory.path())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_never_fail_while_compaction_moves_blobs() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    for blob in 0..60_u128 {
        put(&store, BlobId(blob), &bytes_of(60_000, blob as u64)).await.unwrap();
    }
    for blob in (0..60).filter(|blob| blob % 6 != 0) {
        store.delete(BlobId(blob)).await.unwrap();
    }
    let done = Arc::new(std::sync::atomic::AtomicBool::new(false));
    let reading = tokio::spawn({
        let store = store.clone();
        let done = done.clone();
        async move {
            let mut reads = 0;
            while !done.load(std::sync::atomic::Ordering::SeqCst) || reads < 20 {
                for blob in (0..60_u128).step_by(6) {
                    assert_eq!(get(&store, BlobId(blob), ByteRange::ALL).await.unwrap(), bytes_of(60_000, blob as u64));
                    reads += 1;
                }
            }
        }
    });
    let report = store.compact(usize::MAX).await.unwrap();
    assert!(report.segments_removed > 0);
    done.store(true, std::sync::atomic::Ordering::SeqCst);
    reading.await.unwrap();
}

#[test]
fn serving_a_batch_starts_few_threads() {
    let started = Arc::new(parking_lot::Mutex::new(0_usize));
    let counter = Arc::clone(&started);
    let mut builder = tokio::runtime::Builder::new_current_thread();
    // Idle threads end immediately, so nearly every blocking job shows as a new thread.
    builder.enable_all().thread_keep_alive(std::time::Duration::ZERO).on_thread_start(move || *counter.lock() += 1);
    builder.build().unwrap().block_on(async {
        let directory = tempfile::tempdir().unwrap();
        let store = open(directory.path());
        put(&store, BlobId(1), &bytes_of(96, 1)).await.unwrap();
        let before = *started.lock();
        let records = collect(store.read_batch(vec![BlobId(1); 256]), 1 << 20).await.unwrap();
        assert_eq!(records.len(), 256 * 100);
        assert!(*started.lock() - before <= 8);
    });
}
