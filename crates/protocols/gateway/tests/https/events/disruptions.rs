//! Streams during fail-overs and account changes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_replicated_log::ProposalFault;
use serde_json::{Value, json};

use crate::events::client::{Follower, Publisher, line};
use crate::rig::{impatient_rig, rig, rig_with, wait_until};

const EVENTS: usize = 400;

fn keyed(key: &str) -> String {
    line(&json!({"kind": "a", "data": 1, "idempotency_key": key}))
}

fn bare() -> String {
    line(&json!({"kind": "a", "data": 1}))
}

fn code(answer: &Value) -> &str {
    answer["error"]["code"].as_str().unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unapplied_proposal_is_retried() {
    let rig = rig().await;
    let mut publisher = Publisher::open(&rig).await;
    rig.log.trouble_next(&[ProposalFault::Refused, ProposalFault::Refused]);
    publisher.send(bare()).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 1})));
    assert_eq!(rig.metrics.shared.commits_repeated.load(Ordering::Relaxed), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_that_is_never_applied_ends_without_a_quorum() {
    let rig = impatient_rig().await;
    let mut publisher = Publisher::open(&rig).await;
    rig.log.trouble_always(Some(ProposalFault::Refused));
    publisher.send(bare()).await;
    let answer = publisher.answer().await.unwrap();
    assert_eq!((code(&answer), &answer["error"]["retry_after_s"]), ("no-quorum", &json!(1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proposal_with_an_unknown_outcome_is_retried_if_every_event_has_a_key() {
    let rig = rig().await;
    let mut publisher = Publisher::open(&rig).await;
    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    publisher.send([keyed("a"), keyed("b")].concat()).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 1, "duplicate": true})));
    assert_eq!(publisher.answer().await, Some(json!({"id": 2, "duplicate": true})));
    rig.log.trouble_next(&[ProposalFault::Lost]);
    publisher.send(keyed("c")).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 3})));

    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    publisher.send([keyed("d"), bare()].concat()).await;
    for _ in 0..2 {
        let answer = publisher.answer().await.unwrap();
        assert_eq!((code(&answer), &answer["error"]["retry_after_s"]), ("outcome-unknown", &Value::Null));
    }
    publisher.send(keyed("d")).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 4, "duplicate": true})), "it had happened");
    assert_eq!(rig.log.state().queue.journal().len(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_is_unsafe_if_keys_are_not_retained() {
    let rig = rig().await;
    let mut publisher = Publisher::open(&rig).await;
    rig.log.set("EventQueue.maxDeduplicationKeys", "1");
    publisher.send(keyed("a")).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 1})));
    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    publisher.send(keyed("b")).await;
    assert_eq!(code(&publisher.answer().await.unwrap()), "outcome-unknown", "others' keys push it out soon");

    rig.log.set("EventQueue.maxDeduplicationKeys", "9");
    rig.log.set("EventQueue.deduplicationWindow", "0");
    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    publisher.send(keyed("c")).await;
    assert_eq!(code(&publisher.answer().await.unwrap()), "outcome-unknown");
    assert_eq!(rig.log.state().queue.journal().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabling_an_account_ends_its_streams() {
    let rig = rig_with(1, |config| config.partners.commit_timeout = Duration::from_secs(60)).await;
    let mut idle = Publisher::open(&rig).await;
    let mut follower = Follower::open(&rig, "", None).await;
    follower.frame().await.unwrap();
    let mut busy = Publisher::open(&rig).await;
    rig.log.hold(true);
    busy.send(bare()).await;
    wait_until("it is proposed", || rig.log.published() == [1]).await;
    rig.log.put_account("ann", None, false, (None, None));

    assert_eq!(code(&idle.answer().await.unwrap()), "account-disabled");
    assert_eq!(idle.answer().await, None);
    let frame = follower.next().await.unwrap();
    assert_eq!((frame.event.as_str(), code(&frame.json())), ("error", "account-disabled"));
    assert_eq!(follower.next().await, None);
    rig.log.hold(false);
    assert_eq!(code(&busy.answer().await.unwrap()), "account-disabled", "the log refused its event");
    assert_eq!(code(&busy.answer().await.unwrap()), "account-disabled", "and this is why the stream ends");
    assert_eq!(busy.answer().await, None);
    assert!(rig.log.state().queue.journal().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_change_ends_its_streams_once_pending_events_are_acknowledged() {
    let rig = rig().await;
    let mut publisher = Publisher::open(&rig).await;
    let mut other = Publisher::open(&rig).await;
    rig.log.put_account("bob", Some("x"), true, (None, None));
    publisher.send(bare()).await;
    assert_eq!(publisher.answer().await, Some(json!({"id": 1})), "another account does not matter");
    rig.log.put_account("ann", Some("another password"), true, (None, None));
    assert_eq!(code(&publisher.answer().await.unwrap()), "account-changed");
    assert_eq!(publisher.answer().await, None);
    assert_eq!(code(&other.answer().await.unwrap()), "account-changed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_follower_is_also_disconnected() {
    let rig = rig().await;
    let mut publisher = Publisher::open(&rig).await;
    let large = line(&json!({"kind": "a", "data": "x".repeat(60_000)}));
    for _ in 0..EVENTS {
        publisher.send(&large).await;
    }
    for _ in 0..EVENTS {
        publisher.answer().await.unwrap();
    }
    // This is more data than the connection buffers, so there is always something to send to the follower.
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    rig.log.put_account("ann", Some("another password"), true, (None, None));
    let mut told = 0;
    let last = loop {
        let frame = follower.next().await.unwrap();
        if frame.event == "error" {
            break frame;
        }
        told += 1;
    };
    assert_eq!(code(&last.json()), "account-changed");
    assert!(told < EVENTS, "all were told first");
}
