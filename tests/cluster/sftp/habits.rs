//! Client behaviour around an upload: verifying it, pausing, disconnecting, and resuming with or without checks.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::Child;

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::common::DEADLINE;

fn start(workdir: &PartnerFolder, scenario: &str) -> Result<Child> {
    let ftps = workdir.scene.cluster.nodes[0].ftps_address();
    Ok(workdir.script_command(&PartnerFolder::python_program("python"), "habits.py", &[scenario, &ftps]).spawn()?)
}

/// Sends the line that a scenario is waiting for, and waits for the scenario to finish.
async fn finish(mut child: Child) -> Result<()> {
    // A scenario that reads no input may already have exited.
    let _ = child.stdin.take().context("no standard input")?.write_all(b"\n").await;
    let output = tokio::time::timeout(2 * DEADLINE, child.wait_with_output()).await??;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

async fn kept_bytes(workdir: &PartnerFolder) -> Result<Vec<u64>> {
    let uploads = workdir.scene.cluster.command(0, &["account", "upload", "list", ACCOUNT]).await?;
    let uploads = uploads.as_array().or(uploads["items"].as_array()).context("no list")?;
    Ok(uploads.iter().filter_map(|upload| upload["received_bytes"].as_u64()).collect())
}

#[tokio::test]
async fn stat_and_set_time_still_work_after_a_route_has_removed_the_file() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    workdir.scene.run(&format!("route set {ACCOUNT} --step delete")).await?;
    finish(start(&workdir, "taken")?).await
}

#[tokio::test]
async fn only_a_genuine_resume_completes_a_partial_upload() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    finish(start(&workdir, "broken")?).await
}

#[tokio::test]
async fn uploads_and_appends_continue_after_a_long_pause() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let child = start(&workdir, "paused")?;
    wait_until("the bytes before the pause are stored", 2 * DEADLINE, async || {
        Ok((kept_bytes(&workdir).await?.iter().sum::<u64>() == 1999 + 2999).then_some(()))
    })
    .await?;
    finish(child).await?;
    assert_eq!(kept_bytes(&workdir).await?, [0; 0]);
    Ok(())
}

#[tokio::test]
async fn an_upload_does_not_outlive_its_share() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    workdir.scene.partner("owner", &["checksum"]).await?;
    workdir.scene.run("group set members --share shared=owner/pub=all").await?;
    workdir.scene.run(&format!("account set {ACCOUNT} --group members")).await?;
    let mut child = start(&workdir, "unshared")?;
    let line = BufReader::new(child.stdout.take().context("no output")?).lines().next_line().await?;
    ensure!(line.as_deref() == Some("begun"), "the client did not begin its upload");
    workdir.scene.run("group set members --share none").await?;
    finish(child).await
}
