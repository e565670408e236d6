//! The history's rules in the state. The crate `flotilla-history` tests them together with real segments.

use flotilla_model::history::{backlog, can_advance_erasures, coverage_start};
use flotilla_model::parameter_names::{FEED_MAX, HISTORY_UNWRITTEN, MAX_TRANSFERS};
use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, failed, fire, operate, route};
use crate::common::*;
use crate::transfer_status::{retry, sending, story};

pub(crate) fn begin() -> Command {
    BeginHistory { now_ms: CREATED_MS }.into()
}

/// Puts the blob in the place of one record.
pub(crate) fn segment(stream: Stream, sequence: u64, blob: u128, step: SegmentStep, now_ms: u64) -> Command {
    let first = sequence;
    let last = sequence;
    let segment = Segment {
        stream,
        contents: BlobId(blob),
        length: 90,
        first,
        last,
        records: 1,
        first_key: first,
        last_key: last,
        oldest_ms: now_ms,
        newest_ms: now_ms,
        first_touched_ms: now_ms,
        last_touched_ms: now_ms,
        erasure: 0,
        damage: None,
    };
    let new = Some(NewSegment { segment, sha256: Sha256([6; 32]), holders: vec![NodeId(1), NodeId(2)] });
    let change = Box::new(SegmentChange { stream, first, last, replaced: Vec::new(), new, expired_ms: 0, step });
    RecordSegment { change, now_ms }.into()
}

fn erase(account: &str, now_ms: u64) -> Command {
    EraseRecords { account: name(account), before_ms: None, now_ms }.into()
}

pub(crate) fn samples() -> Vec<Command> {
    vec![
        begin(),
        segment(Stream::Transfers, 1, 9, SegmentStep::Whole, CREATED_MS),
        NoteSegment { contents: BlobId(9), finding: SegmentFinding::Damaged("why".to_owned()) }.into(),
        NoteHistoryFailure { failure: Some("why".to_owned()) }.into(),
        AmendTransfers { written: 1, rows: vec![(TransferId(2), None)] }.into(),
        erase("a", CREATED_MS),
        AdvanceErasures { now_ms: CREATED_MS }.into(),
        DiscardSegment { contents: BlobId(9) }.into(),
    ]
}

/// Adds a row to each table of the history.
pub(crate) fn fill(state: &mut State) {
    let now_ms = state.clock_ms();
    apply(state, [begin(), account("erased"), stored("erased", "x", 68_000, 1)]);
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"site"}"#.to_owned() };
    let steps = vec![action(ActionKind::Select), send];
    apply(state, [route("erased", "batch.due", steps), stored("erased", "open", 68_010, 1), erase("erased", now_ms)]);
    let begun = ObjectChange::Begun { site: name("site") };
    apply(state, [ChangeObject { blob: BlobId(68_000), change: begun, now_ms }.into()]);
    let rename = MoveEntry {
        account: name("erased"),
        from: path("x"),
        to: path("y"),
        replaces: Replaces::Nothing,
        now_ms,
        expected: None,
        source_sha256: None,
    };
    apply(state, [AdvanceErasures { now_ms }.into(), Command::Files(MoveEntry(rename))]);
    assert_eq!(crate::gate::reconciliation::open_ids(state).len(), 1);
    let limit = state.tracking.activity().len() as u64 + 19;
    let written = state.history.written(Stream::Feed);
    let rows = vec![crate::activity::downloaded("erased", "y", 68_000, now_ms + 5); 20];
    apply(state, [set(parameter_names::MAX_ACTIVITY, limit), RecordActivity { rows, now_ms }.into()]);
    let steps = [SegmentStep::Whole, SegmentStep::Whole, SegmentStep::Stage].into_iter().zip(1..);
    apply(state, steps.map(|(step, at)| segment(Stream::Feed, written + at, 68_000 + u128::from(at), step, now_ms)));
    apply(state, [DiscardSegment { contents: BlobId(68_001) }.into(), set(parameter_names::MAX_ACTIVITY, 100_000)]);
    assert!(
        state.history.next_amended(TransferId(0)).is_some() && state.history.totals(Stream::Activity).unwritten > 0
    );
}

/// The log keeps one transfer. `a` has a route, and `b` has none.
fn cluster() -> State {
    let mut state = crate::automation::cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [begin(), set(MAX_TRANSFERS, 1)]);
    state
}

fn upload(state: &mut State, blobs: std::ops::Range<u128>) {
    apply(state, blobs.map(|blob| stored("b", &blob.to_string(), blob, 1)));
}

fn unwritten(state: &State) -> Vec<u64> {
    state.history.unwritten(Stream::Transfers).map(Record::key).collect()
}

#[test]
fn rows_that_were_dropped_before_the_history_began_are_admitted() {
    let mut state = crate::automation::cluster(Vec::new());
    upload(&mut state, 1..3);
    assert_eq!(coverage_start(&state, Stream::Transfers), None);
    apply(&mut state, [set(MAX_TRANSFERS, 1)]);
    upload(&mut state, 3..5);
    apply(&mut state, [begin()]);
    assert_eq!(coverage_start(&state, Stream::Transfers).map(|start| start.cause), Some(StartCause::Limit));
    let oldest = state.transfers.first().unwrap().0.0;
    upload(&mut state, 5..6);
    assert_eq!(unwritten(&state)[0], oldest);
}

#[test]
fn without_segments_the_oldest_records_are_given_up_at_the_bound() {
    let mut state = cluster();
    apply(&mut state, [set(HISTORY_UNWRITTEN, 3), set(FEED_MAX, 1)]);
    upload(&mut state, 1..10);
    passes(&mut state, 1);
    let loss = state.history.losses(Stream::Transfers).next().unwrap();
    let kept = unwritten(&state);
    assert_eq!((loss.cause, loss.records + 1, kept.len()), (LossCause::Overflow, kept[0], 3));
    assert_eq!((backlog(&state).records, backlog(&state).limit, state.tracking.feed().len()), (3, 3, 3));
    assert_eq!(
        state.history.losses(Stream::Feed).map(|loss| loss.last + 3).collect::<Vec<_>>(),
        [state.tracking.feed_position()]
    );
}

#[test]
fn a_staged_blob_takes_no_records_until_it_is_finished() {
    let mut state = cluster();
    upload(&mut state, 1..5);
    let before = unwritten(&state);
    let step = |step| segment(Stream::Transfers, 1, 90, step, CREATED_MS);
    assert_eq!(state.apply(&step(SegmentStep::Finish)), Err(Rejection::ConditionFailed));
    apply(&mut state, [step(SegmentStep::Stage)]);
    assert!(unwritten(&state) == before && state.contents.has_contents(BlobId(90)));
    let mut abandoned = state.clone();
    passes(&mut abandoned, 3_600_000);
    assert!(unwritten(&abandoned) == before && !abandoned.contents.has_contents(BlobId(90)));
    apply(&mut state, [step(SegmentStep::Finish)]);
    assert_eq!(unwritten(&state), before[1..]);
    let skipping = segment(Stream::Transfers, 3, 91, SegmentStep::Whole, CREATED_MS);
    assert_eq!(state.apply(&skipping), Err(Rejection::ConditionFailed));
}

/// Runs `work` on transfer 1 in a log that has room, and in a full one. The row and its feed must not differ.
fn compare_with_evicted(mut state: State, work: impl Fn(&mut State)) -> Transfer {
    apply(&mut state, [begin()]);
    let [kept, evicted] = [100, 1].map(|limit| {
        let mut state = state.clone();
        let id = TransferId(1);
        apply(&mut state, [set(MAX_TRANSFERS, limit)]);
        upload(&mut state, 50..53);
        assert_eq!(state.transfers.contains(&id), limit > 1);
        work(&mut state);
        apply(&mut state, [AmendTransfers { written: 0, rows: vec![(id, None)] }.into()]);
        state.check_invariants().unwrap();
        assert_eq!(state.history.next_amended(TransferId(0)), None);
        (state.transfer(id).or(state.history.unwritten_transfer(id)).unwrap().clone(), story(&state, 1))
    });
    assert_eq!(evicted, kept);
    evicted.0
}

fn ends() -> [(WorkEnd, TransferState); 4] {
    [
        (WorkEnd::Done, TransferState::Processed),
        (failed(), TransferState::FailedSubtransmission),
        (WorkEnd::Failed { reason: "down".to_owned(), retryable: true }, TransferState::InProgress),
        (WorkEnd::OutcomeUnknown { step: 0, reason: "lost".to_owned() }, TransferState::Paused),
    ]
}

#[test]
fn a_retry_changes_an_evicted_transfer_like_any_other() {
    let mut state = crate::automation::cluster(vec![action(ActionKind::Send)]);
    let event = arrives(&mut state, "x", 1);
    ended(&mut state, event, failed());
    for (end, expected) in ends() {
        let row = compare_with_evicted(state.clone(), |state| {
            retry(state, event);
            ended(state, event, end.clone());
        });
        assert_eq!(row.standing().state, expected);
    }
    let row = compare_with_evicted(state, |state| {
        apply(state, [operate(event, EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) })]);
        claimed(state, 1, 1);
        ended(state, event, WorkEnd::Done);
    });
    assert_eq!(row.undelivered().map(|why| why.kind), Some(UndeliveredKind::DeliverySkipped));
}

/// The file `x` waits for a schedule.
fn awaiting_run() -> State {
    let mut state = sending();
    apply(&mut state, [stored("a", "x", 1, 1)]);
    assert!(state.transfer(TransferId(1)).unwrap().awaited_run().is_some());
    state
}

#[test]
fn a_schedule_changes_an_evicted_transfer_like_any_other() {
    for (end, expected) in ends() {
        let row = compare_with_evicted(awaiting_run(), |state| {
            apply(state, [fire(Firing::Now)]);
            let event = claimed(state, 1, 1)[0];
            change(state, event, RunChange::Select { files: vec![(path("x"), BlobId(1))], adds: false });
            ended(state, event, end.clone());
        });
        assert_eq!((row.standing().state, row.awaited_run()), (expected, None));
    }
}

#[test]
fn a_rename_starts_the_route_of_an_evicted_file_that_waits() {
    let row = compare_with_evicted(awaiting_run(), |state| {
        let account = name("a");
        let replaces = Replaces::Nothing;
        let now_ms = state.clock_ms();
        let rename = MoveEntry {
            account,
            from: path("x"),
            to: path("y"),
            replaces,
            now_ms,
            expected: None,
            source_sha256: None,
        };
        let route = route("a", EventKind::FILE_RECEIVED, vec![Step::CHECKSUM]);
        apply(state, [route, Command::Files(MoveEntry(rename))]);
    });
    assert_eq!((row.state, row.path.as_str()), (TransferState::InProgress, "y"));
}

#[test]
fn a_final_name_is_refused_if_the_transfer_was_dropped_before_the_history_began() {
    let mut state = crate::automation::cluster(Vec::new());
    apply(&mut state, [set(MAX_TRANSFERS, 1)]);
    upload(&mut state, 1..4);
    assert!(state.transfer(TransferId(1)).is_none());
    let rename = |from: &str, to: &str| {
        Command::Files(MoveEntry(MoveEntry {
            account: name("b"),
            from: path(from),
            to: path(to),
            replaces: Replaces::Nothing,
            now_ms: CREATED_MS,
            expected: None,
            source_sha256: None,
        }))
    };
    let guarded = route("b", EventKind::FILE_RECEIVED, vec![action(ActionKind::Guard)]);
    apply(&mut state, [rename("1", "pay.filepart"), begin(), guarded]);
    let refusal = state.apply(&rename("pay.filepart", "pay")).unwrap_err();
    assert!(refusal.to_string().contains("upload it there"), "{refusal}");
}

#[test]
fn an_erasure_spares_a_running_transfer_and_later_records() {
    let mut state = cluster();
    let event = arrives(&mut state, "x", 1);
    apply(&mut state, [erase("a", CREATED_MS)]);
    while can_advance_erasures(&state) {
        apply(&mut state, [AdvanceErasures { now_ms: CREATED_MS }.into()]);
    }
    assert_eq!((state.history.erasures().get(&name("a")).unwrap().kept, state.transfers.len()), (1, 1));
    ended(&mut state, event, WorkEnd::Done);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", "y", 2, 1) else { unreachable!() };
    let now_ms = state.clock_ms();
    apply(&mut state, [FileStored { now_ms, ..file }.into()]);
    let later = claimed(&mut state, 1, 1)[0];
    ended(&mut state, later, WorkEnd::Done);
    upload(&mut state, 3..6);
    assert_eq!(unwritten(&state)[0], 2);
    let kinds = |command: Command| approvals::kinds_of_change(&state, &command, Some("root"));
    assert_eq!([erase("a", 0), set(parameter_names::HISTORY_RETENTION, 86_400)].map(kinds), [[ChangeKind::Access]; 2]);
}

#[test]
fn raising_the_retention_deletes_no_record_from_before_the_upgrade() {
    const DAY_S: u64 = 86_400;
    for (days, is_kept) in [(399, false), (400, true), (730, true)] {
        let mut state = crate::automation::cluster(Vec::new());
        upload(&mut state, 1..2);
        passes(&mut state, 1000 * DAY_S * 1000);
        let now_ms = state.clock_ms();
        apply(&mut state, [BeginHistory { now_ms }.into(), set(parameter_names::HISTORY_RETENTION, days * DAY_S)]);
        passes(&mut state, 1);
        assert_eq!(state.transfers.contains(&TransferId(1)), is_kept, "{days} days");
    }
}

#[test]
fn downloads_from_a_shared_folder_may_be_erased_with_any_account() {
    let mut state = cluster();
    apply(&mut state, [account("member"), stored("b", "out/x", 1, 1), erase("member", CREATED_MS + 1)]);
    let row = state.transfer(TransferId(1)).unwrap().clone();
    assert!(!history::may_lack_erased_downloads(&state, &row));
    let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("prices", "b", "out")]);
    apply(&mut state, [crate::account_settings::group("dealers", vec![folders])]);
    assert!(history::may_lack_erased_downloads(&state, &row));
    assert!(!history::may_lack_erased_downloads(&state, &Transfer { stored_ms: state.clock_ms(), ..row }));
}
