//! Resumable uploads with tus, through one node or several.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flotilla_model::{
    AppendToUpload, Command, EncodedCommand, FilePath, FileStored, FinishUpload, NodeId, OpenUpload, Protocol,
    PutCondition, UploadId,
};
use flotilla_replicated_log::ProposalFault;
use futures::stream;
use reqwest::{RequestBuilder, Response, StatusCode};

use crate::log::name;
use crate::raw::{Raw, connect};
use crate::rig::{Rig, bytes_of, digest_header, header, problem, rig, rig_with, second, sha256, wait_until};

pub(crate) const PART: &str = "application/offset+octet-stream";

pub(crate) fn metadata(path: &str) -> String {
    format!("filename {},path {}", STANDARD.encode("ignored"), STANDARD.encode(path))
}

pub(crate) fn tus(request: RequestBuilder) -> RequestBuilder {
    request.header("tus-resumable", "1.0.0")
}

fn creation(rig: &Rig, path: &str, length: usize) -> RequestBuilder {
    let request = tus(rig.ask("POST", "/uploads"));
    request.header("upload-length", length.to_string()).header("upload-metadata", metadata(path))
}

pub(crate) async fn create(rig: &Rig, path: &str, length: usize) -> String {
    let response = creation(rig, path, length).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::CREATED);
    assert_eq!((header(&response, "upload-offset"), header(&response, "tus-resumable")), ("0", "1.0.0"));
    assert!(header(&response, "upload-expires").ends_with("GMT"));
    header(&response, "location").to_owned()
}

pub(crate) fn part(rig: &Rig, at: &str, offset: usize) -> RequestBuilder {
    tus(rig.ask("PATCH", at)).header("content-type", PART).header("upload-offset", offset.to_string())
}

pub(crate) async fn append(rig: &Rig, at: &str, offset: usize, bytes: Bytes) -> Response {
    part(rig, at, offset).body(bytes).send().await.unwrap()
}

/// Starts a part that announces 200,000 bytes, sends only `bytes`, and stalls.
async fn unfinished(rig: &Rig, at: &str, offset: usize, bytes: Bytes, headers: &str) -> Raw {
    let came = rig.metrics.shared.bytes_in.load(Ordering::Relaxed);
    let mut raw = connect(rig).await.unwrap();
    let head = format!("Tus-Resumable: 1.0.0\r\nContent-Type: {PART}\r\nUpload-Offset: {offset}\r\n{headers}");
    raw.head(&format!("PATCH {at}"), &format!("{head}Content-Length: 200000\r\n")).await;
    raw.write(&bytes).await;
    let all_came = || rig.metrics.shared.bytes_in.load(Ordering::Relaxed) == came + bytes.len() as u64;
    wait_until("the bytes came", all_came).await;
    raw
}

pub(crate) async fn offset(rig: &Rig, at: &str) -> String {
    let response = tus(rig.ask("HEAD", at)).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    assert_eq!(header(&response, "cache-control"), "no-store");
    header(&response, "upload-offset").to_owned()
}

pub(crate) fn refused(response: &Response, status: u16) {
    assert_eq!((response.status().as_u16(), header(response, "tus-resumable")), (status, "1.0.0"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_sent_in_parts_appears_after_its_last_byte() {
    let rig = rig().await;
    let bytes = bytes_of(700_000, 1);
    let at = create(&rig, "in/ä b.bin", bytes.len()).await;
    let first = append(&rig, &at, 0, bytes.slice(..300_000)).await;
    assert_eq!((first.status(), header(&first, "upload-offset")), (StatusCode::NO_CONTENT, "300000"));
    assert_eq!(offset(&rig, &at).await, "300000");
    assert!(rig.log.file("in/ä b.bin").is_none());
    assert_eq!(append(&rig, &at, 300_000, bytes.slice(300_000..)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/in/%C3%A4%20b.bin").await, bytes);
    let file = rig.log.file("in/ä b.bin").unwrap();
    assert_eq!(file.sha256.0, sha256(&bytes));
    let looked = tus(rig.ask("HEAD", &at)).send().await.unwrap();
    assert_eq!((header(&looked, "upload-offset"), header(&looked, "flotilla-transfer")), ("700000", "1"));
    // The parts are no longer needed, so the sweep removes them from all nodes.
    rig.nodes.sweep(&rig.log, 1).await;
    rig.nodes.settle(&rig.log, 2).await;
    assert_eq!(append(&rig, &at, 700_000, Bytes::new()).await.status(), StatusCode::NO_CONTENT, "finished once more");
    assert_eq!(rig.metrics.uploads_resumable.load(Ordering::Relaxed), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_part_upload_is_not_copied() {
    let rig = rig().await;
    let bytes = bytes_of(300_000, 2);
    let request = creation(&rig, "x", bytes.len()).header("content-type", PART).body(bytes.clone());
    let response = request.send().await.unwrap();
    assert_eq!((response.status(), header(&response, "upload-offset")), (StatusCode::CREATED, "300000"));
    assert_eq!(rig.get("/files/x").await, bytes);
    assert_eq!(rig.nodes.total(), 2);
    let empty = create(&rig, "empty", 0).await;
    assert_eq!(offset(&rig, &empty).await, "0");
    assert_eq!(rig.log.file("empty").unwrap().length, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_can_resume_an_upload_begun_on_another() {
    let first = rig().await;
    let other = second(2, first.log.clone(), Arc::clone(&first.nodes), first.passwords.clone(), |_| {}).await;
    let bytes = bytes_of(200_000, 3);
    let at = create(&first, "x", bytes.len()).await;
    assert_eq!(append(&first, &at, 0, bytes.slice(..150_000)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(offset(&other, &at).await, "150000");
    assert_eq!(append(&other, &at, 150_000, bytes.slice(150_000..)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(other.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_part_keeps_the_bytes_received() {
    let rig = rig().await;
    let bytes = bytes_of(200_000, 4);
    let at = create(&rig, "x", bytes.len()).await;
    for (length, cut) in [("Content-Length: 200000\r\n", 120_000), ("Content-Length: 200000\r\n", 1)] {
        let here: usize = offset(&rig, &at).await.parse().unwrap();
        let stored = rig.metrics.upload_parts_interrupted.load(Ordering::Relaxed);
        let mut raw = connect(&rig).await.unwrap();
        let head = format!("Tus-Resumable: 1.0.0\r\nContent-Type: {PART}\r\nUpload-Offset: {here}\r\n");
        let length = length.replace("200000", &(200_000 - here).to_string());
        let came = rig.metrics.shared.bytes_in.load(Ordering::Relaxed);
        raw.head(&format!("PATCH {at}"), &format!("{head}{length}")).await;
        raw.write(bytes.slice(here..here + cut)).await;
        wait_until("bytes come", || rig.metrics.shared.bytes_in.load(Ordering::Relaxed) > came).await;
        drop(raw);
        let metrics = &rig.metrics;
        let is_stored = || metrics.upload_parts_interrupted.load(Ordering::Relaxed) > stored;
        wait_until("what came is stored", is_stored).await;
        assert!(rig.log.file("x").is_none());
    }
    let here: usize = offset(&rig, &at).await.parse().unwrap();
    assert!((2..=120_001).contains(&here), "{here}");
    assert_eq!(append(&rig, &at, here, bytes.slice(here..)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_with_a_checksum_is_stored_completely_or_not_at_all() {
    let rig = rig().await;
    let bytes = bytes_of(1000, 5);
    let at = create(&rig, "x", bytes.len()).await;
    let sum = |bytes: &[u8]| format!("sha256 {}", STANDARD.encode(sha256(bytes)));
    let wrong =
        part(&rig, &at, 0).header("upload-checksum", sum(b"other")).body(bytes.slice(..500)).send().await.unwrap();
    refused(&wrong, 460);
    assert_eq!(offset(&rig, &at).await, "0");
    let unknown =
        part(&rig, &at, 0).header("upload-checksum", "sha1 AAAA").body(bytes.slice(..500)).send().await.unwrap();
    assert_eq!(problem(unknown, 400, "bad-header").await["field"], "upload-checksum");
    for (from, to) in [(0, 500), (500, 1000)] {
        let piece = bytes.slice(from..to);
        let sent = part(&rig, &at, from).header("upload-checksum", sum(&piece)).body(piece).send().await.unwrap();
        assert_eq!(sent.status(), StatusCode::NO_CONTENT);
    }
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_assembled_file_must_match_the_announced_checksum() {
    let rig = rig().await;
    let bytes = bytes_of(1000, 6);
    for (digest, status) in [(digest_header(b"other"), 460), (digest_header(&bytes), 204)] {
        let created = creation(&rig, "x", bytes.len()).header("repr-digest", digest).send().await.unwrap();
        let at = header(&created, "location").to_owned();
        assert_eq!(append(&rig, &at, 0, bytes.slice(..500)).await.status(), StatusCode::NO_CONTENT);
        refused(&append(&rig, &at, 500, bytes.slice(500..)).await, status);
        assert_eq!(rig.log.file("x").is_some(), status == 204);
        let left = tus(rig.ask("HEAD", &at)).send().await.unwrap();
        assert_eq!(left.status().is_success(), status == 204, "what cannot become right is given up");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_part_is_refused_and_changes_nothing() {
    let rig = rig().await;
    let bytes = bytes_of(1000, 7);
    let at = create(&rig, "x", bytes.len()).await;
    assert_eq!(append(&rig, &at, 0, bytes.slice(..400)).await.status(), StatusCode::NO_CONTENT);
    let early = append(&rig, &at, 0, bytes.slice(..400)).await;
    refused(&early, 409);
    assert_eq!(header(&early, "upload-offset"), "400");
    problem(early, 409, "upload-offset").await;
    problem(append(&rig, &at, 400, bytes_of(601, 1)).await, 413, "upload-length").await;
    let unsized_body = reqwest::Body::wrap_stream(stream::iter([Ok::<_, std::io::Error>(bytes_of(601, 1))]));
    problem(part(&rig, &at, 400).body(unsized_body).send().await.unwrap(), 413, "upload-length").await;
    let untyped = tus(rig.ask("PATCH", &at)).header("upload-offset", "400").body("x").send().await.unwrap();
    problem(untyped, 415, "media-type-unsupported").await;
    let unplaced = tus(rig.ask("PATCH", &at)).header("content-type", PART).body("x").send().await.unwrap();
    problem(unplaced, 400, "bad-header").await;
    let unversioned = rig.ask("HEAD", &at).send().await.unwrap();
    refused(&unversioned, 412);
    assert_eq!(header(&unversioned, "tus-version"), "1.0.0");
    let stranger = tus(rig.client.head(rig.url(&at))).send().await.unwrap();
    refused(&stranger, 401);
    let missing = format!("/uploads/{}", UploadId(9));
    problem(append(&rig, &missing, 0, bytes.clone()).await, 404, "no-such-upload").await;
    problem(tus(rig.ask("GET", &at)).send().await.unwrap(), 405, "method-not-allowed").await;
    assert_eq!(offset(&rig, &at).await, "400");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_creation_requests_are_refused() {
    let rig = rig().await;
    rig.put("/files/folder/file", "x").await;
    for (path, status, code) in
        [("../x", 400, "bad-path"), ("folder", 409, "path-is-folder"), ("folder/file/x", 409, "parent-is-file")]
    {
        problem(creation(&rig, path, 10).send().await.unwrap(), status, code).await;
    }
    let post = || tus(rig.ask("POST", "/uploads"));
    problem(post().header("upload-metadata", metadata("x")).send().await.unwrap(), 400, "bad-header").await;
    let both = creation(&rig, "x", 1).header("upload-defer-length", "1").send().await.unwrap();
    problem(both, 400, "bad-header").await;
    let only_new = creation(&rig, "folder/file", 1).header("if-none-match", "*").send().await.unwrap();
    problem(only_new, 412, "precondition-failed").await;
    rig.log.set("Files.maxSize", "100");
    problem(creation(&rig, "x", 101).send().await.unwrap(), 413, "too-large").await;
    rig.log.set("Files.maxOpenUploads", "1");
    create(&rig, "x", 10).await;
    problem(creation(&rig, "y", 10).send().await.unwrap(), 507, "too-many-uploads").await;
    assert_eq!(rig.log.state().uploads.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_count_against_the_quota_until_the_upload_is_cancelled() {
    let rig = rig().await;
    rig.log.put_account("ann", None, true, (Some(1000), None));
    let at = create(&rig, "x", 900).await;
    assert_eq!(append(&rig, &at, 0, bytes_of(800, 1)).await.status(), StatusCode::NO_CONTENT);
    problem(rig.put("/files/y", bytes_of(300, 1)).await, 507, "quota-exceeded").await;
    let cancelled = tus(rig.ask("DELETE", &at)).send().await.unwrap();
    assert_eq!(cancelled.status(), StatusCode::NO_CONTENT);
    refused(&tus(rig.ask("HEAD", &at)).send().await.unwrap(), 404);
    assert_eq!(rig.put("/files/y", bytes_of(300, 1)).await.status(), StatusCode::CREATED);
    rig.nodes.sweep(&rig.log, 1).await;
    rig.nodes.settle(&rig.log, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_initial_precondition_is_enforced_on_completion() {
    let rig = rig().await;
    let created = creation(&rig, "x", 10).header("if-none-match", "*").send().await.unwrap();
    let at = header(&created, "location").to_owned();
    rig.put("/files/x", "first").await;
    problem(append(&rig, &at, 0, bytes_of(10, 1)).await, 412, "precondition-failed").await;
    assert_eq!(rig.get("/files/x").await, "first");
    assert_eq!(rig.ask("DELETE", "/files/x").send().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(append(&rig, &at, 10, Bytes::new()).await.status(), StatusCode::NO_CONTENT, "the bytes had been kept");
    assert_eq!(rig.get("/files/x").await, bytes_of(10, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn another_node_finishes_an_upload_if_the_first_dies_after_the_last_byte() {
    let rig = rig().await;
    let bytes = bytes_of(1000, 8);
    let at = create(&rig, "x", bytes.len()).await;
    assert_eq!(append(&rig, &at, 0, bytes.slice(..500)).await.status(), StatusCode::NO_CONTENT);
    // All bytes have arrived, but no node has created the file.
    let id = UploadId::parse(at.rsplit('/').next().unwrap()).unwrap();
    let elsewhere = rig.nodes.files(2);
    let blob = flotilla_model::BlobId(77);
    let request = flotilla_files::UploadRequest {
        blob,
        length: None,
        sha256: None,
        limit_bytes: 1000,
        replicas: 2,
        candidates: vec![flotilla_model::NodeId(3)],
        gathered_max: 0,
    };
    let source = stream::iter([Ok::<_, std::io::Error>(bytes.slice(500..))]);
    let stored = elsewhere.upload(request, source).await.unwrap();
    rig.log.apply(Command::Uploads(AppendToUpload(AppendToUpload {
        account: name("ann"),
        id,
        offset: 500,
        blob,
        length: stored.length,
        sha256: stored.sha256,
        holders: stored.nodes,
        expires_ms: 1 << 42,
        now_ms: 1,
    })));
    assert_eq!(offset(&rig, &at).await, "1000");
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_node_tells_the_client_to_retry() {
    let rig = rig().await;
    let at = create(&rig, "x", 1000).await;
    *rig.log.standby.lock() = Some(String::new());
    refused(&tus(rig.ask("HEAD", &at)).send().await.unwrap(), 423);
    refused(&append(&rig, &at, 0, bytes_of(500, 1)).await, 503);
    *rig.log.standby.lock() = None;
    assert_eq!(offset(&rig, &at).await, "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_survives_a_lost_response() {
    let rig = rig().await;
    let bytes = bytes_of(1000, 9);
    rig.log.trouble_next(&[ProposalFault::AnswerLost, ProposalFault::AnswerLost, ProposalFault::Refused]);
    let at = create(&rig, "x", bytes.len()).await;
    rig.log.trouble_next(&[ProposalFault::AnswerLost, ProposalFault::Refused, ProposalFault::AnswerLost]);
    assert_eq!(append(&rig, &at, 0, bytes.slice(..500)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(append(&rig, &at, 500, bytes.slice(500..)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/x").await, bytes);
    assert_eq!(rig.log.state().transfers.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_response_does_not_remove_a_file_that_another_node_assembled() {
    let rig = rig_with(1, |config| config.partners.commit_timeout = Duration::from_secs(20)).await;
    let bytes = bytes_of(1000, 10);
    let at = create(&rig, "x", bytes.len()).await;
    let id = UploadId::parse(at.rsplit('/').next().unwrap()).unwrap();
    // The part is in the log, but this node does not get the response.
    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    rig.log.trouble_always(Some(ProposalFault::Refused));
    let appended = tokio::spawn(part(&rig, &at, 0).body(bytes.clone()).send());
    let upload = || rig.log.state().uploads.upload(&name("ann"), id).cloned().unwrap();
    wait_until("the part is in the log", || upload().offset() == 1000).await;
    // In the meantime, the client has contacted another node.
    let blob = upload().parts[0].blob;
    let row = rig.log.state().contents.get(&blob).cloned().unwrap();
    let file = Command::from(FileStored {
        account: name("ann"),
        path: upload().path,
        blob,
        length: row.length,
        sha256: flotilla_model::Sha256(row.hash.0),
        holders: row.holders.clone(),
        node: NodeId(2),
        protocol: Protocol::Https,
        remote: String::new(),
        condition: PutCondition::Any,
        started_ms: 1,
        now_ms: 1,
    });
    rig.log.apply(Command::Uploads(FinishUpload { account: name("ann"), id, file: EncodedCommand::new(&file) }));
    rig.log.trouble_always(None);
    problem(appended.await.unwrap().unwrap(), 409, "upload-offset").await;
    assert_eq!(offset(&rig, &at).await, "1000");
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_advertises_its_version_and_extensions() {
    let rig = rig().await;
    let response = rig.client.request(reqwest::Method::OPTIONS, rig.url("/uploads")).send().await.unwrap();
    refused(&response, 204);
    assert_eq!(header(&response, "tus-version"), "1.0.0");
    assert_eq!(
        header(&response, "tus-extension"),
        "creation,creation-with-upload,creation-defer-length,termination,expiration,checksum,concatenation"
    );
    assert_eq!(header(&response, "tus-checksum-algorithm"), "sha1,sha256");
    assert!(header(&response, "tus-max-size").parse::<u64>().is_ok());
    let at = create(&rig, "x", 3).await;
    let posted = tus(rig.ask("POST", &at)).header("x-http-method-override", "PATCH");
    let posted = posted.header("content-type", PART).header("upload-offset", "0").body("abc").send().await.unwrap();
    assert_eq!(posted.status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/x").await, "abc");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_file_frees_quota_for_its_replacement() {
    let rig = rig().await;
    rig.log.put_account("ann", None, true, (Some(1000), None));
    rig.put("/files/x", bytes_of(700, 1)).await;
    let at = create(&rig, "x", 900).await;
    assert_eq!(append(&rig, &at, 0, bytes_of(500, 2)).await.status(), StatusCode::NO_CONTENT);
    let last = append(&rig, &at, 500, bytes_of(400, 3)).await;
    assert_eq!(last.status(), StatusCode::NO_CONTENT, "{}", last.text().await.unwrap());
    assert_eq!(rig.log.file("x").unwrap().length, 900);
    problem(creation(&rig, "x", 1001).send().await.unwrap(), 507, "quota-exceeded").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reconnecting_client_resumes_where_its_stalled_connection_stopped() {
    let rig = rig().await;
    let bytes = bytes_of(400_000, 11);
    let at = create(&rig, "x", bytes.len()).await;
    let mut silent = unfinished(&rig, &at, 0, bytes.slice(..120_000), "").await;
    assert_eq!(offset(&rig, &at).await, "120000");
    assert_eq!(silent.status().await, 503);
    let mut silent = unfinished(&rig, &at, 120_000, bytes.slice(120_000..150_000), "").await;
    let blind = append(&rig, &at, 120_000, bytes.slice(120_000..)).await;
    assert_eq!(header(&blind, "upload-offset"), "150000");
    problem(blind, 409, "upload-offset").await;
    assert_eq!(silent.status().await, 503);
    let checksum = format!("Upload-Checksum: sha256 {}\r\n", STANDARD.encode(sha256(b"other")));
    let mut silent = unfinished(&rig, &at, 150_000, bytes.slice(150_000..160_000), &checksum).await;
    assert_eq!(offset(&rig, &at).await, "150000", "it comes whole or not at all");
    assert_eq!(silent.status().await, 503);
    assert_eq!(append(&rig, &at, 150_000, bytes.slice(150_000..)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(rig.get("/files/x").await, bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_ends_when_the_upload_continues_elsewhere_or_is_cancelled() {
    let first = rig().await;
    let other = second(2, first.log.clone(), Arc::clone(&first.nodes), first.passwords.clone(), |_| {}).await;
    let bytes = bytes_of(400_000, 12);
    let at = create(&first, "x", bytes.len()).await;
    let mut late = unfinished(&first, &at, 0, bytes.slice(..1000), "").await;
    assert_eq!(append(&other, &at, 0, bytes.slice(..150_000)).await.status(), StatusCode::NO_CONTENT);
    assert_eq!(late.status().await, 409);
    let mut late = unfinished(&first, &at, 150_000, bytes.slice(150_000..151_000), "").await;
    assert_eq!(tus(other.ask("DELETE", &at)).send().await.unwrap().status(), StatusCode::NO_CONTENT);
    assert_eq!(late.status().await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_does_not_expire_while_its_client_is_sending() {
    let rig = rig().await;
    // Caches the password, since the first check is slow on a busy machine.
    create(&rig, "other", 1).await;
    let id = UploadId(7);
    let now_ms = rig.log.state().clock_ms();
    rig.log.apply(Command::Uploads(OpenUpload(OpenUpload {
        account: name("ann"),
        id,
        path: FilePath::parse("x").unwrap(),
        length: 200_000,
        sha256: None,
        condition: PutCondition::Any,
        expires_ms: now_ms + 5000,
        now_ms,
    })));
    let at = format!("/uploads/{id}");
    let mut sending = unfinished(&rig, &at, 0, bytes_of(1000, 1), "").await;
    assert_eq!(sending.status().await, 503, "the client is asked to resume before the upload expires");
    rig.log.apply(Command::Tick { now_ms: now_ms + 6000 });
    assert_eq!(offset(&rig, &at).await, "1000");
}
