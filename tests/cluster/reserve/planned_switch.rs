//! A planned switch to the reserve and back, with encryption and root keys.

use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use flotilla_local_cluster::{Place, Role, https_client, wait_closely, wait_until};
use reqwest::StatusCode;

use super::add_reserve;
use super::promotion::{column, contents, is_refused, run_on, start_promoted, stops_for_good, unconfirmed_are};
use crate::common::{DEADLINE, PASSWORD, Scene, binary};
use crate::receiver::{Behaviour, Receiver};
use crate::uploads::{begin, part};

const PART_BYTES: usize = 300_000;

/// Kills a promotion as soon as it has begun to write the new log, or has ended.
async fn interrupt_promotion(scene: &Scene, index: usize) -> Result<()> {
    let node = &scene.cluster.nodes[index];
    let mut command = Command::new(binary());
    command.args(["reserve", "promote", "--config"]).arg(node.config_file());
    let mut child = command.stdout(Stdio::null()).spawn()?;
    let has_begun = async || Ok((node.dir.join("raft/promoted").exists() || child.try_wait()?.is_some()).then_some(()));
    let waited = wait_closely("the promotion writes", DEADLINE, has_begun).await;
    child.kill()?;
    child.wait()?;
    waited
}

async fn switch(scene: &mut Scene, from: usize, to: usize) -> Result<()> {
    run_on(scene, from, "reserve hand-over --wait 60s").await?;
    is_refused(scene, to, "reserve promote", "is running: stop it").await?;
    scene.cluster.nodes[to].stop(DEADLINE).await?;
    interrupt_promotion(scene, to).await?;
    let promoted = run_on(scene, to, "reserve promote").await?;
    start_promoted(scene, to).await?;
    let again = run_on(scene, to, "reserve promote").await?;
    ensure!(again["findings"].is_null() && again["cluster_id"] == promoted["cluster_id"], "{again}");
    assert_eq!(promoted["cluster_id"], scene.status_of(to).await?.id);
    stops_for_good(scene, from).await?;
    unconfirmed_are(scene, to, &[]).await
}

/// Changes the first byte of each large blob on the reserve's disk. The hand-over has to find the damage.
async fn damage_large_copies(scene: &Scene, reserve: usize) -> Result<()> {
    let folder = &scene.cluster.nodes[reserve].dir;
    super::reserve_where(scene, 0, "the reserve has all files", |view| view.missing_files == 0).await?;
    let copies = wait_until("the reserve has a large blob", DEADLINE, async || {
        let copies = crate::large_blobs::large_files(folder)?;
        Ok((!copies.is_empty()).then_some(copies))
    })
    .await?;
    for copy in copies {
        let file = std::fs::File::options().read(true).write(true).open(copy)?;
        let mut byte = [0_u8];
        file.read_exact_at(&mut byte, 0)?;
        file.write_all_at(&[!byte[0]], 0)?;
        file.sync_all()?;
    }
    Ok(())
}

/// Gives the main node and the reserve the same certificate for partners.
async fn share_certificate(scene: &Scene) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("public.pem").display().to_string();
    scene.run("cert generate --alias public --shared").await?;
    scene.run(&format!("cert export --alias public --format pem --no-password --out {file}")).await?;
    scene.run(&format!("cert import --node 2 --alias public --no-password {file}")).await?;
    scene.shows("param set Gateway.Crypto.Alias public", "").await.map(drop)
}

async fn runs_of_schedule(scene: &Scene, index: usize) -> Result<u64> {
    let schedules = run_on(scene, index, "schedule list --account bob").await?;
    column(&schedules, "runs_total")
        .first()
        .and_then(|runs| runs.as_u64())
        .ok_or_else(|| anyhow::anyhow!("{schedules}"))
}

#[tokio::test]
async fn a_planned_switch_there_and_back_loses_nothing_and_repeats_nothing() -> Result<()> {
    let mut scene = Scene::start_with_root_keys(1).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    scene.partner("alice", &[&format!("webhook={}", receiver.url)]).await?;
    scene.partner("bob", &[]).await?;
    let reserve = add_reserve(&mut scene).await?;
    share_certificate(&scene).await?;
    let first = scene.upload(0, "alice", "small", contents(100)).await?;
    scene.ended(0, first).await?;
    scene.run("tm stop 1").await?;
    let pending = scene.upload(0, "alice", "large", contents(700_000)).await?;
    scene.run("schedule set bob tidy --every 1s --step 'select folder=old' --step delete").await?;
    let whole = contents(2 * PART_BYTES);
    let upload = begin(&scene, 0, 2 * PART_BYTES).await?;
    part(&scene, 0, &upload, 0).body(whole[..PART_BYTES].to_vec()).send().await?.error_for_status()?;
    let host_keys = scene.shows("host-key list", "SHA256:").await?;

    damage_large_copies(&scene, reserve).await?;
    switch(&mut scene, 0, reserve).await?;
    assert_eq!(run_on(&scene, reserve, "host-key list").await?, host_keys);
    // The partners' certificate comes from the CA of the old node.
    let request = https_client(&[scene.cluster.nodes[0].authority_file()])?.get(scene.file_url(reserve, "small"));
    assert_eq!(request.basic_auth("alice", Some(PASSWORD)).send().await?.bytes().await?, contents(100));
    assert_eq!((scene.ended(reserve, pending).await?.state.as_str(), receiver.requests().len()), ("Processed", 2));
    let last = part(&scene, reserve, &upload, PART_BYTES).body(whole[PART_BYTES..].to_vec()).send().await?;
    assert_eq!(last.status(), StatusCode::NO_CONTENT);
    receiver.called(3).await?;
    let runs = runs_of_schedule(&scene, reserve).await?;
    let has_run = async || Ok((runs_of_schedule(&scene, reserve).await? > runs).then_some(()));
    wait_until("the schedule continues", DEADLINE, has_run).await?;
    scene.cluster.start_node(0)?;
    stops_for_good(&mut scene, 0).await?;

    // The old host becomes the reserve, at its former address.
    run_on(&scene, reserve, "param set Gateway.Crypto.Alias ''").await?;
    std::fs::remove_dir_all(&scene.cluster.nodes[0].dir)?;
    scene.cluster.nodes[0].place = Place::of_role(Role::Reserve);
    scene.cluster.join_through(0, reserve).await?;
    scene.cluster.trust_all()?;
    scene.cluster.start_node(0)?;
    // The schedule changes the state every second, so the possible loss is rarely 0. The hand-over waits for the rest.
    super::reserve_where(&scene, reserve, "the old host follows", |view| view.problem().is_none()).await?;
    switch(&mut scene, reserve, 0).await?;
    for (path, body) in [("small", contents(100)), ("large", contents(700_000)), ("in/large.bin", whole)] {
        assert!(scene.get(0, "alice", path).await? == (StatusCode::OK, body), "{path}");
    }
    let back = scene.upload(0, "alice", "back", contents(10)).await?;
    assert_eq!((scene.ended(0, back).await?.state.as_str(), receiver.requests().len()), ("Processed", 4));
    assert_eq!(scene.run("audit list").await?.to_string().matches("\"reserve.promote\"").count(), 2);
    Ok(())
}
