//! Payments that are corrected more than once, and checked ones that await their schedule.

use super::*;

#[test]
fn a_second_correction_withdraws_every_earlier_version_that_is_still_open() {
    for (withdraws_first, expected) in [(true, vec![2]), (false, vec![1, 2])] {
        let mut state = cluster(guarded_with(send()));
        let first = payment(&mut state, 1);
        ended(&mut state, first, failed());
        let second = payment(&mut state, 2);
        let request = DecisionRequest { withdraws_earlier: withdraws_first, ..decision(&state, second, 0) };
        assert!(resume(&mut state, second, EventAction::Release(request)));
        ended(&mut state, second, failed());

        let third = payment(&mut state, 3);
        let copies = gate::earlier_copies(&state, event(&state, third));
        assert_eq!(copies.withdrawable, expected.into_iter().map(TransferId).collect::<Vec<_>>());
        assert!(copies.lines.contains(&"transfer 2 has not been delivered".to_owned()), "{copies:?}");
        let request = DecisionRequest { withdraws_earlier: true, ..decision(&state, third, 0) };
        assert!(resume(&mut state, third, EventAction::Release(request)));
        assert!(deliver(&mut state, third));
        assert!(state.queue.events().is_empty(), "an earlier version can still be retried");
    }
}

#[test]
fn a_checked_payment_awaits_its_schedule_until_it_is_deleted() {
    for has_schedule in [false, true] {
        let mut state = cluster(vec![action(ActionKind::Guard)]);
        let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
        apply(&mut state, has_schedule.then(|| route("a", "file.scheduled.s", steps)));
        let awaits_run =
            |state: &State| transfers::awaited_run(state, state.transfer(TransferId(1)).unwrap()).is_some();
        let id = payment(&mut state, 1);
        assert!(!awaits_run(&state));
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(awaits_run(&state), has_schedule);

        apply(&mut state, [RemoveFile { account: name("a"), path: path("pay1"), expected: None }.into()]);
        assert!(!awaits_run(&state));
    }
}

#[test]
fn an_original_cannot_withdraw_the_correction_that_has_overtaken_it() {
    let mut state = cluster(guarded_with(send()));
    let original = arrives(&mut state, "large", 1);
    let correction = arrives(&mut state, "small", 2);
    for id in [correction, original] {
        change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    }
    let copies = gate::earlier_copies(&state, event(&state, original));
    assert!(copies.withdrawable.is_empty());
    assert!(copies.lines.iter().any(|line| line.contains("may be its correction")), "{:?}", copies.lines);
}
