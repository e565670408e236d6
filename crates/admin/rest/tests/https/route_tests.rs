//! The checks that precede a test of a route on a copy. This server runs no steps.

use flotilla_api::{ChecksumStep, RouteTestRequest, StepChange};
use flotilla_model::{AccountName, Command, Step};

use crate::harness::{PASSWORD, code};
use crate::scenes::scene;

fn on(path: &str) -> RouteTestRequest {
    RouteTestRequest { path: Some(path.to_owned()), ..RouteTestRequest::default() }
}

#[actix_web::test]
async fn only_administrators_test_unsaved_steps_and_delegates_keep_to_their_accounts() {
    let (harness, dora) = scene().await;
    let account = AccountName::parse("ann").unwrap();
    harness.log.apply(Command::put_file_route(account, vec![Step::CHECKSUM]));
    assert_eq!(dora.test_route("ann", &on("a.txt")).await.unwrap().kind, "file.received");
    let state = harness.log.state();
    let row = state.audit.last().unwrap().1;
    assert_eq!((row.origin.who.as_str(), row.operation.as_str()), ("dora", "route.test"));
    assert_eq!(code(dora.test_route("bob", &on("a.txt")).await), "forbidden");

    let unsaved = RouteTestRequest { steps: Some(vec![StepChange::Checksum(ChecksumStep::default())]), ..on("a.txt") };
    assert_eq!(code(dora.test_route("ann", &unsaved).await), "forbidden");
    assert_eq!(code(harness.with_password("operator", PASSWORD).test_route("ann", &unsaved).await), "forbidden");
    harness.local().test_route("ann", &unsaved).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_test_without_a_usable_file_or_route_is_refused() {
    let (harness, _) = scene().await;
    let sample = |text: String| RouteTestRequest { sample_base64: Some(text), ..on("b.txt") };
    let of_kind = |kind: &str| RouteTestRequest { kind: Some(kind.to_owned()), ..on("a.txt") };
    for (request, expected) in [
        (RouteTestRequest::default(), "invalid-value"),
        (on("../a.txt"), "invalid-value"),
        (on("missing.txt"), "not-found"),
        (sample("not Base64".to_owned()), "invalid-value"),
        (sample("AAAA".repeat(RouteTestRequest::SAMPLE_BYTES_MAX / 3 + 1)), "invalid-value"),
        (of_kind("order.new"), "invalid-value"),
        (of_kind("file.scheduled.purge"), "invalid-value"),
        (of_kind("file.received.other"), "not-found"),
        (RouteTestRequest { steps: Some(Vec::new()), ..on("a.txt") }, "invalid-value"),
    ] {
        assert_eq!(code(harness.local().test_route("ann", &request).await), expected, "{:?}", request.kind);
    }
    harness.stop().await;
}
