//! Data folders and backups that earlier releases have written. `golden/README.md` describes the samples.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use flotilla_api::UpgradeView;
use flotilla_local_cluster::{Layout, LocalCluster, NodePorts, free_base_port, wait_until};

use crate::common::{DEADLINE, PASSWORD, binary, flotilla};

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/golden");
/// The ports of the single node's sample, for nodes, administrators and partners.
const PORTS: [&str; 3] = ["23431", "23444", "23443"];

fn unpacked(sample: &str) -> Result<tempfile::TempDir> {
    let dir = tempfile::tempdir()?;
    let status =
        Command::new("tar").args(["-xzf", &format!("{SAMPLES}/{sample}.tar.gz"), "-C"]).arg(dir.path()).status()?;
    ensure!(status.success(), "{sample} cannot be unpacked");
    Ok(dir)
}

/// Unpacks three nodes, and gives each `raft/origin` its new identity, so that the folders do not count as copies.
fn unpacked_in_place(sample: &str) -> Result<tempfile::TempDir> {
    let dir = unpacked(sample)?;
    for number in 1..=3 {
        let origin = Layout::node_dir(dir.path(), number).join("raft/origin");
        let metadata = std::fs::metadata(&origin)?;
        let created = metadata.created().unwrap_or(UNIX_EPOCH).duration_since(UNIX_EPOCH)?;
        let mut bytes = [metadata.ino(), u64::try_from(created.as_nanos())?].map(u64::to_le_bytes).concat();
        let checksum = crc32fast::hash(&bytes);
        bytes.extend(checksum.to_le_bytes());
        std::fs::write(origin, bytes)?;
    }
    Ok(dir)
}

/// Starts the first `nodes` nodes in the folder with this program.
async fn start(dir: &Path, nodes: u16, base_port: u16) -> Result<LocalCluster> {
    let (administrator, administrator_password) = Default::default();
    Layout { nodes, base_port, administrator, administrator_password, places: Vec::new() }.save(dir)?;
    LocalCluster::start(binary(), dir, nodes, base_port, &[], |_| {}).await
}

async fn upgrade(cluster: &LocalCluster, command: &str) -> Result<UpgradeView> {
    Ok(serde_json::from_value(cluster.command(0, &["upgrade", command]).await?)?)
}

async fn download(cluster: &LocalCluster, index: usize, path: &str) -> Result<Vec<u8>> {
    let url = format!("{}/files/{path}", cluster.nodes[index].transfer_url());
    let answer = cluster.client().get(url).basic_auth("alice", Some(PASSWORD)).send().await?;
    Ok(answer.error_for_status()?.bytes().await?.to_vec())
}

/// Checks the files in the formats of the previous release.
async fn check_data(cluster: &LocalCluster) -> Result<()> {
    assert_eq!(upgrade(cluster, "show").await?.formats, "0.10");
    check_files(cluster).await
}

/// Checks that each node serves the file from the sample's snapshot and the one from its log.
async fn check_files(cluster: &LocalCluster) -> Result<()> {
    for index in 0..cluster.nodes.len() {
        assert_eq!(download(cluster, index, "in/snapshot.txt").await?, vec![b'x'; 20_000]);
        assert_eq!(download(cluster, index, "in/log.txt").await?, b"only in the log");
    }
    Ok(())
}

/// Finishes the upgrade. `sync verify` fails if the states differ.
async fn finish(mut cluster: LocalCluster) -> Result<()> {
    assert!(upgrade(&cluster, "finish").await?.is_finished);
    cluster.command(0, &["sync", "verify"]).await?;
    cluster.stop().await
}

/// Checks that a start from copies has finished the upgrade, and has run its recovery before any work.
async fn check_recovered(mut cluster: LocalCluster) -> Result<()> {
    assert!(upgrade(&cluster, "show").await?.is_finished);
    let config = cluster.nodes[0].config_file().display().to_string();
    let findings = String::from_utf8(flotilla(&["doctor", "--json", "--config", &config])?.stdout)?;
    assert!(findings.contains("way back to release") && !findings.contains("rollback at an unknown"), "{findings}");
    cluster.command(0, &["sync", "verify"]).await?;
    cluster.stop().await
}

fn contents(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(contents(&path)?);
        } else {
            let bytes = std::fs::read(&path)?;
            files.insert(path, bytes);
        }
    }
    Ok(files)
}

#[tokio::test]
async fn a_node_of_the_first_release_raises_its_formats_before_it_serves() -> Result<()> {
    let dir = unpacked("node-0.1.0")?;
    let base_port = free_base_port(1)?;
    let node = Layout::node_dir(dir.path(), 1);
    let ports = NodePorts::of(base_port, 1);
    std::fs::rename(dir.path().join("node"), &node)?;
    let mut node_file = std::fs::read_to_string(node.join("flotilla.toml"))?;
    for (former, port) in PORTS.iter().zip([ports.cluster, ports.admin, ports.transfer]) {
        node_file = node_file.replace(former, &port.to_string());
    }
    std::fs::write(node.join("flotilla.toml"), node_file)?;

    let cluster = start(dir.path(), 1, base_port).await?;
    assert_eq!(download(&cluster, 0, "in/second.txt").await?, vec![b'x'; 300_000]);
    // This setting came with release 0.10.
    cluster.command(0, &["account", "set", "alice", "--unrouted-files", "refuse"]).await?;
    // The old program refuses to start on a snapshot in a later format.
    let snapshot = async || {
        let files = std::fs::read_dir(node.join("raft"))?.collect::<std::io::Result<Vec<_>>>()?;
        Ok(files.iter().any(|file| file.file_name().to_string_lossy().starts_with("snapshot-")).then_some(()))
    };
    wait_until("there is a snapshot in the new format", DEADLINE, snapshot).await?;
    check_recovered(cluster).await
}

#[tokio::test]
async fn three_nodes_of_the_first_release_start_together() -> Result<()> {
    let dir = unpacked("cluster-0.1.0")?;
    let cluster = start(dir.path(), 3, 19_100).await?;
    check_files(&cluster).await?;
    check_recovered(cluster).await
}

#[tokio::test]
async fn outdated_data_stays_unchanged_until_a_majority_starts_and_the_last_node_follows() -> Result<()> {
    let dir = unpacked_in_place("cluster-0.8.0")?;
    let alone = Layout::node_dir(dir.path(), 3);
    let log = dir.path().join("alone.log");
    let before = contents(&alone)?;
    let mut command = tokio::process::Command::new(binary());
    command.args(["run", "--config"]).arg(alone.join("flotilla.toml")).kill_on_drop(true);
    let file = std::fs::File::create(&log)?;
    let mut node = command.stdout(file.try_clone()?).stderr(file).spawn()?;
    let is_waiting =
        async || Ok(std::fs::read_to_string(&log)?.contains("until a majority of the voting nodes").then_some(()));
    wait_until("the node waits for the others", DEADLINE, is_waiting).await?;
    node.kill().await?;
    assert!(contents(&alone)? == before, "the folder has changed");

    let mut majority = start(dir.path(), 2, 19_200).await?;
    check_data(&majority).await?;
    let refused = upgrade(&majority, "finish").await.unwrap_err().to_string();
    assert!(refused.contains("0.8.0"), "{refused}");
    majority.stop().await?;

    let cluster = start(dir.path(), 3, 19_200).await?;
    check_data(&cluster).await?;
    finish(cluster).await
}

#[tokio::test]
async fn copies_of_release_0_9_finish_the_upgrade_and_recover() -> Result<()> {
    let dir = unpacked("cluster-0.9.0")?;
    let cluster = start(dir.path(), 3, 19_300).await?;
    check_files(&cluster).await?;
    check_recovered(cluster).await
}

#[tokio::test]
async fn three_nodes_of_the_previous_release_keep_their_formats() -> Result<()> {
    let dir = unpacked_in_place("cluster-0.10.0")?;
    let cluster = start(dir.path(), 3, 19_400).await?;
    let shown = upgrade(&cluster, "show").await?;
    assert!(!shown.is_finished && shown.finishes_at.is_some() && shown.older_nodes.is_empty(), "{shown:?}");
    check_data(&cluster).await?;
    finish(cluster).await
}

#[tokio::test]
async fn an_outdated_backup_is_restored_in_the_formats_of_the_previous_release() -> Result<()> {
    let dir = unpacked("cluster-0.8.0")?;
    let base_port = free_base_port(1)?;
    let restored = dir.path().join("restored");
    let ports = NodePorts::of(base_port, 1);
    let options = [
        dir.path().join("backup").display().to_string(),
        format!("--dir={}", Layout::node_dir(&restored, 1).display()),
        format!("--cluster-port={}", ports.cluster),
        format!("--admin-port={}", ports.admin),
        format!("--transfer-port={}", ports.transfer),
    ];
    // The backup's own formats have no zones.
    let mut arguments = vec!["restore", "--name=127.0.0.1", "--bind=127.0.0.1", "--zone=east"];
    arguments.extend(options.iter().map(String::as_str));
    let output = flotilla(&arguments)?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // The ports of the backup's members belong to another test.
    std::fs::remove_file(Layout::node_dir(&restored, 1).join("original.json"))?;
    let cluster = start(&restored, 1, base_port).await?;
    check_data(&cluster).await?;
    finish(cluster).await
}
