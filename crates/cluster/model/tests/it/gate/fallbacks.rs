//! Guarded files at the steps after `on-failure`.

use super::*;

fn program(idempotent: bool) -> Step {
    Step::Command { program: "pay".to_owned(), arguments: Vec::new(), timeout_ms: 1, idempotent, returns_files: false }
}

fn route_with(delivery: Step, fallback: Step) -> Vec<Step> {
    vec![action(ActionKind::Guard), delivery, Step::OnFailure, fallback]
}

/// Leaves the event leased at its failure step.
fn fail(state: &mut State, id: EventId) {
    ended(state, id, failed());
    assert_eq!(claimed(state, 1, 1), [id]);
}

#[test]
fn a_failure_step_gets_only_one_of_two_twins() {
    let webhook = Step::Webhook(Webhook { url: "http://erp/".to_owned(), ..Webhook::default() });
    for fallback in [program(false), program(true), webhook, step(ActionKind::Copy, r#""account":"b""#)] {
        let mut state = cluster(route_with(send(), fallback));
        let first = payment(&mut state, 1);
        let second = payment(&mut state, 2);
        assert!(release(&mut state, second, 0));
        for (id, passes) in [(first, true), (second, false)] {
            fail(&mut state, id);
            assert_eq!(deliver(&mut state, id), passes);
        }
        assert!(gate::earlier_copies(&state, event(&state, second)).lines.concat().contains("on-failure"));
    }
}

#[test]
fn a_further_failure_repeats_only_a_call_with_the_same_key() {
    for idempotent in [false, true] {
        let mut state = cluster(route_with(send(), program(idempotent)));
        let id = payment(&mut state, 1);
        fail(&mut state, id);
        assert!(!gate::is_finished_fallback(&state, event(&state, id), 3));
        assert!(deliver(&mut state, id));
        retry(&mut state, id);
        fail(&mut state, id);
        assert_eq!(gate::is_finished_fallback(&state, event(&state, id), 3), !idempotent);
        assert_eq!(deliver(&mut state, id), idempotent);
    }
}

#[test]
fn a_retry_is_held_after_a_failure_program_that_may_have_run() {
    for (delivery, is_answered) in [(send(), true), (send(), false), (program(false), true)] {
        let mut state = cluster(route_with(delivery, program(!is_answered)));
        let id = payment(&mut state, 1);
        fail(&mut state, id);
        if is_answered {
            assert!(deliver(&mut state, id));
        } else {
            let EventState::Leased(Lease { node, session, attempt, .. }) = event(&state, id).state else { panic!() };
            let now_ms = state.clock_ms();
            state.apply(&BeginStep { event: id, attempt, node, session, step: 3, now_ms }.into()).unwrap();
            ended(&mut state, id, failed());
        }
        retry(&mut state, id);
        assert!(!deliver(&mut state, id));
        assert!(reason(&state, id).contains("the program pay"), "{}", reason(&state, id));
    }
}

#[test]
fn a_retry_and_a_twin_need_a_consent_after_a_fallback_to_another_destination() {
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    let webhook = Step::Webhook(Webhook { url: "http://erp/".to_owned(), ..Webhook::default() });
    for fallback in [publish, webhook, program(false), step(ActionKind::Copy, r#""account":"b""#)] {
        let mut state = cluster(route_with(send(), fallback));
        let first = payment(&mut state, 1);
        let twin = payment(&mut state, 2);
        assert!(release(&mut state, twin, 0));
        fail(&mut state, first);
        assert!(deliver(&mut state, first));
        assert!(!deliver(&mut state.clone(), twin));

        retry(&mut state, first);
        assert!(!deliver(&mut state, first));
        assert!(reason(&state, first).contains("(step 4)"), "{}", reason(&state, first));
        assert!(!release(&mut state, first, 0));
        assert!(release(&mut state, first, 1) && deliver(&mut state, first));
    }
}

#[test]
fn a_held_failure_step_sends_the_mail_that_it_keeps_back() {
    let mail = action(ActionKind::Notify);
    let mut state = cluster([route_with(send(), send()), vec![mail.clone()]].concat());
    let first = payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    assert!(release(&mut state, twin, 0) && deliver(&mut state, twin));
    fail(&mut state, first);
    assert!(!deliver(&mut state, first));
    assert!(reason(&state, first).contains("this step follows a failure"));
    assert_eq!(state.queue.events().last().unwrap().route.steps, [mail]);
}

#[test]
fn a_failure_step_needs_a_consent_after_a_twin_has_reached_another_destination() {
    let mut state = cluster(route_with(send(), program(false)));
    let first = payment(&mut state, 1);
    let twin = payment(&mut state, 2);
    assert!(release(&mut state, twin, 0) && deliver(&mut state, twin));
    fail(&mut state, first);
    assert!(!deliver(&mut state, first));
    assert!(reason(&state, first).contains("through site (step 2)"), "{}", reason(&state, first));
    assert!(release(&mut state, first, 1) && deliver(&mut state, first));
}

#[test]
fn a_failure_step_needs_a_consent_after_its_own_run_has_delivered_the_file() {
    for fallback in [send(), program(false)] {
        let mut state = cluster(route_with(step(ActionKind::Send, r#""site":"site","trigger":"go""#), fallback));
        let id = payment(&mut state, 1);
        assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        fail(&mut state, id);
        assert!(!deliver(&mut state, id));
        assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    }
}

#[test]
fn a_failure_step_before_the_guard_needs_a_consent_and_counts() {
    for fallback in [send(), program(false), program(true)] {
        let mut state = cluster(route_with(send(), fallback));
        let id = arrives(&mut state, "pay", 1);
        fail(&mut state, id);
        assert!(!deliver(&mut state, id));
        assert!(reason(&state, id).contains("has failed before its guard"));
        assert!(release(&mut state, id, 1) && deliver(&mut state, id));
        retry(&mut state, id);
        change(&mut state, id, RunChange::Guard(Box::new(with_id("1"))));
        assert!(!deliver(&mut state, id));
        assert!(release(&mut state, id, 1) && deliver(&mut state, id));
    }
}

#[test]
fn a_successful_retry_drops_the_held_failure_steps() {
    for is_held_first in [true, false] {
        let mut steps = guarded_with(step(ActionKind::Send, r#""sites":["host","wh"]"#));
        steps.extend([step(ActionKind::Send, r#""site":"later""#), Step::OnFailure, send()]);
        let mut state = cluster(steps);
        let run = payment(&mut state, 1);
        let [host, other] = crate::destinations::start(&mut state, run)[..] else { panic!() };
        assert!(deliver(&mut state, other));
        ended(&mut state, host, failed());
        assert_eq!(claimed(&mut state, 1, 1), [run]);
        assert_eq!(send_file(&mut state, run, 0), STOPPED);
        if is_held_first {
            ended(&mut state, run, WorkEnd::Returned);
        }
        let mut discarded = state.clone();
        apply(&mut discarded, [operate(host, EventAction::Discard)]);
        assert!(discarded.runs.hold(run).is_some());

        retry(&mut state, host);
        assert!(deliver(&mut state, host));
        if !is_held_first {
            ended(&mut state, run, WorkEnd::Returned);
        }
        assert!(state.runs.hold(run).is_none() && state.runs.run_failure(run).is_none());
        assert_eq!(claimed(&mut state, 1, 1), [run]);
        assert_eq!(event(&state, run).next_step, 1);
        ended(&mut state, run, WorkEnd::Done);
        assert_eq!(state.transfer(TransferId(1)).unwrap().standing().state, TransferState::Processed);
    }
}

#[test]
fn a_file_that_was_released_before_its_guard_is_remembered() {
    let mut state = cluster(route_with(send(), program(false)));
    let id = arrives(&mut state, "pay", 1);
    fail(&mut state, id);
    assert!(!deliver(&mut state, id));
    assert!(release(&mut state, id, 1) && deliver(&mut state, id));

    // The blobs 1 and 257 have the same digest.
    for (file, blob, is_held) in [("copy", 257, true), ("again/pay", 2, true), ("other", 2, false)] {
        let mut state = state.clone();
        let later = arrives(&mut state, file, blob);
        change(&mut state, later, RunChange::Guard(Box::new(crate::guards::by_contents())));
        assert_eq!(state.runs.hold(later).is_some(), is_held, "{file}");
    }
}
