//! Downloads that may be incomplete.

use anyhow::Result;
use flotilla_test_servers::habits::{Distortion, Fault, FaultAnswer, Habit, HabitServer, Operation, ServerKind};

use super::monitors::{contents, dead_letters, monitor, monitor_webdav, run};
use crate::common::Scene;

#[tokio::test]
async fn a_download_whose_end_is_assumed_is_held_although_it_has_the_listed_size() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let bank = monitor(&scene, "bank", &[]).await?;
    scene.run("route set alice --step 'send site=bank'").await?;
    let server = monitor(&scene, "cut", &[Habit::Sizes(Distortion::TooSmall), Habit::VanishesAtOffset(50_000)]).await?;
    server.put("box/cut", vec![b'x'; 100_000]);
    run(&scene, "cut").await?;
    assert_eq!(contents(&scene).await?[0].len(), 50_000);
    assert!(bank.ledger().renamed.is_empty());
    scene.shows("queue list --state held", "incomplete").await?;
    Ok(())
}

#[tokio::test]
async fn the_result_names_a_file_that_may_be_incomplete_or_is_lost() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let server = monitor(&scene, "cut", &[Habit::Sizes(Distortion::TooSmall), Habit::VanishesAtOffset(60_000)]).await?;
    scene.run("integration change cut ordered_reads=true").await?;
    server.put("box/cut", vec![b'x'; 100_000]);
    let result = run(&scene, "cut").await?;
    assert!(result.contains(r#"check: \"cut\" (may be incomplete"#), "{result}");
    assert_eq!(contents(&scene).await?[0].len(), 65_536);

    let _vanishing = monitor(&scene, "damaged", &[Habit::VanishesAtChecksum]).await?;
    run(&scene, "damaged").await?;
    let dead = dead_letters(&scene).await?;
    assert!(dead.contains("no longer has the file") && dead.contains("the download differs"), "{dead}");
    assert_eq!(scene.paths("alice").await?.len(), 1);
    Ok(())
}

#[tokio::test]
async fn a_download_that_is_shorter_than_listed_is_held_and_stays_unless_the_site_reports_wrong_sizes() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let bank = scene.sender("bank", "", &[]).await?;
    scene.run("route set alice --step 'send site=bank'").await?;
    let server = monitor(&scene, "short", &[Habit::Sizes(Distortion::TooLarge)]).await?;
    for _ in 0..2 {
        run(&scene, "short").await?;
    }
    scene.shows("queue list --state held", "incomplete").await?;
    assert!(dead_letters(&scene).await?.contains("shorter than listed"));
    assert_eq!((contents(&scene).await?.len(), server.ledger().remaining.len()), (1, 1));

    scene.run("integration change short skip_size=true").await?;
    server.put("box/next", "whole");
    scene.shows("schedule show alice short", "completed").await?;
    scene.run("schedule run alice short").await?;
    scene.shows("transfer list", "next").await?;
    scene.drained(0).await?;
    assert_eq!(bank.ledger().remaining.into_values().collect::<Vec<_>>(), [b"whole"]);
    assert!(server.ledger().remaining.is_empty());
    Ok(())
}

#[tokio::test]
async fn a_file_without_a_confirmed_end_is_held_and_stays_despite_skip_size() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    let bank = scene.sender("bank", "", &[]).await?;
    scene.run("route set alice --step 'send site=bank'").await?;
    let server = monitor_webdav(&scene, "open", &[Habit::OmitsLengths, Habit::Sizes(Distortion::Missing)]).await?;
    scene.run("integration change open skip_size=true").await?;
    for _ in 0..3 {
        run(&scene, "open").await?;
    }
    assert!(dead_letters(&scene).await?.contains("no download has a confirmed end"));
    assert_eq!(contents(&scene).await?, ["open"]);
    assert_eq!(server.ledger().remaining.len(), 1);
    assert!(bank.ledger().renamed.is_empty());
    Ok(())
}

#[tokio::test]
async fn the_run_fails_if_an_api_offers_other_contents_after_a_broken_download() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    let answer = FaultAnswer::Disconnect;
    let cut = Fault { operation: Operation::Read, after: 0, times: 1, takes_effect: true, answer };
    for (name, next, is_lost) in [("kept", "first message", false), ("gone", "second message", true)] {
        let server = HabitServer::start(ServerKind::Api, &[Habit::Fault(cut)]).await?;
        server.put("box/pay", "first message");
        scene.add_site(name, &server, serde_json::json!({ "downloads": ["pay"] })).await?;
        let step = format!("fetch site={name} into={name} stable_for=0s");
        scene.run(&format!("schedule set alice {name} --every 1m --paused --step '{step}'")).await?;
        run(&scene, name).await?;
        server.put("box/pay", next);
        run(&scene, name).await?;
        assert_eq!(dead_letters(&scene).await?.contains("an earlier download broke off"), is_lost, "{name}");
    }
    assert_eq!(contents(&scene).await?, ["first message", "second message"]);
    Ok(())
}

#[tokio::test]
async fn the_result_names_an_api_request_that_ended_before_its_first_byte() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    for (name, takes_effect) in [("answered", true), ("silent", false)] {
        let answer = FaultAnswer::Disconnect;
        let cut = Fault { operation: Operation::Read, after: 0, times: 1, takes_effect, answer };
        let server = HabitServer::start(ServerKind::Api, &[Habit::Fault(cut)]).await?;
        // The server breaks off after half of the body.
        server.put("box/pay", "1");
        scene.add_site(name, &server, serde_json::json!({ "downloads": ["pay"] })).await?;
        let step = format!("fetch site={name} into={name} stable_for=0s");
        scene.run(&format!("schedule set alice {name} --every 1m --paused --step '{step}'")).await?;
        let results = run(&scene, name).await? + &run(&scene, name).await?;
        assert!(results.contains("ended too early to show which message"), "{name}: {results}");
    }
    assert_eq!(contents(&scene).await?, ["1", "1"]);
    Ok(())
}

#[tokio::test]
async fn a_retry_repeats_the_notice_about_a_lost_message() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    let answer = FaultAnswer::Disconnect;
    let cut = Fault { operation: Operation::Read, after: 0, times: 1, takes_effect: true, answer };
    let server = HabitServer::start(ServerKind::Api, &[Habit::Fault(cut)]).await?;
    server.put("box/pay", "first message");
    scene.add_site("api", &server, serde_json::json!({ "downloads": ["pay"] })).await?;
    scene.run("schedule set alice api --every 1m --paused --step 'fetch site=api stable_for=0s'").await?;
    run(&scene, "api").await?;
    scene.run("queue discard --all --account alice --yes").await?;
    server.put("box/pay", "second message");
    run(&scene, "api").await?;
    scene.run("queue retry --all --state dead --yes").await?;
    assert!(!dead_letters(&scene).await?.contains("broke off"));
    scene.shows("schedule show alice api", "an earlier download broke off").await?;
    Ok(())
}

#[tokio::test]
async fn the_result_names_a_short_download_whose_name_was_opened_again() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let _server = monitor(&scene, "short", &[Habit::Sizes(Distortion::TooLarge)]).await?;
    run(&scene, "short").await?;
    let dead = dead_letters(&scene).await?;
    assert!(dead.contains("its name was opened again"), "{dead}");
    Ok(())
}

#[tokio::test]
async fn a_webdav_body_that_is_longer_than_listed_is_held_and_stays() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let _bank = scene.sender("bank", "", &[]).await?;
    scene.run("route set alice --step 'send site=bank'").await?;
    let error = Habit::Substitutes(200, "content-type", "application/json");
    let server = HabitServer::start(ServerKind::WebDav, &[error]).await?;
    server.put("box/pay", "1");
    scene.add_site("gateway", &server, serde_json::json!({})).await?;
    scene
        .run("schedule set alice gateway --every 1m --paused --step 'fetch site=gateway deletes stable_for=0s'")
        .await?;
    run(&scene, "gateway").await?;
    scene.shows("queue list --state held", "incomplete").await?;
    assert!(dead_letters(&scene).await?.contains("longer than listed"));
    assert_eq!(server.ledger().remaining.len(), 1);
    Ok(())
}

#[tokio::test]
async fn a_retry_removes_the_marker_whose_removal_was_interrupted() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    let answer = FaultAnswer::Disconnect;
    let cut = Fault { operation: Operation::Delete, after: 0, times: 1, takes_effect: false, answer };
    let server = HabitServer::start(ServerKind::Sftp, &[Habit::Fault(cut)]).await?;
    server.put("box/pay", "1");
    server.put("box/pay.ok", "");
    scene.add_site("cut", &server, serde_json::json!({})).await?;
    scene.run("schedule set alice cut --every 1m --paused --step 'fetch site=cut deletes marker={name}.ok'").await?;
    for _ in 0..2 {
        run(&scene, "cut").await?;
    }
    assert_eq!(contents(&scene).await?, ["1"]);
    assert_eq!(server.ledger().remaining.len(), 0);
    Ok(())
}
