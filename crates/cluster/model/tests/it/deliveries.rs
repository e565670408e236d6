//! The progress of a `send` step that has several files in flight.

use flotilla_model::DeliveryState::{AwaitsOperator, Delivered, InDoubt, NotDelivered};
use flotilla_model::*;

use crate::automation::{apply, change, change_of, failed, operate};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::reloaded;
use crate::transfer_status::{sending, story};

/// The position of `send` in the route of [`sending`].
const STEP: u32 = 1;

fn report(state: &mut State, event: EventId, files: &[(u32, DeliveryState)]) {
    change(state, event, RunChange::Deliveries { files: files.to_vec() });
}

/// Leaves a delivery that a step's progress alone cannot express.
pub(crate) fn fill(state: &mut State) {
    report(state, EventId(2), &[(0, AwaitsOperator)]);
}

/// A run of four files, all of them in doubt.
fn four_in_doubt() -> (State, EventId) {
    let mut state = sending();
    let event = run_of(&mut state, 1..5);
    let paths = ["P1", "P2", "P3", "P4"].map(path).to_vec();
    change(&mut state, event, RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths });
    report(&mut state, event, &[0, 1, 2, 3].map(|position| (position, InDoubt)));
    (state, event)
}

fn states(state: &State, event: EventId) -> [DeliveryState; 4] {
    let deliveries = reloaded(state).runs.deliveries(event, STEP);
    [0, 1, 2, 3].map(|position| deliveries.state_of(position))
}

/// How often the feed reports each file as sent.
fn sent(state: &State) -> [usize; 4] {
    [1, 2, 3, 4].map(|id| story(state, id).iter().filter(|(name, _)| *name == "sent").count())
}

#[test]
fn a_delayed_duplicate_undoes_no_later_report() {
    let (mut state, event) = four_in_doubt();
    report(&mut state, event, &[(0, Delivered), (1, AwaitsOperator), (2, Delivered), (3, NotDelivered)]);
    assert_eq!(states(&state, event), [Delivered, AwaitsOperator, Delivered, NotDelivered]);
    for earlier in [InDoubt, NotDelivered] {
        report(&mut state, event, &[0, 1, 2].map(|position| (position, earlier)));
        assert_eq!(states(&state, event), [Delivered, AwaitsOperator, Delivered, NotDelivered]);
    }
    assert_eq!(sent(&state), [1, 0, 1, 0]);
    let beyond = RunChange::Deliveries { files: vec![(3, Delivered), (12, Delivered)] };
    assert_eq!(state.apply(&change_of(&state, event, beyond)), Err(Rejection::ConditionFailed));
    assert_eq!(sent(&state), [1, 0, 1, 0]);
}

#[test]
fn a_trigger_in_doubt_waits_for_an_operator_and_counts_as_no_delivery() {
    let (mut state, event) = four_in_doubt();
    let trigger = SendFollowUp::Trigger.position(0, 4);
    let commands = SendFollowUp::Commands.position(3, 4);
    report(&mut state, event, &[0, 1, 2, 3, commands].map(|position| (position, Delivered)));
    report(&mut state, event, &[(trigger, InDoubt)]);
    ended(&mut state, event, failed());
    assert_eq!(state_name(&state, event), "outcome-unknown");
    apply(&mut state, [operate(event, EventAction::Resolve(ResolveAnswer::Happened))]);
    let delivered: Vec<_> = reloaded(&state).runs.deliveries(event, STEP).delivered().collect();
    assert_eq!((delivered, sent(&state)), (vec![0, 1, 2, 3, 4, 11], [1; 4]));
}

#[test]
fn an_operator_answers_for_one_file_at_a_time() {
    let (mut state, event) = four_in_doubt();
    report(&mut state, event, &[(0, NotDelivered), (2, Delivered)]);
    for (answer, expected) in [
        (ResolveAnswer::Happened, [NotDelivered, Delivered, Delivered, InDoubt]),
        (ResolveAnswer::DoItAgain, [NotDelivered, Delivered, Delivered, NotDelivered]),
    ] {
        let cancel = state.apply(&operate(event, EventAction::Cancel));
        assert_eq!(state_name(&state, event), "leased", "{cancel:?}");
        ended(&mut state, event, failed());
        assert_eq!(state_name(&state, event), "outcome-unknown");
        apply(&mut state, [operate(event, EventAction::Resolve(answer))]);
        assert_eq!(states(&state, event), expected);
        claimed(&mut state, 1, 1);
    }
    report(&mut state, event, &[(0, Delivered), (3, Delivered)]);
    assert_eq!((state.runs.step_progress(event, STEP).done, sent(&state)), (4, [1; 4]));
}

#[test]
fn files_behind_a_refused_one_stay_delivered_in_a_retry() {
    let (mut state, event) = four_in_doubt();
    report(&mut state, event, &[(0, NotDelivered), (1, Delivered), (2, Delivered), (3, NotDelivered)]);
    ended(&mut state, event, failed());
    assert_eq!(state_name(&state, event), "dead");
    apply(&mut state, [operate(event, EventAction::RetryWithCurrentRoute)]);
    assert_eq!(states(&state, event), [NotDelivered, Delivered, Delivered, NotDelivered]);

    // Without a file in doubt, as after a restore, the answer covers the remaining files.
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::OutcomeUnknown { step: STEP, reason: "restored".to_owned() });
    apply(&mut state, [operate(event, EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!(sent(&state), [1; 4]);
}

#[test]
fn a_discarded_run_leaves_no_deliveries() {
    let (mut state, event) = four_in_doubt();
    ended(&mut state, event, failed());
    apply(&mut state, [operate(event, EventAction::Discard)]);
    assert_eq!((state.runs.deliveries(event, STEP), sent(&state)), (Deliveries::default(), [0; 4]));
}

#[test]
fn the_upload_generation_only_rises_and_not_while_a_file_is_in_doubt() {
    let (mut state, event) = four_in_doubt();
    let begin = |generation| RunChange::BeginUploads { generation };
    assert_eq!(state.apply(&change_of(&state, event, begin(1))), Err(Rejection::ConditionFailed));
    report(&mut state, event, &[0, 1, 2, 3].map(|position| (position, NotDelivered)));
    change(&mut state, event, RunChange::TakeNumbers { pattern: "p".to_owned(), count: 4 });
    change(&mut state, event, begin(2));
    report(&mut state, event, &[(0, InDoubt)]);
    // A delayed duplicate.
    change(&mut state, event, begin(1));
    let state = reloaded(&state);
    assert_eq!((state.runs.upload_generation(event), state.runs.step_progress(event, STEP).first_number), (2, Some(1)));
}
