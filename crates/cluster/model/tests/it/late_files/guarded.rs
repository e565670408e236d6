//! Guards, holds and the gate.

use super::*;

#[test]
fn the_memory_of_guards_comes_back_and_names_a_payment_that_passed_at_both_sites() {
    use crate::guards::{guarded, judged, numbered, with_id};
    let mut sites = Sites::parting_at(guarded(), &[]);
    for (file, check) in [("one", with_id("M1")), ("two", with_id("M2")), ("three", numbered(7))] {
        assert_eq!(judged(&mut sites.old, "a", file, 10, check), "");
    }
    assert_eq!(judged(&mut sites.new, "a", "other", 11, with_id("M2")), "");
    assert_eq!(recovery::lost_periods(&sites.new).len(), 1);
    let remarks = vec![("two".to_owned(), LateRemark::JudgedAtBothSites)];
    assert_eq!(sites.restore(), Report { omitted: Vec::new(), remarks });
    assert!(judged(&mut sites.new, "a", "again", 12, with_id("M1")).contains("as one (transfer 1, passed"));
    assert!(judged(&mut sites.new, "a", "seven", 13, numbered(7)).contains("repeats the number 7 of three"));
}

#[test]
fn an_erasure_covers_the_late_names_of_a_site_whose_time_is_ahead() {
    use crate::guards::{guarded, judged, with_id};
    let erase = |state: &mut State| {
        let now_ms = state.clock_ms();
        apply(state, [EraseRecords { account: name("a"), before_ms: None, now_ms }.into()]);
        while flotilla_model::history::can_advance_erasures(state) {
            apply(state, [AdvanceErasures { now_ms }.into()]);
        }
    };
    for is_erased_first in [true, false] {
        let mut sites = Sites::parting_at(guarded(), &[]);
        (0..3).for_each(|_| passes(&mut sites.old, 3_600_000));
        assert_eq!(judged(&mut sites.old, "a", "salaries", 10, with_id("M1")), "");
        if is_erased_first {
            erase(&mut sites.new);
        }
        sites.restore();
        if !is_erased_first {
            erase(&mut sites.new);
        }
        let reason = judged(&mut sites.new, "a", "again", 12, with_id("M1"));
        assert!(reason.contains("as an erased file ("), "{reason}");
    }
}

#[test]
fn a_hold_of_either_site_stays_until_its_decision() {
    use crate::holds::{holds, payment_steps, release};
    let mut state = cluster(payment_steps());
    let [inherited, released] = [("inherited", 1), ("released", 2)].map(|(file, blob)| {
        let event = arrives(&mut state, file, blob);
        holds(&mut state, event, "before");
        event
    });
    let passed = arrives(&mut state, "passed", 3);
    let mut sites = Sites::parting_at(state, &[]);
    let late = arrives(&mut sites.old, "late", 4);
    holds(&mut sites.old, late, "at the old site");
    apply(&mut sites.old, [release(released, 1)]);
    change(&mut sites.old, passed, RunChange::Select { files: vec![(path("passed"), BlobId(3))], adds: false });
    passes(&mut sites.new, 60_000);
    assert_eq!(claimed(&mut sites.new, 4, 1), [passed]);
    holds(&mut sites.new, passed, "at the new site");
    sites.restore();
    assert_eq!([inherited, released, passed, late].map(|event| sites.run(event).0), ["held", "ready", "held", "held"]);
    let shown: Vec<_> =
        sites.new.transfers.values().map(|row| row.open_hold().map(|hold| hold.reason.as_str())).collect();
    assert_eq!(shown, [Some("before"), None, Some("at the new site"), Some("at the old site")]);
}

/// Uploads a payment with the same id as all others, and runs its guard.
fn guarded_payment(state: &mut State, blob: u128) -> EventId {
    upload(state, "a", &format!("pay{blob}"), blob, blob);
    let node = state.servers()[0].0;
    let event = claimed(state, node, 1)[0];
    change(state, event, RunChange::Guard(Box::new(crate::guards::with_id("M1"))));
    event
}

#[test]
fn a_late_file_waits_if_its_guard_may_have_forgotten_a_twin() {
    let guard = Step::Action { kind: ActionKind::Guard, settings: r#"{"id":"{name}","within":"1d"}"#.to_owned() };
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() };
    for (hours, is_held) in [(23, false), (25, true)] {
        let mut sites = Sites::parting_at(cluster(vec![guard.clone(), send.clone()]), &[]);
        upload(&mut sites.old, "a", "unjudged", 1, 1);
        let late = sites.old.queue.events().values().next().unwrap().id;
        upload(&mut sites.new, "a", "twin", 2, 2);
        (0..hours).for_each(|_| passes(&mut sites.new, 3_600_000));

        let remarks = sites.restore().remarks;
        assert_eq!(remarks.contains(&("unjudged".to_owned(), LateRemark::JudgedAtBothSites)), is_held);
        assert_eq!(sites.run(late).2 == [1], is_held, "after {hours} hours");
    }
}

#[test]
fn a_late_delivery_counts_against_earlier_and_later_twins() {
    for is_finished in [true, false] {
        let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() };
        let mut sites = Sites::parting_at(cluster(vec![action(ActionKind::Guard), send]), &[]);
        let late = guarded_payment(&mut sites.old, 1);
        sends(&mut sites.old, late, &[(0, InDoubt)]);
        if is_finished {
            sends(&mut sites.old, late, &[(0, Delivered)]);
            ended(&mut sites.old, late, WorkEnd::Done);
        }
        let earlier = guarded_payment(&mut sites.new, 2);
        let is_stopped = |state: &State| gate::is_closed(state, state.queue.events().get(&earlier).unwrap(), 1, 0);
        assert!(!is_stopped(&sites.new) && !sites.plan().has_whole_memory);
        sites.restore();
        assert!(is_stopped(&sites.new) && sites.plan().has_whole_memory);

        let later = guarded_payment(&mut sites.new, 3);
        let copies = gate::earlier_copies(&sites.new, sites.new.queue.events().get(&later).unwrap());
        let fate = if is_finished { "transfer 1 was delivered" } else { "transfer 1 is on its way" };
        assert!(copies.lines.iter().any(|line| line.starts_with(fate)), "{copies:?}");
        assert_eq!(copies.count, u32::from(is_finished));
    }
}

#[test]
fn only_a_complete_restore_lets_an_untouched_file_pass_the_gate() {
    for is_complete in [true, false] {
        let mut state = cluster(vec![Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: false }]);
        apply(&mut state, [route("b", "file.received", vec![action(ActionKind::Send)])]);
        upload(&mut state, "a", "pay", 1, 1);
        let mut sites = Sites { is_complete, ..Sites::parting_at(state, &[]) };
        let is_stopped = |state: &State| gate::is_closed(state, state.queue.events().get(&EventId(1)).unwrap(), 0, 0);
        assert!(is_stopped(&sites.new));
        sites.restore();
        assert_eq!(is_stopped(&sites.new), !is_complete);
    }
}

pub(super) fn send_to_bank() -> Step {
    Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() }
}

fn sending_to_bank() -> State {
    cluster(vec![send_to_bank()])
}

/// Whether the gate holds the last step of the newest run.
fn holds_newest_run(state: &State) -> bool {
    let event = state.queue.events().values().max_by_key(|event| event.id).unwrap();
    gate::is_closed(state, event, event.route.steps.len() as u32 - 1, 0)
}

#[test]
fn an_unguarded_upload_that_is_repeated_after_the_restore_is_held_each_time() {
    let mut sites = Sites::parting_at(sending_to_bank(), &[]);
    upload(&mut sites.old, "a", "wages", 2, 2);
    sites.restore();

    for (blob, file, bytes, is_held) in [(3, "other", 3, false), (4, "again", 2, true), (5, "next", 2, true)] {
        upload(&mut sites.new, "a", file, blob, bytes);
        assert_eq!(holds_newest_run(&reloaded(&sites.new)), is_held, "{file}");
    }
}

#[test]
fn a_rejected_repetition_of_a_late_upload_is_held_again() {
    let mut sites = Sites::parting_at(sending_to_bank(), &[]);
    upload(&mut sites.old, "a", "wages", 2, 2);
    let late = claimed(&mut sites.old, 1, 1)[0];
    sends(&mut sites.old, late, &[(0, InDoubt)]);
    sends(&mut sites.old, late, &[(0, Delivered)]);
    ended(&mut sites.old, late, WorkEnd::Done);
    sites.restore();

    let state = &mut sites.new;
    let node = state.servers()[0].0;
    for blob in [3, 4] {
        upload(state, "a", &format!("again{blob}"), blob, 2);
        let event = claimed(state, node, 1)[0];
        change(state, event, RunChange::AskGate { now_ms: CREATED_MS });
        let attempt = state.runs.hold(event).unwrap().attempt;
        ended(state, event, WorkEnd::Returned);
        apply(state, [crate::holds::reject(event, attempt)]);
    }
}

#[test]
fn a_late_upload_that_was_repeated_before_the_restore_is_held_after_it() {
    let mut sites = Sites::parting_at(sending_to_bank(), &[]);
    upload(&mut sites.old, "a", "wages", 2, 2);
    upload(&mut sites.new, "a", "wages", 3, 2);
    let [(_, LateRemark::SentAgain(successor)), ..] = sites.restore().remarks[..] else { panic!("no successor") };

    let state = &mut sites.new;
    let node = state.servers()[0].0;
    let repeated = claimed(state, node, 1)[0];
    ended(state, repeated, WorkEnd::Done);
    upload(state, "a", "wages", 4, 2);
    let event = claimed(state, node, 1)[0];
    change(state, event, RunChange::AskGate { now_ms: CREATED_MS });
    let reason = &state.runs.hold(event).unwrap().reason;
    assert!(reason.contains(&format!("the contents of transfer {successor}, and of")), "{reason}");
}

#[test]
fn the_repetition_of_an_upload_whose_contents_have_come_back_is_held() {
    let mut state = sending_to_bank();
    upload(&mut state, "a", "wages", 2, 2);
    let mut sites = Sites::parting_at(state, &[2]);
    let file = sites.new.file(&name("a"), &path("wages")).unwrap().clone();
    apply(&mut sites.new, [stage_command(BlobId(2), file.length, file.sha256, vec![RESERVE])]);

    for (blob, bytes, is_held) in [(3, 3, false), (4, 2, true)] {
        upload(&mut sites.new, "a", &format!("file{blob}"), blob, bytes);
        assert_eq!(holds_newest_run(&sites.new), is_held);
    }
}

#[test]
fn an_upload_whose_contents_come_back_after_its_repetition_is_held() {
    for (bytes, is_held) in [(3, false), (2, true)] {
        let mut state = sending_to_bank();
        upload(&mut state, "a", "wages", 2, 2);
        let mut sites = Sites::parting_at(state, &[2]);
        let file = sites.new.file(&name("a"), &path("wages")).unwrap().clone();
        upload(&mut sites.new, "a", "again", 3, bytes);
        apply(&mut sites.new, [stage_command(BlobId(2), file.length, file.sha256, vec![RESERVE])]);

        // The doubt of the recovery itself is not in question here.
        let first = sites.new.queue.events().values().next().unwrap().id;
        sites.new.apply(&operate(first, EventAction::Resolve(ResolveAnswer::DoItAgain))).ok();
        claimed(&mut sites.new, RESERVE.0, 1);
        change(&mut sites.new, first, RunChange::AskGate { now_ms: CREATED_MS });
        let reason = sites.new.runs.hold(first).map(|hold| hold.reason.as_str()).unwrap_or_default();
        assert_eq!(reason.contains("has sent it again as transfer"), is_held, "{reason}");
    }
}

#[test]
fn a_guard_that_does_not_remember_the_late_upload_leaves_its_repetition_held() {
    let mut sites = Sites::parting_at(sending_to_bank(), &[]);
    upload(&mut sites.old, "a", "wages", 2, 2);
    let late = claimed(&mut sites.old, 1, 1)[0];
    ended(&mut sites.old, late, WorkEnd::Done);
    sites.restore();

    let state = &mut sites.new;
    apply(state, [route("a", "file.received", vec![action(ActionKind::Guard), send_to_bank()])]);
    for (blob, bytes, is_held) in [(3, 3, false), (4, 2, true)] {
        upload(state, "a", &format!("file{blob}"), blob, bytes);
        let event = claimed(state, RESERVE.0, 1)[0];
        assert_eq!(crate::guards::decide(state, event, crate::guards::with_id(&format!("M{blob}"))), "");
        assert_eq!(holds_newest_run(state), is_held);
    }
}
