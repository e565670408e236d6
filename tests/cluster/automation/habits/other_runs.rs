//! A file that another run fetches and deletes during a download is not lost.

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{Habit, HabitServer, HeldPart, Operation};

use super::monitors::{dead_letters, monitor};
use crate::common::{DEADLINE, Scene};

/// Lets a second schedule take the file, while the download of the first waits for a response.
async fn overtake(scene: &Scene, name: &str, server: &HabitServer) -> Result<()> {
    let step = format!("fetch site={name} deletes stable_for=0s");
    scene.run(&format!("schedule set alice {name}-too --every 1m --paused --step '{step}'")).await?;
    scene.run(&format!("schedule run alice {name}-too")).await?;
    wait_until("the second run has deleted the file", DEADLINE, async || {
        Ok(server.ledger().remaining.is_empty().then_some(()))
    })
    .await
}

#[tokio::test]
async fn neither_the_attempt_nor_its_retry_reports_the_loss_of_a_file_that_another_run_has_stored() -> Result<()> {
    let mut scene = Scene::automated(1, &[]).await?;
    let silence = Habit::Withholds(Operation::Open, 0);
    let crashing = monitor(&scene, "crash", &[silence]).await?;
    scene.run("integration change crash timeout=5m").await?;
    scene.run("schedule run alice crash").await?;
    let is_asked = async || Ok(crashing.ledger().requests.contains_key(&Operation::Open).then_some(()));
    wait_until("the download begins", DEADLINE, is_asked).await?;
    // The second site gets the same requests.
    let opening = crashing.requests_total() - 1;
    crashing.give_up(silence);
    overtake(&scene, "crash", &crashing).await?;
    scene.crash(0).await?;

    let slow = monitor(&scene, "slow", &[]).await?;
    scene.run("integration change slow timeout=5m").await?;
    slow.hold(opening, HeldPart::Request);
    scene.run("schedule run alice slow").await?;
    wait_until("the download begins", DEADLINE, async || Ok(slow.is_holding().then_some(()))).await?;
    overtake(&scene, "slow", &slow).await?;
    slow.release().await;

    let dead = dead_letters(&scene).await?;
    assert!(!dead.contains("provide it again"), "{dead}");
    assert_eq!(scene.paths("alice").await?, ["crash", "slow"]);
    for name in ["crash", "slow"] {
        scene.shows(&format!("schedule show alice {name}"), "another run has fetched it").await?;
    }
    Ok(())
}

#[tokio::test]
async fn overlapping_runs_do_not_take_each_others_removals_for_a_mailbox() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    for round in 0..6 {
        let name = format!("site{round}");
        let server = monitor(&scene, &name, &[]).await?;
        server.put("box/second", format!("second of {name}"));
        let step = format!("fetch site={name} deletes stable_for=0s");
        scene.run(&format!("schedule set alice {name}-too --every 1m --paused --step '{step}'")).await?;
        scene.run("tm stop 1").await?;
        scene.run(&format!("schedule run alice {name}")).await?;
        scene.run(&format!("schedule run alice {name}-too")).await?;
        scene.run("tm start 1").await?;
        scene.drained(0).await?;
    }
    let dead = dead_letters(&scene).await?;
    assert!(!dead.contains("In a mailbox"), "{dead}");
    assert_eq!(scene.paths("alice").await?.len(), 12);
    Ok(())
}
