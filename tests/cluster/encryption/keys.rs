//! Switching encryption on, and rotating and retiring keys.

use std::io::Error;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Diagnosis, EncryptionView, FindingLevel, NodeId};
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, stream};
use reqwest::Body;
use tokio::sync::oneshot;

use super::{LENGTHS, marked};
use crate::common::{DEADLINE, PASSWORD, Scene};

/// More than the buffers of a connection hold, so that a transfer stays in progress.
pub(super) const LONG_BYTES: usize = 16 << 20;

#[tokio::test]
async fn a_conversion_survives_a_killed_node_and_leaves_no_clear_copy() -> Result<()> {
    let mut scene = Scene::start_unencrypted(3).await?;
    scene.partner("alice", &[]).await?;
    let files = || (0..6).flat_map(|round| LENGTHS.map(|length| (round % 3, format!("file{round}"), length)));
    for (index, way, length) in files() {
        scene.upload_marked(index, &way, length).await?;
    }
    scene.upload_marked(0, "deleted", 100).await?;
    let delete = scene.cluster.client().delete(scene.file_url(0, "deleted-100"));
    delete.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
    scene.publish_marked().await?;
    assert!(!scene.files_with_marker().is_empty());

    scene.run("param set Files.repairRate 100000").await?;
    let refusal = scene.refusal("encryption enable --wait --timeout 1").await?;
    assert!(refusal.contains("not finished after 1 s: left to convert: "), "{refusal}");
    let has_begun = |status: &EncryptionView| status.keys[0].stored.contents > 0;
    let status = scene.wait_for("the conversion has begun", 0, "encryption status", has_begun).await?;
    scene.cluster.nodes[1].kill()?;
    assert!(status.left_to_convert.contents > 0, "the conversion was over before the node was killed");
    let raise = async || scene.run("param set Files.repairRate 50000000").await.map(Some);
    wait_until("the rate is raised", DEADLINE, raise).await?;

    // The other nodes convert everything, but the dead node still has its old copies.
    let obstacle = "node 2 is down: it erases its old copies when it returns";
    let awaits_erasure = |status: &EncryptionView| {
        status.clear.is_empty() && status.obstacles.iter().any(|one| one == obstacle) && !status.is_finished
    };
    scene.wait_for("only the erasure is left", 0, "encryption status", awaits_erasure).await?;
    scene.cluster.start_node(1)?;
    // The kill may have left new blobs without a command. They are encrypted, but the erasure ends only after their grace period.
    wait_until("no node has a clear copy", DEADLINE * 2, async || {
        let files = scene.files_with_marker();
        ensure!(files.is_empty(), "{files:?}");
        Ok(Some(()))
    })
    .await?;
    scene.cluster.wait_ready(1).await?;
    for (index, way, length) in files() {
        scene.expect_marked((index + 1) % 3, &way, length).await?;
    }
    scene.converged().await
}

#[tokio::test]
async fn a_conversion_that_cannot_read_a_file_names_the_cause() -> Result<()> {
    let mut scene = Scene::start_unencrypted(1).await?;
    scene.partner("alice", &[]).await?;
    scene.upload_marked(0, "lost", LENGTHS[2]).await?;
    scene.cluster.nodes[0].kill()?;
    std::fs::remove_dir_all(scene.cluster.nodes[0].dir.join("blobs/large"))?;
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    scene.encryption("enable").await?;
    scene.shows("encryption status", "node 1: the contents ").await?;
    assert!(scene.metrics(0).await?.contains("flotilla_encryption_conversion_failing 1"));
    let findings = encryption_findings(&scene).await?;
    assert!(findings.iter().any(|(level, _)| *level == FindingLevel::Warning), "{findings:?}");

    let delete = scene.cluster.client().delete(scene.file_url(0, &format!("lost-{}", LENGTHS[2])));
    delete.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
    assert_eq!(scene.encryption("status --wait --timeout 60").await?.obstacles, Vec::<String>::new());
    Ok(())
}

/// The command's exit code depends on other checks too, so this reads only its output.
async fn encryption_findings(scene: &Scene) -> Result<Vec<(FindingLevel, String)>> {
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let output = crate::common::flotilla(&["doctor", "--json", "--config", &config])?;
    let findings = serde_json::from_slice::<Diagnosis>(&output.stdout)?.items.into_iter();
    Ok(findings.filter(|one| one.check == "encryption").map(|one| (one.level, one.detail)).collect())
}

#[tokio::test]
async fn keys_rotate_and_retire_during_transfers_in_a_cluster_with_a_witness() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    scene.cluster.add_witness().await?;
    scene.cluster.trust_all()?;
    scene.partner("alice", &[]).await?;
    scene.upload_marked(0, "small", LENGTHS[0]).await?;
    let stored = scene.upload_marked(0, "stored", LONG_BYTES).await?;
    scene.publish_marked().await?;
    let client = scene.cluster.client().clone();
    let download = client.get(scene.file_url(1, &stored)).basic_auth("alice", Some(PASSWORD)).send().await?;

    let name = format!("running-{}", LENGTHS[2]);
    let mut first = marked(&name, LENGTHS[2]);
    let rest = first.split_off(LENGTHS[2] - 100);
    let (resume, resumed) = oneshot::channel();
    let rest = stream::once(async move { resumed.await.map(|()| rest).map_err(Error::other) });
    let body = Body::wrap_stream(stream::iter([Ok(first)]).chain(Box::pin(rest)));
    let upload =
        tokio::spawn(client.put(scene.file_url(0, &name)).basic_auth("alice", Some(PASSWORD)).body(body).send());
    let is_running = async || Ok((scene.node_status(0).await?.gateway.uploads == 1).then_some(()));
    wait_until("the upload has begun", DEADLINE, is_running).await?;

    scene.encryption("rotate").await?;
    scene.encryption("retire 1").await?;
    let is_converted = |status: &EncryptionView| status.left_to_convert.is_empty();
    let status = scene.wait_for("the stored data is converted", 0, "encryption status", is_converted).await?;
    assert!(status.keys[0].unreleased_by.contains(&NodeId(1)), "{status:?}");
    resume.send(()).ok().context("the upload has ended early")?;
    upload.await??.error_for_status()?;
    assert!(download.bytes().await? == marked(&stored, LONG_BYTES));
    let keys = scene.encryption("status --wait --timeout 90").await?.keys;
    assert_eq!(
        keys.iter().map(|key| (key.number, key.stored.contents, key.stored.events)).collect::<Vec<_>>(),
        [(2, 3, 1)]
    );

    // After two rotations, no node has the secret that sealed the key at first.
    for _ in 0..2 {
        scene.run("taeh rotate").await?;
    }
    scene.cluster.nodes.iter_mut().try_for_each(|node| node.kill())?;
    (0..3).try_for_each(|index| scene.cluster.start_node(index))?;
    for index in 0..2 {
        scene.cluster.wait_ready(index).await?;
        for (way, length) in [("small", LENGTHS[0]), ("stored", LONG_BYTES), ("running", LENGTHS[2])] {
            scene.expect_marked(index, way, length).await?;
        }
    }
    scene.converged().await?;
    let findings = encryption_findings(&scene).await?;
    assert!(matches!(&findings[..], [(FindingLevel::Ok, _)]), "{findings:?}");
    assert_eq!(scene.files_with_marker(), Vec::<PathBuf>::new());
    Ok(())
}

#[tokio::test]
async fn switching_on_is_not_finished_while_a_clear_upload_runs() -> Result<()> {
    let scene = Scene::start_unencrypted(1).await?;
    scene.partner("alice", &[]).await?;
    let name = format!("running-{LONG_BYTES}");
    let mut first = marked(&name, LONG_BYTES);
    let rest = first.split_off(LONG_BYTES - 100);
    let (resume, resumed) = oneshot::channel();
    let rest = stream::once(async move { resumed.await.map(|()| rest).map_err(Error::other) });
    let body = Body::wrap_stream(stream::iter([Ok(first)]).chain(Box::pin(rest)));
    let request = scene.cluster.client().put(scene.file_url(0, &name)).basic_auth("alice", Some(PASSWORD));
    let upload = tokio::spawn(request.body(body).send());
    let incoming = scene.cluster.nodes[0].dir.join("blobs/incoming");
    let is_on_disk = async || Ok(std::fs::read_dir(&incoming)?.next().map(drop));
    wait_until("the upload has reached the disk", DEADLINE, is_on_disk).await?;

    scene.encryption("enable").await?;
    scene.shows("encryption status", "before encryption was switched on are still running: 1").await?;
    assert!(!scene.encryption("status").await?.is_finished);
    resume.send(()).ok().context("the upload has ended early")?;
    upload.await??.error_for_status()?;
    scene.encryption("status --wait --timeout 90").await?;
    assert_eq!(scene.files_with_marker(), Vec::<PathBuf>::new());
    scene.expect_marked(0, "running", LONG_BYTES).await
}

#[tokio::test]
async fn a_file_that_is_deleted_during_its_conversion_leaves_no_blob() -> Result<()> {
    let scene = Scene::start_unencrypted(1).await?;
    scene.partner("alice", &[]).await?;
    let name = scene.upload_marked(0, "deleted", LONG_BYTES).await?;
    scene.run("param set Files.repairRate 2000000").await?;
    scene.encryption("enable").await?;
    let blobs = scene.cluster.nodes[0].dir.join("blobs");
    let is_empty = |folder: &str| Ok::<_, Error>(std::fs::read_dir(blobs.join(folder))?.next().is_none());
    wait_until("the conversion has begun", DEADLINE, async || Ok((!is_empty("incoming")?).then_some(()))).await?;
    let delete = scene.cluster.client().delete(scene.file_url(0, &name));
    delete.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
    scene.run("param set Files.repairRate 50000000").await?;
    let is_clean = async || {
        Ok((is_empty("incoming")? && crate::large_blobs::large_files(&scene.cluster.nodes[0].dir)?.is_empty())
            .then_some(()))
    };
    wait_until("both blobs are gone", DEADLINE, is_clean).await
}
