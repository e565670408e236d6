//! Showing and comparing the nodes' states, and repairing a node whose state was damaged on disk.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Diagnosis, Repaired, SyncStatus, Verification};
use flotilla_local_cluster::wait_until;
use flotilla_model::{Command, ParameterChange, State};

use crate::common::{DEADLINE, Scene, flotilla};
use crate::load::SteadyLoad;

async fn verify(scene: &Scene, index: usize) -> Result<Verification> {
    Ok(serde_json::from_value(scene.cluster.command(index, &["sync", "verify"]).await?)?)
}

/// The newest snapshot of a node.
fn snapshot_of(scene: &Scene, index: usize) -> Result<PathBuf> {
    let folder = scene.cluster.nodes[index].dir.join("raft");
    let is_snapshot = |path: &PathBuf| {
        path.file_name()
            .and_then(|name| name.to_str())
            .is_some_and(|name| name.starts_with("snapshot-") && name.bytes().any(|byte| byte.is_ascii_digit()))
    };
    let files = std::fs::read_dir(&folder)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.into_iter().find(is_snapshot).with_context(|| format!("no snapshot in {}", folder.display()))
}

/// Whether a node reports that another node's state differs from its own.
async fn reports_difference(scene: &Scene, asked: usize, other: usize) -> Result<bool> {
    let status = scene.status_of(asked).await?;
    Ok(status.nodes.iter().any(|row| row.node.0 == other as u64 + 1 && row.differs_at_index.is_some()))
}

/// Writes a different but well-formed state into the file, with a valid checksum, as a memory fault or a bug would.
fn damage(file: &PathBuf) -> Result<()> {
    let bytes = std::fs::read(file)?;
    // The layout is: magic, version, metadata length, metadata, state, checksum.
    let meta_length = u32::from_le_bytes(bytes[10..14].try_into()?) as usize;
    let (head, rest) = bytes.split_at(14 + meta_length);
    let mut state = State::decode_snapshot(&mut &rest[..rest.len() - 4])?;
    state.apply(&Command::set_parameter(
        ParameterChange {
            name: "EventQueue.maxRetryCount".to_owned(),
            node: None,
            value: Some("99".to_owned()),
            expected_version: None,
        },
        "nobody".to_owned(),
        1,
    ))?;
    let mut damaged = head.to_vec();
    state.encode_snapshot(&mut damaged)?;
    let checksum = crc32fast::hash(&damaged);
    damaged.extend_from_slice(&checksum.to_le_bytes());
    std::fs::write(file, damaged)?;
    Ok(())
}

#[tokio::test]
async fn a_node_with_a_damaged_state_is_found_and_repaired_under_load() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let leader = scene.primary_as_seen_by(0).await?;
    let victim = (leader + 1) % 3;
    let witness = (leader + 2) % 3;
    let victim_id = (victim + 1).to_string();
    let load = SteadyLoad::start(&scene, leader);
    load.more(5).await?;
    let found = verify(&scene, witness).await?;
    assert!(found.is_equal && found.nodes.iter().all(|node| node.is_equal), "{found:?}");

    // Repairing a healthy node does no harm, and leaves a snapshot.
    scene.cluster.command(witness, &["sync", "repair", &victim_id]).await?;
    let snapshot =
        wait_until("the repaired state is on disk", DEADLINE, async || Ok(snapshot_of(&scene, victim).ok())).await?;
    scene.cluster.nodes[victim].kill()?;
    damage(&snapshot)?;
    scene.cluster.start_node(victim)?;
    scene.cluster.wait_ready(victim).await?;

    // Right after the restart, the command may fail because the node's state is still unknown.
    wait_until("the damage is found", DEADLINE, async || {
        let Err(refused) = verify(&scene, witness).await else { return Ok(None) };
        ensure!(refused.to_string().contains(&format!("the state differs on nodes {victim_id}")), "{refused}");
        Ok(Some(()))
    })
    .await?;
    load.more(5).await?;

    let done = scene.cluster.command(leader, &["sync", "repair", &victim_id]).await?;
    let done: Repaired = serde_json::from_value(done)?;
    assert_eq!((done.node.0, done.from.0, done.warning), (victim as u64 + 1, leader as u64 + 1, None));
    let found = verify(&scene, victim).await?;
    assert!(found.is_equal, "{found:?}");
    load.more(5).await?;
    load.finish().await?;
    let row = scene.cluster.command(victim, &["param", "get", "EventQueue.maxRetryCount"]).await?;
    assert_eq!(row["value"], "5");
    // The repair also reached the disk, so it survives a restart.
    scene.cluster.nodes[victim].kill()?;
    scene.cluster.start_node(victim)?;
    scene.cluster.wait_ready(victim).await?;
    let found = wait_until("all states are known", DEADLINE, async || verify(&scene, victim).await.map(Some)).await?;
    assert!(found.is_equal, "{found:?}");
    let rows = scene.cluster.command(0, &["audit", "list", "--operation", "sync.repair"]).await?;
    assert_eq!(rows["items"].as_array().map(Vec::len), Some(2), "{rows}");
    Ok(())
}

#[tokio::test]
async fn a_state_difference_is_reported_on_an_idle_cluster() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let leader = scene.primary_as_seen_by(0).await?;
    let witness = (leader + 1) % 3;
    let victim = (leader + 2) % 3;
    let victim_id = (victim + 1).to_string();
    scene.cluster.command(witness, &["sync", "repair", &victim_id]).await?;
    let snapshot =
        wait_until("the node's state is on disk", DEADLINE, async || Ok(snapshot_of(&scene, victim).ok())).await?;
    scene.cluster.nodes[victim].kill()?;
    damage(&snapshot)?;
    scene.cluster.start_node(victim)?;
    scene.cluster.wait_ready(victim).await?;
    wait_until("the status reports it", DEADLINE, async || {
        Ok(reports_difference(&scene, witness, victim).await?.then_some(()))
    })
    .await?;
    let config = scene.cluster.nodes[witness].config_file().display().to_string();
    wait_until("the doctor reports it", DEADLINE, async || {
        let found: Diagnosis = serde_json::from_slice(&flotilla(&["doctor", "--json", "--config", &config])?.stdout)?;
        let named =
            found.items.iter().filter(|finding| finding.check == "state").map(|finding| finding.node.0 as usize);
        Ok((named.collect::<Vec<_>>() == [victim + 1]).then_some(()))
    })
    .await?;
    scene.cluster.command(witness, &["sync", "repair", &victim_id]).await?;
    wait_until("the states are equal again", DEADLINE, async || {
        Ok((!reports_difference(&scene, witness, victim).await?).then_some(()))
    })
    .await
}

#[tokio::test]
async fn states_can_be_compared_and_repaired_on_an_idle_cluster() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let leader = scene.primary_as_seen_by(0).await?;
    let other = (leader + 1) % 3;
    let third = (leader + 2) % 3;
    let status = scene.cluster.command(other, &["sync", "status"]).await?;
    let status: SyncStatus = serde_json::from_value(status)?;
    ensure!(status.nodes.len() == 3 && status.pending_parameters.is_empty(), "{status:?}");
    assert!(status.nodes.iter().all(|node| node.differs_at_index.is_none()));
    let repaired = scene.cluster.command(other, &["sync", "repair", &(third + 1).to_string()]).await?;
    assert_eq!(repaired["node"], third as u64 + 1);
    assert!(verify(&scene, other).await?.is_equal);
    let leader_id = (leader + 1).to_string();
    for (node, part) in [(leader_id.as_str(), "make another node primary first"), ("9", "there is no node 9")] {
        let refused = scene.cluster.command(other, &["sync", "repair", node]).await.unwrap_err().to_string();
        assert!(refused.contains(part), "{part} is missing in {refused}");
    }
    scene.cluster.nodes[third].kill()?;
    let config = scene.cluster.nodes[other].config_file().display().to_string();
    let (found, code, said) = wait_until("the dead node is reported", DEADLINE, async || {
        let output = flotilla(&["sync", "verify", "--json", "--config", &config])?;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        // Nothing can be compared without a majority.
        let Ok(found) = serde_json::from_slice::<Verification>(&output.stdout) else { return Ok(None) };
        let is_told = found.nodes.iter().any(|node| node.failure.is_some());
        Ok(is_told.then_some((found, output.status.code(), said)))
    })
    .await?;
    assert!(found.is_equal, "who gives no answer is not known to differ: {found:?}");
    assert_eq!(code, Some(1), "not known to be equal either: {said}");
    assert!(said.contains(&format!("the states of nodes {} are unknown", third + 1)), "{said}");
    Ok(())
}
