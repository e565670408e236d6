//! Partner sessions, and what ends them.

use crate::common::*;
use flotilla_model::*;

fn version(state: &State) -> u64 {
    state.partners.accounts().get(&name("b")).unwrap().version
}

fn logged_in() -> State {
    let mut state = three_nodes();
    for number in 1..=2 {
        let version = version(&state);
        state.apply(&partner_session("b", number, version)).unwrap();
    }
    state.check_invariants().unwrap();
    assert_eq!(state.partners.sessions().len(), 2);
    state
}

fn change(password_hash: Option<&str>, enabled: Option<bool>) -> Command {
    Command::Partners(PutAccount(PutAccount {
        password: password_hash.map(str::to_owned).map(Password::Hash),
        enabled,
        quota_bytes: Some(Some(9)),
        ..PutAccount::new(name("b"), CREATED_MS)
    }))
}

#[test]
fn losing_access_in_any_way_ends_every_session() {
    for (command, left) in [
        (change(None, None), 2),
        (change(Some("$argon2id$new"), None), 0),
        (change(None, Some(false)), 0),
        (Command::Partners(RemoveAccount { name: name("b") }), 0),
        (Command::Partners(EndPartnerSession { id: LoginSessionId(1) }), 1),
        (Command::Tick { now_ms: CREATED_MS + 499_999 }, 2),
        (Command::Tick { now_ms: CREATED_MS + 500_000 }, 0),
    ] {
        let mut state = logged_in();
        state.apply(&command).unwrap();
        state.check_invariants().unwrap();
        assert_eq!(state.partners.sessions().len(), left, "{command:?}");
    }
}

#[test]
fn a_login_is_rejected_if_the_account_changed_after_the_password_check() {
    let mut state = logged_in();
    let old = version(&state);
    state.apply(&change(Some("$argon2id$new"), None)).unwrap();
    assert!(matches!(state.apply(&partner_session("b", 3, old)), Err(Rejection::VersionConflict { .. })));
    state.apply(&change(None, Some(false))).unwrap();
    let refused = state.apply(&partner_session("b", 3, version(&state)));
    assert_eq!(refused, Err(AccountDisabled { name: name("b") }.into()));
    assert!(matches!(state.apply(&partner_session("z", 3, 1)), Err(Rejection::Partners(NoSuchAccount { .. }))));
}

#[test]
fn the_oldest_session_is_evicted() {
    let mut state = logged_in();
    for number in 3..=25 {
        let version = version(&state);
        state.apply(&partner_session("b", number, version)).unwrap();
    }
    assert_eq!(state.partners.sessions().len(), 20);
    assert!(
        !state.partners.sessions().contains(&LoginSessionId(5))
            && state.partners.sessions().contains(&LoginSessionId(6))
    );
}
