//! Files without a route of their own that enter or leave the reach of a schedule.

use super::later_runs::{ENDED, OPEN, is_skipped, report, reported, run_with, schedule, upload};
use super::shares::{finishes, place};
use super::*;
use crate::folders::{copy_in, relocate};

#[test]
fn a_file_that_leaves_its_schedule_undelivered_reads_as_skipped() {
    for is_cleaned_up in [false, true] {
        let mut state = cluster(Vec::new());
        set_when_in_doubt(&mut state, "ask");
        let paying = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"up""#), send()];
        apply(&mut state, [route("a", "file.scheduled.pay", paying), stored("a", "up/pay", 1, 1)]);
        if is_cleaned_up {
            let select = step(ActionKind::Select, r#""folder":"up","archives":true"#);
            let steps = vec![action(ActionKind::Schedule), select, action(ActionKind::Move)];
            apply(&mut state, [route("a", "file.scheduled.s", steps)]);
            let id = run_with(&mut state, "up/pay");
            assert!(finishes(&mut state, id, &[place(&["old/pay"], true)]));
        } else {
            apply(&mut state, [relocate("a", "up/pay", "old/pay")]);
        }
        assert!(is_skipped(&state) && reported(&state) == ENDED, "cleaned up: {is_cleaned_up}");

        apply(&mut state, [relocate("a", "old/pay", "up/pay"), schedule("up", vec![send()])]);
        let id = run_with(&mut state, "up/pay");
        assert!(deliver(&mut state, id));
        assert!(!is_skipped(&state) && report(&state).balances(), "cleaned up: {is_cleaned_up}");
    }
}

#[test]
fn an_archive_waits_for_the_schedules_of_the_folders_that_it_may_have() {
    let mut state = cluster(Vec::new());
    set_when_in_doubt(&mut state, "ask");
    let unpacking = step(ActionKind::Decompress, r#""folder":"parts","deletes_original":true"#);
    apply(&mut state, [schedule("up", vec![unpacking])]);
    for folder in ["a", "b"] {
        let select = step(ActionKind::Select, &format!(r#""folder":"parts/{folder}""#));
        let steps = vec![action(ActionKind::Schedule), select, send()];
        apply(&mut state, [route("a", &format!("file.scheduled.{folder}"), steps)]);
    }
    apply(&mut state, [stored("a", "up/all.zip", 1, 1)]);
    assert_eq!((reported(&state), upload(&state).awaits_run()), (OPEN, true));
}

#[test]
fn renaming_a_spare_copy_leaves_the_file_to_its_schedule() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [schedule("up", vec![send()]), stored("a", "up/pay", 1, 1)]);
    apply(&mut state, [copy_in("a", "up/pay", "spare"), relocate("a", "spare", "kept")]);
    assert_eq!((reported(&state), is_skipped(&state)), (OPEN, false));
}
