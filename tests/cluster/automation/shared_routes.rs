//! Routes and schedules for groups: the partner's values, versions, a new cluster secret, and a dying primary.

use anyhow::{Context, Result, ensure};
use flotilla_api::FileList;
use flotilla_local_cluster::wait_until;

use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

#[tokio::test]
async fn a_shared_route_uses_the_partners_values_and_keeps_its_key_through_a_rotation() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene.run("group set banks").await?;
    scene.run("account set alice --group banks").await?;
    let steps = format!(
        "--step 'move folder=done' --step 'rename name={{partner.number}}-{{name}}' --step webhook={}",
        receiver.url
    );
    let set = format!("route set --shared all --group banks {steps} --webhook-key-stdin");
    let saved = scene.run_with_secret(&set, "hush hush").await?;
    assert_eq!(saved["reach"]["lacking"][0]["account"], "alice");
    let failure = scene.process("a.csv", "1").await?;
    assert!(failure.contains("alice has no value for {partner.number}"), "{failure}");
    assert_eq!(scene.paths("alice").await?, ["a.csv"]);

    scene.run("account set alice --variable number=7").await?;
    scene.run("route set --shared all --step checksum").await?;
    let lines = scene.run("route diff --shared all").await?["lines"].to_string();
    assert!(lines.contains("- move") && lines.contains("+ checksum") && !lines.contains("group"), "{lines}");
    assert_eq!(scene.run("route diff --shared all").await?["is_equal"], false);
    let itself = format!("route diff --shared all --from {0} --to {0}", saved["version"]);
    let found = scene.run(&itself).await?;
    assert_eq!(found["is_equal"], true);
    assert_eq!(found["not_compared"][0], "webhook keys");
    scene.run("taeh rotate").await?;
    scene.run(&format!("route restore --shared all --to {}", saved["version"])).await?;
    assert_eq!(scene.process("b.csv", "2").await?, "");
    assert_eq!(scene.paths("alice").await?, ["a.csv", "done/7-b.csv"]);
    assert_eq!(receiver.requests().len(), 1);
    Ok(())
}

/// Waits for a number of runs, and returns their due times in seconds.
async fn runs(scene: &Scene, account: &str, at_least: usize) -> Result<Vec<u64>> {
    wait_until("the runs", DEADLINE, async || {
        let list: FileList = scene.resource(0, &format!("files?account={account}&limit=1000")).await?;
        let mut paths: Vec<_> = list.items.into_iter().map(|file| file.path).collect();
        paths.sort();
        let times = paths.iter().filter_map(|path| path.strip_prefix("runs/"));
        let times =
            times.map(|time| time.parse::<u64>().with_context(|| format!("{paths:?}"))).collect::<Result<Vec<_>>>()?;
        Ok((times.len() >= at_least).then_some(times))
    })
    .await
}

#[tokio::test]
async fn a_shared_schedule_runs_once_for_each_member_and_time_while_a_node_dies() -> Result<()> {
    let mut scene = Scene::automated(3, &[]).await?;
    scene.run("group set banks").await?;
    scene.partner("bob", &[]).await?;
    for account in ["alice", "bob"] {
        scene.upload(0, account, "in/a", vec![1]).await?;
    }
    scene.run("account set alice --group banks").await?;
    // Each run leaves a copy that is named after its due time. A second run for that time would add a number to the name.
    let steps = "--step 'select folder=in repeats' --step 'copy folder=runs name={time:%s}'";
    scene.run(&format!("schedule set --shared often --group banks --every 1s --missed all {steps}")).await?;
    let before = runs(&scene, "alice", 2).await?;
    scene.run("account set bob --group banks").await?;
    scene.crash(0).await?;
    let count = runs(&scene, "alice", 0).await?.len();
    let of_alice = runs(&scene, "alice", count + 2).await?;
    let of_bob = runs(&scene, "bob", 2).await?;
    for times in [&of_alice, &of_bob] {
        ensure!(times.windows(2).all(|pair| pair[0] + 1 == pair[1]), "a run is missing: {times:?}");
    }
    ensure!(of_bob[0] > before[0], "bob caught up on runs from before he joined: {of_bob:?}");
    assert!(scene.refusal("schedule pause bob often").await?.contains("--shared often"));
    scene.run("account set bob --group none").await?;
    assert_eq!(scene.run("schedule list").await?.as_array().map(Vec::len), Some(1));
    Ok(())
}
