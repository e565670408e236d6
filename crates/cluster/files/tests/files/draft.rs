//! Contents that are changed at any offset before they become a blob.

use std::path::{Path, PathBuf};

use flotilla_files::{BlobStore, BlobStoreConfig, StoreError};
use futures::TryStreamExt;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::runtime::Handle;

use crate::support::{SmallDisk, bytes_of, config, is_no_space, open};

const MIB: usize = 1 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn random_writes_reads_and_truncations_agree_with_a_vector() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let source = bytes_of(400_000, 1);
    let mut random = StdRng::seed_from_u64(1);
    let mut below = |end: usize| random.next_u64() as usize % end;
    let mut draft = store.draft();
    let mut expected = Vec::new();
    for round in 0..300 {
        // Some offsets are the boundaries of blocks.
        let offset = if round % 3 == 0 { below(24) << 17 } else { below(3 * MIB) };
        let length = 1 + below(300_000);
        expected.resize(expected.len().max(offset + length), 0);
        match below(10) {
            0 => {
                draft.truncate(offset as u64).await.unwrap();
                expected.truncate(offset);
                assert!(draft.length() <= offset as u64);
            }
            1..=3 => assert!(draft.read(offset as u64, length).await.unwrap() == expected[offset..offset + length]),
            _ => {
                let bytes = &source[below(100_000)..][..length];
                draft.write(offset as u64, bytes).await.unwrap();
                expected[offset..offset + length].copy_from_slice(bytes);
            }
        }
    }
    expected.truncate(draft.length() as usize);
    let chunks: Vec<_> = draft.into_chunks().try_collect().await.unwrap();
    assert!(chunks.concat() == expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gaps_are_known_until_they_are_filled_or_cut_off() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let mut draft = store.draft();
    for (offset, bytes, gap, ranges) in
        [(4, "ef", Some(0), 1), (0, "ab", Some(2), 2), (8, "i", Some(2), 3), (1, "bcd", Some(6), 2)]
    {
        draft.write(offset, bytes.as_bytes()).await.unwrap();
        assert_eq!((draft.first_gap(), draft.range_count()), (gap, ranges), "{bytes}");
    }
    draft.truncate(7).await.unwrap();
    assert_eq!((draft.first_gap(), draft.length()), (None, 6));
}

/// The handles of this process to files without a name in the directory.
fn nameless_files(directory: &Path) -> Vec<PathBuf> {
    let directory = directory.canonicalize().unwrap();
    let is_nameless =
        |target: PathBuf| target.starts_with(&directory) && target.to_string_lossy().ends_with("(deleted)");
    let handles = std::fs::read_dir("/proc/self/fd").unwrap().flatten().map(|entry| entry.path());
    handles.filter(|handle| std::fs::read_link(handle).is_ok_and(is_nameless)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_disk_gets_only_ciphertext_which_differs_for_each_write_and_goes_with_the_draft() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let mut draft = store.draft();
    let clear = vec![b'x'; 2 * MIB];
    let mut versions = Vec::new();
    for _ in 0..2 {
        draft.write(0, &clear).await.unwrap();
        let stored = std::fs::read(&nameless_files(directory.path())[0]).unwrap();
        assert!(stored.len() >= MIB && !stored[..MIB].windows(8).any(|bytes| bytes == b"xxxxxxxx"));
        versions.push(stored[1000..1032].to_vec());
    }
    assert_ne!(versions[0], versions[1]);
    drop(draft);
    assert!(nameless_files(directory.path()).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draft_does_not_use_the_reserve_of_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let disk = SmallDisk::new(directory.path(), 8 << 20);
    let config = BlobStoreConfig { gate: disk, reserve_bytes: 8 << 20, ..config(directory.path()) };
    let store = BlobStore::open(config, Handle::current()).unwrap();
    let written: Result<(), StoreError> = store.draft().write(0, &vec![1; 2 * MIB]).await;
    assert!(is_no_space(&written.unwrap_err()));
}
