//! Nodes whose folders were restored from copies, and nodes whose folders are damaged.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::Verification;
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use crate::common::{DEADLINE, Scene};

const STOP_DEADLINE: Duration = Duration::from_secs(60);

/// Copies a folder as an administrator would, replacing the destination.
fn copy(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        std::fs::remove_dir_all(to)?;
    }
    ensure!(Command::new("cp").arg("-a").args([from, to]).status()?.success(), "{from:?} cannot be copied");
    Ok(())
}

#[tokio::test]
async fn copies_from_different_times_converge_regardless_of_start_order() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    let backup = tempfile::tempdir()?;
    for index in 0..3 {
        scene.cluster.nodes[index].stop(STOP_DEADLINE).await?;
        copy(&scene.cluster.nodes[index].dir, &backup.path().join(index.to_string()))?;
        scene.cluster.start_node(index)?;
        scene.cluster.wait_ready(index).await?;
        scene.upload(index, "alice", &format!("after-{index}"), b"old".to_vec()).await?;
    }
    for node in &mut scene.cluster.nodes {
        node.stop(STOP_DEADLINE).await?;
    }
    for (index, node) in scene.cluster.nodes.iter().enumerate() {
        copy(&backup.path().join(index.to_string()), &node.dir)?;
    }
    for index in 0..2 {
        scene.cluster.start_node(index)?;
    }
    for index in 0..2 {
        scene.cluster.wait_ready(index).await?;
    }
    scene.upload(0, "alice", "since", b"new".to_vec()).await?;

    // This node's copy is the newest: it has applied entries that the cluster no longer has.
    scene.cluster.start_node(2)?;
    scene.cluster.wait_ready(2).await?;
    scene.settled().await?;
    scene.converged().await?;
    let found: Verification = serde_json::from_value(scene.cluster.command(2, &["sync", "verify"]).await?)?;
    assert!(found.is_equal && found.nodes.iter().all(|node| node.is_equal), "{found:?}");
    for index in 0..3 {
        assert_eq!(
            scene.get(index, "alice", "since").await?,
            (StatusCode::OK, b"new".to_vec()),
            "through node {index}"
        );
        assert_eq!(scene.get(index, "alice", "after-1").await?.0, StatusCode::NOT_FOUND, "through node {index}");
    }
    let node = &scene.cluster.nodes[2];
    assert!(node.dir.join("raft.diverged").is_dir(), "what only this copy had can still be looked at");
    assert!(std::fs::read_to_string(node.log_file())?.contains("different point in time"));
    assert!(node.dir.join("raft.diverged/0001/blobs/segments").is_dir());
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let doctor = crate::common::flotilla(&["doctor", "--config", &config])?;
    assert!(!doctor.status.success() && String::from_utf8(doctor.stdout)?.contains("changes that the cluster lacks"));
    assert!(scene.metrics(2).await?.contains("flotilla_diverged_log 1"));
    std::fs::remove_dir_all(node.dir.join("raft.diverged"))?;
    assert!(scene.metrics(2).await?.contains("flotilla_diverged_log 0"));
    Ok(())
}

/// The exit codes after which the documented systemd unit does not restart a node.
fn final_exit_codes() -> Result<Vec<i32>> {
    let unit = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/examples/flotilla.service");
    let unit = std::fs::read_to_string(unit)?;
    let codes = unit.lines().find_map(|line| line.strip_prefix("RestartPreventExitStatus=")).context("no such line")?;
    codes.split_whitespace().map(|code| Ok(code.parse()?)).collect()
}

#[tokio::test]
async fn a_node_with_damaged_data_exits_permanently_and_names_the_file() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "file", b"contents".to_vec()).await?;
    scene.cluster.nodes[0].stop(STOP_DEADLINE).await?;
    let dir = scene.cluster.nodes[0].dir.clone();
    let segments =
        std::fs::read_dir(dir.join("raft"))?.map(|file| Ok(file?.file_name().into_string().unwrap_or_default()));
    let segment = segments.collect::<Result<Vec<_>>>()?.into_iter().filter(|name| name.starts_with("log-0")).max();
    let segment = format!("raft/{}", segment.context("there is no segment")?);
    let codes = final_exit_codes()?;
    for file in [segment.as_str(), "raft/log-manifest", "identity.json", "pki/taeh"] {
        let whole = std::fs::read(dir.join(file))?;
        let written = whole.iter().rposition(|byte| *byte != 0).unwrap_or_default();
        std::fs::write(dir.join(file), &whole[..written / 2])?;
        scene.cluster.start_node(0)?;
        let node = &mut scene.cluster.nodes[0];
        let ended = wait_until("the node exits", DEADLINE, async || node.has_ended()).await?;
        let code = ended.code().context("it was killed")?;
        assert!(codes.contains(&code), "{file}: the unit starts it again after {code}");
        let name = file.rsplit('/').next().unwrap_or(file);
        assert!(node.log_tail(5).contains(name), "{file}: {}", node.log_tail(5));
        std::fs::write(dir.join(file), whole)?;
    }
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    assert_eq!(scene.get(0, "alice", "file").await?, (StatusCode::OK, b"contents".to_vec()));
    Ok(())
}
