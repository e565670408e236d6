//! Multipart uploads: where they resume, when they become a file, and what they leave behind.

use crate::common::*;
use crate::folders::begin;
use flotilla_model::*;

fn blobs(state: &State) -> Vec<u128> {
    state.contents.iter().map(|(id, _)| id.0).collect()
}

fn apply_all(state: &mut State, commands: &[Command]) {
    for command in commands {
        state.apply(command).unwrap();
        state.check_invariants().unwrap();
    }
}

fn offset(state: &State, id: u8) -> Option<u64> {
    state.uploads.upload(&name("b"), UploadId(id.into())).map(PartialUpload::offset)
}

#[test]
fn parts_are_removed_once_they_become_a_file() {
    let mut state = three_nodes();
    apply_all(
        &mut state,
        &[open_upload("b", 1, "in/x", 30), append("b", 1, 0, 50, 10, 1), append("b", 1, 10, 51, 20, 2)],
    );
    assert_eq!((offset(&state, 1), blobs(&state)), (Some(30), vec![50, 51]));
    assert!(state.file(&name("b"), &path("in/x")).is_none());
    let finish = finish_upload("b", 1, "in/x", 30, 60);
    let outcome = state.apply(&finish).unwrap();
    assert_eq!(outcome, Outcome::FileStored { transfer: TransferId(1), event: None, replaced: false });
    state.check_invariants().unwrap();
    assert_eq!((blobs(&state), state.uploads.partial_bytes(&name("b"))), (vec![60], 0));
    assert_eq!(state.file(&name("b"), &path("in/x")).unwrap().length, 30);
    assert_eq!(offset(&state, 1), Some(30), "whoever did not hear of the end can ask");
    let digest = state.digest();
    assert_eq!(state.apply(&finish).unwrap(), outcome);
    assert_eq!(state.apply(&finish_upload("b", 1, "in/x", 30, 61)).unwrap(), outcome, "the second of two nodes");
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_single_part_upload_reuses_its_part_as_the_file() {
    let mut state = three_nodes();
    apply_all(
        &mut state,
        &[open_upload("b", 1, "x", 10), append("b", 1, 0, 50, 10, 2), finish_upload("b", 1, "x", 10, 50)],
    );
    assert_eq!(blobs(&state), [50]);
    let row = state.contents.get(&BlobId(50)).unwrap();
    assert_eq!((row.references, row.holders.as_slice()), (1, &[NodeId(2), NodeId(3)][..]));
    assert_eq!(state.file(&name("b"), &path("x")).unwrap().sha256, Sha256([50; 32]));
}

#[test]
fn a_part_must_start_where_the_previous_one_ended() {
    let mut state = three_nodes();
    apply_all(&mut state, &[open_upload("b", 1, "x", 30), append("b", 1, 0, 50, 10, 1)]);
    let digest = state.digest();
    assert_eq!(state.apply(&append("b", 1, 0, 50, 10, 1)), Ok(Outcome::Done), "the same, again");
    for (command, rejection) in [
        (append("b", 1, 0, 51, 10, 1), Rejection::Uploads(UploadOffset { offset: 10 })),
        (append("b", 1, 20, 51, 10, 1), Rejection::Uploads(UploadOffset { offset: 10 })),
        (append("b", 1, 10, 51, 21, 1), Rejection::Uploads(UploadLength { length: 30 })),
        (append("b", 1, 10, 51, 0, 1), Rejection::Uploads(UploadLength { length: 30 })),
        (append("b", 2, 0, 51, 10, 1), Rejection::Uploads(NoSuchUpload { id: UploadId(2) })),
        (append("a", 1, 0, 51, 10, 1), Rejection::Uploads(NoSuchUpload { id: UploadId(1) })),
        (finish_upload("b", 1, "x", 30, 60), Rejection::Uploads(UploadOffset { offset: 10 })),
        (finish_upload("b", 1, "y", 30, 60), Rejection::NestedCommand),
    ] {
        assert_eq!(state.apply(&command), Err(rejection), "{command:?}");
    }
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_repeated_part_is_recognized_even_after_later_parts() {
    let mut state = three_nodes();
    let parts = [append("b", 1, 0, 50, 10, 1), append("b", 1, 10, 51, 10, 1), append("b", 1, 20, 52, 10, 1)];
    apply_all(&mut state, &[open_upload("b", 1, "x", 40)]);
    apply_all(&mut state, &parts);
    let digest = state.digest();
    for part in &parts {
        assert_eq!(state.apply(part), Ok(Outcome::Done), "{part:?}");
    }
    assert_eq!(state.digest(), digest);
}

#[test]
fn parts_count_towards_the_quota_until_they_become_the_file() {
    let mut state = three_nodes();
    let quota = Command::Partners(PutAccount(PutAccount {
        quota_bytes: Some(Some(25)),
        ..PutAccount::new(name("b"), CREATED_MS)
    }));
    apply_all(&mut state, &[quota, open_upload("b", 1, "x", 20), append("b", 1, 0, 50, 20, 1)]);
    assert_eq!(state.apply(&stored("b", "y", 1, 1)), Err(QuotaBytes { limit: 25 }.into()));
    assert_eq!(state.apply(&open_upload("b", 2, "y", 10)), Err(QuotaBytes { limit: 25 }.into()));
    apply_all(&mut state, &[finish_upload("b", 1, "x", 20, 60)]);
    assert_eq!(state.files.usage(&name("b")).bytes, 20);
}

#[test]
fn the_expected_checksum_and_the_condition_are_checked_on_completion() {
    let mut state = three_nodes();
    let mut open = open_upload("b", 1, "x", 20);
    if let Command::Uploads(OpenUpload(OpenUpload { sha256, condition, .. })) = &mut open {
        *sha256 = Some(Sha256([60; 32]));
        *condition = PutCondition::MustNotExist;
    }
    apply_all(&mut state, &[open, append("b", 1, 0, 50, 10, 1), append("b", 1, 10, 51, 10, 1)]);
    let wrong = Rejection::Uploads(UploadChecksum { actual: Sha256([61; 32]) });
    assert_eq!(state.apply(&finish_upload("b", 1, "x", 20, 61)), Err(wrong));
    apply_all(&mut state, &[stored("b", "x", 1, 1)]);
    assert_eq!(state.apply(&finish_upload("b", 1, "x", 20, 60)), Err(Rejection::ConditionFailed));
    assert_eq!(offset(&state, 1), Some(20), "the parts stay: the file may be removed");
    let remove = Command::Files(RemoveFile { account: name("b"), path: path("x"), expected: None });
    apply_all(&mut state, &[remove, finish_upload("b", 1, "x", 20, 60)]);
}

#[test]
fn an_abandoned_upload_expires() {
    let mut state = three_nodes();
    apply_all(
        &mut state,
        &[
            open_upload("b", 1, "x", 20),
            open_upload("b", 2, "y", 20),
            append("b", 2, 0, 50, 10, 1),
            Command::Tick { now_ms: CREATED_MS + 500_000 },
        ],
    );
    assert_eq!((offset(&state, 1), offset(&state, 2)), (None, Some(10)), "each part puts the end off");
    assert_eq!(state.next_deadline_ms(), Some(CREATED_MS + 600_000), "its end is waited for");
    apply_all(&mut state, &[Command::Tick { now_ms: CREATED_MS + 600_000 }]);
    assert_eq!((offset(&state, 2), state.contents.len()), (None, 0));
}

#[test]
fn an_upload_can_be_cancelled_and_is_removed_with_its_account() {
    let mut state = three_nodes();
    apply_all(&mut state, &[open_upload("b", 1, "x", 20), append("b", 1, 0, 50, 10, 1)]);
    let cancel = Command::Uploads(CancelUpload { account: name("b"), id: UploadId(1) });
    apply_all(&mut state, std::slice::from_ref(&cancel));
    assert_eq!(state.contents.len(), 0);
    assert_eq!(state.apply(&cancel), Err(NoSuchUpload { id: UploadId(1) }.into()));
    let remove = Command::Partners(RemoveAccount { name: name("b") });
    apply_all(&mut state, &[open_upload("b", 1, "x", 20), append("b", 1, 0, 50, 10, 1), remove]);
    assert_eq!((state.uploads.len(), state.contents.len()), (0, 0));
}

#[test]
fn open_and_finished_uploads_are_limited_in_number() {
    let mut state = three_nodes();
    apply_all(
        &mut state,
        &[set("Files.maxOpenUploads", 2), open_upload("b", 1, "x", 10), open_upload("b", 2, "y", 10)],
    );
    assert_eq!(state.apply(&open_upload("b", 3, "z", 10)), Err(TooManyUploads { limit: 2 }.into()));
    assert_eq!(state.apply(&open_upload("b", 2, "y", 10)), Ok(Outcome::Done), "the same, again");
    apply_all(
        &mut state,
        &[open_upload("a", 3, "z", 10), append("b", 1, 0, 50, 10, 1), finish_upload("b", 1, "x", 10, 50)],
    );
    for number in 3..120 {
        apply_all(
            &mut state,
            &[
                open_upload("b", number, "x", 10),
                append("b", number, 0, 100 + u128::from(number), 10, 1),
                finish_upload("b", number, "x", 10, 100 + u128::from(number)),
            ],
        );
    }
    assert_eq!(state.uploads.of_account(&name("b")).count(), 101, "a hundred that are over, and one that is open");
}

#[test]
fn a_recently_finished_upload_is_remembered() {
    let mut state = three_nodes();
    apply_all(&mut state, &[open_upload("b", 1, "large", 10)]);
    for number in 2..=101 {
        let blob = 100 + u128::from(number);
        let parts = [open_upload("b", number, "x", 10), append("b", number, 0, blob, 10, 1)];
        apply_all(&mut state, &[&parts[..], &[finish_upload("b", number, "x", 10, blob)]].concat());
    }
    apply_all(&mut state, &[append("b", 1, 0, 50, 10, 1), finish_upload("b", 1, "large", 10, 50)]);
    assert_eq!(offset(&state, 1), Some(10), "its client may ask for it");
    assert_eq!(offset(&state, 2), None, "that one was over first");
}

fn piece(id: u8, length: u64) -> Command {
    let mut open = open_upload("b", id, "piece", length);
    if let Command::Uploads(OpenUpload(OpenUpload { condition, .. })) = &mut open {
        *condition = PutCondition::Never;
    }
    open
}

fn join(id: u8, pieces: &[u8]) -> Command {
    Command::Uploads(JoinUploads(JoinUploads {
        account: name("b"),
        id: UploadId(id.into()),
        path: path("whole"),
        pieces: pieces.iter().map(|id| UploadId((*id).into())).collect(),
        sha256: None,
        condition: PutCondition::Any,
        expires_ms: CREATED_MS + 500_000,
        now_ms: CREATED_MS,
    }))
}

#[test]
fn pieces_are_joined_into_one_upload_and_never_become_files_themselves() {
    let mut state = three_nodes();
    apply_all(&mut state, &[begin(), piece(1, 10), piece(2, 20), append("b", 1, 0, 50, 10, 1)]);
    assert_eq!(state.apply(&finish_upload("b", 1, "piece", 10, 50)), Err(Rejection::ConditionFailed));
    assert_eq!(state.apply(&join(3, &[1, 2])), Err(UploadOffset { offset: 0 }.into()));
    apply_all(&mut state, &[append("b", 2, 0, 51, 20, 2), open_upload("b", 4, "other", 1)]);
    for strangers in [&[1, 1][..], &[1, 4], &[7]] {
        assert!(
            matches!(state.apply(&join(3, strangers)), Err(Rejection::Uploads(NoSuchUpload { .. }))),
            "{strangers:?}"
        );
    }
    apply_all(&mut state, &[join(3, &[2, 1]), join(3, &[2, 1])]);
    let whole = state.uploads.upload(&name("b"), UploadId(3)).unwrap();
    let parts: Vec<_> = whole.parts.iter().map(|part| part.blob.0).collect();
    assert_eq!((parts, whole.length, whole.is_complete()), (vec![51, 50], 30, true));
    assert!(state.uploads.upload(&name("b"), UploadId(1)).is_none() && state.uploads.partial_bytes(&name("b")) == 30);
    apply_all(&mut state, &[finish_upload("b", 3, "whole", 30, 60)]);
    assert!(state.file(&name("b"), &path("whole")).is_some() && state.uploads.partial_bytes(&name("b")) == 0);
}

#[test]
fn a_length_can_be_declared_later_but_only_once() {
    let mut state = three_nodes();
    let length = |length| Command::Uploads(SetUploadLength { account: name("b"), id: UploadId(1), length });
    apply_all(&mut state, &[begin(), open_upload("b", 1, "x", LENGTH_UNKNOWN), append("b", 1, 0, 50, 10, 1)]);
    assert_eq!(state.apply(&length(5)), Err(UploadLength { length: 10 }.into()));
    apply_all(&mut state, &[length(20), length(20)]);
    assert_eq!(state.apply(&length(30)), Err(UploadLength { length: 10 }.into()));
    apply_all(&mut state, &[append("b", 1, 10, 51, 10, 1), finish_upload("b", 1, "x", 20, 60)]);
    assert_eq!(state.file(&name("b"), &path("x")).unwrap().length, 20);
}
