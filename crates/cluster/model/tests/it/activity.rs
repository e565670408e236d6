//! Partner activity and its effects: a file that its receiver has not fetched is not replaced.

use crate::audit::reloaded;
use crate::common::*;
use crate::folders::{begin, relocate};
use flotilla_model::*;

pub(crate) fn downloaded(account: &str, file: &str, blob: u128, at_ms: u64) -> Activity {
    Activity {
        account: name(account),
        kind: ActivityKind::Download,
        protocol: Protocol::Https,
        remote: "192.0.2.7".to_owned(),
        path: file.to_owned(),
        target: None,
        bytes: 10,
        fetched: Some(BlobId(blob)),
        failure: None,
        at_ms,
        login: None,
        client: None,
        file: None,
    }
}

fn record(state: &mut State, rows: Vec<Activity>, now_ms: u64) {
    state.apply(&RecordActivity { rows, now_ms }.into()).unwrap();
    state.check_invariants().unwrap();
}

fn publish(state: &mut State, event: u64) -> Outcome {
    let command = Command::Runs(PublishFile(PublishFile {
        event: EventId(event),
        attempt: 1,
        node: NodeId(1),
        session: SessionId(1),
        target_account: name("b"),
        target_path: path("in/x.csv"),
        now_ms: CREATED_MS,
    }));
    let outcome = state.apply(&command).unwrap();
    state.check_invariants().unwrap();
    outcome
}

fn published_as(file: &str) -> Outcome {
    Outcome::PublishedAs { path: path(file) }
}

#[test]
fn rows_are_limited_by_age_and_by_count() {
    let mut state = three_nodes();
    let rows = || vec![downloaded("b", "x", 1, CREATED_MS)];
    state.apply(&begin()).unwrap();
    state.apply(&stored("b", "x", 1, 1)).unwrap();
    record(&mut state, rows(), CREATED_MS);
    assert_eq!(state.file(&name("b"), &path("x")).unwrap().fetched_ms, Some(CREATED_MS));
    record(&mut state, vec![downloaded("nobody", "x", 1, CREATED_MS)], CREATED_MS);
    assert_eq!(state.tracking.activity().len(), 1, "an account that is gone does nothing");

    state.apply(&set(parameter_names::MAX_ACTIVITY, 3)).unwrap();
    record(&mut state, vec![downloaded("b", "y", 2, CREATED_MS + 5); 5], CREATED_MS + 5);
    assert_eq!(state.tracking.activity().len(), 3);
    state.apply(&set(parameter_names::ACTIVITY_RETENTION, 3600)).unwrap();
    let later_ms = CREATED_MS + 3_600_006;
    state.apply(&Command::Tick { now_ms: later_ms }).unwrap();
    assert!(state.tracking.activity().is_empty(), "also when nobody does anything");
    record(&mut state, vec![downloaded("b", "z", 2, later_ms)], later_ms);
    assert_eq!(state.tracking.activity().len(), 1);
}

#[test]
fn a_download_counts_although_its_file_was_renamed_before_the_record() {
    for (from, to, new_path) in [("out/x", "out/x.done", "out/x.done"), ("out", "done", "done/x")] {
        for (blob, batches) in [(1, &[&[0, 1][..]][..]), (1, &[&[0], &[1]]), (1, &[&[1], &[0]]), (2, &[&[0, 1]])] {
            let mut state = three_nodes();
            state.apply(&begin()).unwrap();
            let upgrade = state.use_formats(Release::newest(), "", CREATED_MS);
            crate::automation::apply(&mut state, [upgrade, stored("b", "out/x", 1, 1), relocate("b", from, to)]);
            let rename = Activity {
                kind: ActivityKind::Rename,
                target: Some(to.to_owned()),
                fetched: None,
                ..downloaded("b", from, 0, CREATED_MS)
            };
            let rows = [downloaded("b", "out/x", blob, CREATED_MS), rename];
            for batch in batches {
                record(&mut state, batch.iter().map(|index: &usize| rows[*index].clone()).collect(), CREATED_MS);
            }
            let fetched_ms = state.file(&name("b"), &path(new_path)).unwrap().fetched_ms;
            assert_eq!(fetched_ms, (blob == 1).then_some(CREATED_MS), "{from} {batches:?}");
        }
    }
}

#[test]
fn an_unfetched_file_is_kept_and_the_new_file_gets_a_numbered_name() {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    for blob in 1..=4 {
        state.apply(&stored("a", &format!("{blob}/x.csv"), blob, 1)).unwrap();
    }
    assert_eq!(claimed(&mut state, 1, 4).len(), 4);
    assert_eq!(publish(&mut state, 1), published_as("in/x.csv"));
    assert_eq!(publish(&mut state, 2), published_as("in/x (2).csv"));
    assert_eq!(publish(&mut state, 2), Outcome::Done, "the same again");
    record(&mut state, vec![downloaded("b", "in/x.csv", 1, CREATED_MS)], CREATED_MS);
    assert_eq!(publish(&mut state, 3), published_as("in/x.csv"));
    assert_eq!(publish(&mut state, 4), published_as("in/x (3).csv"));
    let at = |file: &str| state.file(&name("b"), &path(file)).unwrap().blob.0;
    assert_eq!([at("in/x.csv"), at("in/x (2).csv"), at("in/x (3).csv")], [3, 2, 4]);
}

#[test]
fn a_step_can_be_set_to_replace_unfetched_files() {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    let steps = vec![Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: true }];
    state.apply(&Command::put_file_route(name("a"), steps)).unwrap();
    for blob in 1..=2 {
        state.apply(&stored("a", "x.csv", blob, 1)).unwrap();
    }
    assert_eq!(claimed(&mut state, 1, 2).len(), 2);
    assert_eq!((publish(&mut state, 1), publish(&mut state, 2)), (Outcome::Done, Outcome::Done));
    let files: Vec<_> =
        state.files.files_after(Some(&name("b")), None).map(|(_, path, file)| (path, file.blob.0)).collect();
    assert_eq!(files, [(path("in/x.csv"), 2)]);
}

fn with_room_for(records: u64) -> State {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    state.apply(&set(parameter_names::MAX_ACTIVITY, records)).unwrap();
    state
}

#[test]
fn a_flooding_account_displaces_only_its_own_rows() {
    let mut state = with_room_for(100);
    record(&mut state, vec![downloaded("b", "x", 1, CREATED_MS); 20], CREATED_MS);
    let refused = Activity {
        kind: ActivityKind::Login,
        failure: Some("wrong password".to_owned()),
        ..downloaded("b", "", 1, CREATED_MS)
    };
    for (flood, rows) in [(downloaded("a", "y", 2, CREATED_MS), 100), (refused, 110)] {
        let mut copy = reloaded(&state);
        for state in [&mut state, &mut copy] {
            record(state, vec![flood.clone(); 500], CREATED_MS);
        }
        assert_eq!(state.digest(), copy.digest());
        let own = state.tracking.activity().values().filter(|row| row.path == "x").count();
        assert_eq!(
            (own, state.tracking.activity().len(), state.tracking.activity().last().unwrap().1),
            (20, rows, &flood)
        );
    }
}

#[test]
fn long_rows_are_truncated_and_counted_by_size() {
    let mut state = with_room_for(100);
    record(&mut state, vec![downloaded("a", "short", 1, CREATED_MS); 100], CREATED_MS);
    let long = Activity { failure: Some("ä".repeat(9000)), ..downloaded("a", &"x".repeat(9000), 1, CREATED_MS) };
    record(&mut state, vec![long; 30], CREATED_MS);
    assert_eq!(state.tracking.activity().len(), 20);
    for row in state.tracking.activity().values() {
        assert!(row.path.len() == 4096 && row.path.ends_with('…') && row.failure.as_ref().unwrap().len() <= 512);
    }
}

fn refused(kind: ActivityKind, share: &str, who: &str) -> Activity {
    Activity { kind, fetched: None, failure: Some("refused".to_owned()), ..downloaded(share, who, 0, CREATED_MS) }
}

#[test]
fn a_flood_of_refusals_displaces_only_its_own_rows() {
    for (downloads, rows) in [(20, 100), (90, 100), (100, 110)] {
        let mut state = with_room_for(100);
        record(&mut state, vec![downloaded("a", "x", 1, CREATED_MS); downloads], CREATED_MS);
        let few = [refused(ActivityKind::Login, "a", ""), refused(ActivityKind::OtherLogin, "a", "administrator a")];
        record(&mut state, few.to_vec(), CREATED_MS);
        let flood = (0..500).map(|number| refused(ActivityKind::OtherLogin, "unknown", &format!("guess{number}")));
        record(&mut state, flood.collect(), CREATED_MS);
        let kept = state.tracking.activity().values().filter(|row| !row.is_refusal()).count();
        assert_eq!((kept, state.tracking.activity().len()), (downloads, rows));
        assert!(few.iter().all(|row| state.tracking.activity().values().any(|kept| kept == row)));
        assert_eq!(state.tracking.activity().last().unwrap().1.who(), "guess499");
        assert_eq!(reloaded(&state).digest(), state.digest());
    }
}

#[test]
fn a_failure_reason_cannot_forge_the_attempt_count() {
    for (attempts, reason) in
        [(1, "wrong password"), (37, "wrong password"), (1, "9 attempts: x"), (2, "9 attempts: x")]
    {
        let failure = Some(Activity::failure_of(attempts, reason));
        assert_eq!(Activity { failure, ..refused(ActivityKind::Login, "a", "") }.attempts(), attempts);
    }
}
