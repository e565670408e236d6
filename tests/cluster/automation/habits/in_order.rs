//! `in_order` across events: files that a route sends one by one, and runs behind a failed one.

use anyhow::Result;

use super::waves::paths;
use crate::common::Scene;

#[tokio::test]
async fn no_file_of_a_route_overtakes_a_failed_one_but_failure_steps_do() -> Result<()> {
    let scene = Scene::with_files(0).await?;
    let server = scene.sender("bank", "in_order", &[]).await?;
    let failure = "--step on-failure --step 'send site=bank folder=failed'";
    scene.run(&format!("route set alice --step 'send site=bank folder=in' {failure}")).await?;
    server.put("box/in/f000", "an earlier file");
    scene.upload(0, "alice", "f000", vec![1]).await?;
    let (failed, _) = scene.only_event("dead").await?;
    for number in 1..8 {
        scene.upload(0, "alice", &format!("f00{number}"), vec![1]).await?;
    }
    let reason = format!("waiting for event {failed} to send its files to bank (`in_order`); that event has failed");
    scene.shows("queue list", &reason).await?;
    assert_eq!(server.ledger().renamed, [b"box/failed/f000"]);

    server.withdraw("box/in/f000");
    scene.run(&format!("queue retry {failed}")).await?;
    assert_eq!(scene.drained(0).await?.queue.dead, 0);
    assert_eq!(server.ledger().renamed[1..], paths(0..8));
    Ok(())
}

#[tokio::test]
async fn the_next_run_waits_until_a_failed_one_is_discarded() -> Result<()> {
    let scene = Scene::with_files(3).await?;
    let server = scene.sender("bank", "in_order", &[]).await?;
    scene
        .run("schedule set alice bank --every 1d --paused --step 'select repeats' --step 'send site=bank folder=in'")
        .await?;
    server.put("box/in/f001", "an earlier file");
    scene.run_to_end("bank").await?;
    let (failed, _) = scene.only_event("dead").await?;
    scene.upload(0, "alice", "f003", vec![1]).await?;
    scene.drained(0).await?;
    scene.run("schedule run alice bank").await?;
    scene.shows("queue list", &format!("waiting for event {failed} ")).await?;
    assert_eq!(server.ledger().renamed, paths([0]));

    scene.run(&format!("queue discard {failed}")).await?;
    scene.drained(0).await?;
    assert_eq!(server.ledger().renamed, paths([0, 3]));
    Ok(())
}
