//! Runs with a work area: what partners see, what stays afterwards, and when it expires.

use flotilla_model::runs;
use flotilla_model::*;

use crate::automation::{
    action, apply, arrives, change, change_of, cluster, failed, fire, names, operate, refused, result,
};
use crate::common::*;

const DAY_MS: u64 = 86_400_000;

/// A cluster whose route has these steps and then `afterwards`, and the run of the upload `x` with the contents 1.
fn run_of(steps: impl IntoIterator<Item = Step>) -> (State, EventId) {
    let mut state = cluster(steps.into_iter().chain([action(ActionKind::Afterwards)]).collect());
    let event = arrives(&mut state, "x", 1);
    (state, event)
}

fn paths(texts: &[&str]) -> Vec<FilePath> {
    texts.iter().map(|text| path(text)).collect()
}

fn place(to: &[&str], moves: bool) -> RunChange {
    RunChange::Place { account: None, paths: paths(to), moves, replaces: false }
}

fn conclude(originals: OriginalFate, results: Option<&[&str]>, keep_ms: Option<u64>) -> RunChange {
    RunChange::Conclude(Conclusion { originals, results: results.map(paths), keep_ms })
}

fn makes(state: &mut State, event: EventId, results: &[(&str, u128)]) {
    results.iter().for_each(|(file, blob)| change(state, event, result(file, *blob)));
    change(state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
}

fn blob_at(state: &State, file: &str) -> Option<u128> {
    state.file(&name("a"), &path(file)).map(|row| row.blob.0)
}

fn run_paths(state: &State, event: EventId) -> Vec<String> {
    state
        .runs
        .work_files(state.queue.events().get(&event).unwrap())
        .iter()
        .map(|one| one.file.path.to_string())
        .collect()
}

#[test]
fn intermediate_files_are_in_no_folder_and_live_as_long_as_their_run() {
    let (mut state, event) = run_of([ActionKind::Decompress, ActionKind::Rename, ActionKind::Send].map(action));
    let usage = state.files.usage(&name("a"));
    makes(&mut state, event, &[("one", 2), ("one", 3)]);
    assert_eq!(run_paths(&state, event), ["one", "one (2)"]);
    change(&mut state, event, place(&["x", "x"], true));
    assert_eq!(run_paths(&state, event), ["x", "x (2)"]);

    apply(&mut state, [started(1, 9), started(1, 1)]);
    claimed(&mut state, 1, 1);
    ended(&mut state, event, failed());
    assert_eq!(state_name(&state, event), "dead");
    assert_eq!((names(&state, "a"), blob_at(&state, "x")), (vec!["x".to_owned()], Some(1)));
    assert_eq!((state.files.usage(&name("a")), state.contents.len()), (usage, 3));

    apply(&mut state, [operate(event, EventAction::Discard)]);
    assert_eq!((blob_at(&state, "x"), state.contents.len()), (Some(1), 1));
}

#[test]
fn a_kept_result_takes_the_name_of_its_deleted_original_but_of_no_other_file() {
    let (mut state, event) = run_of([action(ActionKind::Decompress)]);
    apply(&mut state, [stored("a", "other", 9, 1)]);
    makes(&mut state, event, &[("x", 2), ("other", 3)]);
    change(&mut state, event, conclude(OriginalFate::Deleted, Some(&["x", "other"]), None));
    assert_eq!(["x", "other", "other (2)"].map(|file| blob_at(&state, file)), [Some(2), Some(9), Some(3)]);
    assert_eq!(run_paths(&state, event), ["x", "other (2)"]);
}

#[test]
fn a_file_that_is_put_onto_its_own_path_is_not_lost() {
    let moved = || action(ActionKind::Move);
    for (steps, changes) in [
        (vec![action(ActionKind::Copy)], vec![place(&["x"], false)]),
        (vec![moved()], vec![place(&["x"], true)]),
        (vec![moved(), moved()], vec![place(&["y"], true), place(&["x"], true)]),
        (vec![action(ActionKind::Copy), moved()], vec![place(&["x"], false), place(&["y"], true)]),
        (vec![action(ActionKind::Rename), moved()], vec![place(&["y"], true), place(&["x"], true)]),
    ] {
        let (mut state, event) = run_of(steps.clone());
        changes.into_iter().for_each(|one| change(&mut state, event, one));
        change(&mut state, event, conclude(OriginalFate::Deleted, None, None));
        assert_eq!(blob_at(&state, "x"), Some(1), "{steps:?}");
    }
    for ending in
        [conclude(OriginalFate::Deleted, Some(&["x"]), None), conclude(OriginalFate::Moved(paths(&["x"])), None, None)]
    {
        let (mut state, event) = run_of([]);
        change(&mut state, event, ending);
        assert_eq!(names(&state, "a"), ["x"]);
    }
}

#[test]
fn without_a_work_area_delete_leaves_only_a_copy_onto_itself() {
    for (copy, expected) in [("x", ["x"]), ("y", ["y"])] {
        let mut state = cluster([ActionKind::Copy, ActionKind::Delete].map(action).to_vec());
        let event = arrives(&mut state, "x", 1);
        change(&mut state, event, place(&[copy], false));
        change(&mut state, event, RunChange::Delete);
        assert_eq!(names(&state, "a"), expected);
    }
}

#[test]
fn a_newer_upload_is_not_taken_for_the_original() {
    for fate in [OriginalFate::Deleted, OriginalFate::Moved(paths(&["y"])), OriginalFate::Kept] {
        let (mut state, event) = run_of([]);
        apply(&mut state, [stored("a", "x", 2, 1)]);
        change(&mut state, event, conclude(fate, None, Some(1000)));
        assert_eq!((names(&state, "a").len(), blob_at(&state, "x"), runs::pending_expiries(&state)), (1, Some(2), 0));
    }
}

#[test]
fn selected_originals_are_moved_although_the_run_works_on_a_result() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let upload = arrives(&mut state, "x", 1);
    ended(&mut state, upload, WorkEnd::Done);
    let steps = [ActionKind::Select, ActionKind::Compress, ActionKind::Afterwards].map(action).to_vec();
    apply(&mut state, [crate::automation::route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let event = claimed(&mut state, 1, 1)[0];
    change(&mut state, event, RunChange::Select { files: vec![(path("x"), BlobId(1))], adds: false });
    makes(&mut state, event, &[("x.zip", 2)]);
    change(&mut state, event, conclude(OriginalFate::Moved(paths(&["sent"])), None, None));
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!((names(&state, "a").len(), blob_at(&state, "sent"), state.contents.len()), (1, Some(1), 1));
}

#[test]
fn nothing_changes_if_a_result_cannot_be_kept() {
    let (mut state, event) = run_of([action(ActionKind::Decompress)]);
    makes(&mut state, event, &[("one", 2), ("one/two", 3)]);
    let ending = change_of(&state, event, conclude(OriginalFate::Deleted, Some(&["one", "one/two"]), Some(1000)));
    let digest = state.digest();
    assert!(matches!(state.apply(&ending), Err(Rejection::Files(ParentIsFile { .. }))));
    assert_eq!(state.digest(), digest);
}

#[test]
fn only_the_kept_version_expires_and_its_deletion_is_recorded() {
    let (mut state, event) = run_of([action(ActionKind::Decompress)]);
    makes(&mut state, event, &[("one", 2), ("two", 3)]);
    change(&mut state, event, conclude(OriginalFate::Kept, Some(&["one", "two"]), Some(DAY_MS)));
    ended(&mut state, event, WorkEnd::Done);
    assert!(state.next_deadline_ms().is_some_and(|at_ms| at_ms <= state.clock_ms() + DAY_MS));
    apply(&mut state, [stored("a", "two", 4, 1)]);
    passes(&mut state, DAY_MS - 1);
    assert_eq!(names(&state, "a"), ["one", "two", "x"]);
    passes(&mut state, 1);
    state.check_invariants().unwrap();
    assert_eq!((names(&state, "a").len(), blob_at(&state, "two"), runs::pending_expiries(&state)), (1, Some(4), 0));
    let deleted = state.tracking.activity().values().filter(|row| row.kind == ActivityKind::Delete);
    assert_eq!(deleted.map(|row| row.path.as_str()).collect::<Vec<_>>(), ["x", "one"]);
}

#[test]
fn many_expiries_take_several_ticks() {
    let (mut state, event) = run_of([action(ActionKind::Decompress)]);
    let files: Vec<String> = (0..300).map(|number| format!("r{number}")).collect();
    for (file, blob) in files.iter().zip(2..) {
        state.apply(&change_of(&state, event, result(file, blob))).unwrap();
    }
    makes(&mut state, event, &[]);
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    change(&mut state, event, conclude(OriginalFate::Deleted, Some(&files), Some(1000)));
    ended(&mut state, event, WorkEnd::Done);
    passes(&mut state, 1000);
    assert_eq!(names(&state, "a").len(), 300 - 256);
    passes(&mut state, 0);
    assert!(names(&state, "a").is_empty());
}

#[test]
fn expiries_of_replaced_files_do_not_pile_up() {
    let mut state = cluster(vec![action(ActionKind::Afterwards)]);
    for blob in 1..50 {
        let event = arrives(&mut state, "x", blob);
        change(&mut state, event, conclude(OriginalFate::Kept, None, Some(DAY_MS)));
        ended(&mut state, event, WorkEnd::Done);
    }
    assert_eq!(runs::pending_expiries(&state), 1);
}

#[test]
fn a_result_is_held_for_its_scan_and_returns_from_the_quarantine_to_the_work_area() {
    let steps = || [action(ActionKind::Decrypt), Step::Scan { scanner: name("scanner") }];
    let (mut state, event) = run_of(steps());
    makes(&mut state, event, &[("plain", 2)]);
    assert!(state.contents.is_held(BlobId(2)));
    change(&mut state, event, refused(2));
    ended(&mut state, event, failed());
    assert!(state.contents.is_held(BlobId(2)));
    apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(2), releases: true })]);
    assert_eq!((names(&state, "a"), run_paths(&state, event)), (vec!["x".to_owned()], vec!["plain".to_owned()]));
    assert!(!state.contents.is_held(BlobId(2)));

    let (mut state, event) = run_of(steps());
    makes(&mut state, event, &[("plain", 2)]);
    apply(&mut state, [operate(event, EventAction::Cancel)]);
    assert_eq!((state.files.quarantine().len(), state.contents.len()), (0, 1));
}

#[test]
fn a_renamed_original_returns_from_the_quarantine_under_its_own_name() {
    let (mut state, event) = run_of([action(ActionKind::Rename), Step::Scan { scanner: name("scanner") }]);
    change(&mut state, event, place(&["y"], true));
    change(&mut state, event, refused(1));
    ended(&mut state, event, failed());
    assert!(names(&state, "a").is_empty());
    apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases: true })]);
    assert_eq!((names(&state, "a"), run_paths(&state, event)), (vec!["x".to_owned()], vec!["y".to_owned()]));
}

#[test]
fn a_run_whose_file_another_run_has_taken_over_has_no_originals() {
    let (mut state, first) = run_of([action(ActionKind::WaitFor)]);
    let second = arrives(&mut state, "y", 2);
    change(&mut state, first, RunChange::Select { files: vec![(path("y"), BlobId(2))], adds: true });
    assert_eq!(
        [first, second].map(|event| state.runs.originals(state.queue.events().get(&event).unwrap()).len()),
        [2, 0]
    );
}

#[test]
fn an_awaited_file_is_an_original_but_a_result_is_not() {
    let (mut state, event) = run_of([ActionKind::Decrypt, ActionKind::WaitFor].map(action));
    makes(&mut state, event, &[("plain", 2)]);
    apply(&mut state, [stored("a", "y", 3, 1)]);
    change(&mut state, event, RunChange::Select { files: vec![(path("y"), BlobId(3))], adds: true });
    let originals = state.runs.originals(state.queue.events().get(&event).unwrap());
    assert_eq!(originals.into_iter().map(|one| one.path).collect::<Vec<_>>(), paths(&["x", "y"]));
}

#[test]
fn a_retry_with_a_route_that_has_no_work_area_starts_again() {
    let steps = [ActionKind::Decrypt, ActionKind::Send].map(action);
    let (mut state, event) = run_of(steps.clone());
    makes(&mut state, event, &[("plain", 2)]);
    ended(&mut state, event, failed());
    let route = crate::automation::route("a", "file.received", steps.to_vec());
    apply(&mut state, [route, operate(event, EventAction::RetryWithCurrentRoute)]);
    assert_eq!((state.queue.events().get(&event).unwrap().next_step, state.contents.len()), (0, 1));
}

/// Adds rows to the tables of work areas. Event 2 is leased, and `automation::fill` has left it a result.
pub(crate) fn fill(state: &mut State) {
    let files = state.runs.work_files(state.queue.events().get(&EventId(2)).unwrap());
    let own: Vec<&str> = files.iter().map(|one| one.file.path.as_str()).collect();
    change(state, EventId(2), place(&own, false));
    change(state, EventId(2), conclude(OriginalFate::Kept, Some(&own), Some(DAY_MS)));
}

#[test]
fn a_failure_step_must_not_show_decrypted_files_to_their_partner() {
    use ActionKind::{Afterwards, Decompress, Decrypt, Move, Send};
    for (first, receiver, expected) in [(Decrypt, "a", true), (Decrypt, "b", false), (Decompress, "a", false)] {
        let mut state = cluster(vec![action(first), action(Send), action(Afterwards), Step::OnFailure, action(Move)]);
        let event = arrives(&mut state, "x", 1);
        makes(&mut state, event, &[("plain", 2)]);
        let exposes = |state: &State| {
            let run = state.queue.events().get(&event).unwrap();
            let source = state.runs.work_files(run).remove(0);
            runs::exposes_decrypted_file(state, run, &source, &WorkFile { account: name(receiver), ..source.clone() })
        };
        assert!(!exposes(&state));
        ended(&mut state, event, failed());
        assert_eq!(exposes(&state), expected, "{first:?} {receiver}");
    }
}
