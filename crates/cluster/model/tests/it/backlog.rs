//! Work that is proportional to a folder, a run or a table is spread over several commands, and survives a restart in between.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, fire, hold, operate, refused};
use crate::common::*;
use crate::folders::sent;
use crate::limits::{before_the_upgrade, copy, make, reloaded, relocate, remove};

pub(crate) const SMALL: fn() -> Limits =
    || Limits { counted_at_once: 4, backlog_per_command: 2, backlog_per_tick: 8, ..Limits::default() };

/// Ticks until the backlog is empty, and compares a node that restarts before each tick with one that keeps running. Returns the number of
/// ticks.
pub(crate) fn work_off(state: &mut State) -> usize {
    let mut ticks = 0;
    while state.has_backlog() {
        assert_eq!(state.next_deadline_ms().map(|at_ms| at_ms <= state.clock_ms()), Some(true));
        let mut restarted = reloaded(state);
        restarted.set_limits(SMALL());
        passes(state, 0);
        passes(&mut restarted, 0);
        assert_eq!((restarted.digest(), state.check_invariants()), (state.digest(), Ok(())));
        ticks += 1;
    }
    ticks
}

fn with_folder(mut state: State, files: u128) -> State {
    state.set_limits(SMALL());
    apply(&mut state, (1..=files).map(|blob| sent("b", &format!("d/{}/{blob}", blob % 3), blob, 5)));
    state
}

/// Adds a row to each table of snapshot version 17. Node 3 is about to leave.
pub(crate) fn fill(state: &mut State) {
    state.set_limits(Limits { backlog_per_command: 1, ..SMALL() });
    let holds = |node| Command::Contents(ReplicaAdded { blob: BlobId(3000), node: NodeId(node) });
    apply(state, [remove("f"), holds(3), Command::Members(RemoveMember { node: NodeId(3), now_ms: CREATED_MS })]);
    // Switching four eyes on has ended the earlier tokens.
    let token = Sha256([19; 32]);
    let created_by = "root".to_owned();
    let now_ms = state.clock_ms();
    apply(
        state,
        [Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms: now_ms + 60_000,
            created_by,
            now_ms,
            host: None,
        })],
    );
    apply(
        state,
        [
            admit(4, Some(token)),
            Command::Members(SetMemberLeaving { node: NodeId(4), is_leaving: true, now_ms: CREATED_MS }),
        ],
    );
}

#[test]
fn the_contents_of_a_removed_folder_are_freed_gradually() {
    let mut state = with_folder(cluster(Vec::new()), 42);
    apply(&mut state, [remove("d")]);
    assert_eq!((state.files.len(), state.contents.len()), (0, 40));
    assert_eq!((work_off(&mut state), state.contents.len()), (5, 0));
}

#[test]
fn an_uncounted_copy_keeps_its_contents_if_the_original_is_removed() {
    let mut state = with_folder(cluster(Vec::new()), 42);
    apply(&mut state, [copy("d", "e"), copy("e/0", "f"), remove("d"), remove("e")]);
    work_off(&mut state);
    assert_eq!((state.files.len(), state.contents.len()), (14, 14));
}

#[test]
fn large_copies_wait_while_the_backlog_is_long() {
    let mut state = with_folder(cluster(Vec::new()), 42);
    state.set_limits(Limits { uncounted_references: 40, ..SMALL() });
    apply(&mut state, [copy("d", "e"), copy("d", "f")]);
    assert_eq!(state.apply(&copy("d", "g")), Err(Rejection::BacklogFull));
    apply(&mut state, [make("small"), copy("d/0/3", "small/3"), copy("small", "other"), remove("e")]);
    work_off(&mut state);
    apply(&mut state, [copy("d", "g")]);
}

#[test]
fn a_single_part_upload_keeps_its_contents_during_a_folder_recount() {
    for state in [cluster(Vec::new()), before_the_upgrade()] {
        let mut state = with_folder(state, 8);
        for number in 0..7 {
            apply(&mut state, [copy("d", "twin"), relocate("twin", &format!("d/t{number}"))]);
        }
        apply(&mut state, [open_upload("a", 1, "x", 10), append("a", 1, 0, 50, 10, 1), remove("d")]);
        assert!(state.has_backlog());
        apply(&mut state, [finish_upload("a", 1, "x", 10, 50)]);
        state.set_limits(Limits::default());
        while state.has_backlog() {
            passes(&mut state, 0);
        }
        state.check_invariants().unwrap();
        assert_eq!(state.contents.iter().map(|(blob, _)| *blob).collect::<Vec<_>>(), [BlobId(50)]);
    }
}

#[test]
fn a_removed_member_is_dropped_from_the_holder_lists_gradually() {
    let mut state = with_folder(cluster(Vec::new()), 42);
    let named = |state: &State| state.contents.values().filter(|row| row.holders.contains(&NodeId(2))).count();
    apply(&mut state, [Command::Members(RemoveMember { node: NodeId(2), now_ms: CREATED_MS })]);
    assert_eq!(named(&state), 40);
    // The former member's copy does not count, so the remaining holder is the last one.
    let only_holder = Rejection::Members(OnlyHolder { node: NodeId(1), contents: 42 });
    assert_eq!(state.apply(&RemoveMember { node: NodeId(1), now_ms: CREATED_MS }.into()), Err(only_holder));
    apply(&mut state, [Command::Contents(ReplicaLost { blob: BlobId(42), node: NodeId(1) })]);
    work_off(&mut state);
    assert!(state.contents.values().all(|row| row.holders == [NodeId(1)]));
}

#[test]
fn other_names_of_a_refused_file_are_hidden_and_then_removed() {
    let mut state = with_folder(cluster(vec![Step::CHECKSUM]), 200);
    apply(&mut state, [hold("b"), stored("b", "x", 500, 1), relocate("x", "z/x")]);
    let event = claimed(&mut state, 1, 1)[0];
    change(&mut state, event, refused(500));
    assert_eq!((state.files.len(), state.list_folder(&name("b"), "z", None).count()), (201, 0));
    assert!(work_off(&mut state) > 1);
    assert_eq!((state.files.len(), state.files.quarantine().len()), (200, 1));
}

#[test]
fn other_accounts_are_searched_only_for_a_refused_file_that_has_left_its_own() {
    for (target, has_history, is_searched) in [("z/x", true, false), ("share/x", true, true), ("z/x", false, true)] {
        let mut state = cluster(vec![Step::CHECKSUM]);
        let begin = Command::History(BeginHistory { now_ms: state.clock_ms() });
        apply(&mut state, has_history.then_some(begin));
        state.set_limits(SMALL());
        let share = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("share", "c", "z")]);
        let member = crate::account_settings::with("b", vec![StoredSetting::Groups(vec![name("dealers")])]);
        apply(&mut state, [account("c"), crate::account_settings::group("dealers", vec![share]), member, hold("b")]);
        apply(&mut state, (1..=200).map(|blob| sent("c", &format!("d/{blob}"), blob, 5)));
        apply(&mut state, [stored("b", "x", 500, 1), relocate("x", target)]);
        let event = claimed(&mut state, 1, 1)[0];
        change(&mut state, event, refused(500));
        assert_eq!(work_off(&mut state) > 1, is_searched, "{target}");
        assert_eq!((state.files.len(), state.files.quarantine().len()), (200, 1), "{target}");
    }
}

/// A run in account `a` that has selected these files, none of which started it.
pub(crate) fn run_of(state: &mut State, blobs: std::ops::Range<u128>) -> EventId {
    apply(state, blobs.clone().map(|blob| stored("a", &blob.to_string(), blob, 1)).chain([fire(Firing::Now)]));
    let event = claimed(state, 1, 1)[0];
    let files = blobs.map(|blob| (path(&blob.to_string()), BlobId(blob))).collect();
    change(state, event, RunChange::Select { files, adds: false });
    event
}

#[test]
fn reports_of_a_large_run_reach_all_its_transfers_in_order() {
    let mut state = with_folder(cluster(Vec::new()), 0);
    let event = run_of(&mut state, 1..21);
    let node = NodeId(1);
    let session = SessionId(1);
    let worker = WorkerId(1);
    for (attempt, end) in [(1, WorkEnd::Returned), (2, WorkEnd::Done)] {
        let kind = "send".to_owned();
        let result = StepResult::Succeeded { detail: String::new() };
        let steps = vec![StepReport { step: 0, kind, attempt, node, worker, started_ms: 1, duration_us: 1, result }];
        let results = vec![WorkResult { event, attempt, worker, steps, end }];
        apply(&mut state, [Command::Queue(Complete { node, session, results, now_ms: CREATED_MS })]);
        claimed(&mut state, 1, 1);
    }
    assert!(state.transfers.values().filter(|row| row.steps.is_empty()).count() > 10);
    work_off(&mut state);
    let attempts = |row: &Transfer| row.steps.iter().map(|report| report.attempt).collect::<Vec<_>>();
    assert_eq!(state.transfers.values().map(attempts).collect::<Vec<_>>(), vec![[1, 2]; 20]);
}

#[test]
fn the_reports_of_a_run_do_not_wait_for_a_walk_over_all_blobs() {
    for has_history in [false, true] {
        let mut state = with_folder(cluster(Vec::new()), 400);
        let begin = Command::History(BeginHistory { now_ms: state.clock_ms() });
        apply(&mut state, has_history.then_some(begin));
        let event = run_of(&mut state, 501..521);
        apply(&mut state, [Command::Members(RemoveMember { node: NodeId(2), now_ms: CREATED_MS })]);
        let node = NodeId(1);
        let session = SessionId(1);
        let worker = WorkerId(1);
        let attempt = 1;
        let kind = "send".to_owned();
        let result = StepResult::Succeeded { detail: String::new() };
        let steps = vec![StepReport { step: 0, kind, attempt, node, worker, started_ms: 1, duration_us: 1, result }];
        let results = vec![WorkResult { event, attempt, worker, steps, end: WorkEnd::Done }];
        apply(&mut state, [Command::Queue(Complete { node, session, results, now_ms: CREATED_MS })]);
        while transfers::has_waiting_notes(&state) {
            passes(&mut state, 0);
        }
        let is_walking = |state: &State| state.contents.values().any(|row| row.holders.contains(&NodeId(2)));
        assert_eq!(is_walking(&state), has_history);
        work_off(&mut state);
        assert!(!is_walking(&state));
    }
}

#[test]
fn one_command_finishes_runs_only_up_to_a_file_limit() {
    let mut state = cluster(Vec::new());
    state.set_limits(Limits { ended_run_files: 5, ..SMALL() });
    let events = [1..6, 6..11].map(|blobs| {
        let event = run_of(&mut state, blobs);
        ended(&mut state, event, crate::automation::failed());
        event
    });
    let discard =
        Command::Queue(ChangeEvents { events: events.into(), action: EventAction::Discard, now_ms: CREATED_MS });
    let refused = vec![(events[1], Rejection::BacklogFull)];
    assert_eq!(state.apply(&discard), Ok(Outcome::EventsChanged { changed: 1, refused }));
    apply(&mut state, [operate(events[1], EventAction::Discard)]);
    assert!(state.queue.events().is_empty());
}

#[test]
fn numbering_fills_gaps_and_continues_after_earlier_files() {
    let mut state = cluster(vec![action(ActionKind::Move)]);
    apply(&mut state, [stored("b", "y", 1, 1), stored("b", "y (3)", 2, 1)]);
    for blob in 3..6 {
        let event = arrives(&mut state, "x", blob);
        let place = RunChange::Place { account: Some(name("b")), paths: vec![path("y")], moves: true, replaces: false };
        change(&mut state, event, place);
    }
    let blobs = ["y (2)", "y (4)", "y (5)"].map(|file| state.file(&name("b"), &path(file)).unwrap().blob.0);
    assert_eq!(blobs, [3, 4, 5]);
}

#[test]
fn idempotency_keys_of_a_removed_account_are_ignored_until_deleted() {
    let mut state = with_folder(cluster(Vec::new()), 0);
    let keyed = |number: u8| NewEvent { idempotency_key: key(&number.to_string()), ..new_event("unrouted") };
    published(&mut state, "b", 1, (10..50).map(keyed).collect());
    apply(&mut state, [Command::Partners(RemoveAccount { name: name("b") }), account("b")]);
    assert!(state.queue.idempotency_keys().len() > 30);
    let new = published(&mut state, "b", 1, vec![keyed(49)]);
    work_off(&mut state);
    assert_eq!(state.queue.idempotency_keys().values().map(|row| row.event).collect::<Vec<_>>(), new);
}
