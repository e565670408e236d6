//! Idempotency keys within their bounded window.

use crate::common::*;
use flotilla_model::queue;
use flotilla_model::*;
use proptest::prelude::*;

fn with_key(text: &str) -> NewEvent {
    NewEvent { idempotency_key: key(text), ..new_event("order.a") }
}

fn first_answer(state: &mut State, account: &str, event: NewEvent) -> Publication {
    match state.apply(&publish(account, 1, vec![event])).unwrap() {
        Outcome::Published(mut publications) => publications.remove(0),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_key_identifies_one_event_until_its_window_ends() {
    let mut state = three_nodes();
    assert_eq!(first_answer(&mut state, "a", with_key("i")), Publication::New(EventId(1)));
    assert_eq!(first_answer(&mut state, "a", with_key("i")), Publication::Again(EventId(1)));
    assert_eq!(first_answer(&mut state, "b", with_key("i")), Publication::New(EventId(2)), "each account has its own");
    claimed(&mut state, 1, 1);
    ended(&mut state, EventId(1), WorkEnd::Done);
    assert_eq!(first_answer(&mut state, "a", with_key("i")), Publication::Again(EventId(1)), "ended, not forgotten");
    (0..30).for_each(|_| passes(&mut state, 10_000));
    assert!(state.queue.idempotency_keys().is_empty());
    assert_eq!(first_answer(&mut state, "a", with_key("i")), Publication::New(EventId(3)));
    assert_eq!(state.totals().events_repeated, 2);
}

#[test]
fn key_retention_depends_on_the_event_rate() {
    let mut state = three_nodes();
    state.apply(&set(parameter_names::MAX_DEDUPLICATION_KEYS, 3)).unwrap();
    let reach = |state: &State| [1, 2, 4].map(|count| queue::remembers_keys_for_ms(state, count));
    assert_eq!(reach(&state), [300_000, 300_000, 0]);
    for key in ["i", "j"] {
        first_answer(&mut state, "a", with_key(key));
        passes(&mut state, 1000);
    }
    assert_eq!(reach(&state), [300_000, 2000, 0], "the oldest is forgotten for the second one more");
    assert!(!queue::forgets_keys_early(&state));
    first_answer(&mut state, "a", with_key("k"));
    assert!(queue::forgets_keys_early(&state));
}

#[test]
fn a_duplicate_within_one_batch_is_published_once() {
    let mut state = three_nodes();
    let batch = publish("a", 1, vec![with_key("i"), with_key("i")]);
    let expected = Outcome::Published(vec![Publication::New(EventId(1)), Publication::Again(EventId(1))]);
    assert_eq!(state.apply(&batch), Ok(expected));
}

proptest! {
    #[test]
    fn the_number_of_keys_is_limited_and_the_oldest_are_dropped(keys in prop::collection::vec(0u32..50, 1..100), limit in 1u64..10) {
        let mut state = three_nodes();
        state.apply(&set(parameter_names::MAX_DEDUPLICATION_KEYS, limit)).unwrap();
        // Reference model: the keys that a window of `limit` keys remembers.
        let mut window: Vec<(u32, EventId)> = Vec::new();
        for text in keys {
            let expected = window.iter().find(|(known, _)| *known == text).map(|(_, id)| Publication::Again(*id));
            let answer = first_answer(&mut state, "a", with_key(&text.to_string()));
            if let Publication::New(id) = answer {
                window.push((text, id));
                if window.len() as u64 > limit {
                    window.remove(0);
                }
            }
            prop_assert_eq!(expected.is_some(), matches!(answer, Publication::Again(_)));
            prop_assert!(expected.is_none_or(|expected| expected == answer));
            prop_assert!(state.queue.idempotency_keys().len() as u64 <= limit);
        }
    }
}

#[test]
fn a_recreated_account_has_no_keys() {
    let mut state = three_nodes();
    assert_eq!(first_answer(&mut state, "b", with_key("i")), Publication::New(EventId(1)));
    state.apply(&RemoveAccount { name: name("b") }.into()).unwrap();
    state.apply(&account("b")).unwrap();
    assert_eq!(first_answer(&mut state, "b", with_key("i")), Publication::New(EventId(2)));
    state.check_invariants().unwrap();
}
