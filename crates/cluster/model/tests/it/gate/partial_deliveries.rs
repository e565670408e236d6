//! The state of a file that was overtaken, or has reached only some destinations.

use super::*;

#[test]
fn an_overtaken_version_is_left_out_and_says_so() {
    let mut state = cluster(vec![step(ActionKind::Send, r#""site":"site","replaces":true"#)]);
    let [old, new] = [1, 2].map(|blob| arrives(&mut state, "rates", blob));
    assert_eq!([new, old].map(|id| send_file(&mut state, id, 0)), [Outcome::Done, STOPPED]);
    ended(&mut state, old, WorkEnd::Done);
    let shown = state.transfer(TransferId(1)).unwrap().undelivered().unwrap();
    assert_eq!(shown.reason, "a later version of the file had already been delivered");
}

#[test]
fn the_main_destination_decides_the_state_and_the_cut_off() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"],"main":"site""#)));
    let run = arrives(&mut state, "pay", 1);
    change(
        &mut state,
        run,
        RunChange::Guard(Box::new(GuardCheck { cut_off_ms: Some(CREATED_MS + 1), ..with_id("1") })),
    );
    let [main, side] = crate::destinations::start(&mut state, run)[..] else { panic!() };
    assert_eq!([main, side].map(|id| gate::is_closed(&state, event(&state, id), 1, CREATED_MS + 1)), [true, false]);
    let shown = |state: &State| state.transfer(TransferId(1)).unwrap().standing().state;
    ended(&mut state, side, failed());
    assert_eq!(shown(&state), TransferState::InProgress);
    assert!(deliver(&mut state, main));
    assert_eq!(shown(&state), TransferState::Processed);
    apply(&mut state, [operate(side, EventAction::Discard)]);
    assert_eq!(claimed(&mut state, 1, 1), [run]);
    ended(&mut state, run, WorkEnd::Done);
    assert_eq!(shown(&state), TransferState::Processed);
}

#[test]
fn a_payment_that_is_overwritten_before_its_schedule_says_so() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    let first = payment(&mut state, 1);
    ended(&mut state, first, WorkEnd::Done);
    let second = arrives(&mut state, "pay1", 2);
    change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
    assert!(state.transfer(TransferId(1)).unwrap().undelivered().unwrap().reason.contains("overwritten"));
    let lines = gate::earlier_copies(&state, event(&state, second)).lines;
    assert_eq!(lines, ["transfer 1 has not been delivered, and its file is gone"]);
}

#[test]
fn a_partly_delivered_archive_is_neither_called_delivered_nor_withdrawn_for_one_twin() {
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send()]);
    let first = payment(&mut state, 1);
    for one in [result("one", 11), result("two", 12), RunChange::ReleaseResults { inputs: Inputs::Removed }] {
        change(&mut state, first, one);
    }
    send_file(&mut state, first, 0);
    ended(&mut state, first, failed());
    let second = payment(&mut state, 2);
    let copies = gate::earlier_copies(&state, event(&state, second));
    assert_eq!(copies.lines, ["some, but perhaps not all, of transfer 1 was delivered to site"]);
    assert_eq!(copies.withdrawable, []);
}

#[test]
fn a_rejected_repetition_leaves_a_file_with_several_destinations_processed() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"]"#)));
    let run = payment(&mut state, 1);
    assert!(crate::destinations::start(&mut state, run).into_iter().all(|id| deliver(&mut state, id)));
    claimed(&mut state, 1, 1);
    ended(&mut state, run, WorkEnd::Done);

    apply(&mut state, [crate::guards::resubmit(1)]);
    let run = claimed(&mut state, 1, 1)[0];
    change(&mut state, run, RunChange::Guard(Box::new(with_id("2"))));
    let held = crate::destinations::start(&mut state, run);
    assert!(held.iter().all(|id| !deliver(&mut state, *id)));
    state.apply(&operate(held[0], EventAction::Reject(decision(&state, held[0], 0)))).unwrap();
    assert_eq!(state.queue.events().len(), 0);
    assert_eq!(state.transfer(TransferId(1)).unwrap().standing().state, TransferState::Processed);
}
