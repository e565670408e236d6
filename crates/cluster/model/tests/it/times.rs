//! Earliest start times, expiry times and retry delays.

use crate::common::*;
use flotilla_model::*;

#[test]
fn an_event_is_not_handed_out_before_its_start_time() {
    let mut state = three_nodes();
    let later = NewEvent { not_before_ms: Some(CREATED_MS + 5_000), ..new_event("order.a") };
    let id = published(&mut state, "a", 1, vec![later])[0];
    assert_eq!(state.next_deadline_ms(), Some(CREATED_MS + 5_000));
    passes(&mut state, 4_999);
    assert_eq!(claimed(&mut state, 1, 1), []);
    passes(&mut state, 1);
    assert_eq!(claimed(&mut state, 1, 1), [id]);
}

#[test]
fn the_start_time_still_applies_after_an_event_is_unblocked() {
    let mut state = three_nodes();
    let first = NewEvent { ordering_key: key("k"), ..new_event("order.a") };
    let second = NewEvent { not_before_ms: Some(CREATED_MS + 5_000), ..first.clone() };
    let ids = published(&mut state, "a", 1, vec![first, second]);
    claimed(&mut state, 1, 1);
    ended(&mut state, ids[0], WorkEnd::Done);
    assert_eq!(state_name(&state, ids[1]), "waiting");
}

#[test]
fn an_event_that_is_not_claimed_in_time_expires() {
    let mut state = three_nodes();
    let short = || NewEvent { expires_ms: Some(CREATED_MS + 1_000), ..new_event("order.a") };
    let ids = published(&mut state, "a", 1, vec![short(), short()]);
    assert_eq!(claimed(&mut state, 1, 1), [ids[0]]);
    passes(&mut state, 1_000);
    assert_eq!((state_name(&state, ids[0]), state_name(&state, ids[1])), ("leased", "ended"));
    assert_eq!(end_of(&state, ids[1]), Some(EventEnd::Expired));
    ended(&mut state, ids[0], WorkEnd::Failed { reason: "no".to_owned(), retryable: true });
    assert_eq!(end_of(&state, ids[0]), Some(EventEnd::Expired), "its next try would come too late");
    let refused = state.apply(&publish("a", 1, vec![short()]));
    assert_eq!(refused, Ok(Outcome::Published(vec![Publication::Refused(Rejection::Queue(EventExpired))])));
    state.check_invariants().unwrap();
}

/// How long the event waits for its next attempt.
fn delay_ms(state: &State, event: EventId) -> u64 {
    match state.queue.events().get(&event).unwrap().state {
        EventState::Waiting { not_before_ms } => not_before_ms - state.clock_ms(),
        ref other => panic!("{other:?}"),
    }
}

#[test]
fn delays_grow_and_are_the_same_on_every_node() {
    let mut first = three_nodes();
    let mut second = three_nodes();
    let mut delays = Vec::new();
    for state in [&mut first, &mut second] {
        let id = published(state, "a", 1, vec![new_event("order.a")])[0];
        let mut own = Vec::new();
        for _ in 0..5 {
            claimed(state, 1, 1);
            ended(state, id, WorkEnd::Failed { reason: "no".to_owned(), retryable: true });
            own.push(delay_ms(state, id));
            let wait_ms = delay_ms(state, id);
            passes(state, wait_ms);
        }
        delays.push(own);
    }
    assert_eq!(delays[0], delays[1]);
    for (delay, expected) in delays[0].iter().zip([1_000, 2_000, 4_000, 8_000, 16_000u64]) {
        assert!(delay.abs_diff(expected) <= expected / 10, "{delay} instead of about {expected}");
    }
    assert_eq!(first.digest(), second.digest());
}

#[test]
fn an_internal_failure_has_its_own_delay() {
    let mut state = three_nodes();
    state.apply(&set(parameter_names::INTERNAL_RETRY_DELAY, 30)).unwrap();
    let id = published(&mut state, "a", 1, vec![new_event("order.a")])[0];
    claimed(&mut state, 1, 1);
    ended(&mut state, id, WorkEnd::FailedInternally { reason: "the disk is full".to_owned() });
    assert!((27_000..=33_000).contains(&delay_ms(&state, id)));
}

#[test]
fn the_poison_limit_is_configurable() {
    let mut state = three_nodes();
    state.apply(&set(parameter_names::POISON_LIMIT, 1)).unwrap();
    let id = published(&mut state, "a", 1, vec![new_event("order.a")])[0];
    claimed(&mut state, 1, 1);
    let lost = Command::Members(NodeLost {
        node: NodeId(1),
        session: SessionId(1),
        reason: "test".to_owned(),
        now_ms: CREATED_MS,
    });
    state.apply(&lost).unwrap();
    assert_eq!(state_name(&state, id), "dead");
}

#[test]
fn one_wrong_clock_does_not_move_the_log_time() {
    let mut state = three_nodes();
    let token = |now_ms| {
        Command::Members(CreateJoinToken {
            secret_hash: Sha256([9; 32]),
            expires_ms: now_ms + 1,
            created_by: "ada".to_owned(),
            now_ms,
            host: None,
        })
    };
    state.apply(&token(CREATED_MS + 12 * 3_600_000)).unwrap();
    assert_eq!(state.clock_ms(), CREATED_MS);
    let near_ms = CREATED_MS + REST_MS;
    state.apply(&token(near_ms)).unwrap();
    assert_eq!(state.clock_ms(), near_ms);
}

#[test]
fn idempotency_keys_survive_a_pause_in_the_log_time() {
    let mut state = three_nodes();
    let event = |text| NewEvent { idempotency_key: key(text), ..new_event("order.a") };
    let publish_at = |text, now_ms| match publish("a", 1, vec![event(text)]) {
        Command::Queue(PublishEvents { account, node, events, .. }) => {
            Command::Queue(PublishEvents { account, node, events, now_ms })
        }
        other => other,
    };
    state.apply(&publish_at("before", CREATED_MS)).unwrap();
    let now_ms = CREATED_MS + 400_000;
    // This event arrives before the first tick, which brings the log's clock up to date.
    state.apply(&publish_at("after", now_ms)).unwrap();
    state.apply(&Command::Tick { now_ms }).unwrap();
    state.check_invariants().unwrap();
    for (text, id) in [("before", 1), ("after", 2)] {
        let again = Outcome::Published(vec![Publication::Again(EventId(id))]);
        assert_eq!(state.apply(&publish_at(text, now_ms)), Ok(again), "{text}");
    }
    (0..30).for_each(|_| passes(&mut state, 10_000));
    assert!(state.queue.idempotency_keys().is_empty());
}

#[test]
fn a_node_whose_clock_is_ahead_does_not_keep_keys_or_leases_alive() {
    let mut state = three_nodes();
    let event = NewEvent { idempotency_key: key("once"), ..new_event("order.a") };
    published(&mut state, "a", 1, vec![event]);
    claimed(&mut state, 1, 1);
    for passed_ms in (0..=610_000).step_by(10_000) {
        let now_ms = CREATED_MS + passed_ms;
        state.apply(&Command::Tick { now_ms }).unwrap();
        if passed_ms % 20_000 == 0 {
            let lead_ms = 40_000;
            let command = Command::Queue(Claim {
                node: NodeId(2),
                session: SessionId(2),
                count: 1,
                steal_after_ms: u64::MAX,
                now_ms: now_ms + lead_ms,
            });
            state.apply(&command).unwrap();
        }
    }
    assert!(state.queue.idempotency_keys().is_empty());
    assert_eq!(state.queue_statistics().leased, 0);
}

#[test]
fn leases_survive_a_pause_in_the_log_time() {
    let mut state = three_nodes();
    published(&mut state, "a", 1, vec![new_event("order.a"); 2]);
    assert_eq!(claimed(&mut state, 1, 2).len(), 2);
    passes(&mut state, 12 * 3_600_000);
    assert_eq!(state.queue_statistics().leased, 2, "their workers could not know");
    state.check_invariants().unwrap();
    (0..30).for_each(|_| passes(&mut state, 10_000));
    assert_eq!(state.queue_statistics().leased, 0, "nobody has renewed them");
}

#[test]
fn a_postponed_event_waits_for_the_delay_that_its_receiver_requested() {
    let mut state = three_nodes();
    let id = published(&mut state, "a", 1, vec![new_event("order.a")])[0];
    claimed(&mut state, 1, 1);
    let hours_ms = 2 * 3600 * 1000;
    ended(&mut state, id, WorkEnd::Postponed { reason: "answered 503".to_owned(), delay_ms: hours_ms });
    let delay_ms = delay_ms(&state, id);
    assert!((hours_ms..=hours_ms / 10 * 11).contains(&delay_ms), "{delay_ms}");
    assert_eq!(state.queue.events().get(&id).unwrap().failures, 1);
    passes(&mut state, hours_ms - 1);
    assert_eq!(claimed(&mut state, 1, 1), []);
    passes(&mut state, hours_ms / 10 + 1);
    assert_eq!(claimed(&mut state, 1, 1), [id]);
    state.check_invariants().unwrap();
}

#[test]
fn dead_letters_can_be_listed_by_time() {
    let mut state = three_nodes();
    let ids = published(&mut state, "a", 1, vec![new_event("order.a"), new_event("order.b")]);
    claimed(&mut state, 1, 2);
    let refused = || WorkEnd::Failed { reason: "answered 404".to_owned(), retryable: false };
    ended(&mut state, ids[1], refused());
    let first_ms = state.clock_ms();
    passes(&mut state, 5);
    ended(&mut state, ids[0], refused());
    let since = |since_ms| state.queue.dead_since(since_ms).map(|event| event.id).collect::<Vec<_>>();
    assert_eq!(since(0), [ids[1], ids[0]]);
    assert_eq!(since(first_ms + 1), [ids[0]]);
    assert_eq!(since(first_ms + 6), []);
}

#[test]
fn an_event_neither_starts_nor_expires_by_a_time_that_may_be_ahead() {
    let mut state = three_nodes();
    let at_ms = Some(CREATED_MS + 1_000);
    let events = || {
        vec![
            NewEvent { expires_ms: at_ms, ..new_event("order.a") },
            NewEvent { not_before_ms: at_ms, ..new_event("order.a") },
        ]
    };
    let mut ids = published(&mut state, "a", 1, events());
    state.apply(&Command::SetClockDoubt { doubt: Some(ClockDoubt::Ahead), now_ms: CREATED_MS }).unwrap();
    passes(&mut state, 2_000);
    ids.extend(published(&mut state, "a", 1, events()));
    for (id, expected) in ids.iter().zip(["ready", "waiting", "ready", "waiting"]) {
        assert_eq!(state_name(&state, *id), expected);
    }
    assert_eq!(state.next_deadline_ms(), None);
    state.apply(&Command::SetClockDoubt { doubt: None, now_ms: CREATED_MS + 3_600_000 }).unwrap();
    assert_eq!([ids[0], ids[2]].map(|id| end_of(&state, id)), [Some(EventEnd::Expired); 2]);
    passes(&mut state, 1);
    assert_eq!(state_name(&state, ids[3]), "ready");
}

#[test]
fn no_route_is_chosen_by_a_time_that_is_in_doubt() {
    let window = TimeWindow { zone_rule: "UTC0".to_owned(), days: 31, from_minute: 60, until_minute: 120 };
    let selector = Box::new(Selector { names: vec!["*.xml".to_owned()], window: Some(window), ..Selector::default() });
    let when = Step::When { selector, settings: "{}".to_owned() };
    let mut state = crate::automation::cluster(vec![when, Step::Checksum { reads_file: false }]);
    state.apply(&Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: CREATED_MS }).unwrap();
    assert_eq!(state.apply(&stored("a", "x.xml", 1, 1)), Err(RouteAwaitsClock { path: path("x.xml") }.into()));
    state.apply(&stored("a", "x.csv", 2, 1)).unwrap();

    state.apply(&Command::SetClockDoubt { doubt: None, now_ms: CREATED_MS }).unwrap();
    state.apply(&stored("a", "x.xml", 1, 1)).unwrap();
}
