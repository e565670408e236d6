//! Archives without a guard, whose parts a schedule pays one by one.

use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Rejected};
use flotilla_model::reconciliation::{Addressee, ExceptionKind};

use super::later_runs::{is_skipped, remove, report, run_with, schedule, upload};
use super::same_folder::propose_at;
use super::*;
use crate::folders::relocate;
use crate::outcomes::{answer_route, answered};

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Paid,
    Deleted,
    Overwritten,
    SetAside,
}

/// The parts `x` and `y` await the schedule of the folder `out`.
fn unpacked(by_schedule: bool) -> State {
    unpacked_before(by_schedule, &[])
}

fn unpacked_before(by_schedule: bool, later_steps: &[Step]) -> State {
    let mut state = cluster(Vec::new());
    let into_out = step(ActionKind::Decompress, r#""folder":"out","deletes_original":true"#);
    let unpacking = [&[into_out], later_steps].concat();
    let paying = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"out""#), send()];
    let first = if by_schedule { schedule("in", unpacking) } else { route("a", "file.received", unpacking) };
    apply(&mut state, [first, route("a", "file.scheduled.pay", paying), answer_route("a")]);
    apply(&mut state, [stored("a", "in/all.zip", 1, 1)]);
    let id = if by_schedule { run_with(&mut state, "in/all.zip") } else { claimed(&mut state, 1, 1)[0] };
    for (part, blob) in [("out/x", 11), ("out/y", 12)] {
        let RunChange::HoldResult { mut result, holders } = result(part, blob) else { unreachable!() };
        result.file.sha256 = Sha256([blob as u8; 32]);
        change(&mut state, id, RunChange::HoldResult { result, holders });
    }
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);
    let paying = schedule("out", vec![send(), action(ActionKind::Delete)]);
    apply(&mut state, [paying, route("a", "file.received", Vec::new())]);
    state
}

fn pay(state: &mut State, file: &str) {
    let id = run_with(state, file);
    assert_eq!(send_file(state, id, 0), Outcome::Done);
    propose_at(state, id, 3, RunChange::Delete);
    ended(state, id, WorkEnd::Done);
}

fn finish(state: &mut State, part: &str, end: End) {
    let file = &format!("out/{part}");
    match end {
        End::Paid => pay(state, file),
        End::Deleted => apply(state, [remove("a", file)]),
        End::Overwritten => apply(state, [stored("a", file, u128::from(part.as_bytes()[0]), 1)]),
        End::SetAside => apply(state, [relocate("a", file, &format!("drafts/{part}"))]),
    }
}

#[test]
fn an_archive_reads_as_skipped_if_a_part_misses_its_schedule() {
    let ends = [End::Paid, End::Deleted, End::Overwritten, End::SetAside];
    for by_schedule in [false, true] {
        for (first, second) in ends.into_iter().flat_map(|first| ends.map(|second| (first, second))) {
            let case = format!("{first:?}, {second:?}, by a schedule: {by_schedule}");
            let mut state = unpacked(by_schedule);
            finish(&mut state, "x", first);
            assert_eq!(answered(&mut state), [], "{case}");
            assert!(report(&state).has_open(), "{case}");
            finish(&mut state, "y", second);

            let paid = [first, second].iter().filter(|end| **end == End::Paid).count();
            let outcome = answered(&mut state).pop();
            let unpaid = if [first, second].contains(&End::SetAside) { Failed } else { Rejected };
            assert_eq!(outcome, Some([unpaid, Failed, Accepted][paid]), "{case}");
            assert_eq!(is_skipped(&state), paid < 2, "{case}");
            let day = report(&state);
            let losses = day.exceptions.iter().filter(|one| one.kind == ExceptionKind::Deleted).count();
            assert_eq!(losses, usize::from(paid < 2), "{case}: {day:?}");
            assert!(day.balances() && !day.has_open() && !day.has_repetitions(), "{case}: {day:?}");
            reloaded(&state);
        }
    }
}

#[test]
fn the_destination_of_a_lost_part_outlasts_its_schedule() {
    for end in [End::Deleted, End::Overwritten, End::SetAside] {
        let mut state = unpacked(false);
        finish(&mut state, "x", end);
        finish(&mut state, "y", End::Paid);
        if end == End::Deleted {
            state = crate::snapshots::golden_state("snapshot-v43-lost-part.bin", &state);
        }
        let elsewhere = schedule("out", vec![step(ActionKind::Send, r#""site":"other""#)]);
        apply(&mut state, [elsewhere, route("a", "file.scheduled.pay", Vec::new())]);
        assert_eq!(state.destinations_of_lost_parts(TransferId(1)), [Addressee::parse("site")].into(), "{end:?}");
    }
}

#[test]
fn a_part_that_is_put_back_completes_its_archive() {
    let mut state = unpacked(false);
    finish(&mut state, "x", End::SetAside);
    finish(&mut state, "y", End::Paid);
    assert_eq!(answered(&mut state), [Failed]);

    apply(&mut state, [relocate("a", "drafts/x", "out/x")]);
    finish(&mut state, "x", End::Paid);
    assert_eq!((answered(&mut state), is_skipped(&state)), (vec![Accepted], false));
    assert_eq!(report(&state).exceptions, []);
}

#[test]
fn deleting_a_paid_part_loses_nothing() {
    let mut state = unpacked(false);
    for file in ["out/x", "out/y"] {
        apply(&mut state, [schedule("out", vec![send()])]);
        let id = run_with(&mut state, file);
        assert!(deliver(&mut state, id));
        apply(&mut state, [remove("a", file)]);
    }
    assert_eq!((answered(&mut state), is_skipped(&state)), (vec![Accepted], false));
    assert_eq!(report(&state).exceptions, []);
}

#[test]
fn a_backup_of_the_parts_hides_no_loss() {
    for by_schedule in [false, true] {
        let mut state = unpacked_before(by_schedule, &[step(ActionKind::Copy, r#""account":"b""#)]);
        finish(&mut state, "x", End::Deleted);
        finish(&mut state, "y", End::Paid);
        assert!(is_skipped(&state), "by a schedule: {by_schedule}");
    }
}

#[test]
fn an_archive_says_that_its_schedule_has_changed() {
    let mut state = unpacked(false);
    assert!(!state.has_lost_schedule(upload(&state)));
    apply(&mut state, [schedule("other", vec![send()]), route("a", "file.scheduled.pay", Vec::new())]);
    assert!(state.has_lost_schedule(upload(&state)));
}

#[test]
fn a_clean_up_pays_no_part() {
    for (folder, is_set_aside) in [("drafts", true), ("out", false)] {
        let mut state = unpacked(false);
        finish(&mut state, "y", End::Paid);
        if is_set_aside {
            finish(&mut state, "x", End::SetAside);
        }
        let select = step(ActionKind::Select, &format!(r#""folder":"{folder}","archives":true"#));
        let steps = vec![action(ActionKind::Schedule), select, send(), action(ActionKind::Delete)];
        apply(&mut state, [route("a", "file.scheduled.s", steps)]);
        pay(&mut state, &format!("{folder}/x"));
        assert!(is_skipped(&state), "{folder}");
    }
}

#[test]
fn a_discarded_run_returns_only_the_parts_that_are_unpaid() {
    let to_both = step(ActionKind::Send, r#""sites":["site","copy"]"#);
    for (delivery, was_paid) in [(send(), true), (send(), false), (to_both.clone(), true), (to_both, false)] {
        let mut state = unpacked(false);
        finish(&mut state, "y", End::Paid);
        if was_paid {
            apply(&mut state, [schedule("out", vec![send()])]);
            let id = run_with(&mut state, "out/x");
            assert!(deliver(&mut state, id));
        }
        apply(&mut state, [schedule("out", vec![delivery.clone()])]);
        answered(&mut state);
        let id = run_with(&mut state, "out/x");
        ended(&mut state, id, failed());
        apply(&mut state, [operate(id, EventAction::Discard), remove("a", "out/x")]);
        assert_eq!(is_skipped(&state), !was_paid, "{delivery:?}");
    }
}
