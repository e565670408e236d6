//! The gateway stops while streams are open.

use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::json;

use crate::events::client::{Follower, Publisher, line};
use crate::rig::{HANG_DEADLINE, NEVER, rig_with, wait_until};

fn event() -> String {
    line(&json!({"kind": "a", "data": 1}))
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_send_their_acknowledgements_before_ending() {
    let rig = rig_with(1, |config| config.partners.commit_timeout = Duration::from_secs(60)).await;
    let mut idle = Publisher::open(&rig).await;
    let mut busy = Publisher::open(&rig).await;
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    follower.frame().await.unwrap();
    rig.log.hold(true);
    busy.send(event()).await;
    wait_until("it is proposed", || rig.log.published() == [1]).await;
    let log = rig.log.clone();
    let metrics = rig.metrics.clone();
    let stop = tokio::spawn(rig.gateway.stop(Duration::from_secs(20)));

    let answer = idle.answer().await.unwrap();
    assert_eq!(answer["error"]["code"], "stopping", "{answer}");
    assert_eq!(idle.answer().await, None);
    drop(idle);
    assert_eq!(follower.next().await, None);
    drop(follower);
    log.hold(false);
    assert_eq!(busy.answer().await, Some(json!({"id": 1})));
    let answer = busy.answer().await.unwrap();
    assert!(answer["error"]["detail"].as_str().unwrap().contains("were not published"), "{answer}");
    assert_eq!(busy.answer().await, None);
    drop(busy);
    assert!(stop.await.unwrap(), "all could finish");
    assert_eq!((metrics.event_streams.load(Ordering::Relaxed), metrics.followers.load(Ordering::Relaxed)), (0, 0));
    assert_eq!(log.state().queue.journal().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_outcome_does_not_block_shutdown() {
    let rig = rig_with(1, |config| config.partners.commit_timeout = NEVER).await;
    rig.log.hold(true);
    let mut publisher = Publisher::open(&rig).await;
    publisher.send(event()).await;
    wait_until("it is proposed", || rig.log.published() == [1]).await;
    let stop = tokio::spawn(rig.gateway.stop(HANG_DEADLINE));
    let answer = publisher.answer().await.unwrap();
    assert_eq!(answer["error"]["code"], "stopping");
    assert!(answer["error"]["detail"].as_str().unwrap().contains("may or may not"), "{answer}");
    assert_eq!(publisher.answer().await, None);
    drop(publisher);
    assert!(stop.await.unwrap(), "the stream ended before it was cut off");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_stays_connected_is_cut_off() {
    let rig = rig_with(1, |config| config.body_timeout = NEVER).await;
    let mut publisher = Publisher::open(&rig).await;
    assert_eq!(tokio::time::timeout(HANG_DEADLINE, rig.gateway.stop(Duration::from_millis(300))).await, Ok(false));
    assert_eq!(publisher.answer().await.unwrap()["error"]["code"], "stopping");
}
