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
fn a_retry_is_held_only_before_the_recipient_of_its_failure_step() {
    for (delivery, passes) in [(send(), true), (program(false), false)] {
        let mut state = cluster(route_with(delivery, program(false)));
        let id = payment(&mut state, 1);
        fail(&mut state, id);
        assert!(deliver(&mut state, id));
        retry(&mut state, id);
        assert_eq!(deliver(&mut state, id), passes);
    }
}
