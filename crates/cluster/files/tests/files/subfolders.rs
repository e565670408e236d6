//! Large blobs in subfolders, and in the one folder of releases before 0.10.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use crate::support::*;
use flotilla_files::*;
use tokio::runtime::Handle;

const LARGE: usize = 300_000;

/// The files in the old folder, and those in subfolders.
fn large_files(directory: &Path) -> (Vec<PathBuf>, Vec<PathBuf>) {
    let parent = directory.join("large/by-id");
    let subfolders = if parent.exists() { files_in(&parent) } else { Vec::new() };
    let old = files_in(&directory.join("large")).into_iter().filter(|path| *path != parent).collect();
    (old, subfolders.iter().flat_map(|folder| files_in(folder)).collect())
}

fn counts(directory: &Path) -> (usize, usize) {
    let (old, new) = large_files(directory);
    (old.len(), new.len())
}

/// Has blobs 1 and 2 in the old folder, and 3 and 4099 in the same subfolder.
async fn upgraded_store(directory: &Path) -> BlobStore {
    let earlier = open(directory);
    for blob in [1, 2] {
        put(&earlier, BlobId(blob), &bytes_of(LARGE, 1)).await.unwrap();
    }
    earlier.close().await;
    drop(earlier);
    for path in large_files(directory).1 {
        std::fs::rename(&path, directory.join("large").join(path.file_name().unwrap())).unwrap();
    }
    std::fs::remove_dir_all(directory.join("large/by-id")).unwrap();

    let disk = Arc::new(FaultyDisk::default());
    let config = BlobStoreConfig { gate: disk.clone(), ..config(directory) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    // The bytes and the folder are synced, and for a new subfolder also the two folders above it.
    for (blob, syncs) in [(3, 4), (4099, 2)] {
        put(&store, BlobId(blob), &bytes_of(LARGE, 1)).await.unwrap();
        assert_eq!(disk.syncs.swap(0, SeqCst), syncs, "blob {blob}");
    }
    assert_eq!((counts(directory), files_in(&directory.join("large/by-id/003")).len()), ((2, 2), 2));
    store
}

async fn reopen(store: BlobStore) -> BlobStore {
    let directory = store.directory().to_owned();
    store.close().await;
    drop(store);
    open(&directory)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blobs_are_read_and_removed_in_both_places() {
    let directory = tempfile::tempdir().unwrap();
    let store = reopen(upgraded_store(directory.path()).await).await;
    let bytes = bytes_of(LARGE, 1);
    let stopped = ReadOnlyStore::open(directory.path()).unwrap();
    for blob in [1, 2, 3, 4099].map(BlobId) {
        assert_eq!(get(&store, blob, ByteRange::ALL).await.unwrap(), bytes);
        assert!(stopped.has(blob, digest_of(&bytes)));
        assert!(matches!(stopped.find(blob, digest_of(&bytes)), Ok(FoundCopy::Sound(_))));
        assert!(store.delete(blob).await.unwrap());
    }
    store.wipe().await.unwrap();
    assert_eq!(counts(directory.path()), (0, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_blob_never_keeps_a_file_in_both_places() {
    let directory = tempfile::tempdir().unwrap();
    let store = reopen(upgraded_store(directory.path()).await).await;
    let bytes = bytes_of(LARGE, 1);
    put(&store, BlobId(1), &bytes).await.unwrap();
    assert_eq!(counts(directory.path()), (2, 2), "a repeated request keeps the first file");
    let replaced = large_files(directory.path()).0.remove(1);
    let mut writer = store.replacing_writer(BlobId(2), digest_of(&bytes)).unwrap();
    writer.write(bytes.clone()).await.unwrap();
    writer.finish(None).await.unwrap();
    assert_eq!(counts(directory.path()), (1, 3), "a replacement goes into a subfolder");
    // A crash has undone the removal of the damaged file.
    std::fs::write(replaced, b"damaged").unwrap();
    let store = reopen(store).await;
    assert_eq!(counts(directory.path()), (1, 3));
    assert_eq!(get(&store, BlobId(2), ByteRange::ALL).await.unwrap(), bytes);
}
