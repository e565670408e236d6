//! The values of a run, the conditions that test them, and routes that select by a regular expression.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, failed, operate, route};
use crate::common::*;

fn with_settings(kind: ActionKind, settings: &str) -> Step {
    Step::Action { kind, settings: settings.to_owned() }
}

fn read_name() -> Step {
    with_settings(ActionKind::Read, r#"{"type":"read","regex":"PAY_(?<id>[0-9]+)"}"#)
}

fn when(settings: &str) -> Step {
    Step::When { selector: Box::default(), settings: settings.to_owned() }
}

fn selecting(regex: &str) -> Step {
    let selector = Box::new(Selector { regex: Some(regex.to_owned()), ..Selector::default() });
    Step::When { selector, settings: "{}".to_owned() }
}

fn id(text: &str) -> NamedValues {
    NamedValues::from([("id".to_owned(), text.to_owned())])
}

fn record(state: &State, event: EventId) -> EventRecord {
    state.queue.events().get(&event).unwrap().clone()
}

fn reloaded(state: &State) -> State {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    State::decode_snapshot(&mut bytes.as_slice()).unwrap()
}

#[test]
fn a_regular_expression_selects_the_route_and_survives_the_log_and_a_snapshot() {
    let command = route("a", "file.received", vec![selecting(r"PAY_\d+"), action(ActionKind::Send)]);
    assert_eq!(Command::decode(&command.encode(Vec::new()).unwrap()).unwrap().0, command);
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [command]);
    let mut state = reloaded(&state);
    apply(&mut state, [stored("a", "PAY_1", 1, 1), stored("a", "PAY_1x", 2, 1)]);
    let marks: Vec<_> = state.transfers.values().map(|row| row.undelivered().map(|why| why.kind)).collect();
    assert_eq!(marks, [None, Some(UndeliveredKind::NoRoute)]);
}

#[test]
fn values_from_the_name_are_implied_unless_an_earlier_step_may_have_changed_it() {
    for (before, expected) in [(Step::CHECKSUM, id("7")), (action(ActionKind::Rename), NamedValues::new())] {
        let mut state = cluster(vec![before, read_name()]);
        let event = arrives(&mut state, "PAY_7", 1);
        let event = record(&state, event);
        assert_eq!(event.implies_values_of(1), !expected.is_empty());
        assert_eq!(state.runs.values_of(&event).common, expected);
    }
}

#[test]
fn stored_values_survive_a_retry_and_a_snapshot() {
    let mut state = cluster(vec![action(ActionKind::Read), action(ActionKind::Send)]);
    let event = arrives(&mut state, "x", 1);
    let values = RunValues::new(id("7"), Vec::new());
    change(&mut state, event, RunChange::SetValues(values.clone()));
    ended(&mut state, event, failed());
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    assert_eq!(reloaded(&state).runs.values_of(&record(&state, event)), values);
}

#[test]
fn files_with_the_same_contents_keep_their_own_values() {
    let file = |blob| WorkFile {
        account: name("a"),
        file: FileSubject { path: path("x"), blob, length: 0, sha256: Sha256([0; 32]), transfer: TransferId(1) },
    };
    let blobs = [9, 2, 9, 5].map(BlobId);
    let values = RunValues::new(NamedValues::new(), blobs.into_iter().zip(["a", "b", "c"].map(id)).collect());
    let found = [0, 1, 2, 3].map(|index| values.get(&blobs.map(file), index, "id"));
    assert_eq!(found, [Some("a"), Some("b"), Some("c"), None]);
}

fn two_branches(second: &str) -> Vec<Step> {
    vec![read_name(), when("a"), action(ActionKind::Send), when(second), action(ActionKind::Send)]
}

fn skip(state: &mut State, event: EventId, step: u32) {
    let Command::Runs(ChangeRun(run)) = crate::automation::change_of(state, event, RunChange::SkipSteps) else {
        unreachable!()
    };
    let command = Command::Runs(ChangeRun(ChangeRun { step, ..run }));
    apply(state, [command.clone(), command]);
}

#[test]
fn a_file_is_not_shown_as_processed_if_conditions_exclude_every_delivery() {
    for (skipped, expected) in [(&[1][..], None), (&[3], None), (&[1, 3], Some(UndeliveredKind::DeliverySkipped))] {
        let mut state = cluster(two_branches("b"));
        let event = arrives(&mut state, "PAY_7", 1);
        for step in skipped {
            skip(&mut state, event, *step);
            assert_eq!(record(&state, event).next_step, step + 2);
        }
        ended(&mut state, event, WorkEnd::Done);
        let row = state.transfers.values().next().unwrap();
        assert_eq!(row.undelivered().map(|why| why.kind), expected, "{skipped:?}");
    }
}

#[test]
fn a_retry_with_a_changed_condition_tests_it_again() {
    let mut state = cluster(two_branches("b"));
    let event = arrives(&mut state, "PAY_7", 1);
    skip(&mut state, event, 1);
    ended(&mut state, event, failed());
    let mut changed = two_branches("b");
    changed[1] = when("c");
    apply(&mut state, [route("a", "file.received", changed), operate(event, EventAction::RetryWithCurrentRoute)]);
    let event = record(&state, event);
    assert_eq!((event.next_step, state.runs.is_excluded(&event, 2)), (0, false));
}

#[test]
fn a_placeholder_refers_to_its_calendar() {
    let step = with_settings(ActionKind::Compress, r#"{"name":"{{date+1wd(no)}-{date-12wd(target):%Y}"}"#);
    let names: Vec<_> = step.references().into_iter().map(|one| (one.name, one.kind)).collect();
    assert_eq!(names, [("target".to_owned(), Some(Integration::CALENDAR))]);
}
