//! The stored forms of arrivals, and their absence in older formats. The REST crate crosses the ways in with the reactions.

use flotilla_model::transfers;
use flotilla_model::*;

use crate::account_settings::with;
use crate::automation::{action, apply, change, cluster, failed, fire, operate, route};
use crate::common::*;

fn when(pattern: &str) -> Step {
    let selector = Box::new(Selector { names: vec![pattern.to_owned()], ..Selector::default() });
    Step::When { selector, settings: "{}".to_owned() }
}

fn file(account: &str, text: &str, blob: u128, condition: PutCondition) -> FileStored {
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored(account, text, blob, 1) else { unreachable!() };
    FileStored { condition, ..file }
}

fn as2(text: &str, blob: u128) -> Command {
    let file = file("a", text, blob, PutCondition::MustNotExist);
    let arrival =
        As2Arrival { partner: name("shop"), message_id: blob.to_string(), protection: String::new(), receipt: None };
    let file = StoreFile { account_created_ms: None, client_modified_ms: None, file, login: None };
    Command::As2(As2Command::StoreAs2Message(Box::new(StoreAs2Message { file, arrival, receipt_url: None })))
}

fn place_in_b(state: &mut State) {
    let event = claimed(state, 1, 1)[0];
    let paths = vec![path("out/x.csv")];
    change(state, event, RunChange::Place { account: Some(name("b")), paths, moves: false, replaces: false });
    ended(state, event, WorkEnd::Done);
}

/// Two files that wait, two AS2 files of one name that go to `b`, and an append by `b`.
fn bring_files(state: &mut State) {
    apply(state, [stored("a", "x.txt", 1, 1), stored("a", "x.tmp", 2, 1), as2("x.csv", 3)]);
    place_in_b(state);
    apply(state, [as2("x.csv", 4)]);
    if state.formats() >= Release::parse("0.10").unwrap() {
        place_in_b(state);
    }
    let append = file("b", "log", 6, PutCondition::Extends(Some(Sha256([5; 32]))));
    apply(state, [stored("b", "log", 5, 1), Command::from(append)]);
}

/// A state with each form that release 0.10 has added for arrivals.
fn filled() -> State {
    let mut state = cluster(vec![when("x.csv"), action(ActionKind::Send)]);
    let files = ExpectedFiles { names: vec!["x.csv".to_owned()], count: 9, ..ExpectedFiles::default() };
    let key = daily();
    let expectation = Box::new(Expectation { files, ..Expectation::default() });
    apply(
        &mut state,
        [
            Command::Expectations(PutExpectation { key, expectation, expected_version: None, now_ms: CREATED_MS }),
            with("b", vec![StoredSetting::UnroutedFiles(Some(UnroutedFiles::Refuse))]),
        ],
    );
    bring_files(&mut state);
    apply(&mut state, [set(parameter_names::MAX_TRANSFERS, 5), stored("a", "x.csv", 7, 1)]);
    let event = claimed(&mut state, 1, 1)[0];
    ended(&mut state, event, failed());
    apply(&mut state, [operate(event, EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) })]);
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Done);
    let steps = [ActionKind::Schedule, ActionKind::Select, ActionKind::Select].map(action).into();
    apply(&mut state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let event = claimed(&mut state, 1, 1)[0];
    change(&mut state, event, RunChange::Select { files: vec![(path("x.csv"), BlobId(7))], adds: false });
    state
}

fn daily() -> ExpectationKey {
    ExpectationKey { owner: ExpectationOwner::Account(name("a")), name: name("daily") }
}

#[test]
fn the_rows_of_arrivals_stay_readable() {
    let sample = crate::snapshots::golden_state("snapshot-v26-arrivals.bin", &filled());
    for state in [sample, filled()] {
        state.check_invariants().unwrap();
        let row = |id| state.transfer(TransferId(id)).unwrap();
        let kinds = [1, 2, 7].map(|id| row(id).undelivered().unwrap().kind);
        assert_eq!((kinds, transfers::waiting_transfers(&state).len()), (UndeliveredKind::ALL, 2));
        let numbered = row(4);
        let receiver = &row(4).receivers()[0];
        assert_eq!([numbered.path.as_str(), numbered.sent_as().as_str()], ["x (2).csv", "x.csv"]);
        assert_eq!((receiver.path.as_str(), &receiver.sent_as), ("out/x (2).csv", &Some(path("out/x.csv"))));
        assert_eq!((receiver.length, receiver.at_ms, row(6).brought_bytes()), (14, CREATED_MS, 1));
        let figures = state.transfers.monthly_figures(&name("a"), Month::containing(CREATED_MS));
        assert_eq!((figures.undelivered.files, figures.unnamed.files), (2, 1));
        assert!(state.tracking.activity().values().map(|row| row.kind).eq([ActivityKind::Receive; 2]));
        let is_undelivered =
            |entry: &FeedEntry| matches!(entry.fact, FeedFact::Transfer { change: TransferChange::Undelivered, .. });
        assert!(
            state.tracking.feed().values().any(is_undelivered)
                && state.expectations.watches().contains(&(name("a"), daily()))
        );
        assert_eq!(state.settings_of(&name("b")).unrouted_files(), Some(UnroutedFiles::Refuse));
    }
}

#[test]
fn nothing_new_is_recorded_with_the_formats_of_release_0_9() {
    let mut state = three_nodes();
    let upgrade = state.use_formats(Release::parse("0.9").unwrap(), "test", CREATED_MS);
    apply(&mut state, [upgrade, route("a", "file.received", vec![when("x.csv"), action(ActionKind::Send)])]);
    bring_files(&mut state);
    assert!(state.transfers.values().all(|row| row.arrival == Sparse::default()));
    assert!(state.queue.events().is_empty() && state.tracking.activity().is_empty());
    assert_eq!(crate::limits::reloaded(&state).digest(), state.digest());
}

#[test]
fn files_from_before_the_upgrade_are_recognised_and_take_their_route_after_a_rename() {
    let mut state = three_nodes();
    let upgrade = state.use_formats(Release::parse("0.9").unwrap(), "test", CREATED_MS);
    apply(&mut state, [upgrade, route("a", "file.received", vec![when("x.csv"), action(ActionKind::Send)])]);
    bring_files(&mut state);
    let upgrade = state.raising_commands(CREATED_MS + 1);
    apply(&mut state, upgrade);
    let waiting =
        |state: &State| transfers::waiting_files(state).map(|(row, _)| row.path.to_string()).collect::<Vec<_>>();
    assert_eq!(waiting(&state), ["x (2).csv", "x.tmp", "x.txt"]);
    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS + 2)).unwrap();
    assert_eq!(waiting(&state), ["x (2).csv", "x.tmp", "x.txt"]);
    let account = name("a");
    let from = path("x.txt");
    let to = path("new/x.csv");
    apply(
        &mut state,
        [Command::Files(MoveEntry(MoveEntry {
            account,
            from,
            to,
            replaces: Replaces::File,
            now_ms: CREATED_MS,
            expected: None,
            source_sha256: None,
        }))],
    );
    assert_eq!((waiting(&state).len(), state.queue.events().len()), (2, 1));
}

fn moved(from: &str, to: &str) -> Command {
    Command::Files(MoveEntry(MoveEntry {
        account: name("a"),
        from: path(from),
        to: path(to),
        replaces: Replaces::File,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    }))
}

fn when_in(folder: &str) -> Step {
    let selector = Box::new(Selector { folder: folder.to_owned(), ..Selector::default() });
    Step::When { selector, settings: "{}".to_owned() }
}

#[test]
fn a_large_folder_cannot_bring_files_into_the_folder_of_a_route() {
    let mut state = cluster(vec![when_in("in/pay"), action(ActionKind::Send)]);
    for blob in 1..=1001 {
        state.apply(&stored("a", &format!("day/pay/{blob}"), blob, 1)).unwrap();
    }
    for (from, to) in [("day", "in"), ("day", "in/pay"), ("day/pay", "in/pay/today")] {
        let answer = state.apply(&moved(from, to));
        assert!(matches!(answer, Err(Rejection::Routes(NotRouted { .. }))), "{to}: {answer:?}");
    }
    apply(&mut state, [moved("day/pay", "in"), moved("in", "old")]);
    while state.has_backlog() {
        passes(&mut state, 1);
    }
    assert!(state.transfers.values().all(|row| row.path.as_str().starts_with("old/")));
}

#[test]
fn a_folder_is_refused_like_its_file() {
    let mut state = cluster(vec![when_in("in"), action(ActionKind::Send)]);
    let checking = route("a", "file.received.check", vec![when_in("check"), action(ActionKind::Decompress)]);
    apply(&mut state, [checking, stored("a", "check/day/pay", 1, 1)]);
    let of_file = state.apply(&moved("check/day/pay", "in/pay")).unwrap_err();
    assert_eq!(state.apply(&moved("check/day", "in")), Err(of_file));
}

#[test]
fn a_folder_moves_only_if_the_queue_has_room_for_all_its_files() {
    let mut state = cluster(vec![when_in("in"), action(ActionKind::Send)]);
    apply(&mut state, (1..=3).map(|blob| stored("a", &format!("day/{blob}"), blob, 1)));
    apply(&mut state, [set(parameter_names::MAX_EVENTS, 2)]);
    assert_eq!(state.apply(&moved("day", "in")), Err(Rejection::Queue(QueueFull { limit: 2 })));

    apply(&mut state, [set(parameter_names::MAX_EVENTS, 3), moved("day", "in")]);
    assert_eq!(state.queue.events().len(), 3);
}

#[test]
fn waiting_files_without_a_row_are_counted_until_they_go() {
    const ROWS_MAX: u128 = 10_000;
    let remove = |file: String| Command::Files(RemoveFile { account: name("a"), path: path(&file), expected: None });
    let omitted = |state: &State| transfers::omitted_waiting_files(state).map(|(_, count)| count).sum::<usize>();
    let mut state = cluster(vec![when("x.csv"), action(ActionKind::Send)]);
    let limits = [parameter_names::MAX_TRANSFERS, parameter_names::FEED_KEPT, parameter_names::FEED_MAX];
    apply(&mut state, limits.map(|name| set(name, 1)));
    for blob in 1..=ROWS_MAX + 3 {
        state.apply(&stored("a", &format!("{blob}"), blob, 1)).unwrap();
    }
    assert_eq!((transfers::waiting_files(&state).count(), omitted(&state)), (10_001, 2));

    for blob in 1..=ROWS_MAX {
        state.apply(&remove(format!("{blob}"))).unwrap();
    }
    // The sample needs no recent uploads, and each tick forgets only some.
    (0..40).for_each(|_| passes(&mut state, 600_000));
    let sample = crate::snapshots::golden_state("snapshot-v43-omitted.bin", &state);
    for mut state in [state, sample] {
        assert!(transfers::accounts_with_too_many_waiting_files(&state).eq([&name("a")]));
        apply(&mut state, [remove("10001".to_owned())]);
        assert_eq!(omitted(&state), 1);
        apply(&mut state, [remove("10002".to_owned())]);
        assert_eq!(transfers::accounts_with_too_many_waiting_files(&state).count(), 0);
    }
}
