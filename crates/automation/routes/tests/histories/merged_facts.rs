//! Written histories in which a reconciliation reads the facts of two sites.

use crate::action::Action::{AllSites, ClockJumps, HoursPass, Site, Work, WorkPartly};
use crate::action::{
    Action, Administration, Condition, OperatorAction, PartnerAction, Recovery, Target, Upload, Verb, Waiver, Way,
    WayBack,
};
use crate::examples::{LATE_FILES, PROMOTE, RESTORE, SAVE, breaks_no_rule, twin};
use crate::flows::{Flow, Receiver, Sender};

const COPIED_DISKS: Action = Action::Recovery(Recovery::FromSaved(WayBack::CopiedDisks, Waiver::Nothing));
const RUN_SCHEDULE: Action = Action::Operator(OperatorAction::RunSchedule(Sender::North));

fn decide(verb: Verb) -> Action {
    Action::Operator(OperatorAction::One(verb, Target::Run(1)))
}

fn check(flow: Flow, common: &[Action], at_old_site: &[Action], at_new_site: &[Action]) {
    for way_back in [RESTORE, PROMOTE, COPIED_DISKS] {
        breaks_no_rule(flow, &[common, &[SAVE], at_old_site, &[way_back], at_new_site, &[LATE_FILES]].concat());
    }
}

#[test]
fn a_delivery_that_one_site_has_redated_counts_once() {
    let common = [Action::Administrator(Administration::DoubtClock), Action::Partner(PartnerAction::Share(101))];
    check(Flow::OneSite, &common, &[ClockJumps], &[]);
    check(Flow::OneSite, &common, &[HoursPass(8)], &[]);
}

#[test]
fn a_confirmation_is_restored_although_the_row_has_no_other_news() {
    let common = [AllSites(Condition::Down), twin(1), Work, SAVE, RESTORE];
    check(Flow::OneSite, &common, &[decide(Verb::ItHappened)], &[]);
}

#[test]
fn a_decision_explains_a_delivery_that_the_old_site_has_cancelled() {
    let common = [AllSites(Condition::Refusing), twin(1), Work, decide(Verb::Retry)];
    let at_old_site = [Work, AllSites(Condition::Up), decide(Verb::Cancel)];
    check(Flow::Versions, &common, &at_old_site, &[decide(Verb::DoItAgain), Work]);
}

#[test]
fn a_file_that_the_old_run_has_not_selected_stays_open() {
    check(Flow::Batch, &[twin(1), RUN_SCHEDULE], &[HoursPass(8), Work, HoursPass(8)], &[Work]);
}

#[test]
fn a_run_that_the_old_site_has_given_up_takes_its_file_on_again() {
    let common = [Site(Receiver::Host, Condition::Refusing), twin(1), RUN_SCHEDULE];
    let discard = Action::Operator(OperatorAction::One(Verb::Discard, Target::Delivery(1, Receiver::Host)));
    let at_new_site = [Work, decide(Verb::ItHappened), WorkPartly { on: Target::Run(1), moves: 4 }];
    check(Flow::Batch, &common, &[Work, discard], &at_new_site);
}

#[test]
fn one_decision_explains_a_repetition_at_each_site() {
    check(Flow::TwoSites, &[twin(1)], &[Work], &[Work, decide(Verb::DoItAgain), Work]);
}

#[test]
fn a_selected_file_that_the_old_site_has_withdrawn_is_not_missing() {
    let replace = Action::Operator(OperatorAction::One(Verb::Replace, Target::Run(2)));
    check(Flow::Batch, &[twin(1), RUN_SCHEDULE], &[twin(2), Work, replace], &[Work]);
}

#[test]
fn a_confirmation_counts_although_the_old_site_has_rejected_the_file() {
    let common = [AllSites(Condition::Down), twin(1), Work, Action::Operator(OperatorAction::Disable(Sender::North))];
    check(Flow::Versions, &common, &[Work, decide(Verb::Reject)], &[decide(Verb::ItHappened)]);
}

#[test]
fn a_restart_at_the_old_site_leaves_no_delivered_file_missing() {
    let before = [AllSites(Condition::RefusingTriggers), twin(1), Work, SAVE, Work, decide(Verb::RetryFromStart)];
    breaks_no_rule(Flow::Triggers, &[&before[..], &[COPIED_DISKS, LATE_FILES, decide(Verb::ItHappened)]].concat());
}

#[test]
fn a_withdrawal_is_restored_without_the_common_state() {
    let replace = Action::Operator(OperatorAction::One(Verb::Replace, Target::Run(2)));
    let release = Action::Operator(OperatorAction::Request(Verb::Release, Target::Delivery(1, Receiver::Warehouse)));
    let moved = Action::Partner(PartnerAction::Move { file: 1, to: "in/b_7_x" });
    let late_files = Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: false });
    let before = [twin(1), Work, moved, Work, SAVE, twin(2), Work, replace];
    breaks_no_rule(Flow::Batch, &[&before[..], &[COPIED_DISKS, RUN_SCHEDULE, Work, release, late_files]].concat());
}

#[test]
fn an_order_to_repeat_a_run_covers_the_destination_that_the_old_site_has_confirmed() {
    let confirm = Action::Operator(OperatorAction::One(Verb::ItHappened, Target::Delivery(1, Receiver::Warehouse)));
    let before = [AllSites(Condition::Silent), twin(1), SAVE, Work, Work, confirm, COPIED_DISKS];
    let after = [Site(Receiver::Warehouse, Condition::Up), Work, decide(Verb::DoItAgain), Work, LATE_FILES];
    breaks_no_rule(Flow::TwoSites, &[&before[..], &after].concat());
}

#[test]
fn a_change_that_waits_for_a_row_of_the_history_is_restored_with_it() {
    let limits = [Administration::LowerLimits, Administration::BeginHistory].map(Action::Administrator);
    let upload = Upload { file: 3, sender: Sender::North, path: "in/a_7_x", contents: 3, way: Way::Renamed };
    let at_old_site = [PartnerAction::Upload(upload), PartnerAction::Append { file: 4, to: 3 }].map(Action::Partner);
    check(Flow::SharedUploads, &[&[twin(1)], &limits[..]].concat(), &at_old_site, &[]);
}

#[test]
fn the_end_of_a_first_run_at_the_new_site_leaves_the_second_run_open() {
    let upload = Upload { file: 1, sender: Sender::North, path: "check/a_7_x", contents: 1, way: Way::Renamed };
    let moved = Action::Partner(PartnerAction::Move { file: 1, to: "in/a_7_x" });
    check(Flow::SharedUploads, &[Action::Partner(PartnerAction::Upload(upload))], &[Work, moved], &[Work]);
}

#[test]
fn an_upload_that_the_old_site_has_released_to_its_readers_has_not_failed() {
    let release = Action::Operator(OperatorAction::All(Verb::Release));
    check(Flow::SharedUploads, &[HoursPass(8)], &[twin(2), Work, release], &[twin(3)]);
}

#[test]
fn a_deletion_is_restored_without_the_common_state() {
    let late_files = Action::Recovery(Recovery::LateFiles { has_base: false, is_complete: true });
    let delete = Action::Partner(PartnerAction::Delete(1));
    breaks_no_rule(Flow::OneSite, &[twin(1), SAVE, delete, RESTORE, Work, late_files, decide(Verb::DoItAgain)]);
}

#[test]
fn an_order_explains_a_delivery_that_a_person_has_already_confirmed() {
    let again = Action::Operator(OperatorAction::One(Verb::DoItAgain, Target::Delivery(1, Receiver::Warehouse)));
    let before = [twin(1), RUN_SCHEDULE, SAVE, Site(Receiver::Warehouse, Condition::Down), Work];
    let after = [PROMOTE, Work, decide(Verb::ItHappened), LATE_FILES, again];
    breaks_no_rule(Flow::Batch, &[&before[..], &after].concat());
}

#[test]
fn the_mail_about_a_failure_is_no_delivery_of_an_outdated_file() {
    let later = Upload { file: 2, sender: Sender::North, path: "in/a_7_x", contents: 2, way: Way::Renamed };
    let common = [Site(Receiver::Host, Condition::Down), twin(1), Work, Action::Partner(PartnerAction::Upload(later))];
    let at_old_site = [SAVE, AllSites(Condition::Up), WorkPartly { on: Target::Run(2), moves: 2 }, Work];
    let at_new_site = [COPIED_DISKS, decide(Verb::DoItAgain), AllSites(Condition::Refusing), Work, LATE_FILES];
    breaks_no_rule(Flow::Versions, &[&common[..], &at_old_site, &at_new_site].concat());
}

#[test]
fn a_file_that_only_the_new_run_has_selected_is_skipped_if_it_was_overwritten() {
    let correction = Upload { file: 2, sender: Sender::North, path: "in/a_7_x", contents: 2, way: Way::Direct };
    let at_new_site =
        [WorkPartly { on: Target::Run(1), moves: 5 }, Work, Action::Partner(PartnerAction::Upload(correction))];
    check(Flow::Batch, &[RUN_SCHEDULE, twin(1)], &[Work], &at_new_site);
}

#[test]
fn a_repetition_that_the_old_site_has_rejected_is_not_missing() {
    let common = [twin(1), Work, Action::Operator(OperatorAction::Resubmit(1)), Work];
    check(Flow::OneSite, &common, &[decide(Verb::Reject)], &[decide(Verb::Release)]);
}

#[test]
fn a_file_in_doubt_shows_that_it_was_continued() {
    let late_files = Action::Recovery(Recovery::LateFiles { has_base: true, is_complete: false });
    let append = Action::Partner(PartnerAction::Append { file: 2, to: 1 });
    breaks_no_rule(Flow::Batch, &[twin(1), SAVE, Work, RESTORE, late_files, append, twin(3)]);
}

#[test]
fn an_attempt_stays_in_doubt_although_the_old_site_has_rejected_the_file() {
    let at_new_site = [AllSites(Condition::Silent), decide(Verb::Release), Work, decide(Verb::DoItAgain), Work];
    check(Flow::OneSite, &[twin(1), HoursPass(8), Work], &[decide(Verb::Reject)], &at_new_site);
}

#[test]
fn a_confirmation_explains_an_arrival_that_the_old_site_has_denied() {
    let begin = WorkPartly { on: Target::Run(1), moves: 2 };
    let at_old_site = [Work, decide(Verb::DoItAgain), ClockJumps, begin, decide(Verb::Reject)];
    check(Flow::OneSite, &[AllSites(Condition::Silent), twin(1), Work], &at_old_site, &[decide(Verb::ItHappened)]);
}

#[test]
fn a_restart_at_the_old_site_does_not_reopen_a_finished_file() {
    let common = [Site(Receiver::Host, Condition::RefusingTriggers), twin(1), Work];
    check(Flow::Triggers, &common, &[Work, decide(Verb::RetryFromStart)], &[decide(Verb::ItHappened), Work]);
}

#[test]
fn a_file_that_only_the_old_site_has_rejected_reads_as_rejected() {
    let mut world = crate::examples::world_of(Flow::Batch);
    let at_new_site = [RESTORE, decide(Verb::Release), Work, LATE_FILES];
    for action in [[twin(1), HoursPass(8), Work, SAVE, decide(Verb::Reject)].as_slice(), &at_new_site].concat() {
        world.act(action);
    }
    assert!(world.row_of(1).unwrap().state.is_failure());
    world.finish();
    assert_eq!(world.ledger.violations, []);
}

#[test]
fn a_confirmed_repetition_at_the_new_site_leaves_nothing_open() {
    let lost_answer = [Work, decide(Verb::DoItAgain), AllSites(Condition::Silent), Work];
    check(Flow::OneSite, &[twin(1)], &[Work], &[&lost_answer[..], &[decide(Verb::ItHappened), Work]].concat());
}

#[test]
fn attempts_of_both_sites_never_read_as_one_delivery() {
    let lost_answer = [AllSites(Condition::Silent), Work, Work];
    let again = [Work, decide(Verb::DoItAgain)];
    let delivered = [&again[..], &[AllSites(Condition::Up), Work]].concat();
    let confirmed = [&again[..], &lost_answer, &[decide(Verb::ItHappened), Work]].concat();
    let discarded = [&lost_answer[..], &[decide(Verb::Discard)]].concat();
    for at_old_site in [&lost_answer[..], &discarded] {
        for at_new_site in [&delivered, &confirmed] {
            let mut world = crate::examples::world_of(Flow::OneSite);
            for action in [&[twin(1), SAVE], at_old_site, &[PROMOTE], at_new_site, &[LATE_FILES]].concat() {
                world.act(action);
            }
            let day = crate::balances::reconcile(world.row_of(1).unwrap(), 0, u64::MAX);
            assert!(day.has_unknown_outcomes() || day.has_repetitions(), "{at_old_site:?}, {at_new_site:?}: {day:?}");
            world.finish();
            assert_eq!(world.ledger.violations, []);
        }
    }
}

#[test]
fn a_release_lifts_the_cut_off_of_the_old_run_that_has_replaced_the_new_one() {
    let at_old_site = [Site(Receiver::Host, Condition::Down), twin(1), SAVE, Work, HoursPass(24), Work];
    let at_new_site = [PROMOTE, Work, LATE_FILES, Action::Operator(OperatorAction::All(Verb::Release)), HoursPass(8)];
    breaks_no_rule(Flow::OneSite, &[&at_old_site[..], &at_new_site].concat());
}
