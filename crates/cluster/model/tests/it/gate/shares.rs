//! Steps without an account that write into a shared folder.

use super::reconciliation::{counts, so_far};
use super::*;
use crate::account_settings::{group, with};
use crate::guards::resubmit;

/// `b` sees the folder `out` of `a` as `payments`.
pub(super) fn sharing(steps: Vec<Step>) -> State {
    let mut state = cluster(steps);
    let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("payments", "a", "out")]);
    apply(&mut state, [group("readers", vec![folders]), with("b", vec![StoredSetting::Groups(vec![name("readers")])])]);
    state
}

pub(super) fn place(targets: &[&str], moves: bool) -> RunChange {
    RunChange::Place { account: None, paths: targets.iter().copied().map(path).collect(), moves, replaces: false }
}

/// The guard has passed the file `pay1`.
fn with_checked_payment() -> State {
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    let id = payment(&mut state, 1);
    ended(&mut state, id, WorkEnd::Done);
    state
}

/// Proposes the changes of the event's last step, and returns whether the gate has let them pass.
pub(super) fn finishes(state: &mut State, id: EventId, changes: &[RunChange]) -> bool {
    let is_open = changes.iter().all(|one| propose(state, id, one.clone()) != STOPPED);
    ended(state, id, if is_open { WorkEnd::Done } else { WorkEnd::Returned });
    reloaded(state);
    is_open
}

#[test]
fn each_way_into_a_share_needs_a_consent_for_a_second_copy() {
    let originals = OriginalFate::Moved(vec![path("out/y")]);
    let conclusion = Conclusion { originals, results: Some(vec![path("out/z")]), keep_ms: None };
    for kind in [ActionKind::Copy, ActionKind::Move, ActionKind::Rename, ActionKind::Compress, ActionKind::Afterwards] {
        let changes = |blob| match kind {
            ActionKind::Compress => vec![result("out/y", blob), RunChange::ReleaseResults { inputs: Inputs::Left }],
            ActionKind::Afterwards => vec![RunChange::Conclude(conclusion.clone())],
            _ => vec![place(&["out/y"], kind != ActionKind::Copy)],
        };
        let mut state = with_checked_payment();
        let first = batch(&mut state, action(ActionKind::Copy));
        assert!(finishes(&mut state, first, &[place(&["out/x"], false)]));

        let second = batch(&mut state, action(kind));
        assert!(!finishes(&mut state, second, &changes(8)), "{kind:?}");
        assert!(reason(&state, second).contains("would be delivered to a shared folder again"));
        assert!(state.file(&name("b"), &path("payments/y")).is_none());
        assert_eq!([0, 1].map(|copies| release(&mut state, second, copies)), [false, true], "{kind:?}");
        assert!(finishes(&mut state, second, &changes(9)), "{kind:?}");
        assert_eq!(counts(&so_far(&state)), [0, 2, 1, 1, 0, 0], "{kind:?}");
    }
}

#[test]
fn copies_outside_a_share_and_moves_within_it_are_no_deliveries() {
    let mut steps = guarded_with(action(ActionKind::Copy));
    steps.extend([action(ActionKind::Move), action(ActionKind::Rename)]);
    let mut state = sharing(steps);
    let id = payment(&mut state, 1);
    let changes = [place(&["outside/x"], false), place(&["out/x"], true), place(&["out/y"], true)];
    assert!(finishes(&mut state, id, &changes));
    assert_eq!(gate::own_copies(&state, TransferId(1)), Some(1));
}

#[test]
fn a_rejected_file_stays_unreadable_in_a_share_and_enters_it_in_no_archive() {
    let mut state = with_checked_payment();
    let twin = payment(&mut state, 2);
    state.apply(&operate(twin, EventAction::Reject(decision(&state, twin, 0)))).unwrap();

    let id = batch(&mut state, action(ActionKind::Compress));
    propose(&mut state, id, result("out/all.zip", 9));
    assert_eq!(propose(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left }), STOPPED);

    let id = batch(&mut state, action(ActionKind::Move));
    assert!(finishes(&mut state, id, &[place(&["out/x", "out/y"], true)]));
    let withheld = ["payments/x", "payments/y"].map(|file| state.withheld_in_share(&name("b"), file).is_some());
    assert_eq!(withheld, [false, true]);
}

#[test]
fn a_file_that_a_schedule_shares_before_its_guard_is_unreadable_until_then() {
    let mut state = sharing(Vec::new());
    let steps = [ActionKind::Schedule, ActionKind::Select, ActionKind::Move, ActionKind::Guard].map(action);
    apply(&mut state, [stored("a", "pay1", 1, 1), route("a", "file.scheduled.s", steps.to_vec()), fire(Firing::Now)]);
    let id = claimed(&mut state, 1, 1)[0];
    let select = RunChange::Select { files: vec![(path("pay1"), BlobId(1))], adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(&state, id, select) else { unreachable!() };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);

    change(&mut state, id, place(&["out/x"], true));
    assert!(state.withheld_in_share(&name("b"), "payments/x").is_some());
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    assert!(state.withheld_in_share(&name("b"), "payments/x").is_none());
}

/// The run has copied the upload `pay1` to `out/day/x`, and a `hold` step has then stopped it.
fn held_after_copy() -> (State, EventId) {
    let mut state = sharing([ActionKind::Copy, ActionKind::Guard, ActionKind::Hold].map(action).to_vec());
    let id = arrives(&mut state, "pay1", 1);
    copy_and_hold(&mut state, id);
    (state, id)
}

fn copy_and_hold(state: &mut State, id: EventId) {
    change(state, id, place(&["out/day/x"], false));
    change(state, id, RunChange::Guard(Box::new(with_id("1"))));
    if state.runs.hold(id).is_some() {
        ended(state, id, WorkEnd::Returned);
        assert!(release(state, id, gate::earlier_copies(state, event(state, id)).count));
    }
    change(state, id, RunChange::Hold(HoldRequest { reason: "check".to_owned(), earlier: None, repeats_step: false }));
    ended(state, id, WorkEnd::Returned);
}

#[test]
fn a_copy_that_precedes_its_checks_is_delivered_when_it_becomes_readable() {
    let (state, id) = held_after_copy();
    let mut state = crate::snapshots::golden_state("snapshot-v43-withheld-copy.bin", &state);
    assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 0, 1]);

    assert!(release(&mut state, id, 0));
    assert!(state.withheld_in_share(&name("b"), "payments/day/x").is_none());
    assert_eq!(counts(&so_far(&state)), [0, 1, 1, 0, 0, 0]);
}

#[test]
fn a_copy_that_is_deleted_before_its_checks_is_no_delivery() {
    let (mut state, id) = held_after_copy();
    apply(&mut state, [super::later_runs::remove("a", "out/day/x")]);
    assert!(release(&mut state, id, 0));
    assert_eq!(gate::own_copies(&state, TransferId(1)), Some(0));
    ended(&mut state, id, WorkEnd::Done);
    let undelivered = state.undelivered(super::later_runs::upload(&state));
    assert_eq!(undelivered.map(|why| why.kind), Some(UndeliveredKind::DeliverySkipped));
    assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 1, 0]);
}

#[test]
fn a_rejected_copy_that_was_never_readable_is_no_delivery() {
    let (mut state, id) = held_after_copy();
    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!(transfers::sites_despite_problem(&state, super::later_runs::upload(&state)), [] as [&str; 0]);
    assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 1, 0]);
    assert_eq!(crate::expectations::earlier_uploads(&state, "a"), 0);

    apply(&mut state, [crate::folders::relocate("a", "out/day", "out/old")]);
    let refusal = state.apply(&resubmit(1)).unwrap_err().to_string();
    assert!(refusal.contains("move out/old/x of a out of its shared folder"), "{refusal}");
    apply(&mut state, [crate::folders::relocate("a", "out/old/x", "aside"), resubmit(1)]);
    let id = claimed(&mut state, 1, 1)[0];
    copy_and_hold(&mut state, id);
    assert!(release(&mut state, id, 0));
    assert_eq!(counts(&so_far(&state)), [0, 2, 1, 0, 1, 0]);
}

#[test]
fn a_shared_copy_stays_readable_if_only_its_repetition_is_rejected() {
    for (folder, is_paid, is_awaited) in
        [("none", false, false), ("", false, true), ("out", false, true), ("", true, false)]
    {
        let mut state = sharing(guarded_with(action(ActionKind::Copy)));
        apply(&mut state, [super::later_runs::schedule(folder, vec![send()])]);
        let first = payment(&mut state, 1);
        assert!(finishes(&mut state, first, &[place(&["out/x"], false)]));
        if is_paid {
            let paying = super::later_runs::run_with(&mut state, "pay1");
            assert!(deliver(&mut state, paying));
        }

        apply(&mut state, [resubmit(1)]);
        let second = claimed(&mut state, 1, 1)[0];
        change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
        if state.runs.hold(second).is_none() {
            assert_eq!(propose(&mut state, second, place(&["out/x"], false)), STOPPED);
        }
        ended(&mut state, second, WorkEnd::Returned);
        state.apply(&operate(second, EventAction::Reject(decision(&state, second, 0)))).unwrap();
        assert_eq!(state.withheld_in_share(&name("b"), "payments/x").is_some(), is_awaited, "{folder} {is_paid}");
        assert_eq!(super::later_runs::upload(&state).is_shown_as_rejected(), is_awaited, "{folder} {is_paid}");
    }
}

#[test]
fn a_released_twin_in_a_share_counts_as_delivered_again() {
    let mut state = sharing(guarded_with(action(ActionKind::Copy)));
    let first = payment(&mut state, 1);
    assert!(finishes(&mut state, first, &[place(&["out/x"], false)]));
    let second = payment(&mut state, 2);
    assert!(release(&mut state, second, 1) && finishes(&mut state, second, &[place(&["out/y"], false)]));

    let result = so_far(&state);
    assert_eq!(counts(&result), [0, 2, 1, 1, 0, 0]);
    assert_eq!(result.exceptions[0].earlier, Some(TransferId(1)));
}

#[test]
fn an_account_and_its_share_are_one_destination() {
    for is_share_first in [true, false] {
        let settings = r#"{"type":"copy","account":"b","folder":"{folder}"}"#.to_owned();
        let paths = vec![path("payments/y")];
        let to_account = RunChange::Place { account: Some(name("b")), paths, moves: false, replaces: false };
        let mut ways = [
            (Step::Action { kind: ActionKind::Copy, settings }, [to_account]),
            (action(ActionKind::Copy), [place(&["out/x"], false)]),
        ];
        ways.rotate_left(usize::from(is_share_first));

        let mut state = with_checked_payment();
        for (index, (step, changes)) in ways.into_iter().enumerate() {
            let id = batch(&mut state, step);
            if index == 1 {
                assert!(!finishes(&mut state, id, &changes) && release(&mut state, id, 1), "{is_share_first}");
            }
            assert!(finishes(&mut state, id, &changes), "{is_share_first}");
        }
        let result = so_far(&state);
        assert_eq!(result.total.delivered_again.count, 1, "{is_share_first}");
        assert!(result.exceptions.iter().all(|one| one.earlier.is_none() && !one.reason.contains("repeats transfer")));
    }
}

#[test]
fn a_guarded_file_is_open_until_its_schedule_has_shared_it() {
    for (kind, folder, target) in [
        (ActionKind::Copy, "out", "out/x"),
        (ActionKind::Move, "out", "out/x"),
        (ActionKind::Afterwards, "out", "out/x"),
        (ActionKind::Rename, "{folder}/out", "out/x"),
        (ActionKind::Copy, "{part:1}", "out/x"),
        (ActionKind::Copy, "{part:1}", "outside/x"),
    ] {
        let settings = format!(r#"{{"type":"{}","folder":"{folder}"}}"#, action(kind).kind());
        let step = Step::Action { kind, settings };
        let mut state = sharing(vec![action(ActionKind::Guard)]);
        let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), step.clone()];
        apply(&mut state, [route("a", "file.scheduled.s", steps)]);
        let id = payment(&mut state, 1);
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(counts(&so_far(&state)), [0, 1, 0, 0, 0, 1]);

        let id = batch(&mut state, step);
        let change = if kind == ActionKind::Afterwards {
            let originals = OriginalFate::Moved(vec![path(target)]);
            RunChange::Conclude(Conclusion { originals, results: None, keep_ms: None })
        } else {
            place(&[target], kind != ActionKind::Copy)
        };
        assert!(finishes(&mut state, id, &[change]));
        assert_eq!(counts(&so_far(&state)), [0, 1, 1, 0, 0, 0]);
    }
}

#[test]
fn an_upload_into_a_share_waits_for_the_guard_of_a_schedule() {
    for (folder, is_withheld) in [("out", true), ("in", false)] {
        let mut state = sharing(Vec::new());
        let settings = format!(r#"{{"type":"select","folder":"{folder}"}}"#);
        let select = Step::Action { kind: ActionKind::Select, settings };
        let steps = vec![action(ActionKind::Schedule), select, action(ActionKind::Guard)];
        apply(&mut state, [route("a", "file.scheduled.s", steps), stored("a", "out/x", 1, 1)]);

        assert_eq!(state.withheld_in_share(&name("b"), "payments/x").is_some(), is_withheld);
        assert_eq!(state.withheld_in_share(&name("b"), "payments").is_some(), is_withheld);
        assert!(state.withheld_in_share(&name("a"), "out/x").is_none());
    }
}

pub(super) fn is_withheld(state: &State, file: &str) -> bool {
    state.withheld_in_share(&name("b"), file).is_some()
}

#[test]
fn a_twin_that_has_become_readable_during_a_hold_needs_a_consent() {
    let mut state = sharing(vec![action(ActionKind::Guard), action(ActionKind::Hold)]);
    let first = payment(&mut state, 1);
    let late = HoldRequest { reason: "after the cut-off".to_owned(), earlier: None, repeats_step: false };
    change(&mut state, first, RunChange::Hold(late));
    ended(&mut state, first, WorkEnd::Returned);
    let second = payment(&mut state, 2);
    assert_eq!(gate::earlier_copies(&state, event(&state, first)).count, 0);

    assert!(release(&mut state, second, 1));
    ended(&mut state, second, WorkEnd::Done);
    assert!(gate::has_new_copies(&state, event(&state, first)));
    assert_eq!([0, 1].map(|copies| release(&mut state, first, copies)), [false, true]);
}

#[test]
fn a_duplicate_that_a_schedules_guard_has_held_in_a_share_needs_a_consent() {
    let mut state = with_checked_payment();
    let first = state.file(&name("a"), &path("pay1")).unwrap().clone();
    apply(&mut state, [route("a", "file.received", Vec::new()), stored("a", "pay2", 2, 1)]);
    let steps = [ActionKind::Schedule, ActionKind::Select, ActionKind::Guard].map(action);
    apply(&mut state, [route("a", "file.scheduled.s", steps.to_vec()), fire(Firing::Now)]);
    let id = claimed(&mut state, 1, 1)[0];
    let select = RunChange::Select { files: vec![(path("pay2"), BlobId(2))], adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(&state, id, select) else { unreachable!() };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    ended(&mut state, id, WorkEnd::Returned);

    assert_eq!(state.runs.hold(id).unwrap().earlier, Some(first.transfer));
    assert_eq!([0, 1].map(|copies| release(&mut state, id, copies)), [false, true]);
}

#[test]
fn a_temporary_file_in_a_share_is_unreadable_if_its_sender_has_a_guard() {
    for (steps, expected) in [(vec![action(ActionKind::Guard)], true), (vec![Step::CHECKSUM], false)] {
        let mut state = sharing(steps);
        apply(&mut state, [stored("a", "out/x.filepart", 1, 1)]);
        assert_eq!(is_withheld(&state, "payments/x.filepart"), expected);
    }
}

#[test]
fn an_upload_into_a_share_waits_for_the_guard_of_a_triggers_route() {
    let select = step(ActionKind::Select, r#""folder":"out","names":["*.xml"]"#);
    let include = step(ActionKind::WaitFor, r#""names":["*.xml"],"include":true"#);
    let wait = step(ActionKind::WaitFor, r#""names":["*.xml"]"#);
    let guard = action(ActionKind::Guard);
    for (steps, expected) in
        [([&select, &guard], true), ([&include, &guard], true), ([&guard, &include], false), ([&wait, &guard], false)]
    {
        let selector = Box::new(Selector { names: vec!["*.go".to_owned()], ..Selector::default() });
        let all =
            [Step::When { selector, settings: String::new() }].into_iter().chain(steps.map(Step::clone)).collect();
        let mut state = sharing(Vec::new());
        apply(&mut state, [route("a", "file.received.trigger", all), stored("a", "out/x.xml", 1, 1)]);
        assert_eq!(is_withheld(&state, "payments/x.xml"), expected, "{steps:?}");
    }
}

#[test]
fn a_twins_copy_at_another_member_of_the_share_needs_a_consent() {
    let copy_to = |account: &str| step(ActionKind::Copy, &format!(r#""account":"{account}""#));
    let place_at = |account: &str| {
        [RunChange::Place { account: Some(name(account)), paths: vec![path("x")], moves: false, replaces: false }]
    };
    for (is_member, expected) in [(true, false), (false, true)] {
        let mut state = cluster(guarded_with(copy_to("b")));
        let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("payments", "b", "out")]);
        let groups = StoredSetting::Groups(Vec::from_iter(is_member.then(|| name("readers"))));
        apply(&mut state, [group("readers", vec![folders]), with("c", vec![groups])]);
        let first = payment(&mut state, 1);
        ended(&mut state, first, failed());

        apply(&mut state, [route("a", "file.received", guarded_with(copy_to("c")))]);
        let second = payment(&mut state, 2);
        assert!(release(&mut state, second, 0) && finishes(&mut state, second, &place_at("c")));
        retry(&mut state, first);
        assert_eq!(finishes(&mut state, first, &place_at("b")), expected);
    }
}

#[test]
fn a_file_that_has_entered_a_share_stays_delivered_and_cannot_be_withdrawn() {
    let mut state = sharing(vec![action(ActionKind::Guard), action(ActionKind::Copy), Step::CHECKSUM]);
    let first = payment(&mut state, 1);
    change(&mut state, first, place(&["out/x"], false));
    ended(&mut state, first, failed());
    let second = payment(&mut state, 2);
    assert_eq!(gate::earlier_copies(&state, event(&state, second)).withdrawable, []);

    apply(&mut state, [operate(first, EventAction::Discard)]);
    assert_eq!(counts(&so_far(&state)), [0, 2, 1, 0, 0, 1]);
}

#[test]
fn a_schedule_with_a_guard_leaves_out_a_rejected_file() {
    let mut state = with_checked_payment();
    let twin = payment(&mut state, 2);
    state.apply(&operate(twin, EventAction::Reject(decision(&state, twin, 0)))).unwrap();
    for (kind, expected) in [(ActionKind::Guard, true), (ActionKind::Delete, false)] {
        let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), action(kind)];
        let route = Route { steps, ..Route::default() };
        assert_eq!(holds::is_withheld(&state, TransferId(2), Some(&route)), expected, "{kind:?}");
    }
}

#[test]
fn a_file_is_accepted_only_when_its_schedule_has_shared_it() {
    use crate::outcomes::{answer_route, answered};
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    let share = step(ActionKind::Move, r#""folder":"out""#);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), share.clone()];
    apply(&mut state, [route("a", "file.scheduled.s", steps), answer_route("a")]);
    let id = payment(&mut state, 1);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(answered(&mut state), []);

    let id = batch(&mut state, share);
    assert!(finishes(&mut state, id, &[place(&["out/x"], true)]));
    assert_eq!(answered(&mut state), [outcomes::FileOutcome::Accepted]);
}

#[test]
fn the_fact_of_a_readable_upload_keeps_its_encoding() {
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    let id = arrives(&mut state, "out/x", 1);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
    ended(&mut state, id, WorkEnd::Done);
    let sample = crate::snapshots::golden_state("snapshot-v41-readable.bin", &state);
    let row = format!("{:?}", sample.transfer(TransferId(1)).unwrap());
    assert!(row.contains("kind: Readable"), "{row}");
}

#[test]
fn a_released_twin_that_its_sender_copies_into_a_share_counts_as_delivered_again() {
    for order in [["pay1", "pay2"], ["pay2", "pay1"]] {
        let mut state = with_checked_payment();
        let twin = payment(&mut state, 2);
        assert!(release(&mut state, twin, 1));
        ended(&mut state, twin, WorkEnd::Done);

        for (file, is_repeated) in order.into_iter().zip([false, true]) {
            apply(&mut state, [crate::folders::copy_in("a", file, &format!("out/{file}"))]);
            assert_eq!(so_far(&state).has_repetitions(), is_repeated, "{order:?}");
        }
    }
}

#[test]
fn a_cluster_that_asks_holds_an_original_that_enters_a_share_with_its_result() {
    let moved = || OriginalFate::Moved(vec![path("out/pay")]);
    for (when_in_doubt, upload, originals, passes) in [
        ("ask", "in/pay", moved(), false),
        ("ask", "out/pay", OriginalFate::Kept, false),
        ("ask", "in/pay", OriginalFate::Kept, true),
        ("ask", "in/pay", OriginalFate::Deleted, true),
        ("deliver", "in/pay", moved(), true),
    ] {
        let mut state = sharing([ActionKind::Guard, ActionKind::Convert, ActionKind::Afterwards].map(action).to_vec());
        set_when_in_doubt(&mut state, when_in_doubt);
        let id = arrives(&mut state, upload, 1);
        change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
        change(&mut state, id, result("in/pay.txt", 2));
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left });

        let conclusion = Conclusion { originals, results: Some(vec![path("out/pay.txt")]), keep_ms: None };
        assert_eq!(
            finishes(&mut state, id, &[RunChange::Conclude(conclusion.clone())]),
            passes,
            "{upload}: {conclusion:?}"
        );
    }
}
