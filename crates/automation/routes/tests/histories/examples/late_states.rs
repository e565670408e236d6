//! The reported states of files from a lost period.

use super::{LATE_FILES, PATH, PROMOTE, RESTORE, SAVE, breaks_no_rule, twin, twin_with_other_name, world_of};
use crate::action::{
    Action, Administration, Condition, OperatorAction, PartnerAction, Recovery, Target, Upload, Verb, Waiver, Way,
    WayBack,
};
use crate::flows::{Flow, Receiver, Sender};
use crate::setup::Setup;
use crate::world::World;

#[test]
fn a_file_that_is_late_twice_is_not_lost_in_silence() {
    breaks_no_rule(Flow::OneSite, &[SAVE, twin(1), PROMOTE, SAVE, LATE_FILES, RESTORE, LATE_FILES]);
}

#[test]
fn a_waiting_late_file_that_was_sent_again_does_not_read_as_processed() {
    breaks_no_rule(Flow::Batch, &[SAVE, twin(1), Action::Work, PROMOTE, twin(2), LATE_FILES]);
}

#[test]
fn a_doubted_late_file_that_is_deleted_does_not_read_as_processed() {
    let mut world = world_of(Flow::Batch);
    for action in [SAVE, twin(1), Action::Work, RESTORE, LATE_FILES, Action::Partner(PartnerAction::Delete(1))] {
        world.act(action);
    }
    let mark = world.row_of(1).unwrap().undelivered().unwrap();
    assert!(mark.reason.contains("ask the receiver"), "{mark:?}");
}

#[test]
fn a_waiting_file_that_was_overwritten_in_the_lost_period_does_not_read_as_processed() {
    breaks_no_rule(Flow::Batch, &[twin(1), SAVE, Action::Work, twin(2), RESTORE, LATE_FILES]);
}

#[test]
fn a_doubted_late_file_that_is_replaced_does_not_read_as_processed() {
    let replace = Action::Operator(OperatorAction::One(Verb::Replace, Target::Run(2)));
    let mut world = world_of(Flow::Batch);
    for action in [SAVE, twin_with_other_name(1), Action::Work, RESTORE, LATE_FILES, twin(2), Action::Work, replace] {
        world.act(action);
    }
    let mark = world.row_of(1).unwrap().undelivered().unwrap();
    assert!(mark.reason.contains("may have both"), "{mark:?}");
}

#[test]
fn a_file_that_is_late_twice_is_named_after_its_row_has_left_the_log() {
    let usual = world_of(Flow::Scanned).setup;
    let mut world =
        World::new(Setup { has_archive: false, has_lowest_limits: true, repeats_proposals: false, ..usual });
    let upload = |file, path| {
        let upload = Upload { file, sender: Sender::North, path, contents: file, way: Way::Renamed };
        Action::Partner(PartnerAction::Upload(upload))
    };
    let first = [SAVE, upload(3, "in/b_7_x"), Action::Work, RESTORE];
    for action in first.into_iter().chain([SAVE, upload(5, PATH), LATE_FILES, RESTORE, LATE_FILES]) {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_waiting_file_that_was_replaced_in_the_lost_period_keeps_its_mark() {
    let replace = Action::Operator(OperatorAction::One(Verb::Replace, Target::Run(2)));
    let mut world = world_of(Flow::Batch);
    for action in [twin_with_other_name(1), SAVE, twin(2), Action::Work, replace, PROMOTE, LATE_FILES] {
        world.act(action);
    }
    let mark = world.row_of(1).unwrap().undelivered().unwrap();
    assert!(mark.reason.contains("withdrawn"), "{mark:?}");
}

#[test]
fn a_run_whose_end_the_old_site_has_forgotten_does_not_read_as_processed() {
    let refuse = Action::AllSites(Condition::Refusing);
    let lower = Action::Administrator(Administration::LowerLimits);
    let discard = Action::Operator(OperatorAction::All(Verb::Discard));
    let lost = [SAVE, lower, discard, twin_with_other_name(2), RESTORE, LATE_FILES];
    for flow in [Flow::Triggers, Flow::TwoSites] {
        breaks_no_rule(flow, &[&[refuse, twin(1), Action::Work][..], &lost].concat());
    }
}

#[test]
fn a_late_file_that_is_rejected_before_its_schedule_is_not_processed() {
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let reject = Action::Operator(OperatorAction::All(Verb::Reject));
    let actions = [SAVE, twin(1), Action::Work, RESTORE, LATE_FILES, resubmit, Action::Work, reject, twin(2)];
    breaks_no_rule(Flow::Batch, &actions);
}

#[test]
fn a_delivery_that_the_old_site_gave_up_stays_a_failure() {
    let refuse = Action::Site(Receiver::Host, Condition::Refusing);
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let discard = Action::Operator(OperatorAction::One(Verb::Discard, Target::Delivery(1, Receiver::Host)));
    breaks_no_rule(Flow::Batch, &[refuse, twin(1), SAVE, run, Action::Work, discard, twin(2), RESTORE, LATE_FILES]);
}

#[test]
fn a_delivered_late_file_does_not_fail_because_it_was_sent_again() {
    for moves in 3..=7 {
        let work = Action::WorkPartly { on: Target::Run(1), moves };
        breaks_no_rule(Flow::Versions, &[SAVE, twin(1), work, PROMOTE, twin(2), LATE_FILES]);
    }
}

#[test]
fn a_row_from_the_archive_does_not_prove_a_late_delivery() {
    let refuse = Action::Site(Receiver::Warehouse, Condition::Refusing);
    let lower = Action::Administrator(Administration::LowerLimits);
    let discard = Action::Operator(OperatorAction::All(Verb::Discard));
    let other = Upload { file: 2, sender: Sender::South, path: PATH, contents: 2, way: Way::Direct };
    let other = Action::Partner(PartnerAction::Upload(other));
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let actions = [refuse, twin(1), Action::Work, lower, SAVE, discard, other, resubmit, PROMOTE, LATE_FILES];
    breaks_no_rule(Flow::TwoSites, &actions);
}

#[test]
fn a_late_resubmission_does_not_hide_that_the_file_was_overwritten() {
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let release = Action::Operator(OperatorAction::One(Verb::Release, Target::Run(1)));
    let before = [twin(1), Action::Work, SAVE, resubmit, Action::Work, release];
    breaks_no_rule(Flow::Batch, &[&before[..], &[RESTORE, twin(2), LATE_FILES]].concat());
}

#[test]
fn a_late_resubmission_does_not_hide_an_overwrite_that_has_left_the_log() {
    let mut world = World::new(Setup { has_archive: false, has_lowest_limits: true, ..world_of(Flow::Batch).setup });
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let release = Action::Operator(OperatorAction::One(Verb::Release, Target::Run(1)));
    for action in [twin(1), Action::Work, SAVE, resubmit, Action::Work, release, RESTORE, twin(2), LATE_FILES] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_run_that_late_files_end_does_not_hide_that_the_file_was_deleted() {
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let delete = Action::Partner(PartnerAction::Delete(1));
    breaks_no_rule(Flow::Batch, &[twin(1), run, SAVE, delete, Action::Work, RESTORE, Action::Work, LATE_FILES]);
}

#[test]
fn restored_deliveries_decide_the_state_of_a_file_that_was_sent_again() {
    let down = Action::Site(Receiver::Host, Condition::Down);
    for verb in [Verb::DoItAgain, Verb::Discard] {
        let answer = Action::Operator(OperatorAction::One(verb, Target::Delivery(1, Receiver::Host)));
        breaks_no_rule(Flow::TwoSites, &[SAVE, down, twin(1), Action::Work, PROMOTE, twin(2), LATE_FILES, answer]);
    }
}

#[test]
fn an_uncollected_publication_that_is_not_restored_is_marked() {
    for work in [Action::WorkPartly { on: Target::Run(1), moves: 2 }, Action::Work] {
        let mut world = world_of(Flow::Statements);
        [SAVE, twin(1), work, PROMOTE, twin(2), LATE_FILES].into_iter().for_each(|action| world.act(action));
        assert!(world.row_of(1).unwrap().undelivered().is_some());
        world.finish();
        assert_eq!(world.ledger.violations, []);
    }
}

#[test]
fn a_late_failure_does_not_count_against_a_file_that_has_since_arrived() {
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let again = Action::Operator(OperatorAction::One(Verb::DoItAgain, Target::Run(1)));
    let before = [Action::AllSites(Condition::Refusing), twin(1), run, SAVE, Action::Work, RESTORE];
    let after = [Action::AllSites(Condition::Up), Action::Work, again, Action::Work, LATE_FILES];
    breaks_no_rule(Flow::Batch, &[&before[..], &after].concat());
}

#[test]
fn a_late_rejection_is_restored_although_its_row_has_left_the_old_log() {
    let mut world = World::new(Setup { has_archive: false, has_lowest_limits: true, ..world_of(Flow::Program).setup });
    let checked = Upload { file: 1, sender: Sender::South, path: "check/a_7_x", contents: 1, way: Way::Direct };
    let hand_in = Action::Partner(PartnerAction::Move { file: 1, to: PATH });
    let reject = Action::Operator(OperatorAction::One(Verb::Reject, Target::Run(1)));
    let disable = Action::Operator(OperatorAction::Disable(Sender::North));
    let before = [Action::Partner(PartnerAction::Upload(checked)), Action::Work, SAVE, hand_in, Action::Work, reject];
    for action in [&before[..], &[twin(2), RESTORE, disable, LATE_FILES]].concat() {
        world.act(action);
    }
    assert!(world.row_of(1).unwrap().state.is_failure());
}

#[test]
fn a_file_whose_rejection_alone_is_restored_does_not_read_as_processed() {
    let resubmit = Action::Operator(OperatorAction::Resubmit(1));
    let reject = Action::Operator(OperatorAction::One(Verb::Reject, Target::Run(1)));
    let first = [twin(1), SAVE, Action::Work, resubmit, Action::Work, PROMOTE, SAVE, LATE_FILES, reject];
    breaks_no_rule(Flow::Batch, &[&first[..], &[RESTORE, LATE_FILES]].concat());
}

#[test]
fn a_waiting_file_that_the_old_site_has_removed_with_its_sender_does_not_read_as_processed() {
    let mut world = World::new(Setup { has_archive: false, has_lowest_limits: true, ..world_of(Flow::Batch).setup });
    let replace = Action::Operator(OperatorAction::ReplaceSender(Sender::North));
    let copy = Action::Recovery(Recovery::FromSaved(WayBack::CopiedDisks, Waiver::Nothing));
    let late_files = Action::Recovery(Recovery::LateFiles { has_base: true, is_complete: false });
    for action in [twin_with_other_name(1), SAVE, Action::Work, replace, twin(2), copy, late_files] {
        world.act(action);
    }
    assert!(world.row_of(1).unwrap().undelivered().is_some());
}

#[test]
fn an_upload_that_was_lost_at_the_old_site_and_renamed_here_becomes_readable_only_by_its_own_run() {
    let replace = Action::Operator(OperatorAction::ReplaceSender(Sender::North));
    let rename = Action::Partner(PartnerAction::Move { file: 1, to: "in/b_7_x" });
    breaks_no_rule(Flow::SharedUploads, &[twin(1), SAVE, replace, Action::Work, RESTORE, rename, LATE_FILES]);
}

#[test]
fn a_payment_that_was_handed_in_at_the_old_site_and_deleted_here_is_held() {
    let checked = Upload { file: 1, sender: Sender::North, path: "check/a_7_x", contents: 1, way: Way::Direct };
    let hand_in = Action::Partner(PartnerAction::Move { file: 1, to: PATH });
    let delete = Action::Partner(PartnerAction::Delete(1));
    let upload = Action::Partner(PartnerAction::Upload(checked));
    breaks_no_rule(Flow::TwoSites, &[upload, Action::Work, SAVE, hand_in, PROMOTE, delete, LATE_FILES]);
}

#[test]
fn a_file_that_only_the_new_site_has_selected_does_not_read_as_processed_once_it_is_overwritten() {
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let check = Action::WorkPartly { on: Target::Run(1), moves: 6 };
    breaks_no_rule(Flow::Batch, &[run, SAVE, Action::Work, RESTORE, twin(1), check, Action::Work, LATE_FILES, twin(2)]);
}

#[test]
fn a_spare_copy_does_not_keep_a_file_waiting_that_was_deleted_at_the_old_site() {
    let delete = Action::Partner(PartnerAction::Delete(1));
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: "check/a_7_x" });
    breaks_no_rule(Flow::Batch, &[twin(1), Action::Work, SAVE, delete, RESTORE, copy, LATE_FILES]);
}

#[test]
fn the_old_end_of_a_run_does_not_count_for_the_files_that_only_the_new_site_has() {
    let mut world = World::new(Setup { has_answers: true, ..world_of(Flow::Batch).setup });
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let check = Action::WorkPartly { on: Target::Run(1), moves: 6 };
    for action in [run, SAVE, Action::Work, PROMOTE, twin(1), check, Action::Work, LATE_FILES] {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_file_that_a_person_confirms_under_two_names_counts_as_repeated() {
    let copy = Action::Partner(PartnerAction::Copy { file: 1, to: "in/b_7_x" });
    let run = Action::Operator(OperatorAction::RunSchedule(Sender::North));
    let confirm = Action::Operator(OperatorAction::One(Verb::ItHappened, Target::Run(1)));
    breaks_no_rule(Flow::Batch, &[twin(1), copy, run, SAVE, RESTORE, Action::Work, confirm]);
}

#[test]
fn a_paid_file_whose_row_has_left_the_log_returns_with_an_unknown_outcome() {
    let setup = world_of(Flow::Triggers).setup;
    let mut world = World::new(Setup { has_archive: false, repeats_proposals: false, ..setup });
    let failed = [Action::AllSites(Condition::Refusing), twin(1), Action::Work, SAVE];
    let recovered = [
        Action::Operator(OperatorAction::Resubmit(1)),
        Action::Recovery(Recovery::FromSaved(WayBack::Recover, Waiver::Nothing)),
        Action::Operator(OperatorAction::All(Verb::Retry)),
        Action::Work,
        Action::Operator(OperatorAction::Request(Verb::DoItAgain, Target::Run(1))),
        Action::Site(Receiver::Host, Condition::Up),
        Action::Administrator(Administration::LowerLimits),
        Action::Partner(PartnerAction::Share(102)),
        Action::Recovery(Recovery::LateFiles { has_base: true, is_complete: false }),
    ];
    for action in [&failed[..], &recovered].concat() {
        world.act(action);
    }
    world.finish();
    assert_eq!(world.ledger.violations, []);
}
