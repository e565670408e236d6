//! On-disk corruption of large blobs.

use std::{fs::File, os::unix::fs::FileExt, path::PathBuf};

use crate::support::*;
use flotilla_files::*;
use proptest::{prelude::*, sample::Index};

const BLOB: BlobId = BlobId(1);

fn only_large(store: &BlobStore) -> PathBuf {
    files_below(&store.directory().join("large")).remove(0)
}

fn is_corrupt<T>(result: &Result<T, StreamError>) -> bool {
    matches!(result, Err(StreamError::Store(StoreError::Corrupt { blob: BLOB })))
}

async fn flip_and_read(length: usize, at: Index, mask: u8, bounds: [Index; 2]) {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let bytes = bytes_of(length, 1);
    put(&store, BLOB, &bytes).await.unwrap();
    let path = only_large(&store);
    let mut image = std::fs::read(&path).unwrap();
    let at = at.index(image.len());
    image[at] ^= mask;
    File::options().write(true).open(path).unwrap().write_all_at(&image[at..=at], at as u64).unwrap();

    let mut bounds = bounds.map(|bound| bound.index(length + 1));
    bounds.sort_unstable();
    let [start, end] = bounds;
    let part = get(&store, BLOB, ByteRange::new(start as u64..end as u64)).await;
    assert!(is_corrupt(&part) || part.unwrap() == bytes[start..end], "other bytes than were stored");
    let whole = get(&store, BLOB, ByteRange::ALL).await;
    assert!(is_corrupt(&whole) && store.is_damaged(BLOB), "byte {at} is another one, and nobody knows");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn no_read_returns_a_flipped_byte(
        length in 262_145..1_800_000_usize,
        at: Index,
        mask in 1..=u8::MAX,
        bounds: [Index; 2],
    ) {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        runtime.block_on(flip_and_read(length, at, mask, bounds));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_truncated_file_counts_as_damaged() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    for (blob, missing_bytes) in [(BlobId(1), 1), (BlobId(2), 500_000)] {
        put(&store, blob, &bytes_of(1_200_000, 1)).await.unwrap();
        let path = files_below(&directory.path().join("large")).pop().unwrap();
        let file = File::options().write(true).open(path).unwrap();
        file.set_len(file.metadata().unwrap().len() - missing_bytes).unwrap();
        assert!(matches!(store.reader(blob).await.err(), Some(StoreError::Corrupt { .. })));
    }
}

/// Older builds wrote only the contents.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_without_piece_checksums_is_read_and_verified() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(directory.path());
    let bytes = bytes_of(1_200_000, 1);
    put(&store, BLOB, &bytes).await.unwrap();
    let file = File::options().write(true).open(only_large(&store)).unwrap();
    file.set_len(bytes.len() as u64).unwrap();
    assert_eq!(get(&store, BLOB, ByteRange::new(300_000..900_000)).await.unwrap(), bytes[300_000..900_000]);
    assert_eq!(store.verify(BLOB).await.unwrap(), digest_of(&bytes));
    file.write_all_at(&[!bytes[600_000]], 600_000).unwrap();
    assert!(matches!(store.verify(BLOB).await, Err(StoreError::Corrupt { .. })));
    assert!(store.is_damaged(BLOB));
}

/// The number of bytes that this process has read from disks so far.
fn read_from_disk() -> u64 {
    let figures = std::fs::read_to_string("/proc/self/io").unwrap();
    figures.lines().find_map(|line| line.strip_prefix("read_bytes: ")).unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn verification_reads_the_disk_rather_than_the_page_cache() {
    // Avoid an in-memory file system, which has no disk to read.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let store = open(directory.path());
    let bytes = bytes_of(3_000_000, 1);
    put(&store, BLOB, &bytes).await.unwrap();
    // Read often enough for the blob to enter the page cache.
    for _ in 0..4 {
        assert_eq!(get(&store, BLOB, ByteRange::ALL).await.unwrap(), bytes);
    }
    for _ in 0..2 {
        let before = read_from_disk();
        store.verify(BLOB).await.unwrap();
        assert!(read_from_disk() >= before + bytes.len() as u64);
    }
}
