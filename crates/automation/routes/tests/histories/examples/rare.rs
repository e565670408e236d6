//! Coincidences of several faults and decisions, which only one drawn history in many thousands has.

use super::{LATE_FILES, PATH, PROMOTE, SAVE, TRUST, twin, twin_with_other_name, world_of};
use crate::action::Action::{Administrator, AllSites, ClockJumps, NodeDies, Operator, Partner, Site, Work, WorkPartly};
use crate::action::OperatorAction::{All, Disable, One, ReplaceSender, Request, Resend, Resubmit, RunSchedule};
use crate::action::{
    Action, Administration, Condition, FileNumber, PartnerAction, Recovery, Target, Upload, Verb, Waiver, Way, WayBack,
};
use crate::flows::Sender::North;
use crate::flows::{Flow, Receiver};
use crate::setup::Setup;
use crate::world::World;

const LATE_FILES_WITHOUT_BASE: Action = Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: true });

fn plain(flow: Flow) -> Setup {
    Setup { has_archive: false, repeats_proposals: false, ..world_of(flow).setup }
}

fn back_by(way: WayBack, waiver: Waiver) -> Action {
    Action::Recovery(Recovery::FromSaved(way, waiver))
}

fn after(setup: Setup, actions: &[Action]) -> World {
    let mut world = World::new(setup);
    actions.iter().for_each(|action| world.act(*action));
    world
}

#[track_caller]
fn check(setup: Setup, actions: &[Action]) {
    let mut world = after(setup, actions);
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_file_that_is_rejected_before_its_guard_could_remember_it_needs_a_release() {
    let other = Upload { file: 3, sender: North, path: "in/b_7_x", contents: 3, way: Way::Direct };
    let actions = [
        twin(1),
        Work,
        twin(2),
        Operator(Resubmit(1)),
        Administrator(Administration::LowerLimits),
        Partner(PartnerAction::Upload(other)),
        Work,
        Operator(One(Verb::Reject, Target::Run(3))),
        Administrator(Administration::RaiseLimits),
        Operator(Resubmit(3)),
        Work,
    ];
    let mut world = after(plain(Flow::SharedCopies), &actions);
    assert_eq!(world.ledger.arrivals, [(Receiver::Reader, 1)]);

    world.act(Operator(One(Verb::Release, Target::Run(3))));
    world.finish();
    assert_eq!(world.ledger.arrivals, [(Receiver::Reader, 1), (Receiver::Reader, 3)]);
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_late_approval_counts_no_copy_that_a_person_has_denied() {
    let actions = [
        twin_with_other_name(1),
        Work,
        twin(2),
        AllSites(Condition::Silent),
        Operator(Resubmit(1)),
        Work,
        Operator(One(Verb::Release, Target::Run(1))),
        Operator(Request(Verb::Replace, Target::Run(2))),
        Work,
        Work,
        Operator(Request(Verb::DoItAgain, Target::Run(1))),
    ];
    check(Setup { has_archive: true, ..plain(Flow::Scanned) }, &actions);
}

#[test]
fn the_old_sites_delivery_balances_if_a_person_orders_it_after_the_run_was_cancelled() {
    let actions = [
        twin(1),
        SAVE,
        Site(Receiver::Warehouse, Condition::Refusing),
        WorkPartly { on: Target::Run(1), moves: 5 },
        WorkPartly { on: Target::Delivery(1, Receiver::Host), moves: 6 },
        back_by(WayBack::ForcedPromotion, Waiver::Guards),
        Work,
        Operator(One(Verb::DoItAgain, Target::Run(1))),
        Work,
        LATE_FILES_WITHOUT_BASE,
        Operator(All(Verb::Cancel)),
        Operator(One(Verb::DoItAgain, Target::Delivery(1, Receiver::Warehouse))),
    ];
    check(plain(Flow::TwoSites), &actions);
}

#[test]
fn a_schedules_run_that_the_old_site_had_itself_restored_leaves_no_file_open() {
    let actions = [
        twin_with_other_name(1),
        SAVE,
        Operator(RunSchedule(North)),
        AllSites(Condition::Down),
        Work,
        PROMOTE,
        SAVE,
        Partner(PartnerAction::Move { file: 1, to: PATH }),
        LATE_FILES_WITHOUT_BASE,
        back_by(WayBack::Recover, Waiver::Nothing),
        Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: false }),
        twin(2),
    ];
    check(plain(Flow::Batch), &actions);
}

#[test]
fn late_files_keep_the_doubt_about_a_step_whose_failure_steps_are_running() {
    let actions = [
        Site(Receiver::Host, Condition::Silent),
        twin(1),
        SAVE,
        Work,
        PROMOTE,
        WorkPartly { on: Target::Run(1), moves: 1 },
        NodeDies,
        LATE_FILES_WITHOUT_BASE,
        Work,
        Operator(One(Verb::Retry, Target::Run(1))),
    ];
    check(Setup { has_lowest_limits: true, ..plain(Flow::Versions) }, &actions);
}

#[test]
fn the_old_sites_release_does_not_cover_a_sender_that_it_has_stopped_again() {
    let actions = [
        twin(1),
        Operator(Disable(North)),
        Work,
        SAVE,
        Operator(All(Verb::Release)),
        Operator(Disable(North)),
        back_by(WayBack::Recover, Waiver::Nothing),
        LATE_FILES,
        Operator(One(Verb::DoItAgain, Target::Run(1))),
    ];
    check(plain(Flow::Triggers), &actions);
}

#[test]
fn a_restarted_run_that_has_ended_without_its_file_leaves_no_delivery_missing() {
    let actions = [
        AllSites(Condition::Down),
        twin(1),
        Operator(RunSchedule(North)),
        Work,
        SAVE,
        twin(2),
        Operator(One(Verb::RetryFromStart, Target::Run(1))),
        Work,
        back_by(WayBack::IsolatedCopy, Waiver::Nothing),
        LATE_FILES,
    ];
    check(plain(Flow::Batch), &actions);
}

#[test]
fn the_release_of_a_resend_that_the_old_site_had_made_explains_its_arrival() {
    let actions = [
        twin(1),
        Work,
        Operator(Resend(1, Receiver::Customer)),
        SAVE,
        WorkPartly { on: Target::Delivery(1, Receiver::Customer), moves: 1 },
        back_by(WayBack::Restore, Waiver::Guards),
        Work,
        LATE_FILES,
        Operator(Request(Verb::Release, Target::Delivery(1, Receiver::Customer))),
    ];
    check(Setup { has_archive: true, ..plain(Flow::Statements) }, &actions);
}

#[test]
fn a_late_file_adds_no_failure_of_a_removed_account_to_its_successor() {
    let replace = Operator(ReplaceSender(North));
    let actions = [SAVE, replace, twin_with_other_name(1), PROMOTE, twin(2), replace, Work, LATE_FILES_WITHOUT_BASE];
    check(plain(Flow::SharedCopies), &actions);
}

#[test]
fn a_run_that_continues_without_its_late_deliveries_fails() {
    let actions = [
        twin(1),
        Work,
        Operator(RunSchedule(North)),
        ClockJumps,
        SAVE,
        Work,
        back_by(WayBack::CopiedDisks, Waiver::Nothing),
        Operator(Disable(North)),
        LATE_FILES_WITHOUT_BASE,
        Operator(ReplaceSender(North)),
    ];
    check(plain(Flow::Batch), &actions);
}

#[test]
fn the_old_sites_delivery_is_not_repeated_if_the_row_has_left_the_new_sites_log() {
    let upload = Upload { file: 1, sender: North, path: "in/b_7_x", contents: 1, way: Way::Renamed };
    let actions = [
        Site(Receiver::Host, Condition::Refusing),
        Partner(PartnerAction::Upload(upload)),
        Administrator(Administration::BeginHistory),
        Administrator(Administration::LowerLimits),
        Partner(PartnerAction::Share(102)),
        SAVE,
        Operator(All(Verb::RetryWithCurrentRoute)),
        AllSites(Condition::Up),
        Work,
        back_by(WayBack::IsolatedCopy, Waiver::Nothing),
        LATE_FILES,
    ];
    check(plain(Flow::Versions), &actions);
}

#[test]
fn two_denials_of_one_arrival_count_once() {
    let again = Operator(One(Verb::DoItAgain, Target::Run(2)));
    let lost = [SAVE, twin(1), back_by(WayBack::Restore, Waiver::Nothing), AllSites(Condition::Silent)];
    let repeated = [twin(2), Work, Work, again, LATE_FILES_WITHOUT_BASE, Work, again];
    check(plain(Flow::Versions), &[&lost[..], &repeated].concat());
}

#[test]
fn a_released_upload_counts_as_delivered_although_the_old_site_had_overwritten_it() {
    let release = Operator(One(Verb::Release, Target::Run(1)));
    let actions = [twin(1), SAVE, twin(2), PROMOTE, Operator(Disable(North)), Work, LATE_FILES, release];
    check(plain(Flow::SharedUploads), &actions);
}

#[test]
fn a_half_delivered_late_file_leaves_its_other_destination_to_its_repetition() {
    let actions = [
        Site(Receiver::Warehouse, Condition::Refusing),
        SAVE,
        twin(1),
        Operator(RunSchedule(North)),
        Work,
        Operator(One(Verb::Discard, Target::Delivery(1, Receiver::Warehouse))),
        back_by(WayBack::Recover, Waiver::Nothing),
        twin(2),
        LATE_FILES,
    ];
    check(plain(Flow::Batch), &actions);
}

#[test]
fn deliveries_that_an_earlier_restore_has_brought_leave_no_file_open() {
    let first = [AllSites(Condition::Refusing), twin(1), Operator(RunSchedule(North)), SAVE, Work];
    let second = [back_by(WayBack::ForcedPromotion, Waiver::Guards), SAVE, LATE_FILES_WITHOUT_BASE];
    let third = [back_by(WayBack::ForcedPromotion, Waiver::Nothing), twin(2), LATE_FILES];
    check(plain(Flow::Batch), &[&first[..], &second, &third].concat());
}

#[test]
fn a_file_that_has_arrived_without_its_trigger_is_not_answered_as_rejected() {
    let partly = WorkPartly { on: Target::Run(1), moves: 5 };
    let setup = Setup { has_answers: true, has_lowest_limits: true, ..plain(Flow::Triggers) };
    check(setup, &[twin(1), partly, NodeDies, Operator(One(Verb::Cancel, Target::Run(1)))]);
}

#[test]
fn a_release_at_the_old_site_does_not_cover_a_copy_that_the_new_site_has_delivered() {
    let common = [AllSites(Condition::Down), twin(1), twin(2), Work, SAVE, AllSites(Condition::Up)];
    let old = [Work, Operator(One(Verb::Release, Target::Run(2)))];
    let new = [PROMOTE, Operator(One(Verb::DoItAgain, Target::Run(1))), Work, LATE_FILES];
    check(plain(Flow::Scanned), &[&common[..], &old, &new].concat());
}

#[test]
fn the_memory_that_the_old_site_had_itself_restored_comes_back() {
    let other = Upload { file: 2, sender: North, path: "check/a_7_x", contents: 2, way: Way::Direct };
    let incomplete = Action::Recovery(Recovery::LateFiles { has_base: true, is_complete: false });
    let first = [SAVE, twin(1), Work, Partner(PartnerAction::Upload(other))];
    let second = [back_by(WayBack::ForcedPromotion, Waiver::Nothing), SAVE, incomplete];
    let third = [back_by(WayBack::ForcedPromotion, Waiver::Guards), LATE_FILES, twin(3)];
    check(Setup { has_lowest_limits: true, ..plain(Flow::SharedCopies) }, &[&first[..], &second, &third].concat());
}

#[test]
fn a_late_resubmission_overrules_the_rejection_that_both_sites_had() {
    let imported = Upload { file: 1, sender: North, path: PATH, contents: 1, way: Way::Imported };
    let common = [Partner(PartnerAction::Upload(imported)), twin(2), Work, Operator(One(Verb::Reject, Target::Run(2)))];
    let old = [SAVE, Operator(Resubmit(2)), WorkPartly { on: Target::Run(2), moves: 3 }];
    let new = [back_by(WayBack::Recover, Waiver::Nothing), LATE_FILES, Operator(One(Verb::Release, Target::Run(2)))];
    check(plain(Flow::SharedUploads), &[&common[..], &old, &new].concat());
}

#[test]
fn a_late_file_that_another_cluster_has_restored_is_not_shared_again() {
    let other = Upload { file: 2, sender: North, path: PATH, contents: 2, way: Way::Direct };
    let incomplete = Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: false });
    let renamed = Upload { file: 1, sender: North, path: PATH, contents: 1, way: Way::Renamed };
    let first = [SAVE, Partner(PartnerAction::Upload(renamed)), back_by(WayBack::Restore, Waiver::Guards)];
    let second = [Partner(PartnerAction::Upload(other)), incomplete, Work];
    let third = [back_by(WayBack::IsolatedCopy, Waiver::Guards), LATE_FILES];
    check(plain(Flow::SharedUploads), &[&first[..], &second, &third].concat());
}

#[test]
fn a_confirmed_step_with_several_destinations_counts_against_a_twin() {
    let lost = [twin(1), Operator(RunSchedule(North)), SAVE, Work, back_by(WayBack::CopiedDisks, Waiver::Nothing)];
    let other = Upload { file: 2, sender: North, path: "in/b_7_x", contents: 1, way: Way::Direct };
    let answer = [TRUST, Work, Operator(One(Verb::ItHappened, Target::Run(1)))];
    let repetition = [Partner(PartnerAction::Upload(other)), Work, Operator(All(Verb::Release))];
    check(plain(Flow::Batch), &[&lost[..], &answer, &repetition].concat());
}

#[test]
fn the_delivery_of_a_run_that_the_old_site_has_restarted_is_explained() {
    let common = [Site(Receiver::Host, Condition::Down), twin(1), Operator(RunSchedule(North)), Work, SAVE];
    let old = [Operator(One(Verb::RetryFromStart, Target::Run(1))), Work];
    let lost = [&common[..], &old, &[back_by(WayBack::ForcedPromotion, Waiver::Nothing)]].concat();
    let answer = Operator(One(Verb::DoItAgain, Target::Delivery(1, Receiver::Host)));
    for new in [&[LATE_FILES_WITHOUT_BASE][..], &[answer, LATE_FILES_WITHOUT_BASE]] {
        check(plain(Flow::Batch), &[&lost[..], new].concat());
    }
}

#[test]
fn late_files_do_not_share_an_upload_whose_account_the_old_site_has_replaced() {
    let old = [twin(1), SAVE, Operator(ReplaceSender(North)), Work, twin(2)];
    let new = [back_by(WayBack::Restore, Waiver::Nothing), Action::HoursPass(24), LATE_FILES];
    for has_lowest_limits in [false, true] {
        check(Setup { has_lowest_limits, ..plain(Flow::SharedUploads) }, &[&old[..], &new].concat());
    }
}

fn upload(file: FileNumber, path: &'static str, contents: u8, way: Way) -> Action {
    Partner(PartnerAction::Upload(Upload { file, sender: North, path, contents, way }))
}

fn with_lowest_limits(flow: Flow) -> Setup {
    Setup { has_lowest_limits: true, ..plain(flow) }
}

#[test]
fn the_shared_copy_of_a_resubmitted_file_is_readable_at_once() {
    let resubmitted = [twin(1), Operator(One(Verb::Cancel, Target::Run(1))), Operator(Resubmit(1))];
    let stalled = [WorkPartly { on: Target::Run(1), moves: 3 }, Action::HoursPass(8)];
    check(plain(Flow::SharedCopies), &[&resubmitted[..], &stalled].concat());
}

#[test]
fn late_files_do_not_share_a_file_again_that_only_the_new_site_has_judged() {
    let common = [upload(1, PATH, 3, Way::Direct), upload(2, PATH, 1, Way::Joined), SAVE, PROMOTE];
    let read = [Work, Operator(One(Verb::Release, Target::Run(2))), WorkPartly { on: Target::Run(2), moves: 6 }];
    let overwritten = [twin(3), LATE_FILES_WITHOUT_BASE];
    check(with_lowest_limits(Flow::SharedUploads), &[&common[..], &read, &overwritten].concat());
}

#[test]
fn a_late_file_without_a_row_does_not_come_back_without_its_failed_run() {
    let first = [SAVE, twin(1), Site(Receiver::Host, Condition::Refusing), Work];
    let second =
        [back_by(WayBack::Restore, Waiver::Guards), SAVE, upload(2, "check/a_7_x", 2, Way::Direct), LATE_FILES];
    let mut world = after(with_lowest_limits(Flow::OneSite), &[&first[..], &second, &[PROMOTE, LATE_FILES]].concat());
    assert!(world.past.omitted.contains(&world.ledger.file(1).transfer));
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_released_twin_is_delivered_after_its_batch_has_ended_over_the_withdrawn_one() {
    let twins = [twin_with_other_name(1), twin(2), Work, Operator(All(Verb::Release)), Work];
    let batch = [Operator(RunSchedule(North)), upload(3, "check/a_7_x", 3, Way::Direct), Work];
    let decisions = [
        Operator(One(Verb::Replace, Target::Delivery(2, Receiver::Host))),
        Work,
        Operator(One(Verb::Release, Target::Delivery(2, Receiver::Warehouse))),
    ];
    let mut world = after(with_lowest_limits(Flow::Batch), &[&twins[..], &batch, &decisions].concat());
    world.finish();
    assert_eq!(world.ledger.violations, []);
    assert_eq!(world.ledger.arrivals, Receiver::SITES.map(|site| (site, 2)));
}

#[test]
fn a_mail_about_a_second_failure_may_be_given_up_when_its_node_dies() {
    let actions = [
        Site(Receiver::Host, Condition::Refusing),
        twin(1),
        Work,
        Operator(All(Verb::RetryWithCurrentRoute)),
        WorkPartly { on: Target::Delivery(1, Receiver::Host), moves: 4 },
        WorkPartly { on: Target::Run(1), moves: 3 },
        NodeDies,
    ];
    check(Setup { has_lowest_limits: true, ..plain(Flow::TwoSites) }, &actions);
}
