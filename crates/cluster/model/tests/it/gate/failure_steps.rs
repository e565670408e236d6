//! The steps after `on-failure`, when a run fails again.

use flotilla_model::runs::SendFollowUp;

use super::*;

fn with_trigger() -> Step {
    step(ActionKind::Send, r#""site":"site","trigger":"{name}.ok""#)
}

pub(super) fn without_guard(fallback: Step) -> Vec<Step> {
    vec![step(ActionKind::Send, r#""site":"main""#), Step::OnFailure, fallback]
}

/// Leaves the event leased at its failure step.
pub(super) fn fail(state: &mut State, id: EventId) {
    ended(state, id, failed());
    assert_eq!(claimed(state, 1, 1), [id]);
}

/// Finishes the mails of a link, which would be claimed before the run.
fn send_mails(state: &mut State) {
    claimed(state, 1, 10).into_iter().for_each(|mail| ended(state, mail, WorkEnd::Done));
}

fn send_trigger(state: &mut State, id: EventId) {
    let files = vec![(SendFollowUp::Trigger.position(0, 1), DeliveryState::Delivered)];
    assert_eq!(propose(state, id, RunChange::Deliveries { files }), Outcome::Done);
}

/// The failure step has delivered the file, and its trigger has failed.
fn owing_trigger() -> (State, EventId) {
    let mut state = cluster(without_guard(with_trigger()));
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    propose(&mut state, id, RunChange::TakeNumbers { pattern: "{counter}".to_owned(), count: 1 });
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
    assert!(!gate::is_finished_fallback(&state, event(&state, id), 2));
    ended(&mut state, id, failed());
    (state, id)
}

#[test]
fn a_file_without_a_guard_passes_each_copying_failure_step_once() {
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    let copy = step(ActionKind::Copy, r#""account":"b""#);
    let relocation = step(ActionKind::Move, r#""account":"b""#);
    for fallback in [send(), with_trigger(), publish, copy, relocation, action(ActionKind::Share)] {
        let mut state = crate::links::cluster(without_guard(fallback.clone()));
        let id = arrives(&mut state, "pay", 2);
        fail(&mut state, id);
        assert!(deliver(&mut state, id), "{fallback:?}");
        send_mails(&mut state);
        let row = state.transfer(event(&state, id).file().unwrap().transfer).unwrap();
        assert_eq!(transfers::sites_despite_problem(&state, row).len(), 1, "{fallback:?}");

        retry(&mut state, id);
        fail(&mut state, id);
        assert!(gate::is_finished_fallback(&state, event(&state, id), 2), "{fallback:?}");
    }
}

#[test]
fn a_failure_step_continues_with_the_trigger_that_it_owes() {
    let (state, id) = owing_trigger();
    let mut state = crate::snapshots::golden_state("snapshot-v43-failure-work.bin", &state);
    for _ in 0..2 {
        retry(&mut state, id);
        fail(&mut state, id);
        assert!(!gate::is_finished_fallback(&state, event(&state, id), 2));
        assert!(!gate::is_closed(&state, event(&state, id), 2, state.clock_ms()));
        assert_eq!(Vec::from_iter(state.runs.deliveries(id, 2).delivered()), [0]);
        assert_eq!(state.runs.step_progress(id, 2).first_number, Some(1));
        ended(&mut state, id, failed());
    }

    retry(&mut state, id);
    fail(&mut state, id);
    send_trigger(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);
    retry(&mut state, id);
    fail(&mut state, id);
    assert!(gate::is_finished_fallback(&state, event(&state, id), 2));
}

/// Retries the run with these failure steps, and lets it fail again.
fn fail_with(state: &mut State, id: EventId, failure_steps: &[Step]) {
    let mut steps = without_guard(failure_steps[0].clone());
    steps.extend_from_slice(&failure_steps[1..]);
    apply(state, [route("a", "file.received", steps)]);
    assert!(resume(state, id, EventAction::RetryWithCurrentRoute));
    fail(state, id);
}

#[test]
fn a_correction_that_moves_a_failure_step_keeps_its_work() {
    let other = step(ActionKind::Send, r#""site":"other""#);
    let (mut state, id) = owing_trigger();
    fail_with(&mut state, id, &[other.clone(), step(ActionKind::Send, r#""site":"site","trigger":"{name}.go""#)]);
    assert_eq!(state.runs.deliveries(id, 2), Deliveries::default());
    assert_eq!(Vec::from_iter(state.runs.deliveries(id, 3).delivered()), [0]);
    ended(&mut state, id, WorkEnd::Done);
    retry(&mut state, id);
    fail(&mut state, id);
    assert!(gate::is_finished_fallback(&state, event(&state, id), 3));

    let mut state = cluster(without_guard(send()));
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
    let mut changed = state.clone();
    fail_with(&mut state, id, &[other.clone(), send()]);
    assert_eq!([2, 3].map(|step| gate::is_finished_fallback(&state, event(&state, id), step)), [false, true]);

    fail_with(&mut changed, id, &[other, step(ActionKind::Send, r#""site":"site","folder":"new""#)]);
    assert!(!gate::is_finished_fallback(&changed, event(&changed, id), 3));
    assert!(gate::is_closed(&changed, event(&changed, id), 3, changed.clock_ms()));
}

#[test]
fn a_retry_is_held_before_the_folder_that_a_failure_step_has_served() {
    let send_to = |folder: &str| step(ActionKind::Send, &format!(r#""site":"site","folder":"{folder}""#));
    let place = |kind, folder: &str| step(kind, &format!(r#""account":"b","folder":"{folder}""#));
    let publish = |folder: &str| Step::Publish { account: name("b"), folder: folder.to_owned(), replaces: true };
    let cases = [
        (send(), send(), true),
        (send_to("in/"), send_to("in"), true),
        (send_to("in"), step(ActionKind::Send, r#""site":"site","folder":"in","name":"{name}.new""#), true),
        (send_to("acme"), send_to("{account}"), true),
        (send_to("failed"), send(), false),
        (publish("in"), publish("in"), true),
        (publish("in"), place(ActionKind::Copy, "in"), true),
        (publish("in"), place(ActionKind::Move, "in"), true),
        (publish("failed"), place(ActionKind::Move, "in"), false),
    ];
    for (fallback, promoted, is_held) in cases {
        let mut state = cluster(without_guard(fallback.clone()));
        let id = arrives(&mut state, "pay", 1);
        fail(&mut state, id);
        assert!(deliver(&mut state, id));
        if state.file(&name("b"), &path("in/pay")).is_some() {
            apply(&mut state, [super::later_runs::remove("b", "in/pay")]);
        }

        apply(&mut state, [route("a", "file.received", vec![promoted.clone()])]);
        assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute));
        assert_eq!(!deliver(&mut state, id), is_held, "{fallback:?} {promoted:?}");
        assert!(!is_held || (release(&mut state, id, 1) && deliver(&mut state, id)), "{promoted:?}");
    }
}

#[test]
fn a_failure_step_is_held_before_the_folder_that_a_normal_step_has_served() {
    let other_folder = step(ActionKind::Send, r#""site":"site","folder":"failed""#);
    for (fallback, is_served, is_held) in [(send(), true, true), (send(), false, false), (other_folder, true, false)] {
        let mut state = cluster([vec![send()], without_guard(fallback.clone())].concat());
        let id = arrives(&mut state, "pay", 1);
        if is_served {
            assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        }
        fail(&mut state, id);
        assert_eq!(!deliver(&mut state, id), is_held, "{fallback:?} {is_served}");
        assert!(!is_held || (release(&mut state, id, 1) && deliver(&mut state, id)));
    }
}

#[test]
fn a_released_second_move_is_a_repetition() {
    let relocation = step(ActionKind::Move, r#""account":"b","folder":"in""#);
    let mut state = cluster(without_guard(relocation.clone()));
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
    apply(&mut state, [super::later_runs::remove("b", "x"), route("a", "file.received", vec![relocation])]);
    assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute));
    assert!(!deliver(&mut state, id) && release(&mut state, id, 1) && deliver(&mut state, id));
    assert!(super::later_runs::report(&state).has_repetitions());
}

#[test]
fn a_payment_is_not_moved_into_the_folder_that_has_its_copy() {
    let [relocation, copy] =
        [ActionKind::Move, ActionKind::Copy].map(|kind| step(kind, r#""account":"b","folder":"in""#));
    let mut state = cluster(vec![action(ActionKind::Guard), relocation, Step::OnFailure, copy]);
    let id = payment(&mut state, 1);
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
    retry(&mut state, id);
    assert!(!deliver(&mut state, id));
}

#[test]
fn a_corrected_copy_reaches_its_new_account() {
    let mut state = cluster(without_guard(step(ActionKind::Copy, r#""account":"b""#)));
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
    apply(&mut state, [account("c")]);
    fail_with(&mut state, id, &[step(ActionKind::Copy, r#""account":"c""#)]);
    assert!(!gate::is_finished_fallback(&state, event(&state, id), 2));
}

#[test]
fn a_link_to_a_corrected_address_is_not_skipped() {
    let mut state = crate::links::cluster(without_guard(step(ActionKind::Share, r#""to":["an@example.org"]"#)));
    let id = arrives(&mut state, "pay", 2);
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
    send_mails(&mut state);
    fail_with(&mut state, id, &[step(ActionKind::Share, r#""to":["ann@example.org"]"#)]);
    assert!(!gate::is_finished_fallback(&state, event(&state, id), 2));
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
}

#[test]
fn two_failure_steps_may_copy_a_file_to_one_account() {
    let copy = step(ActionKind::Copy, r#""account":"b""#);
    let mut state = cluster([without_guard(copy.clone()), vec![copy]].concat());
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    for target in ["x/pay", "y/pay"] {
        assert!(!gate::is_finished_fallback(&state, event(&state, id), event(&state, id).next_step));
        let place =
            RunChange::Place { account: Some(name("b")), paths: vec![path(target)], moves: false, replaces: false };
        change(&mut state, id, place);
        assert!(state.file(&name("b"), &path(target)).is_some(), "{target}");
    }
}

#[test]
fn two_runs_that_wait_for_the_triggers_of_each_other_name_the_way_out() {
    let mut state =
        cluster(vec![step(ActionKind::Send, r#""site":"main","trigger":"go""#), Step::OnFailure, with_trigger()]);
    let first = arrives(&mut state, "first", 1);
    fail(&mut state, first);
    send_file(&mut state, first, 0);
    ended(&mut state, first, failed());

    let second = arrives(&mut state, "second", 2);
    propose(&mut state, second, RunChange::NameAtSite { site: "main".to_owned(), first: 0, paths: vec![path("x")] });
    for reached in [DeliveryState::InDoubt, DeliveryState::Delivered] {
        propose(&mut state, second, RunChange::Deliveries { files: vec![(0, reached)] });
    }
    fail(&mut state, second);
    assert!(matches!(send_file(&mut state, second, 0), Outcome::Stopped { wait: Some(_) }));

    retry(&mut state, first);
    propose(&mut state, first, RunChange::NameAtSite { site: "main".to_owned(), first: 0, paths: vec![path("x")] });
    let outcome = propose(&mut state, first, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    assert!(
        matches!(&outcome, Outcome::Stopped { wait: Some(reason) } if reason.contains("cancel one")),
        "{outcome:?}"
    );
}

#[test]
fn a_failure_step_stays_finished_if_the_next_one_moves_the_file() {
    let mut state = cluster([without_guard(send()), vec![action(ActionKind::Move)]].concat());
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    send_file(&mut state, id, 0);
    let place = RunChange::Place { account: None, paths: vec![path("failed/pay")], moves: true, replaces: false };
    let Command::Runs(ChangeRun(command)) = change_of(&state, id, place) else { unreachable!() };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 3, ..command }))]);
    ended(&mut state, id, WorkEnd::Done);

    retry(&mut state, id);
    fail(&mut state, id);
    assert!(gate::is_finished_fallback(&state, event(&state, id), 2));
}

#[test]
fn a_later_file_of_the_same_name_waits_for_the_trigger_of_a_failure_step() {
    let (mut state, _) = owing_trigger();
    let later = arrives(&mut state, "later", 2);
    fail(&mut state, later);
    assert!(matches!(send_file(&mut state, later, 0), Outcome::Stopped { wait: Some(_) }));
}

#[test]
fn another_form_of_the_file_needs_a_consent_at_a_failure_step() {
    for is_finished in [false, true] {
        let mut state = cluster([vec![action(ActionKind::Decompress)], without_guard(with_trigger())].concat());
        let id = arrives(&mut state, "pay.gz", 1);
        fail(&mut state, id);
        send_file(&mut state, id, 0);
        ended(&mut state, id, if is_finished { WorkEnd::Done } else { failed() });

        retry(&mut state, id);
        propose(&mut state, id, result("pay", 2));
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
        fail(&mut state, id);
        assert!(!gate::is_finished_fallback(&state, event(&state, id), 3));
        assert!(!deliver(&mut state, id));
        assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    }
}

#[test]
fn the_next_run_of_a_schedule_leaves_out_what_the_failure_steps_have_sent() {
    let mut state = cluster(Vec::new());
    let steps = [vec![action(ActionKind::Schedule), action(ActionKind::Select)], without_guard(send())].concat();
    apply(&mut state, [stored("a", "pay", 1, 1), route("a", "file.scheduled.s", steps)]);
    for expected in [Outcome::Done, STOPPED] {
        let id = super::many_receivers::select_part(&mut state, "a", "pay");
        fail(&mut state, id);
        assert_eq!(send_file(&mut state, id, 0), expected);
        assert!(state.runs.hold(id).is_none());
        ended(&mut state, id, WorkEnd::Done);
        apply(&mut state, [operate(id, EventAction::Discard)]);
    }

    // A completed run has finished the file, so the next one takes it for a new one.
    let id = super::many_receivers::select_part(&mut state, "a", "pay");
    assert!(deliver(&mut state, id));
    let id = super::many_receivers::select_part(&mut state, "a", "pay");
    fail(&mut state, id);
    assert!(deliver(&mut state, id));
}

#[test]
fn a_resubmission_takes_a_file_without_a_guard_to_the_failure_steps_again() {
    let mut state = cluster(without_guard(send()));
    let mut id = arrives(&mut state, "pay", 1);
    for _ in 0..2 {
        fail(&mut state, id);
        assert!(deliver(&mut state, id));
        apply(&mut state, [crate::guards::resubmit(1)]);
        id = claimed(&mut state, 1, 1)[0];
    }
}

#[test]
fn a_payment_that_fails_again_is_not_published_again_by_its_failure_steps() {
    let fallback = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    let mut state = cluster(vec![action(ActionKind::Guard), send(), Step::OnFailure, fallback]);
    let id = payment(&mut state, 1);
    for expected in [vec!["pay1"], Vec::new(), Vec::new()] {
        ended(&mut state, id, failed());
        while claimed(&mut state, 1, 1) == [id] {
            deliver(&mut state, id);
        }
        assert_eq!(crate::automation::names(&state, "b"), expected);
        apply(
            &mut state,
            expected.iter().map(|file| RemoveFile { account: name("b"), path: path(file), expected: None }.into()),
        );
        retry(&mut state, id);
    }
}

#[test]
fn a_further_failure_is_reported_although_the_last_report_has_failed() {
    let to_both = step(ActionKind::Send, r#""sites":["site","copy"]"#);
    let mut state = cluster(vec![to_both, Step::OnFailure, action(ActionKind::Notify)]);
    let run = arrives(&mut state, "pay", 1);
    for delivery in crate::destinations::start(&mut state, run) {
        ended(&mut state, delivery, failed());
        assert_eq!(claimed(&mut state, 1, 1), [run]);
        assert_eq!(event(&state, run).next_step, 2);
        ended(&mut state, run, failed());
    }
    assert_eq!(claimed(&mut state, 1, 1), []);
}
