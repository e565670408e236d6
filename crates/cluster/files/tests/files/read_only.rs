//! Reading the directory of a stopped node without changing it.

use std::fs;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use flotilla_files::*;

use crate::support::*;

const SIZES: [usize; 8] = [0, 1, 250_000, 250_001, 250_002, 250_003, 250_004, 700_000];

fn blob(size: usize) -> (BlobId, bytes::Bytes) {
    (BlobId(size as u128), bytes_of(size, size as u64))
}

/// The directory as a killed process leaves it: its last segments have no index.
async fn left_by_a_crash() -> tempfile::TempDir {
    let running = tempfile::tempdir().unwrap();
    let left = tempfile::tempdir().unwrap();
    let store = open(running.path());
    for (id, bytes) in SIZES.map(blob) {
        put(&store, id, &bytes).await.unwrap();
    }
    copy_folder(running.path(), left.path());
    left
}

fn everything(directory: &Path) -> Vec<(PathBuf, Vec<u8>, SystemTime)> {
    let mut found = vec![(directory.to_owned(), Vec::new(), directory.metadata().unwrap().modified().unwrap())];
    for path in files_in(directory) {
        if path.is_dir() {
            found.extend(everything(&path));
        } else {
            found.push((path.clone(), fs::read(&path).unwrap(), path.metadata().unwrap().modified().unwrap()));
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_blob_is_readable_and_crash_leftovers_are_untouched() {
    let directory = left_by_a_crash().await;
    let root = directory.path();
    fs::remove_file(root.join("lock")).unwrap();
    fs::write(root.join("incoming/half.part"), b"half").unwrap();
    let last = files_in(&root.join("segments")).pop().unwrap();
    fs::File::options().append(true).open(last).unwrap().write_all(b"a torn tail").unwrap();
    fs::write(root.join("segments/00000099.index"), b"an orphan").unwrap();
    let before = everything(root);
    let store = ReadOnlyStore::open(root).unwrap();
    for (id, bytes) in SIZES.map(blob) {
        let FoundCopy::Sound(copy) = store.find(id, digest_of(&bytes)).unwrap() else { panic!("{id} is not sound") };
        let mut read = Vec::new();
        copy.open(digest_of(&bytes)).unwrap().read_to_end(&mut read).unwrap();
        assert!(read == bytes, "{id}");
    }
    assert!(everything(root) == before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_blobs_are_distinguished_from_absent_ones() {
    let directory = left_by_a_crash().await;
    // Opening the store writes the indexes of all segments.
    open(directory.path()).close().await;
    for size in [250_001, 700_000] {
        damage(directory.path(), &blob(size).1[1000..1032]);
    }
    let find = |store: &ReadOnlyStore, size| store.find(blob(size).0, digest_of(&blob(size).1)).unwrap();
    let store = ReadOnlyStore::open(directory.path()).unwrap();
    assert!(matches!(find(&store, 250_001), FoundCopy::Damaged));
    assert!(matches!(find(&store, 700_000), FoundCopy::Damaged));
    assert!(matches!(find(&store, 250_002), FoundCopy::Sound(_)));
    assert!(matches!(find(&store, 77), FoundCopy::Absent));

    let nothing = directory.path().join("of-a-witness");
    assert!(matches!(find(&ReadOnlyStore::open(&nothing).unwrap(), 1), FoundCopy::Absent));
    assert!(!nothing.exists());
}
