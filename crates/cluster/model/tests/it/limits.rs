//! Limits on paths, times and account budgets: values at the limit are accepted, larger ones are rejected, and older data stays usable.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, change_of, cluster, hold, operate, result, route};
use crate::common::*;
use crate::folders::sent;
use crate::snapshots::encoded;

/// The state after a restart.
pub(crate) fn reloaded(state: &State) -> State {
    let bytes = encoded(state);
    let read = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    assert_eq!(State::check_snapshot(&mut bytes.as_slice()).unwrap(), state.digest());
    assert_eq!((read.digest(), read.check_invariants()), (state.digest(), Ok(())));
    read
}

pub(crate) fn make(folder: &str) -> Command {
    MakeFolder { account: name("b"), path: path(folder), now_ms: CREATED_MS }.into()
}

pub(crate) fn remove(folder: &str) -> Command {
    Command::Files(RemoveFolder { account: name("b"), path: path(folder), with_contents: true, now_ms: CREATED_MS })
}

pub(crate) fn relocate(from: &str, to: &str) -> Command {
    let account = name("b");
    let from = path(from);
    let to = path(to);
    Command::Files(MoveEntry(MoveEntry {
        account,
        from,
        to,
        replaces: Replaces::FileOrFolder,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    }))
}

pub(crate) fn copy(from: &str, to: &str) -> Command {
    let account = name("b");
    let from = path(from);
    let to = path(to);
    let replaces = Replaces::FileOrFolder;
    Command::Files(CopyEntry(CopyEntry {
        account,
        from,
        to,
        replaces,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    }))
}

/// Sets one property whose name and value total this many bytes.
pub(crate) fn note(entry: &str, bytes: usize, client_modified_ms: Option<u64>) -> Command {
    let properties = vec![("p".to_owned(), bytes.checked_sub(1).map(|bytes| "v".repeat(bytes)))];
    let account = name("b");
    let path = entry.to_owned();
    Command::Files(ChangeProperties(ChangeProperties {
        account,
        path,
        client_modified_ms,
        properties,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn lock(entry: &str, token: u128, owner_bytes: usize) -> Command {
    let path = entry.to_owned();
    let owner = "o".repeat(owner_bytes);
    let lock = Lock { path, is_deep: false, is_shared: true, owner, expires_ms: CREATED_MS + 500_000 };
    Command::Files(LockEntry { account: name("b"), token: LockToken(token), lock, now_ms: CREATED_MS })
}

pub(crate) fn chain(name: &str, names: usize) -> String {
    vec![name; names].join("/")
}

/// A cluster that still applies commands as release 0.8 does.
pub(crate) fn before_the_upgrade() -> State {
    let mut state = three_nodes();
    let former = state.use_formats(Release::parse("0.8").unwrap(), "test", CREATED_MS);
    apply(&mut state, [former]);
    state
}

fn refusal(state: &mut State, command: Command) -> Rejection {
    let digest = state.digest();
    let rejection = state.apply(&command).unwrap_err();
    assert_eq!(state.digest(), digest);
    rejection
}

#[test]
fn a_path_has_at_most_500_components_however_it_is_created() {
    let mut state = cluster(Vec::new());
    let too_deep = Rejection::Files(PathTooDeep { limit: 500 });
    apply(&mut state, [make(&chain("d", 500)), sent("b", &chain("a", 300), 1, 5), sent("b", "x", 2, 5)]);
    let fitting = format!("{}/a", chain("d", 200));
    let deeper = format!("{}/a", chain("d", 201));
    let account = name("b");
    let from = path("x");
    let to = path(&chain("d", 501));
    for command in [
        make(&chain("d", 501)),
        sent("b", &chain("d", 501), 3, 5),
        open_upload("b", 1, &chain("d", 501), 5),
        Command::Files(MoveFile { account, from, to, overwrite: false, now_ms: CREATED_MS }),
        relocate("a", &deeper),
        copy("a", &deeper),
    ] {
        assert_eq!(refusal(&mut state, command), too_deep);
    }
    apply(&mut state, [relocate("a", &fitting)]);
    assert!(reloaded(&state).file(&name("b"), &path(&format!("{}/{}", chain("d", 200), chain("a", 300)))).is_some());
}

#[test]
fn moving_a_folder_cannot_make_a_path_longer_than_4096_bytes() {
    let mut state = cluster(Vec::new());
    let long = chain(&"l".repeat(255), 15);
    apply(&mut state, [sent("b", &format!("p/{long}/{}", "f".repeat(200)), 1, 5)]);
    let too_long = Rejection::Files(PathTooLong { limit: 4096 });
    assert_eq!(refusal(&mut state, relocate("p", &"q".repeat(56))), too_long);
    assert_eq!(refusal(&mut state, copy("p", &"q".repeat(56))), too_long);
    apply(&mut state, [copy("p", &"q".repeat(55))]);
    state.check_limits().unwrap();
    // The result depends only on the current paths, because a restarted node has no record of earlier ones.
    apply(&mut state, [remove(&format!("p/{long}")), relocate("p", &"r".repeat(255))]);
}

#[test]
fn paths_in_a_shared_folder_must_also_fit_the_limits_of_its_owner() {
    let mut state = cluster(Vec::new());
    let folders = vec![crate::shared_folders::shared("s", "a", &chain("o", 499))];
    let group = crate::account_settings::group("g", vec![StoredSetting::SharedFolders(folders)]);
    let member = crate::account_settings::with("b", vec![StoredSetting::Groups(vec![name("g")])]);
    apply(&mut state, [group, member, sent("b", "s/x", 1, 5), make("d/e")]);
    let too_deep = Rejection::Files(PathTooDeep { limit: 500 });
    assert_eq!(refusal(&mut state, sent("b", "s/y/z", 2, 5)), too_deep);
    assert_eq!(refusal(&mut state, relocate("d", "s/d")), too_deep);
}

#[test]
fn times_after_the_year_9999_are_rejected() {
    let mut state = cluster(Vec::new());
    let at = |time_ms, blob| crate::common::store_file(None, Some(time_ms), stored("b", "x", blob, 1));
    apply(&mut state, [at(TIME_MAX_MS, 1), note("x", 1, Some(TIME_MAX_MS))]);
    assert_eq!(refusal(&mut state, at(TIME_MAX_MS + 1, 2)), Rejection::Files(TimeTooLate));
    assert_eq!(refusal(&mut state, note("x", 1, Some(u64::MAX))), Rejection::Files(TimeTooLate));
    let mut former = before_the_upgrade();
    apply(&mut former, [at(u64::MAX, 1)]);
    assert_eq!(former.file(&name("b"), &path("x")).unwrap().modified_ms(), TIME_MAX_MS);
}

#[test]
fn repeatedly_doubling_a_folder_is_stopped_at_a_million_files() {
    let mut state = cluster(Vec::new());
    apply(&mut state, (1..=32).map(|blob| sent("b", &format!("d/{blob}"), blob, 0)));
    let mut double =
        |number| state.apply(&copy("d", "twin")).and_then(|_| state.apply(&relocate("twin", &format!("d/t{number}"))));
    assert_eq!(
        (0..20).find_map(|number| double(number).err()),
        Some(Rejection::Files(TooManyAccountFiles { limit: 1_000_000 }))
    );
    assert_eq!(state.files.usage(&name("b")).files, 524_288);
}

#[test]
fn an_account_over_its_file_limit_stays_usable_but_cannot_grow() {
    let mut state = cluster(vec![action(ActionKind::Move)]);
    apply(&mut state, (1..=3).map(|blob| sent("b", &format!("d/{blob}"), blob, 5)));
    apply(&mut state, [set("Files.maxPerAccount", 1), sent("b", "d/1", 4, 5), relocate("d", "e"), copy("e/1", "e/2")]);
    let full = Rejection::Files(TooManyAccountFiles { limit: 1 });
    for command in [sent("b", "new", 5, 5), copy("e", "f"), open_upload("b", 1, "new", 5)] {
        assert_eq!(refusal(&mut state, command), full);
    }
    let event = arrives(&mut state, "x", 6);
    apply(&mut state, [set("Files.maxPerAccount", 0)]);
    let place = |moves| RunChange::Place { account: None, paths: vec![path("y")], moves, replaces: false };
    let copying = change_of(&state, event, place(false));
    assert_eq!(refusal(&mut state, copying), Rejection::Files(TooManyAccountFiles { limit: 0 }));
    change(&mut state, event, place(true));
    let Command::Partners(PutAccount(put)) = account("b") else { unreachable!() };
    apply(
        &mut state,
        [Command::Partners(PutAccount(PutAccount { quota_files: Some(Some(9)), ..put })), copy("e", "f")],
    );
}

#[test]
fn copied_properties_count_towards_the_account_limit() {
    let mut state = cluster(Vec::new());
    state.set_limits(Limits { account_property_bytes: 100, property_bytes_per_entry: 10, ..Limits::default() });
    apply(&mut state, [make("d"), note("d", 110, None)]);
    assert_eq!(refusal(&mut state, note("d", 111, None)), Rejection::Files(TooManyProperties { limit: 110 }));
    assert_eq!(refusal(&mut state, note("", 1, None)), Rejection::Files(TooManyProperties { limit: 110 }));
    assert_eq!(refusal(&mut state, copy("d", "e")), Rejection::Files(TooManyProperties { limit: 120 }));
    apply(&mut state, [note("d", 60, None), copy("d", "e")]);
    state.set_limits(Limits { account_property_bytes: 0, ..Limits::default() });
    apply(&mut state, [note("d", 59, None), relocate("d", "f")]);
}

#[test]
fn locks_are_limited_in_number_and_size_but_can_always_be_renewed() {
    let mut state = cluster(Vec::new());
    state.set_limits(Limits { locks: 2, ..Limits::default() });
    apply(&mut state, [make("d"), make("d1"), lock("d", 1, 4096)]);
    assert_eq!(refusal(&mut state, lock("d", 2, 4097)), Rejection::Files(LockOwnerTooLong { limit: 4096 }));
    apply(&mut state, [lock("d1", 2, 1), lock("d", 1, 4096)]);
    assert_eq!(refusal(&mut state, lock("d", 3, 1)), Rejection::Files(TooManyLocks { limit: 2 }));
    apply(&mut state, [remove("d")]);
    assert_eq!(state.files.locks().values().map(|lock| lock.path.as_str()).collect::<Vec<_>>(), ["d1"]);
}

#[test]
fn an_account_can_have_up_to_a_thousand_routes() {
    let mut state = cluster(Vec::new());
    let mut put = |number| state.apply(&route("b", &format!("kind.{number}"), vec![Step::CHECKSUM])).err();
    let refused = (1..2000).find_map(|number| Some((number, put(number)?)));
    assert_eq!(refused, Some((1001, Rejection::Routes(TooManyRoutes { limit: 1000 }))));
}

#[test]
fn the_files_of_a_run_are_unique_and_limited_in_total_path_size() {
    let mut state = cluster(vec![action(ActionKind::WaitFor); 20]);
    state.set_limits(Limits { run_path_bytes: 10, run_path_names: 3, ..Limits::default() });
    let event = arrives(&mut state, "0123456789", 1);
    for _ in 0..12 {
        change(&mut state, event, RunChange::Select { files: Vec::new(), adds: true });
    }
    state.check_limits().unwrap();
    let too_long = Rejection::Runs(RunPathsTooLong { names: 3, bytes: 10 });
    let deep = RunChange::Place { account: None, paths: vec![path("a/b/c/d")], moves: true, replaces: false };
    change(&mut state, event, result("r", 2));
    for one in [RunChange::ReleaseResults { inputs: Inputs::Included }, deep] {
        let command = change_of(&state, event, one);
        assert_eq!(refusal(&mut state, command), too_long);
    }
}

#[test]
fn a_published_file_never_replaces_a_numbered_one() {
    let mut state = cluster(vec![Step::Publish { account: name("b"), folder: String::new(), replaces: false }]);
    state.apply(&sent("b", "x", 1, 5)).unwrap();
    for number in 2..=1010 {
        state.apply(&copy("x", &format!("x ({number})"))).unwrap();
    }
    let events = [arrives(&mut state, "x", 2), arrives(&mut state, "x", 3)];
    for (event, number) in events.into_iter().zip(1011..) {
        let node = NodeId(1);
        let session = SessionId(1);
        let target_account = name("b");
        let target_path = path("x");
        let publish = PublishFile { event, attempt: 1, node, session, target_account, target_path, now_ms: CREATED_MS };
        let published = Outcome::PublishedAs { path: path(&format!("x ({number})")) };
        assert_eq!(state.apply(&Command::Runs(PublishFile(publish))), Ok(published));
    }
}

#[test]
fn an_account_with_files_in_the_quarantine_cannot_be_removed() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [hold("a"), stored("a", "x", 1, 1), operate(EventId(1), EventAction::Cancel)]);
    let removal = Command::Partners(RemoveAccount { name: name("a") });
    assert_eq!(refusal(&mut state, removal.clone()), Rejection::Partners(AccountHasQuarantine { name: name("a") }));
    apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases: false }), removal]);
}

#[test]
fn a_quarantined_file_is_not_released_to_a_recreated_account() {
    let mut state = before_the_upgrade();
    apply(&mut state, [crate::automation::service("scanner"), hold("a"), stored("a", "x", 1, 1)]);
    apply(&mut state, [operate(EventId(1), EventAction::Cancel), Command::Partners(RemoveAccount { name: name("a") })]);
    apply(&mut state, [account("a"), crate::folders::begin()]);
    let release = Command::Files(EndQuarantine { blob: BlobId(1), releases: true });
    assert_eq!(refusal(&mut state, release), Rejection::Partners(FormerAccount { name: name("a") }));
    apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases: false })]);
}

#[test]
fn a_run_of_a_removed_account_cannot_touch_a_recreated_account() {
    let mut state = cluster(vec![action(ActionKind::Decompress)]);
    let event = arrives(&mut state, "x", 1);
    let deletion = Command::Files(RemoveFile { account: name("a"), path: path("x"), expected: None });
    apply(
        &mut state,
        [deletion, Command::Partners(RemoveAccount { name: name("a") }), account("a"), stored("a", "new", 3, 1)],
    );
    change(&mut state, event, result("r", 2));
    let former = Rejection::Partners(FormerAccount { name: name("a") });
    for one in [
        RunChange::ReleaseResults { inputs: Inputs::Left },
        RunChange::Place { account: None, paths: vec![path("y")], moves: false, replaces: false },
        RunChange::Select { files: vec![(path("new"), BlobId(3))], adds: false },
    ] {
        let command = change_of(&state, event, one);
        assert_eq!(refusal(&mut state, command), former);
    }
    let again = Command::Queue(ResubmitTransfer {
        transfer: TransferId(1),
        archived: Vec::new(),
        recorded: None,
        node: NodeId(1),
        now_ms: CREATED_MS,
    });
    assert_eq!(refusal(&mut state, again), former);
}

#[test]
fn a_snapshot_stores_a_route_once_for_all_its_events() {
    let mut state = cluster(vec![Step::Log { message: "m".repeat(50_000) }]);
    apply(&mut state, (1..=20).map(|blob| stored("a", &blob.to_string(), blob, 1)));
    assert!(encoded(&reloaded(&state)).len() < 3 * 50_000);
}
