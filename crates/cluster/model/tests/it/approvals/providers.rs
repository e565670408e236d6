//! The people whom a provider has made count as the holders of its SCIM token, and lose their access with the provider.

use super::*;

fn provider(scim_holders: Option<Box<approvals::ScimHolders>>) -> Command {
    let kind = Integration::SIGN_ON.to_owned();
    let integration = Integration { kind, settings: "{}".to_owned(), scim_holders, ..Integration::default() };
    PutIntegration { name: name("corp"), integration, expected_version: None, now_ms: CREATED_MS }.into()
}

/// Adds the user, the administrator and the account `eve`.
fn provision_eve(state: &mut State, confirmed_role: Option<AdministratorRole>) {
    let user = ProvisionedUser {
        person: "p".to_owned(),
        is_active: true,
        has_managed_groups: true,
        confirmed_role,
        ..Default::default()
    };
    let row = Provisioned {
        provider: name("corp"),
        name: "eve".to_owned(),
        external_id: None,
        attributes: "{}".to_owned(),
        user: Some(user),
        version: 0,
    };
    let sent = Provision {
        id: 1,
        row: Some(Box::new(row)),
        expected_version: 0,
        added_members: Vec::new(),
        removed_members: Vec::new(),
    };
    let person = Password::Directory(DirectoryPerson { directory: name("corp"), id: "p".to_owned(), is_gone: false });
    let mut staff = administrator("eve", Admin);
    if let Command::Administrators(PutAdministrator { password, .. }) = &mut staff {
        *password = Some(person.clone());
    }
    let partner = PutAccount { password: Some(person), ..PutAccount::new(name("eve"), CREATED_MS) };
    crate::automation::apply(state, [sent.into(), staff, Command::Partners(PutAccount(partner))]);
}

#[test]
fn a_role_from_scim_counts_as_everybody_who_has_set_a_token() {
    for (authors, confirmed_role, second_people) in [
        (vec!["ada"], None, vec!["bob", "cy"]),
        (vec!["ada"], Some(Operator), vec!["bob", "cy"]),
        (vec!["ada", "bob"], None, vec!["cy"]),
        (vec!["local"], None, vec![]),
        (vec![], None, vec![]),
        (vec!["ada", "local"], Some(Admin), vec!["ada", "bob", "cy"]),
    ] {
        let mut state = unguarded();
        for author in &authors {
            let put = provider(approvals::ScimHolders::of_new_token(&state));
            let (parts, commit) = configuration::batch_of(&state, &[put], 1, CREATED_MS).unwrap();
            crate::automation::apply(&mut state, parts);
            made(&mut state, author, &commit);
        }
        made(&mut state, "cy", &provider(None));
        provision_eve(&mut state, confirmed_role);
        made(&mut state, "ada", &policy(&ChangeKind::ALL, 3600));
        assert!(approvals::shared_credentials(&state).concat().contains("SCIM token"));
        for other in ["ada", "bob", "cy"] {
            for [requester, approver] in [[other, "eve"], ["eve", other]] {
                let mut state = restarted(&state);
                let request = held(&mut state, requester, &account("c"));
                let _ = approve(&mut state, approver, request);
                let is_applied = status(&state, request) == ApprovalStatus::Applied;
                assert_eq!(is_applied, second_people.contains(&other), "{authors:?}: {requester}, {approver}");
            }
        }
    }
}

#[test]
fn an_approved_token_is_recorded_under_its_requester() {
    let mut state = guarded(&ChangeKind::ALL);
    let put = provider(approvals::ScimHolders::of_new_token(&state));
    let request = held(&mut state, "ada", &put);
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(
        serde_json::to_value(state.integrations.get(&name("corp"))).unwrap()["scim_holders"],
        serde_json::json!({"by": {"names": ["ada"], "has_unknown": false}, "set_ms": state.clock_ms(), "maker": {"name": "ada", "known_ms": CREATED_MS}})
    );
}

#[test]
fn ssh_keys_end_with_their_owners_provider() {
    for is_enabled in [true, false] {
        let mut state = unguarded();
        made(&mut state, "ada", &provider(None));
        provision_eve(&mut state, None);
        for owner in ["eve", "a"] {
            let key = flotilla_model::SshAccessChange::PutKey(crate::ssh::key("k", ""));
            state.apply(&crate::ssh::change(owner, key)).unwrap();
        }
        let switch = PutAccount { enabled: Some(is_enabled), ..PutAccount::new(name("eve"), CREATED_MS) };
        state.apply(&Command::Partners(PutAccount(switch))).unwrap();

        made(&mut state, "ada", &RemoveIntegration { name: name("corp"), expected_version: None }.into());
        assert_eq!(["eve", "a"].map(|owner| state.partners.ssh_keys_of(&name(owner)).count()), [0, 1]);
    }
}

#[test]
fn removing_a_provider_disables_its_people() {
    let mut state = unguarded();
    made(&mut state, "ada", &provider(None));
    provision_eve(&mut state, None);
    state.apply(&api_token(1, "eve", Admin, None)).unwrap();
    let join = CreateJoinToken {
        secret_hash: Sha256([9; 32]),
        expires_ms: CREATED_MS + 60_000,
        created_by: "eve".to_owned(),
        now_ms: CREATED_MS,
        host: None,
    };
    state.apply(&join.into()).unwrap();
    made(&mut state, "ada", &RemoveIntegration { name: name("corp"), expected_version: None }.into());
    assert!(!state.administrators.get(&name("eve")).unwrap().enabled);
    assert!(state.administrators.api_token(&name("token1")).is_none());
    assert!(members::usable_join_tokens(&state).all(|(_, token)| token.created_by != "eve"));
    assert_eq!(["eve", "a"].map(|of| state.partners.accounts().get(&name(of)).unwrap().enabled), [false, true]);
    assert_eq!(state.audit.rows().values().filter(|row| row.subject == "eve" && row.origin.who == "ada").count(), 2);
}
