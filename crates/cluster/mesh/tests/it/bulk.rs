//! Streams: complete streams arrive intact, all others end with an error, and memory use stays bounded.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_mesh::{CallError, Mesh, NotSentReason, Refusal, StreamError, UnknownReason};
use flotilla_model::NodeId;

use crate::common::*;

const PEER: NodeId = NodeId(2);
const MIB: usize = 1024 * 1024;

fn resident_kib() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

async fn upload(mesh: &Mesh, header: &'static str, mib: usize) -> Result<Bytes, CallError> {
    let mut stream = mesh.upload(PEER, header).await?;
    for number in 0..mib {
        stream.send(Bytes::from(vec![number as u8; MIB])).await?;
    }
    stream.finish(Bytes::new()).await
}

fn digest(mib: usize) -> Vec<u8> {
    let mut digest = ring::digest::Context::new(&ring::digest::SHA256);
    for number in 0..mib {
        digest.update(&vec![number as u8; MIB]);
    }
    digest.finish().as_ref().to_vec()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_may_end_with_a_trailer() {
    let (first, _second) = Cluster::over_tcp().pair().await;
    for trailer in ["", "of three words"] {
        let mut stream = first.mesh.upload(PEER, "trailer").await.unwrap();
        stream.send(Bytes::from_static(b"body")).await.unwrap();
        assert_eq!(stream.finish(trailer.into()).await.unwrap(), trailer);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_hundred_mib_are_transferred_each_way_with_bounded_memory() {
    let (first, second) = Cluster::over_tcp().pair().await;
    upload(&first.mesh, "warm up", 4).await.unwrap();
    let before = resident_kib();
    let answer = within("the upload", upload(&first.mesh, "big", 200)).await.unwrap();
    assert_eq!(answer, digest(200));
    assert_eq!(second.service.uploaded.load(Ordering::SeqCst), 204 * MIB);
    let (header, mut chunks) = first.mesh.download(PEER, "200").await.unwrap();
    assert_eq!(header, "200 MiB");
    let mut received = ring::digest::Context::new(&ring::digest::SHA256);
    while let Some(chunk) = within("a chunk", chunks.next()).await.unwrap() {
        received.update(&chunk);
    }
    assert_eq!(received.finish().as_ref(), digest(200));
    assert_eq!(chunks.received_bytes(), 200 * MIB as u64);
    assert_eq!(chunks.next().await, Ok(None), "the end repeats");
    let grown = resident_kib().saturating_sub(before);
    assert!(grown < 40 * 1024, "memory grew by {grown} KiB");
}

#[tokio::test]
async fn a_connection_is_reused_after_a_stream_ends_cleanly() {
    let cluster = Cluster::in_memory();
    let (first, second) = cluster.pair().await;
    upload(&first.mesh, "one", 1).await.unwrap();
    // With the secret changed on one side, a new connection would be refused.
    let other = flotilla_pki::ClusterSecret::generate().unwrap();
    second.secrets.publish(flotilla_pki::SecretSet::new(other));
    upload(&first.mesh, "two", 1).await.unwrap();
    let refused = upload(&first.mesh, "refuse at the end", 1).await.unwrap_err();
    assert_eq!(refused, CallError::Refused(Refusal::new(422, "no")));
    assert!(matches!(first.mesh.download(PEER, "missing").await, Err(CallError::Refused(_))));
    let (_, mut chunks) = first.mesh.download(PEER, "1").await.unwrap();
    while chunks.next().await.unwrap().is_some() {}
    upload(&first.mesh, "three", 1).await.unwrap();
    // An interrupted stream closes its connection.
    drop(first.mesh.upload(PEER, "four").await.unwrap());
    let refused = upload(&first.mesh, "five", 1).await.unwrap_err();
    assert!(matches!(refused, CallError::NotSent(NotSentReason::NotConnected(_))), "{refused}");
}

#[tokio::test]
async fn the_reader_of_a_dropped_or_aborted_upload_gets_an_error() {
    let (first, second) = Cluster::over_tcp().pair().await;
    let mut stream = first.mesh.upload(PEER, "dropped").await.unwrap();
    stream.send(Bytes::from(vec![1; 3 * MIB])).await.unwrap();
    drop(stream);
    wait_until("the reader sees it", || second.service.ends.lock().len() == 1).await;
    let mut stream = first.mesh.upload(PEER, "aborted").await.unwrap();
    stream.send(Bytes::from(vec![1; MIB])).await.unwrap();
    stream.abort(Refusal::new(499, "client went away")).await;
    wait_until("the reader sees it", || second.service.ends.lock().len() == 2).await;
    let ends = second.service.ends.lock().clone();
    assert!(ends[0].contains("cut off before the end"), "{ends:?}");
    assert!(ends[1].contains("client went away"), "{ends:?}");
    wait_until("no handler is left", || second.service.running() == 0).await;
}

#[tokio::test]
async fn the_sender_is_notified_if_the_receiver_fails_mid_stream() {
    let (first, second) = Cluster::over_tcp().pair().await;
    let refused = within("refused", upload(&first.mesh, "refuse at once", 300)).await.unwrap_err();
    assert_eq!(refused, CallError::Refused(Refusal::new(507, "full")));
    let panicked = within("panicked", upload(&first.mesh, "panic", 300)).await.unwrap_err();
    assert!(matches!(panicked, CallError::Unknown(UnknownReason::PeerFailed(_))), "{panicked}");
    let half = within("half read", upload(&first.mesh, "half", 300)).await.unwrap_err();
    assert!(matches!(half, CallError::Unknown(UnknownReason::PeerFailed(_))), "{half}");
    assert_eq!(second.service.uploaded.load(Ordering::SeqCst), 0);
    upload(&first.mesh, "fine", 1).await.unwrap();
}

#[tokio::test]
async fn a_failed_download_never_looks_like_a_shorter_successful_one() {
    let (first, second) = Cluster::over_tcp().pair().await;
    let missing = first.mesh.download(PEER, "missing").await.unwrap_err();
    assert_eq!(missing, CallError::Refused(Refusal::new(404, "no such blob")));
    assert!(matches!(first.mesh.download(PEER, "not started").await, Err(CallError::Refused(_))));
    for (header, expected) in [("6 abort", "disk read failed"), ("6 panic", "panicked")] {
        let (_, mut chunks) = first.mesh.download(PEER, header).await.unwrap();
        let error = loop {
            match within("a chunk", chunks.next()).await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("a broken stream must not end as whole"),
                Err(error) => break error,
            }
        };
        assert!(matches!(&error, StreamError::Aborted(refusal) if refusal.text.contains(expected)), "{error}");
        assert_eq!(chunks.next().await, Err(error), "the error repeats");
        assert_eq!(chunks.received_bytes(), 3 * MIB as u64);
    }
    let (_, mut chunks) = first.mesh.download(PEER, "1000").await.unwrap();
    chunks.next().await.unwrap();
    second.mesh.abort().await;
    let cut = loop {
        match within("a chunk", chunks.next()).await {
            Ok(Some(_)) => {}
            Ok(None) => panic!("a cut stream must not end as whole"),
            Err(error) => break error,
        }
    };
    assert!(matches!(cut, StreamError::Cut(_)), "{cut}");
}

#[tokio::test]
async fn dropping_the_reader_stops_the_sender() {
    let (first, second) = Cluster::over_tcp().pair().await;
    let (_, mut chunks) = first.mesh.download(PEER, "100000").await.unwrap();
    chunks.next().await.unwrap();
    assert_eq!(second.service.running(), 1);
    drop(chunks);
    wait_until("the sender stopped", || second.service.running() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_receiver_waits_for_a_sender_that_only_keeps_the_stream_alive() {
    let cluster = Cluster::in_memory();
    let (first, _second) = cluster.pair().await;
    for keeps_alive in [true, false] {
        let mut stream = first.mesh.upload(PEER, "trailer").await.unwrap();
        stream.flush().await.unwrap();
        for _ in 0..4 {
            // The clock is paused, so this passes simulated time.
            tokio::time::sleep(cluster.limits.bulk_stall_timeout / 2).await;
            if keeps_alive {
                stream.keep_alive().await.unwrap();
            }
        }
        assert_eq!(stream.finish("end".into()).await.is_ok(), keeps_alive);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stalled_receiver_blocks_the_sender_until_the_timeout() {
    let cluster = Cluster::in_memory();
    let (first, _second) = cluster.pair().await;
    let mut stream = first.mesh.upload(PEER, "hang").await.unwrap();
    let mut sent = 0;
    let error = loop {
        match stream.send(Bytes::from(vec![0; MIB])).await {
            Ok(()) => sent += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(error, StreamError::Stalled);
    assert!(sent <= 4, "{sent} MiB were buffered somewhere");
}

#[tokio::test]
async fn the_mesh_carries_as_many_concurrent_uploads_as_a_gateway_accepts() {
    let cluster = Cluster::in_memory();
    let (first, _second) = cluster.pair().await;
    let mut streams = Vec::new();
    for number in 0..300 {
        let opened = first.mesh.upload(PEER, "held").await;
        streams.push(opened.unwrap_or_else(|error| panic!("stream {number}: {error}")));
    }
    assert_eq!(first.mesh.bulk()[0].streams, 300);
}

#[tokio::test(start_paused = true)]
async fn concurrent_streams_are_limited() {
    let mut cluster = Cluster::in_memory();
    cluster.limits.bulk_uploads_max = 2;
    cluster.limits.bulk_downloads_max = 1;
    cluster.limits.bulk_stall_timeout = Duration::from_millis(200);
    let (first, _second) = cluster.pair().await;
    let streams = [first.mesh.upload(PEER, "a").await.unwrap(), first.mesh.upload(PEER, "b").await.unwrap()];
    assert_eq!(first.mesh.bulk()[0].streams, 2);
    let third = first.mesh.upload(PEER, "c").await.unwrap_err();
    assert_eq!(third, CallError::NotSent(NotSentReason::Deadline));
    let slow = first.mesh.download(PEER, "100").await.expect("downloads have places of their own");
    assert_eq!(first.mesh.bulk()[0].streams, 3);
    let second = first.mesh.download(PEER, "1").await.unwrap_err();
    assert_eq!(second, CallError::NotSent(NotSentReason::Deadline));
    drop(streams);
    upload(&first.mesh, "d", 1).await.expect("a slow reader holds up no upload");
    drop(slow);
    let long = first.mesh.upload(PEER, vec![0; 65 * 1024]).await.unwrap_err();
    assert!(matches!(long, CallError::NotSent(NotSentReason::TooLong { .. })));
}
