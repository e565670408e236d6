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
fn a_retry_after_a_program_is_held_only_before_that_program() {
    for (delivery, passes) in [(send(), true), (program(false), false)] {
        let mut state = cluster(route_with(delivery, program(false)));
        let id = payment(&mut state, 1);
        fail(&mut state, id);
        assert!(deliver(&mut state, id));
        retry(&mut state, id);
        assert_eq!(deliver(&mut state, id), passes);
    }
}

#[test]
fn a_retry_and_a_twin_need_a_consent_after_a_fallback_to_another_destination() {
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    for (fallback, passes) in [(publish, false), (step(ActionKind::Copy, r#""account":"b""#), true)] {
        let mut state = cluster(route_with(send(), fallback));
        let first = payment(&mut state, 1);
        let twin = payment(&mut state, 2);
        assert!(release(&mut state, twin, 0));
        fail(&mut state, first);
        assert!(deliver(&mut state, first));
        assert_eq!(deliver(&mut state.clone(), twin), passes);

        retry(&mut state, first);
        assert_eq!(deliver(&mut state, first), passes);
        if !passes {
            assert!(!release(&mut state, first, 0));
            assert!(release(&mut state, first, 1) && deliver(&mut state, first));
        }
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
