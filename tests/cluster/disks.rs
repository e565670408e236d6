//! A node whose disk is full or read-only steps aside, and returns by itself. Needs root, to give each store a file system of its own.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use flotilla_local_cluster::{Place, wait_until};
use reqwest::StatusCode;

use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::replicas::{LENGTHS, printed};

const ROOMY: &str = "size=1g,nr_inodes=10000";
/// Less than the space that is kept for the log.
const FULL: &str = "size=100m";
const FEW_INODES: &str = "nr_inodes=30";

/// A file system in memory that holds a node's store.
struct Disk(PathBuf);

impl Disk {
    /// Gives each of these nodes an empty store.
    async fn of_nodes(scene: &mut Scene, count: usize) -> Result<Vec<Self>> {
        let mut disks = Vec::new();
        for index in 0..count {
            scene.cluster.nodes[index].kill()?;
            let disk = Self(scene.cluster.nodes[index].dir.join("blobs"));
            disk.mount(&["-t", "tmpfs", "-o", ROOMY, "tmpfs"], "")?;
            disks.push(disk);
            scene.cluster.start_node(index)?;
        }
        for index in 0..count {
            scene.cluster.wait_ready(index).await?;
        }
        Ok(disks)
    }

    fn resize(&self, options: &str) -> Result<()> {
        self.mount(&["-o", &format!("remount,{options}")], "")
    }

    /// A file system with open files cannot become read-only, but one of its folders can.
    fn protect_large_files(&self) -> Result<()> {
        self.mount(&["--bind", "-o", "ro", &self.0.join("incoming").display().to_string()], "incoming")
    }

    fn mount(&self, arguments: &[&str], folder: &str) -> Result<()> {
        let output = Command::new("mount").args(arguments).arg(self.0.join(folder)).output()?;
        ensure!(output.status.success(), "mount {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    fn unmount(&self, folder: &str) -> Result<()> {
        ensure!(Command::new("umount").arg("--lazy").arg(self.0.join(folder)).status()?.success(), "umount failed");
        Ok(())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = self.unmount("");
    }
}

/// Waits until every node knows of exactly these faults. Each is a part of the reason, or empty for a sound node.
async fn faults_are(scene: &Scene, expected: &[&str]) -> Result<()> {
    wait_until(&format!("the faults are {expected:?}"), DEADLINE, async || {
        for index in 0..scene.cluster.nodes.len() {
            for (node, part) in scene.status_of(index).await?.nodes.iter().zip(expected) {
                let fault = node.store_fault.as_deref().unwrap_or_default();
                ensure!(fault.contains(part) && fault.is_empty() == part.is_empty(), "node {}: {fault}", node.node);
            }
        }
        Ok(Some(()))
    })
    .await
}

async fn is_ready(scene: &Scene, index: usize) -> Result<bool> {
    let url = format!("{}/readyz", scene.cluster.nodes[index].admin_url());
    Ok(scene.cluster.client().get(url).send().await?.status().is_success())
}

/// Uploads a file of each length through the node, checks their holders, and returns the last transfer.
async fn uploads_go_to(scene: &Scene, index: usize, folder: &str, holders: &[u64]) -> Result<u64> {
    let mut id = 0;
    for length in LENGTHS {
        let path = format!("{folder}/{index}-{length}");
        id = scene.upload(index, "alice", &path, vec![7; length]).await?;
        let found: Vec<u64> = scene.transfer(index, id).await?.replicas.iter().map(|node| node.0).collect();
        assert_eq!(found, holders, "{path}");
        assert!(scene.get(index, "alice", &path).await? == (StatusCode::OK, vec![7; length]), "{path}");
    }
    Ok(id)
}

#[tokio::test]
async fn a_full_primary_passes_on_uploads_events_and_its_role() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let disks = Disk::of_nodes(&mut scene, 3).await?;
    scene.partner("alice", &["compress"]).await?;
    let full = scene.primary_as_seen_by(0).await?;
    let other = (full + 1) % 3;
    let others = Vec::from_iter((1..=3).filter(|node| *node != full as u64 + 1));
    disks[full].resize(FULL)?;
    faults_are(&scene, &[0, 1, 2].map(|index| if index == full { "full" } else { "" })).await?;
    wait_until("another node is the primary", DEADLINE, async || {
        Ok((scene.primary_as_seen_by(full).await? != full && is_ready(&scene, full).await?).then_some(()))
    })
    .await?;
    for index in [full, other] {
        let transfer = scene.ended(index, uploads_go_to(&scene, index, "in", &others).await?).await?;
        assert_eq!(transfer.state, "Processed");
        assert!(transfer.worker_node.is_some_and(|node| others.contains(&node.0)), "{transfer:?}");
    }
    for command in ["status", "doctor"] {
        let text = printed(&scene, other, command)?;
        assert!(text.contains("cannot store new files: its disk is full"), "{text}");
    }
    assert!(scene.metrics(full).await?.contains("flotilla_store_unusable 1"));

    // With all disks full, partners still download and delete through every node.
    disks.iter().try_for_each(|disk| disk.resize(FULL))?;
    faults_are(&scene, &["full"; 3]).await?;
    for (index, length) in LENGTHS[1..].iter().enumerate() {
        let path = format!("in/{full}-{length}");
        // The primary role may have moved while the nodes reported their faults one by one.
        wait_until("the full node is ready", DEADLINE, async || Ok(is_ready(&scene, index).await?.then_some(())))
            .await?;
        assert_eq!(scene.put(index, "alice", "more", vec![7; 5_000]).await?.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(scene.get(index, "alice", &path).await?.0, StatusCode::OK);
        let delete = scene.cluster.client().delete(scene.file_url(index, &path)).basic_auth("alice", Some(PASSWORD));
        assert_eq!(delete.send().await?.status(), StatusCode::NO_CONTENT);
    }
    Ok(())
}

#[tokio::test]
async fn a_zone_that_cannot_store_is_left_out_until_it_can() -> Result<()> {
    let places = Place::two_zones_and_a_witness();
    let mut scene = Scene::start_in_places(&places, &[]).await?;
    let disks = Disk::of_nodes(&mut scene, 4).await?;
    scene.partner("alice", &[]).await?;
    disks[2].resize(FEW_INODES)?;
    disks[3].protect_large_files()?;
    faults_are(&scene, &["", "", "inodes", "read-only"]).await?;
    wait_until("only the read-only node has left the load balancer", DEADLINE, async || {
        let is_settled = scene.primary_as_seen_by(0).await? < 2;
        Ok((is_settled && is_ready(&scene, 2).await? && !is_ready(&scene, 3).await?).then_some(()))
    })
    .await?;
    for index in [0, 2, 3] {
        uploads_go_to(&scene, index, "one-zone", &[1, 2]).await?;
    }
    scene.run("param set Files.zoneLoss refuse").await?;
    assert_eq!(scene.put(0, "alice", "refused", vec![7; 600_000]).await?.status(), StatusCode::SERVICE_UNAVAILABLE);

    disks[3].unmount("incoming")?;
    faults_are(&scene, &["", "", "inodes", ""]).await?;
    assert!(is_ready(&scene, 3).await?);
    wait_until("the node that has returned has copied every file", DEADLINE, async || {
        Ok((scene.node_status(3).await?.files.blobs == 3 * LENGTHS.len() as u64).then_some(()))
    })
    .await
}
