//! The balance of a day, and the outcomes of files.

use super::{LATE_FILES, PATH, PROMOTE, RESTORE, SAVE, send, twin, world_of};
use crate::action::{Action, Condition, OperatorAction, PartnerAction, Recovery, Target, Upload, Verb, Way};
use crate::flows::{Flow, Receiver, Sender};
use crate::rules::Rule;
use crate::setup::Setup;
use crate::world::World;

#[test]
fn a_planted_double_delivery_unbalances_the_day() {
    let mut world = world_of(Flow::OneSite);
    send(&mut world, 1, 1);
    let row = world.row_of(1).unwrap();
    assert!(crate::balances::reconcile(row, 0, u64::MAX).balances());

    // The state machine refuses a second report, so the copy is planted in the stored row.
    let mut stored = serde_json::to_value(row).unwrap();
    let facts = stored[2]["With"][1]["facts"].as_array_mut().unwrap();
    let arrival = facts.iter().find(|fact| fact["kind"].get("Arrived").is_some()).unwrap().clone();
    facts.push(arrival);
    let doubled = crate::balances::reconcile(&serde_json::from_str(&stored.to_string()).unwrap(), 0, u64::MAX);
    assert!(doubled.has_repetitions() && !doubled.total.holds() && !doubled.balances());

    world.ledger.arrivals.push((Receiver::Host, 1));
    world.check_balances();
    assert_eq!(world.ledger.violations[0].rule, Rule::CountsAgree);
}

fn repetitions_after(flow: Flow, actions: &[Action]) -> u64 {
    repetitions_in(world_of(flow), actions)
}

fn repetitions_in(mut world: World, actions: &[Action]) -> u64 {
    actions.iter().for_each(|action| world.act(*action));
    world.finish();
    assert_eq!(world.ledger.violations, []);
    let result = crate::balances::reconcile(world.row_of(1).unwrap(), 0, u64::MAX);
    assert!(result.balances());
    result.destinations.values().map(|equation| equation.delivered_again.count).max().unwrap()
}

#[test]
fn a_copy_that_one_run_sends_with_its_original_is_a_repetition() {
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: "in/copy_7_x" });
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let release = Action::Operator(OperatorAction::One(Verb::Release, Target::Delivery(1, Receiver::Host)));
    assert_eq!(repetitions_after(Flow::Batch, &[twin(1), copy, run, Action::Work, release]), 1);
}

#[test]
fn a_decision_explains_the_repetition_that_late_files_reveal() {
    for (flow, verb) in [(Flow::Versions, Verb::DoItAgain), (Flow::Statements, Verb::Release)] {
        let decide = Action::Operator(OperatorAction::One(verb, Target::Run(1)));
        let actions = [twin(1), SAVE, Action::Work, RESTORE, Action::Work, decide, Action::Work, LATE_FILES];
        assert_eq!(repetitions_after(flow, &actions), 1, "{flow:?}");
    }
}

#[test]
fn a_file_that_is_moved_before_its_guard_is_not_accepted_before_its_schedule() {
    for to in ["in/moved_7_x", "elsewhere/a_7_x"] {
        let mut world = World::new(Setup { has_answers: true, ..world_of(Flow::Batch).setup });
        for action in [twin(1), Action::Partner(PartnerAction::Move { file: 1, to }), Action::Work] {
            world.act(action);
        }
        world.finish();
        assert_eq!(world.ledger.violations, [], "{to}");
    }
}

#[test]
fn a_discarded_file_is_closed_although_its_row_was_kept_apart() {
    let mut world = World::new(Setup { has_archive: false, has_lowest_limits: true, ..world_of(Flow::Scanned).setup });
    let other = Upload { file: 6, sender: Sender::South, path: PATH, contents: 6, way: Way::Renamed };
    let discard = Action::Operator(OperatorAction::One(Verb::Discard, Target::Run(3)));
    for action in [twin(3), Action::Work, Action::Partner(PartnerAction::Upload(other)), discard] {
        world.act(action);
    }
    assert!(!world.row_of(3).unwrap().is_owed());
}

#[test]
fn an_outdated_version_is_not_accepted_after_its_row_has_left_the_log() {
    let setup = world_of(Flow::Versions).setup;
    let mut world = World::new(Setup { has_archive: false, has_answers: true, has_lowest_limits: true, ..setup });
    let later = Upload { file: 2, sender: Sender::North, path: PATH, contents: 2, way: Way::Direct };
    for action in [
        Action::AllSites(Condition::Refusing),
        twin(1),
        Action::Work,
        Action::Partner(PartnerAction::Upload(later)),
        Action::AllSites(Condition::Up),
        Action::Work,
        Action::Operator(OperatorAction::One(Verb::RetryFromStart, Target::Run(1))),
    ] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.arrivals, [(Receiver::Host, 2)]);
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_confirmed_restart_counts_as_a_repetition_unless_it_is_refused() {
    let decide = |verb| Action::Operator(OperatorAction::One(verb, Target::Run(1)));
    let failure = [Action::AllSites(Condition::RefusingTriggers), twin(1), Action::Work, Action::Work];
    let restart = [decide(Verb::RetryFromStart), Action::Work, decide(Verb::ItHappened)];
    for (when_in_doubt, repetitions) in [("deliver", 1), ("ask", 0)] {
        let mut world = world_of(Flow::Triggers);
        failure.into_iter().chain([SAVE, PROMOTE]).for_each(|action| world.act(action));
        let name = flotilla_model::parameter_names::WHEN_IN_DOUBT;
        world.propose(world.parameter(name, Some(when_in_doubt.to_owned()))).unwrap();
        assert_eq!(repetitions_in(world, &restart), repetitions);
    }
}

#[test]
fn a_delivery_whose_worker_died_after_the_arrival_cannot_be_given_up() {
    let mut world = World::new(Setup { has_archive: false, has_lowest_limits: true, ..world_of(Flow::TwoSites).setup });
    let delivery = Target::Delivery(1, Receiver::Host);
    let decide = |verb| Action::Operator(OperatorAction::One(verb, delivery));
    for action in [
        Action::AllSites(Condition::Refusing),
        twin(1),
        Action::Work,
        Action::Site(Receiver::Host, Condition::Up),
        Action::Operator(OperatorAction::All(Verb::Retry)),
        Action::WorkPartly { on: delivery, moves: 4 },
        Action::Operator(OperatorAction::All(Verb::RetryWithCurrentRoute)),
        Action::NodeDies,
        decide(Verb::Discard),
        decide(Verb::Retry),
    ] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
    assert_eq!(world.row_of(1).unwrap().standing().state, flotilla_model::TransferState::Processed);
}

#[test]
fn a_late_resend_explains_its_repetition() {
    let resend = Action::Operator(OperatorAction::Resend(1, Receiver::Customer));
    let release = Action::Operator(OperatorAction::One(Verb::Release, Target::Delivery(1, Receiver::Customer)));
    let actions = [twin(1), Action::Work, SAVE, resend, RESTORE, LATE_FILES, Action::Work, release];
    assert_eq!(repetitions_after(Flow::Statements, &actions), 1);
}

#[test]
fn a_late_resubmission_leaves_no_delivery_of_the_former_run_open() {
    let mut world = World::new(Setup { has_lowest_limits: true, ..world_of(Flow::Triggers).setup });
    let confirm = Action::Operator(OperatorAction::One(Verb::ItHappened, Target::Run(1)));
    for action in [
        Action::AllSites(Condition::Silent),
        twin(1),
        Action::Work,
        SAVE,
        Action::Work,
        Action::AllSites(Condition::Up),
        confirm,
        Action::Work,
        Action::Partner(PartnerAction::Share(103)),
        Action::Operator(OperatorAction::Resubmit(1)),
        PROMOTE,
        Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: false }),
        Action::Work,
        confirm,
    ] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
    assert!(!world.row_of(1).unwrap().is_owed());
}
