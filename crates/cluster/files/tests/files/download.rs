//! Reading from the local disk and from other nodes.

use crate::support::*;
use flotilla_files::*;

async fn fleet_with(bytes: &bytes::Bytes) -> (std::sync::Arc<Fleet>, ReadRequest) {
    let fleet = fleet(3);
    fleet.files(2).upload(fleet.request(1, 2, &[3]), body(bytes, 60_000)).await.unwrap();
    let holders = vec![NodeId(2), NodeId(3)];
    (fleet, ReadRequest { blob: BlobId(1), digest: digest_of(bytes), range: ByteRange::ALL, holders })
}

async fn read(files: &Files, request: ReadRequest) -> Result<bytes::Bytes, StreamError> {
    let download = files.read(request).await.expect("opens");
    let bytes = collect(download.chunks, 1 << 30).await?;
    assert_eq!(bytes.len() as u64, download.length);
    Ok(bytes)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_node_serves_any_file() {
    for size in [0, 50_000, 3_000_000] {
        let bytes = bytes_of(size, 3);
        let (fleet, request) = fleet_with(&bytes).await;
        for node in [1, 2, 3] {
            assert_eq!(read(&fleet.files(node), request.clone()).await.unwrap(), bytes, "node {node}, {size} bytes");
        }
        assert!(!fleet.node(1).store.contains(BlobId(1)), "serving is not keeping");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_download_resumes_from_the_next_holder() {
    let bytes = bytes_of(3_000_000, 3);
    for mood in [Mood::Unreachable, Mood::FailsAfter(1_200_000), Mood::HangsAfter(700_000)] {
        let (fleet, request) = fleet_with(&bytes).await;
        fleet.node(2).set(mood);
        assert_eq!(read(&fleet.impatient_files(1), request.clone()).await.unwrap(), bytes, "{mood:?}");
        let range = ByteRange::new(500_000..2_900_000);
        assert_eq!(
            read(&fleet.impatient_files(1), ReadRequest { range, ..request }).await.unwrap(),
            bytes[500_000..2_900_000],
            "{mood:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_holder_that_fails_after_delivering_bytes_is_tried_again() {
    let bytes = bytes_of(3_000_000, 3);
    let (fleet, request) = fleet_with(&bytes).await;
    [2, 3].iter().for_each(|node| fleet.node(*node).set(Mood::FailsAfter(700_000)));
    assert_eq!(read(&fleet.files(1), request).await.unwrap(), bytes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corruption_in_transit_is_detected_before_the_last_bytes_are_returned() {
    let bytes = bytes_of(3_000_000, 3);
    let (fleet, request) = fleet_with(&bytes).await;
    fleet.node(2).set(Mood::Garbles);
    assert!(matches!(read(&fleet.files(1), request).await, Err(StreamError::Damaged { blob: BlobId(1) })));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_node_serves_the_file_if_the_local_copy_is_damaged() {
    let bytes = bytes_of(40_000, 3);
    let (fleet, request) = fleet_with(&bytes).await;
    let segment = &files_in(&fleet.node(2).store.directory().join("segments"))[0];
    let mut image = std::fs::read(segment).unwrap();
    image[10_000] ^= 1;
    std::fs::write(segment, image).unwrap();
    assert_eq!(read(&fleet.files(2), request).await.unwrap(), bytes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_bytes_of_a_large_copy_are_never_served() {
    for size in [800_000, 3_000_000] {
        let bytes = bytes_of(size, 3);
        for (node, range) in [(1, 0..size), (1, 650_000..700_000), (2, 0..size), (2, 650_000..700_000)] {
            let (fleet, request) = fleet_with(&bytes).await;
            let damaged = &fleet.node(2).store;
            damage(damaged.directory(), &bytes[600_000..600_032]);
            let wanted = ReadRequest { range: ByteRange::new(range.start as u64..range.end as u64), ..request };
            let came = read(&fleet.files(node), wanted).await.unwrap();
            assert!(came == bytes[range.clone()], "node {node} gives other bytes for {range:?} of {size}");
            assert!(damaged.is_damaged(BlobId(1)), "the node that has it knows");

            fleet.files(2).repair(BlobId(1), digest_of(&bytes), &[NodeId(3)]).await.unwrap();
            assert_eq!(get(damaged, BlobId(1), ByteRange::ALL).await.unwrap(), bytes);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reading_an_unavailable_blob_returns_a_clear_error() {
    let bytes = bytes_of(100, 3);
    let (fleet, request) = fleet_with(&bytes).await;
    fleet.node(2).set(Mood::Unreachable);
    fleet.node(3).set(Mood::Unreachable);
    assert!(matches!(fleet.files(1).read(request.clone()).await.err(), Some(ReadError::NoHolder { tried: 2 })));
    let range = ByteRange::new(50..101);
    let beyond = fleet.files(2).read(ReadRequest { range, ..request }).await;
    assert!(matches!(beyond.err(), Some(ReadError::InvalidRange { length: 100 })));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_caller_that_verifies_the_hash_gets_each_copy_in_turn() {
    let bytes = bytes_of(3_000_000, 3);
    let (fleet, request) = fleet_with(&bytes).await;
    fleet.node(2).set(Mood::Garbles);
    let files = fleet.files(1);
    for (skipped, is_sound) in [(0, false), (1, true)] {
        let copy = files.read_copy(request.clone(), skipped).await.unwrap();
        assert_eq!(collect(copy.chunks, 1 << 30).await.unwrap() == bytes, is_sound);
    }
    assert!(files.read_copy(request, 2).await.is_err());
}
