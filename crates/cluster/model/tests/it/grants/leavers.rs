//! The passwords and tokens that former staff have set for colleagues.

use super::*;

pub(super) fn removal(who: &str) -> Command {
    RemoveAdministrator { name: name(who) }.into()
}

/// A cluster whose only administrator, ada, has added bob and cy.
pub(super) fn team(is_strict: bool) -> State {
    let mut state = cluster();
    let former: Vec<_> = state.administrators.values().map(|row| row.name.to_string()).collect();
    let change = ParameterChange {
        name: parameter_names::KEEP_PASSWORD_AUTHORS.to_owned(),
        node: None,
        value: Some(is_strict.to_string()),
        expected_version: None,
    };
    let add = |who: &str| administrator(who, AdministratorRole::Administrator);
    apply(&mut state, [Command::set_parameter(change, String::new(), CREATED_MS), add("ada")]);
    for other in former.iter().filter(|other| *other != "ada") {
        apply(&mut state, [removal(other)]);
    }
    apply(&mut state, [attributed("password", &add("bob")), attributed("password", &add("cy"))]);
    state
}

#[test]
fn the_last_local_password_ends_with_an_author_from_a_provider() {
    let ada = |is_gone: bool| {
        let mut command = administrator("ada", AdministratorRole::Administrator);
        if let Command::Administrators(PutAdministrator { password: own, .. }) = &mut command {
            *own = Some(Password::Directory(DirectoryPerson { directory: name("corp"), id: "1".to_owned(), is_gone }));
        }
        command
    };
    let mut state = team(true);
    apply(&mut state, [ada(false), ada(true)]);
    assert_eq!(approvals::approvers(&state).count(), 0);

    apply(&mut state, [administrator("bob", AdministratorRole::Administrator)]);
    assert_eq!(approvals::approvers(&state).count(), 1);
}

#[test]
fn a_colleagues_password_ends_with_its_author_but_the_team_is_not_locked_out() {
    let disabling = Command::from(SetAdministratorEnabled { name: name("ada"), is_enabled: false, now_ms: CREATED_MS });
    let demotion = administrator("ada", AdministratorRole::Operator);
    let refusal = Err(Rejection::from(PasswordsFromLeaver { leaver: name("ada"), owners: "bob, cy".to_owned() }));
    let mut state = team(true);
    for loss in [removal("ada"), demotion.clone(), disabling.clone()] {
        assert_eq!(state.apply(&loss), refusal);
        let mut lenient = team(false);
        apply(&mut lenient, [loss]);
        assert_eq!(approvals::approvers(&lenient).count(), 2);
    }

    apply(&mut state, [administrator("dee", AdministratorRole::Administrator)]);
    for loss in [removal("ada"), demotion] {
        assert_eq!(state.apply(&loss), refusal);
    }
    apply(&mut state, [disabling, removal("ada")]);
    assert_eq!(approvals::approvers(&state).map(|row| row.name.as_str()).collect::<Vec<_>>(), ["dee"]);
    let remedies = grants::remedies_after(&state, "ada").concat();
    assert!(remedies.contains("admin set bob") && remedies.contains("admin set cy"), "{remedies}");
    assert_eq!(state.apply(&removal("dee")), Err(LastAdministrator.into()));
}

#[test]
fn a_token_that_a_leaver_has_made_for_a_colleague_can_be_refused() {
    let mut state = team(false);
    for (number, maker) in [(1, "ada"), (2, "bob"), (3, "cy")] {
        let mut command = bobs_token(number);
        if let Command::Administrators(CreateApiToken(token)) = &mut command {
            maker.clone_into(&mut token.created_by);
        }
        apply(&mut state, [command]);
    }
    apply(&mut state, [removal("ada")]);
    assert_eq!(refused_tokens(&state), [false; 3]);

    let change = ParameterChange {
        name: parameter_names::REFUSE_LEAVER_CREDENTIALS.to_owned(),
        node: None,
        value: Some("true".to_owned()),
        expected_version: None,
    };
    apply(&mut state, [Command::set_parameter(change, String::new(), CREATED_MS)]);
    assert_eq!(refused_tokens(&state), [true, false, false]);
}

pub(super) fn bobs_token(number: u8) -> Command {
    crate::common::api_token(number, "bob", AdministratorRole::Administrator, None)
}

fn refused_tokens(state: &State) -> Vec<bool> {
    state.administrators.api_tokens().values().map(|token| grants::is_token_of_leaver(state, token)).collect()
}

pub(super) fn made_by(who: &str, credential: &str, command: &Command) -> Command {
    Command::Attributed {
        origin: Origin { who: who.to_owned(), remote: String::new() },
        credential: credential.to_owned(),
        command: EncodedCommand::new(command),
        now_ms: CREATED_MS,
    }
}

#[test]
fn no_reset_revives_a_token_from_a_leavers_password() {
    let mut renewal = administrator("bob", AdministratorRole::Administrator);
    if let Command::Administrators(PutAdministrator { password: own, .. }) = &mut renewal {
        *own = Some(Password::Hash("own".to_owned()));
    }
    let disabling = Command::from(SetAdministratorEnabled { name: name("ada"), is_enabled: false, now_ms: CREATED_MS });
    let later = made_by("bob", "password", &bobs_token(3));
    for order in [[&renewal, &later, &disabling], [&disabling, &renewal, &later]] {
        let mut state = team(true);
        apply(&mut state, [set_text(parameter_names::REFUSE_LEAVER_CREDENTIALS, "true")]);
        apply(&mut state, [administrator("dee", AdministratorRole::Administrator)]);
        apply(&mut state, [made_by("bob", "password", &bobs_token(1)), made_by("bob", "token token1", &bobs_token(2))]);
        assert_eq!(refused_tokens(&state), [false; 2]);

        apply(&mut state, order.map(Command::clone));
        assert_eq!(refused_tokens(&state), [true, true, false]);
        let mut bytes = Vec::new();
        state.encode_snapshot(&mut bytes).unwrap();
        assert!(String::from_utf8_lossy(&bytes).contains(r#""makers":{"token token3":["bob"]}"#));
    }
}

#[test]
fn approvers_learn_of_a_new_one_from_a_directory() {
    let mut state = cluster();
    apply(&mut state, [set_text("Access.administratorMail", "bob=bob@example.org")]);
    guard(&mut state, ChangeKind::Accounts);
    let mut admission = administrator("eve", AdministratorRole::Administrator);
    if let Command::Administrators(PutAdministrator { password: own, .. }) = &mut admission {
        *own =
            Some(Password::Directory(DirectoryPerson { directory: name("corp"), id: "1".to_owned(), is_gone: false }));
    }
    let mails_before = state.queue.events().len();
    apply(&mut state, [admission.clone(), admission]);
    assert_eq!(state.queue.events().len(), mails_before + 1);
    assert!(approvals::doubts_about_policy(&state).concat().contains("groups in corp"));
}

#[test]
fn a_local_password_revives_no_credential_of_a_leaver() {
    let gone = Password::Directory(DirectoryPerson { directory: name("corp"), id: "1".to_owned(), is_gone: true });
    let put = |password| {
        Command::Partners(PutAccount(PutAccount { password: Some(password), ..PutAccount::new(name("a"), CREATED_MS) }))
    };
    let further = |is_enabled| {
        let login = Some(LoginOf { account: name("a"), kind: LoginKind::Program });
        Command::Partners(PutAccount(PutAccount {
            login,
            enabled: Some(is_enabled),
            ..PutAccount::new(name("robot"), CREATED_MS)
        }))
    };
    let mut state = cluster();
    apply(&mut state, [crate::ssh::put_key("a", "k", ""), further(true), put(gone)]);
    let reset = put(Password::Hash("new".to_owned()));
    for (named, step) in [
        ("SSH keys", crate::ssh::change("a", SshAccessChange::RemoveKey { fingerprint: "k".to_owned() })),
        ("further logins", further(false)),
        ("ann@example.org", contact("a", "Purchasing")),
    ] {
        assert!(state.apply(&reset).unwrap_err().to_string().contains(named), "{named}");
        apply(&mut state, [step]);
    }
    apply(&mut state, [reset]);
}
