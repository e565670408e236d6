//! Adding and removing servers in the browser.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{NodePorts, free_base_port, wait_until};

use super::{at, console};
use crate::browser::Browser;
use crate::common::{DEADLINE, Scene, flotilla};

/// Runs the join command that the page shows for a server in `folder`, and returns the server's configuration.
pub(super) async fn joined_by_page(scene: &Scene, browser: &Browser, folder: &Path) -> Result<String> {
    browser.open(&console(scene, 0, "cluster")).await?;
    browser.click("a[href$='cluster/add']").await?;
    browser.arrives_at("/console/cluster/add").await?;
    browser.fill("form[action$=token] [name=host]", "127.0.0.1").await?;
    browser.click("form[action$=token] button").await?;
    browser.reads("[role=status]", "will not be shown again").await?;
    browser.picture("join-token").await?;
    let token = browser.text_of("#secret").await?;
    let command = browser.text_of("#command").await?;
    let (line, _) = command.split_once('\n').context("the command has one line")?;
    ensure!(line.starts_with("flotilla join --name 127.0.0.1 --primary https://") && line.ends_with(&token), "{line}");
    // A node on its own host needs no port options, but here three nodes share one host.
    let ports = NodePorts::of(free_base_port(1)?, 1);
    let dir = folder.join("node").display().to_string();
    let [cluster, admin, transfer] = [ports.cluster, ports.admin, ports.transfer].map(|port| port.to_string());
    let mut arguments: Vec<&str> = line.split(' ').skip(1).collect();
    arguments.extend(["--dir", &dir, "--bind", "127.0.0.1", "--cluster-port", &cluster]);
    arguments.extend(["--admin-port", &admin, "--transfer-port", &transfer]);
    let output = flotilla(&arguments)?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(format!("{dir}/flotilla.toml"))
}

#[tokio::test]
async fn a_server_joins_with_the_displayed_command_and_leaves_gracefully() -> Result<()> {
    let mut scene = Scene::with_administrator(2, "administrator").await?;
    let browser = at(&scene, 0, "cluster").await?;
    let folder = tempfile::tempdir()?;
    joined_by_page(&scene, &browser, folder.path()).await?;
    browser.open(&console(&scene, 0, "cluster")).await?;
    browser.reads("tbody tr:nth-child(3)", "node 3").await?;
    // A node that has never run is removed immediately.
    browser.open(&console(&scene, 0, "cluster/nodes/3")).await?;
    browser.click("form[action$=remove] button").await?;
    let question = browser.confirm().await?;
    ensure!(question.contains("Permanently remove"), "{question}");
    browser.reads("[role=status]", "The node was removed").await?;

    // A running node leaves gracefully.
    browser.open(&console(&scene, 0, "cluster/nodes/2")).await?;
    browser.click("form[action$=leave] button").await?;
    browser.confirm().await?;
    browser.reads("[aria-labelledby=leaving]", "without losing data").await?;
    browser.picture("node-leaves").await?;
    browser.click("form[action$=stay] button").await?;
    browser.reads("[role=status]", "The node stays").await?;
    browser.click("form[action$=leave] button").await?;
    browser.confirm().await?;
    browser.reads("[aria-labelledby=leaving]", "without losing data").await?;
    browser.click("form[action$=remove] button").await?;
    browser.confirm().await?;
    browser.reads("[role=status]", "The node was removed").await?;
    let left = &mut scene.cluster.nodes[1];
    let code = wait_until("the removed node exits", DEADLINE, async || Ok(left.has_ended()?)).await?;
    assert_eq!(code.code(), Some(71));
    browser.close().await
}
