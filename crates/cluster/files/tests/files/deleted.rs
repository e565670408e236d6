//! The next compaction reclaims the space of deleted small blobs, with few writes.

use std::{io, path::Path, sync::Arc, sync::atomic::Ordering};

use crate::support::*;
use flotilla_files::*;
use futures::future::join_all;
use tokio::runtime::Handle;

const MIB: u64 = 1 << 20;

/// Opens a store with the default segment size, so that segments stay open.
fn open_with(directory: &Path, gate: Arc<dyn DiskGate>, reserve_bytes: u64) -> BlobStore {
    let config = BlobStoreConfig { gate, reserve_bytes, appenders: 1, ..BlobStoreConfig::new(directory) };
    BlobStore::open(config, Handle::current()).unwrap()
}

fn used_bytes(directory: &Path) -> u64 {
    u64::MAX - SmallDisk::new(&directory.join("segments"), u64::MAX).free()
}

async fn fill(store: &BlobStore, count: u128, length: usize) {
    let put = async |blob| put(store, BlobId(blob), &bytes_of(length, blob as u64)).await.unwrap();
    join_all((0..count).map(put)).await;
}

async fn delete(store: &BlobStore, blobs: impl Iterator<Item = u128>) {
    for blob in blobs {
        assert!(store.delete(BlobId(blob)).await.unwrap());
    }
}

async fn assert_holds_exactly(store: &BlobStore, blobs: impl Iterator<Item = u128>, length: usize) {
    let listed: Vec<_> = store.list(None, usize::MAX).into_iter().map(|(blob, _)| blob.0).collect();
    assert_eq!(listed, blobs.collect::<Vec<_>>());
    for blob in listed {
        assert!(get(store, BlobId(blob), ByteRange::ALL).await.unwrap() == bytes_of(length, blob as u64), "{blob}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_segment_is_removed_when_its_last_blob_is_deleted() {
    for length in [0, 100, 250_000] {
        let directory = tempfile::tempdir().unwrap();
        let store = open_with(directory.path(), Arc::new(OpenGate), 0);
        fill(&store, 20, length).await;
        delete(&store, 0..20).await;
        store.compact(usize::MAX).await.unwrap();
        assert_eq!(used_bytes(directory.path()), 0, "blobs of {length} bytes");
        put(&store, BlobId(20), &bytes_of(length, 20)).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_with_holes_survives_a_crash_and_the_loss_of_its_index() {
    let directory = tempfile::tempdir().unwrap();
    let length = 250_000;
    let place = directory.path().join("running");
    let store = open_with(&place, Arc::new(OpenGate), 0);
    fill(&store, 40, length).await;
    let before = used_bytes(&place);
    delete(&store, (0..40).step_by(10)).await;
    assert_eq!(store.compact(usize::MAX).await.unwrap().blobs_moved, 0);
    let freed = before - used_bytes(&place);
    assert!(freed > 4 * (length as u64 - 12_000), "{freed} bytes were freed");

    for keeps_index in [true, false] {
        let copy = directory.path().join(keeps_index.to_string());
        copy_folder(&place, &copy);
        std::fs::write(copy.join("segments/00000001.next"), b"torn").unwrap();
        if !keeps_index {
            std::fs::remove_file(copy.join("segments/00000001.index")).unwrap();
        }
        assert_holds_exactly(&open(&copy), (0..40).filter(|blob| blob % 10 != 0), length).await;
        assert_eq!(files_in(&copy.join("segments")).len(), 2);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_holes_are_punched_before_the_index_is_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(FaultyDisk::default());
    let store = open_with(directory.path(), disk.clone(), 0);
    fill(&store, 20, 100_000).await;
    delete(&store, 3..4).await;
    *disk.failing.lock() = Some((DiskOperation::Rename, io::ErrorKind::Other));
    store.compact(usize::MAX).await.unwrap_err();
    store.close().await;
    drop(store);
    assert_holds_exactly(&open(directory.path()), 0..20, 100_000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn holes_are_punched_on_a_disk_without_room_for_the_new_index() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(FaultyDisk::default());
    let store = open_with(directory.path(), disk.clone(), 0);
    fill(&store, 20, 100_000).await;
    let before = used_bytes(directory.path());
    delete(&store, 3..5).await;
    *disk.failing.lock() = Some((DiskOperation::Rename, io::ErrorKind::StorageFull));
    store.compact(usize::MAX).await.unwrap();
    assert!(before - used_bytes(directory.path()) > 170_000);
    assert!(directory.path().join("segments/00000001.index").exists());
    store.close().await;
    drop(store);
    assert_holds_exactly(&open(directory.path()), (0..3).chain(5..20), 100_000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_is_rewritten_if_punching_holes_does_not_help() {
    for (length, has_holes) in [(2_000, true), (100_000, false)] {
        let directory = tempfile::tempdir().unwrap();
        let disk = Arc::new(FaultyDisk::default());
        *disk.failing.lock() = (!has_holes).then_some((DiskOperation::Punch, io::ErrorKind::Unsupported));
        let store = open_with(directory.path(), disk.clone(), 0);
        fill(&store, 200, length).await;
        let before = used_bytes(directory.path());
        delete(&store, (0..200).step_by(8)).await;
        assert_eq!(store.compact(usize::MAX).await.unwrap().blobs_moved, 0, "an eighth is not worth the writes");
        // The dead byte count survives a restart. Blobs that reappear are swept again.
        store.close().await;
        drop(store);
        let store = open_with(directory.path(), disk, 0);
        delete(&store, (0..200).step_by(4).filter(|blob| store.contains(BlobId(*blob)))).await;
        assert_eq!(store.compact(usize::MAX).await.unwrap().blobs_moved, 150);
        let after = used_bytes(directory.path());
        assert!(after < before * 9 / 10, "{after} of {before} bytes");
        assert_eq!(store.compact(usize::MAX).await.unwrap(), CompactionReport::default());
        assert_holds_exactly(&store, (0..200).filter(|blob| blob % 4 != 0), length).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_larger_than_the_reserve_can_be_compacted_on_a_full_disk() {
    let directory = tempfile::tempdir().unwrap();
    let length = 4_000;
    let reserve_bytes = 4 * MIB;
    let store = open_with(directory.path(), Arc::new(OpenGate), 0);
    fill(&store, 2_000, length).await;
    store.close().await;
    drop(store);
    let disk = SmallDisk::new(directory.path(), used_bytes(directory.path()) + reserve_bytes);
    let store = open_with(directory.path(), disk.clone(), reserve_bytes);
    let upload = async || put(&store, BlobId(2_000), &bytes_of(length, 2_000)).await;
    delete(&store, (1..2_000).step_by(10)).await;
    assert!(upload().await.is_err_and(|error| is_no_space(&error)));
    store.compact(usize::MAX).await.unwrap();
    upload().await.unwrap();
    let lowest = disk.lowest_bytes.load(Ordering::SeqCst);
    assert!(lowest >= reserve_bytes / 2, "only {lowest} bytes were left");
    assert_holds_exactly(&store, (0..=2_000).filter(|blob| blob % 10 != 1), length).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_is_freed_even_if_there_was_no_room_for_its_index() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    for blob in 0..12 {
        put(&store, BlobId(blob), &bytes_of(250_000, blob as u64)).await.unwrap();
    }
    let is_index = |path: &std::path::PathBuf| path.extension().is_some_and(|extension| extension == "index");
    for index in files_in(&directory.path().join("segments")).into_iter().filter(is_index) {
        std::fs::write(index, b"").unwrap();
    }
    delete(&store, (0..12).filter(|blob| blob % 3 != 0)).await;
    assert_eq!(store.compact(usize::MAX).await.unwrap().segments_kept, 0);
    assert!(used_bytes(directory.path()) < 5 * 250_000);
    assert_holds_exactly(&store, (0..12).step_by(3), 250_000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn short_lived_files_are_rarely_rewritten() {
    let directory = tempfile::tempdir().unwrap();
    let length = 60_000;
    let store = open_with(directory.path(), Arc::new(OpenGate), 0);
    let mut moved = 0;
    // Each round represents a minute, and a file is kept for ten rounds.
    for round in 0..40 {
        for blob in round * 5..round * 5 + 5 {
            put(&store, BlobId(blob), &bytes_of(length, blob as u64)).await.unwrap();
        }
        delete(&store, (round * 5..round * 5 + 5).filter_map(|blob| blob.checked_sub(50))).await;
        moved += store.compact(usize::MAX).await.unwrap().blobs_moved;
        let used = used_bytes(directory.path());
        assert!(used < 60 * length as u64, "{used} bytes in round {round}");
    }
    assert!(moved <= 200 / 3, "{moved} of 200 blobs were moved");
}
