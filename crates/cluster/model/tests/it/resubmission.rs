//! Resubmitting a file for processing.

use crate::automation::{action, apply, arrives, cluster, failed, operate};
use crate::common::*;
use flotilla_model::*;

fn resubmit(state: &mut State, transfer: u64) -> Result<EventId, Rejection> {
    resubmit_recorded(state, transfer, None)
}

fn resubmit_recorded(state: &mut State, transfer: u64, recorded: Option<Transfer>) -> Result<EventId, Rejection> {
    let command = Command::Queue(ResubmitTransfer {
        transfer: TransferId(transfer),
        archived: Vec::new(),
        recorded: recorded.map(Box::new),
        node: NodeId(1),
        now_ms: CREATED_MS,
    });
    assert_eq!(Command::decode(&command.encode(Vec::new()).unwrap()).unwrap().0, command);
    let outcome = state.apply(&attributed("password", &command));
    state.check_invariants().unwrap();
    match outcome? {
        Outcome::Resubmitted { event } => Ok(event),
        other => panic!("{other:?}"),
    }
}

/// Transfer 1 of account `a` was processed by event 1, which ended with `end`.
fn worked_on(end: WorkEnd) -> State {
    let mut state = three_nodes();
    state.apply(&stored("a", "x", 1, 1)).unwrap();
    let event = claimed(&mut state, 1, 1)[0];
    ended(&mut state, event, end);
    state
}

#[test]
fn a_processed_file_gets_a_new_event_with_the_current_route() {
    let mut state = worked_on(WorkEnd::Done);
    let steps = vec![Step::Log { message: "again".to_owned() }];
    let route = Command::put_file_route(name("a"), steps.clone());
    state.apply(&route).unwrap();
    assert_eq!(resubmit(&mut state, 1), Ok(EventId(2)));
    let event = state.queue.events().get(&EventId(2)).unwrap();
    assert_eq!((&event.route.steps, event.next_step, event.file().unwrap().transfer), (&steps, 0, TransferId(1)));
    let transfer = state.transfers.get(&TransferId(1)).unwrap();
    assert_eq!(
        (transfer.state, transfer.event, transfer.ended_ms),
        (TransferState::InProgress, Some(EventId(2)), None)
    );
    // The transfer cannot be resubmitted while its event is active.
    let refused = Rejection::Queue(WrongEventState { event: EventId(2), state: "ready".to_owned() });
    assert_eq!(resubmit(&mut state, 1), Err(refused));
    claimed(&mut state, 1, 1);
    ended(&mut state, EventId(2), WorkEnd::Done);
    assert_eq!(state.transfers.get(&TransferId(1)).unwrap().state, TransferState::Processed);
    let (_, row) = state.audit.last().unwrap();
    assert_eq!((row.operation.as_str(), row.subject.as_str()), ("transfer.resubmit", "transfer 1"));
}

#[test]
fn a_new_event_replaces_a_dead_letter() {
    let mut state = worked_on(WorkEnd::Failed { reason: "gone".to_owned(), retryable: false });
    assert_eq!(state_name(&state, EventId(1)), "dead");
    // After this, only the event references the contents.
    state.apply(&RemoveFile { account: name("a"), path: path("x"), expected: None }.into()).unwrap();
    assert_eq!(resubmit(&mut state, 1), Ok(EventId(2)));
    assert_eq!([1, 2].map(|event| state_name(&state, EventId(event))), ["ended", "ready"]);
    let transfer = state.transfers.get(&TransferId(1)).unwrap();
    assert_eq!(
        (transfer.state, transfer.event, &transfer.failure),
        (TransferState::InProgress, Some(EventId(2)), &None)
    );
}

#[test]
fn resubmission_is_rejected_without_contents_or_a_route() {
    let mut state = worked_on(WorkEnd::Done);
    assert_eq!(resubmit(&mut state, 9), Err(NoSuchTransfer { transfer: TransferId(9) }.into()));
    state.apply(&RemoveFile { account: name("a"), path: path("x"), expected: None }.into()).unwrap();
    assert_eq!(resubmit(&mut state, 1), Err(ContentsGone { transfer: TransferId(1) }.into()));
    state.apply(&stored("b", "y", 2, 1)).unwrap();
    assert_eq!(resubmit(&mut state, 2), Err(NoRoute { account: name("b") }.into()));
}

#[test]
fn a_row_from_the_history_returns_to_the_log_with_its_steps() {
    let mut state = worked_on(WorkEnd::Failed { reason: "gone".to_owned(), retryable: false });
    let recorded = state.transfers.get(&TransferId(1)).unwrap().clone();
    assert_eq!(state.transfers.failed().count(), 1);
    state.apply(&set(parameter_names::MAX_TRANSFERS, 1)).unwrap();
    state.apply(&stored("b", "y", 2, 1)).unwrap();
    assert_eq!((state.transfer(TransferId(1)), state.transfers.failed().count()), (None, 0));
    let missing = |transfer| Err(NoSuchTransfer { transfer: TransferId(transfer) }.into());
    assert_eq!(resubmit(&mut state, 1), missing(1));
    assert_eq!(resubmit_recorded(&mut state, 9, Some(recorded.clone())), missing(9));

    assert_eq!(resubmit_recorded(&mut state, 1, Some(recorded.clone())), Ok(EventId(2)));
    let row = state.transfers.get(&TransferId(1)).unwrap();
    assert_eq!(
        (row.state, &row.steps, row.stored_ms),
        (TransferState::InProgress, &recorded.steps, recorded.stored_ms)
    );
    assert_eq!((state_name(&state, EventId(1)), state.transfers.failed().count()), ("ended", 0));
    // The log's own row is newer than the one in the command.
    let refused = Rejection::Queue(WrongEventState { event: EventId(2), state: "ready".to_owned() });
    assert_eq!(resubmit_recorded(&mut state, 1, Some(recorded)), Err(refused));
}

#[test]
fn a_resubmission_from_the_archive_takes_back_the_counted_failure() {
    for discarded_at in 0..3 {
        let mut state = cluster(vec![Step::CHECKSUM]);
        apply(&mut state, [crate::account_settings::with("a", vec![StoredSetting::ArchiveDays(Some(10))])]);
        let dead = arrives(&mut state, "x", 1);
        ended(&mut state, dead, failed());
        let mut commands = vec![set(parameter_names::MAX_TRANSFERS, 1), stored("b", "other", 9, 1)];
        commands.insert(discarded_at, operate(dead, EventAction::Discard));
        apply(&mut state, commands);
        assert!(crate::limits::reloaded(&state).transfer(TransferId(1)).is_none());
        resubmit(&mut state, 1).unwrap();
        assert_eq!(state.transfers.monthly_figures(&name("a"), Month::parse("1970-01").unwrap()).failed.files, 0);
    }
}

#[test]
fn a_resubmission_finds_an_open_run_that_the_row_does_not_name() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 1);
    ended(&mut state, event, failed());
    let recorded = Transfer { event: None, ..state.transfer(TransferId(1)).unwrap().clone() };
    apply(&mut state, [set(parameter_names::MAX_TRANSFERS, 1), stored("b", "other", 9, 1)]);
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    let refused = Rejection::Queue(WrongEventState { event, state: "ready".to_owned() });
    assert_eq!(resubmit_recorded(&mut state, 1, Some(recorded)), Err(refused));
}

#[test]
fn a_dead_run_is_not_replaced_while_it_has_unfinished_deliveries() {
    let mut state = cluster(vec![crate::destinations::send_to_two(), Step::OnFailure, action(ActionKind::Notify)]);
    let run = arrives(&mut state, "x", 1);
    let deliveries = crate::destinations::start(&mut state, run);
    crate::destinations::deliver(&mut state, deliveries[1]);
    ended(&mut state, deliveries[0], failed());
    assert_eq!(claimed(&mut state, 1, 1), [run]);
    ended(&mut state, run, failed());
    assert!(resubmit(&mut state, 1).unwrap_err().to_string().contains("let event 2 finish"));
    apply(&mut state, [operate(deliveries[0], EventAction::Discard)]);
    resubmit(&mut state, 1).unwrap();
}
