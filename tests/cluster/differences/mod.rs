//! Sends the same requests to Flotilla and to the servers that partners use. A difference fails the test unless `known.py` lists it.
//!
//! | file | subject |
//! |---|---|
//! | `cases.py` | the commands, requests and names |
//! | `known.py` | the differences that remain, with their reasons |
//! | `compare.py` | runs the cases on two servers, and compares the results |
//! | `ftp.py`, `sftp.py` | clients that send a case as it is written |
//!
//! `CASES=REGEX` runs only the cases that match, and prints both outcomes of each.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_test_servers::vsftpd::Vsftpd;
use serde_json::Value;
use tokio::process::Command;

use crate::common::{PASSWORD, Scene};

const ACCOUNT: &str = "bank";
const TIMEOUT: Duration = Duration::from_secs(300);
/// Files in folders to which the account has no rights. `compare.py` creates the same files on the other server.
const PROTECTED: [&str; 2] = ["closed/file", "readonly/file"];

/// Runs `compare.py` with these arguments against a new node.
async fn compare(arguments: &[&str]) -> Result<()> {
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    scene.partner(ACCOUNT, &[]).await?;
    for path in PROTECTED {
        scene.upload(0, ACCOUNT, path, b"0123456789".to_vec()).await?;
    }
    let rights = ["account", "set", ACCOUNT, "--rights", "closed=none", "--rights", "readonly=download-only"];
    scene.cluster.command(0, &rights).await?;
    let key = folder.path().join("key");
    let made = Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(&key).status().await?;
    ensure!(made.success(), "ssh-keygen failed");
    scene.cluster.command(0, &["account", "key", "add", ACCOUNT, &format!("{}.pub", key.display())]).await?;
    let before = closed_files(&scene).await?;

    let node = &scene.cluster.nodes[0];
    let mut command = Command::new("python3");
    command.arg("-B").arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/differences/compare.py"));
    command.args(arguments).env("ACCOUNT", ACCOUNT).env("PASSWORD", PASSWORD).env("KEY", &key).kill_on_drop(true);
    command.env("SFTP_ADDRESS", node.sftp_address()).env("FTPS_ADDRESS", node.ftps_address());
    let status = tokio::time::timeout(TIMEOUT, command.status()).await.context("the comparison hangs")??;

    assert_eq!(closed_files(&scene).await?, before, "a folder without rights has changed");
    ensure!(status.success(), "the comparison failed: see its output");
    Ok(())
}

/// The files that the account itself cannot list.
async fn closed_files(scene: &Scene) -> Result<Vec<Value>> {
    let page = scene.cluster.command(0, &["files", "list", "--account", ACCOUNT, "--limit", "50"]).await?;
    let is_closed = |file: &&Value| file["path"].as_str().is_some_and(|path| path.starts_with("closed/"));
    let files: Vec<Value> = page["items"].as_array().context("no list")?.iter().filter(is_closed).cloned().collect();
    ensure!(!files.is_empty(), "the folder without rights is empty: {page}");
    Ok(files)
}

#[tokio::test]
async fn ftps_differs_from_vsftpd_only_as_documented() -> Result<()> {
    let vsftpd = Vsftpd::start().await?;
    let address = format!("127.0.0.1:{}", vsftpd.port);
    let root = vsftpd.root.display().to_string();
    compare(&["ftp", &address, Vsftpd::USER, Vsftpd::PASSWORD, &root]).await
}

#[tokio::test]
async fn sftp_differs_from_openssh_only_as_documented() -> Result<()> {
    compare(&["sftp"]).await
}
