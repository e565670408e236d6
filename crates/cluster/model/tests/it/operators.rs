//! Operators' bulk actions on events: each event succeeds or is refused independently.

use crate::common::*;
use flotilla_model::*;

fn change(state: &mut State, events: &[EventId], action: EventAction) -> (u64, Vec<(EventId, Rejection)>) {
    let command = Command::Queue(ChangeEvents { events: events.to_vec(), action, now_ms: CREATED_MS });
    match state.apply(&command).unwrap() {
        Outcome::EventsChanged { changed, refused } => (changed, refused),
        other => panic!("{other:?}"),
    }
}

/// Events 1 and 2 are dead, 3 is ready.
fn two_dead_letters() -> State {
    let mut state = three_nodes();
    published(&mut state, "a", 1, vec![new_event("order.a"); 3]);
    for id in claimed(&mut state, 1, 2) {
        ended(&mut state, id, WorkEnd::Failed { reason: "gone".to_owned(), retryable: false });
    }
    state
}

#[test]
fn bulk_changes_report_the_rejected_events() {
    let mut state = two_dead_letters();
    let ids = [EventId(1), EventId(2), EventId(3), EventId(9)];
    let (changed, refused) = change(&mut state, &ids, EventAction::Discard);
    assert_eq!(changed, 2);
    let expected = [
        (EventId(3), Rejection::Queue(WrongEventState { event: EventId(3), state: "ready".to_owned() })),
        (EventId(9), Rejection::Queue(NoSuchEvent { event: EventId(9) })),
    ];
    assert_eq!(refused, expected);
    assert_eq!(end_of(&state, EventId(1)), Some(EventEnd::Discarded));
}

#[test]
fn a_retry_with_another_route_starts_from_the_beginning() {
    let mut state = two_dead_letters();
    let steps = vec![Step::CHECKSUM, Step::CHECKSUM];
    assert_eq!(change(&mut state, &[EventId(1)], EventAction::Retry { steps: Some(steps.clone()) }).0, 1);
    let event = state.queue.events().get(&EventId(1)).unwrap();
    assert_eq!((event.next_step, event.failures, &event.route.steps), (0, 0, &steps));
    let publish = Step::Publish { account: name("nobody"), folder: String::new(), replaces: false };
    let command = Command::Queue(ChangeEvents {
        events: vec![EventId(2)],
        action: EventAction::Retry { steps: Some(vec![publish]) },
        now_ms: CREATED_MS,
    });
    assert_eq!(state.apply(&command), Err(StepAccount { step: 0, account: name("nobody") }.into()));
}

#[test]
fn cancelling_a_leased_event_voids_its_lease() {
    let mut state = two_dead_letters();
    claimed(&mut state, 1, 1);
    assert_eq!(change(&mut state, &[EventId(3)], EventAction::Cancel), (1, vec![]));
    let result = WorkResult { event: EventId(3), attempt: 1, worker: WorkerId(1), steps: vec![], end: WorkEnd::Done };
    let complete =
        Command::Queue(Complete { node: NodeId(1), session: SessionId(1), results: vec![result], now_ms: CREATED_MS });
    assert_eq!(state.apply(&complete), Ok(Outcome::Completed { stale: vec![EventId(3)] }));
    assert_eq!(end_of(&state, EventId(3)), Some(EventEnd::Cancelled));
}

#[test]
fn an_event_cannot_be_cancelled_during_a_non_repeatable_step() {
    let mut state = three_nodes();
    let webhook = Step::Webhook(Webhook {
        url: "http://127.0.0.1/".to_owned(),
        key: None,
        timeout_ms: 1000,
        idempotent: false,
        authorities_pem: None,
    });
    let route = Command::Routes(PutKindRoute {
        account: name("a"),
        kind: KindPattern::parse("order.*").unwrap(),
        steps: vec![webhook],
        lane: None,
        priority: None,
        expected_version: None,
    });
    state.apply(&route).unwrap();
    let id = published(&mut state, "a", 1, vec![new_event("order.a")])[0];
    claimed(&mut state, 1, 1);
    let node = NodeId(1);
    let session = SessionId(1);
    let begin = Command::Queue(BeginStep { event: id, attempt: 1, node, session, step: 0, now_ms: CREATED_MS });
    state.apply(&begin).unwrap();
    assert_eq!(change(&mut state, &[id], EventAction::Cancel).0, 0);
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 0, reason: "cut".to_owned() });
    assert_eq!(change(&mut state, &[id], EventAction::Resolve(ResolveAnswer::Happened)).0, 1);
    assert_eq!(state.queue.events().get(&id).unwrap().next_step, 1);
}

#[test]
fn one_command_changes_a_limited_number_of_events() {
    let mut state = three_nodes();
    let events = (1..=1025).map(EventId).collect();
    let command = Command::Queue(ChangeEvents { events, action: EventAction::Discard, now_ms: CREATED_MS });
    assert_eq!(state.apply(&command), Err(TooManyEvents { limit: 1024 }.into()));
}

#[test]
fn a_decision_about_a_failure_applies_only_to_that_failure() {
    use crate::automation;

    let mut state = automation::cluster(vec![Step::CHECKSUM]);
    let event = automation::arrives(&mut state, "x", 1);
    let applies = |state: &mut State, action| {
        matches!(state.apply(&automation::operate(event, action)), Ok(Outcome::EventsChanged { changed: 1, .. }))
    };
    ended(&mut state, event, automation::failed());
    assert!(applies(&mut state, EventAction::RetryFailure { attempt: 1 }));
    assert!(!applies(&mut state, EventAction::DiscardFailure { attempt: 1 }));
    claimed(&mut state, 1, 1);
    ended(&mut state, event, automation::failed());
    assert!(!applies(&mut state, EventAction::RetryFailure { attempt: 1 }));
    assert!(!applies(&mut state, EventAction::DiscardFailure { attempt: 1 }));
    assert!(applies(&mut state, EventAction::DiscardFailure { attempt: 2 }));
    assert!(!state.queue.events().contains(&event));
}
