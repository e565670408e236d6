//! Steps that give more files to other accounts than the row of a transfer records.

use flotilla_model::reconciliation::{Addressee, ExceptionKind, Reconciler, ReconciliationScope};

use super::later_runs::{guard, remove, report, upload};
use super::*;
use crate::holds::{hold_request, reject};

const PARTS: u32 = 203;

/// The account `a` has unpacked a guarded archive, and has published its parts to `receivers` accounts in turn.
fn published(receivers: u32, starts_route: bool) -> State {
    publish_parts(PARTS, receivers, starts_route, true)
}

fn publish_parts(parts: u32, receivers: u32, starts_route: bool, is_guarded: bool) -> State {
    let kinds = [ActionKind::Guard, ActionKind::Decompress, ActionKind::Publish];
    let mut state = cluster(kinds.into_iter().skip(usize::from(!is_guarded)).map(action).collect());
    set_when_in_doubt(&mut state, "ask");
    for receiver in (0..receivers).map(|number| format!("r{number}")) {
        let selection = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"in""#), send()];
        let taking = if starts_route {
            route(&receiver, "file.received", vec![action(ActionKind::Hold), send()])
        } else {
            route(&receiver, "file.scheduled.s", selection)
        };
        state.apply(&account(&receiver)).unwrap();
        state.apply(&taking).unwrap();
    }

    let id = arrives(&mut state, "all.zip", 1);
    if is_guarded {
        guard(&mut state, id);
    }
    for number in 0..parts {
        let mut part = result(&format!("{number}"), u128::from(number) + 2);
        if let RunChange::HoldResult { result, .. } = &mut part {
            result.file.sha256 = Sha256([number as u8 + 2; 32]);
        }
        propose(&mut state, id, part);
    }
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    for position in 0..parts {
        let account = name(&format!("r{}", position % receivers));
        let incarnation = state.partners.accounts().get(&account).unwrap().incarnation();
        let file =
            PublishedFile { position, account, incarnation, path: path(&format!("in/{position}")), replaces: false };
        propose(&mut state, id, RunChange::Publish { files: vec![file], starts_route });
    }
    ended(&mut state, id, WorkEnd::Done);
    state
}

/// Ends the next run of a receiver.
fn decide_next(state: &mut State, is_accepted: bool) {
    let run = claimed(state, 1, 1)[0];
    if is_accepted {
        ended(state, run, WorkEnd::Done);
    } else {
        // `holds` would reload the large state each time.
        propose(state, run, hold_request("large"));
        ended(state, run, WorkEnd::Returned);
        state.apply(&reject(run, 1)).unwrap();
    }
}

#[test]
fn a_sender_is_open_until_the_last_part_is_accepted_or_rejected() {
    for receivers in [1, PARTS] {
        let mut state = published(receivers, true);
        (1..PARTS).for_each(|_| decide_next(&mut state, true));
        assert!(report(&state).has_open());

        let mut accepted = state.clone();
        decide_next(&mut accepted, true);
        assert!(!report(&accepted).has_open() && report(&accepted).exceptions.is_empty());
        assert_eq!(report(&accepted).destinations[&Addressee::Undecided].delivered_once.count, 1);

        decide_next(&mut state, false);
        assert!(!report(&state).has_open() && report(&state).balances());
        assert_eq!(report(&state).exceptions[0].kind, ExceptionKind::Rejected);
        assert_eq!(report(&state).exceptions[0].for_sender().map(|one| one.kind), Some(ExceptionKind::Failed));
    }
}

#[test]
fn a_file_has_arrived_only_if_some_receiver_has_accepted_its_part() {
    let mut rejected = published(PARTS, true);
    (2..PARTS).for_each(|_| decide_next(&mut rejected, false));
    for verdicts in [[false, false], [true, false], [false, true]] {
        let mut state = rejected.clone();
        for is_accepted in verdicts {
            decide_next(&mut state, is_accepted);
        }
        let day = report(&state);
        assert!(!day.has_open() && day.balances());
        assert_eq!(day.by_file.delivered_once.count == 1, verdicts.contains(&true), "{verdicts:?}");
        assert_eq!(day.exceptions[0].has_arrived, verdicts.contains(&true), "{verdicts:?}");
    }
}

#[test]
fn parts_that_the_last_receivers_lose_before_their_schedules_are_listed() {
    let mut state = published(PARTS, false);
    passes(&mut state, 61_000);
    assert!(report(&state).exceptions.iter().all(|one| one.kind == ExceptionKind::Open));

    for number in 200..PARTS {
        apply(&mut state, [remove(&format!("r{number}"), &format!("in/{number}"))]);
    }
    passes(&mut state, 61_000);
    assert!(report(&state).exceptions.iter().any(|one| one.kind == ExceptionKind::Deleted));
}

/// The schedule of `r0` holds its part, and `r2` has deleted its own.
pub(crate) fn with_held_part() -> (State, EventId) {
    let mut state = published(PARTS, false);
    apply(&mut state, [remove("r2", "in/2")]);
    let run = hold_part(&mut state, "r0", "in/0");
    (state, run)
}

pub(super) fn select_part(state: &mut State, receiver: &str, part: &str) -> EventId {
    select_parts(state, receiver, &[part])
}

pub(super) fn select_parts(state: &mut State, receiver: &str, parts: &[&str]) -> EventId {
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let firing =
        FireSchedule { account: name(receiver), kind, firing: Firing::Now, node: NodeId(1), now_ms: CREATED_MS };
    apply(state, [Command::Routes(firing)]);
    let run = claimed(state, 1, 1)[0];
    let files = parts.iter().map(|part| (path(part), state.file(&name(receiver), &path(part)).unwrap().blob)).collect();
    let select = RunChange::Select { files, adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(state, run, select) else { unreachable!() };
    state.apply(&Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))).unwrap();
    run
}

fn hold_part(state: &mut State, receiver: &str, part: &str) -> EventId {
    let run = select_part(state, receiver, part);
    propose(state, run, hold_request("large"));
    ended(state, run, WorkEnd::Returned);
    run
}

/// The part stays in its folder.
fn send_part(state: &mut State, receiver: &str, part: &str) {
    let run = select_part(state, receiver, part);
    send_file(state, run, 0);
    ended(state, run, WorkEnd::Done);
}

fn paths(parts: impl IntoIterator<Item = WorkFile>) -> Vec<String> {
    parts.into_iter().map(|part| part.file.path.to_string()).collect()
}

#[test]
fn a_part_waits_until_it_is_sent_and_is_not_stopped_afterwards() {
    for (receivers, is_guarded) in [(3, true), (3, false), (1, true), (1, false)] {
        let mut state = publish_parts(3, receivers, false, is_guarded);
        let file = TransferId(1);
        assert_eq!(paths(outcomes::waiting_parts(&state, upload(&state))), ["in/0", "in/1", "in/2"]);
        send_part(&mut state, "r0", "in/0");
        assert_eq!(
            paths(outcomes::waiting_parts(&state, upload(&state))),
            ["in/1", "in/2"],
            "{receivers} {is_guarded}"
        );

        let run = hold_part(&mut state, &format!("r{}", 1 % receivers), "in/1");
        state.apply(&reject(run, 1)).unwrap();
        let stopped = outcomes::stopped_parts(&state, file);
        assert_eq!(state.progress_of_parts(file)(&stopped[0]).lacking, [Addressee::Site("site".to_owned())]);
        assert_eq!(paths(stopped), ["in/1", "in/2"], "{receivers} {is_guarded}");
        assert_eq!(outcomes::waiting_parts(&state, upload(&state)).count(), 0);
    }
}

#[test]
fn a_part_with_an_unknown_outcome_may_have_arrived_and_is_not_stopped() {
    let mut state = publish_parts(3, 3, false, true);
    let sending = select_part(&mut state, "r0", "in/0");
    propose(&mut state, sending, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    ended(&mut state, sending, WorkEnd::OutcomeUnknown { step: 2, reason: "no answer".to_owned() });
    let run = hold_part(&mut state, "r1", "in/1");

    let open = outcomes::other_open_parts(&state, event(&state, run));
    let arrivals: Vec<_> = open.iter().map(|part| outcomes::may_have_arrived(&state, part)).collect();
    assert_eq!(paths(open), ["in/0", "in/2"]);
    assert_eq!(arrivals, [true, false]);
    state.apply(&reject(run, 1)).unwrap();
    assert_eq!(paths(outcomes::stopped_parts(&state, TransferId(1))), ["in/1", "in/2"]);
}

#[test]
fn a_rejected_archive_is_not_resubmitted_while_its_stopped_parts_remain() {
    for is_guarded in [true, false] {
        let mut state = publish_parts(2, 2, false, is_guarded);
        let run = hold_part(&mut state, "r1", "in/1");
        state.apply(&reject(run, 1)).unwrap();
        let is_refused = |state: &mut State| {
            matches!(state.apply(&crate::guards::resubmit(1)), Err(Rejection::Transfers(StoppedCopiesRemain { .. })))
        };
        for number in 0..2 {
            assert!(is_refused(&mut state), "{is_guarded} {number}");
            apply(&mut state, [remove(&format!("r{number}"), &format!("in/{number}"))]);
        }
        assert!(!is_refused(&mut state));
    }
}

#[test]
fn the_unrecorded_parts_of_a_large_step_do_not_wait() {
    let mut state = publish_parts(PARTS, 1, false, true);
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let firing = FireSchedule { account: name("r0"), kind, firing: Firing::Now, node: NodeId(1), now_ms: CREATED_MS };
    apply(&mut state, [Command::Routes(firing)]);
    let run = claimed(&mut state, 1, 1)[0];
    let names = (0..PARTS).map(|number| path(&format!("in/{number}")));
    let files = names.map(|part| (part.clone(), state.file(&name("r0"), &part).unwrap().blob)).collect();
    let select = RunChange::Select { files, adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(&state, run, select) else { unreachable!() };
    state.apply(&Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))).unwrap();
    for position in 0..PARTS {
        send_file(&mut state, run, position);
    }
    ended(&mut state, run, WorkEnd::Done);
    assert_eq!(outcomes::waiting_parts(&state, upload(&state)).count(), 0);
}

#[test]
fn a_receiver_sees_the_hold_of_its_own_part_only() {
    let mut state = publish_parts(2, 2, false, true);
    let run = hold_part(&mut state, "r1", "in/1");
    let row = upload(&state);
    let [other, own] = [0, 1].map(|index| row.as_seen_by(&row.receivers()[index]));
    assert_eq!(own.open_hold().map(|hold| hold.event), Some(run));
    assert!(other.holds().is_empty() && other.standing().state == TransferState::Processed);
    assert!(row.severity_at(&name("r1")) > row.severity_at(&name("r0")));
}

#[test]
fn a_hold_at_one_receiver_names_the_parts_that_a_rejection_stops_at_the_others() {
    let (mut state, run) = with_held_part();
    let parts = outcomes::other_open_parts(&state, event(&state, run));
    assert_eq!(parts.len() as u32, PARTS - 2);
    assert!(parts.iter().all(|one| one.account != name("r0") && one.account != name("r2")));

    let held = event(&state, run).clone();
    assert!(outcomes::stopped_parts(&state, TransferId(1)).is_empty() && !outcomes::has_refused_file(&state, &held));
    state.apply(&reject(run, 1)).unwrap();
    let stopped = outcomes::stopped_parts(&state, TransferId(1));
    assert!(["r0", "r1"].iter().all(|account| stopped.iter().any(|one| one.account == name(account))));
}

#[test]
fn a_part_with_a_route_of_its_own_is_rejected_alone() {
    let mut state = published(2, true);
    let run = claimed(&mut state, 1, 1)[0];
    propose(&mut state, run, hold_request("large"));
    ended(&mut state, run, WorkEnd::Returned);
    assert_eq!(outcomes::other_open_parts(&state, event(&state, run)), []);
}

#[test]
fn the_report_for_a_receiver_that_the_row_does_not_name_has_a_gap() {
    let state = published(PARTS, true);
    for (receiver, balances) in [("r0", true), ("r202", false)] {
        let destination = Some(Addressee::Account(receiver.to_owned()));
        let mut reconciler =
            Reconciler::new(ReconciliationScope { until_ms: u64::MAX, destination, ..Default::default() });
        reconciler.add(upload(&state));
        assert_eq!(reconciler.finish().balances(), balances, "{receiver}");
    }
}

#[test]
fn the_parts_of_an_archive_still_wait_after_its_row_has_left_the_log() {
    let mut state = publish_parts(2, 2, false, false);
    let recorded = upload(&state).clone();
    apply(&mut state, [crate::history::begin(), account("d"), set("TransferLog.maxRecords", 1)]);
    apply(&mut state, (13..19).map(|blob| stored("d", "other", blob, 1)));
    assert!(state.transfer(recorded.id).is_none());
    assert_eq!(paths(outcomes::waiting_parts(&state, &recorded)), ["in/0", "in/1"]);
}

#[test]
fn an_unguarded_archive_is_not_resubmitted_while_a_stopped_part_lies_elsewhere() {
    let mut state = publish_parts(1, 1, false, false);
    let run = hold_part(&mut state, "r0", "in/0");
    apply(&mut state, [reject(run, 1), crate::folders::relocate("r0", "in/0", "parked/0")]);
    let refusal = state.apply(&crate::guards::resubmit(1)).unwrap_err();
    assert!(refusal.to_string().contains("such as parked/0 of r0"), "{refusal}");
}

/// An unguarded archive has given two equal parts to a receiver, and has given them again after a resubmission.
fn published_twice() -> State {
    let mut state = cluster([ActionKind::Decompress, ActionKind::Publish].map(action).into());
    apply(&mut state, [account("r0")]);
    let incarnation = state.partners.accounts().get(&name("r0")).unwrap().incarnation();
    let mut id = arrives(&mut state, "all.zip", 1);
    // All results have the same digest.
    for blobs in [[2, 258], [514, 770]] {
        let mut files = Vec::new();
        for (position, blob) in (0..).zip(blobs) {
            propose(&mut state, id, result(&format!("part{position}"), blob));
            let path = path(&format!("in/{blob}"));
            files.push(PublishedFile { position, account: name("r0"), incarnation, path, replaces: false });
        }
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
        propose(&mut state, id, RunChange::Publish { files, starts_route: false });
        ended(&mut state, id, WorkEnd::Done);
        if blobs[0] == 2 {
            apply(&mut state, [crate::guards::resubmit(1)]);
            id = claimed(&mut state, 1, 1)[0];
        }
    }
    state
}

#[test]
fn only_a_part_that_leaves_with_its_resubmitted_copy_is_a_repetition() {
    let selections: [(&[&str], bool); 4] = [
        (&["in/2", "in/258", "in/514", "in/770"], true),
        (&["in/258", "in/770"], true),
        (&["in/514", "in/770"], false),
        (&["in/2", "in/770"], false),
    ];
    for (parts, is_repeated) in selections {
        for packs in [false, true] {
            let mut state = published_twice();
            let mut steps = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"in""#)];
            steps.extend(packs.then(|| action(ActionKind::Compress)).into_iter().chain([send()]));
            apply(&mut state, [route("r0", "file.scheduled.s", steps)]);
            let run = select_parts(&mut state, "r0", parts);
            if packs {
                let RunChange::HoldResult { mut result, holders } = result("out.zip", 9) else { unreachable!() };
                result.account = name("r0");
                propose(&mut state, run, RunChange::HoldResult { result, holders });
                change(&mut state, run, RunChange::ReleaseResults { inputs: Inputs::Left });
            }
            for position in 0..if packs { 1 } else { parts.len() as u32 } {
                assert_eq!(send_file(&mut state, run, position), Outcome::Done);
            }
            ended(&mut state, run, WorkEnd::Done);

            let destination = Some(Addressee::Site("site".to_owned()));
            let scope = ReconciliationScope { until_ms: u64::MAX, destination, ..Default::default() };
            let mut reconciler = Reconciler::new(scope);
            reconciler.add(upload(&state));
            let day = reconciler.finish();
            assert_eq!(day.has_repetitions(), is_repeated, "{parts:?}, {packs}");
            assert_eq!(day.total.delivered_again.count, u64::from(is_repeated), "{parts:?}, {packs}");
        }
    }
}

#[test]
fn a_repeated_part_is_listed_before_its_step_has_finished() {
    let mut state = published_twice();
    let steps = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"in""#), send()];
    apply(&mut state, [route("r0", "file.scheduled.s", steps)]);
    let run = select_parts(&mut state, "r0", &["in/2", "in/258", "in/514", "in/770"]);
    for (position, is_repeated) in [(0, false), (1, false), (2, true)] {
        send_file(&mut state, run, position);
        let destination = Some(Addressee::Site("site".to_owned()));
        let mut reconciler =
            Reconciler::new(ReconciliationScope { until_ms: u64::MAX, destination, ..Default::default() });
        reconciler.add(upload(&state));
        assert_eq!(reconciler.finish().has_repetitions(), is_repeated, "{position}");
    }
}

#[test]
fn a_stopped_part_that_was_deleted_has_missed_its_receiver() {
    let mut state = publish_parts(2, 2, false, false);
    let run = hold_part(&mut state, "r1", "in/1");
    let missed = |state: &State| {
        let row = upload(state);
        Vec::from_iter(row.receivers().iter().map(|receiver| outcomes::has_missed_receiver(state, row, receiver)))
    };
    apply(&mut state, [remove("r0", "in/0")]);
    assert_eq!(missed(&state), [false, false]);
    apply(&mut state, [reject(run, 1)]);
    assert_eq!(missed(&state), [true, false]);
}
