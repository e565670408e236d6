//! The use, approval and end of invitations.

use super::*;

#[test]
fn rule_7_unknown_expired_used_and_revoked_grants_get_one_answer() {
    let mut state = cluster();
    let used = entered(&mut state, &invite("a"), 1);
    apply(&mut state, [give(used, 1, password("new")), contact("b", "bob@example.org")]);
    let revoked = entered(&mut state, &invite("b"), 2);
    apply(&mut state, [attributed("password", &RevokeGrant { id: revoked }.into())]);
    assert_eq!(state.apply(&give(revoked, 2, password("new"))), CLOSED);
    let expired = mailed(&mut state, &reset("b"), 3);
    passes(&mut state, 3_600_000);
    assert_eq!([1, 2, 3, 4].map(|secret| state.apply(&enter(secret, 9))), [CLOSED; 4]);
    let all = [used, revoked, expired].map(|id| status(&state, id));
    assert_eq!(all, [GrantStatus::Used, GrantStatus::Revoked, GrantStatus::Expired]);
    passes(&mut state, 31 * DAY_MS);
    assert!(state.grants.iter().map(|(id, _)| *id).eq([used, revoked]), "only the latest invitations stay");
}

#[test]
fn rule_8_of_two_guests_only_one_uses_an_invitation() {
    let mut state = cluster();
    let id = entered(&mut state, &invite("a"), 1);
    apply(&mut state, [enter(1, 2), enter(1, 2)]);
    assert_eq!(status(&state, id), GrantStatus::Open, "opening the link uses nothing up");
    apply(&mut state, [give(id, 2, GivenCredential::SshKeys(vec![crate::ssh::key("SHA256:k", "")]))]);
    assert_eq!([state.apply(&give(id, 1, password("mine"))), state.apply(&enter(1, 3))], [CLOSED; 2]);
    apply(&mut state, [give(id, 2, password("new"))]);
    let row = state.audit.last().unwrap().1;
    assert_eq!((row.origin.who.as_str(), row.credential.clone()), ("partner a", Some(format!("invitation {id}"))));
    passes(&mut state, 2 * 3_600_000);
    assert_eq!(state.apply(&give(id, 2, password("later"))), CLOSED);
}

#[test]
fn rule_12_four_eyes_covers_the_contact_the_invitation_and_the_way_of_the_mail() {
    let mut state = cluster();
    guard(&mut state, ChangeKind::Accounts);
    let held = |state: &mut State, command: &Command| match state.apply(&attributed("password", command)) {
        Ok(Outcome::AwaitsApproval { request, .. }) => request,
        other => panic!("{command:?}: {other:?}"),
    };
    let approve = |state: &mut State, request: u64| {
        let origin = Origin { who: "bob".to_owned(), remote: String::new() };
        let credential = "password".to_owned();
        let command = EncodedCommand::new(&Command::ChangeApprovals(ApprovalChange::Approve { request }));
        state.apply(&Command::Attributed { origin, credential, command, now_ms: CREATED_MS })
    };
    for command in [relay(), set_text("Mail.server", "other"), set_text("Gateway.publicUrl", "https://eve.example")] {
        held(&mut state, &command);
    }
    let alone = held(&mut state, &invite("a"));
    let batch = [contact("a", "al@example.org"), invite("a")];
    let (parts, commit) = configuration::batch_of(&state, &batch, 1, CREATED_MS).unwrap();
    apply(&mut state, parts);
    let together = held(&mut state, &commit);
    passes(&mut state, 2 * DAY_MS);
    assert!(mails(&state).is_empty());
    approve(&mut state, together).unwrap();
    let (id, _) = state.grants.invitation_of(&name("a"), &name("a")).unwrap();
    let sent = mails(&state);
    assert!(sent.iter().map(|mail| mail.to.as_str()).eq(["al@example.org", "ann@example.org"]), "{sent:?}");
    assert_eq!(sent[0].topic, MailTopic::Link(id));
    assert_eq!(status(&state, id), GrantStatus::Open, "the lifetime counts from the approval");
    assert_eq!(approve(&mut state, alone), Err(ApprovalRefusal::Stale { request: alone }.into()));
}

#[test]
fn rule_13_a_restored_backup_revives_no_grant() {
    let mut state = cluster();
    let id = entered(&mut state, &invite("a"), 1);
    let mut backup = Vec::new();
    state.encode_snapshot(&mut backup).unwrap();
    let mut restored = State::decode_snapshot(&mut backup.as_slice()).unwrap();
    assert!(restored.clone().apply(&enter(1, 2)).is_ok(), "a restart keeps the link");
    restored.settle(&NewHome { now_ms: CREATED_MS + 1000, ..crate::restored::home(true) }).unwrap();
    let mail_again = NoteGrantMail { id, note: GrantMailNote::Secret(hash(2)), now_ms: CREATED_MS }.into();
    assert_eq!([enter(1, 2), give(id, 1, password("new")), mail_again].map(|one| restored.apply(&one)), [CLOSED; 3]);
}

#[test]
fn a_guests_openpgp_key_replaces_no_key_and_passes_no_four_eyes() {
    let give_key = |state: &mut State, secret: u8, fingerprint: &str| {
        let id = entered(state, &invite("a"), secret);
        let session = u128::from(secret);
        assert_eq!(state.apply(&give(id, session, pgp_key(fingerprint))), CLOSED, "not before the invitation is used");
        apply(state, [give(id, session, password(fingerprint)), give(id, session, pgp_key(fingerprint))]);
        assert_eq!(state.apply(&give(id, session, pgp_key("FF"))), CLOSED, "only one key");
        assert!(state.integrations.contains(&name(&format!("a-{}", fingerprint.to_lowercase()))));
        state.settings_of(&name("a")).pgp_key().map(ToString::to_string)
    };
    let mut state = cluster();
    let mut guarded = cluster();
    assert_eq!(give_key(&mut state, 1, "AA").as_deref(), Some("a-aa"));
    assert_eq!(give_key(&mut state, 2, "BB").as_deref(), Some("a-aa"));
    guard(&mut guarded, ChangeKind::Keys);
    assert_eq!(give_key(&mut guarded, 1, "AA"), None);
}

#[test]
fn a_test_file_starts_no_route_and_is_deleted_with_the_invitation() {
    let mut state = cluster();
    let id = entered(&mut state, &invite("a"), 1);
    let file = "in/connection.flotilla-test";
    let outcome = state.apply(&stored("a", file, 1, 1));
    assert!(matches!(outcome, Ok(Outcome::FileStored { event: None, .. })), "{outcome:?}");
    assert_eq!(state.grants.get(&id).unwrap().invitation().unwrap().test_file.as_ref().unwrap().path, path(file));
    assert!(state.file(&name("a"), &path(file)).is_some());
    passes(&mut state, DAY_MS);
    assert!(state.file(&name("a"), &path(file)).is_none());
    state.check_invariants().unwrap();
}

#[test]
fn only_a_used_invitation_needs_more_than_its_revocation() {
    let mut state = cluster();
    let id = entered(&mut state, &invite("a"), 1);
    assert_eq!(state.grants.get(&id).unwrap().remedy_after_use(), None);
    apply(&mut state, [give(id, 1, password("new"))]);
    assert!(state.grants.get(&id).unwrap().remedy_after_use().unwrap().contains("login disable a a"));
}
