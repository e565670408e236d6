//! Written histories with known arrivals. A product that holds every file would break no rule, but fails these.

use flotilla_model::{FilePath, Release};

use crate::action::{Action, Condition, FileNumber, OperatorAction, PartnerAction, Target, Upload, Verb, Way};
use crate::flows::{Flow, Receiver, Sender};
use crate::rules::Rule;
use crate::setup::Setup;
use crate::world::World;

const PATH: &str = "in/a_7_x";

fn world_of(flow: Flow) -> World {
    World::new(Setup {
        flow,
        formats: Release::newest(),
        has_archive: true,
        has_lowest_limits: false,
        repeats_proposals: true,
    })
}

fn send(world: &mut World, file: FileNumber, contents: u8) {
    let upload = Upload { file, sender: Sender::North, path: PATH, contents, way: Way::Renamed };
    world.act(Action::Partner(PartnerAction::Upload(upload)));
    world.finish();
}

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
