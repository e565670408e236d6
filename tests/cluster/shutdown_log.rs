//! Log output during a graceful shutdown: any error in the log is a fault that needs investigating.

use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_local_cluster::{LocalNode, wait_until};

use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

const STOP_DEADLINE: Duration = Duration::from_secs(30);

fn lines_with(node: &LocalNode, word: &str) -> Result<Vec<String>> {
    let log = std::fs::read_to_string(node.log_file())?;
    Ok(log.lines().filter(|line| line.contains(word)).map(str::to_owned).collect())
}

fn check_errors(node: &LocalNode) -> Result<()> {
    assert_eq!(lines_with(node, " ERROR ")?, Vec::<String>::new(), "node {}", node.number);
    Ok(())
}

#[tokio::test]
async fn a_graceful_stop_logs_no_error() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = SteadyLoad::start(&scene, 0);
    load.more(3).await?;
    for index in [1, 2] {
        scene.cluster.nodes[index].stop(STOP_DEADLINE).await?;
        load.more(3).await?;
        scene.cluster.start_node(index)?;
        scene.cluster.wait_ready(index).await?;
    }
    load.finish().await?;
    // Stopping all nodes also stops the primary, and leaves the last node without a majority.
    scene.cluster.stop().await?;
    scene.cluster.nodes.iter().try_for_each(check_errors)
}

#[tokio::test]
async fn a_removed_node_exits_without_flooding_the_logs() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = SteadyLoad::start(&scene, 0);
    load.more(3).await?;
    let mut removed = scene.cluster.nodes.pop().context("no node is left")?;
    scene.cluster.command(0, &["servers", "remove", &removed.number.to_string()]).await?;
    wait_until("the removed node exits", DEADLINE, async || removed.has_ended()).await?;
    load.finish().await?;
    check_errors(&removed)?;
    for node in &scene.cluster.nodes {
        check_errors(node)?;
        // One line for each reason: the certificate is no longer trusted, and the node is barred.
        let refused = lines_with(node, "connection refused")?;
        assert!(refused.len() <= 2, "node {}: {refused:#?}", node.number);
    }
    Ok(())
}
