//! Payments that one schedule prepares for another.

use flotilla_model::outcomes::FileOutcome::{Accepted, Failed, Rejected};
use flotilla_model::reconciliation::{Reconciler, ReconciliationScope};

use super::later_runs::{DELIVERED, ENDED, guard, is_skipped, remove, report, reported, run_with, schedule, upload};
use super::shares::{place, sharing};
use super::*;
use crate::folders::relocate;
use crate::outcomes::{answer_route, answered};

fn moving() -> Step {
    step(ActionKind::Move, r#""folder":"out""#)
}

/// A payment in `in` has passed its guard. One schedule has these steps for that folder, and another sends the XML files in `out`.
fn checked(preparation: Vec<Step>) -> State {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    apply(&mut state, [answer_route("a"), schedule("in", preparation), paying("out")]);
    check(&mut state);
    state
}

fn paying(folder: &str) -> Command {
    let select = step(ActionKind::Select, &format!(r#""folder":"{folder}","names":["*.xml"]"#));
    route("a", "file.scheduled.pay", vec![action(ActionKind::Schedule), select, send()])
}

fn moving_old_files() -> Command {
    let select = step(ActionKind::Select, r#""folder":"in","older_than":"30d""#);
    route("a", "file.scheduled.s", vec![action(ActionKind::Schedule), select, moving()])
}

fn check(state: &mut State) {
    let id = arrives(state, "in/pay.xml", 1);
    guard(state, id);
    ended(state, id, WorkEnd::Done);
}

fn pay(state: &mut State, file: &str) {
    apply(state, [schedule("out", vec![send()])]);
    let id = run_with(state, file);
    assert!(deliver(state, id));
}

fn prepare(state: &mut State, to: &str) {
    let id = run_with(state, "in/pay.xml");
    change(state, id, place(&[to], true));
    ended(state, id, WorkEnd::Done);
}

#[test]
fn a_payment_is_open_and_unanswered_until_the_last_schedule_has_sent_it() {
    let mut state = checked(vec![moving()]);
    assert!(answered(&mut state).is_empty() && report(&state).has_open());
    prepare(&mut state, "out/pay.xml");
    assert!(answered(&mut state).is_empty() && report(&state).has_open());

    apply(&mut state, [schedule("out", vec![send()])]);
    let id = run_with(&mut state, "out/pay.xml");
    assert!(deliver(&mut state, id));
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
}

#[test]
fn a_payment_is_open_before_a_long_chain_of_schedules() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    apply(&mut state, [answer_route("a"), paying("out")]);
    for pair in ["in", "one", "two", "three", "four", "five", "out"].windows(2) {
        let select = step(ActionKind::Select, &format!(r#""folder":"{}""#, pair[0]));
        let moving = step(ActionKind::Move, &format!(r#""folder":"{}""#, pair[1]));
        let kind = format!("file.scheduled.{}", pair[0]);
        apply(&mut state, [route("a", &kind, vec![action(ActionKind::Schedule), select, moving])]);
    }
    check(&mut state);
    assert!(answered(&mut state).is_empty() && report(&state).has_open());
}

#[test]
fn a_payment_that_is_deleted_at_either_stage_is_not_accepted() {
    for folder in ["in", "out"] {
        let mut state = checked(vec![moving()]);
        if folder == "out" {
            prepare(&mut state, "out/pay.xml");
        }
        apply(&mut state, [remove("a", &format!("{folder}/pay.xml"))]);
        assert_eq!((answered(&mut state), reported(&state)), (vec![Rejected], ENDED), "{folder}");
    }
}

#[test]
fn a_payment_whose_new_name_no_schedule_takes_has_failed_until_one_does() {
    let mut state = checked(vec![step(ActionKind::Move, r#""folder":"out","name":"{counter}.txt""#)]);
    assert!(report(&state).has_open());
    prepare(&mut state, "out/1.txt");
    assert_eq!((answered(&mut state), reported(&state)), (vec![Failed], ENDED));
    assert!(is_skipped(&state));

    pay(&mut state, "out/1.txt");
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
    assert!(!is_skipped(&state));
}

#[test]
fn a_payment_is_not_rejected_because_its_schedule_is_missing_for_a_while() {
    let mut state = checked(vec![moving()]);
    apply(&mut state, [paying("elsewhere")]);
    prepare(&mut state, "out/pay.xml");
    assert_eq!(answered(&mut state), [Failed]);

    pay(&mut state, "out/pay.xml");
    assert_eq!((answered(&mut state), reported(&state)), (vec![Accepted], DELIVERED));
}

#[test]
fn a_payment_waits_for_a_preparing_schedule_that_waits_for_an_age() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    apply(&mut state, [answer_route("a"), moving_old_files(), paying("out")]);
    check(&mut state);
    assert!(answered(&mut state).is_empty() && report(&state).has_open());

    apply(&mut state, [remove("a", "in/pay.xml")]);
    assert_eq!((answered(&mut state), reported(&state)), (vec![Rejected], ENDED));
    assert!(is_skipped(&state));
}

#[test]
fn a_backup_does_not_stand_for_the_payment_unless_the_schedules_only_clean_up() {
    for (preparing, is_open) in [(schedule("in", vec![moving()]), true), (moving_old_files(), false)] {
        let mut state = cluster(guarded_with(step(ActionKind::Copy, r#""account":"b""#)));
        apply(&mut state, [answer_route("a"), preparing, paying("out")]);
        let id = arrives(&mut state, "in/pay.xml", 1);
        guard(&mut state, id);
        let copy = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves: false, replaces: false };
        change(&mut state, id, copy);
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(report(&state).has_open(), is_open);
        assert_eq!(answered(&mut state).is_empty(), is_open);
        assert_eq!(upload(&state).awaits_run(), is_open);

        apply(&mut state, [remove("a", "in/pay.xml")]);
        let expected = if is_open { (vec![Failed], [0, 2, 1, 0, 1, 0]) } else { (Vec::new(), DELIVERED) };
        assert_eq!((answered(&mut state), reported(&state)), expected);
    }
}

#[test]
fn a_payment_whose_prepared_copy_is_deleted_has_failed_although_its_original_remains() {
    let mut state =
        checked(vec![step(ActionKind::Copy, r#""folder":"out""#), step(ActionKind::Move, r#""folder":"done""#)]);
    let id = run_with(&mut state, "in/pay.xml");
    change(&mut state, id, place(&["out/pay.xml"], false));
    change(&mut state, id, place(&["done/pay.xml"], true));
    ended(&mut state, id, WorkEnd::Done);
    assert!(answered(&mut state).is_empty() && !is_skipped(&state));

    apply(&mut state, [remove("a", "out/pay.xml")]);
    assert_eq!((answered(&mut state), reported(&state)), (vec![Failed], ENDED));
}

#[test]
fn a_payment_that_its_sender_takes_into_a_share_is_delivered_there_and_skipped_at_its_site() {
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    apply(&mut state, [answer_route("a"), paying("in")]);
    check(&mut state);

    apply(&mut state, [relocate("a", "in/pay.xml", "out/pay.xml"), remove("a", "out/pay.xml")]);
    assert_eq!((answered(&mut state), reported(&state)), (vec![Failed], [0, 2, 1, 0, 1, 0]));
}

#[test]
fn a_payment_that_afterwards_replaces_with_its_result_is_not_lost() {
    let keeping = step(ActionKind::Afterwards, r#""original":"delete","results":"keep","folder":"out""#);
    let mut state = checked(vec![action(ActionKind::Convert), keeping]);
    let id = run_with(&mut state, "in/pay.xml");
    change(&mut state, id, result("in/pay.xml", 2));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
    let results = Some(vec![path("out/pay.xml")]);
    change(
        &mut state,
        id,
        RunChange::Conclude(Conclusion { originals: OriginalFate::Deleted, results, keep_ms: None }),
    );
    ended(&mut state, id, WorkEnd::Done);

    assert_eq!(reported(&state), [0, 1, 0, 0, 0, 1]);
}

#[test]
fn only_steps_that_take_the_payment_to_the_last_schedule_keep_it_open() {
    let copying = || step(ActionKind::Copy, r#""folder":"out""#);
    let condition =
        || Step::When { selector: Box::default(), settings: r#"{"type":"when","values":["sum>1"]}"#.to_owned() };
    let encrypting = step(ActionKind::Encrypt, r#""deletes_original":true"#);
    let keeping = step(ActionKind::Afterwards, r#""original":"delete","results":"keep","folder":"out""#);
    for (steps, is_open) in [
        (vec![copying(), action(ActionKind::Delete)], true),
        (vec![encrypting, moving()], true),
        (vec![action(ActionKind::Compress), keeping], true),
        (vec![step(ActionKind::Sign, r#""detached":true"#), moving()], true),
        (
            vec![
                action(ActionKind::Read),
                condition(),
                moving(),
                condition(),
                step(ActionKind::Move, r#""folder":"review""#),
            ],
            true,
        ),
        (vec![copying()], false),
        (vec![action(ActionKind::Compress), moving()], false),
        (vec![step(ActionKind::Move, r#""folder":"done""#)], false),
        (vec![moving(), action(ActionKind::Delete)], false),
    ] {
        assert_eq!(report(&checked(steps.clone())).has_open(), is_open, "{steps:?}");
    }
}

#[test]
fn a_payment_is_not_owed_to_each_schedule_that_might_take_its_new_name() {
    let mut state = checked(vec![step(ActionKind::Move, r#""folder":"out","name":"{counter}.xml""#)]);
    let select = step(ActionKind::Select, r#""folder":"out","names":["*.csv"]"#);
    let other = vec![action(ActionKind::Schedule), select, step(ActionKind::Send, r#""site":"other""#)];
    apply(&mut state, [crate::automation::service("other"), route("a", "file.scheduled.other", other)]);
    let id = arrives(&mut state, "in/next.xml", 2);
    change(&mut state, id, RunChange::Guard(Box::new(with_id("2"))));
    ended(&mut state, id, WorkEnd::Done);
    let id = run_with(&mut state, "in/next.xml");
    change(&mut state, id, place(&["out/1.xml"], true));
    ended(&mut state, id, WorkEnd::Done);

    let mut reconciler = Reconciler::new(ReconciliationScope { until_ms: u64::MAX, ..Default::default() });
    reconciler.add(state.transfer(TransferId(2)).unwrap());
    assert_eq!(super::reconciliation::counts(&reconciler.finish()), [0, 1, 0, 0, 0, 1]);
}

#[test]
fn a_payment_that_a_schedule_pays_directly_is_not_owed_to_a_chain_beside_it() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let selecting = |folder: &str, last: Step| {
        vec![action(ActionKind::Schedule), step(ActionKind::Select, &format!(r#""folder":"{folder}""#)), last]
    };
    let sweeping = route("a", "file.scheduled.sweep", selecting("in", moving()));
    let storing = route("a", "file.scheduled.store", selecting("out", step(ActionKind::Send, r#""site":"other""#)));
    apply(&mut state, [crate::automation::service("other"), sweeping, storing, schedule("in", vec![send()])]);
    let id = arrives(&mut state, "in/pay.xml", 1);
    guard(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);

    let id = run_with(&mut state, "in/pay.xml");
    assert!(deliver(&mut state, id));
    assert_eq!(reported(&state), DELIVERED);
}

#[test]
fn a_payment_that_a_member_takes_from_its_schedule_to_the_owners_stays_in_its_report() {
    let mut state = sharing(Vec::new());
    let select = step(ActionKind::Select, r#""folder":"in""#);
    let own = route("b", "file.scheduled.pay", vec![action(ActionKind::Schedule), select, send()]);
    let checks = route("b", "file.received", vec![action(ActionKind::Guard)]);
    apply(&mut state, [own, checks, schedule("out", vec![send()]), stored("b", "in/pay.xml", 1, 1)]);
    let id = claimed(&mut state, 1, 1)[0];
    guard(&mut state, id);
    ended(&mut state, id, WorkEnd::Done);

    apply(&mut state, [relocate("b", "in/pay.xml", "payments/pay.xml")]);
    assert_eq!(reported(&state), [0, 2, 0, 0, 1, 1]);
    pay(&mut state, "out/pay.xml");
    assert_eq!(reported(&state), [0, 2, 1, 0, 1, 0]);
}

#[test]
fn a_file_reads_as_skipped_only_if_it_has_missed_its_payment_and_not_its_archive() {
    let sending = |kind: &str, age: &str, site: &str| {
        let select = step(ActionKind::Select, &format!(r#""folder":"in"{age}"#));
        route(
            "a",
            kind,
            vec![action(ActionKind::Schedule), select, step(ActionKind::Send, &format!(r#""site":"{site}""#))],
        )
    };
    for (age, has_missed_payment) in [("", true), (r#","older_than":"5min""#, true), (r#","older_than":"30d""#, false)]
    {
        let mut state = cluster(guarded_with(step(ActionKind::Copy, r#""account":"b""#)));
        apply(&mut state, [sending("file.scheduled.s", age, "site")]);
        let id = arrives(&mut state, "in/pay.xml", 1);
        guard(&mut state, id);
        let copy = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves: false, replaces: false };
        change(&mut state, id, copy);
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(upload(&state).awaits_run(), has_missed_payment, "{age}");

        apply(&mut state, [remove("a", "in/pay.xml")]);
        assert_eq!(is_skipped(&state), has_missed_payment, "{age}");
    }
}

#[test]
fn a_payment_that_is_archived_before_its_schedule_has_taken_it_is_not_accepted() {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let archiving = || vec![step(ActionKind::Send, r#""site":"other""#)];
    let select = step(ActionKind::Select, r#""folder":"out""#);
    let shipping =
        route("a", "file.scheduled.ship", [vec![action(ActionKind::Schedule), select], archiving()].concat());
    apply(
        &mut state,
        [crate::automation::service("other"), answer_route("a"), paying("in"), moving_old_files(), shipping],
    );
    check(&mut state);
    prepare(&mut state, "out/pay.xml");

    apply(&mut state, [schedule("out", archiving())]);
    let id = run_with(&mut state, "out/pay.xml");
    change(&mut state, id, RunChange::NameAtSite { site: "other".to_owned(), first: 0, paths: vec![path("x")] });
    for reached in [DeliveryState::InDoubt, DeliveryState::Delivered] {
        change(&mut state, id, RunChange::Deliveries { files: vec![(0, reached)] });
    }
    ended(&mut state, id, WorkEnd::Done);
    assert!(is_skipped(&state) && answered(&mut state).is_empty());

    apply(&mut state, [remove("a", "out/pay.xml")]);
    passes(&mut state, 60_000);
    assert_eq!(answered(&mut state), [Failed]);
}

#[test]
fn an_archive_waits_for_a_schedule_that_shares_only_certain_parts_of_it() {
    let mut state = sharing(vec![action(ActionKind::Guard)]);
    let unpacking = step(ActionKind::Decompress, r#""folder":"parts","deletes_original":true"#);
    let select = step(ActionKind::Select, r#""folder":"parts","names":["a.csv"]"#);
    let sharing = route("a", "file.scheduled.share", vec![action(ActionKind::Schedule), select, moving()]);
    apply(&mut state, [answer_route("a"), schedule("in", vec![unpacking]), sharing]);
    check(&mut state);

    assert!(answered(&mut state).is_empty() && report(&state).has_open());
}

#[test]
fn a_cluster_that_asks_takes_no_send_for_the_payment_while_a_schedule_follows() {
    let aged = |guards: bool| {
        let select = step(ActionKind::Select, r#""folder":"in","older_than":"2d""#);
        let steps = [action(ActionKind::Schedule), select].into_iter().chain(guards.then(|| action(ActionKind::Guard)));
        route("a", "file.scheduled.s", steps.chain([moving()]).collect())
    };
    for (schedules, is_awaited) in [
        (vec![paying("in")], true),
        (vec![schedule("in", vec![moving()]), paying("out")], true),
        (vec![aged(true), paying("out")], true),
        (vec![aged(false), paying("out")], false),
        (vec![paying("elsewhere")], false),
    ] {
        let mut state = cluster(guarded_with(step(ActionKind::Send, r#""site":"other""#)));
        set_when_in_doubt(&mut state, "ask");
        apply(&mut state, [crate::automation::service("other"), answer_route("a")]);
        apply(&mut state, schedules.clone());
        let id = arrives(&mut state, "in/pay.xml", 1);
        guard(&mut state, id);
        change(&mut state, id, RunChange::NameAtSite { site: "other".to_owned(), first: 0, paths: vec![path("x")] });
        for reached in [DeliveryState::InDoubt, DeliveryState::Delivered] {
            change(&mut state, id, RunChange::Deliveries { files: vec![(0, reached)] });
        }
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(report(&state).has_open(), is_awaited, "{schedules:?}");
        assert_eq!(answered(&mut state).is_empty(), is_awaited, "{schedules:?}");

        apply(&mut state, [remove("a", "in/pay.xml")]);
        assert_eq!(answered(&mut state), Vec::from_iter(is_awaited.then_some(Failed)), "{schedules:?}");
    }
}

#[test]
fn a_clean_up_is_neither_awaited_nor_taken_for_the_payment() {
    let select = step(ActionKind::Select, r#""folder":"in","older_than":"30d","archives":true"#);
    let clean_up = route("a", "file.scheduled.s", vec![action(ActionKind::Schedule), select, send()]);
    for is_paid in [true, false] {
        let mut state = cluster(guarded_with(step(ActionKind::Send, r#""site":"other""#)));
        set_when_in_doubt(&mut state, "ask");
        apply(&mut state, [crate::automation::service("other"), answer_route("a"), clean_up.clone()]);
        let id = arrives(&mut state, "in/pay.xml", 1);
        guard(&mut state, id);
        if is_paid {
            change(
                &mut state,
                id,
                RunChange::NameAtSite { site: "other".to_owned(), first: 0, paths: vec![path("x")] },
            );
            assert!(deliver(&mut state, id));
        } else {
            ended(&mut state, id, crate::automation::failed());
            apply(&mut state, [operate(id, EventAction::Discard)]);
        }
        assert!(!report(&state).has_open());
        assert_eq!(answered(&mut state), if is_paid { vec![Accepted] } else { vec![Failed, Rejected] });

        let run = run_with(&mut state, "in/pay.xml");
        deliver(&mut state, run);
        assert!(crate::outcomes::open_answers(&state).is_empty());
    }
}

#[test]
fn a_mail_about_a_hold_is_closed_when_the_file_is_stranded_and_again_when_it_is_gone() {
    use flotilla_model::outcomes::ClosingMail;

    use crate::outcomes::{clerk, closing_mails};
    let mut state = cluster(vec![action(ActionKind::Guard), step(ActionKind::Copy, r#""folder":"away""#)]);
    apply(&mut state, [paying("in")]);
    let id = arrives(&mut state, "in/pay.xml", 1);
    guard(&mut state, id);
    change(&mut state, id, RunChange::NoteMail { about: id, person: clerk() });
    change(&mut state, id, place(&["away/pay.xml"], false));
    ended(&mut state, id, WorkEnd::Done);
    apply(&mut state, [remove("a", "in/pay.xml")]);
    passes(&mut state, 61_000);
    assert_eq!(closing_mails(&state), [Failed]);
    assert!(state.queue.events().values().filter_map(ClosingMail::of).all(|mail| mail.are_stranded));

    let mail = claimed(&mut state, 1, 1)[0];
    ended(&mut state, mail, WorkEnd::Done);
    apply(&mut state, [remove("a", "away/pay.xml")]);
    passes(&mut state, 61_000);
    assert_eq!(closing_mails(&state), [Rejected]);
}

#[test]
fn a_payment_that_its_schedule_would_miss_is_not_accepted() {
    for (file, is_missed) in [("in/pay.xml", false), ("in/pay.txt", true), ("in/01/pay.xml", true), ("own/x", false)] {
        for check in [ActionKind::Guard, ActionKind::Read] {
            let mut state = cluster(vec![action(check)]);
            set_when_in_doubt(&mut state, "ask");
            apply(&mut state, [answer_route("a"), paying("in")]);
            let id = arrives(&mut state, file, 1);
            if check == ActionKind::Guard {
                guard(&mut state, id);
                assert_eq!(state.runs.hold(id).is_some(), is_missed, "{file}");
            } else {
                ended(&mut state, id, WorkEnd::Done);
                assert_eq!(answered(&mut state) == [Failed], is_missed, "{file}");
            }
        }
    }
}

#[test]
fn a_payment_does_not_read_as_processed_while_its_schedule_sends_it() {
    let mut state = checked(vec![send()]);
    let id = run_with(&mut state, "in/pay.xml");
    assert!(transfers::awaited_run(&state, upload(&state)).unwrap().contains("has selected"));
    assert!(deliver(&mut state, id));
    assert!(!upload(&state).awaits_run());
}

#[test]
fn a_file_without_a_guard_is_answered_when_the_last_schedule_has_sent_it() {
    let mut state = cluster(Vec::new());
    let paying = [action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"out""#), send()];
    let preparing = schedule("in", vec![moving()]);
    apply(&mut state, [preparing, route("a", "file.scheduled.pay", paying.to_vec()), answer_route("a")]);
    apply(&mut state, [stored("a", "in/x", 1, 1)]);
    let id = run_with(&mut state, "in/x");
    super::same_folder::propose_at(&mut state, id, 2, place(&["out/x"], true));
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(answered(&mut state), []);
    assert!(report(&state).has_open());

    apply(&mut state, [route("a", "file.scheduled.s", paying.to_vec())]);
    let id = run_with(&mut state, "out/x");
    assert!(deliver(&mut state, id));
    assert_eq!(answered(&mut state), [Accepted]);
    assert!(!report(&state).has_open());
}
