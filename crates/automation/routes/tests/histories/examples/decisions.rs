//! Ordinary days, and the decisions of operators.

use flotilla_model::FilePath;

use super::{PATH, SAVE, breaks_no_rule, send, twin, twin_with_other_name, world_of};
use crate::action::{Action, Condition, OperatorAction, PartnerAction, Recovery, Target, Verb, WayBack};
use crate::flows::{Flow, Receiver, Sender};
use crate::rules::Rule;
use crate::setup::Setup;
use crate::world::World;

#[test]
fn the_files_of_two_ordinary_days_arrive_once() {
    for flow in Flow::ALL {
        let mut world = world_of(flow);
        let mut expected = Vec::new();
        for file in [1, 2] {
            send(&mut world, file, file);
            if flow == Flow::Program {
                world.act(Action::Operator(OperatorAction::One(Verb::Release, Target::Run(file))));
                world.finish();
            }
            if flow == Flow::SharedUploads {
                world.act(Action::Partner(PartnerAction::Delete(file)));
            }
            world.act(Action::HoursPass(24));
            expected.extend(flow.receivers().iter().map(|receiver| (*receiver, file)));
        }
        assert_eq!(world.ledger.arrivals, expected, "{flow:?}");
        assert_eq!(world.ledger.violations, [], "{flow:?}");
    }
}

#[test]
fn the_release_of_a_twin_is_a_consent_to_one_arrival() {
    let mut world = world_of(Flow::OneSite);
    send(&mut world, 1, 1);
    send(&mut world, 2, 1);
    assert_eq!(world.ledger.arrivals, [(Receiver::Host, 1)]);

    world.act(Action::Operator(OperatorAction::One(Verb::Release, Target::Run(2))));
    world.finish();
    assert_eq!(world.ledger.arrivals, [(Receiver::Host, 1), (Receiver::Host, 2)]);
    assert_eq!(world.ledger.violations, []);

    world.ledger.note_arrival(2, Receiver::Host, &FilePath::parse(PATH).unwrap(), &[]);
    assert_eq!(world.ledger.violations[0].rule, Rule::NoRepetition);
}

#[test]
fn a_consent_outlives_the_denial_of_an_earlier_copy() {
    let mut world = world_of(Flow::OneSite);
    (1..=3).for_each(|file| send(&mut world, file, 1));
    let decide = |verb, file| Action::Operator(OperatorAction::One(verb, Target::Run(file)));
    for action in [
        decide(Verb::Release, 3),
        Action::AllSites(Condition::Silent),
        Action::Work,
        Action::Work,
        decide(Verb::Release, 2),
        decide(Verb::DoItAgain, 3),
    ] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.arrivals, [1, 3, 2].map(|file| (Receiver::Host, file)));
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_file_that_is_withdrawn_after_its_last_delivery_does_not_read_as_failed() {
    let replace = Action::Operator(OperatorAction::One(Verb::Replace, Target::Run(2)));
    let waiting = [Action::Site(Receiver::Host, Condition::Down), twin(1), twin(2), Action::Work, Action::HoursPass(1)];
    let host = Target::Delivery(1, Receiver::Host);
    for (flow, on, moves) in [(Flow::TwoSites, host, 6), (Flow::TwoSites, host, 4), (Flow::OneSite, Target::Run(1), 4)]
    {
        let paid = [Action::AllSites(Condition::Up), Action::WorkPartly { on, moves }, Action::NodeDies, replace];
        breaks_no_rule(flow, &[&waiting[..], &paid].concat());
    }
}

#[test]
fn failed_resubmissions_do_not_hide_the_delivery_in_the_archive() {
    let lower = Action::Administrator(crate::action::Administration::LowerLimits);
    let again = Action::Operator(OperatorAction::Resubmit(1));
    let evicted = [lower, twin(1), Action::Work, twin(2), Action::AllSites(Condition::Refusing)];
    breaks_no_rule(Flow::Versions, &[&evicted[..], &[again, Action::Work, again, Action::Work]].concat());
}

#[test]
fn an_approval_does_not_release_a_delivery_that_was_held_after_its_request() {
    let host = Target::Delivery(1, Receiver::Host);
    let actions = [
        twin(1),
        Action::Partner(PartnerAction::Append { file: 2, to: 1 }),
        Action::WorkPartly { on: Target::Run(2), moves: 3 },
        Action::AllSites(Condition::Refusing),
        Action::WorkPartly { on: Target::Run(1), moves: 5 },
        Action::WorkPartly { on: host, moves: 4 },
        Action::AllSites(Condition::Up),
        Action::Work,
        Action::Operator(OperatorAction::Request(Verb::Release, Target::Delivery(1, Receiver::Warehouse))),
        Action::Operator(OperatorAction::One(Verb::Retry, host)),
        Action::Work,
    ];
    breaks_no_rule(Flow::TwoSites, &actions);
}

#[test]
fn a_delivery_that_has_arrived_cannot_be_cancelled() {
    let host = Target::Delivery(1, Receiver::Host);
    let actions = [
        twin(1),
        Action::Operator(OperatorAction::Disable(Sender::North)),
        Action::Work,
        Action::Operator(OperatorAction::All(Verb::Release)),
        Action::WorkPartly { on: host, moves: 4 },
        Action::Operator(OperatorAction::One(Verb::Cancel, host)),
    ];
    breaks_no_rule(Flow::TwoSites, &actions);
}

#[test]
fn a_replacement_within_a_batch_arrives_after_its_last_hold() {
    let mut world = world_of(Flow::Batch);
    [twin_with_other_name(1), twin(2), Action::Work].into_iter().for_each(|action| world.act(action));
    for decision in [
        OperatorAction::One(Verb::Release, Target::Run(2)),
        OperatorAction::Request(Verb::Replace, Target::Delivery(2, Receiver::Host)),
        OperatorAction::One(Verb::Release, Target::Delivery(2, Receiver::Warehouse)),
    ] {
        world.act(Action::Operator(decision));
        world.finish();
    }
    assert_eq!(world.ledger.violations, []);
    assert_eq!(world.ledger.arrivals, [(Receiver::Host, 2), (Receiver::Warehouse, 2)]);
}

#[test]
fn a_clock_correction_that_merges_dates_gives_no_statement_to_a_successor() {
    let remove = Action::Operator(OperatorAction::RemoveCustomer);
    let add = Action::Operator(OperatorAction::AddCustomer);
    let append = |file| Action::Partner(PartnerAction::Append { file, to: file - 1 });
    let switch = Action::Recovery(Recovery::FromPresent(WayBack::PlannedSwitch));
    // The repeated actions only pass time, so that file 4 and the new customer get the same date.
    let before = [SAVE, switch, add, twin_with_other_name(1), append(2), append(3), remove, remove];
    let after = [twin(4), add, add, append(5), add, Action::ClockJumps];
    breaks_no_rule(Flow::Statements, &[&before[..], &after].concat());
}

#[test]
fn a_file_that_is_cancelled_before_its_guard_and_deleted_needs_a_release() {
    let cancel = Action::Operator(OperatorAction::One(Verb::Cancel, Target::Run(1)));
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    for deletion in [PartnerAction::Delete(1), PartnerAction::DeleteFolder(Sender::North)] {
        breaks_no_rule(Flow::TwoSites, &[twin(1), cancel, Action::Partner(deletion), resubmit]);
    }
}

#[test]
fn a_retry_with_the_current_route_does_not_hide_that_the_file_was_deleted() {
    let mut world = World::new(Setup { has_lowest_limits: true, ..world_of(Flow::Batch).setup });
    let delete = Action::Partner(PartnerAction::Delete(1));
    let begin = Action::WorkPartly { on: Target::Run(1), moves: 2 };
    let retry = Action::Operator(OperatorAction::All(Verb::RetryWithCurrentRoute));
    [twin(1), delete, begin, Action::NodeDies, retry].into_iter().for_each(|action| world.act(action));
    world.finish();
    assert_eq!(world.ledger.violations, []);
}
