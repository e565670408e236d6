//! Failed snapshots, memory use and files without contents are reported wherever operators look.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use flotilla_model::{Contents, State};
use reqwest::StatusCode;

use crate::common::{DEADLINE, Scene, flotilla};

/// Runs a command through a node, and returns whether it succeeded along with its output.
fn run(scene: &Scene, index: usize, arguments: &[&str]) -> Result<(bool, String)> {
    let config = scene.cluster.nodes[index].config_file().display().to_string();
    let output = flotilla(&[arguments, &["--config", &config]].concat())?;
    Ok((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat())?))
}

fn expect(said: &(bool, String), succeeds: bool, parts: &[&str]) {
    assert!(said.0 == succeeds && parts.iter().all(|part| said.1.contains(part)), "{said:?} lacks one of {parts:?}");
}

#[tokio::test]
async fn a_failed_snapshot_is_reported_and_the_node_keeps_working() -> Result<()> {
    let scene = Scene::start(2).await?;
    let follower = 1 - scene.primary_as_seen_by(0).await?;
    let metrics = scene.metrics(follower).await?;
    for series in ["flotilla_snapshot_failing 0", "flotilla_memory_resident_bytes ", "flotilla_memory_limit_bytes "] {
        assert!(metrics.lines().any(|line| line.starts_with(series)), "{series}");
    }
    // A folder at the new file's path makes every attempt fail.
    std::fs::create_dir(scene.cluster.nodes[follower].dir.join("raft/snapshot.building"))?;
    scene.cluster.command(0, &["sync", "repair", &(follower + 1).to_string()]).await?;
    wait_until("the metric shows the failure", DEADLINE, async || {
        Ok(scene.metrics(follower).await?.contains("flotilla_snapshot_failing 1").then_some(()))
    })
    .await?;
    expect(&run(&scene, follower, &["status"])?, true, &["SNAPSHOT FAILED"]);
    expect(&run(&scene, 1 - follower, &["doctor"])?, false, &["keeping its previous snapshot"]);
    scene.partner("alice", &[]).await?;
    scene.upload(follower, "alice", "order", b"an order".to_vec()).await.map(drop)
}

/// Replaces the only node with one that is restored from `archive`, and returns the report. The node is not started.
pub(crate) async fn restore(scene: &mut Scene, archive: &str) -> Result<String> {
    scene.cluster.stop().await?;
    scene.cluster.place_node()?;
    scene.cluster.nodes.remove(0);
    let node = &scene.cluster.nodes[0];
    let dir = node.dir.display().to_string();
    let ports = [node.ports.cluster, node.ports.admin, node.ports.transfer].map(|port| port.to_string());
    let place = ["restore", archive, "--dir", &dir, "--name", "localhost", "--bind", "127.0.0.1"];
    let ports = ["--cluster-port", &ports[0], "--admin-port", &ports[1], "--transfer-port", &ports[2]];
    let made = flotilla(&[&place[..], &ports].concat())?;
    let has_lost_files = String::from_utf8_lossy(&made.stdout).contains("no contents for");
    ensure!(made.status.code() == Some(if has_lost_files { 5 } else { 0 }), "{made:?}");
    scene.cluster.trust_all()?;
    Ok(String::from_utf8(made.stdout)?)
}

pub(crate) async fn start(scene: &mut Scene) -> Result<()> {
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await
}

/// Removes all content rows from the snapshot, as a wrong reference count would.
fn forget_contents(raft: &Path) -> Result<()> {
    let mut files = std::fs::read_dir(raft)?.flatten();
    let snapshot = files.find(|file| file.file_name().to_string_lossy().starts_with("snapshot-"));
    let path = snapshot.context("no snapshot")?.path();
    let mut bytes = std::fs::read(&path)?;
    // The layout is: magic, version, metadata length, metadata, state, checksum.
    let state_at = 14 + u32::from_le_bytes(bytes[10..14].try_into()?) as usize;
    let mut state = State::decode_snapshot(&mut &bytes[state_at..])?;
    state.contents = Contents::default();
    bytes.truncate(state_at);
    state.encode_snapshot(&mut bytes)?;
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    Ok(std::fs::write(path, bytes)?)
}

#[tokio::test]
async fn files_without_contents_are_listed_and_the_rest_is_backed_up() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "in/forgotten", b"an order".to_vec()).await?;
    let place = tempfile::tempdir()?;
    let [first, second] = ["first.tar", "second.tar"].map(|name| place.path().join(name).display().to_string());
    expect(&run(&scene, 0, &["backup", "--out", &first])?, true, &["read back and verified"]);
    restore(&mut scene, &first).await?;
    let dir = scene.cluster.nodes[0].dir.clone();
    forget_contents(&dir.join("raft"))?;
    start(&mut scene).await?;
    scene.upload(0, "alice", "in/kept", b"kept".to_vec()).await?;

    let named = "1 file: alice/in/forgotten";
    expect(&run(&scene, 0, &["doctor"])?, false, &["no node has the contents", named]);
    expect(&run(&scene, 0, &["files", "list", "--unavailable"])?, true, &["in/forgotten", "the contents are lost"]);
    expect(&run(&scene, 0, &["backup", "--out", &second])?, false, &[named, "--allow-missing"]);
    let made = run(&scene, 0, &["backup", "--out", &second, "--allow-missing"])?;
    expect(&made, true, &[named, "INCOMPLETE"]);
    expect(&run(&scene, 0, &["status"])?, true, &["last verified backup: never"]);
    assert!(!made.1.contains("read back and verified"), "{made:?}");
    let verified = String::from_utf8(flotilla(&["backup", "--verify", &second])?.stdout)?;
    assert!(verified.contains("INCOMPLETE") && verified.contains(named), "{verified}");
    assert!(restore(&mut scene, &second).await?.contains(named));
    start(&mut scene).await?;
    assert_eq!(scene.get(0, "alice", "in/kept").await?, (StatusCode::OK, b"kept".to_vec()));
    scene.cluster.command(0, &["files", "delete", "--unavailable", "--yes"]).await?;

    scene.upload(0, "alice", "in/large", vec![7; 300_000]).await?;
    scene.cluster.nodes[0].kill()?;
    std::fs::remove_dir_all(scene.cluster.nodes[0].dir.join("blobs/large"))?;
    start(&mut scene).await?;
    let found = run(&scene, 0, &["doctor"])?;
    expect(&found, false, &["the only copy is missing or damaged for 1 file: alice/in/large"]);
    assert!(!found.1.contains("forgotten"), "{found:?}");
    wait_until("the file is listed as unavailable", DEADLINE, async || {
        Ok(run(&scene, 0, &["files", "list", "--unavailable"])?.1.contains("in/large").then_some(()))
    })
    .await
}
