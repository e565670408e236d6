//! Guarded files that lose their names, or are rejected, before a later step or run has delivered them.

use flotilla_model::gate::depends_on_download;
use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Held, Rejected};
use flotilla_model::reconciliation::{Reconciler, Reconciliation, ReconciliationScope};
use flotilla_model::{Activity, ActivityFile, DownloadedFile};

use super::reconciliation::{counts, decide};
use super::shares::{finishes, place, sharing};
use super::*;
use crate::folders::relocate;
use crate::holds::holds;
use crate::outcomes::{answer_route, answered};

pub(super) const OPEN: [u64; 6] = [0, 1, 0, 0, 0, 1];
pub(super) const DELIVERED: [u64; 6] = [0, 1, 1, 0, 0, 0];
pub(super) const ENDED: [u64; 6] = [0, 1, 0, 0, 1, 0];

pub(super) fn upload(state: &State) -> &Transfer {
    state.transfer(TransferId(1)).unwrap()
}

/// The first upload in its sender's report.
pub(super) fn report(state: &State) -> Reconciliation {
    let accounts = Some([(upload(state).account.clone(), 0)].into());
    let mut reconciler = Reconciler::new(ReconciliationScope { until_ms: u64::MAX, accounts, ..Default::default() });
    reconciler.add(upload(state));
    reconciler.finish()
}

pub(super) fn reported(state: &State) -> [u64; 6] {
    counts(&report(state))
}

pub(super) fn is_skipped(state: &State) -> bool {
    state.undelivered(upload(state)).is_some()
}

pub(super) fn remove(account: &str, file: &str) -> Command {
    Command::Files(RemoveFile { account: name(account), path: path(file), expected: None })
}

pub(super) fn guard(state: &mut State, id: EventId) {
    change(state, id, RunChange::Guard(Box::new(with_id("1"))));
}

pub(super) fn schedule(folder: &str, steps: Vec<Step>) -> Command {
    let start = vec![action(ActionKind::Schedule), step(ActionKind::Select, &format!(r#""folder":"{folder}""#))];
    route("a", "file.scheduled.s", [start, steps].concat())
}

pub(super) fn run_with(state: &mut State, file: &str) -> EventId {
    run_with_all(state, &[file])
}

pub(super) fn run_with_all(state: &mut State, files: &[&str]) -> EventId {
    apply(state, [fire(Firing::Now)]);
    let id = claimed(state, 1, 1)[0];
    let files = files.iter().map(|file| (path(file), state.file(&name("a"), &path(file)).unwrap().blob)).collect();
    let select = RunChange::Select { files, adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(state, id, select) else { unreachable!() };
    apply(state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);
    id
}

fn move_original(to: &str) -> [RunChange; 1] {
    [RunChange::Conclude(Conclusion { originals: OriginalFate::Moved(vec![path(to)]), results: None, keep_ms: None })]
}

#[test]
fn afterwards_delivers_an_original_that_has_lost_its_name() {
    for (loss, target, arrives) in [
        (stored("a", "pay1", 2, 1), "out/x", true),
        (relocate("a", "pay1", "other"), "out/x", true),
        (stored("a", "pay1", 2, 1), "checked/x", true),
        (stored("a", "pay1", 2, 1), "done/x", false),
        (relocate("a", "pay1", "out/y"), "out/x", false),
    ] {
        let mut state = sharing(guarded_with(action(ActionKind::Afterwards)));
        let id = payment(&mut state, 1);
        apply(&mut state, [schedule("checked", vec![send()]), loss.clone()]);
        assert!(finishes(&mut state, id, &move_original(target)));
        assert_eq!(runs::is_in_folder(&state, &name("a"), &path(target), BlobId(1)), arrives, "{target}: {loss:?}");
    }
}

#[test]
fn afterwards_holds_an_original_that_was_deleted() {
    let mut state = sharing(Vec::new());
    apply(&mut state, [schedule("", guarded_with(action(ActionKind::Afterwards))), stored("a", "pay1", 1, 1)]);
    let id = run_with(&mut state, "pay1");
    guard(&mut state, id);
    apply(&mut state, [remove("a", "pay1")]);
    assert!(!finishes(&mut state, id, &move_original("out/x")));
    assert!(release(&mut state, id, 0) && finishes(&mut state, id, &move_original("out/x")));
    assert!(state.file(&name("b"), &path("payments/x")).is_some());
}

#[test]
fn a_file_that_its_schedule_can_no_longer_share_is_skipped() {
    for kind in [ActionKind::Move, ActionKind::Copy, ActionKind::Rename, ActionKind::Afterwards] {
        for (during_checks, after_checks) in [
            (Some(remove("a", "pay1")), None),
            (Some(relocate("a", "pay1", "drafts/x")), None),
            (None, Some(stored("a", "pay1", 2, 1))),
        ] {
            let mut state = sharing(guarded_with(Step::CHECKSUM));
            apply(&mut state, [schedule("", vec![step(kind, r#""folder":"out""#)])]);
            let id = payment(&mut state, 1);
            apply(&mut state, during_checks);
            ended(&mut state, id, WorkEnd::Done);
            apply(&mut state, after_checks);
            assert!(is_skipped(&state), "{kind:?}");
            assert_eq!(reported(&state), ENDED, "{kind:?}");
        }
    }
}

#[test]
fn a_held_file_that_leaves_its_schedules_folder_is_skipped_after_its_release() {
    for (target, is_stranded) in [("drafts/x", true), ("other", false)] {
        let mut state = cluster(guarded_with(action(ActionKind::Hold)));
        apply(&mut state, [schedule("", vec![send()])]);
        let id = payment(&mut state, 1);
        holds(&mut state, id, "large");
        apply(&mut state, [relocate("a", "pay1", target)]);
        assert!(release(&mut state, id, 0));
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(is_skipped(&state), is_stranded, "{target}");

        apply(&mut state, [relocate("a", target, "back")]);
        let id = run_with(&mut state, "back");
        assert!(deliver(&mut state, id));
        assert_eq!(reported(&state), DELIVERED, "{target}");
    }
}

#[test]
fn a_held_file_that_a_step_has_brought_to_its_schedule_is_skipped_only_if_it_has_left() {
    for (entry, target, is_stranded) in [("out/new/x", "drafts/x", true), ("out/new", "out/monday", false)] {
        let moving = step(ActionKind::Move, r#""folder":"out/new""#);
        let mut state = cluster(vec![action(ActionKind::Guard), moving, action(ActionKind::Hold)]);
        let select = step(ActionKind::Select, r#""folder":"out","recursive":true"#);
        apply(&mut state, [route("a", "file.scheduled.s", vec![action(ActionKind::Schedule), select, send()])]);
        let id = payment(&mut state, 1);
        change(&mut state, id, place(&["out/new/x"], true));
        holds(&mut state, id, "large");
        apply(&mut state, [relocate("a", entry, target)]);
        assert!(release(&mut state, id, 0));
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(is_skipped(&state), is_stranded, "{target}");
    }
}

#[test]
fn a_rejected_file_is_not_accepted_when_a_schedule_moves_it_into_a_share() {
    let mut state = sharing(guarded_with(action(ActionKind::Hold)));
    apply(&mut state, [schedule("", vec![step(ActionKind::Move, r#""folder":"out""#)]), answer_route("a")]);
    let id = payment(&mut state, 1);
    holds(&mut state, id, "large");
    apply(&mut state, [crate::holds::reject(id, 1)]);
    assert_eq!(answered(&mut state), [Held, Rejected]);

    let id = run_with(&mut state, "pay1");
    assert!(finishes(&mut state, id, &[place(&["out/x"], true)]));
    assert_eq!(answered(&mut state), []);
}

/// The member `b` has uploaded a file, which the owner's schedule holds behind its guard.
fn held_by_owner(last: Step) -> (State, EventId) {
    let mut state = sharing(Vec::new());
    let steps = vec![action(ActionKind::Guard), action(ActionKind::Hold), last];
    apply(&mut state, [schedule("out", steps), answer_route("b"), route("b", "file.received", Vec::new())]);
    apply(&mut state, [stored("b", "payments/x", 1, 1)]);
    assert_eq!(reported(&state), OPEN);
    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    holds(&mut state, id, "large");
    assert_eq!((answered(&mut state), reported(&state)), (vec![Held], OPEN));
    (state, id)
}

#[test]
fn a_member_learns_the_verdict_of_the_owners_guard() {
    for last in [send(), Step::CHECKSUM] {
        let (mut state, id) = held_by_owner(last.clone());
        let mut refused = state.clone();
        apply(&mut refused, [crate::holds::reject(id, 1)]);
        assert_eq!((answered(&mut refused), reported(&refused)), (vec![Rejected], ENDED));
        assert!(deliveries_of(&refused, upload(&refused)).iter().all(|one| one.status != DeliveryStatus::Delivered));

        assert!(release(&mut state, id, 0));
        if last == send() {
            send_file(&mut state, id, 0);
        }
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
    }
}

#[test]
fn the_owners_run_holds_a_file_that_the_member_has_deleted() {
    let (mut state, id) = held_by_owner(send());
    apply(&mut state, [remove("b", "payments/x")]);
    assert!(release(&mut state, id, 0) && !deliver(&mut state, id));
    assert!(release(&mut state, id, 0) && deliver(&mut state, id));
    assert_eq!(reported(&state), DELIVERED);
}

/// The upload of the member `b` has passed its guard, and waits for the owner's schedule.
fn checked_for_owner(folder: &str, upload: &str) -> State {
    let mut state = sharing(Vec::new());
    let checks = route("b", "file.received", vec![action(ActionKind::Guard)]);
    apply(&mut state, [schedule(folder, vec![send()]), checks, answer_route("b"), stored("b", upload, 1, 1)]);
    let id = claimed(&mut state, 1, 1)[0];
    guard(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!((answered(&mut state), reported(&state)), (Vec::new(), OPEN));
    state
}

fn download(account: &str, file: &str) -> Command {
    let rows = vec![crate::activity::downloaded(account, file, 1, CREATED_MS)];
    RecordActivity { rows, now_ms: CREATED_MS }.into()
}

#[test]
fn a_checked_upload_is_delivered_if_the_owner_downloads_it_before_it_goes() {
    let state = checked_for_owner("out/in", "payments/in/x");
    let folder = RemoveFolder { account: name("a"), path: path("out/in"), with_contents: true, now_ms: CREATED_MS };
    for clearing in [
        remove("a", "out/in/x"),
        Command::Files(folder),
        relocate("a", "out/in/x", "done/x"),
        relocate("a", "out/in", "done"),
        remove("b", "payments/in/x"),
    ] {
        let mut state = state.clone();
        let depends =
            |state: &State| ["out/in", "out/in/x"].map(|one| depends_on_download(state, &name("a"), &path(one), None));
        assert_eq!(depends(&state), [true; 2]);
        apply(&mut state, [download("a", "out/in/x")]);
        assert_eq!(depends(&state), [false; 2]);
        apply(&mut state, [clearing]);
        assert_eq!((answered(&mut state), reported(&state), is_skipped(&state)), (vec![Accepted], DELIVERED, false));
    }
}

#[test]
fn the_next_upload_leaves_a_downloaded_payment_delivered() {
    let mut state = checked_for_owner("out", "payments/x");
    apply(&mut state, [download("a", "out/x"), stored("b", "payments/x", 2, 1)]);
    assert_eq!((reported(&state), is_skipped(&state)), (DELIVERED, false));
}

#[test]
fn a_schedule_that_cleans_up_leaves_a_downloaded_payment_delivered() {
    let mut state = checked_for_owner("out", "payments/x");
    apply(&mut state, [download("a", "out/x"), schedule("out", vec![action(ActionKind::Delete)])]);
    let sending = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"out""#), send()];
    apply(&mut state, [route("a", "file.scheduled.pay", sending)]);
    let id = run_with(&mut state, "out/x");
    assert!(finishes(&mut state, id, &[RunChange::Delete]));
    assert_eq!((answered(&mut state), reported(&state), is_skipped(&state)), (vec![Accepted], DELIVERED, false));
}

#[test]
fn the_download_of_a_copy_counts_in_whichever_order_the_names_go() {
    for state in [checked_for_owner("out", "payments/x"), shared_by_step()] {
        for names in [["out/x", "work/x"], ["work/x", "out/x"]] {
            let mut state = state.clone();
            apply(&mut state, [crate::folders::copy_in("a", "out/x", "work/x"), download("a", "work/x")]);
            apply(&mut state, names.map(|name| remove("a", name)));
            assert_eq!(
                (answered(&mut state), reported(&state), is_skipped(&state)),
                (vec![Accepted], DELIVERED, false)
            );
        }
    }
}

/// A step of the member `b` has moved its checked upload into the shared folder, where it waits for the owner's schedule.
fn shared_by_step() -> State {
    let mut state = sharing(Vec::new());
    let steps = guarded_with(step(ActionKind::Move, r#""folder":"payments""#));
    apply(&mut state, [schedule("out", vec![send()]), route("b", "file.received", steps), answer_route("b")]);
    apply(&mut state, [stored("b", "x", 1, 1)]);
    let id = claimed(&mut state, 1, 1)[0];
    guard(&mut state, id);
    assert!(finishes(&mut state, id, &[place(&["payments/x"], true)]));
    assert_eq!(answered(&mut state), []);
    state
}

#[test]
fn a_payment_that_a_step_has_shared_is_answered_by_the_owners_download() {
    // The step's delivery to the folder stands, and the loss counts beside it.
    let lost = [0, 2, 1, 0, 1, 0];
    for (reader, file, outcome, counts) in [("a", "out/x", Accepted, DELIVERED), ("b", "payments/x", Failed, lost)] {
        let mut state = shared_by_step();
        assert!(depends_on_download(&state, &name("a"), &path("out/x"), None));
        apply(&mut state, [download(reader, file), remove("a", "out/x")]);
        assert_eq!((answered(&mut state), is_skipped(&state)), (vec![outcome], outcome == Failed), "{reader}");
        assert_eq!(reported(&state), counts, "{reader}");
    }
}

#[test]
fn the_owners_download_counts_if_its_parts_cover_the_file() {
    for (resumed_at, outcome) in [(1, Accepted), (2, Failed)] {
        let mut state = checked_for_owner("out", "payments/x");
        let file = state.file(&name("a"), &path("out/x")).unwrap();
        let contents = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
        let part = |start: u64, end: u64| Activity {
            bytes: end - start,
            fetched: None,
            file: Some(Box::new(ActivityFile { start, ..contents.recorded() })),
            ..crate::activity::downloaded("a", "out/x", 1, CREATED_MS)
        };
        let record = |rows| -> Command { RecordActivity { rows, now_ms: CREATED_MS }.into() };
        apply(&mut state, [record(vec![part(0, 1)])]);
        let mut state = crate::snapshots::golden_state("snapshot-v43-sent-pieces.bin", &state);

        let other_actions = vec![crate::activity::downloaded("a", "other", 9, CREATED_MS); 250];
        let last = record(vec![part(resumed_at, contents.length)]);
        apply(&mut state, [record(other_actions), last, remove("a", "out/x")]);
        assert_eq!(answered(&mut state), [outcome], "{resumed_at}");
    }
}

#[test]
fn a_folder_that_is_too_large_to_examine_stays_while_a_payment_waits_in_it() {
    let mut state = checked_for_owner("out/week", "payments/week/x");
    state.set_limits(Limits { run_files: 1000, ..Limits::default() });
    for number in 0..1000 {
        let make = MakeFolder { account: name("a"), path: path(&format!("out/week/{number}")), now_ms: CREATED_MS };
        state.apply(&make.into()).unwrap();
    }
    apply(&mut state, [download("a", "out/week/x")]);

    let delete = RemoveFolder { account: name("a"), path: path("out/week"), with_contents: true, now_ms: CREATED_MS };
    let commands = [delete.into(), relocate("a", "out/week", "done")];
    for command in &commands {
        assert_eq!(state.apply(command), Err(TooManyWaitingFiles { folder: path("out/week") }.into()));
    }

    apply(&mut state, [remove("a", "out/week/x")]);
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
    for command in &commands {
        state.clone().apply(command).unwrap();
    }
}

#[test]
fn a_member_leaves_no_file_to_the_owner_whose_row_is_gone() {
    for (old, is_refused) in [("tmp/x", true), ("payments/drafts/x", true), ("payments/pay/y", false)] {
        let mut state = sharing(Vec::new());
        set_when_in_doubt(&mut state, "ask");
        apply(&mut state, [schedule("out/pay", guarded_with(send())), route("b", "file.received", Vec::new())]);
        apply(&mut state, [set("TransferLog.maxRecords", 1), stored("b", old, 1, 1)]);
        apply(&mut state, (2..6).map(|blob| stored("b", "tmp/other", blob, 1)));

        let refusal = state.apply(&relocate("b", old, "payments/pay/x")).err();
        assert_eq!(refusal, is_refused.then(|| TooOldToFollow { path: path(old) }.into()));
        apply(&mut state, [relocate("b", "tmp/other", "payments/pay/other")]);
    }
}

/// A file without a guard waits for its schedule.
fn unguarded_for_schedule() -> State {
    let mut state = cluster(Vec::new());
    set_when_in_doubt(&mut state, "ask");
    apply(&mut state, [schedule("in", vec![send()]), stored("a", "in/x", 1, 1)]);
    assert!(upload(&state).awaits_run());
    state
}

#[test]
fn a_file_without_a_guard_is_skipped_if_it_goes_before_its_schedule() {
    for loss in [remove("a", "in/x"), stored("a", "in/x", 2, 1)] {
        let mut state = unguarded_for_schedule();
        apply(&mut state, [loss]);
        assert!(is_skipped(&state) && !upload(&state).awaits_run());
        assert_eq!(reported(&state), ENDED);
    }
}

#[test]
fn a_file_says_that_its_schedule_has_changed() {
    let mut guarded = cluster(vec![action(ActionKind::Guard)]);
    apply(&mut guarded, [schedule("", vec![send()])]);
    let id = payment(&mut guarded, 1);
    ended(&mut guarded, id, WorkEnd::Done);
    for mut state in [unguarded_for_schedule(), guarded] {
        assert!(!state.has_lost_schedule(upload(&state)));
        apply(&mut state, [schedule("other", vec![send()])]);
        let reason = transfers::awaited_run(&state, upload(&state)).unwrap();
        assert!(reason.contains("changed or removed"), "{reason}");
    }
}

#[test]
fn a_checked_upload_that_its_sender_moves_out_of_the_share_is_skipped() {
    let mut state = checked_for_owner("out", "payments/x");
    apply(&mut state, [relocate("b", "payments/x", "drafts/x")]);
    assert_eq!((reported(&state), is_skipped(&state)), (ENDED, true));
}

#[test]
fn an_owner_may_claim_a_payment_by_a_rename_before_the_download() {
    for mut state in [checked_for_owner("out", "payments/x"), shared_by_step()] {
        apply(&mut state, [relocate("a", "out/x", "work/x")]);
        let mut unread = state.clone();
        apply(&mut unread, [remove("a", "work/x")]);
        assert_eq!((answered(&mut unread), is_skipped(&unread)), (vec![Failed], true));

        apply(&mut state, [download("a", "work/x")]);
        assert_eq!((answered(&mut state), reported(&state), is_skipped(&state)), (vec![Accepted], DELIVERED, false));
    }
}

#[test]
fn a_download_that_is_recorded_after_the_deletion_corrects_the_report() {
    for mut state in [checked_for_owner("out", "payments/x"), shared_by_step()] {
        let file = state.file(&name("a"), &path("out/x")).unwrap();
        let contents = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
        let whole = crate::activity::downloaded("a", "out/x", 1, CREATED_MS);
        let rows = vec![Activity { file: Some(Box::new(contents.recorded())), ..whole }];
        apply(&mut state, [remove("b", "payments/x")]);
        assert_eq!((answered(&mut state), is_skipped(&state)), (vec![Failed], true));

        apply(&mut state, [RecordActivity { rows, now_ms: CREATED_MS }.into()]);
        assert_eq!(answered(&mut state), [Accepted]);
        assert_eq!((reported(&state), is_skipped(&state)), (DELIVERED, false));
    }
}

#[test]
fn a_members_download_before_the_check_delivers_nothing() {
    let mut state = sharing(Vec::new());
    let checks = route("b", "file.received", vec![action(ActionKind::Guard)]);
    apply(&mut state, [schedule("out", vec![send()]), checks, stored("b", "payments/x.part", 1, 1)]);
    apply(&mut state, [download("b", "payments/x.part"), relocate("b", "payments/x.part", "payments/x")]);
    let id = claimed(&mut state, 1, 1)[0];
    guard(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [remove("a", "out/x")]);
    assert_eq!((reported(&state), is_skipped(&state)), (ENDED, true));
}

#[test]
fn a_members_own_download_delivers_nothing() {
    let mut state = checked_for_owner("out", "payments/x");
    apply(&mut state, [download("b", "payments/x"), remove("a", "out/x")]);
    assert_eq!((answered(&mut state), reported(&state), is_skipped(&state)), (vec![Failed], ENDED, true));
}

#[test]
fn a_checked_upload_is_open_until_the_owner_has_sent_it() {
    let mut state = checked_for_owner("out", "payments/x");
    for loss in [stored("b", "payments/x", 2, 1), remove("b", "payments/x"), remove("a", "out/x")] {
        let mut state = state.clone();
        apply(&mut state, [loss]);
        assert_eq!((is_skipped(&state), reported(&state)), (true, ENDED));
    }

    let id = run_with(&mut state, "out/x");
    ended(&mut state, id, failed());
    assert_eq!((answered(&mut state), reported(&state)), (vec![Failed], OPEN));
    retry(&mut state, id);
    assert!(deliver(&mut state, id));
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
}

#[test]
fn a_twin_that_the_owner_sends_is_a_repetition_for_the_member() {
    let mut state = sharing(Vec::new());
    apply(&mut state, [schedule("out", guarded_with(send())), route("b", "file.received", Vec::new())]);
    apply(&mut state, [stored("b", "payments/x", 1, 1), stored("b", "payments/y", 2, 1)]);
    let id = run_with(&mut state, "out/y");
    guard(&mut state, id);
    assert!(deliver(&mut state, id));

    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    ended(&mut state, id, WorkEnd::Returned);
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    assert_eq!(reported(&state), [0, 1, 0, 1, 0, 0]);
}

#[test]
fn a_file_that_a_member_moves_into_the_share_is_open_until_the_owners_run_has_ended() {
    let mut state = sharing(Vec::new());
    let no_route = route("b", "file.received", Vec::new());
    apply(&mut state, [schedule("out", guarded_with(send())), no_route, stored("b", "tmp/x", 1, 1)]);
    assert_eq!(reported(&state), DELIVERED);
    apply(&mut state, [relocate("b", "tmp/x", "payments/x")]);
    assert_eq!(reported(&state), OPEN);
    assert_eq!(reported(&crate::snapshots::golden_state("snapshot-v41-left-to-owner.bin", &state)), OPEN);

    let mut overwritten = state.clone();
    apply(&mut overwritten, [stored("b", "payments/x", 2, 1)]);
    assert_eq!(reported(&overwritten), ENDED);

    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    assert!(deliver(&mut state, id));
    assert_eq!(reported(&state), DELIVERED);
}

#[test]
fn an_unknown_outcome_that_the_owner_discards_stays_unknown_for_the_member() {
    let mut state = sharing(Vec::new());
    apply(&mut state, [schedule("out", guarded_with(send())), route("b", "file.received", Vec::new())]);
    apply(&mut state, [stored("b", "payments/x", 1, 1)]);
    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    propose(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 3, reason: "no reply".to_owned() });
    apply(&mut state, [remove("a", "out/x")]);

    decide(&mut state, id, EventAction::Discard);
    assert_eq!(reported(&state), ENDED);
    assert!(report(&state).has_unknown_outcomes());
}

#[test]
fn the_owners_run_holds_the_payment_of_a_disabled_member() {
    let mut state = sharing(Vec::new());
    apply(&mut state, [schedule("out", guarded_with(send())), route("b", "file.received", Vec::new())]);
    let disable = PutAccount { enabled: Some(false), ..PutAccount::new(name("b"), CREATED_MS) };
    apply(&mut state, [stored("b", "payments/x", 1, 1), Command::Partners(PutAccount(disable))]);
    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).contains("disabled"), "{}", reason(&state, id));
    assert!(release(&mut state, id, 0) && deliver(&mut state, id));
}

#[test]
fn a_members_file_that_meets_no_condition_of_the_owner_is_not_delivered() {
    let mut state = sharing(Vec::new());
    let condition = Step::When { selector: Box::default(), settings: r#"{"values":["sum>5"]}"#.to_owned() };
    let steps = vec![action(ActionKind::Guard), action(ActionKind::Read), condition, send()];
    apply(&mut state, [schedule("out", steps), route("b", "file.received", Vec::new())]);
    apply(&mut state, [stored("b", "payments/x", 1, 1)]);

    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    let Command::Runs(ChangeRun(skip)) = change_of(&state, id, RunChange::SkipSteps) else { unreachable!() };
    apply(&mut state, [Command::Runs(ChangeRun(ChangeRun { step: 4, ..skip })), relocate("a", "out/x", "small/x")]);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(reported(&state), ENDED);
}

#[test]
fn a_members_report_follows_the_owners_run_after_the_sharing_has_ended() {
    let mut state = sharing(Vec::new());
    apply(&mut state, [schedule("out", guarded_with(send())), route("b", "file.received", Vec::new())]);
    apply(&mut state, [stored("b", "payments/x", 1, 1)]);
    apply(&mut state, [crate::account_settings::group("readers", vec![StoredSetting::SharedFolders(Vec::new())])]);
    let id = run_with(&mut state, "out/x");
    guard(&mut state, id);
    assert!(deliver(&mut state, id));
    assert_eq!(reported(&state), DELIVERED, "{:?}", upload(&state));
}

#[test]
fn a_file_waits_for_a_schedule_that_unpacks_it_into_a_share() {
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    apply(&mut state, [answer_route("a"), schedule("", vec![step(ActionKind::Decompress, r#""folder":"out""#)])]);
    let id = payment(&mut state, 1);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!((answered(&mut state), reported(&state)), (Vec::new(), OPEN));

    let id = run_with(&mut state, "pay1");
    assert!(finishes(&mut state, id, &[result("out/x", 2), RunChange::ReleaseResults { inputs: Inputs::Removed }]));
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
}
