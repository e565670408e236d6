//! Folders, final names, times and locks.

use crate::common::*;
use flotilla_model::*;

/// The command that switches the cluster to the newest formats.
pub(crate) fn begin() -> Command {
    let mut begin = set(parameter_names::FORMATS, 0);
    if let Command::Parameters(SetParameters {
        changes: ParameterChanges::One(ParameterChange { value, .. }), ..
    }) = &mut begin
    {
        *value = Some(Release::newest().to_string());
    }
    begin
}

/// An upload of this many bytes, with a client modification time of 7.
pub(crate) fn sent(account: &str, file: &str, blob: u128, bytes: u64) -> Command {
    let mut inner = stored(account, file, blob, 1);
    if let Command::Files(StoreFile(StoreFile { file: FileStored { length, .. }, .. })) = &mut inner {
        *length = bytes;
    }
    crate::common::store_file(None, Some(7), inner)
}

fn upgraded() -> State {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    state
}

fn apply(state: &mut State, command: Command) -> Result<Outcome, Rejection> {
    let answer = state.apply(&command);
    state.check_invariants().unwrap();
    answer
}

fn copy(from: &str, to: &str) -> Command {
    copy_in("b", from, to)
}

pub(crate) fn copy_in(account: &str, from: &str, to: &str) -> Command {
    let from = path(from);
    let to = path(to);
    Command::Files(CopyEntry(CopyEntry {
        account: name(account),
        from,
        to,
        replaces: Replaces::Nothing,
        is_shallow: false,
        now_ms: CREATED_MS,
        source_sha256: None,
    }))
}

pub(crate) fn relocate(account: &str, from: &str, to: &str) -> Command {
    let from = path(from);
    let to = path(to);
    Command::Files(MoveEntry(MoveEntry {
        account: name(account),
        from,
        to,
        replaces: Replaces::File,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    }))
}

fn remove(folder: &str, with_contents: bool) -> Command {
    Command::Files(RemoveFolder { account: name("b"), path: path(folder), with_contents, now_ms: CREATED_MS })
}

fn make(folder: &str) -> Command {
    MakeFolder { account: name("b"), path: path(folder), now_ms: CREATED_MS }.into()
}

fn paths(state: &State) -> Vec<String> {
    state.files.files_after(Some(&name("b")), None).map(|(_, path, _)| path.to_string()).collect()
}

#[test]
fn a_folder_can_exist_without_files() {
    let mut state = upgraded();
    apply(&mut state, make("d/e")).unwrap();
    assert!(state.folder(&name("b"), "d/e").unwrap().is_empty());
    assert_eq!(apply(&mut state, make("d")), Err(NameTaken { path: path("d") }.into()));
    apply(&mut state, stored("b", "d/x", 1, 1)).unwrap();
    apply(&mut state, Command::Files(RemoveFile { account: name("b"), path: path("d/x"), expected: None })).unwrap();
    assert_eq!(apply(&mut state, remove("d", false)), Err(FolderNotEmpty { folder: path("d") }.into()));
    apply(&mut state, remove("d/e", false)).unwrap();
    apply(&mut state, remove("d", false)).unwrap();
    assert!(!state.folder_exists(&name("b"), "d"));
}

#[test]
fn an_old_log_replays_without_empty_folders() {
    let mut state = three_nodes();
    apply(&mut state, stored("b", "d/e/x", 1, 1)).unwrap();
    assert!(state.folder_exists(&name("b"), "d/e"));
    apply(&mut state, Command::Files(RemoveFile { account: name("b"), path: path("d/e/x"), expected: None })).unwrap();
    assert!(!state.folder_exists(&name("b"), "d"));
}

#[test]
fn folders_are_moved_copied_and_removed_as_a_whole() {
    let mut state = upgraded();
    for (blob, file) in (1..).zip(["d/1", "d/e/2", "f"]) {
        apply(&mut state, stored("b", file, blob, 1)).unwrap();
    }
    assert_eq!(apply(&mut state, copy("d", "d/e/copy")), Err(IntoItself.into()));
    assert_eq!(apply(&mut state, copy("d", "f")), Err(Rejection::ConditionFailed));
    apply(&mut state, copy("d", "g/h")).unwrap();
    apply(&mut state, relocate("b", "d", "i")).unwrap();
    assert_eq!(paths(&state), ["f", "g/h/1", "g/h/e/2", "i/1", "i/e/2"]);
    let usage = state.files.usage(&name("b"));
    assert_eq!((usage.files, usage.folders), (5, 5));
    apply(&mut state, remove("i", true)).unwrap();
    apply(&mut state, remove("g/h/e", true)).unwrap();
    apply(&mut state, Command::Tick { now_ms: CREATED_MS }).unwrap();
    assert_eq!(paths(&state), ["f", "g/h/1"]);
    assert_eq!(state.contents.iter().map(|(id, row)| (id.0, row.references)).collect::<Vec<_>>(), [(1, 1), (3, 1)]);
}

#[test]
fn large_folders_are_copied_and_removed_before_references_are_recounted() {
    let mut state = upgraded();
    for blob in 1..=1000 {
        state.apply(&stored("b", &format!("d/{blob}"), blob, 1)).unwrap();
    }
    apply(&mut state, copy("d", "e")).unwrap();
    apply(&mut state, remove("d", true)).unwrap();
    // The blob's only other name is in a copy that has not been counted yet.
    apply(&mut state, Command::Files(RemoveFile { account: name("b"), path: path("e/7"), expected: None })).unwrap();
    assert!(state.next_deadline_ms().is_some_and(|due_ms| due_ms <= state.clock_ms()));
    apply(&mut state, Command::Tick { now_ms: CREATED_MS }).unwrap();
    assert_eq!((state.contents.len(), state.files.usage(&name("b")).files), (999, 999));
    assert!(state.contents.values().all(|row| row.references == 1));
}

#[test]
fn quotas_apply_to_copies() {
    let mut state = upgraded();
    apply(&mut state, stored("b", "d/x", 1, 1)).unwrap();
    let quota = Command::Partners(PutAccount(PutAccount {
        quota_bytes: Some(Some(20)),
        quota_files: Some(None),
        ..PutAccount::new(name("b"), CREATED_MS)
    }));
    apply(&mut state, quota).unwrap();
    assert_eq!(apply(&mut state, copy("d", "e")), Err(QuotaBytes { limit: 20 }.into()));
}

#[test]
fn a_route_starts_only_when_the_file_has_its_final_name() {
    let mut state = upgraded();
    apply(&mut state, sent("a", "in/pay.csv.filepart", 1, 10)).unwrap();
    assert!(state.queue.events().is_empty());
    apply(&mut state, relocate("a", "in/pay.csv.filepart", "in/pay.csv")).unwrap();
    let event = state.queue.events().values().next().unwrap();
    let file = event.file().unwrap();
    assert_eq!((file.path.as_str(), file.transfer, event.state.name()), ("in/pay.csv", TransferId(1), "ready"));
    let transfer = state.transfers.get(&TransferId(1)).unwrap();
    assert_eq!(
        (transfer.path.as_str(), transfer.state, transfer.event),
        ("in/pay.csv", TransferState::InProgress, Some(event.id))
    );
    apply(&mut state, relocate("a", "in/pay.csv", "in/paid.csv")).unwrap();
    assert_eq!(state.queue.events().len(), 1, "a further rename brings nothing new");
    let by_the_old_command = Command::Files(MoveFile {
        account: name("a"),
        from: path("x.tmp"),
        to: path("x"),
        overwrite: true,
        now_ms: CREATED_MS,
    });
    apply(&mut state, sent("a", "x.tmp", 2, 10)).unwrap();
    apply(&mut state, by_the_old_command).unwrap();
    assert_eq!(state.queue.events().len(), 2);
}

#[test]
fn an_empty_file_and_its_later_contents_count_as_one_arrival() {
    let mut state = upgraded();
    let lock = |until_ms| Lock {
        path: "x".to_owned(),
        is_deep: false,
        is_shared: false,
        owner: String::new(),
        expires_ms: CREATED_MS + until_ms,
    };
    let token = LockToken(1);
    apply(&mut state, sent("a", "x", 1, 0)).unwrap();
    assert_eq!(state_name(&state, EventId(1)), "waiting");
    apply(&mut state, Command::Files(LockEntry { account: name("a"), token, lock: lock(300_000), now_ms: CREATED_MS }))
        .unwrap();
    passes(&mut state, 200_000);
    assert_eq!(state_name(&state, EventId(1)), "waiting", "whoever has locked it is sending");
    apply(&mut state, sent("a", "x", 2, 10)).unwrap();
    assert_eq!((state_name(&state, EventId(1)), state_name(&state, EventId(2))), ("ended", "ready"));
    assert_eq!(state.transfers.get(&TransferId(1)).unwrap().state, TransferState::Processed);

    apply(&mut state, sent("a", "y", 3, 0)).unwrap();
    passes(&mut state, 60_000);
    assert_eq!(state_name(&state, EventId(3)), "ready", "one that stays empty is meant so");
}

#[test]
fn times_and_properties_are_copied_with_their_entry() {
    let mut state = upgraded();
    apply(&mut state, sent("b", "d/x", 1, 10)).unwrap();
    let note = |path: &str, value: Option<&str>| {
        Command::Files(ChangeProperties(ChangeProperties {
            account: name("b"),
            path: path.to_owned(),
            client_modified_ms: None,
            properties: vec![("{urn:x}colour".to_owned(), value.map(str::to_owned))],
            now_ms: CREATED_MS,
        }))
    };
    apply(&mut state, note("d/x", Some("red"))).unwrap();
    apply(&mut state, copy("d", "e")).unwrap();
    apply(&mut state, note("d/x", None)).unwrap();
    let file = |file: &str| state.file(&name("b"), &path(file)).unwrap();
    assert_eq!((file("e/x").modified_ms(), file("d/x").properties.clone()), (7, None));
    assert_eq!(file("e/x").properties.as_ref().unwrap()["{urn:x}colour"], "red");
    assert_eq!(apply(&mut state, note("", Some(&"x".repeat(17_000)))), Err(PropertiesTooLong { limit: 16_384 }.into()));
    apply(&mut state, note("", Some("top"))).unwrap();
    assert!(state.folder(&name("b"), "").unwrap().record().properties.is_some());
}

#[test]
fn conflicting_locks_are_refused_until_the_first_one_expires() {
    let mut state = upgraded();
    apply(&mut state, make("d/e")).unwrap();
    let lock = |number, folder: &str, is_deep| {
        Command::Files(LockEntry {
            account: name("b"),
            token: LockToken(number),
            lock: Lock {
                path: folder.to_owned(),
                is_deep,
                is_shared: false,
                owner: String::new(),
                expires_ms: CREATED_MS + number as u64 * 1000,
            },
            now_ms: CREATED_MS,
        })
    };
    apply(&mut state, lock(1, "d", true)).unwrap();
    apply(&mut state, lock(1, "d", true)).unwrap();
    assert_eq!(apply(&mut state, lock(2, "d/e", false)), Err(Locked { path: "d".to_owned() }.into()));
    passes(&mut state, 1000);
    assert!(state.files.locks().is_empty());
    apply(&mut state, lock(2, "d/e", false)).unwrap();
    apply(&mut state, remove("d", true)).unwrap();
    assert!(state.files.locks().is_empty(), "what is gone is not locked");
    let unlock = Command::Files(Unlock { account: name("b"), token: LockToken(2), now_ms: CREATED_MS });
    assert_eq!(apply(&mut state, unlock), Err(NoSuchLock.into()));
}

#[test]
fn a_deep_path_from_release_0_8_is_harmless() {
    for mut state in [three_nodes(), crate::limits::before_the_upgrade()] {
        let deep = vec!["a"; 2000].join("/");
        apply(&mut state, stored("b", &deep, 1, 1)).unwrap();
        assert!(state.file(&name("b"), &path(&deep)).is_some());
        assert_eq!(paths(&state), [deep.as_str()]);
        let mut bytes = Vec::new();
        state.encode_snapshot(&mut bytes).unwrap();
        assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
    }
}

#[test]
fn a_conditional_move_or_copy_spares_a_file_that_was_replaced() {
    for mut command in [relocate("b", "x", "y"), copy("x", "y")] {
        if let Command::Files(MoveEntry(MoveEntry { source_sha256, .. }) | CopyEntry(CopyEntry { source_sha256, .. })) =
            &mut command
        {
            *source_sha256 = Some(Sha256([1; 32]));
        }
        assert_eq!(Command::decode(&command.encode(Vec::new()).unwrap()).unwrap().0, command);
        assert!(command.feature().is_some());

        let mut state = upgraded();
        apply(&mut state, sent("b", "x", 1, 5)).unwrap();
        apply(&mut state.clone(), command.clone()).unwrap();
        apply(&mut state, sent("b", "x", 2, 5)).unwrap();
        assert_eq!(apply(&mut state, command), Err(Rejection::ConditionFailed));
    }
}
