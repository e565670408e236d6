//! A retry with the current route picks up the correction and does not repeat a delivery.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, failed, operate, route};
use crate::backlog::run_of;
use crate::common::*;
use crate::transfer_status::{sending, states};

fn corrected(kind: ActionKind) -> Step {
    Step::Action { kind, settings: r#"{"name":"new"}"#.to_owned() }
}

/// Retries the event, and returns the step and the file at which it continues.
fn retry(state: &mut State, event: EventId, kind: &str, steps: Vec<Step>) -> Result<(u32, u32), Rejection> {
    apply(state, [route("a", kind, steps.clone())]);
    let before = state.queue.events().get(&event).cloned();
    let outcome = state.apply(&operate(event, EventAction::RetryWithCurrentRoute)).unwrap();
    state.check_invariants().unwrap();
    let (Outcome::EventsChanged { mut refused, .. }, row) = (outcome, state.queue.events().get(&event).unwrap()) else {
        panic!()
    };
    if let Some((_, rejection)) = refused.pop() {
        assert_eq!(Some(row), before.as_ref());
        return Err(rejection);
    }
    assert_eq!((row.state.name(), &row.route.steps), ("ready", &steps));
    Ok((row.next_step, state.runs.step_progress(event, row.next_step).done))
}

#[test]
fn a_retried_scheduled_run_skips_the_files_it_has_already_sent() {
    use ActionKind::{Compress, Select, Send};
    let again = Err(Rejection::Runs(WouldDeliverAgain { event: EventId(1), number: 2 }));
    for (done, steps, expected) in [
        (1, vec![action(Select), corrected(Send)], Ok((1, 1))),
        (0, vec![action(Select), action(Compress), action(Send)], Ok((1, 0))),
        (1, vec![action(Select), action(Compress), action(Send)], again.clone()),
        (1, vec![action(Select), corrected(Send), action(Send)], again.clone()),
        (0, vec![corrected(Select), action(Send)], Ok((0, 0))),
        (1, vec![corrected(Select), action(Send)], again),
        (0, Vec::new(), Err(Rejection::Runs(NoCurrentRoute { event: EventId(1) }))),
    ] {
        let mut state = sending();
        let event = run_of(&mut state, 1..3);
        change(&mut state, event, RunChange::Progress { done, is_in_doubt: false });
        ended(&mut state, event, failed());
        assert_eq!(retry(&mut state, event, "file.scheduled.s", steps), expected);
    }
}

#[test]
fn files_stay_failed_if_a_restarted_run_does_not_select_them_again() {
    let mut state = sending();
    let event = run_of(&mut state, 1..3);
    ended(&mut state, event, failed());
    retry(&mut state, event, "file.scheduled.s", vec![corrected(ActionKind::Select)]).unwrap();
    claimed(&mut state, 1, 1);
    change(&mut state, event, RunChange::Select { files: vec![(path("2"), BlobId(2))], adds: false });
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(states(&state), [TransferState::FailedSubtransmission, TransferState::Processed]);
}

#[test]
fn a_retry_leaves_the_failure_steps_and_does_not_copy_the_upload_twice() {
    use ActionKind::{Copy, Notify, Send};
    let mut state = cluster(vec![action(Copy), action(Send), Step::OnFailure, action(Notify)]);
    let event = arrives(&mut state, "x", 1);
    change(
        &mut state,
        event,
        RunChange::Place { account: None, paths: vec![path("y")], moves: false, replaces: false },
    );
    ended(&mut state, event, failed());
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Failed { reason: "no mail".to_owned(), retryable: true });
    let refused = retry(&mut state, event, "file.received", vec![corrected(Copy), action(Send)]);
    assert_eq!(refused, Err(WouldDeliverAgain { event, number: 1 }.into()));
    assert_eq!(retry(&mut state, event, "file.received", vec![action(Copy), corrected(Send)]), Ok((1, 0)));
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(states(&state), [TransferState::Processed]);
}

#[test]
fn a_run_does_not_start_again_after_a_move_to_another_account() {
    for kind in [ActionKind::Move, ActionKind::Rename] {
        let moved = Step::Action { kind, settings: r#"{"account":"b"}"#.to_owned() };
        let mut state = cluster(vec![moved.clone(), action(ActionKind::Notify)]);
        let event = arrives(&mut state, "x", 1);
        let place = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves: true, replaces: false };
        change(&mut state, event, place);
        ended(&mut state, event, failed());
        let refused = retry(&mut state, event, "file.received", vec![Step::CHECKSUM, moved.clone()]);
        assert_eq!(refused, Err(WouldDeliverAgain { event, number: 1 }.into()));
        assert_eq!(retry(&mut state, event, "file.received", vec![moved, corrected(ActionKind::Notify)]), Ok((1, 0)));
    }
}

#[test]
fn an_application_event_gets_the_route_for_its_kind() {
    let mut state = cluster(Vec::new());
    let event = published(&mut state, "a", 1, vec![new_event("order.paid")])[0];
    claimed(&mut state, 1, 1);
    ended(&mut state, event, failed());
    assert_eq!(retry(&mut state, event, "order.*", vec![Step::Log { message: "m".to_owned() }]), Ok((0, 0)));
}
