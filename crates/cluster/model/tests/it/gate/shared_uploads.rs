//! Guarded uploads into a shared folder, which no step delivers.

use super::shares::{is_withheld, sharing};
use super::*;

fn guarded_share() -> State {
    sharing(vec![action(ActionKind::Guard)])
}

/// Uploads `out/x`, and runs its guard.
fn judged_upload(state: &mut State, blob: u128) -> EventId {
    let id = arrives(state, "out/x", blob);
    change(state, id, RunChange::Guard(Box::new(with_id(&blob.to_string()))));
    ended(state, id, if state.runs.hold(id).is_some() { WorkEnd::Returned } else { WorkEnd::Done });
    id
}

#[test]
fn after_a_recovery_an_upload_stays_unreadable_until_its_own_release() {
    let mut state = guarded_share();
    apply(&mut state, [crate::restored::from_copies(1)]);
    let id = judged_upload(&mut state, 1);
    assert!(is_withheld(&state, "payments/x") && reason(&state, id).starts_with("after a recovery"));

    assert_eq!([0, 1].map(|copies| release(&mut state, id, copies)), [false, true]);
    assert!(!is_withheld(&state, "payments/x"));
}

#[test]
fn an_upload_that_is_overwritten_before_anybody_could_read_it_says_so() {
    for was_readable in [false, true] {
        let mut state = guarded_share();
        if was_readable {
            judged_upload(&mut state, 1);
        } else {
            apply(&mut state, [stored("a", "out/x", 1, 1)]);
        }
        apply(&mut state, [stored("a", "out/x", 2, 1)]);
        assert_eq!(state.undelivered(state.transfer(TransferId(1)).unwrap()).is_some(), !was_readable);
    }
}

#[test]
fn a_sender_gives_a_shared_payment_no_name_under_which_it_is_collected_again() {
    let mut state = guarded_share();
    judged_upload(&mut state, 1);
    let is_refused = |state: &State, command: Command| {
        matches!(state.clone().apply(&command), Err(Rejection::Files(SharedAgain { .. })))
    };
    let rename = |to: &str| crate::folders::relocate("a", "out/x", to);
    let copy = CopyEntry {
        account: name("a"),
        from: path("out/x"),
        to: path("out/y"),
        replaces: Replaces::Nothing,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    };
    assert!(is_refused(&state, Command::Files(CopyEntry(copy))));
    assert!(!is_refused(&state, rename("out/y")));

    let rows = vec![crate::activity::downloaded("b", "payments/x", 1, CREATED_MS)];
    apply(&mut state, [RecordActivity { rows, now_ms: CREATED_MS }.into()]);
    assert!(is_refused(&state, rename("out/y")));
    assert!(!is_refused(&state, rename("sent/x")));
}
