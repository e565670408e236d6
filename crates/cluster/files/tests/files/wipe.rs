//! Wiping leaves no byte of a deleted blob in the store's files, and changes no other blob.

use std::path::Path;

use bytes::Bytes;
use flotilla_files::*;
use flotilla_model::BlobId;
use futures::future::join_all;
use tokio::runtime::Handle;

use crate::support::*;

const MARKER: &[u8] = b"ERASE-ME";
const LENGTHS: [usize; 6] = [8, 26, 3000, 9000, 200_000, 400_000];

/// Segments have their default size, so they stay open.
fn open_default(directory: &Path) -> BlobStore {
    let config = BlobStoreConfig { reserve_bytes: 0, appenders: 1, ..BlobStoreConfig::new(directory) };
    BlobStore::open(config, Handle::current()).unwrap()
}

/// Blobs with odd ids consist of the marker.
fn contents(blob: u128) -> Bytes {
    let length = LENGTHS[(blob / 2) as usize % LENGTHS.len()];
    if blob % 2 == 1 { MARKER.iter().copied().cycle().take(length).collect() } else { bytes_of(length, blob as u64) }
}

fn holds(directory: &Path, needle: &[u8]) -> bool {
    let files = ["segments", "large"].into_iter().flat_map(|folder| files_below(&directory.join(folder)));
    files.map(|file| std::fs::read(file).unwrap()).any(|bytes| bytes.windows(needle.len()).any(|part| part == needle))
}

async fn filled(directory: &Path) -> BlobStore {
    let store = open_default(directory);
    join_all((0..25).map(async |blob| put(&store, BlobId(blob), &contents(blob)).await.unwrap())).await;
    for blob in (1..25).step_by(2) {
        assert!(store.delete(BlobId(blob)).await.unwrap());
    }
    store
}

async fn assert_only_the_others_are_left(store: &BlobStore) {
    assert!(!holds(store.directory(), MARKER));
    assert!(!holds(store.directory(), &sha256_of(&contents(3)).0), "a short file can be guessed from its hash");
    assert_eq!(store.len(), 13);
    for blob in (0..25).step_by(2) {
        assert!(get(store, BlobId(blob), ByteRange::ALL).await.unwrap() == contents(blob), "{blob}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_segment_is_wiped_and_survives_the_loss_of_its_index() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("running");
    let copy = directory.path().join("copy");
    let store = filled(&place).await;
    assert!(holds(&place, MARKER));
    store.wipe().await.unwrap();
    assert_only_the_others_are_left(&store).await;

    copy_folder(&place, &copy);
    std::fs::remove_file(copy.join("segments/00000001.index")).unwrap();
    assert_only_the_others_are_left(&open_default(&copy)).await;

    put(&store, BlobId(27), &contents(27)).await.unwrap();
    store.delete(BlobId(27)).await.unwrap();
    store.wipe().await.unwrap();
    assert_only_the_others_are_left(&store).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_compaction_left_before_a_restart_is_wiped() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("running");
    let copy = directory.path().join("copy");
    filled(&place).await.compact(0).await.unwrap();
    copy_folder(&place, &copy);
    let store = open_default(&copy);
    assert!(holds(&copy, MARKER) && !store.contains(BlobId(3)));
    store.wipe().await.unwrap();
    assert_only_the_others_are_left(&store).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_blob_is_unconfirmed_until_the_state_has_listed_it() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("running");
    let copy = directory.path().join("copy");
    let store = open_default(&place);
    for blob in [0, 2, 10] {
        put(&store, BlobId(blob), &contents(blob)).await.unwrap();
    }
    store.confirm(|blob| blob == BlobId(2));
    assert_eq!([0, 2, 10].map(|blob| store.is_confirmed(BlobId(blob))), [false, true, false]);
    copy_folder(&place, &copy);
    let restarted = open_default(&copy);
    assert!([0, 2, 10].iter().all(|blob| restarted.contains(BlobId(*blob)) && !restarted.is_confirmed(BlobId(*blob))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_segment_with_a_hard_link_keeps_its_records() {
    let directory = tempfile::tempdir().unwrap();
    let store = filled(&directory.path().join("running")).await;
    let link = directory.path().join("link");
    std::fs::hard_link(store.directory().join("segments/00000001.segment"), &link).unwrap();
    let markers = || std::fs::read(&link).unwrap().windows(MARKER.len()).filter(|part| *part == MARKER).count();
    let before = markers();
    assert!(store.wipe().await.is_err());
    store.compact(1).await.unwrap();
    assert_eq!(markers(), before);
}
