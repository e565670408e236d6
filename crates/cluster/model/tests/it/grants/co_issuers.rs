//! Links, join tokens, addresses and requests that a colleague has made with a credential from a leaver.

use super::leavers::{bobs_token, made_by, removal};
use super::*;

fn disabling(who: &str) -> Command {
    SetAdministratorEnabled { name: name(who), is_enabled: false, now_ms: CREATED_MS }.into()
}

fn bobs_own_password() -> Command {
    let mut command = administrator("bob", AdministratorRole::Administrator);
    if let Command::Administrators(PutAdministrator { password, .. }) = &mut command {
        *password = Some(Password::Hash("own".to_owned()));
    }
    made_by("bob", "password", &command)
}

/// A strict cluster with links, in which ada has added bob.
fn team_with_links() -> State {
    let (mut state, _) = crate::links::state_and_link();
    let strict = [parameter_names::KEEP_PASSWORD_AUTHORS, parameter_names::REFUSE_LEAVER_CREDENTIALS];
    apply(&mut state, strict.map(|parameter| set_text(parameter, "true")));
    apply(&mut state, ["ada", "dee"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &administrator("bob", AdministratorRole::Administrator))]);
    state
}

/// Makes a link and a join token in bob's name.
fn issue_as_bob(state: &mut State, credential: &str) -> GrantId {
    let created_ms = state.administrators.get(&name("bob")).unwrap().created_ms;
    let maker = links::LinkMaker::Administrator { name: name("bob"), created_ms };
    let link = AddLink(Box::new(links::NewLink { maker, ..crate::links::link_to_file(state) })).into();
    let token = Command::Members(CreateJoinToken {
        secret_hash: hash(9),
        expires_ms: CREATED_MS + DAY_MS,
        created_by: "bob".to_owned(),
        now_ms: CREATED_MS,
        host: None,
    });
    apply(state, [made_by("bob", credential, &token)]);
    mailed(state, &made_by("bob", credential, &link), 1)
}

fn link_and_join_token(state: &State, link: GrantId) -> (GrantStatus, usize) {
    let tokens = members::usable_join_tokens(state).filter(|(_, token)| token.created_by == "bob");
    (status(state, link), tokens.count())
}

#[test]
fn links_and_join_tokens_end_with_the_leaver_behind_their_makers_credential() {
    for (has_own_password, credential, expected) in [
        (false, "password", (GrantStatus::Cancelled, 0)),
        (true, "token token1", (GrantStatus::Cancelled, 0)),
        (true, "password", (GrantStatus::Open, 1)),
    ] {
        let mut state = team_with_links();
        apply(&mut state, [made_by("bob", "password", &bobs_token(1))]);
        apply(&mut state, has_own_password.then(bobs_own_password));
        let link = issue_as_bob(&mut state, credential);
        assert_eq!(link_and_join_token(&state, link), (GrantStatus::Open, 1));

        let mut bytes = Vec::new();
        state.encode_snapshot(&mut bytes).unwrap();
        let is_recorded = String::from_utf8_lossy(&bytes).contains(r#""co_issuers":[{"name":"ada","known_ms":"#);
        assert_eq!(is_recorded, expected.1 == 0);

        let names_both =
            |text: &str| text.contains(&format!("with ada, who may have made them: link {link}, all join"));
        apply(
            &mut state,
            [RevokeApiToken { name: name("token1") }.into(), set_text(parameter_names::MAIL_OPERATORS, "ops@x.org")],
        );
        let preview = approvals::remedies_if_disabled(&state, &name("ada"));
        apply(&mut state, [disabling("ada")]);
        assert_eq!(link_and_join_token(&state, link), expected, "{credential}");
        let remedies = grants::remedies_after(&crate::audit::reloaded(&state), "ada");
        for told in [preview.join("\n"), remedies.join("\n"), format!("{:?}", mails(&state))] {
            assert_eq!(names_both(&told), expected.1 == 0, "{told}");
        }
    }
}

#[test]
fn a_new_password_ends_its_owners_join_tokens() {
    let mut state = team_with_links();
    let link = issue_as_bob(&mut state, "password");
    apply(&mut state, [bobs_own_password()]);
    assert_eq!(link_and_join_token(&state, link), (GrantStatus::Cancelled, 0));
}

#[test]
fn a_partners_link_is_blocked_while_a_leavers_password_closes_the_login() {
    let mut state = team_with_links();
    let password = Some(Password::Hash("given".to_owned()));
    let put = PutAccount { password, ..PutAccount::new(name("b"), CREATED_MS) };
    apply(&mut state, [attributed("password", &Command::Partners(PutAccount(put)))]);
    let link = AddLink(Box::new(crate::links::link_to_file(&state))).into();
    let id = mailed(&mut state, &link, 1);
    let obstacle = |state: &State| {
        let link = state.grants.get(&id).unwrap().link().unwrap();
        links::obstacle(state, &name("b"), link, CREATED_MS)
    };
    assert_eq!(obstacle(&state), None);

    apply(&mut state, [disabling("ada")]);
    assert_eq!(obstacle(&state), Some(links::LinkRefusal::MakerGone));
}

#[test]
fn a_confirmed_address_ends_with_the_leaver_behind_the_confirming_login() {
    let mut state = team_with_links();
    apply(&mut state, [administrator("eve", AdministratorRole::Administrator)]);
    apply(&mut state, [made_by("eve", "password", &contact("a", "own@example.org")), removal("eve")]);
    let mut confirmation = invite("a");
    if let Command::Grants(Invite { by, .. }) = &mut confirmation {
        "bob".clone_into(by);
    }
    let id = mailed(&mut state, &made_by("bob", "password", &confirmation), 1);
    assert_eq!(status(&state, id), GrantStatus::Open);

    apply(&mut state, [disabling("ada")]);
    assert_eq!(status(&state, id), GrantStatus::Cancelled);
}

#[test]
fn a_request_becomes_stale_with_the_leaver_behind_its_credential() {
    let mut state = team_with_links();
    apply(&mut state, [administrator("eve", AdministratorRole::Administrator)]);
    let policy = ApprovalPolicy { kinds: [ChangeKind::Accounts].into(), lifetime_s: 86_400 };
    let guard = Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy)));
    apply(&mut state, [made_by("dee", "password", &guard)]);
    let mut request = |command: &Command| match state.apply(&made_by("bob", "password", command)) {
        Ok(Outcome::AwaitsApproval { request, .. }) => request,
        other => panic!("{other:?}"),
    };
    let addition = request(&administrator("puppet", AdministratorRole::Administrator));
    let lock_out = PutAccount { enabled: Some(false), ..PutAccount::new(name("a"), CREATED_MS) };
    let lock_out = request(&Command::Partners(PutAccount(lock_out)));

    let approval = |request| made_by("dee", "password", &Command::ChangeApprovals(ApprovalChange::Approve { request }));
    assert!(state.clone().apply(&approval(addition)).is_ok());
    apply(&mut state, [disabling("ada"), approval(lock_out)]);
    assert_eq!(state.apply(&approval(addition)), Err(ApprovalRefusal::Stale { request: addition }.into()));
}

#[test]
fn the_record_of_ended_links_and_join_tokens_stays_readable() {
    let mut state = team_with_links();
    issue_as_bob(&mut state, "password");
    apply(&mut state, [disabling("ada")]);
    let sample = crate::snapshots::golden_state("snapshot-v41-ended-issues.bin", &state);
    let remedies = grants::remedies_after(&sample, "ada").join("\n");
    assert!(remedies.contains("who may have made them: link ") && remedies.contains("all join tokens"), "{remedies}");
}

#[test]
fn only_the_open_links_of_the_affected_administrator_end_also_after_a_snapshot() {
    let mut state = team_with_links();
    let open = issue_as_bob(&mut state, "password");
    let [revoked, of_colleague] = [("bob", 2), ("dee", 3)].map(|(who, secret)| {
        let created_ms = state.administrators.get(&name(who)).unwrap().created_ms;
        let maker = links::LinkMaker::Administrator { name: name(who), created_ms };
        let link = AddLink(Box::new(links::NewLink { maker, ..crate::links::link_to_file(&state) })).into();
        mailed(&mut state, &made_by(who, "password", &link), secret)
    });
    apply(&mut state, [RevokeGrant { id: revoked }.into()]);

    for mut state in [crate::limits::reloaded(&state), state] {
        apply(&mut state, [disabling("ada")]);
        let statuses = [open, revoked, of_colleague].map(|id| status(&state, id));
        assert_eq!(statuses, [GrantStatus::Cancelled, GrantStatus::Revoked, GrantStatus::Open]);
    }
}
