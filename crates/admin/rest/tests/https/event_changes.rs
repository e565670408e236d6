//! Manual operations on events, singly and in bulk.

use flotilla_api::{EventQuery, Password, PublishStep, Resolution, ResolveRequest, StepChange, WebhookStep};
use flotilla_model::{EventId, Step, Webhook, WorkEnd};

use crate::harness::{Harness, PASSWORD, code};
use crate::queue::{add_publisher, bury, claim, complete, event, failed, publish};

/// Events 1-3 are dead, 4 is ready.
async fn three_dead_letters() -> Harness {
    let harness = Harness::start().await;
    let log = &harness.log;
    add_publisher(log, "ann", None);
    publish(log, "ann", vec![event("x"); 3], 0);
    bury(log, "gone");
    publish(log, "ann", vec![event("x")], 0);
    harness
}

fn another_webhook() -> StepChange {
    StepChange::Webhook(WebhookStep {
        key: Some(Password::new("hush hush")),
        timeout_ms: 1000,
        idempotent: true,
        ..WebhookStep::new("https://example.org/repaired")
    })
}

#[actix_web::test]
async fn a_bulk_change_reports_each_refused_event() {
    let harness = three_dead_letters().await;
    let client = harness.local();
    let changed = client.retry_events(&[1, 4, 99], None).await.unwrap();
    assert_eq!((changed.changed, changed.refused.len()), (1, 2));
    let refused: Vec<_> = changed.refused.iter().map(|one| (one.id.0, one.code.as_str())).collect();
    assert_eq!(refused, [(4, "wrong-state"), (99, "not-found")]);
    assert!(changed.refused[0].detail.contains("has the state 'ready'"), "{changed:?}");
    assert_eq!(client.event(1).await.unwrap().state, "ready");

    let changed = client.discard_events(&[2, 2]).await.unwrap();
    assert_eq!((changed.changed, changed.refused[0].code.as_str()), (1, "not-found"));
    assert_eq!(client.cancel_events(&[1, 3, 4]).await.unwrap().changed, 3);
    let statistics = client.event_statistics().await.unwrap();
    assert_eq!((statistics.discarded_total, statistics.cancelled_total, statistics.room.events), (1, 3, 0));
    harness.stop().await;
}

#[actix_web::test]
async fn an_event_can_be_cancelled_unless_its_outcome_is_unknown() {
    let harness = three_dead_letters().await;
    let client = harness.local();
    client.cancel_event(4).await.unwrap();
    assert_eq!(code(client.cancel_event(4).await), "not-found");
    let ended = client.event(4).await.unwrap_err();
    assert!(ended.problem().unwrap().detail.contains("event 4 was cancelled at 20"), "{ended}");
    publish(&harness.log, "ann", vec![event("x")], 0);
    let (event, attempt) = claim(&harness.log, 1)[0];
    harness.log.apply(flotilla_model::Command::Queue(flotilla_model::BeginStep {
        event,
        attempt,
        node: flotilla_model::NodeId(2),
        session: crate::harness::SESSION,
        step: 0,
        now_ms: crate::harness::NOW_MS,
    }));
    assert_eq!(code(client.cancel_event(event.0).await), "wrong-state");
    harness.stop().await;
}

#[actix_web::test]
async fn retrying_with_other_steps_requires_an_administrator() {
    let harness = three_dead_letters().await;
    let operator = harness.with_password("operator", PASSWORD);
    let root = harness.with_password("root", PASSWORD);
    let steps = || Some(vec![another_webhook()]);
    assert_eq!(code(operator.retry_events(&[1], steps()).await), "forbidden");
    assert_eq!(code(root.retry_events(&[1], Some(vec![])).await), "invalid-value");
    let nobody = StepChange::Publish(PublishStep::to_account("nobody", ""));
    let error = root.retry_events(&[1], Some(vec![another_webhook(), nobody])).await.unwrap_err();
    assert_eq!(error.problem().unwrap().field.as_deref(), Some("steps[1].account"));
    assert_eq!(operator.event(1).await.unwrap().state, "dead", "nothing was changed by what was refused");

    assert_eq!(operator.retry_events(&[1], None).await.unwrap().changed, 1);
    assert_eq!(root.retry_events(&[2], steps()).await.unwrap().changed, 1);
    let state = harness.log.state();
    let Step::Webhook(Webhook { url, key: Some(key), .. }) =
        &state.queue.events().get(&EventId(2)).unwrap().route.steps[0]
    else {
        panic!("another step")
    };
    assert_eq!(url, "https://example.org/repaired");
    assert!(!key.0.windows(4).any(|window| window == b"hush"), "sealed");
    harness.stop().await;
}

#[actix_web::test]
async fn unknown_outcomes_are_resolved_in_bulk() {
    let harness = three_dead_letters().await;
    let log = &harness.log;
    let client = harness.local();
    publish(log, "ann", vec![event("x")], 0);
    complete(log, claim(log, 10), WorkEnd::OutcomeUnknown { step: 0, reason: "cut".to_owned() });
    let changed = client.resolve_events(&[4, 1], Resolution::Happened).await.unwrap();
    assert_eq!((changed.changed, changed.refused[0].id), (1, EventId(1)));
    assert_eq!(client.event(4).await.unwrap().next_step, 1, "it goes on behind the step");
    let attempt = client.event(5).await.unwrap().attempt;
    let about = |attempt| ResolveRequest { answer: Resolution::DoItAgain, attempt: Some(attempt) };
    let outdated = client.resolve_event(5, &about(attempt - 1)).await.unwrap_err();
    assert_eq!(outdated.problem().unwrap().code, "wrong-state");
    client.resolve_event(5, &about(attempt)).await.unwrap();
    assert_eq!(client.event(5).await.unwrap().next_step, 0);
    harness.stop().await;
}

#[actix_web::test]
async fn the_number_of_events_per_request_is_limited() {
    let harness = Harness::start().await;
    let log = &harness.log;
    let client = harness.local();
    add_publisher(log, "ann", None);
    publish(log, "ann", vec![event("x"); 1024], 0);
    complete(log, claim(log, 1024), failed("gone"));
    let all = client.event_ids(&EventQuery::default()).await.unwrap().items;
    assert_eq!(client.retry_events(&all, None).await.unwrap().changed, 1024);
    let too_many: Vec<_> = (1..=1025).collect();
    for refused in [client.retry_events(&too_many, None).await, client.cancel_events(&[]).await] {
        let error = refused.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some("ids"), "{error}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn an_auditor_cannot_change_events() {
    let harness = three_dead_letters().await;
    let auditor = harness.with_password("auditor", PASSWORD);
    let one = &[1];
    for refused in [
        auditor.retry_events(one, None).await,
        auditor.discard_events(one).await,
        auditor.cancel_events(one).await,
        auditor.resolve_events(one, Resolution::Happened).await,
    ] {
        assert_eq!(code(refused), "forbidden");
    }
    assert_eq!(code(auditor.cancel_event(1).await), "forbidden");
    assert_eq!(auditor.event(1).await.unwrap().state, "dead");
    harness.stop().await;
}
