//! Partners that answer late or not at all: interim responses, and messages that only an operator may repeat. The test plays Bob.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_as2::Problem;
use serde_json::json;
use tokio::time::timeout;

use super::endpoint::ScriptedPartner;
use super::receipts::{FAILED, FILE, OK, positive};
use super::{SENDER, confirmed, play_alice, reaches, receipt_for, set_partner};
use crate::as2_client::{BOB, identity, key_file};
use crate::common::{DEADLINE, Scene};

#[tokio::test(flavor = "multi_thread")]
async fn with_ask_before_repeating_only_an_operator_repeats_a_message_in_doubt() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    play_alice(&scene, &bob.url, &scene, json!({"ask_before_repeating": true})).await?;
    let transfer = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;

    // This response shows that the message was not accepted, so the step is retried.
    bob.request().await?.answer("429 Too Many Requests", None).await?;
    let posted = bob.request().await?;
    let first = posted.message.clone();
    posted.answer("504 Gateway Timeout", None).await?;
    let view = reaches(&scene, 0, transfer, "Paused", "504 Gateway Timeout; it is not sent again").await?;
    let again = format!("queue resolve {} --do-it-again", view.event.context("no event")?);

    scene.run(&again).await?;
    let posted = bob.request().await?;
    assert!(posted.message == first, "the operator's repetition differs");
    scene.cluster.nodes[0].kill()?;
    drop(posted);
    scene.cluster.start_node(0)?;
    reaches(&scene, 0, transfer, "Paused", "an earlier attempt ended without the partner's answer").await?;

    // A refused request says nothing about the first one.
    scene.refusal(&again).await?;
    scene.answer_attempts("--do-it-again").await?;
    bob.request().await?.answer("403 Forbidden", None).await?;
    reaches(&scene, 0, transfer, "Paused", "403 Forbidden").await?;

    // The partner may refuse a repetition because it has the first copy.
    scene.answer_attempts("--do-it-again").await?;
    let refusal = receipt_for(&first, Err(Problem::UnexpectedProcessingError), Some(BOB))?;
    bob.request().await?.answer(OK, Some(&refusal)).await?;
    reaches(&scene, 0, transfer, "Paused", "its repetition was refused").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn interim_responses_are_progress_until_the_receipt_timeout() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    play_alice(&scene, &bob.url, &scene, json!({"timeout": "3s"})).await?;
    let transfer = scene.upload(0, SENDER, "slow.edi", FILE.to_vec()).await?;
    let mut posted = bob.request().await?;
    let receipt = positive(&posted.message, Some(BOB))?;
    ensure!(timeout(Duration::from_secs(5), posted.report_progress()).await.is_err(), "the node has stopped waiting");
    posted.answer(OK, Some(&receipt)).await?;
    assert_eq!(confirmed(&scene, 0, transfer).await?.steps.len(), 1);

    scene.run(&format!("integration change {BOB} receipt_timeout=4s")).await?;
    let transfer = scene.upload(0, SENDER, "endless.edi", FILE.to_vec()).await?;
    timeout(DEADLINE, bob.request().await?.report_progress()).await.context("the node waits without a limit")?;
    let _silent = bob.request().await?;
    let posted = bob.request().await?;
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    let steps = confirmed(&scene, 0, transfer).await?.steps;
    let expected = ["still answering after 4 s", "no progress for 3 s", "sent more than once"];
    ensure!(steps.len() == 3 && steps.iter().zip(expected).all(|(step, text)| step.detail.contains(text)), "{steps:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_response_and_a_partner_that_stops_reading_end_the_attempt() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    play_alice(&scene, &bob.url, &scene, json!({"ask_before_repeating": true})).await?;
    let transfer = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;
    timeout(DEADLINE, bob.request().await?.flood()).await.context("the node reads without a limit")?;
    reaches(&scene, 0, transfer, "Paused", "the response is longer than").await?;

    // Bob accepts no further connection, and the message is larger than the buffers of the sockets.
    scene.run("param set EventQueue.retryDelayInterval 3600").await?;
    scene.run(&format!("integration change {BOB} timeout=1s")).await?;
    let transfer = scene.upload(0, SENDER, "large.edi", vec![b'x'; 8 << 20]).await?;
    let view = reaches(&scene, 0, transfer, "In progress", "no progress for 1 s").await?;
    ensure!(view.steps[0].detail.contains("was not delivered"), "{:?}", view.steps);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_asks_before_repeating_and_a_guarded_file_always_does() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    play_alice(&scene, &bob.url, &scene, json!({"recognises_repeats": false})).await?;
    let order = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;
    bob.request().await?.answer("500 Internal Server Error", None).await?;
    reaches(&scene, 0, order, "Paused", "Delivery.whenInDoubt is ask").await?;

    // With the value of earlier clusters, the step repeats the message by itself.
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    scene.run("queue resolve --all --yes --do-it-again").await?;
    bob.request().await?.answer("500 Internal Server Error", None).await?;
    accept(&bob).await?;
    confirmed(&scene, 0, order).await?;

    scene.run(&format!("integration change {BOB} recognises_repeats=true")).await?;
    scene.run(&format!("route set {SENDER} --step 'guard same=contents' --step 'send site={BOB}'")).await?;
    let payment = scene.upload(0, SENDER, "payment.edi", FILE.to_vec()).await?;
    bob.request().await?.answer("500 Internal Server Error", None).await?;
    let view = reaches(&scene, 0, payment, "Paused", "a guard has judged its file").await?;
    scene.refusal("queue resolve --all --yes --do-it-again").await?;
    scene.run(&format!("queue resolve {} --do-it-again", view.event.context("no event")?)).await?;
    accept(&bob).await?;
    confirmed(&scene, 0, payment).await?;
    check_revocations(&scene, &bob).await
}

async fn check_revocations(scene: &Scene, bob: &ScriptedPartner) -> Result<()> {
    let revoke = |name: &str| anyhow::Ok(format!("cert revoke --serial {}", identity(name)?.certificate().serial()));
    scene.run(&format!("route set {SENDER} --step 'send site={BOB}'")).await?;
    let sealed = scene.upload(0, SENDER, "sealed.edi", b"sealed".to_vec()).await?;
    let posted = bob.request().await?;
    scene.run(&revoke(BOB)?).await?;
    let settings = json!({"certificates": key_file("carol", "crt")?});
    set_partner(scene, BOB, std::slice::from_ref(&bob.url), scene, settings).await?;
    posted.answer("500 Internal Server Error", None).await?;
    reaches(scene, 0, sealed, "Paused", "may use a revoked certificate").await?;

    scene.run(&revoke("carol")?).await?;
    let later = scene.upload(0, SENDER, "later.edi", b"later".to_vec()).await?;
    reaches(scene, 0, later, FAILED, "is revoked").await.map(drop)
}

async fn accept(bob: &ScriptedPartner) -> Result<()> {
    let posted = bob.request().await?;
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    Ok(())
}
