//! Wrong clocks. Timestamps and expiry times follow the cluster's time, which jumps by days only when an administrator confirms it.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use flotilla_clock::machine_ms;
use flotilla_local_cluster::wait_until;
use reqwest::{Method, StatusCode};

use crate::common::{DEADLINE, Scene};
use crate::uploads::{ask, begin, part};

const LIFETIME_MS: u64 = 600_000;
/// Exceeds the clock difference between nodes that agree on the time, even with slow responses on a busy machine.
const NEAR_MS: u64 = 60_000;

/// Environment variables that shift a process's clock by `offset`.
pub(crate) fn clock_off_by(offset: &str) -> Result<[(String, String); 3]> {
    let folders = std::fs::read_dir("/usr/lib")?.flatten().map(|entry| entry.path());
    let find = |folder: PathBuf| Some(folder.join("faketime/libfaketime.so.1")).filter(|file| file.exists());
    let library = folders.into_iter().find_map(find).context("there is no libfaketime (Debian: faketime)")?;
    Ok([
        ("LD_PRELOAD".to_owned(), library.display().to_string()),
        ("FAKETIME".to_owned(), offset.to_owned()),
        ("FAKETIME_DONT_FAKE_MONOTONIC".to_owned(), "1".to_owned()),
    ])
}

/// Alice sends a part through node 3, whose clock is wrong. The upload must keep its full lifetime.
async fn a_part_through_node_3(scene: &Scene) -> Result<()> {
    let at = begin(scene, 0, 2_000).await?;
    let sent = part(scene, 2, &at, 0).body(vec![7; 1_000]).send().await?;
    ensure!(sent.status() == StatusCode::NO_CONTENT, "{}", sent.text().await?);
    let expires = sent.headers().get("upload-expires").context("no end")?.to_str()?.to_owned();
    let expires_ms = jiff::fmt::rfc2822::parse(&expires)?.timestamp().as_millisecond() as u64;
    assert!(expires_ms.abs_diff(machine_ms() + LIFETIME_MS) < NEAR_MS, "it is kept until {expires}");
    let index = scene.node_status(0).await?.consensus.applied_index;
    // With no other activity, the next log entry is the one that triggers expiry.
    wait_until("the log's time advances", DEADLINE, async || {
        Ok((scene.node_status(0).await?.consensus.applied_index > index).then_some(()))
    })
    .await?;
    let rest = part(scene, 1, &at, 1_000).body(vec![8; 1_000]).send().await?;
    ensure!(rest.status() == StatusCode::NO_CONTENT, "{}", rest.text().await?);
    assert_eq!(ask(scene, 0, Method::HEAD, &at).send().await?.status(), StatusCode::OK);
    Ok(())
}

#[tokio::test]
async fn a_wrong_clock_affects_neither_expiry_nor_timestamps() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    scene.cluster.command(0, &["param", "set", "Files.uploadLifetime", &(LIFETIME_MS / 1_000).to_string()]).await?;
    for offset in ["-20m", "+5h"] {
        scene.cluster.nodes[2].stop(DEADLINE).await?;
        scene.cluster.nodes[2].start(&clock_off_by(offset)?)?;
        scene.cluster.wait_ready(2).await?;
        scene.settled().await?;
        a_part_through_node_3(&scene).await.with_context(|| format!("with a clock off by {offset}"))?;

        let id = scene.upload(2, "alice", offset, b"x".to_vec()).await?;
        let row = scene.ended(0, id).await?;
        for (what, time) in [("began", row.started_at), ("was stored", row.stored_at)] {
            let time_ms = time.as_millisecond() as u64;
            assert!(time_ms.abs_diff(machine_ms()) < NEAR_MS, "it {what} at {time}, with a clock off by {offset}");
        }
    }
    Ok(())
}

pub(crate) async fn restart_with_clock(scene: &mut Scene, offset: &str) -> Result<()> {
    scene.cluster.nodes[0].stop(DEADLINE).await?;
    scene.cluster.nodes[0].start(&clock_off_by(offset)?)?;
    scene.cluster.wait_ready(0).await
}

/// Uploads a file, and returns the number of days by which its finished transfer is dated ahead.
async fn days_ahead(scene: &Scene, account: &str, name: &str) -> Result<u64> {
    let id = scene.upload(0, account, name, b"x".to_vec()).await?;
    let row = scene.ended(0, id).await?;
    ensure!(row.failure.is_none(), "{:?}", row.failure);
    Ok((row.stored_at.as_millisecond() as u64 + NEAR_MS - machine_ms()) / 86_400_000)
}

async fn confirm_clocks(scene: &Scene) -> Result<()> {
    scene.cluster.command(0, &["clock", "confirm", "--yes"]).await?;
    wait_until("the node follows the clocks", DEADLINE, async || {
        Ok((scene.cluster.command(0, &["clock", "show"]).await?["clocks_ahead_ms"] == 0).then_some(()))
    })
    .await
}

#[tokio::test]
async fn a_jump_of_days_waits_for_a_confirmation_and_can_be_taken_back() -> Result<()> {
    const STEPS: [&str; 2] = ["checksum", "afterwards original=keep folder=done for=2d"];
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &STEPS).await?;
    days_ahead(&scene, "alice", "kept").await?;

    restart_with_clock(&mut scene, "+3d").await?;
    assert_eq!(days_ahead(&scene, "alice", "unconfirmed").await?, 0);
    assert_eq!(scene.get(0, "alice", "done/kept").await?.0, StatusCode::OK);
    let problem = scene.node_status(0).await?.clock.and_then(|clock| clock.problem()).context("no problem")?;
    assert!(problem.contains("3 days behind the nodes' clocks"), "{problem}");
    assert!(scene.cluster.command(0, &["doctor"]).await.is_err());

    confirm_clocks(&scene).await?;
    assert_eq!(scene.get(0, "alice", "done/kept").await?.0, StatusCode::NOT_FOUND);
    assert_eq!(scene.get(0, "alice", "done/unconfirmed").await?.0, StatusCode::OK);
    scene.partner("bob", &STEPS).await?;
    assert_eq!(days_ahead(&scene, "bob", "confirmed").await?, 3);

    restart_with_clock(&mut scene, "+0").await?;
    confirm_clocks(&scene).await?;
    assert_eq!(days_ahead(&scene, "bob", "corrected").await?, 0);
    assert_eq!(scene.get(0, "bob", "done/confirmed").await?.0, StatusCode::OK);
    let latest_ms = scene.transfers(0, "bob").await?.iter().map(|row| row.stored_at.as_millisecond() as u64).max();
    assert!(latest_ms < Some(machine_ms() + NEAR_MS), "the earlier transfer has moved back");
    scene.cluster.command(0, &["audit", "verify"]).await?;
    Ok(())
}

#[tokio::test]
async fn a_pending_delivery_waits_after_an_outage_of_hours_but_not_after_a_reboot() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("bob", &[]).await?;
    scene.partner("alice", &["publish=bob:"]).await?;
    restart_with_clock(&mut scene, "+5m").await?;
    days_ahead(&scene, "alice", "rebooted").await?;
    scene.run("processing stop --all").await?;
    let id = scene.upload(0, "alice", "pending", b"y".to_vec()).await?;

    restart_with_clock(&mut scene, "+8h").await?;
    scene.shows("clock show", "\"holds_deliveries\":true").await?;
    scene.run("processing start --all").await?;
    scene.shows("queue list", "waiting after a possible outage").await?;
    assert_eq!(scene.get(0, "bob", "pending").await?.0, StatusCode::NOT_FOUND);

    confirm_clocks(&scene).await?;
    scene.ended(0, id).await?;
    assert_eq!(scene.get(0, "bob", "pending").await?.0, StatusCode::OK);
    Ok(())
}

#[tokio::test]
async fn an_account_expires_during_an_unconfirmed_outage() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    scene.partner("bob", &[]).await?;
    let tomorrow = flotilla_clock::from_ms(machine_ms() + 86_400_000).strftime("%Y-%m-%d").to_string();
    scene.run(&format!("account set alice --expires {tomorrow}")).await?;
    assert_eq!(scene.get(0, "alice", "none").await?.0, StatusCode::NOT_FOUND);

    restart_with_clock(&mut scene, "+3d").await?;
    scene.shows("clock show", "\"holds_deliveries\":true").await?;
    assert_eq!(scene.get(0, "bob", "none").await?.0, StatusCode::NOT_FOUND);
    assert_eq!(scene.get(0, "alice", "none").await?.0, StatusCode::UNAUTHORIZED);
    confirm_clocks(&scene).await
}

#[tokio::test]
async fn the_first_start_of_a_recovered_node_needs_no_confirmation_hours_later() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.cluster.nodes[0].stop(DEADLINE).await?;
    let attempt = crate::recover::Attempt::prepare(&mut scene)?;
    attempt.findings(&["--yes"])?;

    scene.cluster.nodes.remove(0);
    scene.cluster.trust_all()?;
    scene.cluster.nodes[0].start(&clock_off_by("+3h")?)?;
    scene.cluster.wait_ready(0).await?;
    scene.shows("clock show", "\"clocks_ahead_ms\":0").await.map(drop)
}

#[tokio::test]
async fn an_unconfirmed_jump_renews_no_certificate() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &["checksum"]).await?;
    let before = scene.node_status(0).await?.certificate;
    let due_s = before.renewal_at.context("no renewal is planned")?.as_second() - machine_ms() as i64 / 1000;
    restart_with_clock(&mut scene, &format!("+{}", due_s + 86_400)).await?;
    wait_until("the node has examined its certificate", DEADLINE, async || {
        Ok(scene.node_status(0).await?.certificate.is_current.then_some(()))
    })
    .await?;
    assert_eq!(days_ahead(&scene, "alice", "x").await?, 0);
    assert_eq!(scene.node_status(0).await?.certificate.fingerprint, before.fingerprint);
    Ok(())
}

#[tokio::test]
async fn a_file_from_the_moment_after_a_suspension_gets_the_new_date() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &["checksum"]).await?;
    let offset = tempfile::NamedTempFile::new()?;
    std::fs::write(offset.path(), "+0")?;
    let [library, _, monotonic] = clock_off_by("+0")?;
    let file = ("FAKETIME_TIMESTAMP_FILE".to_owned(), offset.path().display().to_string());
    scene.cluster.nodes[0].stop(DEADLINE).await?;
    scene.cluster.nodes[0].start(&[library, monotonic, file, ("FAKETIME_NO_CACHE".to_owned(), "1".to_owned())])?;
    scene.cluster.wait_ready(0).await?;
    days_ahead(&scene, "alice", "before").await?;

    let next = tempfile::NamedTempFile::new()?;
    std::fs::write(next.path(), "+3d")?;
    std::fs::rename(next.path(), offset.path())?;
    let id = scene.upload(0, "alice", "after", b"x".to_vec()).await?;
    confirm_clocks(&scene).await?;
    let stored_ms = scene.ended(0, id).await?.stored_at.as_millisecond() as u64;
    assert_eq!((stored_ms + NEAR_MS).saturating_sub(machine_ms()) / 86_400_000, 3);
    Ok(())
}
