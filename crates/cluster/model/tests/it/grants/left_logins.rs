//! The passwords and keys that former staff have set for partners.

use super::leavers::{made_by, removal, team};
use super::*;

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
