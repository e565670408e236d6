//! A file's state reflects every run that works on it, and the feed reports each change.

use flotilla_model::TransferState::{Failed, FailedSubtransmission, InProgress, Paused, Processed};
use flotilla_model::transfers;
use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, failed, fire, hold, operate, refused, result, route};
use crate::backlog::{SMALL, run_of, work_off};
use crate::common::*;
use crate::limits::reloaded;

pub(crate) fn schedule(kinds: &[ActionKind]) -> Command {
    route("a", "file.scheduled.s", kinds.iter().copied().map(action).collect())
}

/// Account `a` has no route for uploads, and a schedule that selects and sends files.
pub(crate) fn sending() -> State {
    let mut state = cluster(Vec::new());
    apply(&mut state, [schedule(&[ActionKind::Select, ActionKind::Send])]);
    state
}

pub(crate) fn retry(state: &mut State, event: EventId) {
    apply(state, [operate(event, EventAction::Retry { steps: None })]);
    assert_eq!(claimed(state, 1, 1), [event]);
}

fn end(state: &mut State, event: EventId, end: WorkEnd) {
    ended(state, event, end);
    state.check_invariants().unwrap();
    assert_eq!(reloaded(state).digest(), state.digest());
}

pub(crate) fn states(state: &State) -> Vec<TransferState> {
    state.transfers.values().map(|row| row.standing().state).collect()
}

/// The feed entries for one transfer, excluding those for steps.
pub(crate) fn story(state: &State, id: u64) -> Vec<(&'static str, TransferState)> {
    let entries = state.tracking.feed().values().filter_map(|entry| match &entry.fact {
        FeedFact::Transfer { change, row } if row.id.0 == id => Some((change.name(), row.standing().state)),
        _ => None,
    });
    entries.filter(|(name, _)| *name != "step.ended").collect()
}

fn again() -> WorkEnd {
    WorkEnd::Failed { reason: "down".to_owned(), retryable: true }
}

fn row(state: &State, id: u64) -> &Transfer {
    state.transfers.get(&TransferId(id)).unwrap()
}

#[test]
fn selected_files_share_the_state_of_their_run_until_it_succeeds() {
    let mut state = sending();
    let event = run_of(&mut state, 1..4);
    end(&mut state, event, again());
    assert_eq!(states(&state), [InProgress; 3]);
    retry(&mut state, event);
    end(&mut state, event, failed());
    let standing = row(&state, 3).standing();
    assert_eq!((standing.state, standing.failure, standing.event), (FailedSubtransmission, Some("no"), Some(event)));
    retry(&mut state, event);
    end(&mut state, event, WorkEnd::OutcomeUnknown { step: 1, reason: "lost".to_owned() });
    assert_eq!(states(&state), [Paused; 3]);
    apply(&mut state, [operate(event, EventAction::Resolve(ResolveAnswer::Happened))]);
    claimed(&mut state, 1, 1);
    end(&mut state, event, WorkEnd::Done);
    let resumed = ("resumed", InProgress);
    let processed = ("processed", Processed);
    let failures = [("retrying", InProgress), resumed, ("failed", FailedSubtransmission), resumed, ("unknown", Paused)];
    assert_eq!(story(&state, 3)[2..], [&failures[..], &[resumed, processed]].concat());
    assert_eq!(row(&state, 3).standing().failure, None);
}

#[test]
fn a_successful_run_does_not_report_its_files_as_processed_again() {
    let mut state = sending();
    let event = run_of(&mut state, 1..2);
    end(&mut state, event, WorkEnd::Done);
    assert_eq!(story(&state, 1), [("received", Processed), ("processed", Processed)]);
}

#[test]
fn archived_files_fail_when_their_archive_fails() {
    let mut state = sending();
    let event = run_of(&mut state, 1..4);
    change(&mut state, event, result("all.zip", 9));
    change(&mut state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
    end(&mut state, event, failed());
    assert_eq!(states(&state), [FailedSubtransmission; 3]);
}

#[test]
fn files_of_a_discarded_run_stay_failed_until_a_later_run_finishes_them() {
    let mut state = sending();
    let event = run_of(&mut state, 1..2);
    end(&mut state, event, failed());
    apply(&mut state, [operate(event, EventAction::Discard)]);
    assert_eq!(row(&state, 1).standing().failure, Some("discarded: no"));
    apply(&mut state, [route("a", "file.scheduled.purge", vec![action(ActionKind::Select)])]);
    for (kind, expected) in [("file.scheduled.purge", FailedSubtransmission), ("file.scheduled.s", Processed)] {
        let account = name("a");
        let kind = KindPattern::parse(kind).unwrap();
        apply(
            &mut state,
            [Command::Routes(FireSchedule { account, kind, firing: Firing::Now, node: NodeId(1), now_ms: CREATED_MS })],
        );
        let later = claimed(&mut state, 1, 1)[0];
        change(&mut state, later, RunChange::Select { files: vec![(path("1"), BlobId(1))], adds: false });
        end(&mut state, later, WorkEnd::Done);
        assert_eq!((states(&state), story(&state, 1).last().unwrap().1), (vec![expected], expected));
    }
}

#[test]
fn a_run_that_fails_without_a_file_gets_one_row() {
    let mut state = sending();
    apply(&mut state, [fire(Firing::Now)]);
    let event = claimed(&mut state, 1, 1)[0];
    end(&mut state, event, again());
    assert!(state.transfers.is_empty());
    for action in [EventAction::Retry { steps: None }, EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) }] {
        apply(&mut state, [operate(event, action)]);
        claimed(&mut state, 1, 1);
        end(&mut state, event, failed());
        assert_eq!(states(&state), [Failed]);
    }
    assert_eq!((row(&state, 1).path.as_str(), row(&state, 1).protocol_name()), ("(schedule s)", "schedule"));
    retry(&mut state, event);
    end(&mut state, event, WorkEnd::Done);
    let failed = ("failed", Failed);
    let resumed = ("resumed", InProgress);
    assert_eq!(story(&state, 1), [failed, resumed, failed, resumed, ("processed", Processed)]);
}

#[test]
fn rows_of_a_failed_run_are_not_evicted_from_a_full_log() {
    let mut state = sending();
    apply(&mut state, [set("TransferLog.maxRecords", 2)]);
    let event = run_of(&mut state, 1..2);
    end(&mut state, event, failed());
    apply(&mut state, (2..6).map(|blob| stored("b", "x", blob, 1)));
    assert_eq!(states(&state), [FailedSubtransmission, Processed]);
    apply(&mut state, [operate(event, EventAction::Discard), stored("b", "x", 6, 1)]);
    assert_eq!(states(&state), [Processed; 2]);
}

#[test]
fn state_changes_of_a_large_run_reach_its_files_in_order() {
    let mut state = sending();
    state.set_limits(SMALL());
    let event = run_of(&mut state, 1..21);
    end(&mut state, event, failed());
    assert!(states(&state).contains(&Processed), "one command has changed all rows");
    retry(&mut state, event);
    end(&mut state, event, WorkEnd::Done);
    work_off(&mut state);
    for id in 1..21 {
        let expected = [("failed", FailedSubtransmission), ("resumed", InProgress), ("processed", Processed)];
        assert_eq!(story(&state, id)[2..], expected);
    }
}

#[test]
fn a_quarantined_file_counts_as_failed_even_if_its_route_succeeded() {
    for (releases, expected) in [(true, Processed), (false, FailedSubtransmission)] {
        let mut state = cluster(Vec::new());
        apply(&mut state, [hold("a")]);
        let event = arrives(&mut state, "x", 1);
        change(&mut state, event, refused(1));
        assert_eq!(states(&state), [FailedSubtransmission]);
        end(&mut state, event, WorkEnd::Done);
        assert_eq!(story(&state, 1).last(), Some(&("failed", FailedSubtransmission)));
        apply(&mut state, [Command::Files(EndQuarantine { blob: BlobId(1), releases })]);
        assert_eq!((states(&state), story(&state, 1).last().unwrap().1), (vec![expected], expected));
    }
}

#[test]
fn the_reason_shows_the_current_wait_or_the_original_failure() {
    let steps = vec![action(ActionKind::Send), Step::OnFailure, action(ActionKind::Notify)];
    for is_scheduled in [false, true] {
        let mut state = cluster(steps.clone());
        let start = if is_scheduled { fire(Firing::Now) } else { stored("a", "x", 1, 1) };
        apply(&mut state, [route("a", "file.scheduled.s", steps.clone()), start]);
        let event = claimed(&mut state, 1, 1)[0];
        let reason =
            |state: &State| transfers::reason_of(state, state.queue.events().get(&event).unwrap()).map(String::from);
        end(&mut state, event, WorkEnd::Waiting { reason: "waiting for av".to_owned(), delay_ms: 9 });
        assert_eq!(reason(&state).unwrap(), "waiting for av");
        retry(&mut state, event);
        end(&mut state, event, failed());
        assert_eq!(reason(&state).unwrap(), "no");
        claimed(&mut state, 1, 1);
        end(&mut state, event, again());
        assert_eq!(reason(&state).unwrap(), "no; the steps for failures failed too: down");
        assert!(matches!(story(&state, 1).last(), Some(("failed", Failed | FailedSubtransmission))));
    }
}

#[test]
fn a_deletion_is_recorded_even_if_its_attempt_is_lost_or_recalled() {
    for is_lost in [true, false] {
        let mut state = sending();
        apply(&mut state, [schedule(&[ActionKind::Select, ActionKind::Delete])]);
        let event = run_of(&mut state, 1..3);
        change(&mut state, event, RunChange::Delete);
        if is_lost {
            apply(&mut state, [started(1, 9), started(1, 1)]);
        } else {
            end(&mut state, event, WorkEnd::Returned);
        }
        claimed(&mut state, 1, 1);
        end(&mut state, event, WorkEnd::Done);
        let run = state.routes.schedules().first().unwrap().1.last_run.as_ref().unwrap();
        for reports in [&run.steps, &row(&state, 1).steps, &row(&state, 2).steps] {
            assert_eq!(reports.iter().map(|report| report.kind.as_str()).collect::<Vec<_>>(), ["select", "delete"]);
            assert!(
                matches!(&reports[1].result, StepResult::Succeeded { detail } if detail.starts_with("deleted 2 files"))
            );
        }
    }
}

#[test]
fn a_log_of_release_0_8_replays_without_notes() {
    let mut state = sending();
    let former = state.use_formats(Release::parse("0.8").unwrap(), "test", CREATED_MS);
    apply(&mut state, [former]);
    let event = run_of(&mut state, 1..2);
    change(&mut state, event, RunChange::Place { account: None, paths: vec![path("y")], moves: true, replaces: false });
    end(&mut state, event, failed());
    assert!(row(&state, 1).notes == Sparse::default() && row(&state, 1).steps.is_empty());
    let upgrade = state.use_formats(Release::newest(), "test", CREATED_MS);
    apply(&mut state, [upgrade]);
    retry(&mut state, event);
    end(&mut state, event, failed());
    assert_eq!(states(&state), [FailedSubtransmission]);
}

fn send_with(settings: &str) -> Step {
    Step::Action { kind: ActionKind::Send, settings: format!(r#"{{"type":"send","site":"site"{settings}}}"#) }
}

fn schedule_of(steps: &[Step]) -> Command {
    route("a", "file.scheduled.s", [&[action(ActionKind::Select)][..], steps].concat())
}

fn send_first(state: &mut State, event: EventId) {
    change(state, event, RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path("x")] });
    change(state, event, RunChange::Deliveries { files: vec![(0, DeliveryState::Delivered)] });
}

#[test]
fn only_a_completely_delivered_file_is_spared_the_failure_of_its_run() {
    for (steps, expected) in [
        (vec![send_with(""), action(ActionKind::Delete)], Processed),
        (vec![send_with(""), send_with("")], FailedSubtransmission),
        (vec![send_with(r#","trigger":"t""#)], FailedSubtransmission),
    ] {
        let mut state = cluster(Vec::new());
        apply(&mut state, [schedule_of(&steps)]);
        let event = run_of(&mut state, 1..3);
        send_first(&mut state, event);
        end(&mut state, event, failed());
        assert_eq!(states(&state), [expected, FailedSubtransmission]);
        apply(&mut state, [operate(event, EventAction::Discard)]);
        assert_eq!(states(&state), [expected, FailedSubtransmission]);
    }
}

#[test]
fn each_destination_of_a_schedule_shows_the_state_of_the_file_itself() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [schedule_of(&[crate::destinations::send_to_two()])]);
    let run = run_of(&mut state, 1..3);
    for delivery in crate::destinations::start(&mut state, run) {
        send_first(&mut state, delivery);
        end(&mut state, delivery, failed());
    }
    let mut discarded = state.clone();
    apply(&mut discarded, [operate(run, EventAction::Discard)]);
    for (state, other) in [(state, DeliveryStatus::Failed), (discarded, DeliveryStatus::GivenUp)] {
        let statuses = |id| deliveries_of(&state, row(&state, id)).iter().map(|one| one.status).collect::<Vec<_>>();
        assert_eq!([1, 2].map(statuses), [vec![DeliveryStatus::Delivered; 2], vec![other; 2]]);
        assert_eq!(states(&state), [Processed, FailedSubtransmission]);
    }
}

#[test]
fn a_rejected_repetition_leaves_its_file_processed_and_the_others_waiting() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [schedule_of(&[send_with("")])]);
    let first = run_of(&mut state, 1..3);
    send_first(&mut state, first);
    end(&mut state, first, failed());
    let changed = schedule_of(&[send_with(r#","folder":"new""#)]);
    apply(&mut state, [operate(first, EventAction::Discard), changed, stored("a", "3", 3, 1)]);
    let select = |state: &mut State, blobs: &[u128]| {
        apply(state, [fire(Firing::Now)]);
        let event = claimed(state, 1, 1)[0];
        let files = blobs.iter().map(|blob| (path(&blob.to_string()), BlobId(*blob))).collect();
        change(state, event, RunChange::Select { files, adds: false });
        event
    };
    let second = select(&mut state, &[1, 3]);
    change(&mut state, second, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    end(&mut state, second, WorkEnd::Returned);
    apply(&mut state, [crate::holds::reject(second, 1)]);
    assert_eq!(states(&reloaded(&state)), [Processed, FailedSubtransmission, Processed]);
    assert!(row(&state, 1).holds()[0].decision.is_some());
    assert_eq!([1, 3].map(|id| row(&state, id).awaited_run().is_some()), [false, true]);

    let mut renamed = state.clone();
    let rename = MoveEntry {
        account: name("a"),
        from: path("3"),
        to: path("4"),
        replaces: Replaces::Nothing,
        now_ms: CREATED_MS,
        expected: None,
        source_sha256: None,
    };
    apply(&mut renamed, [route("a", "file.received", vec![send_with("")]), Command::Files(MoveEntry(rename))]);
    assert_eq!(renamed.queue.events().len(), 0, "the new name has started a route");
    select(&mut state, &[3]);
    assert_eq!(row(&state, 3).awaited_run(), None);
}
