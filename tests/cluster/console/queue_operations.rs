//! Draining work and resubmitting files.

use anyhow::{Result, ensure};

use super::{at, console};
use crate::common::Scene;
use crate::receiver::{Behaviour, Receiver};

#[tokio::test]
async fn a_drain_shows_a_countdown() -> Result<()> {
    let scene = Scene::with_administrator(1, "operator").await?;
    let receiver = Receiver::start(0, Behaviour::Hold)?;
    scene.partner("alice", &[]).await?;
    let hook = format!("webhook={}", receiver.url);
    scene.cluster.command(0, &["route", "set", "alice", "--step", &hook, "--webhook-timeout", "60000"]).await?;
    scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    receiver.called(1).await?;
    let browser = at(&scene, 0, "control").await?;
    browser.click("tbody button").await?;
    browser.confirm().await?;
    browser.reads("tbody tr", "draining").await?;
    browser.reads("[data-countdown]", " s").await?;
    let left = |text: String| text.trim_end_matches(" s").parse::<u64>();
    let first = left(browser.text_of("[data-countdown]").await?)?;
    ensure!((1..=30).contains(&first), "{first} s are left of 30");
    flotilla_local_cluster::wait_until("the countdown decreases", crate::common::DEADLINE, async || {
        let now = browser.text_of("[data-countdown]").await.ok().and_then(|text| left(text).ok());
        Ok(now.filter(|now| *now < first))
    })
    .await?;
    browser.picture("control-draining").await?;
    receiver.behave(Behaviour::Answer("204 No Content"));
    browser.reads("tbody tr", "stopped").await?;
    browser.click("tbody button.primary").await?;
    browser.reads("tbody tr", "running").await?;
    browser.close().await
}

#[tokio::test]
async fn a_file_can_be_resubmitted() -> Result<()> {
    let scene = Scene::with_administrator(1, "operator").await?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene.partner("alice", &[&format!("webhook={}", receiver.url)]).await?;
    let transfer = scene.upload(0, "alice", "a.txt", b"hello".to_vec()).await?;
    let first = scene.ended(0, transfer).await?;
    let page = format!("files/{transfer}");
    let browser = at(&scene, 0, &page).await?;
    browser.click("form[action$=resubmit] button").await?;
    browser.reads("main", "to the webhook of step 1").await?;
    browser.click("#confirm-resubmission").await?;
    receiver.called(2).await?;
    let again = scene.ended(0, transfer).await?;
    assert_eq!((again.state.as_str(), again.steps.len()), ("Processed", 2));
    assert_ne!(again.event, first.event);
    // The command line does the same.
    let done = scene.cluster.command(0, &["transfers", "resubmit", &transfer.to_string()]).await?;
    assert_eq!(done["transfer"], transfer);
    receiver.called(3).await?;
    scene.ended(0, transfer).await?;
    browser.open(&console(&scene, 0, &page)).await?;
    browser.picture("file-resubmitted").await?;
    browser.close().await
}
