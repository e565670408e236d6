//! Extensions of tus: concatenation, deferred length and SHA-1 checksums.

use reqwest::StatusCode;

use crate::resumable::{PART, append, create, metadata, offset, part, refused, tus};
use crate::rig::{bytes_of, header, problem, rig};

#[tokio::test(flavor = "multi_thread")]
async fn pieces_sent_in_parallel_become_one_file() {
    let rig = rig().await;
    let bytes = bytes_of(100_000, 1);
    let mut pieces = Vec::new();
    for (from, to) in [(0, 40_000), (40_000, 100_000)] {
        let request = tus(rig.ask("POST", "/uploads")).header("upload-concat", "partial").header("content-type", PART);
        let sent = request.header("upload-length", to - from).body(bytes.slice(from..to)).send().await.unwrap();
        assert_eq!(sent.status(), StatusCode::CREATED);
        pieces.push(header(&sent, "location").to_owned());
    }
    let piece = tus(rig.ask("HEAD", &pieces[0])).send().await.unwrap();
    assert_eq!((header(&piece, "upload-concat"), header(&piece, "upload-offset")), ("partial", "40000"));
    assert!(rig.log.state().files.is_empty(), "a piece is no file");
    let whole = |pieces: &[String]| {
        let request = tus(rig.ask("POST", "/uploads")).header("upload-metadata", metadata("in/whole"));
        request.header("upload-concat", format!("final;{}", pieces.join(" "))).send()
    };
    problem(
        whole(&[pieces[0].clone(), "/uploads/00000000000000000000000007".to_owned()]).await.unwrap(),
        404,
        "no-such-upload",
    )
    .await;
    assert_eq!(whole(&pieces).await.unwrap().status(), StatusCode::CREATED);
    assert_eq!(rig.get("/files/in/whole").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_length_may_be_deferred_to_a_later_part() {
    let rig = rig().await;
    let bytes = bytes_of(30_000, 1);
    let request = tus(rig.ask("POST", "/uploads")).header("upload-defer-length", "1");
    let created = request.header("upload-metadata", metadata("x")).send().await.unwrap();
    let at = header(&created, "location").to_owned();
    assert_eq!(append(&rig, &at, 0, bytes.slice(..10_000)).await.status(), StatusCode::NO_CONTENT);
    let known = tus(rig.ask("HEAD", &at)).send().await.unwrap();
    assert_eq!((header(&known, "upload-defer-length"), header(&known, "upload-length")), ("1", ""));
    let last =
        part(&rig, &at, 10_000).header("upload-length", "30000").body(bytes.slice(10_000..)).send().await.unwrap();
    assert_eq!((last.status(), header(&last, "upload-offset")), (StatusCode::NO_CONTENT, "30000"));
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_part_is_detected_by_its_sha1() {
    let rig = rig().await;
    let at = create(&rig, "x", 11).await;
    let send = |body: &'static str| {
        // The checksum of "hello world", from the tus specification.
        let part = part(&rig, &at, 0).header("upload-checksum", "sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0=");
        part.body(body).send()
    };
    let damaged = send("hello_world").await.unwrap();
    refused(&damaged, 460);
    assert_eq!(damaged.json::<serde_json::Value>().await.unwrap()["code"], "digest-mismatch");
    assert_eq!(offset(&rig, &at).await, "0");
    assert_eq!(send("hello world").await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/x").await, "hello world");
}
