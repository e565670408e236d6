//! Requests for an erasure, their progress, and the deletions that make one due.

use flotilla_model::encryption;
use flotilla_model::*;

use crate::common::*;

fn upgraded() -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    state
}

fn change(state: &mut State, change: ErasureChange) -> Result<Outcome, Rejection> {
    state.apply(&ChangeErasure { change, now_ms: CREATED_MS }.into())
}

fn report(state: &mut State, number: u64, node: u64, obstacle: Option<&str>) {
    let obstacle = obstacle.map(str::to_owned);
    change(state, ErasureChange::Report { number, node: NodeId(node), obstacle }).unwrap();
}

fn store_and_delete(state: &mut State, account: &str, blob: u128) {
    state.apply(&stored(account, "f", blob, 1)).unwrap();
    assert_eq!(state.encryption.erasure().deleted_ms, None);
    state.apply(&RemoveFile { account: name(account), path: path("f"), expected: None }.into()).unwrap();
}

#[test]
fn a_request_is_finished_when_all_members_and_the_object_stores_have_reported() {
    let mut state = upgraded();
    assert_eq!(change(&mut state, ErasureChange::ObjectsDeleted { number: 1 }), Err(Rejection::ConditionFailed));
    state.apply(&Command::erase(CREATED_MS)).unwrap();
    report(&mut state, 1, 1, None);
    report(&mut state, 1, 2, None);
    report(&mut state, 1, 3, Some("the disk is full"));
    change(&mut state, ErasureChange::ObjectsDeleted { number: 1 }).unwrap();
    assert!(!state.encryption.is_erased(1));
    assert_eq!(state.encryption.erasure().nodes[&NodeId(3)].obstacle.as_deref(), Some("the disk is full"));

    state.apply(&Command::erase(CREATED_MS)).unwrap();
    report(&mut state, 2, 3, None);
    assert!(state.encryption.is_erased(1) && !state.encryption.is_erased(2));
    report(&mut state, 2, 1, None);
    report(&mut state, 2, 2, None);
    assert!(!state.encryption.is_erased(2), "the objects are missing");
    change(&mut state, ErasureChange::ObjectsDeleted { number: 2 }).unwrap();
    assert!(state.encryption.is_erased(2) && state.encryption.erasure().waiting_since_ms.is_none());
    state.check_invariants().unwrap();
}

#[test]
fn removing_the_member_that_is_down_finishes_the_request() {
    let mut state = upgraded();
    state.apply(&Command::erase(CREATED_MS)).unwrap();
    (1..=2).for_each(|node| report(&mut state, 1, node, None));
    change(&mut state, ErasureChange::ObjectsDeleted { number: 1 }).unwrap();
    state.apply(&RemoveMember { node: NodeId(3), now_ms: CREATED_MS }.into()).unwrap();
    passes(&mut state, 1);
    assert!(state.encryption.is_erased(1));
}

#[test]
fn only_the_last_reference_makes_an_erasure_due() {
    let mut state = upgraded();
    store_and_delete(&mut state, "a", 1);
    assert_eq!(state.encryption.erasure().deleted_ms, None, "the event of the route still holds the contents");
    store_and_delete(&mut state, "b", 2);
    assert!(state.encryption.erasure().deleted_ms.is_some() && encryption::was_committed(&state, BlobId(2)));
    state.apply(&Command::erase(CREATED_MS)).unwrap();
    assert_eq!(state.encryption.erasure().deleted_ms, None);
}

#[test]
fn a_log_of_release_0_8_replays_without_due_erasures() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.8").unwrap(), "", CREATED_MS)).unwrap();
    store_and_delete(&mut state, "b", 1);
    assert_eq!(state.encryption.erasure(), Erasure::default());
}

#[test]
fn dropped_history_and_the_end_of_an_event_without_history_make_an_erasure_due() {
    let mut state = upgraded();
    let events = published(&mut state, "a", 1, vec![new_event("order.created"), new_event("order.paid")]);
    change(&mut state, ErasureChange::DropHistory { until: events[0] }).unwrap();
    assert!(!encryption::has_history_until(&state, events[0]) && encryption::has_history_until(&state, events[1]));
    assert_eq!((state.journal_lost(), state.queue.events().len()), (events[0], 2));
    assert!(state.encryption.erasure().deleted_ms.is_some());

    state.apply(&Command::erase(CREATED_MS)).unwrap();
    assert_eq!(claimed(&mut state, 1, 2), events);
    ended(&mut state, events[1], WorkEnd::Done);
    assert_eq!(state.encryption.erasure().deleted_ms, None, "the journal still has the data");
    ended(&mut state, events[0], WorkEnd::Done);
    assert!(state.encryption.erasure().deleted_ms.is_some());
    state.check_invariants().unwrap();
}
