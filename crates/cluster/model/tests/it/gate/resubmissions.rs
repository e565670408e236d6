//! Rejected files whose route runs again.

use super::later_runs::{guard, remove, report, run_with, upload};
use super::many_receivers::select_part;
use super::onward::awaiting_schedule;
use super::*;
use crate::folders::relocate;
use crate::guards::resubmit;
use crate::holds::{holds, reject};

/// The schedule of a receiver has held the payment, and a person has rejected it.
fn rejected_at_receiver() -> State {
    let mut state = awaiting_schedule(false);
    let run = select_part(&mut state, "a", "in/pay");
    let request = HoldRequest { reason: "large".to_owned(), earlier: None, repeats_step: true };
    propose(&mut state, run, RunChange::Hold(request));
    ended(&mut state, run, WorkEnd::Returned);
    apply(&mut state, [reject(run, 1)]);
    assert!(upload(&state).is_rejected());
    state
}

fn run_again(state: &mut State) -> EventId {
    apply(state, [remove("a", "in/pay"), resubmit(1)]);
    claimed(state, 1, 1)[0]
}

#[test]
fn a_rejection_in_a_schedule_ends_with_the_success_of_a_resubmission() {
    let mut state = rejected_at_receiver();
    let id = run_again(&mut state);
    assert_eq!(upload(&state).standing().state, TransferState::InProgress);
    assert!(!upload(&state).is_shown_as_rejected());
    ended(&mut state, id, WorkEnd::Done);
    assert!(!upload(&state).is_rejected());
    assert_eq!(upload(&state).standing().state, TransferState::Processed);
    reloaded(&state);
}

#[test]
fn a_rejection_stays_if_the_resubmission_is_rejected_too() {
    let mut state = rejected_at_receiver();
    let id = run_again(&mut state);
    holds(&mut state, id, "large");
    apply(&mut state, [reject(id, 1)]);
    assert!(upload(&state).is_shown_as_rejected());
}

#[test]
fn the_failure_of_a_resubmission_is_not_shown_as_a_rejection() {
    let mut state = rejected_at_receiver();
    assert!(upload(&state).is_shown_as_rejected());
    let id = run_again(&mut state);
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [resubmit(1)]);
    let id = claimed(&mut state, 1, 1)[0];
    ended(&mut state, id, failed());
    assert!(upload(&state).standing().state.is_failure() && !upload(&state).is_shown_as_rejected());
}

#[test]
fn the_only_copy_of_a_rejected_file_must_leave_the_reach_of_its_receiver() {
    let mut state = rejected_at_receiver();
    apply(&mut state, [remove("b", "pay")]);
    let refusal = state.apply(&resubmit(1)).unwrap_err();
    assert!(refusal.to_string().contains("move in/pay of a out of the schedules' folders"), "{refusal}");
    apply(&mut state, [relocate("a", "in/pay", "away/pay"), resubmit(1)]);
}

#[test]
fn a_second_handover_after_a_rejection_is_no_repetition() {
    let mut state = rejected_at_receiver();
    let id = run_again(&mut state);
    let incarnation = state.partners.accounts().get(&name("a")).unwrap().incarnation();
    let file = PublishedFile { position: 0, account: name("a"), incarnation, path: path("in/pay"), replaces: false };
    let publish = RunChange::Publish { files: vec![file], starts_route: false };
    guard(&mut state, id);
    while state.runs.hold(id).is_some() || propose(&mut state, id, publish.clone()) == STOPPED {
        ended(&mut state, id, WorkEnd::Returned);
        let copies = gate::earlier_copies(&state, event(&state, id)).count;
        assert!(release(&mut state, id, copies));
    }
    ended(&mut state, id, WorkEnd::Done);
    assert!(report(&state).has_open());

    let run = run_with(&mut state, "in/pay");
    assert!(deliver(&mut state, run));
    let day = report(&state);
    assert!(!day.has_open() && !day.has_repetitions() && day.balances(), "{day:?}");
    assert_eq!((day.total.ended.count, day.total.delivered_once.count), (1, 1));
}
