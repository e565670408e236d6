//! A client on a slow connection.

use std::io::Error;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::ServerLog;
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, stream};
use reqwest::{Body, StatusCode};
use tokio::sync::oneshot;

use crate::common::{DEADLINE, PASSWORD, Scene};

/// An upload takes about five seconds.
const PAUSE: Duration = Duration::from_millis(100);
const PIECES: usize = 48;

/// The other node receives the bytes as they arrive, so it does not mistake a slow client for a dead connection.
#[tokio::test]
async fn a_slow_upload_is_replicated_while_it_is_in_progress() -> Result<()> {
    upload_slowly(Scene::start_unencrypted(3).await?, 300).await
}

/// Encrypted bytes are sent on in batches of at least 64 KiB, so the file must be larger.
#[tokio::test]
async fn a_slow_encrypted_upload_is_replicated_while_it_is_in_progress() -> Result<()> {
    upload_slowly(Scene::start(3).await?, 2_000).await
}

async fn upload_slowly(scene: Scene, piece_bytes: usize) -> Result<()> {
    let total_bytes = PIECES * piece_bytes;
    scene.partner("alice", &["checksum"]).await?;
    scene.converged().await?;
    let secondary = (scene.primary_as_seen_by(0).await? + 1) % 3;
    let contents: Vec<u8> = (0..total_bytes).map(|at| (at / 7 + at % 251) as u8).collect();
    let mut pieces: Vec<Vec<u8>> = contents.chunks(piece_bytes).map(<[u8]>::to_vec).collect();
    let last = pieces.pop().context("there is a last piece")?;
    let paced = stream::iter(pieces).then(|piece| async move {
        // This sleep simulates the slow client. It does not wait for a condition.
        tokio::time::sleep(PAUSE).await;
        Ok::<_, Error>(piece)
    });
    let (go_on, goes_on) = oneshot::channel();
    let last = stream::once(async move { goes_on.await.map(|()| last).map_err(Error::other) });

    let before = scene.replicated_bytes(secondary).await?;
    let request = scene.cluster.client().put(scene.file_url(secondary, "slow.bin")).basic_auth("alice", Some(PASSWORD));
    let sending = tokio::spawn(request.body(Body::wrap_stream(paced.chain(Box::pin(last)))).send());
    wait_until("half of the file is sent to the other node", DEADLINE, async || {
        Ok((scene.replicated_bytes(secondary).await? > before + total_bytes / 2).then_some(()))
    })
    .await?;
    ensure!(go_on.send(()).is_ok(), "the upload has ended before its last piece");
    let answer = sending.await??;
    let status = answer.status();
    let text = answer.text().await?;
    ensure!(status == StatusCode::CREATED, "{status}: {text}");

    for index in 0..3 {
        let (status, stored) = scene.get(index, "alice", "slow.bin").await?;
        ensure!(status == StatusCode::OK && stored == contents, "node {}: {status}", index + 1);
    }
    let transfer = serde_json::from_str::<serde_json::Value>(&text)?["transfer"].as_u64().context("no transfer")?;
    let row = scene.ended(0, transfer).await?;
    assert_eq!((row.state.as_str(), row.replicas.len(), row.node.0), ("Processed", 2, secondary as u64 + 1));
    let log: ServerLog = serde_json::from_value(scene.cluster.command(0, &["log", "--limit", "1000"]).await?)?;
    for complaint in ["a node did not store its copy", "sending a copy to a spare node"] {
        ensure!(log.items.iter().all(|line| line.message != complaint), "{:#?}", log.items);
    }
    Ok(())
}
