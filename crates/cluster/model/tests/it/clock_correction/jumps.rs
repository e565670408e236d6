//! The moment before the cluster notices a jump of its clocks.

use super::*;

#[test]
fn a_file_from_the_moment_before_a_jump_is_noticed_keeps_its_retention() {
    for (doubt, noticed_after_ms, is_kept) in [(JUMP, 1000, true), (JUMP, 60_000, false), (DOUBT, 1000, false)] {
        let mut state = cluster(vec![action(ActionKind::Afterwards)]);
        let kept = arrives(&mut state, "kept", 1);
        keep_for_a_day(&mut state, kept);
        passes(&mut state, noticed_after_ms);
        apply(&mut state, [doubt]);
        confirm(&mut state, ERROR_MS);

        let arrived_ms = state.file(&name("a"), &path("kept")).map(|file| file.arrived_ms);
        assert_eq!(arrived_ms, is_kept.then_some(CREATED_MS), "{noticed_after_ms}");
        passes(&mut state, DAY_MS);
        assert!(names(&state, "a").is_empty());
    }
}

#[test]
fn the_moment_before_a_jump_is_noticed_prolongs_the_memory_of_guards_but_no_access() {
    let mut state = guarded();
    let role = AdministratorRole::Administrator;
    apply(&mut state, [administrator("ada", role), api_token(1, "ada", role, Some(CREATED_MS + DAY_MS))]);
    assert_eq!(judged(&mut state, "a", "pay", 7, by_contents()), "");
    let mut without_jump = state.clone();
    apply(&mut state, [JUMP]);
    confirm(&mut state, ERROR_MS);

    assert!(state.administrators.api_tokens().values().all(|token| token.has_expired(state.clock_ms())));
    let reason = judged(&mut state, "a", "again", 7, by_contents());
    assert_eq!(reason, judged(&mut without_jump, "a", "again", 7, by_contents()));
    assert_ne!(reason, "");
}

#[test]
fn a_jump_shows_no_name_of_an_account_that_was_replaced_just_before() {
    let mut state = guarded();
    assert_eq!(judged(&mut state, "b", "pay", 7, by_contents()), "");
    passes(&mut state, 1000);
    apply(&mut state, [Command::Files(RemoveFile { account: name("b"), path: path("pay"), expected: None })]);
    apply(&mut state, [Command::Partners(RemoveAccount { name: name("b") }), account("b")]);
    apply(
        &mut state,
        [
            crate::automation::route("b", "file.received", vec![action(ActionKind::Guard), action(ActionKind::Send)]),
            JUMP,
        ],
    );
    confirm(&mut state, 3_600_000);

    assert!(judged(&mut state, "b", "again", 7, by_contents()).contains("as a removed account's file"));
}
