//! SFTP and FTPS attempts: which part is visible under a name, and which appends and resumes the log accepts.

use flotilla_model::files;
use flotilla_model::*;
use proptest::prelude::*;

use crate::account_settings::{contact, group, with};
use crate::common::*;
use crate::folders::begin;
use crate::shared_folders::shared;

const OLD: Sha256 = Sha256([1; 32]);
const OLD_BLOB: BlobId = BlobId(1);
const REFUSED: Result<(), Rejection> = Err(Rejection::ConditionFailed);

fn apply(state: &mut State, command: Command) -> Result<(), Rejection> {
    let answer = state.apply(&command).map(drop);
    state.check_invariants().unwrap();
    answer
}

/// The account `b` has the file `x` with the contents [`OLD`].
fn with_old_file() -> State {
    let mut state = three_nodes();
    apply(&mut state, begin()).unwrap();
    apply(&mut state, stored("b", "x", 1, 1)).unwrap();
    state
}

fn row(id: u8, file: &str, condition: PutCondition, began_ms: u64) -> Command {
    let Command::Uploads(OpenUpload(open)) = open_upload("b", id, file, LENGTH_UNKNOWN) else { unreachable!() };
    Command::Uploads(OpenUpload(OpenUpload { condition, now_ms: CREATED_MS + began_ms, ..open }))
}

fn mark(id: u8, began_ms: u64) -> Command {
    row(id, "x", PutCondition::Attempt(Some(OLD_BLOB)), began_ms)
}

fn file(blob: u128, condition: PutCondition) -> Command {
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("b", "x", blob, 1) else { unreachable!() };
    Command::from(FileStored { condition, ..file })
}

fn relocate(from: &str, to: &str) -> Command {
    let account = name("b");
    let from = path(from);
    let to = path(to);
    Command::Files(MoveEntry(MoveEntry {
        account,
        from,
        to,
        replaces: Replaces::File,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    }))
}

#[test]
fn a_rename_without_a_read_fails_if_its_node_has_judged_an_outdated_state() {
    let folder = || (name("b"), path("in"));
    let lock = Lock {
        path: "in".to_owned(),
        is_deep: true,
        is_shared: false,
        owner: String::new(),
        expires_ms: CREATED_MS + 9000,
    };
    let (account, path_of_folder) = folder();
    for (meanwhile, expected) in [
        (stored("b", "other", 2, 1), Ok(())),
        (stored("b", "x", 2, 1), REFUSED),
        (relocate("x", "moved"), REFUSED),
        (mark(1, 10), REFUSED),
        (with("b", vec![contact("changed")]), REFUSED),
        (attributed("password", &group("changed", Vec::new())), REFUSED),
        (
            Command::Files(RemoveFolder { account, path: path_of_folder, with_contents: false, now_ms: CREATED_MS }),
            REFUSED,
        ),
        (Command::Files(LockEntry { account: name("b"), token: LockToken(1), lock, now_ms: CREATED_MS }), REFUSED),
    ] {
        let mut state = with_old_file();
        let (account, path_of_folder) = folder();
        apply(&mut state, Command::Files(MakeFolder { account, path: path_of_folder, now_ms: CREATED_MS })).unwrap();
        let Command::Files(MoveEntry(mut rename)) = relocate("x", "in/x") else { unreachable!() };
        rename.expected = files::plain_rename(&state, &rename.account, &rename.from, &rename.to);
        apply(&mut state, meanwhile.clone()).unwrap();
        assert_eq!(apply(&mut state, Command::Files(MoveEntry(rename))), expected, "{meanwhile:?}");
        assert_eq!(state.file(&name("b"), &path("in/x")).is_some(), expected.is_ok());
    }
}

fn shown(state: &State) -> Option<u64> {
    state.shown_part(&name("b"), "x").map(PartialUpload::parts_bytes)
}

#[test]
fn an_append_extends_only_the_version_that_it_started_from() {
    let mut state = with_old_file();
    assert_eq!(apply(&mut state, file(2, PutCondition::Extends(None))), REFUSED);
    assert_eq!(apply(&mut state, file(2, PutCondition::Extends(Some(OLD)))), Ok(()));
    assert_eq!(apply(&mut state, file(3, PutCondition::Extends(Some(OLD)))), REFUSED);
}

#[test]
fn a_file_that_arrives_in_blocks_is_processed_once() {
    let block = |blob: u128, length: u64| {
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", "x", blob, 1) else { unreachable!() };
        let condition = PutCondition::Block((blob > 1).then_some(Sha256([blob as u8 - 1; 32])));
        Command::from(FileStored { length, condition, ..file })
    };
    let mut state = three_nodes();
    assert!(apply(&mut state, block(1, 70_000)).is_err(), "the previous release does not know blocks");
    apply(&mut state, begin()).unwrap();
    for (blob, length, is_ready) in [(1, 70_000, false), (2, 140_000, false), (3, 140_000, true)] {
        apply(&mut state, block(blob, length)).unwrap();
        let events =
            state.queue.events().values().map(|event| (event.file().unwrap().length, event.state.name() == "ready"));
        assert_eq!(events.collect::<Vec<_>>(), [(length, is_ready)]);
    }
    assert_eq!(apply(&mut state, block(9, 150_000)), REFUSED);
}

#[test]
fn a_file_that_is_being_replaced_cannot_be_extended() {
    let mut state = with_old_file();
    apply(&mut state, mark(1, 5)).unwrap();
    assert_eq!(shown(&state), Some(0));
    assert_eq!(apply(&mut state, file(2, PutCondition::Extends(Some(OLD)))), REFUSED);
}

#[test]
fn only_the_newest_attempt_is_visible_and_can_be_resumed() {
    let mut state = with_old_file();
    for command in [mark(3, 5), append("b", 3, 0, 50, 9, 1), mark(4, 5)] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!(shown(&state), Some(9));
    apply(&mut state, mark(1, 6)).unwrap();
    assert_eq!(shown(&state), Some(0));
    assert_eq!(apply(&mut state, file(2, PutCondition::Continues(CREATED_MS + 5))), REFUSED);
    assert_eq!(apply(&mut state, file(2, PutCondition::Continues(CREATED_MS + 6))), Ok(()));
    assert!(state.uploads.is_empty());
}

#[test]
fn a_newer_file_ends_all_attempts_to_upload_the_same_name() {
    let same_contents = {
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored("b", "x", 2, 1) else { unreachable!() };
        Command::from(FileStored { sha256: OLD, ..file })
    };
    for newer in [same_contents, stored("b", "x", 2, 1), relocate("y", "x")] {
        let mut state = with_old_file();
        for command in [stored("b", "y", 3, 1), mark(1, 5), append("b", 1, 0, 50, 9, 1), newer] {
            apply(&mut state, command).unwrap();
        }
        assert_eq!((shown(&state), state.uploads.partial_bytes(&name("b"))), (None, 0));
        let late = apply(&mut state, append("b", 1, 0, 51, 9, 1));
        assert_eq!(late, Err(NoSuchUpload { id: UploadId(1) }.into()));
    }
}

#[test]
fn a_file_under_replacement_cannot_be_extended_via_another_path_or_account() {
    let extend = |state: &mut State, account: &str, file: &str| {
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored(account, file, 9, 1) else { unreachable!() };
        apply(state, Command::from(FileStored { condition: PutCondition::Extends(Some(OLD)), ..file }))
    };
    let mut state = with_old_file();
    for command in [mark(1, 5), relocate("x", "away"), relocate("away", "x")] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!((shown(&state), extend(&mut state, "b", "x")), (Some(0), REFUSED));
    for command in [
        relocate("x", "moved/x"),
        group("dealers", vec![StoredSetting::SharedFolders(vec![shared("drop", "b", "moved")])]),
        with("member", vec![StoredSetting::Groups(vec![name("dealers")])]),
    ] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!([extend(&mut state, "b", "moved/x"), extend(&mut state, "member", "drop/x")], [REFUSED, REFUSED]);
    apply(&mut state, relocate("moved/x", "kept")).unwrap();
    assert_eq!(extend(&mut state, "b", "kept"), Ok(()), "no client resumes under another name");
}

#[test]
fn a_partial_upload_survives_when_the_old_file_is_moved_away() {
    let mut state = with_old_file();
    for command in [mark(1, 5), append("b", 1, 0, 50, 9, 1), relocate("x", "done")] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!(shown(&state), Some(9));
}

#[test]
fn a_tus_upload_without_a_length_is_not_an_attempt() {
    let mut state = with_old_file();
    apply(&mut state, row(1, "x", PutCondition::Any, 5)).unwrap();
    assert_eq!(shown(&state), None);
    apply(&mut state, stored("b", "x", 2, 1)).unwrap();
    assert_eq!(state.uploads.len(), 1);
}

#[test]
fn a_part_from_before_the_upgrade_still_hides_the_old_file() {
    let formats = |release: &str, after_ms: u64| {
        let state = three_nodes();
        let mut command = state.use_formats(Release::parse(release).unwrap(), "admin", CREATED_MS + after_ms);
        if let Command::Parameters(SetParameters {
            changes: ParameterChanges::One(ParameterChange { expected_version, .. }),
            ..
        }) = &mut command
        {
            *expected_version = None;
        }
        command
    };
    let mut state = three_nodes();
    for command in [formats("0.8", 0), stored("b", "x", 1, 1), row(1, "x", PutCondition::Any, 5)] {
        apply(&mut state, command).unwrap();
    }
    assert!(!files::temporary_names(&state).contain("a.writing"), "nodes of 0.8 start its route");
    apply(&mut state, formats("0.9", 10)).unwrap();
    assert_eq!(shown(&state), Some(0));
}

#[test]
fn raising_the_formats_keeps_an_old_part_from_being_resumed_onto_the_old_file() {
    let mut state = three_nodes();
    let former = state.use_formats(Release::parse("0.8").unwrap(), "admin", CREATED_MS);
    for command in [former, stored("b", "x", 1, 1), row(1, "x", PutCondition::Any, 5), append("b", 1, 0, 50, 9, 1)] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!(shown(&state), Some(9));
    for command in state.raising_commands(CREATED_MS + 10) {
        apply(&mut state, command).unwrap();
    }
    assert_eq!(shown(&state), Some(0));
    assert_eq!(apply(&mut state, file(2, PutCondition::Extends(Some(OLD)))), REFUSED);
}

#[test]
fn an_expired_attempt_frees_its_storage_but_still_prevents_appends() {
    let mut state = with_old_file();
    for command in [mark(1, 5), append("b", 1, 0, 50, 9, 1)] {
        apply(&mut state, command).unwrap();
    }
    for _ in 0..3 {
        passes(&mut state, 86_400_000);
        assert_eq!((shown(&state), state.uploads.partial_bytes(&name("b"))), (None, 0));
        assert_eq!(apply(&mut state, file(2, PutCondition::Extends(Some(OLD)))), REFUSED);
    }
    apply(&mut state, Command::Files(RemoveFile { account: name("b"), path: path("x"), expected: None })).unwrap();
    passes(&mut state, 86_400_000);
    assert!(state.uploads.is_empty());
}

#[test]
fn a_cancelled_attempt_prevents_appends_until_it_is_cancelled_again() {
    let mut state = with_old_file();
    let cancel = attributed("password", &Command::Uploads(CancelUpload { account: name("b"), id: UploadId(1) }));
    for command in [mark(1, 5), append("b", 1, 0, 50, 9, 1), cancel.clone()] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!((shown(&state), apply(&mut state, file(2, PutCondition::Extends(Some(OLD))))), (None, REFUSED));
    apply(&mut state, cancel).unwrap();
    assert_eq!(apply(&mut state, file(2, PutCondition::Extends(Some(OLD)))), Ok(()));
}

#[test]
fn marks_have_their_own_limit_and_lapsed_marks_are_evicted() {
    let mut state = with_old_file();
    state.set_limits(Limits { marks: 2, ..Limits::default() });
    for command in [set(parameter_names::MAX_OPEN_UPLOADS, 1), mark(1, 5), mark(2, 5), open_upload("b", 3, "y", 10)] {
        apply(&mut state, command).unwrap();
    }
    let other = row(4, "other", PutCondition::Attempt(Some(OLD_BLOB)), 5);
    assert_eq!(apply(&mut state, other.clone()), Err(TooManyUploads { limit: 2 }.into()));
    assert_eq!(apply(&mut state, append("b", 1, 0, 50, 9, 1)), Err(TooManyUploads { limit: 1 }.into()));
    assert_eq!(apply(&mut state, mark(5, 6)), Ok(()), "a repetition replaces a mark of its name");
    passes(&mut state, 86_400_000);
    assert_eq!((apply(&mut state, other), state.uploads.len()), (Ok(()), 2));
}

#[test]
fn parts_in_a_shared_folder_count_against_the_quota_of_its_owner() {
    let mut state = with_old_file();
    let Command::Partners(PutAccount(owner)) = account("bank") else { unreachable!() };
    for command in [
        Command::Partners(PutAccount(PutAccount { quota_bytes: Some(Some(15)), ..owner })),
        group("dealers", vec![StoredSetting::SharedFolders(vec![shared("drop", "bank", "drop")])]),
        with("b", vec![StoredSetting::Groups(vec![name("dealers")])]),
        open_upload("b", 1, "drop/1", 10),
        open_upload("b", 2, "drop/2", 10),
        append("b", 1, 0, 50, 10, 1),
    ] {
        apply(&mut state, command).unwrap();
    }
    assert_eq!(apply(&mut state, append("b", 2, 0, 51, 10, 1)), Err(QuotaBytes { limit: 15 }.into()));
    assert_eq!(apply(&mut state, finish_upload("b", 1, "drop/1", 10, 60)), Ok(()));
}

#[test]
fn a_new_version_is_dated_at_most_one_second_ahead_of_the_clock() {
    let mut state = with_old_file();
    let second = |state: &State| state.file(&name("b"), &path("x")).unwrap().modified_ms() / 1000;
    let first = second(&state);
    for blob in 2..5 {
        apply(&mut state, stored("b", "x", blob, 1)).unwrap();
        assert_eq!(second(&state), first + 1);
    }
}

#[test]
fn conditions_keep_their_encoding() {
    use PutCondition::{Attempt, Continues, Extends, Lapsed};
    for (condition, bytes) in [
        (Attempt(None), vec![5, 0]),
        (Lapsed(OLD_BLOB), vec![6, 1]),
        (Extends(None), vec![7, 0]),
        (Continues(9), vec![8, 9]),
        (PutCondition::Block(None), vec![9, 0]),
    ] {
        assert_eq!(postcard::to_vec(&condition).unwrap(), bytes);
    }
}

proptest! {
    #[test]
    fn attempts_preserve_the_invariants_and_rejections_change_nothing(steps in prop::collection::vec((0..7, 1u8..5), 1..40)) {
        let mut state = with_old_file();
        state.set_limits(Limits { marks: 2, ..Limits::default() });
        for (blob, (kind, number)) in (2..).zip(steps) {
            let present = state.file(&name("b"), &path("x")).cloned();
            let command = match kind {
                0 | 1 => row(number, "x", PutCondition::Attempt(present.map(|file| file.blob)), number.into()),
                2 => append("b", number, 0, blob, 9, 1),
                3 => file(blob, PutCondition::Continues(CREATED_MS + u64::from(number))),
                4 => file(blob, PutCondition::Extends(present.map(|file| file.sha256))),
                5 => relocate("x", "done"),
                _ => Command::Tick { now_ms: state.clock_ms() + 400_000 },
            };
            let digest = state.digest();
            match apply(&mut state, command) {
                Ok(()) => prop_assert!(!matches!(kind, 3 | 4) || state.uploads.is_empty()),
                Err(_) => prop_assert_eq!(state.digest(), digest),
            }
        }
    }
}
