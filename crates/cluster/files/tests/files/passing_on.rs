//! A node whose disk is full or fails passes its uploads on, and its probe finds the fault.

use std::io::ErrorKind;
use std::sync::atomic::Ordering::SeqCst;

use flotilla_files::*;
use flotilla_model::parameter_names::ZONE_LOSS;

use crate::support::*;
use crate::zones::Scene;

const BLOB: BlobId = BlobId(0);
const LARGE: usize = 3 << 20;

type Fault = fn(&FaultyDisk);

const FAULTS: [(&str, Fault); 5] = [
    ("full", |disk| disk.is_full.store(true, SeqCst)),
    ("no inodes", |disk| disk.lacks_inodes.store(true, SeqCst)),
    ("read-only", |disk| *disk.failing.lock() = Some((DiskOperation::Write, ErrorKind::ReadOnlyFilesystem))),
    ("fills up", |disk| *disk.failing.lock() = Some((DiskOperation::Write, ErrorKind::StorageFull))),
    ("failing sync", |disk| *disk.failing.lock() = Some((DiskOperation::Sync, ErrorKind::Other))),
];

async fn upload(scene: &Scene, length: usize) -> Result<Vec<u64>, UploadError> {
    let bytes = bytes_of(length, 1);
    let request = UploadRequest { gathered_max: GATHERED_MAX, ..scene.plan(BLOB) };
    let stored = scene.files(1).upload(request, body(&bytes, 60_000)).await?;
    assert_eq!(stored.sha256, sha256_of(&bytes));
    for node in &stored.nodes {
        assert_eq!(get(&scene.fleet.node(node.0).store, BLOB, ByteRange::ALL).await.unwrap(), bytes);
    }
    let mut holders: Vec<u64> = stored.nodes.iter().map(|node| node.0).collect();
    holders.sort_unstable();
    Ok(holders)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_is_passed_on_before_the_log_knows_of_the_fault() {
    for (name, fault) in FAULTS {
        for (members, length) in [("- - -", 100_000), ("- - -", LARGE), ("a a b", LARGE)] {
            let scene = Scene::of(members);
            fault(&scene.fleet.node(1).disk);
            let holders = upload(&scene, length).await;
            assert_eq!(holders.unwrap(), [2, 3], "{name}, {members}, {length}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spare_gets_its_copy_from_another_holder() {
    for mood in [Mood::Unreachable, Mood::FailsAfter(1 << 20)] {
        let scene = Scene::of("-f - - -");
        scene.fleet.node(2).set(mood);
        assert_eq!(upload(&scene, LARGE).await.unwrap(), [3, 4], "{mood:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn too_few_sound_disks_refuse_the_upload_and_keep_nothing() {
    for (members, faulty) in [("-", &[1][..]), ("- -", &[1]), ("- - -", &[1, 2]), ("- - -", &[1, 2, 3])] {
        for length in [100, 50_000, LARGE] {
            let scene = Scene::of(members);
            faulty.iter().for_each(|node| scene.fleet.node(*node).disk.is_full.store(true, SeqCst));
            let refused = upload(&scene, length).await;
            assert!(matches!(&refused, Err(UploadError::Store(error)) if is_no_space(error)), "{members}: {refused:?}");
            wait_until("no copy is left", || scene.stores_with(BLOB).is_empty()).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_file_travels_in_the_log_of_a_full_node() {
    for (members, holders) in [("- - -f", Some(vec![1, 2])), ("- -f -f", None), ("-f -f -f", None)] {
        assert_eq!(upload(&Scene::of(members), 100).await.ok(), holders, "{members}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_zone_is_treated_like_a_lost_one() {
    for (members, holders) in [("a a bf bf -w", [1, 2]), ("af af b b -w", [3, 4])] {
        assert_eq!(upload(&Scene::of(members), LARGE).await.unwrap(), holders);
        let refusing = Scene::of(members);
        refusing.set(ZONE_LOSS, "refuse");
        assert!(upload(&refusing, LARGE).await.is_err(), "{members}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_steps_aside_stores_only_what_no_other_node_can() {
    for (members, holders) in [("-f - -", [2, 3]), ("- -f -", [1, 3]), ("-f -", [1, 2]), ("-f -f -w", [1, 2])] {
        let scene = Scene::of(members);
        scene.fleet.nodes.values().for_each(|node| node.disk.is_full.store(false, SeqCst));
        assert_eq!(upload(&scene, 50_000).await.unwrap(), holders, "{members}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_probe_finds_each_fault() {
    let found = async |store: &BlobStore| {
        let mut watch = StoreWatch::default();
        watch.observe(&DiskProbe::new(store).sample().await, 0);
        watch.fault().map(ToString::to_string).unwrap_or_default()
    };
    let expected = ["is full", "out of inodes", "cannot be written", "is full", "cannot be written"];
    for ((name, fault), expected) in FAULTS.into_iter().zip(expected) {
        let fleet = fleet(1);
        assert_eq!(found(&fleet.node(1).store).await, "");
        fault(&fleet.node(1).disk);
        assert!(found(&fleet.node(1).store).await.contains(expected), "{name}");
    }

    // The probe itself renames nothing.
    let fleet = fleet(1);
    let store = &fleet.node(1).store;
    *fleet.node(1).disk.failing.lock() = Some((DiskOperation::Rename, ErrorKind::Other));
    for blob in 1..=3 {
        assert_eq!(found(store).await, "");
        put(store, BlobId(blob), &bytes_of(300_000, 1)).await.unwrap_err();
    }
    assert!(found(store).await.contains("several writes in a row have failed: cannot name a blob"));
    for (kind, cause) in [(ErrorKind::StorageFull, "another name in the folder"), (ErrorKind::QuotaExceeded, "quota")] {
        *fleet.node(1).disk.failing.lock() = Some((DiskOperation::Rename, kind));
        for blob in 1..=3 {
            put(store, BlobId(blob), &bytes_of(300_000, 1)).await.unwrap_err();
        }
        assert!(found(store).await.contains(cause), "{cause}");
    }

    std::fs::remove_dir_all(store.directory().join("large")).unwrap();
    assert!(found(store).await.contains("cannot be written"));
}
