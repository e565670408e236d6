//! Further copies of a file that has been readable in a shared folder.

use super::reconciliation::{counts, so_far};
use super::shares::{finishes, is_withheld, place, sharing};
use super::*;
use crate::account_settings::{group, with};
use crate::guards::resubmit;

fn copy_to_share() -> Step {
    step(ActionKind::Copy, r#""folder":"out""#)
}

#[test]
fn a_resubmission_is_refused_if_it_would_share_the_file_again_before_a_check() {
    let mut state = sharing(vec![action(ActionKind::Guard), copy_to_share(), action(ActionKind::Hold)]);
    let first = payment(&mut state, 1);
    share_and_hold(&mut state, first, "out/x");
    assert!(release(&mut state, first, 0));
    ended(&mut state, first, WorkEnd::Done);
    assert!(matches!(state.apply(&resubmit(1)), Err(Rejection::Transfers(SharedBeforeChecks { .. }))));

    let reordered = vec![action(ActionKind::Guard), action(ActionKind::Hold), copy_to_share()];
    apply(&mut state, [route("a", "file.received", reordered), resubmit(1)]);
}

#[test]
fn the_resubmission_of_a_shared_file_is_open_until_it_is_decided() {
    for (ending, expected) in
        [("release", [0, 2, 1, 1, 0, 0]), ("reject", [0, 2, 1, 0, 1, 0]), ("cancel", [0, 2, 1, 0, 1, 0])]
    {
        let mut state = sharing(guarded_with(copy_to_share()));
        let first = payment(&mut state, 1);
        assert!(finishes(&mut state, first, &[place(&["out/x"], false)]));
        apply(&mut state, [resubmit(1)]);
        let id = claimed(&mut state, 1, 1)[0];
        change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
        ended(&mut state, id, WorkEnd::Returned);
        assert_eq!(counts(&so_far(&state)), [0, 2, 1, 0, 0, 1]);

        let consent = decision(&state, id, gate::earlier_copies(&state, event(&state, id)).count);
        match ending {
            "release" => {
                assert!(
                    release(&mut state, id, consent.copies) && finishes(&mut state, id, &[place(&["out/y"], false)])
                );
            }
            "reject" => apply(&mut state, [operate(id, EventAction::Reject(consent))]),
            _ => apply(&mut state, [operate(id, EventAction::Release(consent)), operate(id, EventAction::Cancel)]),
        }
        assert_eq!(counts(&so_far(&state)), expected, "{ending}");
        assert!(!is_withheld(&state, "payments/x"), "{ending}");
    }
}

/// The route has shared and paid the file, and has shared it again after a resubmission. Its `hold` step has then stopped it.
/// The `copy` step names no folder, so the resubmission cannot foresee the share, as if that were set up during the run.
fn held_after_second_copy() -> (State, EventId) {
    let mut state =
        sharing(vec![action(ActionKind::Guard), action(ActionKind::Copy), action(ActionKind::Hold), send()]);
    let first = payment(&mut state, 1);
    share_and_hold(&mut state, first, "out/x");
    assert!(release(&mut state, first, 0) && deliver(&mut state, first));

    let later = Command::Tick { now_ms: state.clock_ms() + 1 };
    apply(&mut state, [later, resubmit(1)]);
    let second = claimed(&mut state, 1, 1)[0];
    change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
    share_and_hold(&mut state, second, "out/y");
    (state, second)
}

/// Releases the holds that precede the copy.
fn share_and_hold(state: &mut State, id: EventId, target: &str) {
    while state.runs.hold(id).is_some() || propose(state, id, place(&[target], false)) == STOPPED {
        if matches!(event(state, id).state, EventState::Leased(_)) {
            ended(state, id, WorkEnd::Returned);
        }
        assert!(release(state, id, gate::earlier_copies(state, event(state, id)).count));
    }
    change(state, id, RunChange::Hold(HoldRequest { reason: "check".to_owned(), earlier: None, repeats_step: false }));
    ended(state, id, WorkEnd::Returned);
}

#[test]
fn a_second_copy_is_a_repetition_only_once_it_is_readable() {
    let (held, id) = held_after_second_copy();
    let held = crate::snapshots::golden_state("snapshot-v43-withheld-repeat.bin", &held);
    let consent = decision(&held, id, gate::earlier_copies(&held, event(&held, id)).count);
    assert_eq!(so_far(&held).total.delivered_again.count, 0);

    for action in [EventAction::Release(consent.clone()), EventAction::Reject(consent), EventAction::Cancel] {
        let is_released = matches!(action, EventAction::Release(_));
        let mut state = reloaded(&held);
        state.apply(&operate(id, action.clone())).unwrap();
        assert_eq!(is_withheld(&state, "payments/y"), !is_released, "{action:?}");
        assert_eq!(so_far(&state).total.delivered_again.count, u64::from(is_released), "{action:?}");
    }
}

#[test]
fn rejecting_a_second_copy_does_not_blame_the_sender_of_a_paid_file() {
    let (mut state, id) = held_after_second_copy();
    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!(super::later_runs::upload(&state).last_fault(), None);
    assert_eq!(crate::expectations::earlier_uploads(&state, "a"), 1);

    assert!(state.apply(&resubmit(1)).is_err());
    apply(&mut state, ["out/x", "out/y"].map(|file| super::later_runs::remove("a", file)));
    let paid = gate::own_copies(&state, TransferId(1));
    apply(&mut state, [resubmit(1)]);
    assert_eq!(gate::own_copies(&state, TransferId(1)), paid.map(|copies| copies - 1));
}

#[test]
fn a_released_twin_is_a_repetition_only_once_it_is_readable() {
    for is_released in [true, false] {
        let mut state = sharing([ActionKind::Guard, ActionKind::Copy, ActionKind::Hold].map(action).to_vec());
        let first = payment(&mut state, 1);
        share_and_hold(&mut state, first, "out/x");
        assert!(release(&mut state, first, 0));
        ended(&mut state, first, WorkEnd::Done);

        let second = payment(&mut state, 2);
        share_and_hold(&mut state, second, "out/y");
        if is_released {
            let copies = gate::earlier_copies(&state, event(&state, second)).count;
            assert!(release(&mut state, second, copies));
        } else {
            state.apply(&operate(second, EventAction::Reject(decision(&state, second, 0)))).unwrap();
        }
        assert_eq!(so_far(&state).total.delivered_again.count, u64::from(is_released));
        assert!(!is_withheld(&state, "payments/x"));
    }
}

#[test]
fn a_second_copy_that_is_deleted_before_its_checks_is_no_repetition() {
    for (deleted, repetitions) in [("out/y", 0), ("out/x", 1)] {
        let (mut state, id) = held_after_second_copy();
        apply(&mut state, [super::later_runs::remove("a", deleted)]);
        let copies = gate::earlier_copies(&state, event(&state, id)).count;
        assert!(release(&mut state, id, copies));
        assert_eq!(so_far(&state).total.delivered_again.count, repetitions, "{deleted}");
    }
}

#[test]
fn repetitions_that_end_without_a_result_leave_a_delivered_file_as_it_was() {
    for (sends, ending) in [(false, EventAction::Cancel), (true, EventAction::Cancel), (true, EventAction::Discard)] {
        let mut steps = guarded_with(copy_to_share());
        steps.extend(sends.then(send));
        let mut state = sharing(steps);
        let first = payment(&mut state, 1);
        change(&mut state, first, place(&["out/x"], false));
        if sends {
            assert!(deliver(&mut state, first));
        } else {
            ended(&mut state, first, WorkEnd::Done);
        }

        apply(&mut state, [resubmit(1)]);
        let second = claimed(&mut state, 1, 1)[0];
        ended(&mut state, second, failed());
        apply(&mut state, [operate(second, ending)]);
        assert!(!is_withheld(&state, "payments/x"), "{sends}");

        apply(&mut state, [resubmit(1)]);
        let third = claimed(&mut state, 1, 1)[0];
        change(&mut state, third, RunChange::Guard(Box::new(with_id("1"))));
        ended(&mut state, third, WorkEnd::Returned);
        state.apply(&operate(third, EventAction::Reject(decision(&state, third, 0)))).unwrap();
        assert!(!is_withheld(&state, "payments/x"), "{sends}");
        assert_eq!(super::later_runs::upload(&state).state, TransferState::Processed, "{sends}");
    }
}

#[test]
fn an_upload_in_a_share_is_resubmitted_unless_it_is_copied_there_before_a_check() {
    for (folder, is_refused) in [("backup", false), ("out/again", true)] {
        let copy = step(ActionKind::Copy, &format!(r#""folder":"{folder}""#));
        let mut state = sharing(vec![action(ActionKind::Guard)]);
        let id = arrives(&mut state, "out/pay1", 1);
        change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
        ended(&mut state, id, WorkEnd::Done);
        apply(&mut state, [route("a", "file.received", vec![copy, action(ActionKind::Guard)])]);
        assert_eq!(state.apply(&resubmit(1)).is_err(), is_refused, "{folder}");
    }
}

#[test]
fn a_file_whose_first_run_never_completed_is_rejected_after_any_number_of_resubmissions() {
    let mut state = sharing(vec![action(ActionKind::Guard), send(), action(ActionKind::Hold), copy_to_share()]);
    let first = payment(&mut state, 1);
    send_file(&mut state, first, 0);
    ended(&mut state, first, failed());
    apply(&mut state, [operate(first, EventAction::Discard), resubmit(1)]);
    let second = claimed(&mut state, 1, 1)[0];
    apply(&mut state, [operate(second, EventAction::Cancel), resubmit(1)]);

    let third = claimed(&mut state, 1, 1)[0];
    change(&mut state, third, RunChange::Guard(Box::new(with_id("1"))));
    ended(&mut state, third, WorkEnd::Returned);
    state.apply(&operate(third, EventAction::Reject(decision(&state, third, 0)))).unwrap();
    assert!(super::later_runs::upload(&state).is_shown_as_rejected());
}

#[test]
fn a_failed_repetition_bars_a_shared_file_only_while_a_schedule_still_owes_it() {
    for is_paid in [false, true] {
        let mut state = sharing(guarded_with(copy_to_share()));
        apply(&mut state, [super::later_runs::schedule("", vec![send()])]);
        let first = payment(&mut state, 1);
        assert!(finishes(&mut state, first, &[place(&["out/x"], false)]));
        if is_paid {
            let paying = super::later_runs::run_with(&mut state, "pay1");
            assert!(deliver(&mut state, paying));
        }

        apply(&mut state, [resubmit(1)]);
        let second = claimed(&mut state, 1, 1)[0];
        apply(&mut state, [operate(second, EventAction::Cancel)]);
        assert_eq!(is_withheld(&state, "payments/x"), !is_paid);
    }
}

#[test]
fn a_file_that_a_cancelled_repetition_has_stopped_in_another_account_does_not_read_as_processed() {
    let mut state = sharing(guarded_with(step(ActionKind::Copy, r#""account":"b""#)));
    let first = payment(&mut state, 1);
    let copy = RunChange::Place { account: Some(name("b")), paths: vec![path("in/x")], moves: false, replaces: false };
    assert!(finishes(&mut state, first, &[copy]));
    apply(&mut state, [resubmit(1)]);
    let second = claimed(&mut state, 1, 1)[0];
    apply(&mut state, [operate(second, EventAction::Cancel), resubmit(1)]);

    let third = claimed(&mut state, 1, 1)[0];
    change(&mut state, third, RunChange::Guard(Box::new(with_id("1"))));
    ended(&mut state, third, WorkEnd::Returned);
    state.apply(&operate(third, EventAction::Reject(decision(&state, third, 0)))).unwrap();
    assert!(super::later_runs::upload(&state).is_shown_as_rejected());
}

#[test]
fn a_file_that_a_later_destination_lacks_does_not_read_as_processed() {
    let mut state = sharing(guarded_with(send()));
    let first = payment(&mut state, 1);
    assert!(deliver(&mut state, first));
    let other_site = guarded_with(step(ActionKind::Send, r#""site":"other""#));
    apply(&mut state, [route("a", "file.received", other_site), resubmit(1)]);
    let second = claimed(&mut state, 1, 1)[0];
    apply(&mut state, [operate(second, EventAction::Cancel), resubmit(1)]);

    let third = claimed(&mut state, 1, 1)[0];
    change(&mut state, third, RunChange::Guard(Box::new(with_id("1"))));
    ended(&mut state, third, WorkEnd::Returned);
    state.apply(&operate(third, EventAction::Reject(decision(&state, third, 0)))).unwrap();
    assert!(super::later_runs::upload(&state).is_shown_as_rejected());
}

#[test]
fn the_owner_of_a_shared_folder_has_a_members_copy_only_once_it_is_readable() {
    use transfers::DeliveryStatus::{Delivered, GivenUp, InProgress};

    let statuses = |state: &State| -> Vec<_> {
        let row = super::later_runs::upload(state);
        row.receivers().iter().map(|one| transfers::status_of_placement(state, row, one)).collect()
    };
    for (ending, expected) in [("release", vec![Delivered]), ("reject", vec![GivenUp]), ("delete", Vec::new())] {
        let mut state = cluster([ActionKind::Guard, ActionKind::Copy, ActionKind::Hold].map(action).to_vec());
        let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("box", "b", "box")]);
        apply(
            &mut state,
            [group("senders", vec![folders]), with("a", vec![StoredSetting::Groups(vec![name("senders")])])],
        );
        let id = payment(&mut state, 1);
        share_and_hold(&mut state, id, "box/x");
        assert_eq!(statuses(&state), [InProgress]);

        if ending == "delete" {
            apply(&mut state, [super::later_runs::remove("b", "box/x")]);
        }
        if ending == "reject" {
            state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
        } else {
            assert!(release(&mut state, id, 0));
        }
        assert_eq!(statuses(&state), expected, "{ending}");
    }
}
