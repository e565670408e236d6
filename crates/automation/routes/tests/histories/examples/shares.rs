//! Second names and second copies in shared folders.

use super::{LATE_FILES, PATH, RESTORE, SAVE, breaks_no_rule, twin, world_of};
use crate::action::{
    Action, Administration, OperatorAction, PartnerAction, Recovery, Target, Upload, Verb, Waiver, Way, WayBack,
};
use crate::flows::{Flow, Sender};
use crate::setup::Setup;
use crate::world::World;

const RELEASE: Action = Action::Operator(OperatorAction::One(Verb::Release, Target::Run(1)));

#[test]
fn a_spare_copy_does_not_enter_the_shared_folder_of_its_original() {
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: "check/a_7_x" });
    let second_name = Action::Partner(PartnerAction::Move { file: 1, to: "in/b_7_x" });
    breaks_no_rule(Flow::SharedUploads, &[twin(1), copy, second_name]);
    breaks_no_rule(Flow::SharedUploads, &[twin(1), Action::Work, copy, second_name]);
}

#[test]
fn a_day_balances_if_both_sites_have_released_a_repetition() {
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let promote = Action::Recovery(Recovery::FromSaved(WayBack::ForcedPromotion, Waiver::Guards));
    let late_files = Action::Recovery(Recovery::LateFiles { has_base: true, is_complete: false });
    let before = [twin(1), Action::Work, resubmit, Action::Work, RELEASE, SAVE, Action::Work];
    let after = [promote, Action::WorkPartly { on: Target::Run(1), moves: 3 }, RELEASE, Action::Work, late_files];
    breaks_no_rule(Flow::SharedCopies, &[&before[..], &after].concat());
}

#[test]
fn a_held_upload_stays_unreadable_if_late_files_end_its_run() {
    let checked = Upload { file: 1, sender: Sender::North, path: "check/a_7_x", contents: 1, way: Way::Direct };
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: "in/a_7_x" });
    let release = Action::Operator(OperatorAction::One(Verb::Release, Target::Run(2)));
    let second_name = Action::Partner(PartnerAction::Move { file: 1, to: "in/b_7_x" });
    let before = [Action::Partner(PartnerAction::Upload(checked)), Action::Work, copy, twin(2), SAVE, Action::Work];
    let after = [RESTORE, Action::Work, release, second_name, LATE_FILES];
    breaks_no_rule(Flow::SharedUploads, &[&before[..], &after].concat());
}

#[test]
fn a_resubmitted_upload_is_readable_as_soon_as_it_is_released() {
    let decide = |verb: Verb| Action::Operator(OperatorAction::One(verb, Target::Run(2)));
    let resubmit = Action::Operator(OperatorAction::Resubmit(2));
    let rejected = [twin(1), twin(2), Action::Work, decide(Verb::Reject)];
    let released = [resubmit, Action::Work, decide(Verb::Release), Action::HoursPass(8)];
    breaks_no_rule(Flow::SharedUploads, &[rejected, released].concat());
}

#[test]
fn an_upload_that_the_old_site_has_lost_unread_is_skipped_although_its_row_is_gone() {
    let mut world = World::new(Setup { has_archive: false, ..world_of(Flow::SharedUploads).setup });
    let upload = |file: u8, sender: Sender| {
        let upload = Upload { file, sender, path: "in/b_7_x", contents: file, way: Way::Direct };
        Action::Partner(PartnerAction::Upload(upload))
    };
    let lower = Action::Administrator(Administration::LowerLimits);
    let before = [upload(1, Sender::South), SAVE, upload(2, Sender::South), lower, Action::Work];
    for action in [&before[..], &[upload(3, Sender::North), RESTORE, LATE_FILES]].concat() {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_file_whose_copy_was_overwritten_before_its_guard_does_not_enter_the_share() {
    let mut world = World::new(Setup { has_answers: true, ..world_of(Flow::SharedUploads).setup });
    let upload = Upload { file: 1, sender: Sender::North, path: "check/a_7_x", contents: 1, way: Way::Direct };
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: PATH });
    let moved = Action::Partner(PartnerAction::Move { file: 1, to: "in/b_7_x" });
    for action in [Action::Partner(PartnerAction::Upload(upload)), Action::Work, copy, twin(2), moved] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn an_approval_also_withdraws_a_twin_that_was_judged_after_the_request() {
    let setup = world_of(Flow::SharedCopies).setup;
    let mut world =
        World::new(Setup { has_archive: false, has_lowest_limits: true, repeats_proposals: false, ..setup });
    let renamed = |file| {
        let upload = Upload { file, sender: Sender::North, path: PATH, contents: 1, way: Way::Renamed };
        Action::Partner(PartnerAction::Upload(upload))
    };
    let twins = [renamed(1), Action::Work, renamed(2), twin(3), Action::WorkPartly { on: Target::Run(3), moves: 6 }];
    let request = Action::Operator(OperatorAction::Request(Verb::Replace, Target::Run(3)));
    let decision = [request, Action::Work, Action::Operator(OperatorAction::ApproveOldest), twin(7)];
    for action in [&twins[..], &decision].concat() {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}
