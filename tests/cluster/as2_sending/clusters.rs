//! Flotilla on both sides: the combinations of settings, large messages, and nodes that die between a message and its receipt.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_as2::Document;
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::endpoint::ScriptedPartner;
use super::{RECIPIENT, SENDER, as2_url, confirmed, play_alice, play_bob, post_to, reaches, set_partner};
use crate::as2_client::{BOB, key_file};
use crate::common::{DEADLINE, PASSWORD, Scene, flotilla};

const MIB: usize = 1 << 20;

/// Alice's cluster and Bob's, which accepts any protection.
async fn two_clusters(sending: Value) -> Result<(Scene, Scene)> {
    let alice = Scene::start(1).await?;
    let bob = Scene::start(1).await?;
    play_alice(&alice, &as2_url(&bob, 0), &bob, sending).await?;
    let receiving = json!({"accept_unsigned": true, "accept_unencrypted": true, "receipt_urls": [as2_url(&alice, 0)]});
    play_bob(&bob, &alice, receiving).await?;
    Ok((alice, bob))
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_and_schedules_send_to_another_cluster() -> Result<()> {
    let (alice, bob) = two_clusters(json!({})).await?;
    let urls = [as2_url(&bob, 0)];
    let file = b"ISA*00*\n\xff".repeat(30_000);
    let asynchronous =
        json!({"receipt": "async", "our_receipt_url": as2_url(&alice, 0), "compression": "before-signing"});
    let modern = json!({"cipher": "aes-128-gcm", "key_transport": "oaep-sha-256", "signature_scheme": "pss",
                        "digest": "sha-512", "compression": "after-signing", "base64": true});
    let plain = json!({"skip_signing": true, "skip_encryption": true, "receipt": "none"});
    for (name, settings, proof) in [
        ("usual.edi", json!({}), "signed with sha-256, encrypted with aes-256-cbc; confirmed by a receipt"),
        ("modern.edi", modern, "encrypted with aes-128-gcm, compressed; confirmed by a receipt"),
        ("unsigned.edi", json!({"skip_signing": true, "unsigned_receipt": true}), "confirmed by a receipt"),
        ("plain.edi", plain, "not signed, not encrypted; accepted"),
        ("async.edi", asynchronous.clone(), "confirmed by a receipt"),
    ] {
        set_partner(&alice, BOB, &urls, &bob, settings).await?;
        let transfer = alice.upload(0, SENDER, name, file.clone()).await?;
        let view = reaches(&alice, 0, transfer, "Processed", proof).await?;
        assert!(view.names.iter().any(|one| one.site.as_deref() == Some(BOB) && one.sent_at.is_some()), "{name}");
        assert!(bob.get(0, RECIPIENT, name).await? == (StatusCode::OK, file.clone()), "{name}");
    }

    let test = alice.run(&format!("route test {SENDER} --file usual.edi")).await?.to_string();
    assert!(test.contains("a real run would send usual.edi to bob over AS2"), "{test}");
    alice.run(&format!("account set {SENDER} --site {BOB}")).await?;
    let steps = "--step 'select repeats' --step 'send site={partner.site} name=again-{name}'";
    alice.run(&format!("schedule set {SENDER} all --every 1h --paused {steps}")).await?;
    alice.run(&format!("schedule run {SENDER} all")).await?;
    alice.shows(&format!("schedule show {SENDER} all"), "completed").await?;
    assert_eq!(bob.transfers(0, RECIPIENT).await?.len(), 10);
    assert!(bob.get(0, RECIPIENT, "again-plain.edi").await? == (StatusCode::OK, file.clone()));

    // Bob cannot decrypt a message for Carol. His receipt is signed with the second certificate.
    let mut wrong = asynchronous;
    wrong["certificates"] = json!(key_file("carol", "crt")? + &key_file(BOB, "crt")?);
    set_partner(&alice, BOB, &urls, &bob, wrong).await?;
    let transfer = alice.upload(0, SENDER, "refused.edi", file).await?;
    reaches(&alice, 0, transfer, "Failed subtransmission", "decryption-failed").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receivers_list_may_have_an_answer_that_left_over_as2() -> Result<()> {
    let (alice, bob) = two_clusters(json!({})).await?;
    let answer = "--step 'answer format=csv name={outcome}.csv lines={name};{outcome}'";
    alice.run(&format!("route add {SENDER} --name status {answer} --step 'send site={BOB}'")).await?;
    alice.upload(0, SENDER, "order.edi", vec![1]).await?;
    let has_both = async || Ok((bob.transfers(0, RECIPIENT).await?.len() == 2).then_some(()));
    wait_until("the file and its answer arrive", DEADLINE, has_both).await?;
    alice.drained(0).await?;

    let list = tempfile::NamedTempFile::new()?;
    std::fs::write(list.path(), "order.edi\naccepted.csv\n")?;
    let compare = format!("--compare={}", list.path().display());
    let config = format!("--config={}", alice.cluster.nodes[0].config_file().display());
    let output = flotilla(&["reconcile", "--since=1h", "--destination", BOB, &compare, &config])?;
    assert!(output.status.success(), "{output:?}");
    Ok(())
}

fn peak_memory_bytes(scene: &Scene) -> Result<usize> {
    let id = scene.cluster.nodes[0].process_id().context("the node has ended")?;
    let status = std::fs::read_to_string(format!("/proc/{id}/status"))?;
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).context("no high-water mark")?;
    Ok(line.split_whitespace().nth(1).context("no value")?.parse::<usize>()? * 1024)
}

/// Uploads a file to Alice's cluster, and waits until Bob's has the same contents.
async fn pass_on(alice: &Scene, bob: &Scene, megabytes: usize) -> Result<()> {
    let chunks = (0..megabytes).map(|at| Ok::<_, std::io::Error>(vec![at as u8; MIB]));
    let request = alice.cluster.client().put(alice.file_url(0, &format!("{megabytes}.bin")));
    let request =
        request.basic_auth(SENDER, Some(PASSWORD)).body(reqwest::Body::wrap_stream(futures::stream::iter(chunks)));
    let answer: Value = request.send().await?.error_for_status()?.json().await?;
    let transfer = answer["transfer"].as_u64().context("no transfer")?;
    let has_ended = async || Ok(alice.transfer(0, transfer).await?.ended_at);
    wait_until("the message is sent", DEADLINE + Duration::from_secs(megabytes as u64), has_ended).await?;
    let sent = confirmed(alice, 0, transfer).await?;
    ensure!(bob.transfers(0, RECIPIENT).await?.iter().any(|row| row.sha256 == sent.sha256), "Bob has other contents");
    Ok(())
}

/// Set `AS2_MEGABYTES=2048` for the long run. Only that run encrypts, because AES is slow in a build without optimisation.
#[tokio::test(flavor = "multi_thread")]
async fn a_large_message_is_sent_and_received_with_bounded_memory() -> Result<()> {
    let megabytes = std::env::var("AS2_MEGABYTES").ok().map(|text| text.parse::<usize>()).transpose()?;
    let (alice, bob) = two_clusters(json!({"skip_encryption": megabytes.is_none()})).await?;
    pass_on(&alice, &bob, 2).await?;
    let before = [peak_memory_bytes(&alice)?, peak_memory_bytes(&bob)?];
    pass_on(&alice, &bob, megabytes.unwrap_or(192)).await?;
    for ((role, scene), before) in [("sender", &alice), ("receiver", &bob)].into_iter().zip(before) {
        let growth = peak_memory_bytes(scene)?.saturating_sub(before);
        assert!(growth < 100 * MIB, "the {role} grew by {} MiB", growth / MIB);
    }
    Ok(())
}

/// The index of the node whose worker has the transfer's event.
async fn sending_node(scene: &Scene, transfer: u64) -> Result<usize> {
    let admin_url = wait_until("the event is leased", DEADLINE, async || {
        let event = scene.transfer(0, transfer).await?.event.context("no event")?;
        let leased_to = scene.run(&format!("queue show {event}")).await?["leased_to"].as_u64();
        let nodes = scene.status_of(0).await?.nodes;
        Ok(nodes.into_iter().find(|node| Some(node.node.0) == leased_to).map(|node| node.admin_url))
    })
    .await?;
    scene.cluster.nodes.iter().position(|node| node.admin_url() == admin_url).context("no such process")
}

/// Hands a message to a node until it has stored the file, and returns the receipt.
async fn stored_by(scene: &Scene, node: usize, message: &Document) -> Result<Document> {
    wait_until("the message gets a receipt", DEADLINE, async || {
        let (status, receipt) = post_to(scene, node, message).await?;
        ensure!(status == StatusCode::OK, "{status}");
        Ok(Some(receipt))
    })
    .await
}

/// The cluster sends to itself. The test relays each request, and withholds the receipt of a message that is already committed.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_arrives_once_if_the_receiver_or_the_sender_dies_before_the_receipt() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let relay = ScriptedPartner::start().await?;
    play_alice(&scene, &relay.url, &scene, json!({})).await?;
    play_bob(&scene, &scene, json!({})).await?;
    for (files, victim) in [(1, "receiver"), (2, "sender")] {
        let name = format!("{victim}.edi");
        let file = victim.as_bytes().repeat(10_000);
        let transfer = scene.upload(0, SENDER, &name, file.clone()).await?;
        let posted = relay.request().await?;
        let first = posted.message.clone();
        let sender = sending_node(&scene, transfer).await?;
        let receiver = (sender + 1) % 3;
        let third = (sender + 2) % 3;
        let withheld = stored_by(&scene, receiver, &first).await?;
        let lost = if victim == "sender" { sender } else { receiver };
        scene.cluster.nodes[lost].kill()?;
        drop(posted);

        let posted = relay.request().await?;
        assert!(posted.message == first, "the repetition differs after the {victim} died");
        let receipt = stored_by(&scene, third, &posted.message).await?;
        assert!(receipt.body == withheld.body, "the repetition got another receipt");
        posted.answer("200 OK", Some(&receipt)).await?;
        assert_eq!(confirmed(&scene, third, transfer).await?.as2_messages.len(), 1);
        assert_eq!(scene.transfers(third, RECIPIENT).await?.len(), files);
        assert!(scene.get(third, RECIPIENT, &name).await? == (StatusCode::OK, file), "{name}");
        scene.cluster.start_node(lost)?;
        scene.cluster.wait_ready(lost).await?;
    }
    scene.converged().await
}
