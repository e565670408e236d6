//! API tokens, and when they are revoked or expire.

use crate::common::*;
use flotilla_model::AdministratorRole::{Administrator, Auditor, Operator};
use flotilla_model::*;

fn with_administrators() -> State {
    let mut state = three_nodes();
    for (who, role) in [("root", Administrator), ("ada", Administrator), ("bob", Operator)] {
        state.apply(&administrator(who, role)).unwrap();
    }
    state
}

fn names(state: &State) -> Vec<String> {
    state.administrators.api_tokens().values().map(|token| token.name.to_string()).collect()
}

#[test]
fn a_token_has_no_more_rights_than_its_owner() {
    let mut state = with_administrators();
    let refused = state.apply(&api_token(1, "bob", Administrator, None));
    assert_eq!(refused, Err(ApiTokenRole { owner: name("bob") }.into()));
    let refused = state.apply(&api_token(1, "nobody", Auditor, None));
    assert_eq!(refused, Err(NoSuchAdministrator { name: name("nobody") }.into()));
    state.apply(&api_token(1, "bob", Operator, None)).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn a_token_name_is_taken_until_the_token_is_revoked() {
    let mut state = with_administrators();
    state.apply(&api_token(1, "ada", Auditor, None)).unwrap();
    let taken = Err(Rejection::Administrators(ApiTokenNameTaken { name: name("token1") }));
    assert_eq!(state.apply(&api_token(1, "bob", Auditor, None)), taken);
    state.apply(&RevokeApiToken { name: name("token1") }.into()).unwrap();
    let gone = Err(Rejection::Administrators(NoSuchApiToken { name: name("token1") }));
    assert_eq!(state.apply(&RevokeApiToken { name: name("token1") }.into()), gone);
    state.apply(&api_token(1, "bob", Auditor, None)).unwrap();
}

#[test]
fn lowering_a_role_revokes_the_tokens_that_exceed_it() {
    let mut state = with_administrators();
    for (number, role) in [(1, Administrator), (2, Operator), (3, Auditor)] {
        state.apply(&api_token(number, "ada", role, None)).unwrap();
    }
    state.apply(&api_token(4, "bob", Operator, None)).unwrap();
    state.apply(&administrator("ada", Operator)).unwrap();
    assert_eq!(names(&state), ["token2", "token3", "token4"]);
    state.apply(&attributed("password", &Command::Administrators(RemoveAdministrator { name: name("ada") }))).unwrap();
    assert_eq!(names(&state), ["token4"]);
    let row = state.audit.last().unwrap().1;
    assert!(row.before.as_deref().unwrap().ends_with("2 API tokens"), "{row:?}");
    state.check_invariants().unwrap();
}

#[test]
fn a_token_is_removed_when_it_expires() {
    let mut state = with_administrators();
    state.apply(&api_token(1, "ada", Auditor, Some(CREATED_MS + 500))).unwrap();
    state.apply(&api_token(2, "ada", Auditor, None)).unwrap();
    passes(&mut state, 499);
    assert_eq!(names(&state).len(), 2);
    passes(&mut state, 1);
    assert_eq!(names(&state), ["token2"]);
}

#[test]
fn the_number_of_tokens_is_limited() {
    let mut state = with_administrators();
    for number in 0..1000u32 {
        let mut command = api_token(1, "ada", Auditor, None);
        if let Command::Administrators(CreateApiToken(CreateApiToken { secret_hash, name: token, .. })) = &mut command {
            secret_hash.0[..4].copy_from_slice(&number.to_be_bytes());
            *token = name(&format!("t{number}"));
        }
        state.apply(&command).unwrap();
    }
    assert_eq!(state.apply(&api_token(9, "ada", Auditor, None)), Err(TooManyApiTokens { limit: 1000 }.into()));
}

#[test]
fn audit_rows_record_the_credential_and_are_chained() {
    let mut state = with_administrators();
    state.apply(&set("Audit.maxRecords", 3)).unwrap();
    for number in 1..6 {
        state.apply(&attributed("token backup", &api_token(number, "ada", Auditor, None))).unwrap();
    }
    let rows: Vec<_> = state.audit.values().collect();
    assert_eq!(rows.len(), 3);
    assert!(rows.iter().all(|row| row.credential.as_deref() == Some("token backup") && row.previous.is_some()));
    let mut check = ChainCheck::default();
    rows.iter().for_each(|row| check.follow(row).unwrap());
    let nested = attributed("password", &attributed("password", &set("Audit.maxRecords", 3)));
    assert_eq!(state.apply(&nested), Err(Rejection::NestedCommand));
}
