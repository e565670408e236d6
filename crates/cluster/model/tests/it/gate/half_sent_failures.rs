//! A step after `on-failure` that has sent only some parts of a file.

use flotilla_model::reconciliation::{Addressee, ExceptionKind};

use super::failure_steps::{fail, without_guard};
use super::later_runs::{remove, report};
use super::*;

/// A run of the schedule has unpacked its parts, and has failed.
fn fail_with_parts(state: &mut State, blobs: impl IntoIterator<Item = u128>) -> EventId {
    let id = super::many_receivers::select_part(state, "a", "pay");
    unpack_and_fail(state, id, blobs);
    id
}

fn unpack_and_fail(state: &mut State, id: EventId, blobs: impl IntoIterator<Item = u128>) {
    for (number, blob) in blobs.into_iter().enumerate() {
        let RunChange::HoldResult { mut result, holders } = result(&format!("p{number}"), blob) else { unreachable!() };
        result.file.sha256 = Sha256([blob as u8; 32]);
        propose(state, id, RunChange::HoldResult { result, holders });
    }
    change(state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
    fail(state, id);
}

fn with_schedule() -> (State, Vec<Step>) {
    let mut state = cluster(Vec::new());
    let mut steps = [ActionKind::Schedule, ActionKind::Select, ActionKind::Decompress].map(action).to_vec();
    steps.extend(without_guard(send()));
    apply(&mut state, [stored("a", "pay", 1, 1), route("a", "file.scheduled.s", steps.clone())]);
    (state, steps)
}

/// The failure step has sent only the first of two parts.
fn with_half_sent_parts() -> (State, EventId, Vec<Step>) {
    let (mut state, steps) = with_schedule();
    let id = fail_with_parts(&mut state, [2, 3]);
    send_file(&mut state, id, 0);
    ended(&mut state, id, failed());
    (state, id, steps)
}

#[test]
fn the_next_run_completes_the_parts_of_a_failure_step() {
    let (mut state, id, _) = with_half_sent_parts();
    apply(&mut state, [operate(id, EventAction::Discard), remove("a", "p0"), remove("a", "p1")]);
    let id = fail_with_parts(&mut state, [258, 259]);
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [STOPPED, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);

    let day = report(&state);
    let site = &day.destinations[&Addressee::Site("site".to_owned())];
    assert_eq!([site.delivered_once.count, site.still_open.count], [1, 0]);
    assert!(!day.has_repetitions());
}

#[test]
fn a_sent_part_is_remembered_for_as_long_as_its_archive_waits() {
    let (mut state, id, _) = with_half_sent_parts();
    apply(&mut state, [operate(id, EventAction::Discard), remove("a", "p0"), remove("a", "p1")]);
    passes(&mut state, 60_000);
    let id = fail_with_parts(&mut state, [258, 259]);
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [STOPPED, Outcome::Done]);
}

#[test]
fn a_part_that_a_release_sends_under_a_new_name_is_a_repetition() {
    let (mut state, id, _) = with_half_sent_parts();
    apply(&mut state, [operate(id, EventAction::Discard)]);
    // The first parts are still in the folder, so these get numbered names.
    let id = fail_with_parts(&mut state, [4, 5]);
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1));
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
    assert!(report(&state).has_repetitions());
}

/// The normal `send` of [`with_schedule`], and its first failure step.
const MAIN: u32 = 3;
const FIRST: u32 = 5;

/// Retries the run with these failure steps, and lets it fail again.
fn correct(state: &mut State, id: EventId, steps: &[Step], failure_steps: &[Step]) {
    apply(state, [route("a", "file.scheduled.s", [&steps[..FIRST as usize], failure_steps].concat())]);
    assert!(resume(state, id, EventAction::RetryWithCurrentRoute));
    fail(state, id);
}

fn send_at(state: &mut State, id: EventId, step: u32, position: u32) {
    for reached in [DeliveryState::InDoubt, DeliveryState::Delivered] {
        let sent = RunChange::Deliveries { files: vec![(position, reached)] };
        let Command::Runs(ChangeRun(command)) = change_of(state, id, sent) else { unreachable!() };
        assert_eq!(state.apply(&Command::Runs(ChangeRun(ChangeRun { step, ..command }))), Ok(Outcome::Done));
    }
}

/// The deliveries to the failure step's site that have happened once, happened again, ended or are open.
fn at_site(state: &State) -> [u64; 4] {
    let day = report(state);
    let site = &day.destinations[&Addressee::Site("site".to_owned())];
    [site.delivered_once.count, site.delivered_again.count, site.ended.count, site.still_open.count]
}

#[test]
fn a_corrected_failure_step_completes_its_delivery() {
    let other = step(ActionKind::Send, r#""site":"other""#);
    for failure_steps in [vec![send()], vec![other, send()]] {
        let (mut state, id, steps) = with_half_sent_parts();
        let index = FIRST + failure_steps.len() as u32 - 1;
        correct(&mut state, id, &steps, &failure_steps);
        if index != FIRST {
            state = crate::snapshots::golden_state("snapshot-v43-kept-failure-steps.bin", &state);
        }
        assert_eq!(Vec::from_iter(state.runs.deliveries(id, index).delivered()), [0]);
        assert_eq!(at_site(&state), [0, 0, 0, 1]);

        send_at(&mut state, id, index, 1);
        assert_eq!(at_site(&state), [1, 0, 0, 0]);
    }
}

#[test]
fn a_second_failure_step_does_not_take_over_the_delivery() {
    let (mut state, id, steps) = with_half_sent_parts();
    correct(&mut state, id, &steps, &[step(ActionKind::Send, r#""site":"site","folder":"new""#), send()]);
    assert!(!deliver(&mut state, id) && release(&mut state, id, 1));
    send_at(&mut state, id, FIRST, 0);
    send_at(&mut state, id, FIRST, 1);
    assert_eq!(at_site(&state), [0, 1, 0, 1]);
}

#[test]
fn a_payment_that_two_failure_steps_bring_into_one_folder_is_a_repetition() {
    let renamed = step(ActionKind::Send, r#""site":"site","name":"{name}.new""#);
    for failure_steps in [[renamed.clone(), send()], [send(), renamed]] {
        let mut steps = vec![action(ActionKind::Guard), action(ActionKind::Decompress), Step::CHECKSUM];
        steps.extend(without_guard(send()));
        let mut state = cluster(steps.clone());
        let id = payment(&mut state, 1);
        unpack_and_fail(&mut state, id, [2, 3]);
        send_file(&mut state, id, 0);
        ended(&mut state, id, failed());

        apply(&mut state, [route("a", "file.received", [&steps[..FIRST as usize], &failure_steps].concat())]);
        assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute));
        fail(&mut state, id);
        let mut arrivals = 1;
        for index in [FIRST, FIRST + 1] {
            if gate::is_closed(&state, event(&state, id), index, state.clock_ms()) {
                let ask = RunChange::AskGate { now_ms: state.clock_ms() };
                super::same_folder::propose_at(&mut state, id, index, ask);
                ended(&mut state, id, WorkEnd::Returned);
                let is_held = state.runs.hold(id).is_some();
                assert!(if is_held { release(&mut state, id, 9) } else { claimed(&mut state, 1, 1) == [id] });
            }
            let known = state.runs.deliveries(id, index);
            for position in (0..2).filter(|position| known.state_of(*position) != DeliveryState::Delivered) {
                send_at(&mut state, id, index, position);
                arrivals += 1;
            }
        }
        assert!(arrivals > 2);
        assert!(report(&state).has_repetitions(), "{failure_steps:?}");
    }
}

#[test]
fn a_renamed_failure_step_repeats_the_parts_of_the_former() {
    let renamed = step(ActionKind::Send, r#""site":"site","name":"{name}.new""#);
    let log = Step::Log { message: "failed".to_owned() };
    for failure_steps in [vec![renamed.clone()], vec![log, renamed]] {
        let (mut state, id, steps) = with_half_sent_parts();
        let index = FIRST + failure_steps.len() as u32 - 1;
        correct(&mut state, id, &steps, &failure_steps);
        assert_eq!(at_site(&state), [0, 0, 1, 0]);

        let sent = RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] };
        let Command::Runs(ChangeRun(command)) = change_of(&state, id, sent) else { unreachable!() };
        assert_eq!(state.apply(&Command::Runs(ChangeRun(ChangeRun { step: index, ..command }))), Ok(STOPPED));
        ended(&mut state, id, WorkEnd::Returned);
        assert!(release(&mut state, id, 1));
        send_at(&mut state, id, index, 0);
        send_at(&mut state, id, index, 1);
        assert_eq!(at_site(&state), [0, 1, 1, 0], "step {index}");
    }
}

#[test]
fn a_release_for_one_file_of_a_batch_does_not_cover_the_retry_of_another() {
    let mut state = cluster(Vec::new());
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send(), Step::OnFailure, send()];
    apply(&mut state, [stored("a", "one", 1, 1), stored("a", "two", 2, 1), route("a", "file.scheduled.s", steps)]);
    let id = super::many_receivers::select_parts(&mut state, "a", &["one", "two"]);
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
    fail(&mut state, id);
    assert!(!deliver(&mut state, id) && release(&mut state, id, 1));
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);

    retry(&mut state, id);
    assert_eq!(send_file(&mut state, id, 1), STOPPED);
}

#[test]
fn the_missing_parts_are_listed_if_the_run_succeeds() {
    let (mut state, id, _) = with_half_sent_parts();
    retry(&mut state, id);
    (0..2).for_each(|position| send_at(&mut state, id, MAIN, position));
    ended(&mut state, id, WorkEnd::Done);

    assert_eq!(at_site(&state), [0, 0, 1, 0]);
    let day = report(&state);
    let [line] = day.exceptions.as_slice() else { panic!("{:?}", day.exceptions) };
    assert_eq!(line.kind, ExceptionKind::Skipped);
    assert!(line.reason.ends_with("a part of the file has arrived"), "{}", line.reason);
    // The sender's file has reached its main site.
    assert!(line.for_sender().is_none());
}

#[test]
fn a_failure_step_that_is_skipped_for_a_quarantine_stays_unfinished() {
    let (mut state, id, mut steps) = with_half_sent_parts();
    steps.insert(3, Step::Scan { scanner: name("scanner") });
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute));
    propose(&mut state, id, RunChange::Scanned { refused: vec![(BlobId(3), "a virus".to_owned())] });
    fail(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(at_site(&state), [0, 0, 0, 1]);
    assert!(!gate::is_finished_fallback(&state, event(&state, id), FIRST + 1));
}

#[test]
fn a_failure_step_with_more_parts_than_a_row_lists_counts_when_it_ends() {
    for (sent, expected) in [(201, [0, 0, 1, 0]), (202, [1, 0, 0, 0])] {
        let (mut state, _) = with_schedule();
        let id = fail_with_parts(&mut state, 2..204);
        (0..sent).for_each(|position| assert_eq!(send_file(&mut state, id, position), Outcome::Done));
        ended(&mut state, id, failed());

        retry(&mut state, id);
        (0..202).for_each(|position| send_at(&mut state, id, MAIN, position));
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(at_site(&state), expected);
    }
}
