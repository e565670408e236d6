//! Application events are accepted individually, are subject to limits, and finish immediately if they have no route.

use crate::common::*;
use flotilla_model::*;

fn answers(state: &mut State, command: &Command) -> Vec<Publication> {
    match state.apply(command).unwrap() {
        Outcome::Published(publications) => publications,
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_event_is_queued_only_if_it_has_a_route() {
    let mut state = three_nodes();
    let ids = published(&mut state, "a", 1, vec![new_event("order.created"), new_event("other")]);
    assert_eq!(ids, [EventId(1), EventId(2)]);
    assert_eq!((state_name(&state, ids[0]), state_name(&state, ids[1])), ("ready", "ended"));
    assert_eq!((end_of(&state, ids[0]), end_of(&state, ids[1])), (None, Some(EventEnd::Completed)));
    assert_eq!(claimed(&mut state, 1, 8), [EventId(1)]);
    ended(&mut state, EventId(1), WorkEnd::Done);
    assert_eq!(end_of(&state, ids[0]), Some(EventEnd::Completed));
    state.check_invariants().unwrap();
}

#[test]
fn the_most_specific_route_is_chosen() {
    let mut state = three_nodes();
    for (kind, lane) in [("*", "all"), ("order.created", "exact"), ("order.cr*", "longer")] {
        state.apply(&kind_route("a", kind, Some(lane))).unwrap();
    }
    for (kind, expected) in [("order.created", "exact"), ("order.crash", "longer"), ("order.x", "a"), ("z", "all")] {
        let id = published(&mut state, "a", 1, vec![new_event(kind)])[0];
        let lane = state.queue.events().get(&id).unwrap().lane;
        assert_eq!(state.queue.lanes().get(&lane).unwrap().name.as_str(), expected, "{kind}");
    }
    assert!(state.routes.kind_route(&name("b"), "order.created").is_none());
}

#[test]
fn a_queue_rejects_events_at_its_count_or_byte_limit() {
    let mut state = three_nodes();
    state.apply(&set(parameter_names::MAX_EVENTS, 2)).unwrap();
    let three = publish("a", 1, vec![new_event("order.a"), new_event("order.b"), new_event("order.c")]);
    let publications = answers(&mut state, &three);
    assert_eq!(publications[2], Publication::Refused(Rejection::Queue(QueueFull { limit: 2 })));
    assert!(matches!(publications[..2], [Publication::New(_), Publication::New(_)]));
    assert_eq!(state.queue_room(), Room::Full);

    let mut state = three_nodes();
    state.apply(&set(parameter_names::MAX_BYTES, 100)).unwrap();
    let large = |bytes: usize| NewEvent { data: Payload::new(&vec![b'x'; bytes]), ..new_event("order.a") };
    let publications = answers(&mut state, &publish("a", 1, vec![large(60), large(60), large(40)]));
    assert_eq!(publications[1], Publication::Refused(Rejection::Queue(QueueBytesFull { limit: 100 })));
    assert!(matches!(publications[2], Publication::New(_)), "a smaller one fits");
    assert_eq!(state.queue_statistics().data_bytes, 100);
    state.check_invariants().unwrap();
}

#[test]
fn the_queue_reports_when_it_is_nearly_full() {
    let mut state = three_nodes();
    state.apply(&set(parameter_names::MAX_EVENTS, 100)).unwrap();
    let mut seen = Vec::new();
    for _ in 0..100 {
        published(&mut state, "a", 1, vec![new_event("order.a")]);
        seen.push(state.queue_room());
    }
    assert_eq!(seen[88], Room::Ample);
    assert_eq!(seen[89], Room::Tight { urgency_per_mille: 0 });
    assert_eq!(seen[94], Room::Tight { urgency_per_mille: 500 });
    assert_eq!(seen[99], Room::Full);
}

#[test]
fn missing_or_disabled_accounts_cannot_publish() {
    let mut state = three_nodes();
    let refused = state.apply(&publish("nobody", 1, vec![new_event("order.a")]));
    assert_eq!(refused, Err(NoSuchAccount { name: name("nobody") }.into()));
    let disable =
        Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..PutAccount::new(name("a"), CREATED_MS) }));
    state.apply(&disable).unwrap();
    let refused = state.apply(&publish("a", 1, vec![new_event("order.a")]));
    assert_eq!(refused, Err(AccountDisabled { name: name("a") }.into()));
}

#[test]
fn a_data_event_cannot_publish_a_file() {
    let mut state = three_nodes();
    let id = published(&mut state, "a", 1, vec![new_event("order.a")])[0];
    claimed(&mut state, 1, 1);
    let command = Command::Runs(PublishFile(PublishFile {
        event: id,
        attempt: 1,
        node: NodeId(1),
        session: SessionId(1),
        target_account: name("b"),
        target_path: path("x"),
        now_ms: CREATED_MS,
    }));
    assert_eq!(state.apply(&command), Err(NoFile { event: id }.into()));
}
