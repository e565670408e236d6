//! AS2 messages that partners send to the cluster: storing them once, refusing them, and asynchronous receipts.

use anyhow::{Context, Result, ensure};
use flotilla_as2::{Document, Outcome};
use flotilla_local_cluster::wait_until;
use futures::future::try_join_all;
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::as2_client::{ALICE, Draft, Message, add_partner, post, receipt_in};
use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

const ACCOUNT: &str = "shop";
const DELIVERED: Outcome = Outcome::Delivered { warning: None };

async fn start(nodes: u16, settings: Value) -> Result<Scene> {
    let scene = Scene::start(nodes).await?;
    scene.partner(ACCOUNT, &[]).await?;
    add_partner(&scene, ACCOUNT, settings).await?;
    Ok(scene)
}

/// Repeats the message after an HTTP error, as partners do.
async fn receipt(scene: &Scene, node: usize, message: &Message) -> Result<Document> {
    wait_until("the message gets a receipt", DEADLINE, async || {
        let response = post(scene, node, message).await?;
        ensure!(response.status() == StatusCode::OK, "{}", response.text().await?);
        Ok(Some(receipt_in(response).await?))
    })
    .await
}

async fn failed_upload(scene: &Scene, node: usize, cause: &str) -> Result<()> {
    let line = format!("activity list --account {ACCOUNT} --kind upload");
    let has_cause = |rows: &Value| rows.to_string().contains(cause);
    scene.wait_for(&format!("the log has {cause:?}"), node, &line, has_cause).await.map(drop)
}

fn is_refused(outcome: &Outcome, word: &str) -> bool {
    matches!(outcome, Outcome::Refused(text) if text.contains(word))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_message_is_stored_once_and_gets_the_same_receipt() -> Result<()> {
    let mut scene = start(3, json!({"folder": "in"})).await?;
    // The first file is streamed to its holders, and the second is carried in the log.
    let large = b"ISA*00*\n\xff".repeat(70_000);
    let small = b"ISA*01*".to_vec();
    let first = Draft::new(ALICE, "1", "order.edi").seal(&large)?;
    let second = Draft::new(ALICE, "2", "order.edi").seal(&small)?;
    let mut receipts = Vec::new();
    for message in [&first, &second] {
        let all = try_join_all((0..3).map(|node| receipt(&scene, node, message))).await?;
        assert_eq!(message.judge(&all[0])?, DELIVERED);
        assert!(all.iter().all(|other| other.body == all[0].body), "the nodes gave different receipts");
        receipts.push(all[0].body.clone());
    }

    // The node that has stored the first message is lost, and the partner never got its answer.
    let stored_by = scene.transfers(0, ACCOUNT).await?.pop().context("no transfer")?.node;
    let status = scene.status_of(0).await?;
    let admin_url = &status.nodes.iter().find(|node| node.node == stored_by).context("no such node")?.admin_url;
    let lost = scene.cluster.nodes.iter().position(|node| node.admin_url() == *admin_url).context("no such process")?;
    scene.cluster.nodes[lost].kill()?;
    let other = (lost + 1) % 3;
    assert!(receipt(&scene, other, &first).await?.body == receipts[0], "the repetition got another receipt");

    let reused = Draft::new(ALICE, "1", "order.edi").seal(b"other contents")?;
    let outcome = reused.judge(&receipt(&scene, other, &reused).await?)?;
    assert!(is_refused(&outcome, "unexpected-processing-error"), "{outcome:?}");
    failed_upload(&scene, other, "has this Message-ID and other contents").await?;

    let transfers = scene.transfers(other, ACCOUNT).await?;
    assert_eq!(transfers.len(), 2, "{transfers:?}");
    assert!(transfers.iter().all(|row| row.protocol == "as2" && row.replicas.len() >= 2), "{transfers:?}");
    for (path, file) in [("in/order.edi", large), ("in/order%20(2).edi", small)] {
        assert!(scene.get(other, ACCOUNT, path).await? == (StatusCode::OK, file), "{path}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_inside_an_envelope_get_one_answer_and_are_limited() -> Result<()> {
    let scene = start(1, json!({})).await?;
    let good = Draft::new(ALICE, "1", "order.edi").seal(&vec![b'x'; 100_000])?;
    let changed = |at: usize| {
        let mut message = good.clone();
        message.body[at] ^= 1;
        message
    };
    // The changes hit the encrypted key, the file and the signature.
    let mut wrong = vec![changed(300), changed(50_000), changed(good.body.len() - 200)];
    wrong.push(Draft { signer: "carol", ..Draft::new(ALICE, "1", "order.edi") }.seal(b"forged")?);
    for message in &wrong {
        let outcome = message.judge(&receipt(&scene, 0, message).await?)?;
        assert!(is_refused(&outcome, "decryption-failed"), "{outcome:?}");
    }
    failed_upload(&scene, 0, "signed with an unknown certificate").await?;
    assert!(scene.transfers(0, ACCOUNT).await?.is_empty());
    assert_eq!(scene.get(0, ACCOUNT, "order.edi").await?.0, StatusCode::NOT_FOUND);

    let stranger = Draft::new("mallory", "1", "order.edi").seal(b"x")?;
    assert_eq!(post(&scene, 0, &stranger).await?.status(), StatusCode::FORBIDDEN);
    // A failed message does not use up its Message-ID.
    assert_eq!(good.judge(&receipt(&scene, 0, &good).await?)?, DELIVERED);

    wait_until("failures are limited", DEADLINE, async || {
        Ok((post(&scene, 0, &wrong[3]).await?.status() == StatusCode::TOO_MANY_REQUESTS).then_some(()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_asynchronous_receipt_is_retried_and_goes_only_to_a_configured_address() -> Result<()> {
    let partner = Receiver::start(0, Behaviour::Answer("503 Service Unavailable"))?;
    let elsewhere = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    let scene = start(1, json!({"receipt_urls": [partner.url]})).await?;
    scene.cluster.command(0, &["param", "set", "EventQueue.retryDelayInterval", "1"]).await?;
    let seal = |id, url| Draft { receipt_url: Some(url), ..Draft::new(ALICE, id, "order.edi") }.seal(b"ISA*00*");

    assert_eq!(post(&scene, 0, &seal("1", elsewhere.url.as_str())?).await?.status(), StatusCode::FORBIDDEN);
    failed_upload(&scene, 0, "is not among the partner's receipt_urls").await?;

    let message = seal("2", partner.url.as_str())?;
    assert!(receipt(&scene, 0, &message).await?.body.is_empty());
    partner.called(2).await?;
    partner.behave(Behaviour::Answer("200 OK"));
    scene.drained(0).await?;
    let requests = partner.requests();
    let (_, sent) = requests.last().and_then(|request| request.split_once("\r\n")).context("no request")?;
    assert_eq!(message.judge(&Document::from_bytes(sent.as_bytes())?)?, DELIVERED);

    let redirect =
        format!("HTTP/1.1 307 Temporary Redirect\r\nlocation: {}\r\ncontent-length: 0\r\n\r\n", elsewhere.url);
    partner.behave(Behaviour::Say(redirect.leak().as_bytes()));
    receipt(&scene, 0, &message).await?;
    wait_until("the redirected receipt fails", DEADLINE, async || {
        Ok((scene.event_statistics(0).await?.queue.dead == 1).then_some(()))
    })
    .await?;
    assert!(partner.requests().last() == requests.last(), "the repetition got another receipt");
    assert_eq!(elsewhere.requests(), Vec::<String>::new());
    assert_eq!(scene.transfers(0, ACCOUNT).await?.len(), 1);
    Ok(())
}
