//! The namespace: conditions, quotas, folders and repeated commands.

use crate::common::{CREATED_MS, account, name, path, stored, stored_for, three_nodes};
use flotilla_model::*;

fn with_condition(command: Command, wanted: PutCondition) -> Command {
    let Command::Files(StoreFile(StoreFile { file, .. })) = command else { unreachable!() };
    FileStored { condition: wanted, ..file }.into()
}

#[test]
fn a_repeated_command_returns_the_same_result_and_changes_nothing() {
    let mut state = three_nodes();
    let first = state.apply(&stored("a", "x", 1, 1)).unwrap();
    let digest = state.digest();
    assert_eq!(state.apply(&stored("a", "x", 1, 1)).unwrap(), first);
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_file_and_its_event_are_recorded_together() {
    let mut state = three_nodes();
    let stored_with_route = state.apply(&stored("a", "x", 1, 1)).unwrap();
    let expected = Outcome::FileStored { transfer: TransferId(1), event: Some(EventId(1)), replaced: false };
    assert_eq!(stored_with_route, expected);
    let without_route = state.apply(&stored("b", "x", 2, 1)).unwrap();
    assert_eq!(without_route, Outcome::FileStored { transfer: TransferId(2), event: None, replaced: false });
    assert_eq!(state.transfers.get(&TransferId(2)).unwrap().state, TransferState::Processed);
}

#[test]
fn a_file_with_too_few_copies_is_rejected() {
    let mut state = three_nodes();
    let mut command = stored("a", "x", 1, 1);
    if let Command::Files(StoreFile(StoreFile { file: FileStored { holders, .. }, .. })) = &mut command {
        *holders = vec![NodeId(1), NodeId(1), NodeId(99)];
    }
    assert_eq!(state.apply(&command), Err(TooFewReplicas { copies: 1, needed: 2 }.into()));
}

#[test]
fn put_conditions_are_enforced() {
    let mut state = three_nodes();
    let match_1 = PutCondition::MustMatch(Sha256([1; 32]));
    for (blob, condition, taken) in [
        (1, PutCondition::MustExist, false),
        (1, match_1, false),
        (1, PutCondition::MustNotExist, true),
        (2, PutCondition::MustNotExist, false),
        (2, match_1, true),
        (3, match_1, false),
        (3, PutCondition::MustExist, true),
    ] {
        let answer = state.apply(&with_condition(stored("a", "x", blob, 1), condition));
        assert_eq!(answer.is_ok(), taken, "{blob} {condition:?} {answer:?}");
    }
}

#[test]
fn quotas_are_enforced() {
    let mut state = three_nodes();
    let quota = Command::Partners(PutAccount(PutAccount {
        quota_bytes: Some(Some(25)),
        quota_files: Some(Some(2)),
        ..PutAccount::new(name("b"), CREATED_MS)
    }));
    state.apply(&quota).unwrap();
    state.apply(&stored("b", "x", 1, 1)).unwrap();
    state.apply(&stored("b", "y", 2, 1)).unwrap();
    assert_eq!(state.apply(&stored("b", "z", 3, 1)), Err(QuotaBytes { limit: 25 }.into()));
    state.apply(&stored("b", "x", 7, 1)).unwrap();
    state.apply(&RemoveFile { account: name("b"), path: path("y"), expected: None }.into()).unwrap();
    assert_eq!(state.files.usage(&name("b")), Usage { bytes: 10, files: 1, folders: 0 });
}

#[test]
fn a_name_cannot_be_both_a_file_and_a_folder() {
    let mut state = three_nodes();
    state.apply(&stored("b", "d/x", 1, 1)).unwrap();
    assert_eq!(state.apply(&stored("b", "d", 2, 1)), Err(PathIsFolder { path: path("d") }.into()));
    assert_eq!(state.apply(&stored("b", "d/x/y", 2, 1)), Err(ParentIsFile { folder: "d/x".to_owned() }.into()));
}

#[test]
fn a_folder_can_be_listed() {
    let mut state = three_nodes();
    for (blob, file) in (1..).zip(["d.txt", "d/1", "d/2", "d/e/1", "e", "d0"]) {
        state.apply(&stored("b", file, blob, 1)).unwrap();
    }
    let names = |folder: &str, after: Option<&str>, limit| -> Vec<String> {
        state.list_folder(&name("b"), folder, after).map(|(name, _)| name.to_owned()).take(limit).collect()
    };
    assert_eq!(names("", None, 99), ["d", "d.txt", "d0", "e"]);
    assert_eq!(names("d", None, 99), ["1", "2", "e"]);
    assert_eq!(names("d/e", None, 99), ["1"]);
    assert_eq!(names("nothing", None, 99), Vec::<String>::new());
    let mut paged = Vec::new();
    while let Some(next) = names("", paged.last().map(String::as_str), 1).pop() {
        paged.push(next);
    }
    assert_eq!(paged, ["d", "d.txt", "d0", "e"]);
}

#[test]
fn contents_are_dropped_when_no_name_or_event_refers_to_them() {
    let mut state = three_nodes();
    state.apply(&stored("a", "x", 1, 1)).unwrap();
    state.apply(&stored("a", "x", 2, 1)).unwrap();
    assert_eq!(state.contents.len(), 2, "the first event still needs its contents");
    state
        .apply(&Command::Files(MoveFile {
            account: name("a"),
            from: path("x"),
            to: path("y"),
            overwrite: false,
            now_ms: 1,
        }))
        .unwrap();
    state.apply(&RemoveFile { account: name("a"), path: path("y"), expected: None }.into()).unwrap();
    let claim = Command::Queue(Claim {
        node: NodeId(1),
        session: SessionId(1),
        count: 9,
        steal_after_ms: 0,
        now_ms: CREATED_MS,
    });
    state.apply(&claim).unwrap();
    let result = |event| WorkResult {
        event: EventId(event),
        attempt: 1,
        worker: WorkerId(1),
        steps: vec![],
        end: WorkEnd::Done,
    };
    let results = vec![result(1), result(2)];
    let complete = Command::Queue(Complete { node: NodeId(1), session: SessionId(1), results, now_ms: CREATED_MS });
    state.apply(&complete).unwrap();
    assert!(state.contents.is_empty());
    state.check_invariants().unwrap();
}

#[test]
fn the_only_holder_of_a_blob_cannot_be_removed() {
    let mut state = three_nodes();
    state.apply(&stored("b", "x", 1, 1)).unwrap();
    state.apply(&ReplicaLost { blob: BlobId(1), node: NodeId(2) }.into()).unwrap();
    state.apply(&ReplicaLost { blob: BlobId(1), node: NodeId(1) }.into()).unwrap();
    assert_eq!(state.contents.get(&BlobId(1)).unwrap().holders, [NodeId(1)], "something may be left of it");
    let remove = Command::Members(RemoveMember { node: NodeId(1), now_ms: CREATED_MS });
    assert_eq!(state.apply(&remove), Err(OnlyHolder { node: NodeId(1), contents: 1 }.into()));
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(3) }.into()).unwrap();
    state.apply(&remove).unwrap();
    assert_eq!(state.contents.get(&BlobId(1)).unwrap().holders, [NodeId(3)]);
    state.check_invariants().unwrap();
}

#[test]
fn a_recreated_account_does_not_receive_files_sent_to_its_predecessor() {
    let mut state = three_nodes();
    let made_ms = |state: &State| state.partners.accounts().get(&name("b")).unwrap().created_ms;
    let former_ms = made_ms(&state);
    state.apply(&RemoveAccount { name: name("b") }.into()).unwrap();
    state.apply(&account("b")).unwrap();
    let refused = state.apply(&stored_for("b", "x", 1, former_ms));
    assert_eq!(refused, Err(NoSuchAccount { name: name("b") }.into()));
    let now_ms = made_ms(&state);
    assert!(matches!(state.apply(&stored_for("b", "x", 1, now_ms)), Ok(Outcome::FileStored { .. })));
}
