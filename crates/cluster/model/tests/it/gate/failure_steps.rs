//! The steps after `on-failure`, when a run fails again.

use super::*;

#[test]
fn a_payment_that_fails_again_is_not_published_again_by_its_failure_steps() {
    let fallback = Step::Publish { account: name("b"), folder: String::new(), replaces: false };
    let mut state = cluster(vec![action(ActionKind::Guard), send(), Step::OnFailure, fallback]);
    let id = payment(&mut state, 1);
    for expected in [vec!["pay1"], Vec::new(), Vec::new()] {
        ended(&mut state, id, failed());
        while claimed(&mut state, 1, 1) == [id] {
            deliver(&mut state, id);
        }
        assert_eq!(crate::automation::names(&state, "b"), expected);
        apply(
            &mut state,
            expected.iter().map(|file| RemoveFile { account: name("b"), path: path(file), expected: None }.into()),
        );
        retry(&mut state, id);
    }
}

#[test]
fn a_further_failure_is_reported_although_the_last_report_has_failed() {
    let to_both = step(ActionKind::Send, r#""sites":["site","copy"]"#);
    let mut state = cluster(vec![to_both, Step::OnFailure, action(ActionKind::Notify)]);
    let run = arrives(&mut state, "pay", 1);
    for delivery in crate::destinations::start(&mut state, run) {
        ended(&mut state, delivery, failed());
        assert_eq!(claimed(&mut state, 1, 1), [run]);
        assert_eq!(event(&state, run).next_step, 2);
        ended(&mut state, run, failed());
    }
    assert_eq!(claimed(&mut state, 1, 1), []);
}
