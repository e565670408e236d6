//! Repair across zones and rebalancing, with real nodes.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::{FileList, RebalancingStatus};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use super::{EAST, WEST, two_zones};
use crate::common::{DEADLINE, Scene, flotilla};

fn body(number: usize, length: usize) -> Vec<u8> {
    vec![number as u8; length]
}

async fn set(scene: &Scene, name: &str, value: &str) -> Result<()> {
    scene.cluster.command(0, &["param", "set", name, value]).await.map(drop)
}

/// The text of `flotilla status` on a node.
fn printed_status(scene: &Scene, index: usize) -> Result<String> {
    let config = scene.cluster.nodes[index].config_file().display().to_string();
    Ok(String::from_utf8(flotilla(&["status", "--config", &config])?.stdout)?)
}

/// Waits until the first node's status meets the condition, and the command prints the text.
async fn wait_for_line(scene: &Scene, text: &str, condition: fn(&RebalancingStatus) -> bool) -> Result<()> {
    wait_until(text, DEADLINE, async || {
        Ok((condition(&rebalancing(scene, 0).await?) && printed_status(scene, 0)?.contains(text)).then_some(()))
    })
    .await
}

async fn rebalancing(scene: &Scene, index: usize) -> Result<RebalancingStatus> {
    Ok(scene.node_status(index).await?.files.rebalancing)
}

/// The number of blobs on the disks of the first nodes.
async fn blobs(scene: &Scene, nodes: usize) -> Result<Vec<u64>> {
    let mut counts = Vec::new();
    for index in 0..nodes {
        counts.push(scene.node_status(index).await?.files.blobs);
    }
    Ok(counts)
}

/// The node numbers that the state lists for each file.
async fn holders(scene: &Scene) -> Result<Vec<Vec<u64>>> {
    Ok(holders_in(&serde_json::from_value(scene.run("files list").await?)?))
}

fn holders_in(list: &FileList) -> Vec<Vec<u64>> {
    list.items.iter().map(|file| file.nodes.iter().map(|node| node.0).collect()).collect()
}

/// Waits until the holders of every file meet the condition.
async fn wait_for_holders(scene: &Scene, what: &str, condition: fn(&[u64]) -> bool) -> Result<()> {
    let are_placed = |list: &FileList| holders_in(list).iter().all(|nodes| condition(nodes));
    scene.wait_for(what, 0, "files list", are_placed).await.map(drop)
}

#[tokio::test]
async fn a_lost_zone_is_rebuilt_only_later_and_the_surplus_goes_when_it_returns() -> Result<()> {
    let mut scene = two_zones().await?;
    scene.partner("alice", &[]).await?;
    let length = |number: usize| if number.is_multiple_of(2) { 2_000 } else { 400_000 };
    for number in 0..8 {
        scene.upload(number / 2, "alice", &number.to_string(), body(number, length(number))).await?;
    }
    set(&scene, "Files.diskHeadroom", "100").await?;
    // A slow replica can leave a third copy.
    wait_for_holders(&scene, "each file has two copies", |nodes| nodes.len() == 2).await?;
    let before = holders(&scene).await?;
    for index in [2, 3] {
        scene.cluster.nodes[index].kill()?;
    }
    wait_for_line(&scene, "waiting: zone west is lost", |status| !status.waits.is_empty()).await?;
    assert_eq!(holders(&scene).await?, before);

    set(&scene, "Files.zoneRepairDelay", "0").await?;
    wait_for_line(&scene, "REBALANCING STALLED on node 1: the disk has no room", |status| status.obstacle.is_some())
        .await?;
    assert!(scene.metrics(0).await?.contains("flotilla_rebalancing_stalled 1"));
    let metrics = scene.metrics(0).await?;
    for pass in ["repair", "inventory", "scrub", "sweep", "zone-copies", "surplus", "moves"] {
        assert!(metrics.contains(&format!("flotilla_pass_overdue{{pass=\"{pass}\"}} 0")), "{pass}");
    }
    assert_eq!(holders(&scene).await?, before);
    set(&scene, "Files.diskHeadroom", "0").await?;
    scene.upload(0, "alice", "8", body(8, length(8))).await?;
    wait_for_holders(&scene, "the remaining zone has two copies of each file", |nodes| nodes.starts_with(&[1, 2]))
        .await?;

    for index in [2, 3] {
        scene.cluster.start_node(index)?;
    }
    for index in [2, 3] {
        scene.cluster.wait_ready(index).await?;
    }
    wait_for_holders(&scene, "each zone has one copy of each file", |nodes| matches!(nodes, [1 | 2, 3 | 4])).await?;
    wait_until("the surplus has left the disks", DEADLINE, async || {
        Ok((blobs(&scene, 2).await?.iter().sum::<u64>() == 9).then_some(()))
    })
    .await?;
    for number in 0..9 {
        let download = scene.get(number % 4, "alice", &number.to_string()).await?;
        ensure!(download == (StatusCode::OK, body(number, length(number))), "file {number} differs");
    }
    Ok(())
}

#[tokio::test]
async fn setting_zones_never_drops_the_last_intact_copy_in_a_zone() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    set(&scene, "Files.rebalance", "off").await?;
    scene.upload(0, "alice", "file", body(1, 900_000)).await?;
    // The first two holders share a zone, and the remaining node is the other zone.
    let before = holders(&scene).await?.remove(0);
    let pair = [before[0], before[1]];
    for node in 1..=3 {
        let zone = if pair.contains(&node) { EAST } else { WEST };
        scene.cluster.command(0, &["servers", "set-zone", &node.to_string(), zone]).await?;
    }
    wait_for_line(&scene, "waiting: Files.rebalance is off", |status| !status.waits.is_empty()).await?;
    assert_eq!(holders(&scene).await?, [[1, 2, 3]]);

    // The nodes are equally full, so the one with the higher number would drop its copy and leave this damaged one.
    let mut files = crate::large_blobs::large_files(&scene.cluster.nodes[pair[0] as usize - 1].dir)?;
    let path = files.pop().context("the node has no copy")?;
    let flipped = !fs::read(&path)?[500_000];
    File::options().write(true).open(path)?.write_all_at(&[flipped], 500_000)?;
    set(&scene, "Files.rebalance", "auto").await?;
    let expected: Vec<u64> = (1..=3).map(|node| u64::from(node != pair[0])).collect();
    wait_until("only the two intact copies remain", DEADLINE, async || {
        Ok((blobs(&scene, 3).await? == expected).then_some(()))
    })
    .await?;
    assert_eq!(rebalancing(&scene, pair[1] as usize - 1).await?.dropped_total, 0);
    ensure!(scene.get(0, "alice", "file").await? == (StatusCode::OK, body(1, 900_000)), "the file differs");
    Ok(())
}

#[tokio::test]
async fn a_new_node_takes_its_share_at_the_set_rate_while_files_are_read() -> Result<()> {
    const LENGTH: usize = 1 << 20;
    const RATE: u64 = 3 << 20;
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    // With one copy, a reader has no other holder to fall back on.
    for (name, value) in [("Files.replicas", "1"), ("Files.diskHeadroom", "0"), ("Files.rebalance", "off")] {
        set(&scene, name, value).await?;
    }
    set(&scene, "Files.rebalanceRate", &RATE.to_string()).await?;
    for number in 0..24 {
        scene.upload(0, "alice", &number.to_string(), body(number, LENGTH)).await?;
    }
    scene.cluster.add_node().await?;
    wait_for_line(&scene, "to move", |status| status.bytes_to_move > 0).await?;

    let begun = Instant::now();
    let mut number = 0;
    set(&scene, "Files.rebalance", "auto").await?;
    wait_until("both nodes hold about half of the files", DEADLINE, async || {
        number = (number + 1) % 24;
        let download = scene.get(number % 2, "alice", &number.to_string()).await?;
        assert!(download == (StatusCode::OK, body(number, LENGTH)), "file {number}: {}", download.0);
        Ok(matches!(blobs(&scene, 2).await?[..], [12, 12] | [13, 11]).then_some(()))
    })
    .await?;
    let moved_bytes = rebalancing(&scene, 1).await?.moved_bytes_total;
    assert!(moved_bytes >= 11 * LENGTH as u64, "{moved_bytes}");
    assert!(begun.elapsed() >= Duration::from_secs(moved_bytes / RATE), "{:?}", begun.elapsed());
    wait_until("the status no longer shows rebalancing", DEADLINE, async || {
        let is_balanced = rebalancing(&scene, 0).await?.bytes_to_move == 0;
        Ok((is_balanced && !printed_status(&scene, 0)?.contains("rebalancing")).then_some(()))
    })
    .await
}
