//! The setup procedure as a checklist.

use std::process::{Child, Command, Stdio};

use anyhow::{Result, ensure};

use super::members::joined_by_page;
use super::{at, console};
use crate::common::{Scene, binary};

/// A server process, killed on drop.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // There is nowhere to report an error during drop.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn run(config: &str) -> Result<Process> {
    let mut command = Command::new(binary());
    command.args(["run", "--config", config]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    Ok(Process(command.spawn()?))
}

#[tokio::test]
async fn three_servers_are_set_up_manually() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    let browser = at(&scene, 0, "setup").await?;
    browser.reads("[data-live] .checklist li.warn", "There is only one node").await?;
    let folders = [tempfile::tempdir()?, tempfile::tempdir()?];
    let mut processes = Vec::new();
    for folder in &folders {
        let config = joined_by_page(&scene, &browser, folder.path()).await?;
        processes.push(run(&config)?);
    }
    browser.open(&console(&scene, 0, "setup")).await?;
    browser.reads("[data-live] .checklist:not(:has(.warn, .bad))", "3 nodes are running").await?;
    // The hosts are checked when the page is opened. All servers are up by now.
    browser.open(&console(&scene, 0, "setup")).await?;
    browser.reads(".note", "15 of 15").await?;
    browser.reads(".checklist li.ok", "forward and reverse").await?;
    browser.picture("setup-by-hand").await?;
    browser.open(&console(&scene, 0, "cluster")).await?;
    browser.reads("tbody tr:nth-child(3)", "node 3").await?;
    ensure!(!browser.has("[data-live] tbody .bad").await?, "a server is not well");
    browser.close().await
}

#[tokio::test]
async fn the_checklist_tracks_completed_steps() -> Result<()> {
    let scene = Scene::with_administrator(3, "operator").await?;
    let browser = at(&scene, 0, "setup").await?;
    browser.reads(".note", "15 of 15").await?;
    browser.reads(".checklist li.ok", "forward and reverse").await?;
    browser.picture("setup").await?;
    // The page updates without a reload.
    scene.cluster.command(1, &["tm", "stop", "2"]).await?;
    browser.reads(".checklist li.warn", "Stopped on").await?;
    browser.reads(".note", "14 of 15").await?;
    browser.click(".checklist li.warn a").await?;
    browser.arrives_at("/console/control").await?;
    browser.click("tbody tr:nth-child(2) button.primary").await?;
    browser.reads("[role=status]", "Processing has started").await?;
    browser.open(&console(&scene, 0, "setup")).await?;
    browser.reads(".note", "15 of 15").await?;
    let alias = "a[href='/console/parameters/Cluster.Crypto.Alias']";
    ensure!(browser.has(alias).await?, "the alias has no page");
    browser.close().await
}
