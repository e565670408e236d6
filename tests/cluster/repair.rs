//! A lost node's copies are recreated on other nodes, and copies that a node has lost are recreated on that node.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_model::{BlobHash, HashAlgorithm};
use reqwest::StatusCode;

use crate::common::{DEADLINE, Scene};
use crate::encryption::stored_length;
use crate::large_blobs::large_files;
use crate::uploads::{begin, part};

#[tokio::test]
async fn files_on_a_lost_node_are_replicated_again() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let mut bodies = Vec::new();
    for number in 0..12u8 {
        // Cover both kinds of storage: small blobs share segments, and large ones have their own files.
        let body = vec![number; if number % 2 == 0 { 2_000 } else { 900_000 }];
        scene.upload(0, "alice", &format!("{number}"), body.clone()).await?;
        bodies.push(body);
    }
    scene.cluster.nodes[0].kill()?;
    wait_until("all files have two copies again", DEADLINE, async || {
        let survivors = [scene.node_status(1).await?.files, scene.node_status(2).await?.files];
        Ok(survivors.iter().all(|files| files.under_replicated == 0 && files.blobs == 12).then_some(()))
    })
    .await?;
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    scene.settled().await?;
    for (number, body) in bodies.iter().enumerate() {
        assert_eq!(scene.get(1, "alice", &number.to_string()).await?, (StatusCode::OK, body.clone()));
    }
    assert_eq!(scene.node_status(1).await?.files.blobs, 12);
    assert_eq!(scene.node_status(2).await?.files.blobs, 12);
    Ok(())
}

#[tokio::test]
async fn a_node_gets_back_the_copies_that_it_has_lost() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    scene.partner("alice", &[]).await?;
    for (name, length) in [("small", 2_000), ("large", 900_000)] {
        scene.upload(0, "alice", name, vec![7; length]).await?;
    }
    scene.cluster.nodes[1].kill()?;
    std::fs::remove_dir_all(scene.cluster.nodes[1].dir.join("blobs"))?;
    scene.cluster.start_node(1)?;
    scene.cluster.wait_ready(1).await?;
    wait_until("the node has its copies again", DEADLINE, async || {
        let files = scene.node_status(1).await?.files;
        Ok((files.blobs == 2 && files.under_replicated == 0).then_some(()))
    })
    .await
}

/// A blob's name contains the checksum of its stored bytes.
fn matches_its_name(path: &Path, length: usize) -> bool {
    let bytes = fs::read(path).unwrap_or_default();
    let hash = BlobHash::of(HashAlgorithm::Blake3, bytes.get(..length).unwrap_or_default());
    path.to_string_lossy().contains(&hash.to_string())
}

#[tokio::test]
async fn damaged_bytes_are_neither_served_nor_replicated() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let body: Vec<u8> = (0..5_000_000_u32).map(|at| (at / 7 + at % 251) as u8).collect();
    let (first, second) = body.split_at(3_000_000);
    scene.upload(0, "alice", "whole", body.clone()).await?;
    let at = begin(&scene, 0, body.len()).await?;
    let answer = part(&scene, 0, &at, 0).body(first.to_vec()).send().await?;
    ensure!(answer.status() == StatusCode::NO_CONTENT, "{}", answer.text().await?);

    // The node that accepted both uploads has a copy of each.
    let damaged = large_files(&scene.cluster.nodes[0].dir)?;
    assert_eq!(damaged.len(), 2);
    for path in damaged {
        let flipped = !fs::read(&path)?[2_000_000];
        File::options().write(true).open(path)?.write_all_at(&[flipped], 2_000_000)?;
    }
    let answer = part(&scene, 0, &at, first.len()).body(second.to_vec()).send().await?;
    ensure!(answer.status() == StatusCode::NO_CONTENT, "{}", answer.text().await?);
    for index in [2, 1, 0] {
        for path in ["whole", "in/large.bin"] {
            let (status, bytes) = scene.get(index, "alice", path).await?;
            ensure!(status == StatusCode::OK && bytes == body, "node {index} gives other bytes of {path}");
        }
    }
    let length = stored_length(body.len());
    wait_until("there are two good copies of each file and no other", DEADLINE, async || {
        let mut copies = Vec::new();
        for node in &scene.cluster.nodes {
            copies.extend(large_files(&node.dir)?);
        }
        copies.retain(|path| path.to_string_lossy().contains(&format!("-{length}-")));
        let are_good = copies.iter().all(|path| matches_its_name(path, length));
        Ok((copies.len() == 4 && are_good).then_some(()))
    })
    .await
}
