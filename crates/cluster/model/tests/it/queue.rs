//! Individual cases for leases and fencing, retries, dead letters and unknown outcomes.

use crate::common::{CREATED_MS, claimed, name, path, stored, three_nodes};
use flotilla_model::*;

fn claim(state: &mut State, node: u64, session: u64) -> Result<Vec<(EventId, u32)>, Rejection> {
    let command = Command::Queue(Claim {
        node: NodeId(node),
        session: SessionId(session),
        count: 8,
        steal_after_ms: 100,
        now_ms: CREATED_MS,
    });
    match state.apply(&command)? {
        Outcome::Claimed { leases, .. } => Ok(leases),
        other => panic!("{other:?}"),
    }
}

fn complete(state: &mut State, node: u64, attempt: u32, end: WorkEnd) -> Vec<EventId> {
    let result = WorkResult { event: EventId(1), attempt, worker: WorkerId(1), steps: vec![], end };
    let command = Command::Queue(Complete {
        node: NodeId(node),
        session: SessionId(node),
        results: vec![result],
        now_ms: CREATED_MS,
    });
    match state.apply(&command).unwrap() {
        Outcome::Completed { stale } => stale,
        other => panic!("{other:?}"),
    }
}

/// Advances the time with a tick every ten seconds, as in a healthy cluster.
fn tick(state: &mut State, after_ms: u64) {
    let until_ms = CREATED_MS + after_ms;
    loop {
        let now_ms = until_ms.min(state.clock_ms() + 10_000);
        state.apply(&Command::Tick { now_ms }).unwrap();
        if now_ms == until_ms {
            return;
        }
    }
}

fn lost(node: u64) -> Command {
    Command::Members(NodeLost {
        node: NodeId(node),
        session: SessionId(node),
        reason: "test".to_owned(),
        now_ms: CREATED_MS,
    })
}

fn changed(action: EventAction) -> Command {
    ChangeEvents { events: vec![EventId(1)], action, now_ms: CREATED_MS }.into()
}

fn one_event() -> State {
    let mut state = three_nodes();
    state.apply(&stored("a", "x", 1, 1)).unwrap();
    state
}

fn transfer(state: &State) -> &Transfer {
    state.transfers.get(&TransferId(1)).unwrap()
}

#[test]
fn the_receiving_node_can_claim_an_event_before_other_nodes() {
    let mut state = one_event();
    assert_eq!(claim(&mut state, 2, 2).unwrap(), vec![]);
    tick(&mut state, 100);
    assert_eq!(claim(&mut state, 2, 2).unwrap(), vec![(EventId(1), 1)]);
    assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![]);
}

#[test]
fn events_of_a_lost_node_can_be_claimed_immediately() {
    let mut state = one_event();
    state.apply(&lost(1)).unwrap();
    assert_eq!(claim(&mut state, 2, 2).unwrap(), vec![(EventId(1), 1)]);
}

#[test]
fn a_result_from_a_lost_node_is_rejected() {
    let mut state = one_event();
    assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![(EventId(1), 1)]);
    state.apply(&lost(1)).unwrap();
    assert_eq!(claim(&mut state, 1, 1), Err(StaleSession { node: NodeId(1) }.into()));
    assert_eq!(claim(&mut state, 2, 2).unwrap(), vec![(EventId(1), 2)]);
    assert_eq!(complete(&mut state, 1, 1, WorkEnd::Done), vec![EventId(1)]);
    assert_eq!(complete(&mut state, 2, 1, WorkEnd::Done), vec![EventId(1)]);
    assert_eq!(complete(&mut state, 2, 2, WorkEnd::Done), vec![]);
    assert_eq!(transfer(&state).state, TransferState::Processed);
    assert_eq!(state.totals().results_stale, 2);
}

#[test]
fn a_failing_step_is_retried_after_a_delay_and_finally_dead_lettered() {
    let mut state = one_event();
    let failed = || WorkEnd::Failed { reason: "503".to_owned(), retryable: true };
    for attempt in 1..=5 {
        assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![(EventId(1), attempt)]);
        complete(&mut state, 1, attempt, failed());
        assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![], "before its time");
        let deadline_ms = state.next_deadline_ms().unwrap();
        state.apply(&Command::Tick { now_ms: deadline_ms }).unwrap();
    }
    assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![(EventId(1), 6)]);
    complete(&mut state, 1, 6, failed());
    assert_eq!(state.queue_statistics().dead, 1);
    assert_eq!(transfer(&state).state, TransferState::FailedSubtransmission);

    state.apply(&changed(EventAction::Retry { steps: None })).unwrap();
    assert_eq!(transfer(&state).state, TransferState::InProgress);
    assert_eq!(claim(&mut state, 1, 1).unwrap(), vec![(EventId(1), 7)]);
    complete(&mut state, 1, 7, WorkEnd::Done);
    assert_eq!(transfer(&state).state, TransferState::Processed);
    state.check_invariants().unwrap();
}

#[test]
fn an_event_that_kills_its_process_three_times_is_dead_lettered() {
    let mut state = one_event();
    for node in 1..=3 {
        tick(&mut state, 100 * node);
        assert_eq!(claim(&mut state, node, node).unwrap(), vec![(EventId(1), node as u32)]);
        state.apply(&lost(node)).unwrap();
    }
    assert_eq!(state.queue_statistics().dead, 1);
}

#[test]
fn an_interrupted_step_that_is_unsafe_to_repeat_waits_for_an_operator() {
    for (answer, next_step) in [(ResolveAnswer::Happened, 3), (ResolveAnswer::DoItAgain, 2)] {
        let mut state = one_event();
        claim(&mut state, 1, 1).unwrap();
        let begin = Command::Queue(BeginStep {
            event: EventId(1),
            attempt: 1,
            node: NodeId(1),
            session: SessionId(1),
            step: 2,
            now_ms: CREATED_MS,
        });
        state.apply(&begin).unwrap();
        state.apply(&lost(1)).unwrap();
        assert_eq!(state.queue_statistics().outcome_unknown, 1);
        assert_eq!(transfer(&state).state, TransferState::Paused);
        state.apply(&changed(EventAction::Resolve(answer))).unwrap();
        assert_eq!(state.queue.events().get(&EventId(1)).unwrap().next_step, next_step);
        state.check_invariants().unwrap();
    }
}

#[test]
fn an_interrupted_step_that_is_safe_to_repeat_is_repeated() {
    let mut state = one_event();
    claim(&mut state, 1, 1).unwrap();
    let begin = Command::Queue(BeginStep {
        event: EventId(1),
        attempt: 1,
        node: NodeId(1),
        session: SessionId(1),
        step: 0,
        now_ms: CREATED_MS,
    });
    state.apply(&begin).unwrap();
    state.apply(&lost(1)).unwrap();
    assert_eq!(claim(&mut state, 2, 2).unwrap(), vec![(EventId(1), 2)]);
}

#[test]
fn a_lease_that_is_not_renewed_expires() {
    let mut state = one_event();
    claim(&mut state, 1, 1).unwrap();
    tick(&mut state, 299_000);
    let renew = Command::Queue(RenewLeases {
        node: NodeId(1),
        session: SessionId(1),
        leases: vec![(EventId(1), 1)],
        now_ms: CREATED_MS + 299_000,
    });
    state.apply(&renew).unwrap();
    tick(&mut state, 598_000);
    assert_eq!(state.queue_statistics().leased, 1);
    tick(&mut state, 599_000);
    let queue = state.queue_statistics();
    assert_eq!((queue.leased, queue.waiting), (0, 1), "it counts as a failed try");
    assert_eq!(state.queue.events().get(&EventId(1)).unwrap().failures, 1);
}

#[test]
fn a_lease_renewed_for_a_shorter_time_expires_at_the_new_time() {
    let mut state = one_event();
    claim(&mut state, 1, 1).unwrap();
    state.apply(&crate::common::set("EventQueue.leaseTimeout", 5)).unwrap();
    let renew = Command::Queue(RenewLeases {
        node: NodeId(1),
        session: SessionId(1),
        leases: vec![(EventId(1), 1)],
        now_ms: CREATED_MS,
    });
    state.apply(&renew).unwrap();
    state.check_invariants().unwrap();
    tick(&mut state, 5_000);
    assert_eq!(state.queue_statistics().leased, 0);
}

fn publish(event: u64, attempt: u32) -> Command {
    Command::Runs(PublishFile(PublishFile {
        event: EventId(event),
        attempt,
        node: NodeId(1),
        session: SessionId(1),
        target_account: name("b"),
        target_path: path("in/x"),
        now_ms: CREATED_MS,
    }))
}

#[test]
fn an_older_file_does_not_replace_a_newer_one() {
    let mut state = one_event();
    state.apply(&stored("a", "x", 2, 1)).unwrap();
    assert_eq!(claimed(&mut state, 1, 2).len(), 2);
    for (event, attempt) in [(2, 1), (1, 1)] {
        state.apply(&publish(event, attempt)).unwrap();
        assert_eq!(state.file(&name("b"), &path("in/x")).unwrap().blob, BlobId(2));
    }
}

#[test]
fn an_older_file_is_not_published_after_a_newer_one_was_fetched_and_deleted() {
    let mut state = one_event();
    state.apply(&stored("a", "x", 2, 1)).unwrap();
    assert_eq!(claimed(&mut state, 1, 2).len(), 2);
    state.apply(&publish(2, 1)).unwrap();
    state.apply(&RemoveFile { account: name("b"), path: path("in/x"), expected: None }.into()).unwrap();
    let mut ended = state.clone();
    state.apply(&publish(1, 1)).unwrap();
    assert_eq!(state.file(&name("b"), &path("in/x")), None, "while the newer one's other steps are still to come");

    let report = StepReport {
        step: 1,
        kind: "publish".to_owned(),
        attempt: 1,
        node: NodeId(1),
        worker: WorkerId(1),
        started_ms: CREATED_MS,
        duration_us: 1,
        result: StepResult::Succeeded { detail: String::new() },
    };
    let result =
        WorkResult { event: EventId(2), attempt: 1, worker: WorkerId(1), steps: vec![report], end: WorkEnd::Done };
    let complete =
        Command::Queue(Complete { node: NodeId(1), session: SessionId(1), results: vec![result], now_ms: CREATED_MS });
    ended.apply(&complete).unwrap();
    ended.apply(&publish(1, 1)).unwrap();
    assert_eq!(ended.file(&name("b"), &path("in/x")), None, "after all of them");
    assert_eq!(ended.queue.events().get(&EventId(1)).unwrap().next_step, 2);
}

#[test]
fn a_newer_file_is_kept_even_after_its_transfer_row_is_gone() {
    let mut state = one_event();
    state.apply(&stored("a", "x", 2, 1)).unwrap();
    assert_eq!(claimed(&mut state, 1, 2).len(), 2);
    state.apply(&publish(2, 1)).unwrap();
    let result = WorkResult { event: EventId(2), attempt: 1, worker: WorkerId(1), steps: vec![], end: WorkEnd::Done };
    let complete =
        Command::Queue(Complete { node: NodeId(1), session: SessionId(1), results: vec![result], now_ms: CREATED_MS });
    state.apply(&complete).unwrap();
    state.apply(&crate::common::set(parameter_names::MAX_TRANSFERS, 1)).unwrap();
    state.apply(&stored("a", "y", 3, 1)).unwrap();
    assert!(state.transfers.get(&TransferId(2)).is_none());
    state.apply(&publish(1, 1)).unwrap();
    assert_eq!(state.file(&name("b"), &path("in/x")).unwrap().blob, BlobId(2));
}

#[test]
fn a_published_file_is_not_published_again() {
    let mut state = one_event();
    claimed(&mut state, 1, 1);
    state.apply(&publish(1, 1)).unwrap();
    state.apply(&RemoveFile { account: name("b"), path: path("in/x"), expected: None }.into()).unwrap();
    state.apply(&lost(1)).unwrap();
    assert_eq!(claimed(&mut state, 2, 1), [EventId(1)]);
    assert_eq!(state.queue.events().get(&EventId(1)).unwrap().next_step, 2, "the webhook's turn has come");
    state.check_invariants().unwrap();
}

#[test]
fn publishing_is_fenced_and_copies_no_contents() {
    let mut state = one_event();
    claim(&mut state, 1, 1).unwrap();
    assert_eq!(state.apply(&publish(1, 2)), Err(StaleLease { event: EventId(1) }.into()));
    state.apply(&publish(1, 1)).unwrap();
    state.apply(&publish(1, 1)).unwrap();
    assert_eq!(state.file(&name("b"), &path("in/x")).unwrap().blob, BlobId(1));
    assert_eq!(state.contents.len(), 1);
    state.check_invariants().unwrap();
}

#[test]
fn a_full_queue_rejects_a_file_and_keeps_nothing() {
    let mut state = one_event();
    let bound = Command::set_parameter(
        ParameterChange {
            name: parameter_names::MAX_EVENTS.to_owned(),
            node: None,
            value: Some("1".to_owned()),
            expected_version: None,
        },
        "test".to_owned(),
        CREATED_MS,
    );
    state.apply(&bound).unwrap();
    let refused = state.apply(&stored("a", "y", 2, 1)).unwrap_err();
    assert_eq!(refused, Rejection::Queue(QueueFull { limit: 1 }));
    assert!(refused.is_temporary());
    assert!(state.file(&name("a"), &path("y")).is_none());
}

#[test]
fn interruptions_are_counted_apart_from_failures_and_limited() {
    fails_after_interruptions(&crate::automation::action(ActionKind::Notify), 6);
    fails_after_interruptions(&crate::automation::action(ActionKind::Send), 101);
}

fn fails_after_interruptions(step: &Step, limit: u32) {
    let mut state = crate::automation::cluster(vec![step.clone()]);
    let event = crate::automation::arrives(&mut state, "pay", 1);
    for count in 1..=limit {
        let EventState::Leased(Lease { node, session, attempt, .. }) = state.queue.events().get(&event).unwrap().state
        else {
            panic!("the event was not repeated")
        };
        let worker = WorkerId(1);
        let result = StepResult::Failed { message: "interrupted".to_owned() };
        let report = StepReport {
            step: 0,
            kind: step.kind().to_owned(),
            attempt,
            node,
            worker,
            started_ms: CREATED_MS,
            duration_us: 0,
            result,
        };
        let results = vec![WorkResult { event, attempt, worker, steps: vec![report], end: WorkEnd::Returned }];
        state.apply(&Command::Queue(Complete { node, session, results, now_ms: CREATED_MS })).unwrap();
        state = crate::limits::reloaded(&state);
        let row = state.queue.events().get(&event).unwrap();
        assert_eq!((row.interruptions(), row.failures, row.lost_leases), (count, 0, 0));
        crate::common::claimed(&mut state, 1, 1);
    }
    assert_eq!(state.queue.events().get(&event).unwrap().state.name(), "dead");
    state.apply(&crate::automation::operate(event, EventAction::Retry { steps: None })).unwrap();
    assert_eq!(state.queue.events().get(&event).unwrap().interruptions(), 0);
}
