//! Users and groups that providers send, and used SAML assertions.

use flotilla_model::*;

use crate::common::{CREATED_MS, name, three_nodes};

const FAR_MS: u64 = 1 << 50;

fn put(provider: &str, id: u64, called: &str, members: Option<&[u64]>) -> Command {
    let user = ProvisionedUser {
        person: format!("p{id}"),
        subject: Some(format!("s{id}")),
        is_active: true,
        ..Default::default()
    };
    let row = Provisioned {
        provider: name(provider),
        name: called.to_owned(),
        external_id: Some(format!("e{id}")),
        attributes: "{}".to_owned(),
        user: members.is_none().then_some(user),
        version: 0,
    };
    let added_members = members.unwrap_or_default().to_vec();
    Provision { id, row: Some(Box::new(row)), expected_version: 0, added_members, removed_members: Vec::new() }.into()
}

fn assertion(digest: &str, expires_ms: u64) -> Command {
    UseAssertion { digest: digest.to_owned(), expires_ms }.into()
}

fn first_signer(version: u64) -> Command {
    NoteMetadataSigners { name: name("corp"), version, former: Vec::new(), signers: vec![Sha256([7; 32])] }.into()
}

pub(crate) fn samples() -> Vec<Command> {
    vec![put("corp", 1, "ann", None), assertion("a", FAR_MS), first_signer(1)]
}

pub(crate) fn fill(state: &mut State) {
    let provider = state.integrations.first().unwrap().0.to_string();
    for command in [put(&provider, 1, "ann", None), put(&provider, 2, "ops", Some(&[1])), assertion("a", FAR_MS)] {
        state.apply(&command).unwrap();
    }
}

pub(crate) fn is_filled(state: &State) -> bool {
    let tables = state.integrations.provisioning();
    let is_indexed =
        |row: &Provisioned| tables.find(&row.provider, ProvisionedKey::Subject("s1".to_owned())).count() == 1;
    tables.get(1).is_some_and(is_indexed)
        && tables.groups_of(1).eq([2])
        && state.clone().apply(&assertion("a", FAR_MS)).is_err()
}

#[test]
fn providers_have_their_own_names_and_members() {
    let mut state = three_nodes();
    state.apply(&crate::integrations::put("corp")).unwrap();
    state.apply(&crate::integrations::put("other")).unwrap();
    fill(&mut state);
    let digest = state.digest();
    for refused in [
        put("corp", 3, "ann", None),
        put("corp", 1, "bob", None),
        put("other", 3, "ops", Some(&[1])),
        put("none", 3, "x", None),
    ] {
        assert!(state.apply(&refused).is_err() && state.digest() == digest, "{refused:?}");
    }
    state.apply(&put("other", 3, "ann", None)).unwrap();
    state.apply(&RemoveIntegration { name: name("corp"), expected_version: None }.into()).unwrap();
    let tables = state.integrations.provisioning();
    assert_eq!(([1, 2, 3].map(|id| tables.get(id).is_some()), tables.members_of(2).count()), ([false, false, true], 0));
}

#[test]
fn an_assertion_is_accepted_once_even_after_it_is_forgotten() {
    let mut state = three_nodes();
    let soon_ms = CREATED_MS + 60_000;
    state.apply(&assertion("a", soon_ms)).unwrap();
    assert_eq!(state.apply(&assertion("a", soon_ms)), Err(Rejection::ConditionFailed));
    state.apply(&Command::Tick { now_ms: soon_ms }).unwrap();
    state.apply(&assertion("b", FAR_MS)).unwrap();
    assert_eq!(state.apply(&assertion("a", soon_ms)), Err(Rejection::ConditionFailed));
    assert!(state.apply(&assertion("a", FAR_MS)).is_ok(), "the expired row is gone");
}

#[test]
fn the_signers_of_metadata_are_stored_until_its_address_changes() {
    let mut state = three_nodes();
    if !state.formats().has(Feature::OutsideServers) {
        state.apply(&state.use_formats(Release::newest(), "test", CREATED_MS)).unwrap();
    }
    state.apply(&crate::integrations::put("corp")).unwrap();
    let row = |state: &State| state.integrations.get(&name("corp")).unwrap().clone();
    let first = row(&state);
    assert_eq!(state.apply(&first_signer(first.version + 1)), Err(Rejection::ConditionFailed));
    state.apply(&first_signer(first.version)).unwrap();
    assert_eq!(state.apply(&first_signer(first.version)), Err(Rejection::ConditionFailed));
    assert_eq!(serde_json::json!(row(&state))["metadata_signers"][0][31], 7);
    for (urls, is_kept) in [(first.urls.clone(), true), (vec!["https://other.example".to_owned()], false)] {
        let integration = Integration { urls, ..first.clone() };
        let put = PutIntegration { name: name("corp"), integration, expected_version: None, now_ms: CREATED_MS };
        state.apply(&put.into()).unwrap();
        assert_eq!(row(&state).metadata_signers.is_some(), is_kept);
    }
}
