//! Removals that expose a next message, get no answer, or have no effect.

use anyhow::Result;
use flotilla_test_servers::habits::{Fault, FaultAnswer, Habit, HabitServer, Operation};

use super::monitors::{contents, dead_letters, monitor, run};
use crate::common::Scene;

const FAILURE: FaultAnswer = FaultAnswer::Error(0, "");

fn first_fails(operation: Operation, answer: FaultAnswer, takes_effect: bool) -> Habit {
    Habit::Fault(Fault { operation, after: 0, times: 1, takes_effect, answer })
}

#[tokio::test]
async fn queued_messages_that_look_alike_all_arrive_without_a_failure() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let mailbox = monitor(&scene, "one", &[Habit::FrozenTime]).await?;
    mailbox.queue("box/one", "two");
    mailbox.queue("box/one", "six");
    let first = run(&scene, "one").await?;
    assert!(first.contains("a second file of this name was fetched"), "{first}");
    assert!(first.contains("If downloads remove messages too"), "{first}");
    for _ in 0..2 {
        run(&scene, "one").await?;
    }
    assert_eq!(contents(&scene).await?, ["one", "six", "two"]);
    assert!(mailbox.ledger().remaining.is_empty());
    assert!(!dead_letters(&scene).await?.contains("fetched"));
    Ok(())
}

#[tokio::test]
async fn an_identical_message_behind_a_removal_is_stored_and_held() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    let bank = monitor(&scene, "bank", &[]).await?;
    scene.run("route set alice --step 'send site=bank name={counter}'").await?;
    let mailbox = monitor(&scene, "a1", &[Habit::FrozenTime]).await?;
    for message in ["a1", "a1", "a2"] {
        mailbox.queue("box/a1", message);
    }
    for _ in 0..4 {
        run(&scene, "a1").await?;
    }
    assert!(mailbox.ledger().remaining.is_empty());
    assert!(dead_letters(&scene).await?.contains("confirmed its removal, but still has it"));
    assert_eq!(contents(&scene).await?, ["a1", "a1", "a1", "a2"]);
    assert_eq!(bank.ledger().renamed.len(), 2);

    // The first removal reveals the mailbox, and the second gets no response.
    let answer = FaultAnswer::Disconnect;
    let cut = Fault { operation: Operation::Delete, after: 1, times: 1, takes_effect: true, answer };
    let silent = monitor(&scene, "b1", &[Habit::FrozenTime, Habit::Fault(cut)]).await?;
    (0..2).for_each(|_| silent.queue("box/b1", "b2"));
    for _ in 0..3 {
        run(&scene, "b1").await?;
    }
    assert!(silent.ledger().remaining.is_empty());
    assert_eq!(contents(&scene).await?[4..], ["b1", "b2", "b2"]);
    assert_eq!(bank.ledger().renamed.len(), 4);
    Ok(())
}

#[tokio::test]
async fn a_file_that_survives_its_removals_is_delivered_once_and_then_left_alone() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let bank = monitor(&scene, "bank", &[]).await?;
    scene.run("route set alice --step 'send site=bank name={counter}'").await?;
    let server = monitor(&scene, "kept", &[Habit::Pretends(Operation::Delete)]).await?;
    for _ in 0..5 {
        run(&scene, "kept").await?;
    }
    assert_eq!(contents(&scene).await?, ["kept"; 4]);
    assert_eq!(server.ledger().requests[&Operation::Delete], 3);
    assert_eq!(bank.ledger().renamed.len(), 1);
    assert!(dead_letters(&scene).await?.contains("remove the file at the site"));
    Ok(())
}

#[tokio::test]
async fn a_deletion_without_a_response_is_repeated_only_for_the_same_contents() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    // With `ask`, the same contents would stay at the site.
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    for (name, next, takes_effect) in [("a1", "a2", true), ("b1", "b2", false)] {
        let cut = first_fails(Operation::Delete, FaultAnswer::Disconnect, takes_effect);
        let mailbox = monitor(&scene, name, &[Habit::FrozenTime, cut]).await?;
        mailbox.queue(&format!("box/{name}"), next);
        for _ in 0..3 {
            run(&scene, name).await?;
        }
        assert!(mailbox.ledger().remaining.is_empty(), "{name}");
    }
    assert_eq!(contents(&scene).await?, ["a1", "a2", "b1", "b2"]);
    Ok(())
}

#[tokio::test]
async fn a_failed_move_is_repeated_only_for_the_same_contents() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    for (name, next, takes_effect) in [("a1", "a2", true), ("b1", "b2", false)] {
        let failure = first_fails(Operation::Rename, FAILURE, takes_effect);
        let mailbox = monitor(&scene, name, &[Habit::FrozenTime, failure]).await?;
        mailbox.queue(&format!("box/{name}"), next);
        let step = format!("fetch site={name} move_to=done stable_for=0s");
        scene.run(&format!("schedule set alice {name} --every 1m --paused --step '{step}'")).await?;
        for _ in 0..2 {
            run(&scene, name).await?;
        }
        let moved = mailbox.ledger().remaining.into_keys().filter(|path| path.starts_with(b"box/done/"));
        assert_eq!(moved.count(), 2, "{name}");
    }
    assert_eq!(contents(&scene).await?, ["a1", "a2", "b1", "b2"]);
    Ok(())
}

#[tokio::test]
async fn identical_contents_behind_an_unanswered_removal_stay_until_a_person_decides() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let cut = first_fails(Operation::Delete, FaultAnswer::Disconnect, true);
    let mailbox = monitor(&scene, "a1", &[Habit::FrozenTime, cut]).await?;
    mailbox.queue("box/a1", "a1");
    for _ in 0..3 {
        run(&scene, "a1").await?;
    }
    assert!(dead_letters(&scene).await?.contains("its removal got no answer"));
    assert_eq!(mailbox.ledger().requests[&Operation::Delete], 1);
    assert_eq!(mailbox.ledger().remaining.len(), 1);

    let step = "fetch site=a1 deletes skip_second_read stable_for=0s";
    scene.run(&format!("schedule set alice a1 --every 1m --paused --step '{step}'")).await?;
    run(&scene, "a1").await?;
    assert!(mailbox.ledger().remaining.is_empty());
    assert_eq!(contents(&scene).await?, ["a1"]);
    Ok(())
}

#[tokio::test]
async fn the_result_names_identical_contents_behind_an_unanswered_removal() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    let cut = first_fails(Operation::Delete, FaultAnswer::Disconnect, true);
    let mailbox = monitor(&scene, "a1", &[Habit::FrozenTime, cut]).await?;
    mailbox.queue("box/a1", "a1");
    let results = run(&scene, "a1").await? + &run(&scene, "a1").await?;
    assert!(results.contains("how many were sent"), "{results}");
    Ok(())
}

#[tokio::test]
async fn an_identical_message_in_a_known_mailbox_survives_a_crash_during_the_removal() -> Result<()> {
    let mut scene = Scene::automated(1, &[]).await?;
    let silence = Habit::Withholds(Operation::Delete, 1);
    let mailbox = monitor(&scene, "a1", &[Habit::FrozenTime, silence]).await?;
    scene.run("integration change a1 timeout=5m").await?;
    mailbox.queue("box/a1", "a2");
    run(&scene, "a1").await?;

    // The file that stays looks exactly like an identical message behind a deletion that took effect.
    scene.run("schedule run alice a1").await?;
    let is_asked = async || Ok((mailbox.ledger().requests[&Operation::Delete] == 2).then_some(()));
    flotilla_local_cluster::wait_until("the deletion hangs", crate::common::DEADLINE, is_asked).await?;
    mailbox.give_up(silence);
    scene.crash(0).await?;
    scene.drained(0).await?;
    assert_eq!(contents(&scene).await?, ["a1", "a2", "a2"]);
    Ok(())
}

#[tokio::test]
async fn identical_contents_stay_after_a_crash_during_their_removal() -> Result<()> {
    let mut scene = Scene::automated(1, &[]).await?;
    let server = crash_during_removal(&mut scene).await?;
    scene.drained(0).await?;
    run(&scene, "a1").await?;
    assert!(dead_letters(&scene).await?.contains("its removal got no answer"));
    assert_eq!(server.ledger().remaining.len(), 1);

    let step = "fetch site=a1 deletes skip_second_read stable_for=0s";
    scene.run(&format!("schedule set alice a1 --every 1m --paused --step '{step}'")).await?;
    run(&scene, "a1").await?;
    assert!(server.ledger().remaining.is_empty());
    assert_eq!(contents(&scene).await?, ["a1"]);
    Ok(())
}

#[tokio::test]
async fn the_result_names_identical_contents_after_a_crash_during_the_removal() -> Result<()> {
    let mut scene = Scene::automated(1, &[]).await?;
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    let _server = crash_during_removal(&mut scene).await?;
    scene.shows("schedule show alice a1", "how many were sent").await?;
    assert_eq!(contents(&scene).await?, ["a1"]);
    Ok(())
}

async fn crash_during_removal(scene: &mut Scene) -> Result<HabitServer> {
    let silence = Habit::Withholds(Operation::Delete, 0);
    let server = monitor(scene, "a1", &[Habit::FrozenTime, silence]).await?;
    scene.run("integration change a1 timeout=5m").await?;
    scene.run("schedule run alice a1").await?;
    let is_asked = async || Ok(server.ledger().requests.contains_key(&Operation::Delete).then_some(()));
    flotilla_local_cluster::wait_until("the deletion hangs", crate::common::DEADLINE, is_asked).await?;
    server.give_up(silence);
    scene.crash(0).await?;
    Ok(server)
}
