//! An account's routes for different kinds of events.

use crate::harness::{Harness, code};
use crate::queue::{account, add_account};
use flotilla_api::{ChecksumStep, PublishStep, RouteChange, StepChange, WebhookStep};
use flotilla_model::{Command, KindPattern, PutKindRoute, Step};

fn webhook() -> StepChange {
    StepChange::Webhook(WebhookStep { timeout_ms: 1000, idempotent: true, ..WebhookStep::new("https://example.org/") })
}

fn change() -> RouteChange {
    RouteChange { steps: vec![webhook()], lane: Some("bulk".to_owned()), priority: Some(7) }
}

#[actix_web::test]
async fn an_account_has_separate_routes_for_files_and_event_kinds() {
    let harness = Harness::start().await;
    let client = harness.local();
    for name in ["bob", "ann"] {
        add_account(&harness.log, name);
    }
    let files = RouteChange { steps: vec![StepChange::Checksum(ChecksumStep::default())], ..RouteChange::default() };
    client.put_route("ann", None, &files, None).await.unwrap();
    client.put_route("ann", Some("order.*"), &change(), None).await.unwrap();
    client.put_route("ann", Some("order.created"), &change(), None).await.unwrap();
    client.put_route("bob", Some("*"), &change(), None).await.unwrap();

    let shown = client.route("ann", Some("order.*")).await.unwrap();
    assert_eq!((shown.lane.as_deref(), shown.priority, shown.kind.as_str()), (Some("bulk"), Some(7), "order.*"));
    assert_eq!(client.route("ann", None).await.unwrap().steps, [StepChange::Checksum(ChecksumStep::default()).into()]);
    assert_eq!(client.route("ann", Some("file.received")).await.unwrap().kind, "file.received");
    let all = client.routes(None).await.unwrap();
    let listed: Vec<_> = all.iter().map(|route| (route.account.as_str(), route.kind.as_str())).collect();
    assert_eq!(listed, [("ann", "file.received"), ("ann", "order.*"), ("ann", "order.created"), ("bob", "*")]);
    assert_eq!(client.routes(Some("bob")).await.unwrap().len(), 1);

    let state = harness.log.state();
    assert!(state.routes.kind_route(&account("ann"), "order.paid").is_some());
    assert!(state.routes.kind_route(&account("ann"), "stock.low").is_none());
    harness.stop().await;
}

#[actix_web::test]
async fn each_route_has_its_own_version() {
    let harness = Harness::start().await;
    let client = harness.local();
    add_account(&harness.log, "ann");
    let done = client.put_route("ann", Some("order.*"), &change(), None).await.unwrap();
    let version = done.version.unwrap();
    assert_eq!(client.route("ann", Some("order.*")).await.unwrap().version, version);
    assert_eq!(code(client.put_route("ann", Some("order.*"), &change(), Some(version + 1)).await), "version-conflict");
    assert_eq!(code(client.put_route("ann", Some("stock.*"), &change(), Some(version)).await), "version-conflict");
    client.put_route("ann", Some("order.*"), &change(), Some(version)).await.unwrap();

    client.delete_route("ann", Some("order.*")).await.unwrap();
    assert_eq!(code(client.delete_route("ann", Some("order.*")).await), "not-found");
    assert_eq!(code(client.route("ann", Some("order.*")).await), "not-found");
    assert_eq!(code(client.delete_route("ann", None).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn invalid_routes_are_refused_with_the_field_name() {
    let harness = Harness::start().await;
    let client = harness.local();
    add_account(&harness.log, "ann");
    let with = |step| RouteChange { steps: vec![webhook(), step], ..RouteChange::default() };
    let publish = StepChange::Publish(PublishStep::to_account("ann", ""));
    for (kind, change, field) in [
        (Some("order.*"), with(StepChange::Checksum(ChecksumStep::default())), "steps[1].type"),
        (Some("order.*"), with(publish), "steps[1].type"),
        (Some("file.removed"), change(), "kind"),
        (Some("file.*"), change(), "kind"),
        (Some("a*b"), change(), "kind"),
        (Some(""), change(), "kind"),
        (Some(&*"k".repeat(200)), change(), "kind"),
        (Some("order.*"), RouteChange { priority: Some(10), ..change() }, "priority"),
        (Some("order.*"), RouteChange { lane: Some("a b".to_owned()), ..change() }, "lane"),
    ] {
        let error = client.put_route("ann", kind, &change, None).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some(field), "{kind:?} {change:?}: {error}");
    }
    for number in 0..1000 {
        harness.log.apply(Command::Routes(PutKindRoute {
            account: account("ann"),
            kind: KindPattern::parse(&format!("k{number}")).unwrap(),
            steps: vec![Step::Log { message: "seen".to_owned() }],
            lane: None,
            priority: None,
            expected_version: None,
        }));
    }
    let error = client.put_route("ann", Some("one.more"), &change(), None).await.unwrap_err();
    assert_eq!(error.problem().unwrap().field.as_deref(), Some("kind"), "{error}");
    client.put_route("ann", Some("k5"), &change(), None).await.unwrap();
    harness.stop().await;
}
