//! The gate, for the kinds of step and the cases that the generated histories of `flotilla-routes` do not draw.
//!
//! | file | subject |
//! |---|---|
//! | `archives` | the files of an archive, as members and as one decision |
//! | `continuations` | files that arrive by appending, or in blocks |
//! | `corrections` | payments that replace several earlier ones, or await their schedule |
//! | `counters`, `lost_periods` | counters and deliveries after a recovery |
//! | `fallbacks` | guarded files at the steps after `on-failure` |
//! | `old_fetches` | the next version of a file that was left at its site |
//! | `reconciliation` | the facts that deliveries leave, and their sum for a period |
//! | `senders` | files whose sender is gone, is not the run's account, or is unknown |
//! | `shares`, `shared_uploads` | steps and partners that write into a shared folder |
//! | `sites` | temporary files, refused files, and two sites for one folder |

mod archives;
mod continuations;
mod corrections;
mod counters;
mod fallbacks;
mod lost_periods;
mod old_fetches;
pub(crate) mod reconciliation;
mod senders;
mod shared_uploads;
mod shares;
mod sites;

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, change_of, cluster, failed, fire, operate, result, route};
use crate::common::*;
use crate::guards::with_id;
use crate::limits::reloaded;

const STOPPED: Outcome = Outcome::Stopped { wait: None };
const DAY_MS: u64 = 86_400_000;

fn step(kind: ActionKind, settings: &str) -> Step {
    Step::Action { kind, settings: format!(r#"{{"type":"{}",{settings}}}"#, kind.name()) }
}

fn send() -> Step {
    step(ActionKind::Send, r#""site":"site""#)
}

fn guarded_with(delivery: Step) -> Vec<Step> {
    vec![action(ActionKind::Guard), delivery]
}

fn event(state: &State, id: EventId) -> &EventRecord {
    state.queue.events().get(&id).unwrap()
}

fn reason(state: &State, id: EventId) -> &str {
    &state.runs.hold(id).unwrap().reason
}

fn propose(state: &mut State, id: EventId, change: RunChange) -> Outcome {
    state.apply(&change_of(state, id, change)).unwrap()
}

fn send_file(state: &mut State, id: EventId, position: u32) -> Outcome {
    propose(state, id, RunChange::NameAtSite { site: "site".to_owned(), first: position, paths: vec![path("x")] });
    match propose(state, id, RunChange::Deliveries { files: vec![(position, DeliveryState::InDoubt)] }) {
        Outcome::Done => {
            propose(state, id, RunChange::Deliveries { files: vec![(position, DeliveryState::Delivered)] })
        }
        stopped => stopped,
    }
}

/// Does what a worker does at the event's last step, and returns whether the gate has let the file pass.
fn deliver(state: &mut State, id: EventId) -> bool {
    let row = event(state, id).clone();
    let EventState::Leased(Lease { node, session, attempt, .. }) = row.state else { panic!("{row:?}") };
    let now_ms = state.clock_ms();
    let outcome = match &row.route.steps[row.next_step as usize] {
        Step::Publish { account, .. } => {
            let target_path = row.file().unwrap().path.clone();
            let publish =
                PublishFile { event: id, attempt, node, session, target_account: account.clone(), target_path, now_ms };
            state.apply(&Command::Runs(PublishFile(publish))).unwrap()
        }
        Step::Webhook(_) | Step::Command { .. } => {
            assert!(gate::must_record_call(state, &row, row.next_step));
            state.apply(&BeginStep { event: id, attempt, node, session, step: row.next_step, now_ms }.into()).unwrap()
        }
        Step::Action { kind: kind @ (ActionKind::Copy | ActionKind::Move | ActionKind::Rename), .. } => {
            let moves = *kind != ActionKind::Copy;
            let place = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves, replaces: false };
            propose(state, id, place)
        }
        Step::Action { kind: ActionKind::Share, .. } => {
            let recipients = vec!["ann@example.org".to_owned()];
            propose(state, id, RunChange::Share { recipients, terms: Box::new(crate::links::terms()) })
        }
        _ => send_file(state, id, 0),
    };
    ended(state, id, if outcome == STOPPED { WorkEnd::Returned } else { WorkEnd::Done });
    reloaded(state);
    outcome != STOPPED
}

/// Uploads a file with the same id as all others, and runs its guard.
fn payment(state: &mut State, blob: u128) -> EventId {
    let id = arrives(state, &format!("pay{blob}"), blob);
    change(state, id, RunChange::Guard(Box::new(with_id("1"))));
    if state.runs.hold(id).is_some() {
        ended(state, id, WorkEnd::Returned);
    }
    id
}

fn decision(state: &State, id: EventId, copies: u32) -> DecisionRequest {
    DecisionRequest { attempts: vec![state.runs.hold(id).unwrap().attempt], copies, ..DecisionRequest::default() }
}

/// Leases the event again if the action is accepted.
fn resume(state: &mut State, id: EventId, action: EventAction) -> bool {
    apply(state, [operate(id, action)]);
    claimed(state, 1, 1) == [id]
}

fn release(state: &mut State, id: EventId, copies: u32) -> bool {
    resume(state, id, EventAction::Release(decision(state, id, copies)))
}

fn retry(state: &mut State, id: EventId) {
    assert!(resume(state, id, EventAction::Retry { steps: None }));
}

/// Returns a failed payment whose twin was delivered.
fn overtaken(state: &mut State) -> EventId {
    let first = payment(state, 1);
    ended(state, first, failed());
    let second = payment(state, 2);
    assert!(release(state, second, 0) && deliver(state, second));
    first
}

/// Adds a delivery, a latest version, and a twin with a consent that is in flight.
pub(crate) fn fill(state: &mut State) {
    let steps = guarded_with(step(ActionKind::Send, r#""site":"site","replaces":true"#));
    apply(state, [account("twins"), route("twins", "file.received", steps)]);
    let lease = |state: &mut State, id| {
        claimed(state, 1, 100)
            .into_iter()
            .filter(|other| *other != id)
            .for_each(|other| ended(state, other, WorkEnd::Returned));
    };
    for blob in [9180, 9181] {
        apply(state, [stored("twins", "pay", blob, 1)]);
        let id = state.queue.events().last().unwrap().id;
        lease(state, id);
        change(state, id, RunChange::Guard(Box::new(with_id("1"))));
        if state.runs.hold(id).is_none() {
            assert!(deliver(state, id));
            continue;
        }
        ended(state, id, WorkEnd::Returned);
        apply(state, [operate(id, EventAction::Release(decision(state, id, 1)))]);
        lease(state, id);
        change(state, id, RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path("x")] });
        change(state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
        ended(state, id, WorkEnd::OutcomeUnknown { step: 1, reason: "silence".to_owned() });
    }
}

#[test]
fn every_kind_of_delivery_needs_a_consent_after_a_twin() {
    let webhook =
        |idempotent| Step::Webhook(Webhook { url: "http://127.0.0.1/".to_owned(), idempotent, ..Webhook::default() });
    for (delivery, recipient) in [
        (send(), "site"),
        (Step::Publish { account: name("b"), folder: String::new(), replaces: false }, "the account b"),
        (step(ActionKind::Copy, r#""account":"b""#), "the account b"),
        (step(ActionKind::Move, r#""account":"b""#), "the account b"),
        (step(ActionKind::Rename, r#""account":"b""#), "the account b"),
        (webhook(false), "a webhook"),
        (webhook(true), "a webhook"),
        (crate::golden::command_step(false, false), "the program p"),
    ] {
        let mut state = cluster(guarded_with(delivery));
        let first = overtaken(&mut state);
        retry(&mut state, first);
        assert!(!deliver(&mut state, first), "{recipient}");
        let copies = gate::earlier_copies(&state, event(&state, first));
        assert_eq!(copies.lines, [format!("transfer 2 was delivered to {recipient}")]);
        assert_eq!([0, 2, 1].map(|copies| release(&mut state, first, copies)), [false, false, true], "{recipient}");
        assert!(deliver(&mut state, first), "{recipient}");
    }
}

#[test]
fn a_rename_to_another_account_leaves_rejected_files_alone_after_the_upgrade() {
    let mut state = three_nodes();
    let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
    let steps = guarded_with(step(ActionKind::Rename, r#""account":"b""#));
    apply(&mut state, [formats, route("a", "file.received", steps)]);
    payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    let renaming = event(&state, twin).route.clone();
    state.apply(&operate(twin, EventAction::Reject(decision(&state, twin, 0)))).unwrap();
    assert!(!holds::is_withheld(&state, TransferId(2), Some(&renaming)));

    state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    while state.has_backlog() {
        passes(&mut state, 1);
    }
    assert!(holds::is_withheld(&state, TransferId(2), Some(&renaming)));
}

#[test]
fn the_upgrade_adopts_twins_and_holds_a_file_whose_deliveries_are_unknown() {
    for (rows_max, expected) in [(100, "repeats or continues transfer 2"), (1, "of which there is no record")] {
        let mut state = three_nodes();
        let formats = state.use_formats(Release::PREVIOUS, "test", CREATED_MS);
        apply(
            &mut state,
            [formats, route("a", "file.received", guarded_with(send())), set("TransferLog.maxRecords", rows_max)],
        );
        let first = overtaken(&mut state);
        apply(&mut state, (3..6).map(|blob| stored("b", "other", blob, 1)));
        state.set_limits(Limits { backlog_per_tick: 1, ..Limits::default() });
        state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
        retry(&mut state, first);
        assert!(matches!(send_file(&mut state, first, 0), Outcome::Stopped { wait: Some(_) }));
        while state.has_backlog() {
            reloaded(&state);
            passes(&mut state, 1);
        }
        assert!(!deliver(&mut state, first));
        assert!(reason(&state, first).contains(expected), "{}", reason(&state, first));
    }
}

#[test]
fn a_consent_is_refused_until_the_upgrade_is_finished_and_keeps_its_fields_in_the_log() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::PREVIOUS, "test", CREATED_MS)).unwrap();
    let release =
        |copies| operate(EventId(1), EventAction::Release(DecisionRequest { copies, ..DecisionRequest::default() }));
    assert_eq!(state.check_formats(&release(0)), Ok(()));
    assert!(matches!(state.check_formats(&release(1)), Err(Rejection::FeatureNotActive { .. })));
    assert_eq!(EncodedCommand::new(&release(1)).decode(), Some(release(1)));
}

#[test]
fn a_delivered_twin_is_remembered_beyond_the_guard_while_the_other_can_be_retried() {
    let mut state = cluster(guarded_with(send()));
    let first = overtaken(&mut state);
    let remove = |file| Command::from(RemoveFile { account: name("a"), path: path(file), expected: None });
    apply(&mut state, [remove("pay2")]);
    passes(&mut state, 400 * DAY_MS);
    retry(&mut state, first);
    assert!(!deliver(&mut state, first));

    let has_standing = |state: &State| {
        let mut bytes = Vec::new();
        state.encode_snapshot(&mut bytes).unwrap();
        String::from_utf8_lossy(&bytes).contains("is_guarded")
    };
    let rejection = operate(first, EventAction::Reject(decision(&state, first, 0)));
    apply(&mut state, [rejection, remove("pay1")]);
    assert!(has_standing(&state));
    (0..2).for_each(|_| passes(&mut state, 1));
    assert!(!has_standing(&state));
}

#[test]
fn the_entries_of_a_guarded_archive_are_no_copies_of_each_other() {
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send()]);
    let id = payment(&mut state, 1);
    for one in [result("one", 11), result("two", 12), RunChange::ReleaseResults { inputs: Inputs::Removed }] {
        change(&mut state, id, one);
    }
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
}

#[test]
fn repeating_an_unknown_delivery_of_a_guarded_file_needs_four_eyes_and_an_answer_of_its_own() {
    let mut state = cluster(guarded_with(send()));
    let id = payment(&mut state, 1);
    change(&mut state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    ended(&mut state, id, WorkEnd::OutcomeUnknown { step: 1, reason: String::new() });
    for (events, may_pass) in [(vec![id], true), (vec![id, EventId(9)], false)] {
        let mut state = state.clone();
        let answer =
            ChangeEvents { events, action: EventAction::Resolve(ResolveAnswer::DoItAgain), now_ms: CREATED_MS }.into();
        assert_eq!(approvals::kinds_of_change(&state, &answer, None), [ChangeKind::HeldFiles]);
        apply(&mut state, [answer]);
        claimed(&mut state, 1, 1);
        assert_eq!(deliver(&mut state, id), may_pass);
    }
}

/// Starts the schedule with this delivery, and lets it select the files `pay1` and `pay2`.
fn batch(state: &mut State, delivery: Step) -> EventId {
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), delivery];
    apply(state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let id = claimed(state, 1, 1)[0];
    let found = |file| Some((path(file), state.file(&name("a"), &path(file))?.blob));
    let select = RunChange::Select { files: ["pay1", "pay2"].into_iter().filter_map(found).collect(), adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(state, id, select) else { unreachable!() };
    apply(state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);
    id
}

/// Two files without a guard, of which a discarded run has delivered the first.
fn half_sent_batch() -> State {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("a", "pay1", 1, 1), stored("a", "pay2", 2, 1)]);
    discard_half_of_batch(&mut state);
    state
}

fn discard_half_of_batch(state: &mut State) {
    let id = batch(state, send());
    send_file(state, id, 0);
    ended(state, id, failed());
    apply(state, [operate(id, EventAction::Discard)]);
}

#[test]
fn a_schedule_leaves_out_what_its_discarded_run_has_delivered_and_then_forgets_it() {
    let mut state = half_sent_batch();
    let id = batch(&mut state, send());
    assert_eq!([0, 0, 1].map(|position| send_file(&mut state, id, position)), [STOPPED, STOPPED, Outcome::Done]);
    assert!(gate::left_out(&state, id, 2).into_keys().eq([0]));
    ended(&mut state, id, WorkEnd::Done);
    let id = batch(&mut state, send());
    assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
}

#[test]
fn a_changed_schedule_holds_such_a_file_and_its_rejection_spares_the_others() {
    let mut state = half_sent_batch();
    let id = batch(&mut state, step(ActionKind::Send, r#""site":"site","folder":"new""#));
    assert!(!deliver(&mut state, id));
    let files = [TransferId(1), TransferId(2)];
    assert_eq!(files.map(|file| state.transfer(file).unwrap().is_held()), [true, false]);
    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!(files.map(|file| holds::is_withheld(&state, file, None)), [true, false]);
    assert_eq!(files.map(|file| state.transfer(file).unwrap().is_rejected()), [false, false]);
}

#[test]
fn an_overtaken_version_is_left_out_and_says_so() {
    let mut state = cluster(vec![step(ActionKind::Send, r#""site":"site","replaces":true"#)]);
    let [old, new] = [1, 2].map(|blob| arrives(&mut state, "rates", blob));
    assert_eq!([new, old].map(|id| send_file(&mut state, id, 0)), [Outcome::Done, STOPPED]);
    ended(&mut state, old, WorkEnd::Done);
    let shown = state.transfer(TransferId(1)).unwrap().undelivered().unwrap();
    assert_eq!(shown.reason, "a later version of the file had already been delivered");
}

#[test]
fn the_main_destination_decides_the_state_and_the_cut_off() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"],"main":"site""#)));
    let run = arrives(&mut state, "pay", 1);
    change(
        &mut state,
        run,
        RunChange::Guard(Box::new(GuardCheck { cut_off_ms: Some(CREATED_MS + 1), ..with_id("1") })),
    );
    let [main, side] = crate::destinations::start(&mut state, run)[..] else { panic!() };
    assert_eq!([main, side].map(|id| gate::is_closed(&state, event(&state, id), 1, CREATED_MS + 1)), [true, false]);
    let shown = |state: &State| state.transfer(TransferId(1)).unwrap().standing().state;
    ended(&mut state, side, failed());
    assert_eq!(shown(&state), TransferState::InProgress);
    assert!(deliver(&mut state, main));
    assert_eq!(shown(&state), TransferState::Processed);
    apply(&mut state, [operate(side, EventAction::Discard)]);
    assert_eq!(claimed(&mut state, 1, 1), [run]);
    ended(&mut state, run, WorkEnd::Done);
    assert_eq!(shown(&state), TransferState::Processed);
}

#[test]
fn a_payment_that_is_overwritten_before_its_schedule_says_so() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    let first = payment(&mut state, 1);
    ended(&mut state, first, WorkEnd::Done);
    let second = arrives(&mut state, "pay1", 2);
    change(&mut state, second, RunChange::Guard(Box::new(with_id("1"))));
    assert!(state.transfer(TransferId(1)).unwrap().undelivered().unwrap().reason.contains("overwritten"));
    let lines = gate::earlier_copies(&state, event(&state, second)).lines;
    assert_eq!(lines, ["transfer 1 has not been delivered, and its file is gone"]);
}

#[test]
fn a_partly_delivered_archive_is_neither_called_delivered_nor_withdrawn_for_one_twin() {
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send()]);
    let first = payment(&mut state, 1);
    for one in [result("one", 11), result("two", 12), RunChange::ReleaseResults { inputs: Inputs::Removed }] {
        change(&mut state, first, one);
    }
    send_file(&mut state, first, 0);
    ended(&mut state, first, failed());
    let second = payment(&mut state, 2);
    let copies = gate::earlier_copies(&state, event(&state, second));
    assert_eq!(copies.lines, ["some, but perhaps not all, of transfer 1 was delivered to site"]);
    assert_eq!(copies.withdrawable, []);
}

#[test]
fn a_rejected_repetition_leaves_a_file_with_several_destinations_processed() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"]"#)));
    let run = payment(&mut state, 1);
    assert!(crate::destinations::start(&mut state, run).into_iter().all(|id| deliver(&mut state, id)));
    claimed(&mut state, 1, 1);
    ended(&mut state, run, WorkEnd::Done);

    apply(&mut state, [crate::guards::resubmit(1)]);
    let run = claimed(&mut state, 1, 1)[0];
    change(&mut state, run, RunChange::Guard(Box::new(with_id("2"))));
    let held = crate::destinations::start(&mut state, run);
    assert!(held.iter().all(|id| !deliver(&mut state, *id)));
    state.apply(&operate(held[0], EventAction::Reject(decision(&state, held[0], 0)))).unwrap();
    assert_eq!(state.queue.events().len(), 0);
    assert_eq!(state.transfer(TransferId(1)).unwrap().standing().state, TransferState::Processed);
}

#[test]
fn a_release_covers_only_the_repetitions_that_were_held_before_its_own() {
    let mut state = cluster(guarded_with(step(ActionKind::Send, r#""sites":["site","copy"]"#)));
    let first = payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    assert!(release(&mut state, twin, 0));
    let [later, earlier] = crate::destinations::start(&mut state, first)[..] else { panic!() };
    assert!(crate::destinations::start(&mut state, twin).into_iter().all(|id| deliver(&mut state, id)));
    assert!(!deliver(&mut state, earlier) && !deliver(&mut state, later));
    assert_eq!(holds::held_event(&state, first), earlier);
    assert_eq!(state.transfer(TransferId(1)).unwrap().open_hold().unwrap().event, later);

    for (read, still_held) in [(earlier, [false, true]), (later, [false, false])] {
        let mut after = state.clone();
        apply(&mut after, [operate(read, EventAction::Release(decision(&state, read, 2)))]);
        assert_eq!([earlier, later].map(|id| after.runs.hold(id).is_some()), still_held);
        assert_eq!(holds::held_siblings(&after, event(&state, read)), Vec::from_iter(still_held[1].then_some(later)));
    }
}

#[test]
fn a_link_is_a_delivery() {
    let mut state = crate::links::cluster(guarded_with(action(ActionKind::Share)));
    let first = payment(&mut state, 2);
    let second = payment(&mut state, 3);
    assert!(release(&mut state, second, 0) && deliver(&mut state, second));
    assert!(!deliver(&mut state, first));
    assert_eq!(state.grants.iter().count(), 1);
}

#[test]
fn a_payment_that_fails_again_is_not_published_again_by_its_failure_steps() {
    let fallback = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    let mut state = cluster(vec![action(ActionKind::Guard), send(), Step::OnFailure, fallback]);
    let id = payment(&mut state, 1);
    for expected in [vec!["pay1"], Vec::new(), Vec::new()] {
        ended(&mut state, id, failed());
        while claimed(&mut state, 1, 1) == [id] {
            deliver(&mut state, id);
        }
        assert_eq!(crate::automation::names(&state, "b"), expected);
        apply(
            &mut state,
            expected.iter().map(|file| RemoveFile { account: name("b"), path: path(file), expected: None }.into()),
        );
        retry(&mut state, id);
    }
}

#[test]
fn two_sets_with_triggers_and_the_same_names_leave_one_after_the_other() {
    let mut state =
        cluster(vec![action(ActionKind::Decompress), step(ActionKind::Send, r#""site":"site","trigger":"t""#)]);
    let [first, second] = [(10, ["x", "y"]), (20, ["y", "x"])].map(|(blob, names)| {
        let id = arrives(&mut state, &format!("set{blob}"), blob);
        let named = RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: names.map(path).into() };
        for one in
            [result("a", blob + 1), result("b", blob + 2), RunChange::ReleaseResults { inputs: Inputs::Removed }, named]
        {
            change(&mut state, id, one);
        }
        id
    });
    let mark = |position, state| RunChange::Deliveries { files: vec![(position, state)] };
    for position in 0..4 {
        assert_eq!(propose(&mut state, first, mark(position, DeliveryState::InDoubt)), Outcome::Done);
        let answer = propose(&mut state, second, mark(0, DeliveryState::InDoubt));
        assert!(matches!(answer, Outcome::Stopped { wait: Some(_) }));
        propose(&mut state, first, mark(position, DeliveryState::Delivered));
    }
    assert_eq!(propose(&mut state, second, mark(0, DeliveryState::InDoubt)), Outcome::Done);
}

#[test]
fn a_further_failure_is_reported_although_the_last_report_has_failed() {
    let to_both = step(ActionKind::Send, r#""sites":["site","copy"]"#);
    let mut state = cluster(vec![to_both, Step::OnFailure, action(ActionKind::Notify)]);
    let run = arrives(&mut state, "pay", 1);
    for delivery in crate::destinations::start(&mut state, run) {
        ended(&mut state, delivery, failed());
        assert_eq!(claimed(&mut state, 1, 1), [run]);
        assert_eq!(event(&state, run).next_step, 2);
        ended(&mut state, run, failed());
    }
    assert_eq!(claimed(&mut state, 1, 1), []);
}

#[test]
fn a_rejection_spares_the_other_files_of_a_schedule_also_if_the_log_has_dropped_their_rows() {
    let mut state = half_sent_batch();
    apply(&mut state, [set("TransferLog.maxRecords", 1), stored("b", "x", 3, 1), stored("b", "x", 4, 1)]);
    assert!(state.transfer(TransferId(1)).is_none());
    let id = batch(&mut state, step(ActionKind::Send, r#""site":"site","folder":"new""#));
    assert!(!deliver(&mut state, id));
    assert!(state.transfer(state.last_transfer()).unwrap().is_held());

    state.apply(&operate(id, EventAction::Reject(decision(&state, id, 0)))).unwrap();
    assert_eq!([1, 2].map(|file| holds::is_withheld(&state, TransferId(file), None)), [true, false]);
}
