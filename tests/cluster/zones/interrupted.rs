//! Uploads in several pieces, and fetched files, while a zone of one node goes and returns.

use std::process::Stdio;

use anyhow::{Context, Result};
use flotilla_api::FileList;
use flotilla_local_cluster::{Place, Role, wait_until};
use reqwest::StatusCode;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use super::placement::{contents, holders, sent};
use super::{EAST, WEST};
use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::uploads::{begin, part};

const MIB: usize = 1 << 20;

/// Node 1 in the east, node 2 in the west, and a witness.
async fn start(environment: &[(String, String)]) -> Result<Scene> {
    let places = [Place::in_zone(EAST), Place::in_zone(WEST), Place::of_role(Role::Witness)];
    let scene = Scene::start_in_places(&places, environment).await?;
    wait_until("all three members vote", DEADLINE, async || {
        Ok((scene.node_status(2).await?.consensus.voters.len() == 3).then_some(()))
    })
    .await?;
    scene.partner("alice", &[]).await?;
    Ok(scene)
}

fn curl(scene: &Scene, index: usize, arguments: &[&str]) -> Command {
    let url = format!("ftp://{}/large", scene.cluster.nodes[index].ftps_address());
    let mut command = Command::new("curl");
    command.args(["-sSk", "--ssl-reqd", "--max-time", "120", "-u", &format!("alice:{PASSWORD}"), &url]);
    command.args(arguments).stdin(Stdio::piped()).kill_on_drop(true);
    command
}

async fn feed(client: &mut Child, bytes: &[u8]) -> Result<()> {
    Ok(client.stdin.as_mut().context("no standard input")?.write_all(bytes).await?)
}

/// The size of `large` that the east reports, which includes an unfinished upload.
async fn reported_size(scene: &Scene) -> Result<Option<usize>> {
    let head = String::from_utf8(curl(scene, 0, &["-I"]).output().await?.stdout)?;
    Ok(head.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.trim().parse().ok()))
}

async fn is_west_up(scene: &Scene) -> Result<bool> {
    Ok(!scene.node_status(0).await?.files.rebalancing.waits.concat().contains("zone west is lost"))
}

async fn wait_for_holders(scene: &Scene, files: usize, expected: &[u64]) -> Result<()> {
    let are_placed = |list: &FileList| {
        let placed = list.items.iter().filter(|file| file.nodes.iter().map(|node| &node.0).eq(expected.iter()));
        placed.count() == files
    };
    scene
        .wait_for(&format!("{files} files are on the nodes {expected:?}"), 0, "files list --account alice", are_placed)
        .await
        .map(drop)
}

#[tokio::test]
async fn broken_uploads_resume_in_the_other_zone_and_are_copied_back() -> Result<()> {
    let site = tempfile::tempdir()?;
    let local = tempfile::NamedTempFile::new()?;
    let mut scene = start(&[("FLOTILLA_NODE__SITES_DIR".to_owned(), site.path().display().to_string())]).await?;
    scene.run(&format!("integration set site drop --server file://{}", site.path().display())).await?;
    scene.run("schedule set alice job --every 1h --paused --step 'fetch site=drop deletes stable_for=0s'").await?;
    let whole = contents(12 * MIB);
    std::fs::write(local.path(), &whole)?;
    let at = begin(&scene, 1, 2 * MIB).await?;
    part(&scene, 1, &at, 0).body(whole[..MIB].to_vec()).send().await?.error_for_status()?;
    let local = local.path().display().to_string();
    let mut client = curl(&scene, 1, &["--limit-rate", "500k", "-T", &local]).spawn()?;
    wait_until("the east has a part of the upload, and knows its name", DEADLINE, async || {
        Ok((sent(&scene, &[1]).await? > 4 * MIB && reported_size(&scene).await?.is_some()).then_some(()))
    })
    .await?;

    scene.cluster.nodes[1].kill()?;
    assert!(!client.wait().await?.success());
    wait_until("the east has rescued its part", DEADLINE, async || {
        Ok(reported_size(&scene).await?.filter(|size| *size >= MIB))
    })
    .await?;
    assert!(curl(&scene, 0, &["-T", &local, "-C", "-"]).status().await?.success());
    part(&scene, 0, &at, MIB).body(whole[MIB..2 * MIB].to_vec()).send().await?.error_for_status()?;
    std::fs::write(site.path().join("fetched"), &whole[..MIB])?;
    scene.run("schedule run alice job").await?;
    wait_for_holders(&scene, 3, &[1]).await?;

    scene.cluster.start_node(1)?;
    scene.cluster.wait_ready(1).await?;
    wait_for_holders(&scene, 3, &[1, 2]).await?;
    for (path, length) in [("large", 12 * MIB), ("in/large.bin", 2 * MIB), ("fetched", MIB)] {
        assert!(scene.get(1, "alice", path).await? == (StatusCode::OK, whole[..length].to_vec()), "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn an_append_outlives_a_short_loss_of_the_other_zone() -> Result<()> {
    let mut scene = start(&[]).await?;
    let whole = contents(24 * MIB);
    scene.upload(0, "alice", "large", whole[..MIB].to_vec()).await?;
    let mut client = curl(&scene, 0, &["--append", "-T", "-"]).spawn()?;
    feed(&mut client, &whole[MIB..6 * MIB]).await?;
    wait_until("the west receives the upload", DEADLINE, async || {
        Ok((sent(&scene, &[0]).await? > 4 * MIB).then_some(()))
    })
    .await?;

    scene.cluster.nodes[1].pause()?;
    feed(&mut client, &whole[6 * MIB..20 * MIB]).await?;
    wait_until("the west is lost", DEADLINE, async || Ok((!is_west_up(&scene).await?).then_some(()))).await?;
    scene.cluster.nodes[1].resume()?;
    wait_until("the west is back", DEADLINE, async || Ok(is_west_up(&scene).await?.then_some(()))).await?;
    scene.cluster.wait_ready(1).await?;
    feed(&mut client, &whole[20 * MIB..]).await?;
    drop(client.stdin.take());
    assert!(client.wait().await?.success());
    assert_eq!(holders(&scene).await?["large"], [1, 2]);
    assert!(scene.get(1, "alice", "large").await? == (StatusCode::OK, whole));
    Ok(())
}
