//! Files that arrive by appending, or in blocks.

use super::*;

const BLOCK_BYTES: u64 = 64 << 10;

fn cluster_that(when_in_doubt: &str, steps: Vec<Step>) -> State {
    let mut state = cluster(steps);
    let name = parameter_names::WHEN_IN_DOUBT.to_owned();
    let change = ParameterChange { name, node: None, value: Some(when_in_doubt.to_owned()), expected_version: None };
    apply(&mut state, [Command::set_parameter(change, String::new(), CREATED_MS)]);
    state
}

/// Adds bytes to the file `pay`, and returns the new event.
fn grow(state: &mut State, bytes: u64, way: fn(Option<Sha256>) -> PutCondition) -> EventId {
    let blob = u128::from(state.last_transfer().0 + 1);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", "pay", blob, 1) else { unreachable!() };
    let former = state.file(&name("a"), &path("pay"));
    let length = bytes + former.map_or(0, |former| former.length);
    let condition = way(former.map(|former| former.sha256));
    apply(state, [FileStored { length, condition, ..file }.into()]);
    state.queue.events().last().unwrap().id
}

fn work(state: &mut State, id: EventId) -> bool {
    assert_eq!(claimed(state, 1, 1), [id]);
    deliver(state, id)
}

#[test]
fn an_append_without_a_guard_is_held_if_it_would_repeat_lines_and_the_cluster_asks() {
    let replacing = step(ActionKind::Send, r#""site":"site","replaces":true"#);
    for (when_in_doubt, delivery, passes) in
        [("ask", send(), false), ("ask", replacing, true), ("deliver", send(), true)]
    {
        let mut state = cluster_that(when_in_doubt, vec![delivery]);
        let first = grow(&mut state, 10, PutCondition::Extends);
        assert!(work(&mut state, first));

        let second = grow(&mut state, 10, PutCondition::Extends);
        assert_eq!(work(&mut state, second), passes);
        if !passes {
            assert_eq!(reason(&state, second), "pay continues transfer 1, whose contents it would deliver again");
            assert!(!release(&mut state, second, 0));
            assert!(release(&mut state, second, 1) && deliver(&mut state, second));
        }
    }
}

#[test]
fn blocks_that_follow_each_other_are_one_delivery() {
    let mut state = cluster_that("ask", vec![send()]);
    let [.., last] = [BLOCK_BYTES, BLOCK_BYTES, 0].map(|bytes| grow(&mut state, bytes, PutCondition::Block));
    assert!(work(&mut state, last));
    assert_eq!(state.queue.events().len(), 0);
}

#[test]
fn a_file_without_its_last_block_is_held_until_that_block_or_a_release() {
    let mut state = cluster_that("ask", vec![send()]);
    let first = grow(&mut state, BLOCK_BYTES, PutCondition::Block);
    passes(&mut state, 60_000);
    assert!(!work(&mut state, first));
    assert!(reason(&state, first).starts_with("pay may be incomplete"));

    let mut continued = state.clone();
    let last = grow(&mut continued, 10, PutCondition::Block);
    assert!(work(&mut continued, last));
    assert_eq!(continued.queue.events().len(), 0);
    let beginning = continued.transfer(TransferId(1)).unwrap();
    assert_eq!((beginning.standing().state, beginning.continued_by()), (TransferState::Processed, Some(TransferId(2))));

    let mut restarted = state.clone();
    let whole = arrives(&mut restarted, "pay", 2);
    assert!(deliver(&mut restarted, whole));
    assert!(release(&mut restarted, first, 0) && !deliver(&mut restarted, first));
    assert!(reason(&restarted, first).starts_with("pay may be the beginning of transfer 2"));

    assert!(release(&mut state, first, 0) && deliver(&mut state, first));
    let last = grow(&mut state, 10, PutCondition::Block);
    assert!(!work(&mut state, last));
}

#[test]
fn a_new_guard_holds_the_continuation_of_a_file_that_was_sent_without_it() {
    let mut state = cluster_that("deliver", vec![send()]);
    let first = grow(&mut state, 10, PutCondition::Extends);
    assert!(work(&mut state, first));

    apply(&mut state, [route("a", "file.received", guarded_with(send()))]);
    let second = grow(&mut state, 10, PutCondition::Extends);
    claimed(&mut state, 1, 1);
    change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
    assert!(!deliver(&mut state, second));
}
