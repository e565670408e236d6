//! Payments that one schedule packs into an archive, and another one sends.

use flotilla_model::outcomes::FileOutcome::{self, Accepted, Rejected};
use flotilla_model::reconciliation::{Reconciler, Reconciliation, ReconciliationScope};

use super::later_runs::{remove, run_with, run_with_all, schedule};
use super::reconciliation::counts;
use super::*;
use crate::folders::{copy_in, relocate};
use crate::outcomes::{answer_route, open_answers};

fn report(state: &State) -> Reconciliation {
    let mut reconciler = Reconciler::new(ReconciliationScope { until_ms: u64::MAX, ..Default::default() });
    [1, 2].into_iter().for_each(|id| reconciler.add(state.transfer(TransferId(id)).unwrap()));
    reconciler.finish()
}

/// Completes the open answers, of which each file may have one.
fn answered(state: &mut State) -> Vec<FileOutcome> {
    let outcomes: Vec<_> = open_answers(state).iter().map(|facts| facts.outcome).collect();
    for _ in &outcomes {
        let id = claimed(state, 1, 1)[0];
        ended(state, id, WorkEnd::Done);
    }
    outcomes
}

/// Two guarded payments are in `out/all.zip`, and the second may have a copy.
fn packed(has_copy: bool) -> State {
    let mut state = cluster(vec![action(ActionKind::Guard)]);
    let paying = vec![action(ActionKind::Schedule), action(ActionKind::Select), send()];
    apply(&mut state, [answer_route("a"), route("a", "file.scheduled.pay", paying)]);
    for blob in [1, 2] {
        let id = arrives(&mut state, &format!("pay{blob}"), blob);
        change(&mut state, id, RunChange::Guard(Box::new(with_id(&blob.to_string()))));
        ended(&mut state, id, WorkEnd::Done);
    }
    apply(&mut state, has_copy.then(|| copy_in("a", "pay2", "spare/pay2")));
    let id = batch(&mut state, action(ActionKind::Compress));
    change(&mut state, id, result("out/all.zip", 3));
    apply(&mut state, [schedule("out", vec![send()])]);
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);
    state
}

#[test]
fn each_payment_in_an_archive_waits_for_it_and_is_delivered_with_it() {
    let mut state = crate::snapshots::golden_state("snapshot-v42-packed.bin", &packed(true));
    assert_eq!(counts(&report(&state)), [0, 2, 0, 0, 0, 2]);
    assert_eq!(answered(&mut state), []);

    let id = run_with(&mut state, "out/all.zip");
    assert!(deliver(&mut state, id));
    assert_eq!(counts(&report(&state)), [0, 2, 2, 0, 0, 0]);
    assert_eq!(answered(&mut state), [Accepted, Accepted]);

    apply(&mut state, [relocate("a", "spare/pay2", "out/pay2")]);
    let id = run_with(&mut state, "out/pay2");
    assert!(!deliver(&mut state, id));
}

#[test]
fn an_archive_is_held_if_any_of_its_payments_has_left() {
    let mut state = packed(true);
    apply(&mut state, [relocate("a", "spare/pay2", "out/pay2")]);
    let id = run_with(&mut state, "out/pay2");
    assert!(deliver(&mut state, id));
    answered(&mut state);

    let id = run_with(&mut state, "out/all.zip");
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    assert!(report(&state).has_repetitions());
}

#[test]
fn each_payment_in_a_deleted_archive_is_lost() {
    let mut state = packed(false);
    apply(&mut state, [remove("a", "out/all.zip")]);
    assert_eq!(counts(&report(&state)), [0, 2, 0, 0, 2, 0]);
    assert_eq!(answered(&mut state), [Rejected, Rejected]);
}

#[test]
fn the_signature_of_an_archive_repeats_none_of_its_payments() {
    let mut state = packed(false);
    apply(&mut state, [schedule("out", vec![action(ActionKind::Sign), send()])]);
    let id = run_with(&mut state, "out/all.zip");
    change(&mut state, id, result("out/all.zip.sig", 4));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Included });

    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(counts(&report(&state)), [0, 2, 2, 0, 0, 0]);
}

#[test]
fn the_files_that_a_step_makes_of_an_archive_leave_together_and_only_once() {
    let mut state = packed(true);
    apply(&mut state, [schedule("out", vec![action(ActionKind::Decompress), send()])]);
    let id = run_with(&mut state, "out/all.zip");
    change(&mut state, id, result("out/one", 4));
    change(&mut state, id, result("out/two", 5));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);
    answered(&mut state);

    apply(&mut state, [schedule("out", vec![send()]), relocate("a", "spare/pay2", "out/pay2")]);
    let id = run_with(&mut state, "out/pay2");
    assert!(!deliver(&mut state, id));
}

#[test]
fn a_guard_in_the_sending_schedule_judges_each_payment_of_the_archive() {
    let mut state = cluster(vec![action(ActionKind::Read)]);
    let paying = vec![action(ActionKind::Schedule), action(ActionKind::Select), action(ActionKind::Guard), send()];
    apply(&mut state, [route("a", "file.scheduled.pay", paying)]);
    for blob in [1, 2] {
        let id = arrives(&mut state, &format!("pay{blob}"), blob);
        ended(&mut state, id, WorkEnd::Done);
    }
    let id = batch(&mut state, action(ActionKind::Compress));
    change(&mut state, id, result("out/all.zip", 3));
    apply(&mut state, [schedule("out", guarded_with(send()))]);
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);

    let id = run_with(&mut state, "out/all.zip");
    super::later_runs::guard(&mut state, id);
    assert!(deliver(&mut state, id));
    assert_eq!(counts(&report(&state)), [0, 2, 2, 0, 0, 0]);
}

#[test]
fn an_archive_with_more_files_than_a_run_may_have_stands_for_the_open_ones() {
    let mut state = cluster(vec![action(ActionKind::Read)]);
    let paying = vec![action(ActionKind::Schedule), action(ActionKind::Select), action(ActionKind::Guard), send()];
    apply(&mut state, [route("a", "file.scheduled.pay", paying)]);
    state.set_limits(Limits { run_files: 2, ..Limits::default() });
    for (blob, archive) in [(1, None), (2, Some(("pay1", 11))), (3, Some(("out/all.zip", 12)))] {
        let id = arrives(&mut state, if blob == 1 { "pay1" } else { "pay2" }, blob);
        ended(&mut state, id, WorkEnd::Done);
        let Some((to, contents)) = archive else { continue };
        let id = batch(&mut state, action(ActionKind::Compress));
        change(&mut state, id, result(to, contents));
        apply(&mut state, [schedule("out", guarded_with(send()))]);
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
        ended(&mut state, id, WorkEnd::Done);
    }

    let id = run_with(&mut state, "out/all.zip");
    super::later_runs::guard(&mut state, id);
    assert!(deliver(&mut state, id));
    assert_eq!(counts(&super::reconciliation::so_far(&state)), [0, 3, 3, 0, 0, 0]);
}

#[test]
fn a_payment_that_is_packed_with_its_copy_is_held_by_a_later_guard() {
    let mut state = cluster(vec![action(ActionKind::Read)]);
    let paying = vec![action(ActionKind::Schedule), action(ActionKind::Select), action(ActionKind::Guard), send()];
    apply(&mut state, [route("a", "file.scheduled.pay", paying)]);
    for blob in [1, 2] {
        let id = arrives(&mut state, &format!("pay{blob}"), blob);
        ended(&mut state, id, WorkEnd::Done);
    }
    apply(&mut state, [copy_in("a", "pay2", "pay3"), schedule("", vec![action(ActionKind::Compress)])]);
    let id = run_with_all(&mut state, &["pay1", "pay2", "pay3"]);
    change(&mut state, id, result("out/all.zip", 3));
    apply(&mut state, [schedule("out", guarded_with(send()))]);
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    ended(&mut state, id, WorkEnd::Done);

    let id = run_with(&mut state, "out/all.zip");
    super::later_runs::guard(&mut state, id);
    assert!(!deliver(&mut state, id));
    assert!(reason(&state, id).contains("may contain transfer 2"), "{}", reason(&state, id));
}

#[test]
fn a_packed_payment_cannot_be_withdrawn_and_its_twin_in_the_same_archive_is_listed() {
    let mut state = crate::snapshots::golden_state("snapshot-v42-archives.bin", &packed(false));
    let twin = arrives(&mut state, "pay3", 4);
    change(&mut state, twin, RunChange::Guard(Box::new(with_id("2"))));
    ended(&mut state, twin, WorkEnd::Returned);
    assert_eq!(gate::earlier_copies(&state, event(&state, twin)).withdrawable, []);
    answered(&mut state);
    assert!(release(&mut state, twin, 0));
    ended(&mut state, twin, WorkEnd::Done);

    apply(&mut state, [schedule("", vec![action(ActionKind::Compress), send()])]);
    let id = run_with_all(&mut state, &["out/all.zip", "pay3"]);
    change(&mut state, id, result("both.zip", 5));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    assert!(!deliver(&mut state, id));
    answered(&mut state);
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    assert_eq!(counts(&super::reconciliation::so_far(&state)), [0, 3, 2, 1, 0, 0]);
}

#[test]
fn the_files_in_an_archive_are_followed_without_a_guard_too() {
    for is_sent in [true, false] {
        let mut state = cluster(Vec::new());
        let packing = step(ActionKind::Compress, r#""folder":"out","name":"all.zip","deletes_original":true"#);
        let paying = vec![action(ActionKind::Schedule), step(ActionKind::Select, r#""folder":"out""#), send()];
        apply(&mut state, [answer_route("a"), route("a", "file.scheduled.pay", paying), schedule("in", vec![packing])]);
        apply(&mut state, [stored("a", "in/pay1", 1, 1), stored("a", "in/pay2", 2, 1)]);
        let id = run_with_all(&mut state, &["in/pay1", "in/pay2"]);
        change(&mut state, id, result("out/all.zip", 3));
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!((answered(&mut state), counts(&report(&state))), (vec![], [0, 2, 0, 0, 0, 2]));

        if is_sent {
            apply(&mut state, [schedule("out", vec![send()])]);
            let id = run_with(&mut state, "out/all.zip");
            assert!(deliver(&mut state, id));
        }
        apply(&mut state, [remove("a", "out/all.zip")]);
        let expected = if is_sent { (Accepted, [0, 2, 2, 0, 0, 0]) } else { (Rejected, [0, 2, 0, 0, 2, 0]) };
        assert_eq!((answered(&mut state), counts(&report(&state))), (vec![expected.0; 2], expected.1));
        let is_marked = |id| state.undelivered(state.transfer(TransferId(id)).unwrap()).is_some();
        assert_eq!([1, 2].map(is_marked), [!is_sent; 2]);
    }
}
