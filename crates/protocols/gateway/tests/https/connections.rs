//! Connections: limits, stalled clients and graceful shutdown.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use crate::raw::connect;
use crate::rig::{HANG_DEADLINE, NEVER, Rig, bytes_of, rig, rig_with, wait_until};

fn open(rig: &Rig) -> u64 {
    rig.metrics.connections_open.load(Ordering::Relaxed)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_body_times_out() {
    let rig = rig_with(1, |config| config.body_timeout = Duration::from_millis(300)).await;
    let mut raw = connect(&rig).await.unwrap();
    raw.head("PUT /files/a", "Content-Length: 100000\r\n").await;
    raw.write("hello").await;
    assert_eq!(raw.status().await, 408);
    rig.nodes.settle(&rig.log, 0).await;
    assert!(rig.log.file("a").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_headers_time_out() {
    let rig = rig_with(1, |config| {
        // The clock that actix uses for this timeout may lag by half a second.
        config.header_timeout = Duration::from_secs(1);
    })
    .await;
    rig.log.set("Gateway.idleTimeout", "1");
    let mut silent = connect(&rig).await.unwrap();
    let mut slow = connect(&rig).await.unwrap();
    slow.write("GET /files/ HTTP/1.1\r\nHo").await;
    silent.until_closed().await;
    slow.until_closed().await;

    // Start the headers of a second request. actix itself would wait forever for the rest.
    let mut second = connect(&rig).await.unwrap();
    second.head("OPTIONS /files/", "").await;
    assert_eq!(second.status().await, 204);
    second.write("OPTIONS /files/ HT").await;
    second.until_closed().await;

    let mut idle = connect(&rig).await.unwrap();
    idle.head("OPTIONS /files/", "").await;
    assert_eq!(idle.status().await, 204);
    idle.until_closed().await;
    wait_until("all are closed", || open(&rig) == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_idle_timeout_starts_after_a_long_request_finishes() {
    let rig = rig().await;
    rig.log.set("Gateway.idleTimeout", "1");
    let mut long = connect(&rig).await.unwrap();
    long.head("PUT /files/a", "Content-Length: 5\r\n").await;
    // A connection opened later times out first, which shows that the request has outlasted the timeout.
    connect(&rig).await.unwrap().until_closed().await;
    let ended = Instant::now();
    long.write("hello").await;
    assert_eq!(long.status().await, 201);
    long.until_closed().await;
    assert!(ended.elapsed() >= Duration::from_secs(1));
}

/// A gateway that serves the file `a`. Another gateway has stored the file, so that the timeout does not apply to the upload.
async fn serving(bytes: Bytes, body_timeout: Duration) -> Rig {
    let first = rig().await;
    assert_eq!(first.put("/files/a", bytes).await.status(), 201);
    crate::rig::second(1, first.log, first.nodes, first.passwords, |config| config.body_timeout = body_timeout).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_does_not_read_is_disconnected() {
    let rig = serving(bytes_of(20_000_000, 1), Duration::from_millis(300)).await;
    let before = open(&rig);
    let mut raw = connect(&rig).await.unwrap();
    raw.head("GET /files/a", "").await;
    assert_eq!(raw.status().await, 200);
    wait_until("it is cut", || open(&rig) == before).await;
    assert!(raw.until_closed().await.len() < 20_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_but_steady_reader_is_not_disconnected() {
    let bytes = bytes_of(20_000_000, 1);
    let rig = serving(bytes.clone(), Duration::from_secs(2)).await;
    let mut raw = connect(&rig).await.unwrap();
    raw.head("GET /files/a", "").await;
    assert_eq!(raw.status().await, 200);
    let mut received = vec![0; bytes.len()];
    let (slowly, rest) = received.split_at_mut(3_000_000);
    for piece in slowly.chunks_mut(30_000) {
        // This sleep simulates a slow client; it does not wait for a condition.
        tokio::time::sleep(Duration::from_millis(80)).await;
        raw.0.read_exact(piece).await.unwrap();
    }
    raw.0.read_exact(rest).await.unwrap();
    assert!(received == bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_tls_handshake_times_out() {
    let rig = rig_with(1, |config| config.handshake_timeout = Duration::from_millis(200)).await;
    let mut stream = TcpStream::connect(rig.gateway.local_addr()).await.unwrap();
    let mut byte = [0; 1];
    assert_eq!(stream.read(&mut byte).await.unwrap_or(0), 0);
    wait_until("it is counted", || rig.metrics.handshakes_failed.load(Ordering::Relaxed) == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_are_bounded() {
    let rig = rig_with(1, |config| config.connections_max = 2).await;
    let first = connect(&rig).await.unwrap();
    let _second = connect(&rig).await.unwrap();
    wait_until("both are open", || open(&rig) == 2).await;
    assert!(connect(&rig).await.is_err());
    assert_eq!(rig.metrics.connections_refused.load(Ordering::Relaxed), 1);
    drop(first);
    wait_until("one is gone", || open(&rig) == 1).await;
    assert!(connect(&rig).await.is_ok());
}

/// Opens silent connections that begin with `first`, and waits until the gateway has kept or refused each.
async fn silent(rig: &Rig, source: &str, first: &str, count: u64, kept: u64) -> Vec<TcpStream> {
    let refused = || rig.metrics.connections_refused.load(Ordering::Relaxed);
    let expected = (open(rig) + kept, refused() + count - kept);
    let mut streams = Vec::new();
    for _ in 0..count {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(format!("{source}:0").parse().unwrap()).unwrap();
        let mut stream = socket.connect(rig.gateway.local_addr()).await.unwrap();
        stream.write_all(first.as_bytes()).await.unwrap();
        streams.push(stream);
    }
    wait_until("each is kept or refused", || (open(rig), refused()) == expected).await;
    streams
}

#[tokio::test(flavor = "multi_thread")]
async fn one_address_cannot_use_up_all_unauthenticated_connections() {
    let rig = rig_with(1, |config| config.connections_max = 40).await;
    let _silent = silent(&rig, "127.0.0.2", "", 40, 20).await;
    // Another address has 10 slots, and each login frees one.
    let mut logged_in = Vec::new();
    for _ in 0..15 {
        let mut raw = connect(&rig).await.unwrap();
        raw.head("HEAD /files/", "").await;
        assert_eq!(raw.status().await, 200);
        logged_in.push(raw);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_load_balancers_and_proxies_do_not_share_a_limit() {
    let rig = rig_with(1, |config| {
        config.connections_max = 40;
        config.proxy_protocol = vec!["127.0.0.2/32".parse().unwrap()];
        config.forwarded_for = vec!["127.0.0.3/32".parse().unwrap()];
    })
    .await;
    let client = |host: u8| format!("PROXY TCP4 192.0.2.{host} 10.0.0.1 12345 8443\r\n");
    let first = silent(&rig, "127.0.0.2", &client(1), 25, 20).await;
    let second = silent(&rig, "127.0.0.2", &client(2), 12, 10).await;
    drop((first, second));
    wait_until("all are closed", || open(&rig) == 0).await;
    silent(&rig, "127.0.0.3", "", 40, 40).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_lets_transfers_in_progress_finish() {
    let rig = rig().await;
    let bytes = bytes_of(30_000_000, 1);
    rig.put("/files/down", bytes.clone()).await;
    let mut idle = connect(&rig).await.unwrap();
    idle.head("OPTIONS /files/", "").await;
    assert_eq!(idle.status().await, 204);
    let mut up = connect(&rig).await.unwrap();
    up.head("PUT /files/up", "Content-Length: 10\r\n").await;
    up.write("hello").await;
    let mut down = connect(&rig).await.unwrap();
    down.head("GET /files/down", "").await;
    assert_eq!(down.status().await, 200);
    wait_until("the upload runs", || rig.metrics.shared.uploads_in_flight.load(Ordering::Relaxed) == 1).await;

    let log = rig.log.clone();
    let metrics = rig.metrics.clone();
    let address = rig.gateway.local_addr();
    let stop = tokio::spawn(rig.gateway.stop(Duration::from_secs(20)));
    idle.until_closed().await;
    let is_refused = || std::net::TcpStream::connect(address).is_err();
    wait_until("who connects now is refused, and not accepted and cut", is_refused).await;
    assert!(!stop.is_finished());
    let received = down.until_closed().await;
    assert!(received == bytes, "the download is whole");
    up.write("world").await;
    assert_eq!(up.status().await, 201);
    up.until_closed().await;
    assert!(stop.await.unwrap(), "all could finish");
    assert_eq!(log.file("up").unwrap().length, 10);
    assert_eq!(metrics.connections_open.load(Ordering::Relaxed), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_aborts_requests_that_take_too_long() {
    let rig = rig_with(1, |config| config.body_timeout = NEVER).await;
    let mut up = connect(&rig).await.unwrap();
    up.head("PUT /files/up", "Content-Length: 1000000\r\n").await;
    up.write(bytes_of(400_000, 1)).await;
    wait_until("the upload runs", || rig.metrics.shared.uploads_in_flight.load(Ordering::Relaxed) == 1).await;
    let Rig { gateway, log, nodes, metrics, .. } = rig;
    assert_eq!(timeout(HANG_DEADLINE, gateway.stop(Duration::from_millis(200))).await, Ok(false));
    wait_until("the upload is cut", || metrics.connections_open.load(Ordering::Relaxed) == 0).await;
    up.until_closed().await;
    assert!(log.file("up").is_none());
    nodes.settle(&log, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_counted_in_the_metrics() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    rig.get("/files/a").await;
    let put = &rig.metrics.requests[2][1];
    wait_until("the PUT is counted", || put.load(Ordering::Relaxed) == 1).await;
    wait_until("the GET is counted", || rig.metrics.requests[0][1].load(Ordering::Relaxed) == 1).await;
    assert_eq!(rig.metrics.shared.bytes_in.load(Ordering::Relaxed), 5);
    assert!(rig.metrics.shared.bytes_out.load(Ordering::Relaxed) > 5);
    let latencies: u64 = rig.metrics.latency[2].buckets.iter().map(|bucket| bucket.load(Ordering::Relaxed)).sum();
    assert_eq!(latencies, 1);
    wait_until("no request is under way", || rig.metrics.requests_in_flight.load(Ordering::Relaxed) == 0).await;
}
