//! Nodes are killed and frozen under load. Nothing acknowledged is lost, and work continues.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_api::NodeRole;
use flotilla_local_cluster::wait_until;
use parking_lot::Mutex;
use reqwest::StatusCode;

use crate::common::{DEADLINE, PASSWORD, Scene, flotilla};

/// The uploads acknowledged to partners, and the longest wait for an acknowledgement.
#[derive(Default)]
struct Told {
    acknowledged: BTreeMap<String, Vec<u8>>,
    longest_wait: Duration,
}

/// Partners that continuously send small files, and move on to the next node when one does not respond.
struct Load {
    stop: Arc<AtomicBool>,
    told: Arc<Mutex<Told>>,
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Load {
    fn start(scene: &Scene, partners: usize) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let told = Arc::new(Mutex::new(Told::default()));
        let bases: Vec<String> = (0..scene.cluster.nodes.len()).map(|index| scene.file_url(index, "")).collect();
        let tasks = (0..partners)
            .map(|partner| {
                let stop = Arc::clone(&stop);
                let told = Arc::clone(&told);
                let bases = bases.clone();
                let client = scene.cluster.client().clone();
                tokio::spawn(async move {
                    let mut node = partner;
                    for number in 0u32.. {
                        if stop.load(Ordering::Relaxed) {
                            return;
                        }
                        let path = format!("load/{partner}/{number}");
                        let body = format!("{path} {}", "x".repeat(number as usize % 5000)).into_bytes();
                        let begun = Instant::now();
                        while !send(&client, &bases[node % bases.len()], &path, &body).await {
                            node += 1;
                        }
                        let mut told = told.lock();
                        told.longest_wait = told.longest_wait.max(begun.elapsed());
                        told.acknowledged.insert(path, body);
                    }
                })
            })
            .collect();
        Self { stop, told, tasks }
    }

    fn count(&self) -> usize {
        self.told.lock().acknowledged.len()
    }

    /// Waits until this many more files have been acknowledged.
    async fn more(&self, files: usize) -> Result<()> {
        let goal = self.count() + files;
        wait_until("uploads continue", DEADLINE, async || Ok((self.count() >= goal).then_some(()))).await
    }

    async fn finish(self) -> Result<Told> {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            task.await?;
        }
        Ok(std::mem::take(&mut *self.told.lock()))
    }
}

async fn send(client: &reqwest::Client, base: &str, path: &str, body: &[u8]) -> bool {
    let request = client.put(format!("{base}{path}")).basic_auth("alice", Some(PASSWORD));
    let sent = request.body(body.to_vec()).timeout(Duration::from_secs(5)).send().await;
    matches!(sent, Ok(answer) if answer.status().is_success())
}

/// Checks that every acknowledged file is available on every node, and that every event has ended exactly once.
async fn check(scene: &Scene, told: &Told) -> Result<()> {
    for (index, (path, body)) in told.acknowledged.iter().enumerate() {
        let node = index % scene.cluster.nodes.len();
        // A node that has just restarted tells clients to retry until it can reach the other nodes.
        let (status, bytes) = wait_until(&format!("node {node} answers for {path}"), DEADLINE, async || {
            let answer = scene.get(node, "alice", path).await?;
            Ok((answer.0 != StatusCode::SERVICE_UNAVAILABLE).then_some(answer))
        })
        .await?;
        assert_eq!((status, &bytes), (StatusCode::OK, body), "{path} was acknowledged");
    }
    let statistics = scene.drained(0).await?;
    assert_eq!((statistics.queue.dead, statistics.queue.outcome_unknown), (0, 0), "{statistics:?}");
    assert_eq!(statistics.published_total, statistics.completed_total, "every event ends exactly once");
    let transfers = scene.transfers(0, "alice").await?;
    assert!(transfers.len() >= told.acknowledged.len());
    for transfer in &transfers {
        assert_eq!(transfer.state, "Processed", "{transfer:?}");
    }
    scene.converged().await
}

#[tokio::test]
async fn the_cluster_survives_killing_any_node_under_load() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = Load::start(&scene, 4);
    load.more(40).await?;
    // Kill the primary first and then each node in turn, which includes the new primary.
    let primary = scene.primary_as_seen_by(0).await?;
    for index in [primary, 0, 1, 2] {
        scene.cluster.nodes[index].kill()?;
        load.more(40).await?;
        scene.cluster.start_node(index)?;
        scene.cluster.wait_ready(index).await?;
        scene.settled().await?;
        load.more(20).await?;
    }
    let told = load.finish().await?;
    // A generous bound: this test only detects hangs. The benchmark measures the time on a quiet machine.
    assert!(told.longest_wait < DEADLINE, "a partner waited {:?}", told.longest_wait);
    check(&scene, &told).await
}

#[tokio::test]
async fn a_frozen_primary_does_no_harm_when_it_wakes_up() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = Load::start(&scene, 4);
    load.more(40).await?;
    let frozen = scene.primary_as_seen_by(0).await?;
    let other = (frozen + 1) % 3;
    scene.cluster.nodes[frozen].pause()?;
    wait_until("another node is the primary", DEADLINE, async || {
        Ok((scene.primary_as_seen_by(other).await? != frozen).then_some(()))
    })
    .await?;
    load.more(40).await?;
    scene.cluster.nodes[frozen].resume()?;
    load.more(40).await?;
    scene.settled().await?;
    let told = load.finish().await?;
    check(&scene, &told).await
}

/// No connection is reset when the cable is pulled, and the other nodes continue without the primary.
#[tokio::test]
async fn a_primary_whose_cable_is_pulled_does_no_harm_after_reconnecting() -> Result<()> {
    let scene = Scene::start_apart(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = Load::start(&scene, 4);
    load.more(40).await?;
    let alone = scene.primary_as_seen_by(0).await?;
    let other = (alone + 1) % 3;
    scene.cluster.nodes[alone].cut()?;
    wait_until("another node is the primary", DEADLINE, async || {
        Ok((scene.primary_as_seen_by(other).await? != alone).then_some(()))
    })
    .await?;
    load.more(40).await?;
    scene.cluster.nodes[alone].join()?;
    load.more(40).await?;
    scene.settled().await?;
    let told = load.finish().await?;
    check(&scene, &told).await
}

/// An isolated primary is not ready, the metrics do not count it as primary, and `status` gives the reason.
async fn says_that_it_cannot_lead(scene: &Scene, primary: usize) -> Result<()> {
    let readyz = format!("{}/readyz", scene.cluster.nodes[primary].admin_url());
    let reasons = wait_until("the primary alone is not ready", DEADLINE, async || {
        let answer = scene.cluster.client().get(&readyz).send().await?;
        let is_refused = answer.status() == StatusCode::SERVICE_UNAVAILABLE;
        let body = answer.text().await?;
        Ok(is_refused.then_some(body))
    })
    .await?;
    assert!(reasons.contains("cannot reach a majority"), "{reasons}");
    assert!(scene.metrics(primary).await?.contains("\nflotilla_primary 0\n"));
    let config = scene.cluster.nodes[primary].config_file().display().to_string();
    let status = flotilla(&["status", "--config", &config])?;
    let shown = String::from_utf8_lossy(&status.stdout);
    assert!(shown.contains("has not heard from a majority"), "{shown}");
    Ok(())
}

/// The primary and one other node are dead. The remaining node reports that, and its keys stay unchanged.
#[tokio::test]
async fn a_node_without_a_majority_reports_it_and_refuses_changes() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let primary = scene.primary_as_seen_by(0).await?;
    let other = (primary + 1) % 3;
    let alone = (primary + 2) % 3;
    let before = scene.cluster.command(alone, &["ca", "list"]).await?;
    for index in [primary, other] {
        scene.cluster.nodes[index].kill()?;
    }
    wait_until("both are shown as down", DEADLINE, async || {
        let status = scene.status_of(alone).await?;
        let down = status.nodes.iter().filter(|node| node.role == NodeRole::Down).count();
        Ok((down == 2).then_some(()))
    })
    .await?;
    let config = scene.cluster.nodes[alone].config_file().display().to_string();
    let shown = String::from_utf8(flotilla(&["status", "--config", &config])?.stdout)?;
    assert!(shown.contains("NO MAJORITY"), "{shown}");
    let generate = ["cert", "generate", "--alias", "extra"];
    for command in [&generate[..], &["ca", "renew"]] {
        let refused = scene.cluster.command(alone, command).await.unwrap_err().to_string();
        assert!(refused.contains("nothing was changed"), "{refused}");
    }
    for index in [primary, other] {
        scene.cluster.start_node(index)?;
    }
    scene.settled().await?;
    assert_eq!(scene.cluster.command(alone, &["ca", "list"]).await?, before);
    scene.cluster.command(alone, &generate).await?;
    let rows = scene.cluster.command(alone, &["audit", "list", "--operation", "certificate"]).await?;
    assert_eq!(rows["items"].as_array().map(Vec::len), Some(1), "{rows}");
    Ok(())
}

#[tokio::test]
async fn without_a_majority_uploads_are_refused_and_leave_no_partial_state() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    scene.upload(0, "alice", "before", b"before".to_vec()).await?;
    let primary = scene.primary_as_seen_by(0).await?;
    let others = [(primary + 1) % 3, (primary + 2) % 3];
    for index in others {
        scene.cluster.nodes[index].kill()?;
    }
    says_that_it_cannot_lead(&scene, primary).await?;
    let answer = scene.put(primary, "alice", "during", b"during".to_vec()).await?;
    assert_eq!(answer.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert!(answer.headers().contains_key("retry-after"), "{answer:?}");
    for index in others {
        scene.cluster.start_node(index)?;
    }
    for index in [0, 1, 2] {
        scene.cluster.wait_ready(index).await?;
    }
    scene.settled().await?;
    assert_eq!(scene.get(2, "alice", "during").await?.0, StatusCode::NOT_FOUND);
    assert_eq!(scene.get(2, "alice", "before").await?, (StatusCode::OK, b"before".to_vec()));
    scene.upload(1, "alice", "after", b"after".to_vec()).await?;
    scene.drained(0).await?;
    scene.converged().await
}
