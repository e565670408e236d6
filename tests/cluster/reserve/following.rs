//! A reserve keeps all contents without serving, and either site shows how much it lacks.

use anyhow::{Result, ensure};
use flotilla_api::{NodeRole, ReserveView};
use reqwest::StatusCode;

use super::{RESERVE, add_reserve, caught_up, reserve_where, with_reserve};
use crate::common::Scene;
use crate::erasure::files_with;
use crate::uploads::{begin, part};

/// Empty, carried in the log, stored in a segment, and stored in a file of its own.
const LENGTHS: [usize; 4] = [0, 32, 40_000, 1_200_000];

async fn upload_all(scene: &Scene, account: &str, marker: &str) -> Result<()> {
    for length in LENGTHS {
        let body = marker.repeat(length / marker.len()).into_bytes();
        scene.upload(0, account, &format!("{marker}{length}"), body).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_reserve_keeps_old_and_new_contents_and_erases_deleted_ones() -> Result<()> {
    let mut scene = Scene::start_unencrypted(2).await?;
    scene.partner("alice", &[]).await?;
    scene.partner("gdpr", &[]).await?;
    upload_all(&scene, "alice", "KEEP-ME!").await?;
    add_reserve(&mut scene).await?;
    upload_all(&scene, "gdpr", "ERASE-ME").await?;
    let at = begin(&scene, 0, 200_000).await?;
    let answer = part(&scene, 0, &at, 0).body(vec![7; 100_000]).send().await?;
    ensure!(answer.status() == StatusCode::NO_CONTENT, "{}", answer.text().await?);
    assert_eq!(caught_up(&scene).await?.missing_files, 0);

    let main = scene.node_status(0).await?;
    let own = scene.node_status(RESERVE).await?;
    let bytes = 2 * LENGTHS.iter().sum::<usize>() + 100_000;
    assert_eq!((own.files.blobs, own.files.bytes), (9, bytes as u64));
    assert_eq!((main.consensus.voters.len(), own.consensus.role, own.gmp.claimed_total), (2, NodeRole::Learner, 0));
    assert_eq!(scene.status_of(0).await?.nodes[RESERVE].role, NodeRole::Reserve);
    scene.cluster.command(RESERVE, &["status", "--wait", "30"]).await?;
    assert!(scene.get(RESERVE, "alice", "KEEP-ME!32").await.is_err(), "the partner port is closed");
    let metrics = scene.metrics(0).await?;
    assert!(metrics.contains("flotilla_reserve_in_contact{node=\"3\"} 1") && metrics.contains("flotilla_members 2\n"));

    let folder = scene.cluster.nodes[RESERVE].dir.clone();
    assert!(!files_with(&folder.join("blobs"), "ERASE-ME").is_empty());
    scene.run("files delete --account gdpr --all --yes").await?;
    scene.run("erase --wait 60s").await?;
    // File names remain in the transfer log.
    assert_eq!(files_with(&folder, "ERASE-MEERASE-ME"), Vec::<std::path::PathBuf>::new());
    assert_eq!(scene.node_status(RESERVE).await?.files.blobs, 5);
    Ok(())
}

#[tokio::test]
async fn either_site_shows_the_possible_loss_while_the_other_is_gone() -> Result<()> {
    let mut scene = with_reserve(&[]).await?;
    scene.upload(0, "alice", "before", vec![1; 400_000]).await?;
    caught_up(&scene).await?;
    scene.cluster.nodes[RESERVE].kill()?;
    upload_all(&scene, "alice", "8 BYTES!").await?;
    let first = reserve_where(&scene, 0, "the reserve is gone", |reserve| !reserve.is_in_contact).await?;
    assert!(first.missing_files == 4 && first.missing_bytes > 1_240_000, "{first:?}");
    reserve_where(&scene, 0, "the loss grows", |reserve| reserve.possible_loss_ms > first.possible_loss_ms).await?;
    let refusal = scene.refusal("reserve hand-over").await?;
    assert!(refusal.contains("has no contact with a primary"), "{refusal}");

    // The reserve returns without its contents.
    std::fs::remove_dir_all(scene.cluster.nodes[RESERVE].dir.join("blobs"))?;
    scene.cluster.start_node(RESERVE)?;
    let is_back = |reserve: &ReserveView| reserve.is_in_contact && reserve.possible_loss_ms == 0;
    let last = reserve_where(&scene, 0, "the reserve is back", is_back).await?;
    assert_eq!(scene.node_status(RESERVE).await?.files.blobs, 5);

    for node in &mut scene.cluster.nodes[..=RESERVE] {
        node.kill()?;
    }
    scene.cluster.start_node(RESERVE)?;
    let alone =
        reserve_where(&scene, RESERVE, "the reserve is alone", |reserve| reserve.possible_loss_ms > 5000).await?;
    assert!(alone.missing_files == 0 && alone.last_contact_at >= last.last_contact_at, "{alone:?}");
    assert_eq!(scene.node_status(RESERVE).await?.consensus.role, NodeRole::Learner);
    Ok(())
}
