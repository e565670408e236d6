//! Disabling and re-enabling administrators.

use AdministratorRole::{Administrator, Operator};

use crate::common::*;
use flotilla_model::*;

fn set_enabled(state: &mut State, who: &str, is_enabled: bool) -> Result<Outcome, Rejection> {
    let command = Command::Administrators(SetAdministratorEnabled { name: name(who), is_enabled, now_ms: CREATED_MS });
    let outcome = state.apply(&attributed("password", &command));
    state.check_invariants().unwrap();
    outcome
}

fn is_enabled(state: &State, who: &str) -> bool {
    state.administrators.get(&name(who)).unwrap().enabled
}

#[test]
fn a_disabled_administrator_loses_all_access() {
    let mut state = three_nodes();
    state.apply(&administrator("ada", Administrator)).unwrap();
    state.apply(&administrator("bob", Operator)).unwrap();
    let (hash, version) = {
        let row = state.administrators.get(&name("bob")).unwrap();
        (row.password.clone(), row.version)
    };
    state.apply(&api_token(1, "bob", Operator, None)).unwrap();
    state.apply(&open_session(1, "bob", version, None)).unwrap();
    set_enabled(&mut state, "bob", false).unwrap();
    assert!(
        !is_enabled(&state, "bob")
            && state.administrators.login_sessions().is_empty()
            && state.administrators.api_tokens().is_empty()
    );
    // Neither a login that has just checked the password nor a new password restores access.
    assert!(matches!(state.apply(&open_session(2, "bob", version, None)), Err(Rejection::VersionConflict { .. })));
    state.apply(&administrator("bob", Operator)).unwrap();
    assert!(!is_enabled(&state, "bob"));
    set_enabled(&mut state, "bob", true).unwrap();
    assert_eq!(state.administrators.get(&name("bob")).unwrap().password, hash);
    let operations: Vec<_> = state.audit.values().map(|row| row.operation.as_str()).collect();
    assert_eq!(operations, ["administrator.disable", "administrator.enable"]);
}

#[test]
fn the_last_administrator_cannot_be_disabled() {
    let mut state = three_nodes();
    state.apply(&administrator("ada", Administrator)).unwrap();
    assert_eq!(set_enabled(&mut state, "ada", false), Err(LastAdministrator.into()));
    state.apply(&administrator("eve", Administrator)).unwrap();
    set_enabled(&mut state, "eve", false).unwrap();
    assert_eq!(set_enabled(&mut state, "ada", false), Err(LastAdministrator.into()));
    let remove = Command::Administrators(RemoveAdministrator { name: name("ada") });
    assert_eq!(state.apply(&remove), Err(LastAdministrator.into()));
    let demote = Command::Administrators(PutAdministrator {
        handles_files: None,
        name: name("ada"),
        password: None,
        role: Some(AdministratorRole::Auditor),
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        now_ms: CREATED_MS,
    });
    assert_eq!(state.apply(&demote), Err(LastAdministrator.into()));
    state.apply(&RemoveAdministrator { name: name("eve") }.into()).unwrap();
    assert_eq!(set_enabled(&mut state, "nobody", false), Err(NoSuchAdministrator { name: name("nobody") }.into()));
}
