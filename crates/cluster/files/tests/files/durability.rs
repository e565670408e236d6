//! Durability: when blobs are synced, and how the store handles a full, broken or hanging disk.

use std::{io, sync::Arc, sync::atomic::Ordering};

use crate::support::*;
use flotilla_files::*;
use flotilla_supervised_tasks::Loops;
use futures::future::join_all;
use tokio::runtime::Handle;

fn open_faulty(directory: &std::path::Path) -> (BlobStore, Arc<FaultyDisk>) {
    let disk = Arc::new(FaultyDisk::default());
    let config = BlobStoreConfig { gate: disk.clone(), ..config(directory) };
    (BlobStore::open(config, Handle::current()).unwrap(), disk)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_small_blobs_share_a_sync() {
    let directory = tempfile::tempdir().unwrap();
    let (store, disk) = open_faulty(directory.path());
    disk.hold_syncs.store(true, Ordering::SeqCst);
    let uploads: Vec<_> = (0..200)
        .map(|number| {
            let store = store.clone();
            tokio::spawn(async move { put(&store, BlobId(number), &bytes_of(1_000, 1)).await })
        })
        .collect();
    wait_until("a batch waits for its sync", || disk.syncs.load(Ordering::SeqCst) >= 1).await;
    assert!(store.is_empty(), "nothing is visible or acknowledged before its sync");
    assert!(uploads.iter().all(|upload| !upload.is_finished()));
    disk.hold_syncs.store(false, Ordering::SeqCst);
    for upload in join_all(uploads).await {
        upload.unwrap().unwrap();
    }
    let counters = store.counters().snapshot();
    assert_eq!(counters.segment_appends, 200);
    assert!(counters.segment_syncs <= 20, "{} syncs for 200 blobs", counters.segment_syncs);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_write_waits_until_its_bytes_and_name_are_synced() {
    let directory = tempfile::tempdir().unwrap();
    let (store, disk) = open_faulty(directory.path());
    put(&store, BlobId(1), &bytes_of(1_000_000, 1)).await.unwrap();
    assert_eq!(disk.syncs.load(Ordering::SeqCst), 4, "the bytes, a new subfolder, and the two folders above it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_is_reported_and_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (store, disk) = open_faulty(directory.path());
    for operation in [DiskOperation::Create, DiskOperation::Write, DiskOperation::Sync, DiskOperation::Rename] {
        for size in [1_000, 1_000_000] {
            if size == 1_000 && operation == DiskOperation::Rename {
                continue; // Small blobs are not renamed.
            }
            let blob = BlobId(size as u128);
            *disk.failing.lock() = Some((operation, io::ErrorKind::StorageFull));
            let result = put(&store, blob, &bytes_of(size, 1)).await;
            // An existing segment does not need to be created.
            if !(operation == DiskOperation::Create && result.is_ok()) {
                // The disk has room, so a refused name is the fault of its folder.
                let is_name = matches!(operation, DiskOperation::Create | DiskOperation::Rename);
                let expected = if is_name { DiskLimit::Folder } else { DiskLimit::Space };
                let is_expected = matches!(result, Err(StoreError::Exhausted { limit, .. }) if limit == expected);
                assert!(is_expected, "{operation:?} {size}: {result:?}");
            }
            assert!(!store.contains(blob));
            *disk.failing.lock() = None;
            put(&store, blob, &bytes_of(size, 1)).await.expect("the disk is well again");
            assert!(store.delete(blob).await.unwrap());
        }
    }
    wait_until("no leftovers", || files_in(&directory.path().join("incoming")).is_empty()).await;
    assert!(store.counters().snapshot().writes_failed >= 7);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broken_disk_is_not_reported_as_full() {
    let directory = tempfile::tempdir().unwrap();
    let (store, disk) = open_faulty(directory.path());
    *disk.failing.lock() = Some((DiskOperation::Sync, io::ErrorKind::Other));
    let error = put(&store, BlobId(1), &bytes_of(10, 1)).await.unwrap_err();
    assert!(matches!(error, StoreError::Io { .. }));
    assert!(DiskProbe::new(&store).measure().await.is_err());
    *disk.failing.lock() = None;
    assert!(DiskProbe::new(&store).measure().await.is_ok());
}

/// The store's threads live as long as the store. Small and large blobs take different code paths.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_fails_one_write_but_kills_no_thread() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(FaultyDisk::default());
    let loops = Loops::default();
    let config = BlobStoreConfig { appenders: 1, gate: disk.clone(), loops: loops.clone(), ..config(directory.path()) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    for (thread, size) in [("blob-append-0", 1_000), ("tokio", 1_000_000)] {
        let before = BlobId(size);
        let during = BlobId(size + 1);
        let after = BlobId(size + 2);
        let bytes = bytes_of(size as usize, 1);
        put(&store, before, &bytes).await.unwrap();
        *disk.panics_in.lock() = Some(thread);
        put(&store, during, &bytes).await.unwrap_err();
        *disk.panics_in.lock() = None;
        put(&store, after, &bytes).await.unwrap();
        assert_eq!([before, during, after].map(|blob| store.contains(blob)), [true, false, true]);
    }
    let status = loops.statuses().into_iter().find(|status| status.name == "blob-append-0").unwrap();
    assert_eq!((status.restarts, status.last_failure.as_deref()), (1, Some("told to panic")));
    let probe = DiskProbe::new(&store);
    *disk.panics_in.lock() = Some("tokio");
    probe.measure().await.unwrap_err();
    *disk.panics_in.lock() = None;
    probe.measure().await.expect("a probe that panicked does not count as one that hangs");
    store.close().await;
    drop((store, probe));
    let store = open(directory.path());
    assert_eq!(store.len(), 4, "all that was acknowledged is there at the next start");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_probe_ties_up_only_one_thread() {
    let directory = tempfile::tempdir().unwrap();
    let (store, disk) = open_faulty(directory.path());
    disk.hold_syncs.store(true, Ordering::SeqCst);
    let probe = DiskProbe::new(&store);
    let hanging = tokio::spawn({
        let probe = probe.clone();
        async move { probe.measure().await }
    });
    wait_until("the probe hangs in its sync", || disk.syncs.load(Ordering::SeqCst) == 1).await;
    assert!(
        matches!(probe.measure().await, Err(StoreError::Io { source, .. }) if source.kind() == io::ErrorKind::TimedOut)
    );
    disk.hold_syncs.store(false, Ordering::SeqCst);
    hanging.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_that_would_eat_into_the_reserve_is_refused_early() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let free = store.free_bytes().unwrap();
    assert!(store.writer(BlobId(1), Some(free * 2)).err().is_some_and(|error| is_no_space(&error)));
    drop(store);
    let directory = tempfile::tempdir().unwrap();
    let config = BlobStoreConfig { reserve_bytes: u64::MAX / 2, ..config(directory.path()) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    assert!(store.writer(BlobId(1), None).err().is_some_and(|error| is_no_space(&error)));
}
