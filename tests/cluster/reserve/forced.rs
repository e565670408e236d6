//! A forced promotion after the main cluster has died, and the return of that site. The nodes have root keys.

use anyhow::Result;
use flotilla_local_cluster::{Place, Role, wait_until};
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::promotion::{
    column, contents, is_refused, run_on, start_promoted, stops_for_good, unconfirmed_are, upload_out_of_reach,
};
use super::{RESERVE, add_reserve, reserve_where};
use crate::common::{DEADLINE, Scene, flotilla};
use crate::receiver::{Behaviour, Receiver};

fn doctor(scene: &Scene) -> Result<String> {
    let config = scene.cluster.nodes[RESERVE].config_file().display().to_string();
    Ok(String::from_utf8(flotilla(&["doctor", "--config", &config])?.stdout)?)
}

#[tokio::test]
async fn a_forced_promotion_names_its_losses_and_the_old_site_gives_them_back() -> Result<()> {
    let mut scene = Scene::start_with_root_keys(2).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    scene.partner("alice", &[]).await?;
    add_reserve(&mut scene).await?;
    scene.upload(0, "alice", "safe", contents(500_000)).await?;
    scene.partner("bob", &[&format!("webhook={}", receiver.url)]).await?;
    scene.run("schedule set bob tidy --every 1h --step 'select folder=old' --step delete").await?;
    scene.run("tm stop 1").await?;
    scene.run("tm stop 2").await?;
    scene.upload(0, "bob", "payment", contents(100)).await?;
    let slow = upload_out_of_reach(&scene, RESERVE, "slow").await?;
    scene.cluster.nodes[RESERVE].kill()?;
    is_refused(&scene, RESERVE, "reserve promote", "has not handed over").await?;
    is_refused(&scene, RESERVE, "reserve promote --force --yes", "a primary of the old cluster answers").await?;
    scene.upload(0, "alice", "in/late", contents(200)).await?;
    scene.cluster.nodes[0].kill()?;
    scene.cluster.nodes[1].kill()?;

    for words in ["NO FENCE", "reserve rehearse", "alice  slow", "possible loss  whatever", "add --yes"] {
        is_refused(&scene, RESERVE, "reserve promote --force", words).await?;
    }
    let findings = run_on(&scene, RESERVE, "reserve promote --force --yes").await?["findings"].take();
    assert_eq!(column(&findings["missing"], "path"), ["slow"]);
    assert_eq!((&findings["held_events"], &findings["suspended_schedules"]), (&json!(1), &json!(1)), "{findings}");
    assert!(scene.cluster.nodes[RESERVE].dir.join("original.json").exists(), "the first start ends the lost period");
    start_promoted(&mut scene, RESERVE).await?;
    assert!(scene.get(RESERVE, "alice", "safe").await? == (StatusCode::OK, contents(500_000)));
    assert!(scene.get(RESERVE, "alice", "slow").await?.0.is_server_error());
    let unavailable = run_on(&scene, RESERVE, "files list --unavailable").await?;
    assert_eq!(column(&unavailable["items"], "path"), ["slow"]);
    let held = run_on(&scene, RESERVE, "queue list --state outcome-unknown").await?;
    assert!(held.to_string().contains("the old site may have carried out the step"), "{held}");
    assert!(run_on(&scene, RESERVE, "audit list").await?.to_string().contains("reserve.promote-forced"));
    assert_eq!(doctor(&scene)?.matches("has not confirmed that it has stopped").count(), 2);

    scene.cluster.start_node(0)?;
    stops_for_good(&mut scene, 0).await?;
    unconfirmed_are(&scene, RESERVE, &[2]).await?;
    exports_late_files(&scene, &slow)?;
    a_new_reserve_takes_an_old_address(&mut scene).await?;
    let old = scene.cluster.nodes[0].dir.display().to_string();
    run_on(&scene, RESERVE, &format!("reserve late-files {old} --restore")).await?;
    assert!(scene.get(RESERVE, "alice", "slow").await? == (StatusCode::OK, slow));
    assert!(scene.get(RESERVE, "alice", "in/late").await? == (StatusCode::OK, contents(200)));
    assert_eq!(receiver.requests(), Vec::<String>::new());
    Ok(())
}

fn exports_late_files(scene: &Scene, slow: &[u8]) -> Result<()> {
    let target = tempfile::tempdir()?;
    let [old, export] = [scene.cluster.nodes[0].dir.as_path(), target.path()].map(|path| path.display().to_string());
    let output = flotilla(&["--json", "reserve", "late-files", &old, "--export", &export])?;
    assert!(output.status.success(), "{output:?}");
    let found: Value = serde_json::from_slice(&output.stdout)?;
    assert_eq!(column(&found["items"], "path"), ["in/late", "slow"]);
    assert_eq!(column(&found["items"], "reason"), ["unknown", "maybe-unavailable"]);
    assert_eq!(std::fs::read(target.path().join("files/alice/in/late"))?, contents(200));
    assert!(std::fs::read(target.path().join("files/alice/slow"))? == slow);
    assert!(!flotilla(&["reserve", "late-files", &old, "--export", &export])?.status.success(), "it is not empty");
    let other = format!("{export}/other");
    let output = flotilla(&["reserve", "late-files", &old, "--file", "alice/safe", "--export", &other])?;
    assert!(output.status.success(), "{output:?}");
    assert!(std::fs::read(target.path().join("other/files/alice/safe"))? == contents(500_000));
    Ok(())
}

/// The second old node never confirms, so its address still gets notices. The lost file must not keep the new reserve from catching up.
async fn a_new_reserve_takes_an_old_address(scene: &mut Scene) -> Result<()> {
    run_on(scene, RESERVE, "param set Files.repairRate 52428800").await?;
    std::fs::remove_dir_all(&scene.cluster.nodes[1].dir)?;
    scene.cluster.nodes[1].place = Place::of_role(Role::Reserve);
    scene.cluster.join_through(1, RESERVE).await?;
    scene.cluster.start_node(1)?;
    reserve_where(scene, RESERVE, "the new reserve has everything", |view| view.possible_loss_ms == 0).await?;
    unconfirmed_are(scene, RESERVE, &[]).await?;
    assert_eq!(scene.cluster.nodes[1].has_ended()?, None);
    Ok(())
}

#[tokio::test]
async fn a_copy_of_a_running_reserve_is_not_promoted() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    add_reserve(&mut scene).await?;
    scene.cluster.nodes[RESERVE].kill()?;
    let place = tempfile::tempdir()?;
    let copy = place.path().join("copy");
    let original = &scene.cluster.nodes[RESERVE].dir;
    assert!(std::process::Command::new("cp").arg("-a").args([original, &copy]).status()?.success());
    scene.cluster.start_node(RESERVE)?;

    // Until the reserve listens again, the primary's answer refuses the promotion.
    let config = copy.join("flotilla.toml").display().to_string();
    wait_until("the copy is recognised", DEADLINE, async || {
        let output = flotilla(&["reserve", "promote", "--force", "--config", &config])?;
        Ok(String::from_utf8_lossy(&output.stderr).contains("is a copy of the reserve").then_some(()))
    })
    .await
}
