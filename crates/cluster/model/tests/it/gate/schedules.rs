//! Runs that deliver several files.

use super::*;

#[test]
fn a_schedule_leaves_out_what_its_discarded_run_has_delivered_and_then_forgets_it() {
    let mut state = half_sent_batch();
    let id = batch(&mut state, send());
    assert_eq!([0, 0, 1].map(|position| send_file(&mut state, id, position)), [STOPPED, STOPPED, Outcome::Done]);
    assert!(gate::left_out(&state, id, 2).into_keys().eq([0]));
    ended(&mut state, id, WorkEnd::Done);
    let id = batch(&mut state, send());
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
}

#[test]
fn a_changed_schedule_holds_such_a_file_and_its_rejection_spares_the_others() {
    let mut state = half_sent_batch();
    let id = batch(&mut state, step(ActionKind::Send, r#""site":"site","folder":"new""#));
    assert!(!deliver(&mut state, id));
    let files = [TransferId(1), TransferId(2)];
    assert_eq!(files.map(|file| state.transfer(file).unwrap().is_held()), [true, false]);
    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!(files.map(|file| holds::is_withheld(&state, file, None)), [true, false]);
    assert_eq!(files.map(|file| state.transfer(file).unwrap().is_rejected()), [false, false]);
}

#[test]
fn two_sets_with_triggers_and_the_same_names_leave_one_after_the_other() {
    let mut state =
        cluster(vec![action(ActionKind::Decompress), step(ActionKind::Send, r#""site":"site","trigger":"t""#)]);
    let [first, second] = [(10, ["x", "y"]), (20, ["y", "x"])].map(|(blob, names)| {
        let id = arrives(&mut state, &format!("set{blob}"), blob);
        let named = RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: names.map(path).into() };
        for one in
            [result("a", blob + 1), result("b", blob + 2), RunChange::ReleaseResults { inputs: Inputs::Removed }, named]
        {
            change(&mut state, id, one);
        }
        id
    });
    let mark = |position, state| RunChange::Deliveries { files: vec![(position, state)] };
    for position in 0..4 {
        assert_eq!(propose(&mut state, first, mark(position, DeliveryState::InDoubt)), Outcome::Done);
        let answer = propose(&mut state, second, mark(0, DeliveryState::InDoubt));
        assert!(matches!(answer, Outcome::Stopped { wait: Some(_) }));
        propose(&mut state, first, mark(position, DeliveryState::Delivered));
    }
    assert_eq!(propose(&mut state, second, mark(0, DeliveryState::InDoubt)), Outcome::Done);
}

#[test]
fn a_rejection_spares_the_other_files_of_a_schedule_also_if_the_log_has_dropped_their_rows() {
    let mut state = half_sent_batch();
    apply(&mut state, [set("TransferLog.maxRecords", 1), stored("b", "x", 3, 1), stored("b", "x", 4, 1)]);
    assert!(state.transfer(TransferId(1)).is_none());
    let id = batch(&mut state, step(ActionKind::Send, r#""site":"site","folder":"new""#));
    assert!(!deliver(&mut state, id));
    assert!(state.transfer(state.last_transfer()).unwrap().is_held());

    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!([1, 2].map(|file| holds::is_withheld(&state, TransferId(file), None)), [true, false]);
}
