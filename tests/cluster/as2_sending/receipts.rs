//! The effect of receipts and HTTP responses on a delivery. The test plays Bob.

use anyhow::{Context, Result, anyhow};
use flotilla_as2::{Document, Keys, Mic, Opener, Policy, Problem};
use reqwest::StatusCode;
use serde_json::json;

use super::endpoint::ScriptedPartner;
use super::{SENDER, as2_url, confirmed, play_alice, post_to, put_integration, reaches, receipt_for, set_partner};
use crate::as2_client::{ALICE, BOB, identity, key_file};
use crate::common::Scene;

pub(super) const FILE: &[u8] = b"ISA*00*\n\xff";
pub(super) const OK: &str = "200 OK";
pub(super) const FAILED: &str = "Failed subtransmission";

/// Opens the message as Bob, and returns its checksum.
fn mic_of(message: &Document) -> Result<Mic> {
    let keys = Keys { ours: vec![identity(BOB)?], partner: vec![identity(ALICE)?.certificate().clone()] };
    let mut opener = Opener::new(&message.headers, keys, Policy::default());
    let mut file = Vec::new();
    assert_eq!(opener.push(&message.body, &mut file), message.body.len());
    let verdict = opener.finish(&mut file).map_err(|failure| anyhow!("{}", failure.cause))?;
    assert_eq!(file, FILE);
    Ok(verdict.mic)
}

pub(super) fn positive(message: &Document, signer: Option<&str>) -> Result<Document> {
    receipt_for(message, Ok(&mic_of(message)?), signer)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_asynchronous_receipt_counts_on_any_node_whether_early_or_late_but_only_if_signed() -> Result<()> {
    let scene = Scene::start(3).await?;
    let bob = ScriptedPartner::start().await?;
    let settings =
        |timeout| json!({"receipt": "async", "our_receipt_url": as2_url(&scene, 1), "receipt_timeout": timeout});
    play_alice(&scene, &bob.url, &scene, settings("1h")).await?;

    // The receipt reaches every node before the request returns, and the request then fails.
    let early = scene.upload(0, SENDER, "early.edi", FILE.to_vec()).await?;
    let posted = bob.request().await?;
    assert_eq!(posted.message.headers.get("Receipt-Delivery-Option"), Some(as2_url(&scene, 1).as_str()));
    let receipt = positive(&posted.message, Some(BOB))?;
    for node in [2, 1, 0] {
        assert_eq!(post_to(&scene, node, &receipt).await?.0, StatusCode::OK);
    }
    drop(posted);
    assert!(confirmed(&scene, 0, early).await?.steps.iter().all(|step| step.succeeded));

    let awaited = scene.upload(0, SENDER, "awaited.edi", FILE.to_vec()).await?;
    let posted = bob.request().await?;
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, None).await?;
    reaches(&scene, 0, awaited, "In progress", "waiting for the receipt").await?;
    assert_eq!(scene.event_statistics(0).await?.queue.leased, 0);
    assert_eq!(post_to(&scene, 2, &receipt).await?.0, StatusCode::OK);
    confirmed(&scene, 0, awaited).await?;

    set_partner(&scene, BOB, std::slice::from_ref(&bob.url), &scene, settings("1s")).await?;
    let late = scene.upload(0, SENDER, "late.edi", FILE.to_vec()).await?;
    let posted = bob.request().await?;
    let message = posted.message.clone();
    posted.answer(OK, None).await?;
    reaches(&scene, 0, late, "Paused", "no valid receipt arrived").await?;
    let unsigned_error = receipt_for(&message, Err(Problem::DecryptionFailed), None)?;
    for worthless in [positive(&message, None)?, positive(&message, Some("carol"))?, unsigned_error] {
        assert_eq!(post_to(&scene, 0, &worthless).await?.0, StatusCode::BAD_REQUEST);
    }
    assert_eq!(scene.transfer(0, late).await?.state, "Paused");
    let receipt = positive(&message, Some(BOB))?;
    assert_eq!(post_to(&scene, 1, &receipt).await?.0, StatusCode::OK);
    confirmed(&scene, 0, late).await?;

    let folder = tempfile::tempdir()?;
    let saved = folder.path().join("receipt.eml");
    scene.run(&format!("receipt as2 {late} --out {}", saved.display())).await?;
    assert!(Document::from_bytes(&std::fs::read(saved)?)?.body == receipt.body, "another receipt was kept");
    scene.converged().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_in_doubt_is_repeated_unchanged_and_a_failed_one_is_sealed_again() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    play_alice(&scene, &bob.url, &scene, json!({})).await?;
    assert!(
        scene.refusal(&format!("route set {SENDER} --step 'send site={BOB} folder=in'")).await?.contains("no folder")
    );
    let transfer = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;
    let event = scene.transfer(0, transfer).await?.event.context("no event")?;

    let posted = bob.request().await?;
    let first = posted.message.clone();
    let mut ids = vec![posted.message_id()];
    posted.answer("502 Bad Gateway", None).await?;
    let posted = bob.request().await?;
    assert!(posted.message == first, "the repetition differs");
    posted.answer(OK, Some(&positive(&first, None)?)).await?;
    reaches(&scene, 0, transfer, "Paused", "the receipt is not signed").await?;

    scene.run(&format!("queue resolve {event} --do-it-again")).await?;
    let posted = bob.request().await?;
    assert!(posted.message == first, "the operator's repetition differs");
    posted.answer(OK, Some(&receipt_for(&first, Err(Problem::DecryptionFailed), Some(BOB))?)).await?;
    reaches(&scene, 0, transfer, FAILED, "decryption-failed").await?;
    scene.shows("integration list", "decryption-failed").await?;

    scene.run(&format!("queue retry {event}")).await?;
    let posted = bob.request().await?;
    ids.push(posted.message_id());
    let other: Mic = format!("{}=, sha-256", "A".repeat(43)).parse()?;
    let receipt = receipt_for(&posted.message, Ok(&other), Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    reaches(&scene, 0, transfer, "Paused", "checksum (MIC)").await?;

    scene.answer_attempts("--do-it-again").await?;
    let posted = bob.request().await?;
    ids.push(posted.message_id());
    let redirect = Document { headers: [("Location", bob.url.as_str())].into_iter().collect(), body: Vec::new() };
    posted.answer("307 Temporary Redirect", Some(&redirect)).await?;
    reaches(&scene, 0, transfer, FAILED, "redirects are not followed").await?;
    scene.shows("integration list", "307 Temporary Redirect").await?;

    scene.run(&format!("queue retry {event}")).await?;
    let posted = bob.request().await?;
    ids.push(posted.message_id());
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    let messages = confirmed(&scene, 0, transfer).await?.as2_messages;
    let kept: Vec<_> = messages.iter().map(|one| (format!("<{}>", one.message_id), one.has_receipt)).collect();
    assert_eq!(kept, ids.into_iter().zip([true, true, false, true]).collect::<Vec<_>>());
    let metrics = scene.metrics(0).await?;
    for (result, count) in [("in-doubt", 2), ("refused", 2), ("not-accepted", 1), ("delivered", 1)] {
        let line = format!("flotilla_as2_posts_total{{result=\"{result}\"}} {count}");
        assert!(metrics.contains(&line), "{line}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_and_a_subject_go_with_the_first_request() -> Result<()> {
    let scene = Scene::start(1).await?;
    let bob = ScriptedPartner::start().await?;
    let settings = json!({"user": "acme", "login_without_tls": true, "subject": "Orders", "account": SENDER,
        "their_name": BOB, "our_name": ALICE, "identities": [format!("our-{ALICE}")], "certificates": key_file(BOB, "crt")?});
    play_alice(&scene, &bob.url, &scene, settings.clone()).await?;
    let transfer = scene.upload(0, SENDER, "order.edi", FILE.to_vec()).await?;
    let event = reaches(&scene, 0, transfer, FAILED, "a user but no password").await?.event.context("no event")?;

    let body = json!({"urls": [bob.url], "password": "pass:word", "service": {"as2-partner": settings}});
    put_integration(&scene, BOB, &body).await?;
    scene.run(&format!("queue retry {event}")).await?;
    let posted = bob.request().await?;
    assert_eq!(posted.message.headers.get("Authorization"), Some("Basic YWNtZTpwYXNzOndvcmQ="));
    assert_eq!(posted.message.headers.get("Subject"), Some("Orders"));
    let receipt = positive(&posted.message, Some(BOB))?;
    posted.answer(OK, Some(&receipt)).await?;
    confirmed(&scene, 0, transfer).await?;
    Ok(())
}
