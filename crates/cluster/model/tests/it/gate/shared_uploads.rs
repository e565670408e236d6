//! Guarded uploads into a shared folder, which no step delivers.

use super::shares::{finishes, is_withheld, place, sharing};
use super::*;

fn guarded_share() -> State {
    sharing(vec![action(ActionKind::Guard)])
}

/// Uploads a file, and runs its guard.
fn judged_upload(state: &mut State, file: &str, blob: u128) -> EventId {
    let id = arrives(state, file, blob);
    change(state, id, RunChange::Guard(Box::new(with_id(&blob.to_string()))));
    ended(state, id, if state.runs.hold(id).is_some() { WorkEnd::Returned } else { WorkEnd::Done });
    id
}

#[test]
fn after_a_recovery_an_upload_stays_unreadable_until_its_own_release() {
    let mut state = guarded_share();
    apply(&mut state, [crate::restored::from_copies(1)]);
    let id = judged_upload(&mut state, "out/x", 1);
    assert!(is_withheld(&state, "payments/x") && reason(&state, id).starts_with("after a recovery"));

    assert_eq!([0, 1].map(|copies| release(&mut state, id, copies)), [false, true]);
    assert!(!is_withheld(&state, "payments/x"));
}

#[test]
fn an_upload_that_is_overwritten_before_anybody_could_read_it_says_so() {
    for was_readable in [false, true] {
        let mut state = guarded_share();
        if was_readable {
            judged_upload(&mut state, "out/x", 1);
        } else {
            apply(&mut state, [stored("a", "out/x", 1, 1)]);
        }
        apply(&mut state, [stored("a", "out/x", 2, 1)]);
        assert_eq!(state.undelivered(state.transfer(TransferId(1)).unwrap()).is_some(), !was_readable);
    }
}

fn copy(from: &str, to: &str) -> Command {
    Command::Files(CopyEntry(CopyEntry {
        account: name("a"),
        from: path(from),
        to: path(to),
        replaces: Replaces::Nothing,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    }))
}

/// Whether the sender's copy, and its rename, are refused. Any other rejection fails the test.
fn refusals(state: &State, from: &str, to: &str) -> [bool; 2] {
    let commands = [copy(from, to), crate::folders::relocate("a", from, to)];
    commands.map(|command| match state.clone().apply(&command) {
        Ok(_) => false,
        Err(Rejection::Files(SharedAgain { .. })) => true,
        Err(other) => panic!("{from} to {to}: {other}"),
    })
}

#[test]
fn a_sender_gives_a_shared_payment_no_name_under_which_it_is_collected_again() {
    for entry in ["out/week/day/x", "out/week/day", "out/week"] {
        let mut state = guarded_share();
        judged_upload(&mut state, "out/week/day/x", 1);
        assert_eq!(refusals(&state, entry, "out/y"), [true, false], "{entry}");

        let rows = vec![crate::activity::downloaded("b", "payments/week/day/x", 1, CREATED_MS)];
        apply(&mut state, [RecordActivity { rows, now_ms: CREATED_MS }.into()]);
        assert_eq!(refusals(&state, entry, "out/y"), [true, true], "{entry}");
        assert_eq!(refusals(&state, entry, "sent/x"), [false, false], "{entry}");
    }
}

#[test]
fn a_guarded_sender_gives_no_second_name_to_a_folder_that_is_too_large_to_examine() {
    let make = |number: u32| -> Command {
        MakeFolder { account: name("a"), path: path(&format!("out/week/{number}")), now_ms: CREATED_MS }.into()
    };
    for is_guarded in [false, true] {
        let mut state = if is_guarded { guarded_share() } else { sharing(Vec::new()) };
        apply(&mut state, [stored("a", "out/week/x", 1, 1)]);
        for number in 2..=1000 {
            state.apply(&make(number)).unwrap();
        }
        assert_eq!(refusals(&state, "out/week", "out/y"), [is_guarded, false]);

        apply(&mut state, [make(1001)]);
        assert_eq!(refusals(&state, "out/week", "out/y"), [is_guarded; 2]);
    }
}

#[test]
fn a_sender_does_not_share_a_payment_that_a_step_shares() {
    let share = step(ActionKind::Copy, r#""folder":"out""#);
    let mut state = sharing(guarded_with(share.clone()));
    let id = payment(&mut state, 1);
    assert_eq!(refusals(&state, "pay1", "out/y"), [true, true]);
    assert!(finishes(&mut state, id, &[place(&["out/x"], false)]));
    assert_eq!(refusals(&state, "pay1", "out/y"), [true, true]);

    let mut state = guarded_share();
    judged_upload(&mut state, "pay1", 1);
    assert_eq!(refusals(&state, "pay1", "out/y"), [false, false]);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), share];
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    assert_eq!(refusals(&state, "pay1", "out/y"), [true, false]);
}

#[test]
fn a_sender_does_not_share_a_payment_again_after_its_copy_was_collected() {
    for (entry, shared) in [("batch/x", "out/one"), ("batch", "out/one/x")] {
        let mut state = guarded_share();
        judged_upload(&mut state, "batch/x", 1);
        let collection = RemoveFile { account: name("a"), path: path(shared), expected: None };
        apply(&mut state, [copy(entry, "out/one"), Command::Files(collection)]);
        assert_eq!(refusals(&state, entry, "out/two"), [true, true], "{entry}");
    }
}

#[test]
fn a_sender_shares_a_payment_once_although_its_row_keeps_no_more_names() {
    let mut state = guarded_share();
    judged_upload(&mut state, "pay0", 1);
    for number in 1..=16 {
        apply(&mut state, [copy("pay0", &format!("pay{number}"))]);
    }
    let collection = RemoveFile { account: name("a"), path: path("out/x"), expected: None };
    apply(&mut state, [copy("pay0", "out/x"), Command::Files(collection)]);
    let state = crate::snapshots::golden_state("snapshot-v41-shared-by-sender.bin", &state);
    assert_eq!(refusals(&state, "pay0", "out/y"), [true, true]);
}

#[test]
fn a_folder_does_not_bring_a_payment_and_its_copy_into_a_share() {
    let mut state = guarded_share();
    judged_upload(&mut state, "batch/x", 1);
    assert_eq!(refusals(&state, "batch", "out/one"), [false, false]);
    apply(&mut state, [copy("batch/x", "batch/spare")]);
    assert_eq!(refusals(&state, "batch", "out/one"), [true, true]);
}

#[test]
fn a_sender_does_not_share_a_payment_that_was_reported_as_lost() {
    let mut state = sharing(guarded_with(action(ActionKind::Hold)));
    let id = arrives(&mut state, "out/x", 1);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    crate::holds::holds(&mut state, id, "large");
    apply(&mut state, [crate::folders::relocate("a", "out/x", "own")]);
    assert!(release(&mut state, id, 0));
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(refusals(&state, "own", "out/x"), [true, true]);
}

#[test]
fn a_sender_does_not_move_a_payment_between_shares_beside_the_copy_of_a_step() {
    let mut state = sharing(guarded_with(step(ActionKind::Copy, r#""folder":"out""#)));
    let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("drafts", "a", "two")]);
    apply(&mut state, [crate::account_settings::group("drafters", vec![folders])]);
    let id = arrives(&mut state, "two/x", 1);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    assert_eq!(refusals(&state, "two/x", "out/y"), [true, true]);

    assert!(finishes(&mut state, id, &[place(&["out/x"], false)]));
    assert_eq!(refusals(&state, "two/x", "out/y"), [true, true]);
}

#[test]
fn a_temporary_file_in_a_guarded_share_gets_its_name_only_by_a_rename() {
    for is_guarded in [false, true] {
        let mut state = if is_guarded { guarded_share() } else { sharing(Vec::new()) };
        apply(&mut state, [stored("a", "out/x.part", 1, 1)]);
        assert_eq!(refusals(&state, "out/x.part", "out/x"), [is_guarded, false]);
    }
}
