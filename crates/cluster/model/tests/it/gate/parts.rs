//! Archives whose parts are paid, downloaded or lost one by one.

use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Held, Rejected};
use flotilla_model::reconciliation::ExceptionKind;

use super::later_runs::{DELIVERED, ENDED, is_skipped, remove, report, reported, run_with, schedule, upload};
use super::shares::{place, sharing};
use super::*;
use crate::folders::relocate;
use crate::holds::holds;
use crate::outcomes::{answer_route, answered};

const PARTS: [(&str, u128); 2] = [("x", 11), ("y", 12)];

#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Paid,
    Deleted,
    Downloaded,
    ClaimedAndKept,
    DownloadRecordedLate,
}

/// The sender's archive is unpacked into the folder `out` of `a`, and has passed its guard.
fn unpacked(sender: &str) -> (State, EventId) {
    let is_member = sender == "b";
    let folder = if is_member { "payments/" } else { "out/" };
    let steps = vec![action(ActionKind::Decompress), action(ActionKind::Guard), action(ActionKind::Hold)];
    let mut state = if is_member { sharing(Vec::new()) } else { cluster(Vec::new()) };
    let send_and_delete = vec![send(), action(ActionKind::Delete)];
    apply(&mut state, [schedule("out", send_and_delete), route(sender, "file.received", steps), answer_route(sender)]);
    let id = unpack(&mut state, sender, folder);
    (state, id)
}

fn unpack(state: &mut State, sender: &str, folder: &str) -> EventId {
    apply(state, [stored(sender, "all.zip", 1, 1)]);
    let id = claimed(state, 1, 1)[0];
    split_and_guard(state, id, sender, folder);
    id
}

fn split_and_guard(state: &mut State, id: EventId, sender: &str, folder: &str) {
    split_with(state, id, sender, folder, Inputs::Removed);
}

fn split_with(state: &mut State, id: EventId, sender: &str, folder: &str, inputs: Inputs) {
    for (part, blob) in PARTS {
        let RunChange::HoldResult { result, holders } = result(&format!("{folder}{part}"), blob) else { panic!() };
        let file = FileSubject { sha256: Sha256([blob as u8; 32]), ..result.file };
        change(state, id, RunChange::HoldResult { result: WorkFile { account: name(sender), file }, holders });
    }
    change(state, id, RunChange::ReleaseResults { inputs });
    let files = [with_id("1").files, with_id("2").files].concat();
    change(state, id, RunChange::Guard(Box::new(GuardCheck { files, ..with_id("1") })));
}

fn download_of(state: &State, file: &str) -> Command {
    let stored = state.file(&name("a"), &path(file)).unwrap();
    let contents = DownloadedFile { transfer: stored.transfer, length: stored.length, sha256: stored.sha256 };
    let whole = crate::activity::downloaded("a", file, stored.blob.0, CREATED_MS);
    let rows = vec![Activity { file: Some(Box::new(contents.recorded())), ..whole }];
    RecordActivity { rows, now_ms: CREATED_MS }.into()
}

fn finish(state: &mut State, part: &str, end: End) {
    let file = &format!("out/{part}");
    let download = download_of(state, file);
    match end {
        End::Paid => {
            let id = run_with(state, file);
            if send_file(state, id, 0) == STOPPED {
                ended(state, id, WorkEnd::Returned);
                assert!(reason(state, id).contains("or another part of its upload, was deleted"));
                assert!(release(state, id, 0) && send_file(state, id, 0) == Outcome::Done);
            }
            let Command::Runs(ChangeRun(delete)) = change_of(state, id, RunChange::Delete) else { unreachable!() };
            apply(state, [Command::Runs(ChangeRun(ChangeRun { step: 3, ..delete }))]);
            ended(state, id, WorkEnd::Done);
        }
        End::Deleted => apply(state, [remove("a", file)]),
        End::Downloaded => apply(state, [download, remove("a", file)]),
        End::DownloadRecordedLate => apply(state, [remove("a", file), download]),
        End::ClaimedAndKept => {
            let kept = &format!("done/{part}");
            apply(state, [relocate("a", file, kept)]);
            let download = download_of(state, kept);
            apply(state, [download]);
        }
    }
}

#[test]
fn an_archive_is_accepted_only_when_each_part_has_left() {
    let by_hand = [End::Paid, End::Deleted, End::Downloaded, End::ClaimedAndKept, End::DownloadRecordedLate];
    for (sender, ends) in [("a", &by_hand[..2]), ("b", &by_hand[..])] {
        for (first, second) in ends.iter().flat_map(|first| ends.iter().map(move |second| (*first, *second))) {
            let case = format!("{sender}: {first:?}, {second:?}");
            let (mut state, id) = unpacked(sender);
            ended(&mut state, id, WorkEnd::Done);
            finish(&mut state, "x", first);
            assert_eq!(answered(&mut state), [], "{case}");
            assert!(report(&state).has_open(), "{case}");
            let folder = if sender == "a" { "out" } else { "payments" };
            apply(&mut state, [relocate(sender, &format!("{folder}/y"), &format!("{folder}/z"))]);
            finish(&mut state, "z", second);

            let is_lost = [first, second].contains(&End::Deleted);
            let outcome = match (sender, first, second) {
                ("a", End::Deleted, End::Deleted) => Rejected,
                _ if is_lost => Failed,
                _ => Accepted,
            };
            assert_eq!(answered(&mut state).last(), Some(&outcome), "{case}");
            assert_eq!(is_skipped(&state), is_lost, "{case}");
            let day = report(&state);
            let losses = day.exceptions.iter().filter(|one| one.kind == ExceptionKind::Deleted).count();
            assert_eq!(losses, usize::from(is_lost), "{case}: {day:?}");
            assert!(day.balances() && !day.has_open() && !day.has_repetitions(), "{case}: {day:?}");
            assert_eq!(day.total.requested_again.count, 0, "{case}: {day:?}");
            reloaded(&state);
        }
    }
}

#[test]
fn a_rejected_part_is_no_repetition_of_the_part_that_was_paid() {
    let (mut state, id) = unpacked("a");
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "x", End::Paid);
    apply(&mut state, [schedule("out", vec![action(ActionKind::Hold), send()])]);
    let run = run_with(&mut state, "out/y");
    holds(&mut state, run, "large");
    apply(&mut state, [crate::holds::reject(run, 1)]);

    let day = report(&state);
    assert_eq!(day.total.requested_again.count, 0, "{day:?}");
    assert!(day.exceptions.iter().any(|one| one.kind == ExceptionKind::Rejected), "{day:?}");
    assert!(day.exceptions.iter().all(|one| !one.reason.contains("repetition")), "{day:?}");
}

#[test]
fn an_archive_counts_once_if_all_its_parts_share_one_end() {
    for (sender, end, counts) in [("a", End::Deleted, ENDED), ("b", End::Downloaded, DELIVERED)] {
        let (mut state, id) = unpacked(sender);
        ended(&mut state, id, WorkEnd::Done);
        PARTS.iter().for_each(|(part, _)| finish(&mut state, part, end));
        assert_eq!(reported(&state), counts);
    }
}

#[test]
fn a_part_that_was_stranded_during_a_hold_stays_lost_when_the_other_is_paid() {
    let (mut state, id) = unpacked("a");
    holds(&mut state, id, "large");
    assert_eq!(answered(&mut state), [Held]);
    apply(&mut state, [relocate("a", "out/x", "drafts/x")]);
    assert!(release(&mut state, id, 0));
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "y", End::Paid);
    assert_eq!(answered(&mut state), [Failed]);
    let mut state = crate::snapshots::golden_state("snapshot-v42-lost-part.bin", &state);
    assert!(state.undelivered(upload(&state)).unwrap().reason.starts_with("a part of the file"));

    apply(&mut state, [relocate("a", "drafts/x", "out/x")]);
    run_with(&mut state, "out/x");
    assert!(!is_skipped(&state));
}

#[test]
fn a_part_that_leaves_the_share_during_a_hold_is_not_answered_by_the_others_download() {
    let (mut state, id) = unpacked("b");
    holds(&mut state, id, "large");
    assert_eq!(answered(&mut state), [Held]);
    apply(&mut state, [relocate("b", "payments/x", "drafts/x")]);
    assert!(release(&mut state, id, 0));
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "y", End::Downloaded);
    assert_eq!((answered(&mut state), is_skipped(&state), report(&state).has_open()), (vec![Failed], true, false));
}

#[test]
fn a_part_that_its_sender_sets_aside_is_lost_until_it_is_paid() {
    let (mut state, id) = unpacked("a");
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [relocate("a", "out/x", "drafts/x")]);
    finish(&mut state, "y", End::Paid);
    assert!(is_skipped(&state) && !report(&state).exceptions.is_empty());

    apply(&mut state, [relocate("a", "drafts/x", "out/x")]);
    answered(&mut state);
    finish(&mut state, "x", End::Paid);
    assert_eq!((answered(&mut state), is_skipped(&state)), (vec![Accepted], false));
    assert_eq!(report(&state).exceptions, []);
}

#[test]
fn an_entry_that_no_schedule_takes_any_more_holds_up_nothing() {
    for sender in ["a", "b"] {
        let (mut state, id) = unpacked(sender);
        ended(&mut state, id, WorkEnd::Done);
        let select = step(ActionKind::Select, r#""folder":"out","names":["x"]"#);
        let steps = vec![action(ActionKind::Schedule), select, send(), action(ActionKind::Delete)];
        apply(&mut state, [route("a", "file.scheduled.s", steps)]);
        finish(&mut state, "x", End::Paid);
        finish(&mut state, "y", End::Deleted);
        assert_eq!((answered(&mut state), reported(&state), is_skipped(&state)), (vec![Accepted], DELIVERED, false));
    }
}

#[test]
fn a_part_that_a_discarded_run_has_not_sent_can_still_be_lost() {
    let (mut state, id) = unpacked("b");
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "x", End::Paid);
    let id = run_with(&mut state, "out/y");
    ended(&mut state, id, failed());
    apply(&mut state, [operate(id, EventAction::Discard), remove("a", "out/y")]);
    let day = report(&state);
    assert!(!day.has_open() && day.exceptions.iter().any(|one| one.kind == ExceptionKind::Deleted), "{day:?}");
}

#[test]
fn the_parts_that_a_schedule_shares_wait_for_the_owner() {
    let mut state = sharing(Vec::new());
    let checks = route("b", "file.received", vec![action(ActionKind::Decompress), action(ActionKind::Guard)]);
    let moving = vec![
        action(ActionKind::Schedule),
        action(ActionKind::Select),
        step(ActionKind::Move, r#""folder":"payments""#),
    ];
    apply(
        &mut state,
        [schedule("out", vec![send(), action(ActionKind::Delete)]), checks, route("b", "file.scheduled.s", moving)],
    );
    let id = unpack(&mut state, "b", "");
    ended(&mut state, id, WorkEnd::Done);

    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let firing = FireSchedule { account: name("b"), kind, firing: Firing::Now, node: NodeId(1), now_ms: CREATED_MS };
    apply(&mut state, [Command::Routes(firing)]);
    let id = claimed(&mut state, 1, 1)[0];
    let files = PARTS.map(|(part, blob)| (path(part), BlobId(blob))).to_vec();
    for (step, one) in [(1, RunChange::Select { files, adds: false }), (2, place(&["payments/x", "payments/y"], true))]
    {
        let Command::Runs(ChangeRun(command)) = change_of(&state, id, one) else { unreachable!() };
        apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step, ..command }))]);
    }
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "x", End::Paid);
    finish(&mut state, "y", End::Deleted);
    assert!(is_skipped(&state));
}

#[test]
fn a_part_that_no_run_has_listed_is_lost_if_a_schedule_would_have_taken_it() {
    for first in ["x", "y"] {
        let (mut state, id) = unpacked("b");
        apply(&mut state, [schedule("other", vec![send()])]);
        ended(&mut state, id, WorkEnd::Done);
        answered(&mut state);
        apply(&mut state, [schedule("out", vec![send(), action(ActionKind::Delete)])]);
        let ends = if first == "x" {
            [("x", End::Paid), ("y", End::Deleted)]
        } else {
            [("y", End::Deleted), ("x", End::Paid)]
        };
        ends.into_iter().for_each(|(part, end)| finish(&mut state, part, end));
        assert!(is_skipped(&state), "{first}");
        assert!(report(&state).exceptions.iter().any(|one| one.kind == ExceptionKind::Deleted), "{first}");
    }
}

#[test]
fn the_parts_that_a_schedule_has_unpacked_are_paid_one_by_one_and_answered() {
    let mut state = cluster(Vec::new());
    let unpacking = schedule("in", vec![action(ActionKind::Decompress), action(ActionKind::Guard)]);
    let select = step(ActionKind::Select, r#""folder":"out""#);
    let paying = route("a", "file.scheduled.pay", vec![action(ActionKind::Schedule), select, send()]);
    apply(&mut state, [unpacking, paying, answer_route("a"), stored("a", "in/all.zip", 1, 1)]);
    let id = run_with(&mut state, "in/all.zip");
    split_and_guard(&mut state, id, "a", "out/");
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [schedule("out", vec![send(), action(ActionKind::Delete)])]);
    assert_eq!(answered(&mut state), []);

    PARTS.iter().for_each(|(part, _)| finish(&mut state, part, End::Paid));
    assert_eq!(answered(&mut state), [Accepted]);
    assert_eq!(report(&state).exceptions, []);
}

#[test]
fn a_paid_part_is_held_if_it_comes_back_under_another_name() {
    let (mut state, id) = unpacked("a");
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [crate::folders::copy_in("a", "out/x", "spare")]);
    PARTS.iter().for_each(|(part, _)| finish(&mut state, part, End::Paid));
    answered(&mut state);
    apply(&mut state, [relocate("a", "spare", "out/again"), schedule("out", vec![send()])]);
    let id = run_with(&mut state, "out/again");
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).contains("would be delivered to site again"), "{}", reason(&state, id));
    assert!(release(&mut state, id, 2) && deliver(&mut state, id));
    assert!(report(&state).has_repetitions());
}

#[test]
fn a_part_and_its_copy_do_not_leave_in_one_run() {
    let (mut state, id) = unpacked("a");
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [crate::folders::copy_in("a", "out/x", "out/copy"), fire(Firing::Now)]);
    let id = claimed(&mut state, 1, 1)[0];
    let files = ["out/x", "out/copy"].map(|file| (path(file), BlobId(11))).to_vec();
    let Command::Runs(ChangeRun(select)) = change_of(&state, id, RunChange::Select { files, adds: false }) else {
        unreachable!()
    };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..select }))]);
    assert!([0, 1].into_iter().any(|position| send_file(&mut state, id, position) == STOPPED));
}

#[test]
fn an_archive_with_more_parts_than_its_row_has_names_is_not_reported_as_deleted() {
    let steps = vec![action(ActionKind::Guard), action(ActionKind::Decompress), action(ActionKind::Move)];
    let mut state = cluster(steps);
    apply(&mut state, [schedule("out", vec![send()])]);
    let id = arrives(&mut state, "all.zip", 1);
    super::later_runs::guard(&mut state, id);
    let parts: Vec<_> = (0..1001).map(|number| format!("out/{number}")).collect();
    for (blob, part) in (2..).zip(&parts) {
        propose(&mut state, id, result(&part.replace("out", "in"), blob));
    }
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    change(&mut state, id, place(&parts.iter().map(String::as_str).collect::<Vec<_>>(), true));
    ended(&mut state, id, WorkEnd::Done);

    let kinds: Vec<_> = report(&state).exceptions.iter().map(|one| one.kind).collect();
    assert_eq!(kinds, [ExceptionKind::Open]);
}

#[test]
fn a_members_archive_that_stays_in_the_share_is_open_until_its_parts_are_paid() {
    let mut state = sharing(Vec::new());
    let select = step(ActionKind::Select, r#""folder":"out","names":["x","y"]"#);
    let paying = vec![action(ActionKind::Schedule), select, send(), action(ActionKind::Delete)];
    let checks = vec![action(ActionKind::Decompress), action(ActionKind::Guard)];
    apply(&mut state, [route("a", "file.scheduled.s", paying), route("b", "file.received", checks)]);
    apply(&mut state, [stored("b", "payments/all.zip", 1, 1)]);
    let id = claimed(&mut state, 1, 1)[0];
    split_with(&mut state, id, "b", "payments/", Inputs::Left);
    ended(&mut state, id, WorkEnd::Done);

    for (part, _) in PARTS {
        assert!(report(&state).has_open(), "{part}");
        finish(&mut state, part, End::Paid);
    }
    assert_eq!(reported(&state), DELIVERED);
}

#[test]
fn an_archive_is_neither_closed_nor_answered_while_another_run_has_a_part() {
    for sender in ["a", "b"] {
        let (mut state, id) = unpacked(sender);
        ended(&mut state, id, WorkEnd::Done);
        let select = step(ActionKind::Select, r#""folder":"out""#);
        apply(&mut state, [route("a", "file.scheduled.t", vec![action(ActionKind::Schedule), select, send()])]);
        let kind = KindPattern::parse("file.scheduled.t").unwrap();
        let firing =
            FireSchedule { account: name("a"), kind, firing: Firing::Now, node: NodeId(1), now_ms: CREATED_MS };
        apply(&mut state, [Command::Routes(firing)]);
        let slow = claimed(&mut state, 1, 1)[0];
        let select = RunChange::Select { files: vec![(path("out/y"), BlobId(12))], adds: false };
        let Command::Runs(ChangeRun(command)) = change_of(&state, slow, select) else { unreachable!() };
        apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);

        finish(&mut state, "x", End::Paid);
        assert!(answered(&mut state).is_empty() && report(&state).has_open(), "{sender}");
        assert!(deliver(&mut state, slow));
        assert!(answered(&mut state) == [Accepted] && !report(&state).has_open(), "{sender}");
    }
}

#[test]
fn an_archive_waits_for_each_part_although_only_the_paying_schedule_has_a_guard() {
    let mut state = cluster(vec![action(ActionKind::Decompress)]);
    apply(&mut state, [schedule("out", guarded_with(send())), answer_route("a")]);
    let id = arrives(&mut state, "all.zip", 1);
    for (part, blob) in PARTS {
        change(&mut state, id, result(&format!("out/{part}"), blob));
    }
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);

    let id = run_with(&mut state, "out/x");
    super::later_runs::guard(&mut state, id);
    assert!(deliver(&mut state, id));
    assert!(answered(&mut state).is_empty() && report(&state).has_open());

    apply(&mut state, [remove("a", "out/x"), remove("a", "out/y")]);
    assert!(is_skipped(&state));
    assert_eq!(answered(&mut state), [Failed]);
}

#[test]
fn a_rejected_part_is_in_the_members_report_beside_the_paid_one() {
    let (mut state, id) = unpacked("b");
    ended(&mut state, id, WorkEnd::Done);
    finish(&mut state, "x", End::Paid);
    assert!(upload(&state).awaits_run());

    apply(&mut state, [schedule("out", vec![action(ActionKind::Hold), send()])]);
    let id = run_with(&mut state, "out/y");
    holds(&mut state, id, "large");
    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    let kinds: Vec<_> = report(&state).exceptions.iter().map(|one| one.kind).collect();
    assert_eq!(kinds, [ExceptionKind::Rejected]);
    assert!(upload(&state).is_rejected());
}

#[test]
fn an_archive_that_schedules_share_part_by_part_is_accepted_only_with_the_last_one() {
    for (moves, deleted_at) in [(true, None), (false, None), (true, Some(0)), (true, Some(1)), (false, Some(1))] {
        let mut state = sharing(vec![action(ActionKind::Decompress), action(ActionKind::Guard)]);
        let sharing = step(if moves { ActionKind::Move } else { ActionKind::Copy }, r#""folder":"out""#);
        apply(&mut state, [schedule("parts", vec![sharing]), answer_route("a")]);
        let id = unpack(&mut state, "a", "parts/");
        ended(&mut state, id, WorkEnd::Done);
        let share = |state: &mut State, part: &str| {
            let id = run_with(state, &format!("parts/{part}"));
            let placing = place(&[&format!("out/{part}")], moves);
            if propose(state, id, placing.clone()) == STOPPED {
                ended(state, id, WorkEnd::Returned);
                answered(state);
                assert!(release(state, id, 0));
                change(state, id, placing);
            }
            ended(state, id, WorkEnd::Done);
        };

        let case = format!("{moves} {deleted_at:?}");
        apply(&mut state, (deleted_at == Some(0)).then(|| remove("a", "parts/y")));
        share(&mut state, "x");
        if deleted_at != Some(0) {
            assert!(answered(&mut state).is_empty() && report(&state).has_open(), "{case}");
        }
        match deleted_at {
            None => share(&mut state, "y"),
            Some(1) => apply(&mut state, [remove("a", "parts/y")]),
            Some(_) => {}
        }

        let is_lost = deleted_at.is_some();
        assert_eq!(answered(&mut state), [if is_lost { Failed } else { Accepted }], "{case}");
        assert_eq!((is_skipped(&state), report(&state).has_open()), (is_lost, false), "{case}");
        assert_eq!(report(&state).exceptions.len(), usize::from(is_lost), "{case}");
    }
}
