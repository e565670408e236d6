//! `GET /events/stream`.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::{Command, EventId, PayloadFile, RemoveAccount};
use serde_json::json;

use crate::events::client::Follower;
use crate::log::name;
use crate::rig::{problem, rig, rig_with, wait_until};

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_receives_past_events_and_then_live_ones() {
    let rig = rig().await;
    rig.log.publish("ann", "order.created", 3);
    let mut all = Follower::open(&rig, "?after=0", None).await;
    let mut later = Follower::open(&rig, "?after=2", None).await;
    let mut new = Follower::open(&rig, "", None).await;
    for id in 1..=3 {
        assert_eq!(all.id().await, id);
    }
    assert_eq!(later.id().await, 3);
    assert_eq!(new.frame().await.unwrap().id, Some(3), "it begins behind what is there");
    rig.log.publish("ann", "order.created", 1);
    let frame = all.next().await.unwrap();
    let event = frame.json();
    assert_eq!((event["id"].clone(), event["kind"].clone()), (json!(4), json!("order.created")));
    let published_ms = rig.log.state().queue.journal().get(EventId(4)).unwrap().published_ms;
    let published_at = jiff::Timestamp::from_millisecond(published_ms as i64).unwrap().to_string();
    assert_eq!((&event["data"], &event["published_at"]), (&json!({"by": "test"}), &json!(published_at)));
    assert_eq!((later.id().await, new.id().await), (4, 4));
    assert_eq!(rig.metrics.followers.load(Ordering::Relaxed), 3);
    drop((all, later, new));
    wait_until("they are gone", || rig.metrics.followers.load(Ordering::Relaxed) == 0).await;
    assert_eq!(rig.metrics.events_followed.load(Ordering::Relaxed), 3 + 1 + 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_receives_only_its_own_events_of_the_requested_kinds() {
    let rig = rig().await;
    rig.log.put_account("bob", Some("x"), true, (None, None));
    let mut one = Follower::open(&rig, "?after=0&kind=order.created", None).await;
    let mut some = Follower::open(&rig, "?after=0&kind=order.*", None).await;
    let mut any = Follower::open(&rig, "?after=0&kind=*", None).await;
    for (account, kind) in [
        ("bob", "order.created"),
        ("ann", "order.created"),
        ("ann", "order.paid"),
        ("ann", "orders"),
        ("bob", "order.paid"),
        ("ann", "order.created"),
    ] {
        rig.log.publish(account, kind, 1);
    }
    assert_eq!([one.id().await, one.id().await], [2, 6]);
    assert_eq!([some.id().await, some.id().await, some.id().await], [2, 3, 6]);
    assert_eq!([any.id().await, any.id().await, any.id().await, any.id().await], [2, 3, 4, 6]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_account_does_not_see_events_of_its_predecessor() {
    let rig = rig().await;
    rig.log.publish("ann", "order.created", 2);
    rig.log.route("ann", "queued");
    rig.log.publish("ann", "queued", 1);
    let hash = rig.log.state().partners.accounts().get(&name("ann")).unwrap().password.hash().unwrap().to_owned();
    rig.log.apply(Command::Partners(RemoveAccount { name: name("ann") }));
    rig.log.put_account("ann", Some(&hash), true, (None, None));
    rig.log.publish("ann", "order.created", 1);
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    assert_eq!(follower.id().await, 4);
    for former in 1..=3 {
        problem(rig.ask("GET", &format!("/events/{former}")).send().await.unwrap(), 404, "no-such-event").await;
    }
    assert_eq!(rig.ask("GET", "/events/4").send().await.unwrap().status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_event_arrives_once_across_reconnects() {
    let rig = rig().await;
    let total = 5000;
    let publishing = {
        let log = rig.log.clone();
        tokio::task::spawn_blocking(move || {
            for _ in 0..total / 10 {
                log.publish("ann", "a", 10);
            }
        })
    };
    let mut last = 0;
    for taken in [1, 7, 500, 1, 3000].into_iter().cycle() {
        // The position in the URL is ignored when a client reconnects.
        let mut follower = Follower::open(&rig, "?after=0", (last > 0).then_some(last)).await;
        for _ in 0..taken.min(total as u64 - last) {
            assert_eq!(follower.id().await, last + 1);
            last += 1;
        }
        if last == total as u64 {
            break;
        }
    }
    publishing.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn events_dropped_from_the_journal_are_reported() {
    let rig = rig().await;
    rig.log.set("EventQueue.maxHistory", "3");
    rig.log.publish("ann", "a", 5);
    rig.log.publish("ann", "a", 5);
    let mut follower = Follower::open(&rig, "?after=2", None).await;
    let frame = follower.next().await.unwrap();
    assert_eq!((frame.event.as_str(), frame.id), ("lost", Some(7)));
    assert_eq!(frame.json(), json!({"after": 2, "continues_from": 8}));
    assert_eq!([follower.id().await, follower.id().await, follower.id().await], [8, 9, 10]);
    // A follower that has seen all removed entries gets no notice.
    let mut follower = Follower::open(&rig, "", Some(7)).await;
    assert_eq!(follower.id().await, 8);
    // A connected follower misses nothing either: it receives the events before they are dropped.
    rig.log.publish("ann", "a", 1);
    assert_eq!([follower.id().await, follower.id().await, follower.id().await], [9, 10, 11]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_follower_is_notified_of_missed_events() {
    let rig = rig().await;
    rig.log.set("EventQueue.maxHistory", "100");
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    follower.frame().await.unwrap();
    // The client reads nothing in the meantime, and this is more than the socket buffers hold.
    let total = 400_000;
    for _ in 0..total / 1000 {
        rig.log.publish("ann", "a", 1000);
    }
    let mut position = 0;
    let mut seen = 0;
    let mut missed = 0;
    while position < total {
        let frame = follower.next().await.unwrap();
        let id = frame.id.unwrap();
        if frame.event == "lost" {
            assert_eq!(frame.json(), json!({"after": position, "continues_from": id + 1}));
            missed += id - position;
        } else {
            assert_eq!(id, position + 1, "nothing is left out in silence");
            seen += 1;
        }
        position = id;
    }
    assert_eq!(seen + missed, total);
    assert!(missed > 0 && seen > 0, "{seen} seen, {missed} missed");
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_advance_a_follower_that_has_no_matching_events() {
    let rig = rig_with(1, |config| config.heartbeat = Duration::from_millis(20)).await;
    rig.log.put_account("bob", Some("x"), true, (None, None));
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    assert_eq!(follower.frame().await.unwrap().id, Some(0));
    let last = rig.log.publish("bob", "a", 7);
    loop {
        let frame = follower.frame().await.unwrap();
        assert!(frame.is_comment && frame.data.is_empty(), "{frame:?}");
        if frame.id == Some(last) {
            break;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_follow_requests_are_refused() {
    let rig = rig().await;
    rig.log.publish("ann", "a", 3);
    let ask = |query: &str| rig.ask("GET", &format!("/events/stream{query}")).send();
    for (query, field) in [
        ("?after=x", "query"),
        ("?after=-1", "query"),
        ("?from=1", "query"),
        ("?kind=a*b", "kind"),
        ("?kind=", "kind"),
        ("?kind=file.received", "kind"),
        ("?after=4", "after"),
    ] {
        let refused = problem(ask(query).await.unwrap(), 400, "bad-query").await;
        assert_eq!(refused["field"], field, "{query}");
    }
    let header = rig.ask("GET", "/events/stream").header("last-event-id", "x").send().await.unwrap();
    problem(header, 400, "bad-header").await;
    let beyond = rig.ask("GET", "/events/stream").header("last-event-id", "99").send().await.unwrap();
    problem(beyond, 400, "bad-query").await;
    rig.log.lag();
    rig.log.publish("ann", "a", 3);
    assert_eq!(ask("?after=6").await.unwrap().status(), 200, "a position that this node does not know yet");
}

/// Holds one event's data.
struct Shelf(Bytes);

impl PayloadFile for Shelf {
    fn read(&self, _: u64, buffer: &mut [u8]) -> std::io::Result<()> {
        buffer.copy_from_slice(self.0.get(..buffer.len()).ok_or(std::io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn hold(&self, _: u32) {}

    fn release(&self, _: u32) {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_reads_event_data_from_files_and_ends_if_a_file_is_lost() {
    let rig = rig().await;
    // The clones share one location, so they arrive one at a time.
    for _ in 0..3 {
        rig.log.publish("ann", "order.created", 1);
    }
    for (number, entry) in rig.log.state().queue.journal().iter().enumerate() {
        let stored = if number < 2 { entry.data.read().unwrap() } else { Bytes::new() };
        let file: Arc<dyn PayloadFile> = Arc::new(Shelf(stored));
        entry.data.move_to(&file, 0);
    }
    let mut follower = Follower::open(&rig, "?after=0", None).await;
    for id in 1..=2 {
        let event = follower.next().await.unwrap().json();
        assert_eq!((&event["id"], &event["data"]), (&json!(id), &json!({"by": "test"})));
    }
    let last = follower.next().await.unwrap();
    assert_eq!((&*last.event, &last.json()["error"]["code"]), ("error", &json!("internal")));
    assert!(follower.next().await.is_none());
}
