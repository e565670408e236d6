//! A held file is neither a success nor a failure, and only a release or a rejection ends its hold.

use flotilla_model::TransferState::{Failed, FailedSubtransmission, Held, InProgress, Processed};
use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, change_of, cluster, failed, fire, names, operate, route};
use crate::common::*;
use crate::limits::reloaded;
use crate::transfer_status::{schedule, states, story};

pub(crate) fn hold_request(reason: &str) -> RunChange {
    RunChange::Hold(HoldRequest { reason: reason.to_owned(), earlier: Some(TransferId(1)), repeats_step: false })
}

/// Holds a leased event at its next step, and returns it as a worker does.
pub(crate) fn holds(state: &mut State, event: EventId, reason: &str) {
    change(state, event, hold_request(reason));
    ended(state, event, WorkEnd::Returned);
    state.check_invariants().unwrap();
    assert_eq!((state_name(state, event), reloaded(state).digest()), ("held", state.digest()));
}

fn decision(attempt: u32) -> DecisionRequest {
    DecisionRequest { attempts: vec![attempt], comment: "checked".to_owned(), ..Default::default() }
}

pub(crate) fn release(event: EventId, attempt: u32) -> Command {
    operate(event, EventAction::Release(decision(attempt)))
}

pub(crate) fn reject(event: EventId, attempt: u32) -> Command {
    operate(event, EventAction::Reject(decision(attempt)))
}

pub(crate) fn payment_steps() -> Vec<Step> {
    [ActionKind::Hold, ActionKind::Hold, ActionKind::Send].map(action).to_vec()
}

fn with_held_payment() -> (State, EventId) {
    let mut state = cluster(payment_steps());
    let event = arrives(&mut state, "pay", 1);
    holds(&mut state, event, "too\nlarge");
    (state, event)
}

fn row(state: &State, id: u64) -> &Transfer {
    state.transfer(TransferId(id)).unwrap()
}

fn rename(from: &str, to: &str) -> Command {
    let account = name("a");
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

/// The state that the refusal of a command names.
#[track_caller]
fn refused_as(state: &mut State, command: &Command) -> String {
    let outcome = state.apply(command);
    let Ok(Outcome::EventsChanged { changed: 0, refused }) = &outcome else { panic!("{command:?}: {outcome:?}") };
    let Rejection::Queue(WrongEventState { state, .. }) = &refused[0].1 else { panic!("{refused:?}") };
    state.clone()
}

/// Starts the schedule, offers it one file, and returns whether it has taken the file.
fn schedule_takes(state: &mut State, file: &str, blob: u128) -> bool {
    apply(state, [fire(Firing::Now)]);
    let event = claimed(state, 1, 1)[0];
    change(state, event, RunChange::Select { files: vec![(path(file), BlobId(blob))], adds: false });
    let has_taken = !state.runs.files().get(&event).unwrap().is_empty();
    ended(state, event, WorkEnd::Done);
    has_taken
}

#[test]
fn a_released_file_continues_after_its_step_and_keeps_the_decision() {
    let (mut state, event) = with_held_payment();
    let month = Month::containing(CREATED_MS);
    assert_eq!((states(&state), state.transfers.monthly_figures(&name("a"), month).failed.files), (vec![Held], 0));
    let hold = row(&state, 1).open_hold().unwrap();
    assert_eq!((hold.reason.as_str(), hold.earlier), ("too large", Some(TransferId(1))));
    apply(&mut state, [attributed("password", &release(event, 1))]);
    assert_eq!(claimed(&mut state, 1, 1), [event]);
    assert_eq!(state.queue.events().get(&event).unwrap().next_step, 1);
    ended(&mut state, event, WorkEnd::Done);
    let expected = [("received", InProgress), ("held", Held), ("resumed", InProgress), ("processed", Processed)];
    assert_eq!(story(&state, 1), expected);
    let decided = row(&state, 1).holds()[0].decision.clone().unwrap();
    assert_eq!((decided.name(), decided.by.as_str(), decided.comment.as_str()), ("released", "ada", "checked"));
    let audited = format!("{:?}", state.audit.last().unwrap().1);
    assert!(
        ["event.release", "pay of a", "too large", "checked"].iter().all(|part| audited.contains(part)),
        "{audited}"
    );
}

#[test]
fn the_event_becomes_held_however_its_attempt_ends() {
    let endings: [fn(&mut State, EventId); 5] = [
        |state, event| ended(state, event, WorkEnd::Done),
        |state, event| ended(state, event, WorkEnd::FailedInternally { reason: "no answer".to_owned() }),
        |state, _| apply(state, [started(1, 9)]),
        // One long pause of the clock would prolong the lease.
        |state, _| (0..3600).for_each(|_| passes(state, 1000)),
        |state, _| assert!(state.settle(&crate::restored::home(false)).is_ok()),
    ];
    for ending in endings {
        let mut state = cluster(payment_steps());
        let event = arrives(&mut state, "pay", 1);
        change(&mut state, event, hold_request("why"));
        let Command::Runs(ChangeRun(next)) = change_of(&state, event, RunChange::Delete) else { unreachable!() };
        assert!(state.apply(&Command::Runs(ChangeRun(ChangeRun { step: 1, ..next }))).is_err());
        assert_eq!(refused_as(&mut state, &operate(event, EventAction::Cancel)), "held");
        ending(&mut state, event);
        state.check_invariants().unwrap();
        assert_eq!((state_name(&state, event), states(&state)), ("held", vec![Held]));
    }
}

#[test]
fn no_other_action_ends_a_hold_and_neither_does_time_or_a_full_log() {
    let (mut state, event) = with_held_payment();
    for action in [
        EventAction::Retry { steps: None },
        EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) },
        EventAction::RetryWithCurrentRoute,
        EventAction::Discard,
        EventAction::Cancel,
        EventAction::Resolve(ResolveAnswer::Happened),
    ] {
        assert_eq!(refused_as(&mut state, &operate(event, action)), "held");
    }
    apply(&mut state, [set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
    passes(&mut state, 400 * 86_400_000);
    let queue = state.queue_statistics();
    assert_eq!((queue.held, queue.oldest_held_age_ms, row(&state, 1).state), (1, 400 * 86_400_000, Held));
}

#[test]
fn a_late_decision_does_not_answer_a_later_hold() {
    let (mut state, event) = with_held_payment();
    apply(&mut state, [release(event, 1)]);
    assert_eq!(refused_as(&mut state, &release(event, 1)), "ready");
    assert_eq!(claimed(&mut state, 1, 1), [event]);
    holds(&mut state, event, "second");
    for late in [release(event, 1), reject(event, 1)] {
        assert_eq!(refused_as(&mut state, &late), "held again");
    }
    apply(&mut state, [release(event, 2)]);
    assert_eq!((state.queue.events().get(&event).unwrap().next_step, row(&state, 1).holds().len()), (2, 2));
}

#[test]
fn a_rejected_file_stays_and_is_left_to_schedules_that_only_clean_up() {
    let (mut state, event) = with_held_payment();
    apply(&mut state, [reject(event, 1)]);
    assert_eq!((state_name(&state, event), states(&state)), ("ended", vec![FailedSubtransmission]));
    assert_eq!((names(&state, "a"), row(&state, 1).last_fault()), (vec!["pay".to_owned()], Some(FileFault::Refused)));
    apply(&mut state, [rename("pay", "renamed"), set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
    assert!(!state.transfers.contains(&TransferId(1)) && row(&state, 1).is_rejected());
    for (later, takes) in [
        (&[ActionKind::Send][..], false),
        (&[ActionKind::Hold, ActionKind::Send], false),
        (&[ActionKind::Delete], true),
    ] {
        apply(&mut state, [schedule(&[&[ActionKind::Select][..], later].concat())]);
        assert_eq!(schedule_takes(&mut state, "renamed", 1), takes, "{later:?}");
    }
}

#[test]
fn a_file_that_has_not_passed_its_checks_is_not_sent_after_its_event_has_ended() {
    use ActionKind::{Delete, Guard, Select, Send};
    for (end, last_step, has_passed) in [
        (EventAction::Cancel, "read", false),
        (EventAction::Discard, "guard", false),
        (EventAction::Discard, "send", true),
    ] {
        let mut state = cluster(vec![action(Guard), action(Send)]);
        let event = arrives(&mut state, "pay", 1);
        let node = NodeId(1);
        let worker = WorkerId(1);
        let result = StepResult::Failed { message: "no".to_owned() };
        if has_passed {
            change(&mut state, event, RunChange::Guard(Box::new(crate::guards::with_id("1"))));
        }
        let kind = last_step.to_owned();
        let steps = vec![StepReport { step: 0, kind, attempt: 1, node, worker, started_ms: 1, duration_us: 1, result }];
        let results = vec![WorkResult { event, attempt: 1, worker, steps, end: failed() }];
        apply(&mut state, [Command::Queue(Complete { node, session: SessionId(1), results, now_ms: CREATED_MS })]);
        apply(&mut state, [operate(event, end), set("TransferLog.maxRecords", 1)]);
        apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
        for (steps, takes) in
            [(&[Select, Send][..], has_passed), (&[Select, Guard, Send], true), (&[Select, Delete], true)]
        {
            apply(&mut state, [schedule(steps)]);
            assert_eq!(schedule_takes(&mut state, "pay", 1), takes, "{last_step}: {steps:?}");
        }
    }
}

#[test]
fn a_retry_returns_the_row_of_an_unchecked_file_to_the_log() {
    let mut state = cluster(payment_steps());
    let event = arrives(&mut state, "pay", 1);
    ended(&mut state, event, failed());
    apply(&mut state, [set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (2..6).map(|blob| stored("b", "other", blob, 1)));
    assert!(!state.transfers.contains(&TransferId(1)));
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    state.check_invariants().unwrap();
    assert_eq!(row(&state, 1).state, InProgress);
}

#[test]
fn the_rejection_of_a_resubmission_leaves_a_processed_transfer_processed() {
    for (end, expected) in [(WorkEnd::Done, Processed), (failed(), FailedSubtransmission)] {
        let mut state = cluster(payment_steps());
        let first = arrives(&mut state, "pay", 1);
        ended(&mut state, first, end);
        let transfer = TransferId(1);
        let node = NodeId(1);
        apply(
            &mut state,
            [Command::Queue(ResubmitTransfer {
                transfer,
                archived: Vec::new(),
                recorded: None,
                node,
                now_ms: CREATED_MS,
            })],
        );
        let again = claimed(&mut state, 1, 1)[0];
        holds(&mut state, again, "a repetition");
        apply(&mut state, [reject(again, 1)]);
        state.check_invariants().unwrap();
        assert_eq!((states(&state), row(&state, 1).holds().len()), (vec![expected], 1));
        assert_eq!(row(&state, 1).last_fault().is_some(), expected != Processed);
    }
}

#[test]
fn a_scheduled_run_holds_all_its_files_under_any_name_and_lets_the_next_run_start() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [schedule(&[ActionKind::Select, ActionKind::Hold, ActionKind::Send])]);
    apply(&mut state, [stored("a", "1", 1, 1), stored("a", "2.part", 2, 1), fire(Firing::Now)]);
    let event = claimed(&mut state, 1, 1)[0];
    let files = vec![(path("1"), BlobId(1)), (path("2.part"), BlobId(2))];
    change(&mut state, event, RunChange::Select { files, adds: false });
    holds(&mut state, event, "why");
    assert_eq!(states(&state), [Held; 2]);
    assert!(holds::check_not_held(&state, TransferId(2)).is_err());
    apply(&mut state, [route("a", "file.received", vec![action(ActionKind::Send)]), rename("2.part", "2.csv")]);
    assert_eq!(state.queue.events().len(), 1, "the new name has started a route");
    assert!(!schedule_takes(&mut state, "2.csv", 2));
    let mut rejected = state.clone();
    apply(&mut rejected, [reject(event, 1)]);
    assert!(rejected.transfers.values().all(Transfer::is_rejected));
    apply(&mut state, [release(event, 1)]);
    assert_eq!(claimed(&mut state, 1, 1), [event]);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(states(&state), [Processed; 2]);
    assert!(state.transfers.values().all(|row| row.holds()[0].decision.is_some()));
}

#[test]
fn a_run_without_transfers_is_shown_in_a_row_of_its_own() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [fire(Firing::Now)]);
    let event = claimed(&mut state, 1, 1)[0];
    holds(&mut state, event, "why");
    assert!(row(&state, 1).is_run() && row(&state, 1).open_hold().is_some());
    apply(&mut state, [reject(event, 1)]);
    assert_eq!(states(&state), [Failed]);
}

#[test]
fn each_hold_queues_one_mail_if_the_route_asks_for_it() {
    let mail = |settings: &str| Step::Action { kind: ActionKind::Notify, settings: settings.to_owned() };
    let mut state = cluster(vec![action(ActionKind::Hold), Step::OnFailure, mail("{}"), mail(r#"{"on":"both"}"#)]);
    let event = arrives(&mut state, "pay", 1);
    holds(&mut state, event, "why");
    let mails: Vec<_> = state.queue.events().values().filter(|other| other.id != event).collect();
    assert_eq!((mails.len(), holds::announced_hold(mails[0])), (1, Some((event, 1))));
    assert_eq!(mails[0].route.steps, [mail(r#"{"on":"both"}"#)]);
    apply(&mut state, [set("EventQueue.maxEvents", 3), stored("a", "second", 2, 1)]);
    let second = *claimed(&mut state, 1, 2).iter().max().unwrap();
    holds(&mut state, second, "why");
    assert!(state.queue.events().values().any(|mail| holds::announced_hold(mail) == Some((second, 1))));
}

#[test]
fn the_mail_about_a_hold_is_recorded_apart_from_the_steps() {
    let notify = Step::Action { kind: ActionKind::Notify, settings: r#"{"on":"hold"}"#.to_owned() };
    let mut state = cluster(vec![action(ActionKind::Hold), Step::OnFailure, notify]);
    let held = arrives(&mut state, "pay", 1);
    holds(&mut state, held, "why");
    let event = claimed(&mut state, 1, 1)[0];
    let EventState::Leased(lease) = state.queue.events().get(&event).unwrap().state else { panic!("no lease") };
    let now_ms = state.clock_ms();
    let report = StepReport {
        step: 0,
        kind: "notify".to_owned(),
        attempt: 1,
        node: lease.node,
        worker: WorkerId(1),
        started_ms: now_ms,
        duration_us: 1,
        result: StepResult::Succeeded { detail: "sent a mail to desk@example.org".to_owned() },
    };
    let result = WorkResult { event, attempt: 1, worker: WorkerId(1), steps: vec![report.clone()], end: WorkEnd::Done };
    let complete = Complete { node: lease.node, session: lease.session, results: vec![result], now_ms };
    apply(&mut state, [Command::Queue(complete)]);

    let state = reloaded(&state);
    let transfer = state.transfer(TransferId(1)).unwrap();
    assert_eq!(flotilla_model::reconciliation::recorded_hold_mails(transfer).collect::<Vec<_>>(), [report]);
    assert!(transfer.steps.is_empty());
}

#[test]
fn decisions_and_their_kind_of_change_survive_the_log() {
    let policy = ApprovalPolicy { kinds: [ChangeKind::HeldFiles].into(), lifetime_s: 3600 };
    for command in [release(EventId(1), 1), Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy)))] {
        assert_eq!(EncodedCommand::new(&command).decode(), Some(command));
    }
    assert!(ChangeKind::usual().contains(&ChangeKind::HeldFiles));
}

#[test]
fn holds_and_decisions_keep_their_encoding() {
    let decision =
        HoldDecision { is_release: true, by: "a".to_owned(), approved_by: None, comment: String::new(), at_ms: 6 };
    let reason = "n".to_owned();
    let earlier = Some(TransferId(7));
    let decision = Some(decision);
    let hold = Hold { event: EventId(1), attempt: 2, step: 3, continues_at: 4, reason, earlier, since_ms: 5, decision };
    assert_eq!(postcard::to_vec(&hold).unwrap(), [1, 2, 3, 4, 1, b'n', 1, 7, 5, 1, 1, 1, b'a', 0, 0, 6]);
    let written = release(EventId(1), 2).encode(Vec::new()).unwrap();
    assert!(String::from_utf8_lossy(&written).contains(r#""action":{"Release":{"attempts":[2],"comment":"checked"}}"#));
}
