//! Files that overtake each other, or fail, after a step has put them into another account.

use super::later_runs::{remove, run_with, schedule, upload};
use super::*;

fn publish(state: &mut State, id: EventId) {
    if matches!(event(state, id).route.steps[0], Step::Publish { .. }) {
        assert!(deliver(state, id));
        return;
    }
    let incarnation = state.partners.accounts().get(&name("b")).unwrap().incarnation();
    let file = PublishedFile { position: 0, account: name("b"), incarnation, path: path("x"), replaces: false };
    change(state, id, RunChange::Publish { files: vec![file], starts_route: false });
    ended(state, id, WorkEnd::Done);
}

fn download(blob: u128) -> Command {
    RecordActivity { rows: vec![crate::activity::downloaded("b", "x", blob, CREATED_MS)], now_ms: CREATED_MS }.into()
}

#[test]
fn an_older_file_replaces_no_newer_one_that_was_downloaded() {
    let plain = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    for step in [plain, action(ActionKind::Publish)] {
        let mut state = cluster(vec![step.clone()]);
        let older = arrives(&mut state, "x", 1);
        let newer = arrives(&mut state, "x", 2);
        publish(&mut state, newer);
        apply(&mut state, [download(2)]);
        publish(&mut state, older);

        let blobs = ["x", "x (2)"].map(|file| state.file(&name("b"), &path(file)).map(|row| row.blob));
        assert_eq!(blobs, [Some(BlobId(2)), Some(BlobId(1))], "{step:?}");
    }
}

#[test]
fn an_overtaken_file_is_skipped_unless_it_is_a_payment() {
    let replacing = Step::Publish { account: name("b"), folder: String::new(), replaces: true };
    for is_guarded in [false, true] {
        let steps = if is_guarded { guarded_with(replacing.clone()) } else { vec![replacing.clone()] };
        let mut state = cluster(steps);
        let [older, newer] = [1, 2].map(|blob| {
            let id = arrives(&mut state, "x", blob);
            if is_guarded {
                change(&mut state, id, RunChange::Guard(Box::new(with_id(&blob.to_string()))));
            }
            id
        });
        assert!(deliver(&mut state, newer) && deliver(&mut state, older));

        let blobs = ["x", "x (2)"].map(|file| state.file(&name("b"), &path(file)).map(|row| row.blob));
        assert_eq!(blobs, [Some(BlobId(2)), is_guarded.then_some(BlobId(1))]);
        assert_eq!(state.undelivered(upload(&state)).is_some(), !is_guarded);
    }
}

#[test]
fn a_failed_file_says_that_another_account_has_it() {
    let mut state = cluster(vec![step(ActionKind::Copy, r#""account":"b""#), send()]);
    let id = arrives(&mut state, "x", 1);
    let copy = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves: false, replaces: false };
    change(&mut state, id, copy);
    ended(&mut state, id, failed());
    assert_eq!(transfers::sites_despite_problem(&state, upload(&state)), ["another account"]);
}

#[test]
fn each_run_that_gives_a_file_to_an_account_is_listed() {
    let mut state = cluster(Vec::new());
    let copying = schedule("", vec![step(ActionKind::Copy, r#""account":"b""#)]);
    apply(&mut state, [copying, stored("a", "x", 1, 1)]);
    for runs in 1..=3 {
        let id = run_with(&mut state, "x");
        assert!(deliver(&mut state, id));
        apply(&mut state, [remove("b", "x")]);
        assert_eq!(deliveries_of(&state, upload(&state)).len(), runs);
    }
}
