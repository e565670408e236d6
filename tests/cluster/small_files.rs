//! Small files travel in the log. They are durable once acknowledged, and reach their holders' disks soon after.

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use crate::common::{DEADLINE, Scene};

/// Lengths around the threshold above which files are streamed.
const LENGTHS: [usize; 5] = [0, 1, 5_000, 16 << 10, (16 << 10) + 1];

fn body(number: usize) -> Vec<u8> {
    (0..LENGTHS[number % LENGTHS.len()]).map(|at| (at * 31 + number) as u8).collect()
}

async fn all_are_there(scene: &Scene, nodes: &[usize], files: usize) -> Result<()> {
    for number in 0..files {
        let node = nodes[number % nodes.len()];
        let (status, bytes) = scene.get(node, "alice", &format!("{number}")).await?;
        assert_eq!((status, bytes == body(number)), (StatusCode::OK, true), "file {number} through node {}", node + 1);
    }
    Ok(())
}

/// Waits until both copies of each file are on disk.
async fn all_are_written(scene: &Scene, nodes: &[usize], files: usize) -> Result<()> {
    wait_until("all files are fully replicated", DEADLINE, async || {
        let mut copies = 0;
        for node in nodes {
            let status = scene.node_status(*node).await?.files;
            copies += status.blobs as usize;
            if status.under_replicated > 0 {
                return Ok(None);
            }
        }
        Ok((copies >= 2 * files).then_some(()))
    })
    .await
}

#[tokio::test]
async fn small_files_survive_killing_all_processes() -> Result<()> {
    const FILES: usize = 60;
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &[]).await?;
    for number in 0..FILES {
        scene.upload(number % 3, "alice", &format!("{number}"), body(number)).await?;
    }
    // Some files are already on disk, and some are only in the log.
    scene.cluster.nodes.iter_mut().try_for_each(|node| node.kill())?;
    for index in 0..3 {
        scene.cluster.start_node(index)?;
    }
    for index in 0..3 {
        scene.cluster.wait_ready(index).await?;
    }
    all_are_there(&scene, &[0, 1, 2], FILES).await?;
    all_are_written(&scene, &[0, 1, 2], FILES).await?;
    scene.converged().await?;

    // A node dies right after accepting new files. The other nodes still have them.
    for number in FILES..2 * FILES {
        scene.upload(0, "alice", &format!("{number}"), body(number)).await?;
    }
    scene.cluster.nodes[0].kill()?;
    all_are_there(&scene, &[1, 2], 2 * FILES).await?;
    all_are_written(&scene, &[1, 2], 2 * FILES).await?;
    all_are_there(&scene, &[2, 1], 2 * FILES).await
}
