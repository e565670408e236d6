//! Runs that change files, held contents, schedules, the tracking feed and object stores.

use flotilla_model::*;
use proptest::prelude::*;

use crate::common::*;

pub(crate) fn action(kind: ActionKind) -> Step {
    Step::Action { kind, settings: "{}".to_owned() }
}

pub(crate) fn route(account: &str, kind: &str, steps: Vec<Step>) -> Command {
    let account = name(account);
    let kind = KindPattern::parse(kind).unwrap();
    Command::Routes(PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version: None })
}

pub(crate) fn service(kind: &str) -> Command {
    let integration = Integration { kind: kind.to_owned(), ..Integration::default() };
    Command::Integrations(PutIntegration { name: name(kind), integration, expected_version: None, now_ms: CREATED_MS })
}

pub(crate) fn hold(account: &str) -> Command {
    crate::account_settings::with(account, vec![StoredSetting::HoldUntilScanned(Some(name("scanner")))])
}

pub(crate) fn fire(firing: Firing) -> Command {
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    Command::Routes(FireSchedule { account: name("a"), kind, firing, node: NodeId(1), now_ms: CREATED_MS })
}

fn object(blob: u128, change: ObjectChange) -> Command {
    ChangeObject { blob: BlobId(blob), change, now_ms: CREATED_MS }.into()
}

pub(crate) fn operate(event: EventId, action: EventAction) -> Command {
    ChangeEvents { events: vec![event], action, now_ms: CREATED_MS }.into()
}

pub(crate) fn result(file: &str, blob: u128) -> RunChange {
    let file = FileSubject {
        path: path(file),
        blob: BlobId(blob),
        length: 5,
        sha256: Sha256([1; 32]),
        transfer: TransferId(1),
    };
    RunChange::HoldResult { result: WorkFile { account: name("a"), file }, holders: vec![NodeId(1), NodeId(2)] }
}

pub(crate) fn fetched(version: u8, blob: u128) -> RunChange {
    let source = Sha256([1; 32]);
    let name = Sha256([2; 32]);
    let file = EncodedCommand::new(&stored("b", "got", blob, 1));
    RunChange::Fetched { source, name, version: Sha256([version; 32]), modified_ms: None, file }
}

pub(crate) fn refused(blob: u128) -> RunChange {
    RunChange::Scanned { refused: vec![(BlobId(blob), "infected".to_owned())] }
}

pub(crate) fn failed() -> WorkEnd {
    WorkEnd::Failed { reason: "no".to_owned(), retryable: false }
}

/// Builds a change for the event's next step, under its current lease.
pub(crate) fn change_of(state: &State, event: EventId, change: RunChange) -> Command {
    let row = state.queue.events().get(&event).unwrap();
    let EventState::Leased(Lease { node, session, attempt, .. }) = row.state else { panic!("{row:?}") };
    Command::Runs(ChangeRun(ChangeRun {
        event,
        attempt,
        node,
        session,
        step: row.next_step,
        change,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn apply(state: &mut State, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        state.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
        state.check_invariants().unwrap();
    }
}

/// Applies a change twice, as if the first response had been lost.
pub(crate) fn change(state: &mut State, event: EventId, change: RunChange) {
    let command = change_of(state, event, change);
    apply(state, [command.clone(), command]);
}

pub(crate) fn names(state: &State, account: &str) -> Vec<String> {
    state.list_folder(&name(account), "", None).map(|(name, _)| name.to_owned()).collect()
}

pub(crate) fn cluster(steps: Vec<Step>) -> State {
    let mut state = three_nodes();
    let upgrade = state.use_formats(Release::newest(), "test", CREATED_MS);
    let schedule = route("a", "file.scheduled.s", vec![action(ActionKind::Schedule), action(ActionKind::Select)]);
    apply(&mut state, [upgrade, service("scanner"), service("site"), route("a", "file.received", steps), schedule]);
    state
}

pub(crate) fn arrives(state: &mut State, file: &str, blob: u128) -> EventId {
    apply(state, [stored("a", file, blob, 1)]);
    claimed(state, 1, 1)[0]
}

/// Adds a row to each table of snapshot version 16. Event 2 is leased.
pub(crate) fn fill(state: &mut State) {
    let window = TimeWindow { zone_rule: "UTC0".to_owned(), days: 31, from_minute: 60, until_minute: 120 };
    let when = Step::When {
        selector: Box::new(Selector { window: Some(window), ..Selector::default() }),
        settings: "{}".to_owned(),
    };
    let command = Step::Command {
        program: "p".to_owned(),
        arguments: Vec::new(),
        timeout_ms: 1,
        idempotent: true,
        returns_files: true,
    };
    apply(
        state,
        [service("scanner"), service("site"), service("tracking"), account("c"), hold("c"), stored("c", "x", 3000, 1)],
    );
    let held = state.queue.events().values().last().unwrap().id;
    apply(
        state,
        [operate(held, EventAction::Cancel), route("c", "file.received.n", vec![when, Step::OnFailure, command])],
    );
    apply(state, [route("a", "file.scheduled.s", vec![action(ActionKind::Schedule)]), fire(Firing::Now)]);
    let run = state.queue.events().values().last().unwrap().id;
    apply(state, [operate(run, EventAction::Cancel), object(1000, ObjectChange::Copied { site: name("site") })]);
    let numbers = RunChange::TakeNumbers { pattern: "{counter}".to_owned(), count: 2 };
    for one in [RunChange::Select { files: Vec::new(), adds: true }, numbers, fetched(1, 3001), result("r", 3002)] {
        change(state, EventId(2), one);
    }
}

pub(crate) fn samples() -> [Command; 5] {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 1);
    [
        change_of(&state, event, result("r", 2)),
        fire(Firing::Due { after_ms: 1, due_ms: 300 }),
        Command::Files(EndQuarantine { blob: BlobId(1), releases: true }),
        Command::Tracking(FeedRead { reader: name("tracking"), position: 300 }),
        object(1, ObjectChange::Copied { site: name("site") }),
    ]
}

#[test]
fn step_results_become_visible_atomically() {
    let mut state = cluster(vec![action(ActionKind::Decompress)]);
    let event = arrives(&mut state, "x.zip", 1);
    change(&mut state, event, result("one", 2));
    let late = change_of(&state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
    apply(&mut state, [started(1, 9), started(1, 1)]);
    assert!(!state.contents.contains(&BlobId(2)));
    claimed(&mut state, 1, 1);
    assert_eq!(state.apply(&late), Err(StaleLease { event }.into()));
    change(&mut state, event, result("one", 3));
    change(&mut state, event, result("one", 4));
    assert_eq!(names(&state, "a"), ["x.zip"]);
    change(&mut state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
    assert_eq!(names(&state, "a"), ["one", "one (2)"]);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(state.contents.len(), 2);
}

#[test]
fn no_results_are_released_if_any_result_cannot_be_placed() {
    let mut state = cluster(vec![action(ActionKind::Decompress)]);
    let event = arrives(&mut state, "x.zip", 1);
    change(&mut state, event, result("one", 2));
    change(&mut state, event, result("one/two", 3));
    let digest = state.digest();
    let release = change_of(&state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
    assert!(matches!(state.apply(&release), Err(Rejection::Files(ParentIsFile { .. }))));
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_newer_file_with_the_same_name_is_not_deleted() {
    let mut state = cluster(vec![action(ActionKind::Delete)]);
    let event = arrives(&mut state, "x", 1);
    apply(&mut state, [stored("a", "x", 2, 1)]);
    change(&mut state, event, RunChange::Delete);
    assert_eq!(names(&state, "a"), ["x"]);
}

#[test]
fn step_progress_survives_failure_steps_and_unknown_outcomes() {
    let mut state = cluster(vec![action(ActionKind::Send), Step::OnFailure, action(ActionKind::Notify)]);
    let event = arrives(&mut state, "x", 1);
    change(&mut state, event, RunChange::Progress { done: 3, is_in_doubt: false });
    ended(&mut state, event, failed());
    claimed(&mut state, 1, 1);
    assert_eq!(state.queue.events().get(&event).unwrap().next_step, 2);
    change(&mut state, event, RunChange::Progress { done: 1, is_in_doubt: false });
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(state_name(&state, event), "dead");
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    claimed(&mut state, 1, 1);
    assert_eq!(state.runs.step_progress(event, 0).done, 3);
    change(&mut state, event, RunChange::Progress { done: 3, is_in_doubt: true });
    change(&mut state, event, RunChange::Progress { done: 3, is_in_doubt: false });
    apply(&mut state, [operate(event, EventAction::Cancel)]);
    ended(&mut state, event, failed());
    assert_eq!(state_name(&state, event), "outcome-unknown");
    let failure = state.transfers.values().last().unwrap().failure.clone().unwrap();
    assert!(failure.starts_with("outcome of step 1 unknown"), "{failure}");
    apply(&mut state, [operate(event, EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!(state.queue.events().get(&event).unwrap().next_step, 0);
    assert_eq!(state.runs.step_progress(event, 0), StepProgress { done: 4, ..StepProgress::default() });
}

#[test]
fn a_renamed_file_is_still_quarantined() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let rename = |from, to| {
        Command::Files(MoveFile {
            account: name("a"),
            from: path(from),
            to: path(to),
            overwrite: false,
            now_ms: CREATED_MS,
        })
    };
    apply(&mut state, [hold("a"), stored("a", "x.part", 1, 1), rename("x.part", "x"), rename("x", "y")]);
    assert!(names(&state, "a").is_empty() && state.contents.is_held(BlobId(1)));
    for _ in 0..10 {
        let event = claimed(&mut state, 1, 1)[0];
        ended(&mut state, event, WorkEnd::Waiting { reason: "down".to_owned(), delay_ms: 5 });
        passes(&mut state, 5);
    }
    let event = claimed(&mut state, 1, 1)[0];
    change(&mut state, event, refused(1));
    ended(&mut state, event, failed());
    assert_eq!((state.files.len(), state.files.quarantine().len()), (0, 1));
    let mut later = state.clone();
    passes(&mut later, 31 * 86_400_000);
    assert_eq!((later.contents.len(), later.queue.events().len()), (0, 0));
    apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases: true })]);
    assert_eq!(names(&state, "a"), ["x"]);
    assert_eq!((state_name(&state, event), state.queue.events().get(&event).unwrap().next_step), ("ready", 1));
}

#[test]
fn a_schedule_fires_once_and_skips_the_files_of_a_failed_run() {
    let mut state = cluster(Vec::new());
    let due = |after| fire(Firing::Due { after_ms: CREATED_MS + after, due_ms: CREATED_MS + after + 1 });
    let select = || RunChange::Select { files: vec![(path("x"), BlobId(1))], adds: false };
    apply(&mut state, [stored("a", "x", 1, 1), due(0)]);
    assert!(matches!(state.apply(&due(1)), Err(Rejection::Queue(WrongEventState { .. }))));
    let first = claimed(&mut state, 1, 9)[0];
    change(&mut state, first, select());
    change(&mut state, first, result("x.pgp", 2));
    change(&mut state, first, RunChange::ReleaseResults { inputs: Inputs::Left });
    ended(&mut state, first, failed());
    assert_eq!(state.apply(&due(0)), Err(Rejection::ConditionFailed));
    apply(&mut state, [due(1)]);
    let second = claimed(&mut state, 1, 9)[0];
    change(&mut state, second, select());
    assert_eq!([first, second].map(|event| state.runs.files().get(&event).unwrap().len()), [1, 0]);
}

#[test]
fn each_version_of_a_remote_file_is_fetched_once() {
    let mut state = cluster(vec![action(ActionKind::Fetch)]);
    let event = arrives(&mut state, "x", 1);
    for (version, blob) in [(1, 2), (1, 3), (2, 4)] {
        change(&mut state, event, fetched(version, blob));
    }
    let seen = |fate, blob| RunChange::SeenAtSite {
        source: Sha256([1; 32]),
        files: vec![(Sha256([2; 32]), BlobId(blob))],
        fate,
    };
    // Simulates an unmounted share, and a run that downloaded the file before another run deleted it.
    for fate in [RemoteFate::Missing, RemoteFate::Deleted] {
        change(&mut state, event, seen(fate, 4));
        change(&mut state, event, fetched(2, 5));
    }
    assert_eq!(names(&state, "b"), ["got", "got (2)"]);
    passes(&mut state, 1);
    let later = arrives(&mut state, "y", 6);
    change(&mut state, later, fetched(2, 7));
    assert_eq!(names(&state, "b").len(), 3, "the partner has put it there again");
    for rows in [1, 0] {
        change(&mut state, later, seen(RemoteFate::Missing, 7));
        assert_eq!(state.runs.fetched().len(), rows);
        passes(&mut state, 86_400_000);
    }
}

#[test]
fn an_overtaken_run_does_not_replace_a_newer_file() {
    let mut state = cluster(vec![action(ActionKind::Move)]);
    let older = arrives(&mut state, "x", 1);
    let newer = arrives(&mut state, "x", 2);
    for event in [newer, older] {
        change(
            &mut state,
            event,
            RunChange::Place { account: None, paths: vec![path("y")], moves: true, replaces: true },
        );
    }
    assert_eq!(["y", "y (2)"].map(|file| state.file(&name("a"), &path(file)).unwrap().blob.0), [2, 1]);
}

#[test]
fn only_one_run_processes_a_set_even_if_each_file_starts_the_route() {
    let mut state = cluster(vec![action(ActionKind::WaitFor)]);
    let events = [arrives(&mut state, "x", 1), arrives(&mut state, "y", 2)];
    for event in events {
        change(
            &mut state,
            event,
            RunChange::Select { files: vec![(path("x"), BlobId(1)), (path("y"), BlobId(2))], adds: true },
        );
    }
    assert_eq!(events.map(|event| state.runs.files().get(&event).unwrap().len()), [2, 0]);
}

#[test]
fn a_set_waits_for_the_scans_of_all_its_files() {
    let mut state = cluster(vec![Step::Scan { scanner: name("scanner") }, action(ActionKind::WaitFor)]);
    let [first, second] = [arrives(&mut state, "x", 1), arrives(&mut state, "y", 2)];
    let at_wait_for = |state: &State, event, change| {
        let mut command = change_of(state, event, change);
        let Command::Runs(ChangeRun(ChangeRun { step, .. })) = &mut command else { unreachable!() };
        *step = 1;
        command
    };
    let set = RunChange::Select { files: vec![(path("y"), BlobId(2))], adds: true };
    let take = at_wait_for(&state, first, set);
    assert_eq!(state.apply(&take), Err(Rejection::ConditionFailed));
    let passed = at_wait_for(&state, second, RunChange::Legacy(LegacyRunChange::NotDelivered));
    apply(&mut state, [passed, take]);
    assert_eq!([first, second].map(|event| state.runs.files().get(&event).unwrap().len()), [2, 0]);
}

#[test]
fn rows_of_deleted_files_are_removed_without_another_listing() {
    let mut state = cluster(vec![action(ActionKind::Fetch)]);
    let event = arrives(&mut state, "x", 1);
    change(&mut state, event, fetched(1, 2));
    let files = vec![(Sha256([2; 32]), BlobId(2))];
    change(&mut state, event, RunChange::SeenAtSite { source: Sha256([1; 32]), files, fate: RemoteFate::Deleted });
    ended(&mut state, event, WorkEnd::Done);

    for (release, days, sources) in
        [(Release::PREVIOUS, 1, &[9][..]), (Release::newest(), 34, &[1, 9]), (Release::newest(), 35, &[9])]
    {
        let mut state = state.clone();
        state.apply(&state.use_formats(release, "", state.clock_ms())).unwrap();
        passes(&mut state, days * 86_400_000);
        let event = arrives(&mut state, "y", 3);
        let mut elsewhere = fetched(2, 4);
        let RunChange::Fetched { source, .. } = &mut elsewhere else { unreachable!() };
        *source = Sha256([9; 32]);
        change(&mut state, event, elsewhere);
        assert_eq!(state.runs.fetched().iter().map(|((source, _), _)| source.0[0]).collect::<Vec<_>>(), sources);
    }
}

#[test]
fn a_restore_suspends_schedules_until_they_are_saved_again() {
    let mut state = cluster(Vec::new());
    let [name, mesh_address, admin_url, transfer_url] = ["n", "n:1", "https://n:2", "https://n:3"].map(str::to_owned);
    let authority = authority("new");
    let now_ms = CREATED_MS + 1;
    let home = NewHome {
        cluster_id: 8,
        name,
        mesh_address,
        admin_url,
        transfer_url,
        authority,
        way: recovery::Way::Restore,
        waivers: recovery::Waivers::default(),
        is_stopped: false,
        now_ms,
    };
    state.settle(&home).unwrap();
    assert!(state.routes.schedules().first().unwrap().1.is_suspended);
    apply(&mut state, [route("a", "file.scheduled.s", vec![action(ActionKind::Schedule)])]);
    assert!(!state.routes.schedules().first().unwrap().1.is_suspended);
}

#[test]
fn the_feed_keeps_entries_for_a_slow_reader_up_to_its_limit() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [set("Tracking.keptEntries", 10), set("Tracking.maxEntries", 100), service("tracking")]);
    apply(&mut state, (1..=40).map(|blob| stored("b", "x", blob, 1)));
    passes(&mut state, 86_400_000);
    assert_eq!(state.tracking.feed().len(), 80, "a day without the reader loses nothing");
    apply(&mut state, (41..=80).map(|blob| stored("b", "x", blob, 1)));
    passes(&mut state, 1);
    assert_eq!((state.tracking.feed().len(), state.tracking.feed_position()), (100, 160));
    apply(&mut state, [Command::Tracking(FeedRead { reader: name("tracking"), position: 160 })]);
    assert_eq!(state.tracking.feed().len(), 10);
}

#[test]
fn an_object_that_is_the_only_copy_of_a_file_cannot_be_dropped() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("a", "x", 1, 1)]);
    assert!(state.apply(&object(1, ObjectChange::Evicted { version: String::new() })).is_err());
    apply(
        &mut state,
        [
            object(1, ObjectChange::Copied { site: name("site") }),
            object(1, ObjectChange::Evicted { version: String::new() }),
        ],
    );
    assert_eq!(state.contents_short_of_copies(), 0);
    assert!(state.apply(&object(1, ObjectChange::Gone)).is_err());
    state.apply(&state.use_formats(flotilla_model::Release::newest(), "ada", state.clock_ms())).unwrap();
    for is_missing in [true, false] {
        state.apply(&contents::record_object_probe(&state, BlobId(1), is_missing).unwrap()).unwrap();
        assert_eq!(contents::is_available(&state, BlobId(1)), !is_missing);
        assert!(contents::record_object_probe(&state, BlobId(1), is_missing).is_none());
    }
    assert!(state.apply(&RemoveIntegration { name: name("site"), expected_version: None }.into()).is_err());
    assert_eq!(state.contents.objects_at("site"), contents::ObjectCounts { all: 1, kept: 1, only: 1 });
    apply(&mut state, [object(7, ObjectChange::Copied { site: name("site") })]);
    let state = crate::limits::reloaded(&state);
    assert_eq!(state.contents.objects_at("site"), contents::ObjectCounts { all: 2, kept: 1, only: 1 });
    assert!(state.contents.orphaned_objects(None).map(|(blob, _)| blob).eq([BlobId(7)]));
}

#[test]
fn an_object_store_takes_no_contents_that_only_a_run_refers_to() {
    let mut state = cluster(vec![action(ActionKind::Decompress)]);
    let event = arrives(&mut state, "x", 1);
    change(&mut state, event, result("y", 2));
    let is_passing =
        |state: &State| [1, 2].map(|blob| contents::PassingReferences::of(state).are_all_of(state, BlobId(blob)));
    assert_eq!(is_passing(&state), [false, true]);
    apply(&mut state, [stored("a", "x", 3, 1)]);
    assert_eq!(is_passing(&state), [true, true]);
    assert!(contents::PassingReferences::of(&state).add_up(&state));
}

/// Generates a command that is usually valid for the state.
fn drawn_command(state: &State, kind: u8, pick: usize, new: u128) -> Option<Command> {
    let file = ["x", "y", "x/z", "x.part"][pick % 4];
    let event = state.queue.events().values().nth(pick % state.queue.events().len().max(1));
    let blob = state.contents.iter().nth(pick % state.contents.len().max(1)).map_or(0, |(blob, _)| blob.0);
    let leased = event.filter(|event| matches!(event.state, EventState::Leased(_)));
    let node = NodeId(1);
    let session = state.members.get(&NodeId(1))?.session?;
    let now_ms = CREATED_MS;
    let even = pick % 8 < 4;
    let change = |change| Some(change_of(state, leased?.id, change));
    match kind {
        0 => Some(stored("a", file, new, 1)),
        1 | 2 => Some(Command::Queue(Claim { node, session, count: 9, steal_after_ms: 0, now_ms })),
        3 => change(result(file, new)),
        4 => change(RunChange::ReleaseResults { inputs: [Inputs::Left, Inputs::Removed, Inputs::Included][pick % 3] }),
        5 => change(RunChange::Place {
            account: None,
            paths: vec![path(file); state.runs.work_files(leased?).len()],
            moves: even,
            replaces: pick.is_multiple_of(3),
        }),
        6 => change(if even { RunChange::Delete } else { fetched(pick as u8 % 2, new) }),
        7 => change(RunChange::Select { files: vec![(path(file), BlobId(blob))], adds: even }),
        8 => change(refused(blob)),
        9 | 10 => {
            let end = if even { WorkEnd::Done } else { failed() };
            let results = vec![WorkResult {
                event: leased?.id,
                attempt: leased?.attempt,
                worker: WorkerId(1),
                steps: Vec::new(),
                end,
            }];
            Some(Command::Queue(Complete { node, session, results, now_ms }))
        }
        11 => Some(operate(
            event?.id,
            if even {
                EventAction::Cancel
            } else {
                EventAction::Retry { steps: (pick.is_multiple_of(3)).then(Vec::new) }
            },
        )),
        12 => Some(Command::Files(EndQuarantine { blob: BlobId(blob), releases: even })),
        13 => Some(Command::Queue(ResubmitTransfer {
            transfer: TransferId(pick as u64 % 5),
            archived: Vec::new(),
            recorded: None,
            node,
            now_ms,
        })),
        14 => Some(Command::Files(MoveFile {
            account: name("a"),
            from: path(file),
            to: path("y"),
            overwrite: true,
            now_ms,
        })),
        15 => Some(operate(event?.id, [EventAction::RetryWithCurrentRoute, EventAction::Discard][pick % 2].clone())),
        16 => change(RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path(file)] }),
        _ => Some([started(1, new as u64), fire(Firing::Now), hold("a")][pick % 3].clone()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_sequence_of_changes_preserves_the_invariants(draws in prop::collection::vec((0..18_u8, 0..840_usize), 150)) {
        let scan = Step::Scan { scanner: name("scanner") };
        let mut state = cluster(vec![action(ActionKind::Decompress), scan, Step::OnFailure, action(ActionKind::Move)]);
        for ((kind, pick), new) in draws.into_iter().zip(10..) {
            let (Some(command), digest) = (drawn_command(&state, kind, pick, new), state.digest()) else { continue };
            prop_assert!(state.apply(&command).is_ok() || state.digest() == digest, "{command:?}");
            prop_assert_eq!(state.check_invariants(), Ok(()), "{:?}", command);
        }
        let mut bytes = Vec::new();
        state.encode_snapshot(&mut bytes).unwrap();
        prop_assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
    }
}

#[test]
fn an_object_that_was_only_begun_is_no_copy_and_is_deleted_with_its_contents() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("b", "x", 1, 1), object(1, ObjectChange::Begun { site: name("site") })]);
    let mut state = crate::limits::reloaded(&state);
    assert!(state.contents.objects().is_empty());
    apply(&mut state, [stored("b", "x", 2, 1)]);
    assert_eq!(Vec::from_iter(state.contents.orphaned_objects(None).map(|(blob, _)| blob)), [BlobId(1)]);
}

#[test]
fn a_fetched_version_keeps_its_checksum_once_the_upgrade_is_finished() {
    for (release, expected) in [(Release::PREVIOUS, None), (Release::newest(), Some(Sha256([2; 32])))] {
        let mut state = three_nodes();
        let formats = state.use_formats(release, "test", CREATED_MS);
        apply(&mut state, [formats, service("site"), route("a", "file.received", vec![action(ActionKind::Fetch)])]);
        let event = arrives(&mut state, "x", 1);
        change(&mut state, event, fetched(1, 2));
        let state = crate::limits::reloaded(&state);
        assert_eq!(state.runs.fetched().values().next().unwrap().checksum, expected);
    }
}
