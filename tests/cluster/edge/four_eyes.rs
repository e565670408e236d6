//! With four eyes, an Edge stays as it is until a second administrator has approved its new keys.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_until};
use serde_json::Value;

use super::{ACCOUNT, Edge, command, run};
use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, Scene, flotilla};

#[tokio::test]
async fn an_edge_is_paired_and_taken_over_only_after_the_approval() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let add = ["admin", "add", "bob", "--role", "administrator", "--password-stdin"];
    scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    scene.partner(ACCOUNT, &[]).await?;
    scene.run("approvals enable").await?;
    let node = &scene.cluster.nodes[0];
    let password = tempfile::NamedTempFile::new()?;
    std::fs::write(password.path(), ADAS_PASSWORD)?;
    let url = node.admin_url();
    let ca = node.authority_file().display().to_string();
    let password = password.path().display().to_string();
    let exits_with = |code: i32, user: &str, words: &[&str]| -> Result<()> {
        let output =
            flotilla(&[words, &["--url", &url, "--ca", &ca, "--user", user, "--password-file", &password]].concat())?;
        ensure!(output.status.code() == Some(code), "{words:?}: {output:?}");
        Ok(())
    };

    let folder = tempfile::tempdir()?;
    let base = free_base_port(1)?;
    let options = [format!("--listen=127.0.0.1:{}", base + 1), "--name=127.0.0.1".to_owned()];
    let made: Value = serde_json::from_slice(&command(&None, &folder, "init").args(options).output()?.stdout)?;
    let address = made["address"].as_str().context("no address")?;
    let code = made["code"].as_str().context("no code")?;
    let edge = Edge { process: run(&None, &folder)?, host: None, folder, https: base + 3, sftp: base + 2 };
    let listens = async || Ok(std::net::TcpStream::connect(address).ok());
    wait_until("the Edge listens", DEADLINE, listens).await?;
    let port = format!("--port={}=https", edge.https);
    let stored = || std::fs::read(edge.folder.path().join("edge.json"));
    for (request, words) in
        [("1", &["edge", "add", "dmz", address, code, &port][..]), ("2", &["edge", "take-over", "dmz"][..])]
    {
        let before = stored()?;
        exits_with(4, ADA, words)?;
        exits_with(0, "bob", &["approvals", "approve", request, "--yes"])?;
        ensure!(stored()? == before, "{words:?} has changed the Edge");
        exits_with(0, ADA, words)?;
        edge.serves().await?;
        ensure!(stored()? != before);
    }
    Ok(())
}
