//! `flotilla backup` of a running cluster, and `flotilla restore` of the archive.

use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result, ensure};
use flotilla_api::AuditView;
use flotilla_local_cluster::{NodePorts, wait_until};
use reqwest::StatusCode;
use serde_json::Value;

use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, PASSWORD, Scene, flotilla};
use crate::receiver::{Behaviour, Receiver};

fn text(path: &Path) -> &str {
    path.to_str().unwrap_or_default()
}

fn write_secret(path: &Path, secret: &str) -> Result<()> {
    use std::io::Write;
    let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(path)?;
    Ok(file.write_all(secret.as_bytes())?)
}

/// Runs `flotilla restore` into a node's folder, under a name that no previous node had.
fn restore(archive: &Path, password: &Path, dir: &Path, ports: NodePorts) -> Result<Value> {
    let ports = [ports.cluster, ports.admin, ports.transfer].map(|port| port.to_string());
    let made = flotilla(&[
        "--json",
        "restore",
        text(archive),
        "--archive-password-file",
        text(password),
        "--dir",
        text(dir),
        "--name",
        "localhost",
        "--bind",
        "127.0.0.1",
        "--cluster-port",
        &ports[0],
        "--admin-port",
        &ports[1],
        "--transfer-port",
        &ports[2],
    ])?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    Ok(serde_json::from_slice(&made.stdout)?)
}

/// Small files, an empty file, and one that is too large to be sent in one piece.
fn files() -> Vec<(String, Vec<u8>)> {
    let small = (0..20).map(|number| (format!("in/{number}"), format!("contents {number}").into_bytes()));
    let other = [("empty".to_owned(), Vec::new()), ("large".to_owned(), vec![0xa5; 3 << 20])];
    small.chain(other).collect()
}

/// Uploads and deletes files until `is_over` is set.
async fn work(client: reqwest::Client, url: String, is_over: Arc<AtomicBool>) -> Result<u32> {
    let mut rounds = 0;
    while !is_over.load(Ordering::Relaxed) {
        let file = format!("{url}/files/busy/{}", rounds % 7);
        let put = client.put(&file).basic_auth("alice", Some(PASSWORD)).body(format!("round {rounds}"));
        ensure!(put.send().await?.status().is_success(), "an upload is refused during the backup");
        if rounds % 3 == 0 {
            client.delete(&file).basic_auth("alice", Some(PASSWORD)).send().await?;
        }
        rounds += 1;
    }
    Ok(rounds)
}

#[tokio::test]
async fn a_backup_taken_under_load_restores_to_a_new_cluster() -> Result<()> {
    let mut scene = Scene::with_administrator(3, "administrator").await?;
    scene.partner("alice", &[]).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene.partner("bob", &["checksum", &format!("webhook={}", receiver.url)]).await?;
    for (index, (path, bytes)) in files().into_iter().enumerate() {
        scene.upload(index % 3, "alice", &path, bytes).await?;
    }
    scene.cluster.command(0, &["tm", "stop", "--all"]).await?;
    let order = scene.upload(0, "bob", "order", b"an order".to_vec()).await?;
    let audit_key = crate::audit::signed_by(&scene, 0).await?;
    let receipt_certificate = crate::receipts::certificate(&scene, 0).await?;

    let place = tempfile::tempdir()?;
    let archive = place.path().join("backup.tar");
    let password = place.path().join("password");
    write_secret(&password, "of the archive\n")?;
    let is_over = Arc::new(AtomicBool::new(false));
    let url = scene.cluster.nodes[2].transfer_url();
    let busy = tokio::spawn(work(scene.cluster.client().clone(), url, Arc::clone(&is_over)));
    let arguments = ["backup", "--out", text(&archive), "--archive-password-file", text(&password)];
    let made = scene.cluster.command(1, &arguments).await?;
    is_over.store(true, Ordering::Relaxed);
    assert!(busy.await?? > 0);
    assert_eq!((&made["is_verified"], &made["is_encrypted"]), (&Value::Bool(true), &Value::Bool(true)), "{made}");

    // The old cluster is gone completely, and the new one starts at another address.
    scene.cluster.stop().await?;
    let index = scene.cluster.place_node()?;
    let dir = scene.cluster.nodes[index].dir.clone();
    let ports = scene.cluster.nodes[index].ports;
    for node in scene.cluster.nodes.drain(..index) {
        std::fs::remove_dir_all(&node.dir)?;
    }
    let restored = restore(&archive, &password, &dir, ports)?;
    assert_eq!(restored["node"], 4);
    scene.cluster.trust_all()?;
    scene.cluster.start_node(0)?;
    scene.cluster.wait_ready(0).await?;
    for _ in 0..2 {
        scene.cluster.add_node().await?;
    }
    scene.settled().await?;
    for (path, bytes) in files() {
        for index in 0..3 {
            let found = scene.get(index, "alice", &path).await?;
            assert!(found == (StatusCode::OK, bytes.clone()), "{path} through node {index}: {}", found.0);
        }
    }
    scene.upload(1, "alice", "since", b"new".to_vec()).await?;
    asks_before_it_repeats(&scene, &receiver, order).await?;
    administrators_are_there(&scene).await?;
    assert_eq!(crate::audit::signed_by(&scene, 1).await?, audit_key);
    assert_eq!(crate::receipts::certificate(&scene, 1).await?, receipt_certificate);
    scene.converged().await
}

/// A file may have arrived before the backup and had its webhook called after it.
async fn asks_before_it_repeats(scene: &Scene, receiver: &Receiver, order: u64) -> Result<()> {
    let event = wait_until("the transfer waits for an operator", DEADLINE, async || {
        let row = scene.transfer(0, order).await?;
        Ok((row.state == "Paused").then_some(row.event).flatten())
    })
    .await?;
    assert!(receiver.requests().is_empty());
    scene.cluster.command(0, &["queue", "resolve", &event.to_string(), "--do-it-again"]).await?;
    receiver.called(1).await?;
    assert_eq!(scene.ended(0, order).await?.state, "Processed");
    Ok(())
}

async fn administrators_are_there(scene: &Scene) -> Result<()> {
    let url = format!("{}/api/v2.0/logs/audit?limit=1000", scene.cluster.nodes[2].admin_url());
    let answer = scene.cluster.client().get(url).basic_auth(ADA, Some(ADAS_PASSWORD)).send().await?;
    let page: Value = answer.error_for_status()?.json().await?;
    let rows: Vec<AuditView> = serde_json::from_value(page["items"].clone())?;
    let operations: Vec<&str> = rows.iter().map(|row| row.operation.as_str()).collect();
    assert!(operations.contains(&"cluster.backup") && operations.contains(&"cluster.restore"), "{operations:?}");
    Ok(())
}

#[tokio::test]
async fn repeated_backups_share_a_folder_and_report_problems() -> Result<()> {
    let scene = Scene::with_administrator(1, "operator").await?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "first", b"first".to_vec()).await?;
    let place = tempfile::tempdir()?;
    let folder = place.path().join("backups/");
    let contents = || -> Result<usize> {
        let folders = std::fs::read_dir(folder.join("contents"))?.collect::<Result<Vec<_>, _>>()?;
        folders.iter().map(|folder| Ok(std::fs::read_dir(folder.path())?.count())).sum()
    };
    let first = scene.cluster.command(0, &["backup", "--out", text(&folder)]).await?;
    assert_eq!(contents()?, 1);
    let last_backup = async || anyhow::Ok(scene.status_of(0).await?.backup.context("no status of backups")?.taken_at);
    let recorded = last_backup().await?;
    assert!(recorded.is_some() && first["is_recorded"] == true, "{first}");
    let group = std::fs::read_dir(folder.join("contents"))?.next().context("no contents")??.path();
    std::fs::write(std::fs::read_dir(group)?.next().context("no contents")??.path(), "")?;
    scene.upload(0, "alice", "second", b"second".to_vec()).await?;
    let second = scene.cluster.command(0, &["backup", "--out", text(&folder), "--no-verify"]).await?;
    assert!(second["warnings"].to_string().contains("alice/first"), "{second}");
    assert_eq!(last_backup().await?, recorded);
    scene.cluster.command(0, &["backup", "--verify", text(&folder)]).await?;
    assert!(last_backup().await? > recorded);
    assert_eq!(contents()?, 2);
    let verify = |archive: &Path| flotilla(&["--json", "backup", "--verify", text(archive)]);
    let whole = verify(&folder)?;
    assert!(whole.status.success(), "{}", String::from_utf8_lossy(&whole.stderr));
    assert_eq!(serde_json::from_slice::<Value>(&whole.stdout)?["files"], 2);

    // A half-restored node does not start, and a non-empty folder is left untouched.
    let half = place.path().join("half.tar");
    let dir = place.path().join("node");
    let archive = std::fs::read(first["archive"].as_str().context("no name")?)?;
    std::fs::write(&half, &archive[..archive.len() / 2])?;
    let restore = || flotilla(&["restore", text(&half), "--dir", text(&dir), "--name", "localhost"]);
    for _ in 0..2 {
        let refused = restore()?;
        let said = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(!refused.status.success() && said.contains("cut off"), "{said}");
    }
    std::fs::remove_file(dir.join("restoring"))?;
    let said = String::from_utf8_lossy(&restore()?.stderr).into_owned();
    assert!(said.contains("is not empty"), "{said}");

    // The operator role must not be able to read all files and the secret.
    let url = format!("{}/api/v2.0/cluster/backup", scene.cluster.nodes[0].admin_url());
    let refused = scene.cluster.client().post(url).basic_auth(ADA, Some(ADAS_PASSWORD)).send().await?;
    assert_eq!(refused.status(), StatusCode::FORBIDDEN);
    Ok(())
}
