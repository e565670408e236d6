//! Where uploads and the results of steps are stored, and what happens to them when a zone is lost.

use std::collections::BTreeMap;
use std::io::Error;

use anyhow::{Context, Result, ensure};
use flotilla_api::FileList;
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, stream};
use reqwest::{Body, StatusCode};
use tokio::process::Command;
use tokio::sync::oneshot;

use super::two_zones;
use crate::common::{DEADLINE, PASSWORD, Scene, flotilla};

pub(super) fn contents(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at / 7 + at % 251) as u8).collect()
}

/// The ids of the holders of each of alice's files.
pub(super) async fn holders(scene: &Scene) -> Result<BTreeMap<String, Vec<u64>>> {
    let page = scene.run("files list --account alice").await?;
    let rows = page["items"].as_array().context("no items")?.iter();
    rows.map(|row| Ok((serde_json::from_value(row["path"].clone())?, serde_json::from_value(row["nodes"].clone())?)))
        .collect()
}

/// Nodes 1 and 2 are in the east, and nodes 3 and 4 in the west.
fn spans_zones(holders: &[u64]) -> bool {
    holders.iter().any(|node| *node <= 2) && holders.iter().any(|node| *node >= 3)
}

/// Bytes of uploads that these nodes have sent to other nodes.
pub(super) async fn sent(scene: &Scene, indexes: &[usize]) -> Result<usize> {
    let mut total = 0;
    for index in indexes {
        total += scene.replicated_bytes(*index).await?;
    }
    Ok(total)
}

/// The dialogue of an upload with curl that must fail.
async fn refused_upload(url: &str) -> Result<String> {
    let user = format!("alice:{PASSWORD}");
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let mut curl = Command::new("curl");
    let seconds = DEADLINE.as_secs().to_string();
    let output =
        curl.args(["-vsk", "--ssl-reqd", "--max-time", &seconds, "-u", &user, "-T", file, url]).output().await?;
    ensure!(!output.status.success(), "{url} was stored");
    Ok(String::from_utf8_lossy(&output.stderr).into_owned())
}

#[tokio::test]
async fn files_are_stored_in_both_zones_and_stay_there_when_a_node_is_removed() -> Result<()> {
    const LENGTHS: [usize; 3] = [0, 100, 400_000];
    let scene = two_zones().await?;
    scene.partner("alice", &["compress"]).await?;
    scene.run("param set Files.replicas 1").await?;
    for number in 0..12 {
        let index = number % 4;
        let body = contents(LENGTHS[number % 3]);
        let transfer = scene.upload(index, "alice", &format!("{number}"), body).await?;
        let recorded: Vec<u64> = scene.transfer(index, transfer).await?.replicas.iter().map(|node| node.0).collect();
        assert!(spans_zones(&recorded), "file {number}: {recorded:?}");
    }
    // The route of an empty file waits for its contents.
    scene
        .wait_for("eight files are compressed", 0, "files list --account alice", |list: &FileList| {
            list.items.len() >= 20
        })
        .await?;
    let files = holders(&scene).await?;
    assert!(files.values().all(|nodes| spans_zones(nodes)), "{files:?}");

    for (number, index) in [2, 5, 8, 11].into_iter().flat_map(|number| [(number, 2), (number, 3)]) {
        assert!(scene.get(index, "alice", &format!("{number}")).await? == (StatusCode::OK, contents(LENGTHS[2])));
    }

    // The exit status of the doctor depends on the machine.
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let findings = String::from_utf8(flotilla(&["doctor", "--json", "--config", &config])?.stdout)?;
    assert!(findings.contains("Files.replicas is 1, but each file has two copies"), "{findings}");

    scene.run("param set Files.replicas 2").await?;
    let refusal = scene.refusal("servers remove 4").await?;
    assert!(refusal.contains("would be left in one zone"), "{refusal}");
    scene.run("servers remove 4 --wait").await?;
    let files = holders(&scene).await?;
    assert!(files.values().all(|nodes| nodes.contains(&3) && spans_zones(nodes)), "{files:?}");
    Ok(())
}

#[tokio::test]
async fn an_upload_outlives_a_silent_zone_and_later_ones_can_be_refused() -> Result<()> {
    let mut scene = two_zones().await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "in/old", contents(400_000)).await?;
    upload_while_the_west_falls_silent(&scene).await?;
    assert_eq!(holders(&scene).await?["large"], [1, 2]);
    assert!(scene.get(1, "alice", "in/old").await? == (StatusCode::OK, contents(400_000)));

    scene.run("param set Files.zoneLoss refuse").await?;
    let client = scene.cluster.client();
    let node = &scene.cluster.nodes[0];
    let resumable = client.post(format!("{}/uploads", node.transfer_url())).basic_auth("alice", Some(PASSWORD));
    let resumable = resumable.header("tus-resumable", "1.0.0").header("upload-length", 9).header("content-length", 0);
    let resumable = resumable.header("upload-metadata", "path bmV3").send().await?;
    for answer in [scene.put(0, "alice", "new", contents(9)).await?, resumable] {
        let status = answer.status();
        let may_retry = answer.headers().contains_key("retry-after");
        let text = answer.text().await?;
        assert!(status == StatusCode::SERVICE_UNAVAILABLE && may_retry && text.contains("too-few-zones"), "{text}");
    }
    let dialogue = refused_upload(&format!("ftp://{}/in/old", node.ftps_address())).await?;
    assert!(dialogue.contains("< 450 the file must be stored in two zones"), "{dialogue}");
    let dialogue = refused_upload(&format!("sftp://{}/in/old", node.sftp_address())).await?;
    assert!(dialogue.contains("Upload failed"), "{dialogue}");
    assert!(scene.get(0, "alice", "in/old").await? == (StatusCode::OK, contents(400_000)));

    scene
        .run("schedule set alice pack --every 1h --paused --step 'select folder=in' --step 'compress name=all.zip'")
        .await?;
    scene.run("schedule run alice pack").await?;
    scene.shows("queue list --account alice", "waiting for a second zone").await?;
    scene.cluster.nodes[3].kill()?;
    scene.crash(2).await?;
    scene.shows("files list --account alice", "all.zip\"").await?;
    let packed =
        holders(&scene).await?.into_iter().find(|(path, _)| path.ends_with("all.zip")).context("no archive")?;
    assert!(spans_zones(&packed.1), "{packed:?}");
    scene.upload(0, "alice", "new", contents(9)).await.map(drop)
}

/// A paused process, like a cut link, neither answers nor closes its connections.
async fn upload_while_the_west_falls_silent(scene: &Scene) -> Result<()> {
    let whole = contents(12 << 20);
    let before = sent(scene, &[0]).await?;
    let first = whole[..2 << 20].to_vec();
    let rest = whole[2 << 20..].to_vec();
    let (proceed, proceeds) = oneshot::channel();
    let rest = stream::once(async move { proceeds.await.map(|()| rest).map_err(Error::other) });
    let body = Body::wrap_stream(stream::iter([Ok(first)]).chain(Box::pin(rest)));
    let request = scene.cluster.client().put(scene.file_url(0, "large")).basic_auth("alice", Some(PASSWORD));
    let sending = tokio::spawn(request.body(body).send());
    wait_until("the west receives the file", DEADLINE, async || {
        Ok((sent(scene, &[0]).await? > before + (1 << 20)).then_some(()))
    })
    .await?;
    scene.cluster.nodes[2..4].iter().try_for_each(|node| node.pause())?;
    ensure!(proceed.send(()).is_ok(), "the upload has ended before its last piece");
    let answer = sending.await??;
    ensure!(answer.status() == StatusCode::CREATED, "{}", answer.text().await?);
    ensure!(scene.get(1, "alice", "large").await? == (StatusCode::OK, whole), "the contents differ");
    Ok(())
}
