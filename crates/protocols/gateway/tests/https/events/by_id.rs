//! `GET` and `DELETE /events/{id}`.

use flotilla_model::{BeginStep, Claim, Command, NodeId, PutKindRoute, SessionId, Step, Webhook};
use flotilla_replicated_log::ProposalFault;
use reqwest::Response;
use serde_json::{Value, json};

use crate::log::name;
use crate::rig::{PASSWORD, Rig, problem, rig};

async fn get(rig: &Rig, id: u64) -> Value {
    let response = rig.ask("GET", &format!("/events/{id}")).send().await.unwrap();
    assert_eq!(response.status(), 200);
    response.json().await.unwrap()
}

async fn delete(rig: &Rig, id: u64) -> Response {
    rig.ask("DELETE", &format!("/events/{id}")).send().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_stays_visible_after_it_finishes() {
    let rig = rig().await;
    rig.log.route("ann", "a");
    let event =
        json!({"kind": "a", "data": {"n": 1}, "ordering_key": "k", "priority": 2, "expires": "2999-01-01T00:00:00Z"});
    for _ in 0..2 {
        assert_eq!(rig.ask("POST", "/events").json(&event).send().await.unwrap().status(), 201);
    }
    let first = get(&rig, 1).await;
    for (field, value) in [
        ("id", json!(1)),
        ("kind", json!("a")),
        ("state", json!("ready")),
        ("priority", json!(2)),
        ("ordering_key", json!("k")),
        ("expires", json!("2999-01-01T00:00:00Z")),
        ("data", json!({"n": 1})),
        ("ended_at", Value::Null),
    ] {
        assert_eq!(first[field], value, "{first}");
    }
    assert_eq!(get(&rig, 2).await["state"], "blocked");
    assert_eq!(rig.ask("HEAD", "/events/1").send().await.unwrap().status(), 200);
    rig.log.work_off();
    let first = get(&rig, 1).await;
    assert_eq!((&first["state"], &first["data"]), (&json!("completed"), &json!({"n": 1})));
    assert!(first["ended_at"].is_string());
    assert_eq!(get(&rig, 2).await["state"], "ready");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_without_a_route_finishes_immediately() {
    let rig = rig().await;
    let id = rig.log.publish("ann", "a", 1);
    assert_eq!(get(&rig, id).await["state"], "completed");
    problem(delete(&rig, id).await, 409, "event-ended").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_can_be_cancelled_only_once() {
    let rig = rig().await;
    rig.log.route("ann", "a");
    let id = rig.log.publish("ann", "a", 2);
    assert_eq!(delete(&rig, id).await.status(), 204);
    assert_eq!(get(&rig, id).await["state"], "cancelled");
    assert_eq!(delete(&rig, id).await.status(), 204, "once more is no fault");
    rig.log.trouble_next(&[ProposalFault::AnswerLost]);
    assert_eq!(delete(&rig, id - 1).await.status(), 204, "the answer was lost");
    assert_eq!(rig.log.state().totals().events_cancelled, 2);
    problem(delete(&rig, 4711).await, 404, "no-such-event").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_cannot_be_cancelled_during_a_non_repeatable_step() {
    let rig = rig().await;
    let url = "https://example.org".to_owned();
    let timeout_ms = 1000;
    rig.log.apply(Command::Routes(PutKindRoute {
        account: name("ann"),
        kind: flotilla_model::KindPattern::parse("a").unwrap(),
        steps: vec![Step::Webhook(Webhook { url, key: None, timeout_ms, idempotent: false, authorities_pem: None })],
        lane: None,
        priority: None,
        expected_version: None,
    }));
    let id = rig.log.publish("ann", "a", 1);
    let node = NodeId(1);
    let session = SessionId(1);
    let event = flotilla_model::EventId(id);
    rig.log.apply(Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms: 2 }));
    rig.log.apply(Command::Queue(BeginStep { event, attempt: 1, node, session, step: 0, now_ms: 2 }));
    assert_eq!(get(&rig, id).await["state"], "leased");
    problem(delete(&rig, id).await, 409, "event-busy").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_events_and_events_of_other_accounts_are_not_found() {
    let rig = rig().await;
    let hash = rig.passwords.hash(PASSWORD).await.unwrap();
    rig.log.put_account("bob", Some(&hash), true, (None, None));
    rig.log.route("bob", "a");
    let queued = rig.log.publish("bob", "a", 1);
    let ended = rig.log.publish("bob", "b", 1);
    rig.log.apply(Command::put_file_route(name("ann"), vec![Step::CHECKSUM]));
    assert_eq!(rig.put("/files/a", "hello").await.status(), 201);
    let file = rig.log.state().queue.events().last().unwrap().id;
    for id in [queued, ended, file.0] {
        let path = format!("/events/{id}");
        problem(rig.ask("GET", &path).send().await.unwrap(), 404, "no-such-event").await;
        problem(delete(&rig, id).await, 404, "no-such-event").await;
    }
    assert_eq!(rig.log.state().queue.events().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_node_fetches_the_latest_state() {
    let rig = rig().await;
    rig.log.route("ann", "a");
    rig.log.lag();
    let id = rig.log.publish("ann", "a", 1);
    assert_eq!(get(&rig, id).await["state"], "ready");
    assert_eq!(delete(&rig, id).await.status(), 204);
}
