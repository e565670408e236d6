//! The grants, credentials and addresses of former staff.

use super::*;

#[test]
fn an_invitation_ends_with_its_makers_right_to_invite() {
    let delegate = |groups: Vec<GroupName>| {
        let mut command = administrator("ada", AdministratorRole::Delegate);
        if let Command::Administrators(PutAdministrator { accounts, groups: own, .. }) = &mut command {
            *accounts = Some(Vec::new());
            *own = groups;
        }
        command
    };
    for loss in [
        RemoveAdministrator { name: name("ada") }.into(),
        SetAdministratorEnabled { name: name("ada"), is_enabled: false, now_ms: CREATED_MS }.into(),
        administrator("ada", AdministratorRole::Operator),
        delegate(Vec::new()),
        with("a", StoredSetting::Groups(Vec::new())),
    ] {
        let mut state = cluster();
        let unit = [with("a", StoredSetting::Groups(vec![name("retail")])), delegate(vec![name("retail")])];
        apply(&mut state, [crate::account_settings::group("retail", Vec::new())]);
        apply(&mut state, unit.clone());
        let id = entered(&mut state, &invite("a"), 1);
        apply(&mut state, unit.clone());
        assert_eq!(status(&state, id), GrantStatus::Open);
        apply(&mut state, [loss]);
        apply(&mut state, unit);
        assert_eq!(status(&state, id), GrantStatus::Cancelled);
        assert_eq!(state.apply(&give(id, 1, password("new"))), CLOSED);
        assert_eq!(state.apply(&reset("a")), CLOSED, "the address may be the maker's");
        assert_eq!(
            grants::left_by(&state, "ada"),
            ["contact address ann@example.org (gets no password reset or link) of a"]
        );
        apply(&mut state, [contact("a", "bob@example.org"), reset("a")]);
    }
}

#[test]
fn a_leavers_passwords_and_keys_are_listed_until_they_are_replaced() {
    let mut state = cluster();
    let put = |hash: &str| {
        let password = Some(Password::Hash(hash.to_owned()));
        Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("a"), CREATED_MS) }))
    };
    let key = SshKey { added_by: "ada".to_owned(), added_ms: CREATED_MS, ..crate::ssh::key("k", "") };
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &put("given")), crate::ssh::change("a", SshAccessChange::PutKey(key))]);
    assert!(grants::left_by(&state, "ada").is_empty());

    let mut guarded = state.clone();
    guard(&mut guarded, ChangeKind::Accounts);
    let Ok(Outcome::AwaitsApproval { request, .. }) = guarded.apply(&attributed("password", &put("reset"))) else {
        panic!("not held")
    };
    assert!(approvals::kept_by_request(&guarded, request).unwrap().concat().ends_with("SSH key k"));

    apply(&mut state, [contact("a", "al@example.org"), RemoveAdministrator { name: name("ada") }.into()]);
    assert_eq!(grants::left_by(&state, "ada"), ["password of a", "SSH key k of a"]);
    let remedies = grants::remedies_after(&state, "ada").concat();
    assert!(remedies.contains("account set") && remedies.contains("account key remove"), "{remedies}");
    apply(&mut state, [put("own")]);
    assert_eq!(grants::left_by(&state, "ada"), ["SSH key k of a"]);
}

#[test]
fn a_leavers_address_gets_no_reset_until_somebody_invites_it() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("a", "own@example.org"))]);
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""contact_maker":{"name":"ada","known_ms":"#));
    let id = entered(&mut state, &reset("a"), 1);
    apply(&mut state, [RemoveAdministrator { name: name("ada") }.into()]);
    assert_eq!(state.apply(&give(id, 1, password("new"))), CLOSED);
    assert_eq!(state.apply(&reset("a")), CLOSED);
    assert_eq!(
        grants::left_by(&state, "ada"),
        ["contact address own@example.org (gets no password reset or link) of a"]
    );
    let mut again = invite("a");
    if let Command::Grants(Invite { by, .. }) = &mut again {
        "bob".clone_into(by);
    }
    apply(&mut state, [again]);
    assert!(grants::may_reset(&state, &name("a")));
}

#[test]
fn a_leavers_address_gets_no_link_until_somebody_confirms_it() {
    let (mut state, mut link) = crate::links::state_and_link();
    if let Command::Grants(AddLink(new)) = &mut link {
        new.maker = links::LinkMaker::Host;
    }
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("b", "Ann@example.org"))]);
    let id = mailed(&mut state, &link, 1);
    let works = |state: &State| state.grants.get(&id).unwrap().is_enabled(state);
    apply(&mut state, [RemoveAdministrator { name: name("ada") }.into()]);
    assert!(!works(&state));
    assert_eq!(state.apply(&link), Err(links::LinkRefusal::AddressOfLeaver { login: name("b") }.into()));

    let mut confirmation = invite("b");
    if let Command::Grants(Invite { by, .. }) = &mut confirmation {
        "bob".clone_into(by);
    }
    apply(&mut state, [confirmation, link]);
    assert!(works(&state));
}

pub(super) fn removal(who: &str) -> Command {
    RemoveAdministrator { name: name(who) }.into()
}

/// A cluster whose only administrator, ada, has added bob and cy.
fn team(is_strict: bool) -> State {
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
fn a_login_can_be_closed_until_a_leavers_credentials_are_replaced() {
    let mut state = team(false);
    let put = |hash: &str| {
        let password = Some(Password::Hash(hash.to_owned()));
        Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("a"), CREATED_MS) }))
    };
    let client = flotilla_model::partners::Client { address: [192, 0, 2, 7].into(), protocol: Protocol::Sftp };
    let is_open = |state: &State| state.login(&name("a")).unwrap().denial_reason(client, CREATED_MS).is_none();
    apply(&mut state, [attributed("password", &put("given")), removal("ada")]);
    assert!(is_open(&state));

    let change = ParameterChange {
        name: parameter_names::REFUSE_LEAVER_CREDENTIALS.to_owned(),
        node: None,
        value: Some("true".to_owned()),
        expected_version: None,
    };
    apply(&mut state, [Command::set_parameter(change, String::new(), CREATED_MS)]);
    assert!(!is_open(&state));
    assert!(grants::left_by(&state, "ada").iter().all(|valid| valid != "password of a"));
    assert!(grants::remedies_after(&state, "ada").concat().contains("from ada: password of a;"));

    apply(&mut state, [crate::account_settings::group("retail", Vec::new())]);
    apply(&mut state, [with("a", StoredSetting::Groups(vec![name("retail")]))]);
    for (list, expected) in
        [("b, a", true), ("group:retail", true), ("administrator:ada", true), ("ada, group:a, administrator:a", false)]
    {
        let change = ParameterChange {
            name: parameter_names::KEEP_LEAVER_CREDENTIALS.to_owned(),
            node: None,
            value: Some(list.to_owned()),
            expected_version: None,
        };
        apply(&mut state, [Command::set_parameter(change, String::new(), CREATED_MS)]);
        assert_eq!(is_open(&state), expected, "{list}");
        assert_eq!(grants::left_by(&state, "ada").iter().any(|valid| valid == "password of a"), expected, "{list}");
    }
    apply(&mut state, [put("own")]);
    assert!(is_open(&state));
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
fn a_partners_key_remembers_the_maker_of_the_password_that_added_it() {
    let put = |hash: &str| {
        let password = Some(Password::Hash(hash.to_owned()));
        Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("a"), CREATED_MS) }))
    };
    let add = |fingerprint: &str, credential: &str| {
        let key = SshKey { added_by: "partner a".to_owned(), ..crate::ssh::key(fingerprint, "") };
        made_by("partner a", credential, &crate::ssh::change("a", SshAccessChange::PutKey(key)))
    };
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &put("given")), add("early", "password"), add("guest", "invitation 1")]);
    apply(&mut state, [put("own"), add("late", "password"), removal("ada")]);
    assert_eq!(grants::left_by(&state, "ada"), ["SSH key early of a"]);
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""key_makers":{"early":{"name":"ada","known_ms":"#));
}

#[test]
fn kept_entries_that_match_nobody_are_named() {
    let mut state = team(false);
    let list = "a, administrator:ada, ada, group:typo, administrator:typo";
    apply(&mut state, [set_text(parameter_names::KEEP_LEAVER_CREDENTIALS, list)]);
    let warning = grants::unmatched_kept_entries(&state).unwrap();
    assert!(warning.contains("nobody: ada, group:typo, administrator:typo;"), "{warning}");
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
fn a_removal_names_the_leavers_mail_entry_and_the_recipients_of_links() {
    let mut state = team(false);
    let settings = r#"{"to":["own@example.org","{partner.contact}"]}"#.to_owned();
    let steps = vec![Step::Action { kind: ActionKind::Share, settings }];
    apply(&mut state, [crate::automation::route("a", "statement", steps)]);
    apply(&mut state, [set_text("Access.administratorMail", "ada=ada@example.org"), removal("ada")]);
    assert!(grants::remedies_after(&state, "ada").concat().contains("remove ada=ada@example.org"));
    let left = grants::left_by(&state, "ada").concat();
    assert!(left.contains("recipient own@example.org") && !left.contains("{partner"), "{left}");
}

fn password_of_a() -> Command {
    let password = Some(Password::Hash("given".to_owned()));
    Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("a"), CREATED_MS) }))
}

#[test]
fn only_its_authors_may_enter_a_password_again() {
    let mut state = team(true);
    apply(&mut state, [set_text(parameter_names::REFUSE_LEAVER_CREDENTIALS, "true")]);
    apply(&mut state, [attributed("password", &password_of_a())]);
    for (owner, own_name) in [
        (flotilla_model::reviews::LoginName::Partner(name("a")), "partner a"),
        (flotilla_model::reviews::LoginName::Administrator(name("bob")), "bob"),
    ] {
        let is_refused = |who| !grants::passwords_known_to_others(&state, &owner, who, "password").is_empty();
        assert_eq!(["ada", "local", own_name].map(is_refused), [false, true, true]);
    }
}

#[test]
fn credentials_that_were_set_with_a_leavers_password_are_the_leavers() {
    let mut state = team(false);
    let key = SshKey { added_by: "bob".to_owned(), ..crate::ssh::key("one", "") };
    for command in [password_of_a(), crate::ssh::change("a", SshAccessChange::PutKey(key))] {
        apply(&mut state, [made_by("bob", "password", &command)]);
    }
    apply(&mut state, [removal("ada")]);
    let left = grants::left_by(&state, "ada").join(", ");
    assert!(left.ends_with("password of a, SSH key one of a"), "{left}");
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""co_makers":[{"name":"ada","known_ms":"#));
}

#[test]
fn a_password_from_staff_is_remembered_after_its_replacement() {
    let mut state = team(true);
    apply(&mut state, [set_text(parameter_names::REFUSE_LEAVER_CREDENTIALS, "true")]);
    let own = PutAccount { password: Some(Password::Hash("own".to_owned())), ..PutAccount::new(name("a"), CREATED_MS) };
    apply(&mut state, [attributed("password", &password_of_a()), Command::Partners(PutAccount(own))]);
    apply(&mut state, [administrator("dee", AdministratorRole::Administrator)]);
    apply(&mut state, [made_by("dee", "password", &administrator("bob", AdministratorRole::Administrator))]);

    let partner = flotilla_model::reviews::LoginName::Partner(name("a"));
    let colleague = flotilla_model::reviews::LoginName::Administrator(name("bob"));
    assert_eq!(grants::passwords_known_to_others(&state, &partner, "dee", "password"), ["given"]);
    assert!(grants::passwords_known_to_others(&state, &partner, "ada", "password").is_empty());
    assert_eq!(grants::passwords_known_to_others(&state, &colleague, "dee", "password").len(), 1);

    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    let stored = String::from_utf8_lossy(&bytes);
    assert!(stored.contains(r#""replaced":[{"hash":"given","maker":{"name":"ada","#));
    assert!(stored.contains(r#""replaced":[{"password":"#));

    let mut namesake = administrator("ada", AdministratorRole::Administrator);
    if let Command::Administrators(PutAdministrator { now_ms, .. }) = &mut namesake {
        *now_ms = state.clock_ms() + 1000;
    }
    apply(&mut state, [removal("cy"), removal("ada"), namesake]);
    assert_eq!(grants::passwords_known_to_others(&state, &partner, "ada", "password"), ["given"]);
    assert_eq!(grants::passwords_known_to_others(&state, &colleague, "ada", "password").len(), 2);
}

#[test]
fn a_colleagues_invitation_ends_with_the_maker_of_its_address() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("a", "own@example.org"))]);
    let mut invitation = invite("a");
    if let Command::Grants(Invite { by, .. }) = &mut invitation {
        "bob".clone_into(by);
    }
    let id = entered(&mut state, &invitation, 1);

    apply(&mut state, [removal("ada")]);
    assert_eq!(status(&state, id), GrantStatus::Cancelled);
    assert_eq!(grants::address_from_leaver(&state, &name("a")).as_deref(), Some("own@example.org"));
}
