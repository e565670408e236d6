//! Releases that do not name their hold, and requests for many events, which give no consent.

use flotilla_api::{DecideRequest, Resolution};
use flotilla_model::{
    ActionKind, ChangeRun, Command, EventId, FilePath, GuardCheck, GuardedFile, HoldRequest, NodeId, PublishFile,
    RunChange, Step, WorkEnd,
};

use crate::harness::{Harness, SESSION, code};
use crate::queue::{account, add_publisher, claim, complete};
use crate::scenes::{stored, upgraded};

const NODE: NodeId = NodeId(2);

async fn with_route(kinds: &[ActionKind]) -> Harness {
    let harness = upgraded().await;
    for name in ["ann", "bob"] {
        add_publisher(&harness.log, name, None);
    }
    let step = |kind: &ActionKind| Step::Action { kind: *kind, settings: format!(r#"{{"type":"{}"}}"#, kind.name()) };
    let publish = Step::Publish { account: account("bob"), folder: String::new(), replaces: false };
    let steps = kinds.iter().map(step).chain([publish]).collect();
    harness.log.apply(Command::put_file_route(account("ann"), steps));
    harness
}

/// Claims the next event, and runs one step of it.
fn run_step(harness: &Harness, step: u32, change: RunChange) -> (EventId, u32) {
    let (event, attempt) = claim(&harness.log, 1)[0];
    let now_ms = harness.log.state().clock_ms() + 1;
    harness.log.apply(Command::Runs(ChangeRun(ChangeRun {
        event,
        attempt,
        node: NODE,
        session: SESSION,
        step,
        change,
        now_ms,
    })));
    if harness.log.state().runs.hold(event).is_some() {
        complete(&harness.log, vec![(event, attempt)], WorkEnd::Returned);
    }
    (event, attempt)
}

fn payment(harness: &Harness, blob: u128) -> (EventId, u32) {
    harness.log.apply(stored("ann", blob));
    let files = vec![GuardedFile { id: Some("1".to_owned()), ..GuardedFile::default() }];
    run_step(
        harness,
        0,
        RunChange::Guard(Box::new(GuardCheck { period_ms: 86_400_000, files, ..GuardCheck::default() })),
    )
}

#[actix_web::test]
async fn a_release_must_name_a_delivery_that_is_newer_than_its_hold() {
    let harness = with_route(&[ActionKind::Guard]).await;
    let client = harness.local();
    let (event, attempt) = payment(&harness, 1);
    let (early, _) = payment(&harness, 2);
    harness.log.apply(Command::Runs(PublishFile(PublishFile {
        event,
        attempt,
        node: NODE,
        session: SESSION,
        target_account: account("bob"),
        target_path: FilePath::parse("a.txt").unwrap(),
        now_ms: harness.log.state().clock_ms() + 1,
    })));
    complete(&harness.log, vec![(event, attempt)], WorkEnd::Done);
    let (late, _) = payment(&harness, 3);

    assert_eq!(client.decide_events(&[late.0], true, "").await.unwrap().changed, 0);
    let answered = client.resolve_events(&[late.0], Resolution::DoItAgain).await.unwrap();
    assert!(answered.refused[0].detail.contains("guarded file"), "{answered:?}");

    let refusal = client.decide_event(early.0, true, &DecideRequest::default()).await.unwrap_err();
    assert!(refusal.problem().unwrap().detail.contains("--attempt 1 --copies 1"), "{refusal}");
    client.decide_event(late.0, true, &DecideRequest::default()).await.unwrap();
    let named = DecideRequest { attempt: Some(1), copies: Some(1), ..DecideRequest::default() };
    client.decide_event(early.0, true, &named).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn only_the_first_hold_of_a_run_is_released_without_its_attempt() {
    let harness = with_route(&[ActionKind::Hold, ActionKind::Hold]).await;
    let client = harness.local();
    let hold = RunChange::Hold(HoldRequest { reason: "why".to_owned(), earlier: None, repeats_step: false });
    harness.log.apply(stored("ann", 1));
    let (event, _) = run_step(&harness, 0, hold.clone());
    client.decide_event(event.0, true, &DecideRequest::default()).await.unwrap();

    let (_, attempt) = run_step(&harness, 1, hold);
    assert_eq!(code(client.decide_event(event.0, true, &DecideRequest::default()).await), "wrong-state");
    assert_eq!(client.decide_events(&[event.0], true, "").await.unwrap().changed, 0);
    let named = DecideRequest { attempt: Some(attempt), ..DecideRequest::default() };
    client.decide_event(event.0, true, &named).await.unwrap();
    harness.stop().await;
}
