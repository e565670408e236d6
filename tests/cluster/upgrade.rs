//! Upgrading from the first release: old data is kept, new features wait until the upgrade is finished, and load balancers notice a stop.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_api::UpgradeView;
use flotilla_local_cluster::{Layout, LocalCluster, NodePorts, free_base_port, wait_until};
use reqwest::{StatusCode, header};

use crate::common::{DEADLINE, PASSWORD, Scene, binary};

/// The folder of a node that was created, used and stopped by 0.1.0. No other cluster uses its keys.
const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/golden/node-0.1.0.tar.gz");
/// The sample's ports for nodes, administrators and partners.
const PORTS: [&str; 3] = ["23431", "23444", "23443"];

/// Starts the sample node with this program, on free ports.
async fn upgraded(dir: &Path) -> Result<LocalCluster> {
    let unpacked = Command::new("tar").args(["-xzf", SAMPLE, "-C"]).arg(dir).status()?;
    ensure!(unpacked.success(), "the sample cannot be unpacked");
    let base_port = free_base_port(1)?;
    let node = Layout::node_dir(dir, 1);
    std::fs::rename(dir.join("node"), &node)?;
    let ports = NodePorts::of(base_port, 1);
    let mut node_file = std::fs::read_to_string(node.join("flotilla.toml"))?;
    for (former, port) in PORTS.iter().zip([ports.cluster, ports.admin, ports.transfer]) {
        node_file = node_file.replace(former, &port.to_string());
    }
    std::fs::write(node.join("flotilla.toml"), node_file)?;
    let (administrator, administrator_password) = Default::default();
    Layout { nodes: 1, base_port, administrator, administrator_password, places: Vec::new() }.save(dir)?;
    LocalCluster::start(binary(), dir, 1, base_port, &[], |_| {}).await
}

async fn upgrade(cluster: &LocalCluster, command: &str) -> Result<UpgradeView> {
    Ok(serde_json::from_value(cluster.command(0, &["upgrade", command]).await?)?)
}

#[tokio::test]
async fn a_first_release_node_keeps_its_data_and_formats_until_the_upgrade_finishes() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut cluster = upgraded(dir.path()).await?;
    let url = format!("{}/files/in/second.txt", cluster.nodes[0].transfer_url());
    let kept = cluster.client().get(url).basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;
    assert_eq!(kept.bytes().await?, vec![b'x'; 300_000]);

    let raised = upgrade(&cluster, "show").await?;
    assert!(!raised.is_finished && raised.finishes_at.is_some() && raised.waiting_features.len() > 3, "{raised:?}");
    assert_eq!((raised.formats.as_str(), raised.older_nodes), ("0.9", Vec::new()));
    let authority = cluster.nodes[0].authority_file().display().to_string();
    let webhook = ["route", "set", "alice", "--step", "webhook=https://localhost/", "--webhook-ca", &authority];
    cluster.command(0, &webhook).await?;

    let raft = cluster.nodes[0].dir.join("raft");
    // 0.1.0 would reject a snapshot in the new format as too recent, and refuse to start.
    let snapshot = async || {
        let files = std::fs::read_dir(&raft)?.collect::<std::io::Result<Vec<_>>>()?;
        Ok(files.iter().any(|file| file.file_name().to_string_lossy().starts_with("snapshot-")).then_some(()))
    };
    wait_until("there is a snapshot in the new format", DEADLINE, snapshot).await?;
    cluster.stop().await
}

#[tokio::test]
async fn a_load_balancer_notices_a_stop_before_the_port_closes() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    scene.partner("alice", &[]).await?;
    scene.upload(1, "alice", "a", b"1".to_vec()).await?;
    scene.cluster.command(0, &["param", "set", "Http.ShutdownDelay", "4"]).await?;
    scene.converged().await?;
    let node = &scene.cluster.nodes[1];
    let (client, health) = (scene.cluster.client(), format!("{}/readyz", node.admin_url()));
    node.terminate()?;
    wait_until("the node is not ready any more", DEADLINE, async || {
        Ok((client.get(&health).send().await?.status() == StatusCode::SERVICE_UNAVAILABLE).then_some(()))
    })
    .await?;
    let answer = client.get(scene.file_url(1, "a")).basic_auth("alice", Some(PASSWORD)).send().await?;
    let connection = answer.headers().get(header::CONNECTION).context("the connection stays")?;
    assert_eq!((answer.status(), connection.to_str()?), (StatusCode::OK, "close"));
    let node = &mut scene.cluster.nodes[1];
    let ended = wait_until("the node exits", DEADLINE, async || node.has_ended()).await?;
    assert!(ended.success(), "{ended}");
    Ok(())
}
